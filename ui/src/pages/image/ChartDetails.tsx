import { Card, PropertyCard, Table } from '../../components/display';
import { Notice } from '../../components/states';
import { TextOrLink } from '../../components/TextOrLink';
import { parseChart } from '../../model/chart';
import type { ImageProps } from './ImageTabs';

export function ChartDetails({ variant }: ImageProps) {
  const { details, dependencies } = parseChart(variant.config);
  return (
    <>
      {details.size === 0 && (
        <Notice tone="warn">The description of this chart is unavailable, too large or not JSON.</Notice>
      )}
      <PropertyCard title="Helm chart" properties={details} prose />
      {dependencies.length > 0 && (
        <Card title="Dependencies">
          <Table label="Table of dependencies">
            <thead>
              <tr>
                <th scope="col">Chart</th>
                <th scope="col">Version</th>
                <th scope="col">Repository</th>
              </tr>
            </thead>
            <tbody>
              {dependencies.map(({ name, version, repository }, index) => (
                <tr key={index}>
                  <th scope="row">{name}</th>
                  <td>{version}</td>
                  <td>
                    <TextOrLink text={repository} />
                  </td>
                </tr>
              ))}
            </tbody>
          </Table>
        </Card>
      )}
    </>
  );
}
