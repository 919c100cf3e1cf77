// Derives display text and chart data from a /v2/_hansa/cluster response. Tolerates missing fields and uses no DOM.
export const steps = 120; // Samples per chart.

export const list = (value) => (Array.isArray(value) ? value : []);
export const count = (value) => (Number.isFinite(value) ? value : 0);
export const numberText = (value) => count(value).toLocaleString('en');
export const counted = (number, one, many) => `${numberText(number)} ${number === 1 ? one : many}`;

export function rateText(rate) {
  return rate === null ? 'unknown' : sizeText(rate) + '/s';
}

export function sizeText(bytes) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  let at = 0;
  while (bytes >= 999.5 && at < units.length - 1) {
    bytes /= 1000;
    at += 1;
  }
  return (at === 0 || bytes >= 99.95 ? bytes.toFixed(0) : bytes.toFixed(1)) + ' ' + units[at];
}

export function durationText(seconds) {
  if (seconds < 90) return `${Math.max(1, Math.round(seconds))} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  return `${(seconds / 3600).toFixed(1)} h`;
}

// A single node has no external metadata store and no replication watermark.
export const isSingle = (status) => status.members.length === 1 && Object.keys(status.metadata ?? {}).length === 0;

// The members of a cluster on a bucket are stateless, so nothing is replicated.
export const onBucket = (status) => Boolean(status.bucket);

// Returns the name of the service that stores a cluster's metadata.
export function engineOf(metadata) {
  if (metadata.kind === 'log') return `commit log at ${metadata.location}`;
  return metadata.version ? `etcd ${metadata.version}` : 'etcd';
}

// Returns the name by which operators know a member, which is usually its host.
export const nameOf = (status, id) => String(status.members.find((member) => member.id === id)?.name ?? id);

export function contentOf(member, single) {
  if (single) return {kind: 'good', text: 'complete', detail: ''};
  if (member.role === 'stateless') return {kind: 'quiet', text: 'cache only', detail: ''};
  const pending = count(member.repair?.pending);
  const missing = pending > 0 ? `${counted(pending, 'blob', 'blobs')} missing` : '';
  if (!member.in_layout) return {kind: 'quiet', text: 'none', detail: 'stores no replicas'};
  if (!member.alive) return {kind: 'bad', text: 'unavailable', detail: 'the member is down'};
  if (!member.watermark) return {kind: 'warn', text: 'unknown', detail: 'no replication progress reported yet'};
  if (!member.watermark.full) return {kind: 'warn', text: 'backfilling', detail: missing};
  const lacks = count(member.watermark.exceptions);
  const text = `lacks ${counted(lacks, 'blob', 'blobs')}`;
  if (lacks > 0) return {kind: 'bad', text, detail: 'no member could supply them'};
  // The member has finished its backfill and is fetching recent pushes.
  if (pending > 0) return {kind: 'good', text: 'catching up', detail: missing};
  return {kind: 'good', text: 'complete', detail: ''};
}

export function ratesOf(status) {
  const found = new Map();
  for (const entry of list(status.history?.members)) {
    found.set(entry.id, {sent: list(entry.sent).slice(-steps), received: list(entry.received).slice(-steps)});
  }
  return found;
}

// Sums series that are aligned at their newest sample. A sum is null if all its samples are unknown.
export function sumOf(series) {
  const length = Math.max(0, ...series.map((values) => values.length));
  return Array.from({length}, (_, i) => {
    const known = series.map((values) => values[values.length - length + i] ?? null).filter((value) => value !== null);
    return known.length ? known.reduce((sum, value) => sum + value, 0) : null;
  });
}

// Returns the URL of a member's page, or null. Members report their own URLs, so only HTTP and HTTPS are accepted.
export function pageOf(member) {
  try {
    const url = new URL(`${member.url}/cluster`);
    return url.protocol === 'http:' || url.protocol === 'https:' ? url.href : null;
  } catch {
    return null;
  }
}

export function repairText(member, single) {
  const repair = member.repair;
  const content = contentOf(member, single);
  if (!member.alive || count(repair?.pending) === 0) return [content.text, content.detail].filter(Boolean).join(': ');
  let text = `${counted(repair.pending, 'blob', 'blobs')} missing`;
  if (count(repair.pending_bytes) > 0) text += ` (${sizeText(repair.pending_bytes)})`;
  if (count(repair.fetched_bytes) > 0) text += `, ${sizeText(repair.fetched_bytes)} fetched since startup`;
  const left = repair.seconds_left;
  return text + (Number.isFinite(left) ? `, about ${durationText(left)} left` : ', time left unknown');
}
