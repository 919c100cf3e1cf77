// The history of one repository. It also works for a repository whose images have all been deleted.
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { fetchActivity, type ActivityEntry, type RepositoryHistory, type TagChange } from '../../api/history';
import { Icon } from '../../components/Icon';
import { Async, Loading } from '../../components/states';
import { daysText, shortDigest } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { useQuery } from '../../lib/query';
import { useLocation } from '../../lib/router';
import { RepositoryHead, useRepository } from '../repository/RepositoryHead';
import { ActivityLog } from './ActivityLog';
import { PurgeDialog } from './PurgeDialog';
import { ImageRestoreDialog, PointInTimeDialog } from './RestoreDialog';
import { UntaggedList } from './UntaggedList';

function keptText({ keepContentSeconds: seconds }: RepositoryHistory) {
  if (seconds === 0) return 'Replaced and deleted images are not kept. A tag can be restored while its image exists.';
  return `Replaced and deleted images are kept for ${daysText(seconds)}.`;
}

interface ViewProps {
  repository: string;
  rights: RepositoryHistory;
  untagged: boolean;
}

function HistoryView({ repository, rights, untagged }: ViewProps) {
  const [dialog, setDialog] = useState<VNode>();
  const onClose = () => setDialog(undefined);
  const goBack = (time?: number) =>
    setDialog(<PointInTimeDialog scope={{ repository }} time={time} onClose={onClose} />);
  function imageButtons(digest: string, tag: string | undefined, kept: boolean, restorable = true) {
    const image = { repository, digest, onClose };
    return (
      <>
        {rights.mayRestore && restorable && (
          <button
            class="button"
            aria-label={`Restore ${tag ? `${tag} to ` : ''}${shortDigest(digest)}`}
            onClick={() => setDialog(<ImageRestoreDialog {...image} tag={tag} />)}
          >
            Restore
          </button>
        )}{' '}
        {rights.mayPurge && kept && (
          <button
            class="button destructive"
            aria-label={`Purge ${shortDigest(digest)}`}
            onClick={() => setDialog(<PurgeDialog {...image} />)}
          >
            Purge
          </button>
        )}
      </>
    );
  }
  const changeButtons = (entry: ActivityEntry, change: TagChange | undefined) =>
    change && (
      <>
        {change.from && imageButtons(change.from, change.tags[0], change.kept, change.tags.length < 2)}{' '}
        {rights.mayRestore && (
          <button
            class="icon-button"
            aria-label="Restore all tags as they were before this change"
            title="Restore all tags as they were before this change"
            onClick={() => goBack(Date.parse(entry.time) - 1)}
          >
            <Icon name="clock" />
          </button>
        )}
      </>
    );
  const pointInTime = rights.mayRestore && (
    <button class="button" onClick={() => goBack()}>
      <Icon name="clock" /> Restore to a point in time
    </button>
  );
  return (
    <>
      <p class="quiet">{keptText(rights)}</p>
      {untagged ? (
        <UntaggedList
          repository={repository}
          actions={({ digest, lastTag, kept }) => imageButtons(digest, lastTag || undefined, kept, kept)}
        />
      ) : (
        <ActivityLog title="History" within={{ repository }} aside={pointInTime} actions={changeButtons} />
      )}
      {dialog}
    </>
  );
}

export function HistoryPage({ repository }: { repository: string }) {
  const untagged = useLocation().query.get('view') === 'untagged';
  const rights = useQuery(
    ['history', repository],
    async (signal) => (await fetchActivity({ repository, n: '1' }, signal)).repository!,
  );
  const summary = useRepository(repository);
  useTitle(`History of ${repository}`);
  if (summary.loading) return <Loading />;
  return (
    <>
      <RepositoryHead name={repository} repository={summary.data} current={untagged ? 'untagged' : 'history'} />
      <Async query={rights}>
        {(found) => <HistoryView repository={repository} rights={found} untagged={untagged} />}
      </Async>
    </>
  );
}
