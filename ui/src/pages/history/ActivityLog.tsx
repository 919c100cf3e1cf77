import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { fetchActivity, type ActivityFilter } from '../../api/history';
import { useDialog } from '../../components/Dialog';
import { Icon } from '../../components/Icon';
import { CursorPagination } from '../../components/navigation';
import { Async } from '../../components/states';
import { shortDigest } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { updateQuery, useLocation } from '../../lib/router';
import { ActivityTable, type RowActions } from './ActivityTable';
import { ImageRestoreDialog, PointInTimeDialog } from './RestoreDialog';

const pageSize = '25';

const fields = {
  namespace: 'Namespace',
  repository: 'Repository',
  tag: 'Tag',
  user: 'User',
  action: 'Action',
  digest: 'Digest',
  since: 'From',
  until: 'Until',
};
type Field = keyof typeof fields;
const isTime = (name: Field) => name === 'since' || name === 'until';

function utcOf(localTime: string) {
  const date = new Date(localTime);
  return Number.isNaN(date.getTime()) ? localTime : date.toISOString();
}

// The filters are exact values, so they apply when the form is submitted and not with every key.
function Filters({ names }: { names: Field[] }) {
  const { query } = useLocation();
  function apply(form: HTMLFormElement) {
    const values = new FormData(form);
    updateQuery({ ...Object.fromEntries(names.map((name) => [name, String(values.get(name)).trim()])), page: '' });
  }
  return (
    <form
      class="activity-filters"
      role="search"
      aria-label="Filter the entries"
      onSubmit={(event) => {
        event.preventDefault();
        apply(event.currentTarget);
      }}
    >
      {names.map((name) => (
        <label key={`${name}=${query.get(name)}`} class={isTime(name) ? 'time' : undefined}>
          {fields[name]}
          <input
            name={name}
            type={isTime(name) ? 'datetime-local' : 'text'}
            defaultValue={query.get(name) ?? ''}
            autocapitalize="off"
            spellcheck={false}
          />
        </label>
      ))}
      <button class="button">
        <Icon name="search" /> Filter
      </button>
    </form>
  );
}

interface ActivityLogProps {
  title: string;
  /** The part of the filter that the page decides. The rest is in the address. */
  within?: { repository?: string; namespace?: string };
  aside?: ComponentChildren;
  actions?: RowActions;
}

export function ActivityLog({ title, within = {}, aside, actions }: ActivityLogProps) {
  const { query } = useLocation();
  const given = within.repository ? ['namespace', 'repository'] : Object.keys(within);
  const names = (Object.keys(fields) as Field[]).filter((name) => !given.includes(name));
  const filter: ActivityFilter = { ...within, last: query.get('page') ?? '', n: pageSize };
  for (const name of names) filter[name] = isTime(name) ? utcOf(query.get(name) ?? '') : (query.get(name) ?? '');
  const log = useQuery(['activity', filter], (signal) => fetchActivity(filter, signal), { keepPrevious: true });
  return (
    <section class="card" aria-label={title} aria-busy={log.loading}>
      <div class="card-head">
        <h2>{title}</h2>
        {aside}
      </div>
      <Filters names={names} />
      <Async query={log}>
        {({ entries, next }) => (
          <>
            <ActivityTable entries={entries} withScope={!within.repository} actions={actions} />
            <CursorPagination current={filter.last!} next={next} />
          </>
        )}
      </Async>
    </section>
  );
}

/** A log of several repositories that offers to undo the change of a tag. The preview says if the user may not. */
export function RestorableLog(props: Omit<ActivityLogProps, 'actions'>) {
  const [dialog, open] = useDialog();
  const actions: RowActions = ({ scope: repository }, change) => {
    if (!change?.from || change.tags.length !== 1) return null;
    const image = { repository, digest: change.from, tag: change.tags[0] };
    return (
      <button
        class="button"
        aria-label={`Restore ${repository}:${image.tag} to ${shortDigest(image.digest)}`}
        onClick={() => open(ImageRestoreDialog, image)}
      >
        Restore
      </button>
    );
  };
  return (
    <>
      <ActivityLog {...props} actions={actions} />
      {dialog}
    </>
  );
}

/** A button that restores all repositories of a namespace to a point in time, after a preview. */
export function NamespaceRestore({ namespace }: { namespace: string }) {
  const [open, setOpen] = useState(false);
  return (
    <>
      <button class="button" onClick={() => setOpen(true)}>
        <Icon name="clock" /> Restore to a point in time
      </button>
      {open && <PointInTimeDialog scope={{ namespace }} onClose={() => setOpen(false)} />}
    </>
  );
}

/** The activity of one namespace, with its restore. It keeps its filters and its page in the query of the address. */
export function NamespaceActivity({ namespace, mayRestore }: { namespace: string; mayRestore: boolean }) {
  const log = { title: 'Activity', within: { namespace } };
  return mayRestore ? (
    <RestorableLog {...log} aside={<NamespaceRestore namespace={namespace} />} />
  ) : (
    <ActivityLog {...log} />
  );
}
