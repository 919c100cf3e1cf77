import { useState } from 'preact/hooks';
import { deleteTag } from '../api/content';
import { fetchMarks, fetchSelectedTags, type TagSelection } from '../api/tags';
import { counted, numberText, sentence } from '../lib/format';
import { refreshQueries, useQuery } from '../lib/query';
import { ConfirmDialog } from './Dialog';
import { Bar } from './display';
import { Loading, Notice } from './states';
import { toast } from './Toasts';

const maxShownNames = 20;
/** After this many failures, the next tag would probably fail too. */
const maxFailures = 10;

async function fetchPreview(repository: string, selection: TagSelection, signal: AbortSignal) {
  const names = await fetchSelectedTags(repository, selection, signal);
  const marks = [...(await fetchMarks(repository, names, signal)).values()];
  const namesOf = (immutable: boolean) => marks.filter((mark) => mark.immutable === immutable).map(({ name }) => name);
  return { tags: namesOf(false), immutable: namesOf(true) };
}

function immutableText(names: string[]) {
  const unnamed = names.length - maxShownNames;
  const more = unnamed > 0 ? ` and ${numberText(unnamed)} more` : '';
  return `Immutable tags cannot be deleted: ${names.slice(0, maxShownNames).join(', ')}${more}.`;
}

interface Outcome {
  total: number;
  deleted: number;
  failures: { tag: string; message: string }[];
}

function failureText({ total, deleted, failures }: Outcome) {
  const untried = total - deleted - failures.length;
  const stopped = untried > 0 ? `, so the other ${numberText(untried)} were not tried` : '';
  return `Deleted ${numberText(deleted)} of ${counted(total, 'tag')}. ${numberText(failures.length)} failed${stopped}.`;
}

function Extent({ tags, immutable }: { tags: string[]; immutable: string[] }) {
  return (
    <>
      <ul class="chips" aria-label="Tags">
        {tags.slice(0, maxShownNames).map((tag) => (
          <li key={tag} class="chip">
            {tag}
          </li>
        ))}
        {tags.length > maxShownNames && <li class="chip">and {numberText(tags.length - maxShownNames)} more</li>}
      </ul>
      {immutable.length > 0 && <Notice tone="warn">{immutableText(immutable)}</Notice>}
      <p>Pulls of a deleted tag fail at once. Garbage collection later removes the content that nothing else uses.</p>
    </>
  );
}

function Failures({ failures }: Pick<Outcome, 'failures'>) {
  return (
    <ul class="outcomes" aria-label="Failures" tabIndex={0}>
      {failures.map(({ tag, message }) => (
        <li key={tag}>
          {tag} <span class="detail">{sentence(message)}</span>
        </li>
      ))}
    </ul>
  );
}

interface Props {
  repository: string;
  selection: TagSelection;
  onDeleted: () => void;
  onClose: () => void;
}

/** Deletes exactly the tags that it has counted, and not those that are pushed while it is open. */
export function DeleteTagsDialog({ repository, selection, onDeleted, onClose }: Props) {
  const preview = useQuery(
    ['tags to delete', repository, selection],
    (signal) => fetchPreview(repository, selection, signal),
    { forget: true },
  );
  const [progress, setProgress] = useState<Outcome>();
  const [failures, setFailures] = useState<Outcome['failures']>([]);
  const { tags = [], immutable = [] } = preview.data ?? {};
  async function deleteAll(cancelled: AbortSignal) {
    const outcome: Outcome = { total: tags.length, deleted: 0, failures: [] };
    setFailures([]);
    for (const tag of tags) {
      if (cancelled.aborted || outcome.failures.length === maxFailures) break;
      setProgress({ ...outcome });
      await deleteTag(repository, tag).then(
        () => (outcome.deleted += 1),
        ({ message }) => outcome.failures.push({ tag, message }),
      );
    }
    setProgress(undefined);
    setFailures(outcome.failures);
    const complete = outcome.deleted === tags.length;
    if (complete && !cancelled.aborted) onDeleted();
    refreshQueries();
    if (!complete && !cancelled.aborted) throw new Error(failureText(outcome));
    toast(`Deleted ${complete ? '' : `${numberText(outcome.deleted)} of `}${counted(tags.length, 'tag')}.`);
  }
  const nothingText = immutable.length > 0 ? immutableText(immutable) : 'These tags no longer exist.';
  return (
    <ConfirmDialog
      title={`Delete ${tags.length > 0 ? counted(tags.length, 'tag') : 'tags'} of ${repository}?`}
      verb="Delete"
      refusal={
        failures.length > 0
          ? ''
          : preview.error
            ? sentence(preview.error.message)
            : preview.data && tags.length === 0
              ? nothingText
              : ''
      }
      ready={tags.length > 0}
      action={deleteAll}
      onClose={onClose}
    >
      {failures.length > 0 ? (
        <Failures failures={failures} />
      ) : preview.data ? (
        <Extent {...preview.data} />
      ) : (
        <Loading />
      )}
      {progress && <Bar part={progress.deleted / progress.total} />}
      <p role="status" class="answer">
        {progress
          ? `Deleted ${numberText(progress.deleted)} of ${numberText(progress.total)} so far. Keep this page open.`
          : null}
      </p>
    </ConfirmDialog>
  );
}
