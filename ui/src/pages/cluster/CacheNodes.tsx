import type { CacheNode } from '../../api/operations';
import { Card, Table } from '../../components/display';
import { Notice } from '../../components/states';
import { counted, sizeText } from '../../lib/format';

const columns = ['Cache node', 'Site', 'Cached', 'Hits', 'Credential', 'Version'];
const siteColumns = ['Site', 'Cache nodes', 'From the registry', 'From its own nodes'];

function hitsText({ hits, misses }: CacheNode): string {
  const reads = hits + misses;
  return reads === 0 ? '–' : `${Math.round((100 * hits) / reads)} % of ${counted(reads, 'read')}`;
}

export function Head({ names }: { names: string[] }) {
  return (
    <thead>
      <tr>
        {names.map((name) => (
          <th key={name} scope="col">
            {name}
          </th>
        ))}
      </tr>
    </thead>
  );
}

function SiteRow({ site, nodes }: { site: string; nodes: CacheNode[] }) {
  const fromRegistry = nodes.reduce((sum, node) => sum + node.store_bytes, 0);
  const fromPeers = nodes.reduce((sum, node) => sum + node.peer_bytes, 0);
  return (
    <tr>
      <th scope="row">{site}</th>
      <td>{nodes.length}</td>
      <td>{sizeText(fromRegistry)}</td>
      <td>
        {sizeText(fromPeers)}
        {fromPeers > 0 && ` (${Math.round((100 * fromPeers) / (fromRegistry + fromPeers))} %)`}
      </td>
    </tr>
  );
}

function Sites({ nodes }: { nodes: CacheNode[] }) {
  const sites = [...new Set(nodes.map((node) => node.site))].sort();
  return (
    <Card title="Sites of cache nodes" aside={<span class="quiet">Since each node started</span>}>
      <Table id="cache-sites" label="Table of sites">
        <Head names={siteColumns} />
        <tbody>
          {sites.map((site) => (
            <SiteRow key={site} site={site} nodes={nodes.filter((node) => node.site === site)} />
          ))}
        </tbody>
      </Table>
    </Card>
  );
}

function SmallCacheNotice({ nodes }: { nodes: CacheNode[] }) {
  const small = nodes.filter((node) => node.unstored_size > 0);
  if (small.length === 0) return null;
  const largest = Math.max(...small.map((node) => node.unstored_size));
  return (
    <Notice tone="warn">
      <div id="small-caches">
        The cache of {counted(small.length, 'node')} is too small for a blob of {sizeText(largest)}. Raise{' '}
        <code>storage.cacheSize</code>, free space on the disk, or lower <code>cache.minFreeSpace</code>. Until then,
        such blobs are downloaded again.
      </div>
    </Notice>
  );
}

export function CacheNodes({ nodes }: { nodes: CacheNode[] }) {
  return (
    <>
      {nodes.length > 0 && <Sites nodes={nodes} />}
      <SmallCacheNotice nodes={nodes} />
      <NodeTable nodes={nodes} />
    </>
  );
}

function NodeTable({ nodes }: { nodes: CacheNode[] }) {
  return (
    <Card title="Cache nodes">
      {nodes.length === 0 ? (
        <p class="quiet">No cache node is running.</p>
      ) : (
        <Table id="cache-nodes" label="Table of cache nodes">
          <Head names={columns} />
          <tbody>
            {nodes.map((node) => (
              <tr key={`${node.site} ${node.url}`}>
                <th scope="row">{node.url}</th>
                <td>{node.site}</td>
                <td>
                  {sizeText(node.cache_bytes)} of {sizeText(node.cache_limit)}
                  {node.unstored_size > 0 && <div class="warn">too small for {sizeText(node.unstored_size)}</div>}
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
