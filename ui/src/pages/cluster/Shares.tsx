// How the blobs are divided among the members if each blob has a number of replicas.
import type { ClusterStatus, Member } from '../../api/operations';
import { Bar, Card, Table } from '../../components/display';
import { counted, sizeText } from '../../lib/format';
import { nameOf, rebalancingText } from '../../model/cluster';

const columns = ['Member', 'Zone', 'Weight', 'Share', 'To fetch', 'To drop'];

const sizeOrDash = (bytes = 0) => (bytes > 0 ? sizeText(bytes) : '–');

function ShareRow({ status, member, largest }: { status: ClusterStatus; member: Member; largest: number }) {
  const { share, repair } = member;
  return (
    <tr data-member={member.id}>
      <th scope="row">{nameOf(status, member.id)}</th>
      <td>{member.zone || '–'}</td>
      <td>{member.weight}</td>
      <td>
        {share ? `${sizeText(share.bytes)} in ${counted(share.blobs, 'blob')}` : '–'}
        {share && <Bar part={share.bytes / largest} />}
      </td>
      <td>{sizeOrDash(repair?.pending_bytes)}</td>
      <td>{sizeOrDash(repair?.surplus_bytes)}</td>
    </tr>
  );
}

export function Shares({ status }: { status: ClusterStatus }) {
  const byZone = [...status.members].sort((a, b) => (a.zone ?? '').localeCompare(b.zone ?? ''));
  const largest = Math.max(1, ...byZone.map(({ share }) => share?.bytes ?? 0));
  return (
    <Card title="Shares">
      <p id="rebalancing" class="card-body">
        {rebalancingText(status)}
      </p>
      <Table id="shares" label="Table of shares">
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
          {byZone.map((member) => (
            <ShareRow key={member.id} status={status} member={member} largest={largest} />
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
