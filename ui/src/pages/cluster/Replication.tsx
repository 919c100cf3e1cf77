import type { ClusterStatus, Member } from '../../api/operations';
import { Card } from '../../components/display';
import { counted } from '../../lib/format';
import { contentOf, nameOf, repairText } from '../../model/cluster';

function MemberReplication({ status, member }: { status: ClusterStatus; member: Member }) {
  const name = nameOf(status, member.id);
  const pending = member.repair?.pending_bytes ?? 0;
  const fetched = member.repair?.fetched_bytes ?? 0;
  const digests = member.watermark?.exception_digests ?? [];
  const lacking = Math.max(member.watermark?.exceptions ?? 0, digests.length);
  return (
    <li>
      <strong>{name}</strong> <span class={contentOf(status, member).tone}>{repairText(status, member)}</span>
      {pending > 0 && <progress value={fetched / (fetched + pending)} aria-label={`Replication progress of ${name}`} />}
      {lacking > 0 && (
        <details>
          <summary>
            {lacking > digests.length
              ? `the first ${digests.length} of ${lacking} digests`
              : counted(lacking, 'digest')}
          </summary>
          <ul>
            {digests.map((digest) => (
              <li key={digest}>
                <code>{digest}</code>
              </li>
            ))}
          </ul>
        </details>
      )}
    </li>
  );
}

export function Replication({ status }: { status: ClusterStatus }) {
  return (
    <Card title="Replication">
      <ul id="replication" class="card-body">
        {status.members.map((member) => (
          <MemberReplication key={member.id} status={status} member={member} />
        ))}
      </ul>
    </Card>
  );
}
