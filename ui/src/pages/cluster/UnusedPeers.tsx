import type { ClusterStatus } from '../../api/operations';
import { Card, Table } from '../../components/display';
import { counted } from '../../lib/format';
import { Head } from './CacheNodes';

const maxNamedNodes = 3;

export function AvoidedPeers({ peers }: { peers: NonNullable<ClusterStatus['avoidedPeers']> }) {
  return (
    <Card title="Avoided peers">
      <Table id="avoided-peers" label="Table of avoided peers">
        <Head names={['Peer', 'By', 'For', 'Reason']} />
        <tbody>
          {peers.map(({ peer, cause, by, work, reason }) => (
            <tr key={`${peer} ${cause}`}>
              <th scope="row">{peer}</th>
              <td>{by.length > maxNamedNodes ? counted(by.length, 'node') : by.join(', ')}</td>
              <td>{work === 'any' ? 'all work' : work}</td>
              <td>{reason}</td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}

export function MissingCacheNodes({ nodes }: { nodes: NonNullable<ClusterStatus['missingCacheNodes']> }) {
  return (
    <Card title="Missing cache nodes" aside={<span class="quiet">Crashed, or cut off from the registry</span>}>
      <Table id="missing-cache-nodes" label="Table of missing cache nodes">
        <Head names={['Cache node', 'Site', 'Last report']} />
        <tbody>
          {nodes.map(({ url, site, silentSeconds }) => (
            <tr key={`${site} ${url}`}>
              <th scope="row">{url}</th>
              <td>{site}</td>
              <td>{silentSeconds} s ago</td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
