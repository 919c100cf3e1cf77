import type { ClusterStatus } from '../../api/operations';
import { Tile } from '../../components/display';
import { counted, daysText, sum } from '../../lib/format';
import {
  aliveText,
  contentOf,
  currentRate,
  engineOf,
  hasFault,
  isSingle,
  known,
  rateText,
  replicasText,
  sumOfSeries,
  trafficOf,
} from '../../model/cluster';

function ContentTile({ status }: { status: ClusterStatus }) {
  if (status.bucket) {
    const stores = status.bucket.stores ?? [];
    const failing = stores.some((store) => !store.reachable);
    return (
      <Tile
        id="tile-content"
        name="Content"
        tone={failing ? 'bad' : 'good'}
        detail={stores.map((store) => store.location).join(', ')}
      >
        {failing ? 'bucket fails' : 'in the bucket'}
      </Tile>
    );
  }
  const tones = status.members.map((member) => contentOf(status, member).tone);
  const worst = (['bad', 'warn'] as const).find((tone) => tones.includes(tone)) ?? 'good';
  const pending = sum(status.members.map((member) => member.repair?.pending ?? 0));
  const blobs = counted(pending, 'blob');
  const whenGood = pending > 0 ? `Copying ${blobs}` : 'complete';
  const otherwise = pending > 0 ? `${blobs} missing` : 'under-replicated';
  return (
    <Tile id="tile-content" name="Content" tone={worst} detail={replicasText(status)}>
      {worst === 'good' ? whenGood : otherwise}
    </Tile>
  );
}

function TrafficTile({
  status,
  name,
  direction,
}: {
  status: ClusterStatus;
  name: string;
  direction: 'sent' | 'received';
}) {
  const samples = sumOfSeries(trafficOf(status).map((member) => member[direction]));
  return (
    <Tile name={name} detail={`peak ${rateText(Math.max(0, ...known(samples)))}`}>
      {samples.length ? rateText(currentRate(samples)) : 'not yet known'}
    </Tile>
  );
}

function MetadataTile({ status }: { status: ClusterStatus }) {
  if (isSingle(status))
    return (
      <Tile name="Metadata" tone="good" detail={`revision ${status.revision ?? 0}`}>
        on this node
      </Tile>
    );
  const metadata = status.metadata ?? {};
  return (
    <Tile
      name="Metadata"
      tone={metadata.reachable ? 'good' : 'bad'}
      detail={metadata.kind === 'log' ? 'commit log' : engineOf(metadata)}
    >
      {metadata.reachable ? 'reachable' : 'unreachable'}
    </Tile>
  );
}

function BackupTile({ status: { last_backup: backup } }: { status: ClusterStatus }) {
  return (
    <Tile
      id="tile-backup"
      name="Last backup"
      tone={backup ? '' : 'quiet'}
      detail={backup && `generation ${backup.generation}`}
    >
      {backup ? `${daysText(backup.age_seconds)} ago` : 'none'}
    </Tile>
  );
}

export function ClusterTiles({ status }: { status: ClusterStatus }) {
  const draining = status.members.filter((member) => member.state === 'draining').length;
  return (
    <dl class="tiles">
      <Tile
        id="tile-members"
        name="Members"
        tone={status.members.some((member) => !member.alive || hasFault(member)) ? 'bad' : 'good'}
        detail={draining > 0 && `${draining} draining`}
      >
        {aliveText(status)}
      </Tile>
      <ContentTile status={status} />
      <TrafficTile status={status} name="Sent now" direction="sent" />
      <TrafficTile status={status} name="Received now" direction="received" />
      <MetadataTile status={status} />
      <BackupTile status={status} />
    </dl>
  );
}
