import { fetchCollectionStatus, type CollectionStatus } from '../../api/operations';
import { CopyField } from '../../components/Copy';
import { useDialog } from '../../components/Dialog';
import { Card, Fact, Tile, Time } from '../../components/display';
import { Async, Notice } from '../../components/states';
import { durationText, numberText, sentence, sizeText } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { useViewer } from '../../lib/viewer';
import { CollectDialog } from './CollectDialog';
import { SectionHead } from './SectionHead';

function Details({ status }: { status: CollectionStatus }) {
  const { lastCycle, scrub } = status;
  const duration =
    lastCycle &&
    `${lastCycle.error ? 'failed after' : 'took'} ${durationText((lastCycle.finishedMs - lastCycle.startedMs) / 1000)}`;
  return (
    <>
      {lastCycle?.error && <Notice tone="warn">The last cycle did not finish. {sentence(lastCycle.error)}</Notice>}
      <dl class="tiles">
        <Tile name="Last cycle" detail={duration}>
          <Time time={lastCycle?.finishedMs} otherwise="none yet" />
        </Tile>
        <Tile name="Records removed" detail="manifests and links to blobs">
          {numberText(status.removedRecords)}
        </Tile>
        <Tile name="Blobs removed">{numberText(status.removedBlobs)}</Tile>
        <Tile name="Tags expired" detail="by retention policies">
          {numberText(status.expiredTags)}
        </Tile>
      </dl>
      <div class="halves">
        <Card title="Schedule">
          <dl class="facts card-body">
            <Fact name="Periodic cycles">
              {status.enabled ? `every ${durationText(status.intervalMs / 1000)}` : 'off'}
              {status.enabled && status.dryRun && ', as dry runs that remove nothing'}
            </Fact>
            {status.window && <Fact name="Cycles start within">{status.window} UTC</Fact>}
            <Fact name="Unreferenced content is kept for">{durationText(status.delayMs / 1000)}</Fact>
            <Fact name="To see what a cycle would remove">
              <CopyField text="hansa gc --dry-run CONFIG" what="the command" />
            </Fact>
          </dl>
        </Card>
        <Card title="Scrubs">
          <dl class="facts card-body">
            <Fact name="Verified">{scrub.verifiedBytes ? sizeText(scrub.verifiedBytes) : 'nothing yet'}</Fact>
            <Fact name="Corrupt blobs found">
              <span class={scrub.corruptBlobs ? 'bad' : ''}>{numberText(scrub.corruptBlobs)}</span>
            </Fact>
            <Fact name="Missing blobs found">
              <span class={scrub.missingBlobs ? 'bad' : ''}>{numberText(scrub.missingBlobs)}</span>
            </Fact>
          </dl>
        </Card>
      </div>
    </>
  );
}

export function GarbageCollection() {
  const query = useQuery(['garbage collection'], fetchCollectionStatus);
  const admin = useViewer().caller?.privileges.admin;
  const [dialog, open] = useDialog();
  return (
    <>
      <SectionHead
        title="Garbage collection"
        subtitle="What this node has done since it started. In a cluster, one node at a time removes records."
      >
        {admin && (
          <button class="button" onClick={() => open(CollectDialog, {})}>
            Collect now
          </button>
        )}
      </SectionHead>
      {dialog}
      <Async query={query}>{(status) => <Details status={status} />}</Async>
    </>
  );
}
