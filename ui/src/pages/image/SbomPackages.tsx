import { fetchBlob } from '../../api/content';
import { Card, Table } from '../../components/display';
import { FilterField } from '../../components/navigation';
import { Pagination, usePaging } from '../../components/Pagination';
import { Async, EmptyState, Notice } from '../../components/states';
import { counted, numberText } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { useLocation } from '../../lib/router';
import { parseSbom, sbomLayer, type SbomPackage } from '../../model/sbom';
import type { ImageProps } from './ImageTabs';

const pageSize = 100;
const maxSbomBytes = 32 * 1024 * 1024;

function PackageTable({ all }: { all: SbomPackage[] }) {
  const wanted = (useLocation().query.get('q') ?? '').trim().toLowerCase();
  const paging = usePaging(pageSize);
  const shown = all.filter((one) => Object.values(one).some((text) => text.toLowerCase().includes(wanted)));
  const total = counted(all.length, 'package');
  return (
    <Card title={shown.length === all.length ? total : `${numberText(shown.length)} of ${total}`}>
      <div class="toolbar">
        <FilterField label="Filter packages" placeholder="Name, version or licence" />
      </div>
      {shown.length === 0 ? (
        <EmptyState icon="search" title={wanted ? 'Nothing matches' : 'This SBOM lists no packages'} />
      ) : (
        <Table label="Table of packages">
          <thead>
            <tr>
              <th scope="col">Package</th>
              <th scope="col">Version</th>
              <th scope="col">Licence</th>
            </tr>
          </thead>
          <tbody>
            {shown.slice(paging.range.offset, paging.range.offset + pageSize).map((one, index) => (
              <tr key={index}>
                <th scope="row">
                  {one.name}
                  <code class="detail">{one.purl}</code>
                </th>
                <td>{one.version}</td>
                <td>{one.license}</td>
              </tr>
            ))}
          </tbody>
        </Table>
      )}
      <Pagination paging={paging} total={shown.length} />
    </Card>
  );
}

export function SbomPackages({ reference: { repository }, variant }: ImageProps) {
  const { digest } = sbomLayer(variant.manifest)!;
  const packages = useQuery(['sbom', repository, digest], async (signal) => {
    const blob = await fetchBlob(repository, digest, signal, maxSbomBytes);
    return blob && parseSbom(await blob.text());
  });
  return (
    <Async query={packages}>
      {(all) =>
        all ? (
          <PackageTable all={all} />
        ) : (
          <Notice tone="warn">
            This page reads SPDX 2 and CycloneDX in JSON. The file has another format or is unavailable; see Files.
          </Notice>
        )
      }
    </Async>
  );
}
