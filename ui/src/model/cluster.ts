// Derives what the cluster page says from the status of a cluster.
import type { ClusterStatus, Member, MetadataStatus, Samples } from '../api/operations';
import { counted, durationText, numberText, sizeText, sum } from '../lib/format';

export const samplesPerChart = 120;
/** With more members, the page leaves out the details of those that need no attention. */
export const maxDetailedMembers = 12;

export type Tone = 'good' | 'warn' | 'bad' | 'quiet';

export const rateText = (rate: number | null) => (rate === null ? 'unknown' : `${sizeText(rate)}/s`);

/** A single node has no external metadata store and no replication watermark. */
export const isSingle = (status: ClusterStatus) =>
  status.members.length === 1 && Object.keys(status.metadata ?? {}).length === 0;

export const hasFault = (member: Member) => Object.keys(member.faults ?? {}).length > 0;

/** A fault has no code, so its text tells a full disk from a broken one. */
const hasFullDisk = (member: Member) =>
  member.disk_full || Object.values(member.faults ?? {}).some((fault) => fault.includes(' space'));

export const lacksSpace = (status: ClusterStatus) => status.metadata?.out_of_space || status.members.some(hasFullDisk);

const missingText = ({ repair }: Member) =>
  `${repair?.scanning ? 'at least ' : ''}${counted(repair?.pending ?? 0, 'blob')} missing`;

/** Returns the status with its members, and their traffic, in the order of their names. */
export function sortedByName(status: ClusterStatus): ClusterStatus {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const names = new Map(status.members.map(({ id, name }) => [id, name]));
  const sorted = <T extends { id: string }>(items: T[]) =>
    [...items].sort((a, b) => compare(names.get(a.id) ?? a.id, names.get(b.id) ?? b.id));
  const { members, history } = status;
  return { ...status, members: sorted(members), history: history && { ...history, members: sorted(history.members) } };
}

const resourceNames: Record<string, string> = {
  disk_sync: 'disk sync',
  disk_read: 'disk read',
  cpu: 'CPU',
  link: 'link',
  bucket: 'bucket',
};

/** Returns the times of a member's probes, in the order of their resources' names. */
export const latenciesOf = (member: Member) =>
  Object.entries(member.latencies_ms ?? {})
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([resource, ms]) => ({
      name: resourceNames[resource] ?? resource,
      time: ms < 1 ? '< 1 ms' : `${numberText(Math.round(ms))} ms`,
      isSlow: member.slow?.includes(resource),
    }));

export function aliveText(status: ClusterStatus): string {
  const alive = status.members.filter((member) => member.alive).length;
  return isSingle(status) ? 'single node' : `${alive} of ${status.members.length} alive`;
}

/** Returns the name of the service that stores a cluster's metadata. */
export function engineOf(metadata: MetadataStatus): string {
  if (metadata.kind === 'log') return `commit log at ${metadata.location}`;
  return metadata.version ? `etcd ${metadata.version}` : 'etcd';
}

/** Returns the name by which operators know a member, which is usually its host. */
export const nameOf = (status: ClusterStatus, id: string) =>
  status.members.find((member) => member.id === id)?.name ?? id;

/** Returns how many members store each blob, or null if all do. */
export const replicasOf = ({ layout }: ClusterStatus) =>
  typeof layout?.replicas === 'number' ? layout.replicas : null;

export function replicasText(status: ClusterStatus): string {
  const replicas = replicasOf(status);
  if (replicas === null)
    return `each push is written to at least ${counted(status.layout?.write_copies ?? 0, 'replica')}`;
  const zones = new Set(status.members.map((member) => member.zone).filter(Boolean)).size;
  return `${replicas} replicas of each blob${zones > 0 ? ` in ${counted(zones, 'zone')}` : ''}`;
}

export function rebalancingText({ members }: ClusterStatus): string {
  const toFetch = sum(members.map(({ repair }) => repair?.pending_bytes ?? 0));
  const toDrop = sum(members.map(({ repair }) => repair?.surplus_bytes ?? 0));
  if (toFetch + toDrop === 0) return 'Nothing is being moved.';
  const seconds = Math.max(...members.map(({ repair }) => repair?.seconds_left ?? 0));
  const left = seconds > 0 ? `, about ${durationText(seconds)} left` : '';
  return `Rebalancing: ${sizeText(toFetch)} to fetch, ${sizeText(toDrop)} to drop${left}.`;
}

export function contentOf(status: ClusterStatus, member: Member): { tone: Tone; text: string; detail?: string } {
  if (isSingle(status)) return { tone: 'good', text: 'complete' };
  if (member.role === 'stateless') return { tone: 'quiet', text: 'cache only' };
  const pending = member.repair?.pending ?? 0;
  const missing = pending > 0 ? missingText(member) : '';
  if (!member.in_layout) return { tone: 'quiet', text: 'none', detail: 'stores no replicas' };
  if (!member.alive) return { tone: 'bad', text: 'unavailable', detail: 'the member is down' };
  if (!member.watermark) return { tone: 'warn', text: 'unknown', detail: 'no replication progress reported yet' };
  if (member.disk_full) return { tone: 'warn', text: 'disk full', detail: 'takes no new replicas' };
  if (!member.watermark.full)
    return { tone: 'warn', text: replicasOf(status) ? 'rebalancing' : 'backfilling', detail: missing };
  const lacks = member.watermark.exceptions ?? 0;
  if (lacks > 0) return { tone: 'bad', text: `lacks ${counted(lacks, 'blob')}`, detail: 'no member could supply them' };
  // The member has finished its backfill and may be fetching recent pushes.
  return { tone: 'good', text: pending > 0 ? `copying ${counted(pending, 'blob')}` : 'complete' };
}

export function repairText(status: ClusterStatus, member: Member): string {
  const { repair } = member;
  const content = contentOf(status, member);
  if (!member.alive || !repair?.pending) return [content.text, content.detail].filter(Boolean).join(': ');
  if (content.tone === 'good') return `${content.text} (${sizeText(repair.pending_bytes ?? 0)})`;
  let text = missingText(member);
  if (repair.pending_bytes) text += ` (${sizeText(repair.pending_bytes)})`;
  if (repair.fetched_bytes) text += `, ${sizeText(repair.fetched_bytes)} fetched since startup`;
  const left = repair.seconds_left;
  return text + (typeof left === 'number' ? `, about ${durationText(left)} left` : ', time left unknown');
}

export const known = (samples: Samples) => samples.filter((sample) => sample !== null);

export function trafficOf(status: ClusterStatus) {
  return (status.history?.members ?? []).map(({ id, sent, received }) => ({
    id,
    sent: sent.slice(-samplesPerChart),
    received: received.slice(-samplesPerChart),
  }));
}

/** Returns the `maxDetailedMembers` series with the most traffic, in their given order. */
export function busiest<T extends { sent: Samples; received: Samples }>(series: T[]): T[] {
  const ranked = series.map((one) => ({ one, total: sum(known([...one.sent, ...one.received])) }));
  const top = ranked.sort((a, b) => b.total - a.total).slice(0, maxDetailedMembers);
  return series.filter((one) => top.some((entry) => entry.one === one));
}

/** Returns the members in the order of the table. A long table begins with those that are dead. */
export const listedMembers = ({ members }: ClusterStatus) =>
  members.length > maxDetailedMembers ? [...members].sort((a, b) => Number(a.alive) - Number(b.alive)) : members;

/** Adds series that are aligned at their newest sample. A sum is null if all its samples are unknown. */
export function sumOfSeries(series: Samples[]): Samples {
  const length = Math.max(0, ...series.map((samples) => samples.length));
  return Array.from({ length }, (_, index) => {
    const values = known(series.map((samples) => samples[samples.length - length + index] ?? null));
    return values.length ? sum(values) : null;
  });
}

/** Returns the mean of the known values among the last two samples, or null if there are none. */
export function currentRate(samples: Samples): number | null {
  const values = known(samples.slice(-2));
  return values.length ? sum(values) / values.length : null;
}
