import type { CacheNode } from '../../api/operations';
import { Card, Table } from '../../components/display';
import { counted, sizeText } from '../../lib/format';

const columns = ['Cache node', 'Site', 'Cached', 'Hits', 'Credential', 'Version'];

function hitsText({ hits, misses }: CacheNode): string {
  const reads = hits + misses;
  return reads === 0 ? '–' : `${Math.round((100 * hits) / reads)} % of ${counted(reads, 'read')}`;
}

export function CacheNodes({ nodes }: { nodes: CacheNode[] }) {
  return (
    <Card title="Cache nodes">
      {nodes.length === 0 ? (
        <p class="quiet">No cache node is running.</p>
      ) : (
        <Table id="cache-nodes" label="Table of cache nodes">
          <thead>
            <tr>
              {columns.map((name) => (
                <th key={name} scope="col">
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {nodes.map((node) => (
              <tr key={`${node.site} ${node.url}`}>
                <th scope="row">{node.url}</th>
                <td>{node.site}</td>
                <td>
                  {sizeText(node.cache_bytes)} of {sizeText(node.cache_limit)}
                </td>
                <td>{hitsText(node)}</td>
                <td>{node.credential}</td>
                <td>{node.version}</td>
              </tr>
            ))}
          </tbody>
        </Table>
      )}
    </Card>
  );
}
