import type { ComponentChildren } from 'preact';
import type { ClusterStatus, Member } from '../../api/operations';
import { Bar, Card, Table } from '../../components/display';
import { WithCode } from '../../components/WithCode';
import { counted, numberText, sizeText } from '../../lib/format';
import { webUrl } from '../../lib/paths';
import { contentOf, currentRate, hasFault, latenciesOf, listedMembers, nameOf, rateText } from '../../model/cluster';

const fullDisk = 0.9;
const nearlyFullDisk = 0.8;
const columns = ['Member', 'State', 'Load', 'Disk', 'Latency', 'Metadata lag', 'Content', 'Safe to stop', 'Version'];

interface MemberProps {
  status: ClusterStatus;
  member: Member;
}

function Cell({
  name,
  tone = '',
  detail,
  children = '–',
}: {
  name: string;
  tone?: string;
  detail?: ComponentChildren;
  children?: ComponentChildren;
}) {
  return (
    <td class={`cell-${name}`}>
      <span class={`main ${tone}`}>{children}</span>
      {detail && <div class="detail">{detail}</div>}
    </td>
  );
}

function StateCell({ status, member }: MemberProps) {
  const role = member.role === 'store' ? 'storage member' : member.role;
  const state = member.state === 'active' ? '' : `, ${member.state}`;
  const unready = member.alive && member.ready === false && !state ? ', not ready' : '';
  const slow = member.alive && member.slow_reason ? ', slow' : '';
  const purpose = member.in_layout || status.bucket ? role : `${role}, stores no replicas`;
  return (
    <Cell
      name="state"
      tone={`dotted ${!member.alive || hasFault(member) ? 'bad' : state || unready || slow ? 'warn' : 'good'}`}
      detail={
        (unready && member.unready_reason && <WithCode text={member.unready_reason} />) || member.slow_reason || purpose
      }
    >
      {(member.alive ? 'alive' : 'dead') + state + unready + slow}
    </Cell>
  );
}

function Downloads({ member: { downloads } }: { member: Member }) {
  if (!downloads) return null;
  const { running, waiting, cut, pending_bytes: pending, link_full: full, short_of_cpu: busy } = downloads;
  const active = running + waiting > 0;
  return (
    <div data-downloads>
      {active && <div>{counted(running, 'download')} running</div>}
      {waiting > 0 && <div>{numberText(waiting)} waiting</div>}
      {(active || full) && <div>{sizeText(pending)} to send</div>}
      {cut > 0 && (
        <div title="Since the member started, including clients that left">{counted(cut, 'download')} cut so far</div>
      )}
      {full && (
        <span class="badge" title="The member has more to send than its link carries. This is not a fault.">
          link full
        </span>
      )}
      {busy && (
        <span class="badge" title="Requests wait for the processor. Check the member's CPU limit and its machine.">
          short of CPU
        </span>
      )}
    </div>
  );
}

function LoadCell({ status, member }: MemberProps) {
  if (!member.alive) return <Cell name="load" />;
  const traffic = status.history?.members.find(({ id }) => id === member.id);
  const open = `${member.requests ? `${counted(member.requests, 'request')}, ` : ''}${counted(member.uploads ?? 0, 'upload')} open`;
  return (
    <Cell
      name="load"
      detail={
        <>
          {open}
          <Downloads member={member} />
        </>
      }
    >
      {traffic && `↑ ${rateText(currentRate(traffic.sent))} ↓ ${rateText(currentRate(traffic.received))}`}
    </Cell>
  );
}

function DiskCell({ member: { alive, disk_total: total, disk_available: free = 0 } }: { member: Member }) {
  if (!alive || !total) return <Cell name="disk" />;
  const part = 1 - free / total;
  const tone = part >= fullDisk ? 'bad' : part >= nearlyFullDisk ? 'warn' : '';
  return (
    <Cell
      name="disk"
      tone={tone}
      detail={
        <>
          <Bar part={part} tone={tone} />
          {sizeText(free)} free of {sizeText(total)}
        </>
      }
    >
      {Math.round(part * 100)} % used
    </Cell>
  );
}

function LatencyCell({ member }: { member: Member }) {
  const latencies = member.alive ? latenciesOf(member) : [];
  if (latencies.length === 0) return <Cell name="latency" />;
  return (
    <td class="cell-latency">
      {latencies.map(({ name, time, isSlow }) => (
        <div key={name} class={isSlow ? 'warn' : undefined}>
          <span class="quiet">{name}</span> {time}
        </div>
      ))}
    </td>
  );
}

function LagCell({ status, member }: MemberProps) {
  if (!member.alive) return <Cell name="lag" />;
  if (!member.lag) return <Cell name="lag">none</Cell>;
  // An idle member's last report may be old, so its real lag may be smaller.
  return (
    <Cell name="lag" detail={member.id !== status.self && 'as last reported'}>
      {counted(member.lag, 'revision')}
    </Cell>
  );
}

function MemberRow({ status, member }: MemberProps) {
  const isSelf = member.id === status.self;
  const page = isSelf ? undefined : webUrl(`${member.url}/cluster`); // Members report their own URLs.
  const name = nameOf(status, member.id);
  const content = contentOf(status, member);
  return (
    <tr data-member={member.id}>
      <th scope="row" title={`id ${member.id}`}>
        {page ? <a href={page}>{name}</a> : name} {isSelf && <span class="badge">this node</span>}
        <span class="detail">{member.url}</span>
      </th>
      <StateCell status={status} member={member} />
      <LoadCell status={status} member={member} />
      <DiskCell member={member} />
      <LatencyCell member={member} />
      <LagCell status={status} member={member} />
      <Cell name="content" tone={content.tone} detail={content.detail}>
        {content.text}
      </Cell>
      <Cell
        name="stop"
        tone={member.may_stop && member.alive ? 'good' : ''}
        detail={!member.may_stop && member.may_stop_reason}
      >
        {member.may_stop ? 'yes' : 'no'}
      </Cell>
      <Cell name="version">{member.version}</Cell>
    </tr>
  );
}

export function MemberTable({ status }: { status: ClusterStatus }) {
  return (
    <Card title="Members">
      <Table id="members" label="Table of members">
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
          {listedMembers(status).map((member) => (
            <MemberRow key={member.id} status={status} member={member} />
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
