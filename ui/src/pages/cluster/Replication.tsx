import type { ClusterStatus, Member } from '../../api/operations';
import { Card } from '../../components/display';
import { counted } from '../../lib/format';
import { contentOf, maxDetailedMembers, nameOf, repairText } from '../../model/cluster';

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
  const { members } = status;
  const isComplete = (member: Member) => contentOf(status, member).tone === 'good';
  const listed = members.length > maxDetailedMembers ? members.filter((member) => !isComplete(member)) : members;
  return (
    <Card title="Replication">
      <ul id="replication" class="card-body">
        {listed.map((member) => (
          <MemberReplication key={member.id} status={status} member={member} />
        ))}
        {listed.length < members.length && (
          <li class="good">
            {members.length - listed.length} of {members.length} members have their blobs.
          </li>
        )}
      </ul>
    </Card>
  );
}
