import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import {
  restore,
  type RestoreItem,
  type RestoreRequest,
  type RestoreResult,
  type RestoreScope,
} from '../../api/history';
import { Dialog } from '../../components/Dialog';
import { Bar } from '../../components/display';
import { Async, ErrorNotice, Notice } from '../../components/states';
import { counted, numberText, sentence, shortDigest } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { refreshQueries, useAction, useQuery } from '../../lib/query';

const maxListedItems = 200;
const defaultAgeMs = 3_600_000;

const outcomes = {
  failed: { planned: 'cannot be restored', done: 'not restored', tone: 'warn' },
  removed: { planned: 'to delete', done: 'deleted', tone: 'warn' },
  restored: { planned: 'to restore', done: 'restored', tone: 'good' },
  newer: { planned: 'newer, left in place', done: 'newer, left in place', tone: '' },
};

const changes = ({ outcome }: RestoreItem) => outcome === 'restored' || outcome === 'removed';

function Outcomes({ result, tense }: { result: RestoreResult; tense: 'planned' | 'done' }) {
  const groups = Object.entries(outcomes)
    .map(([outcome, words]) => ({ words, items: result.items.filter((item) => item.outcome === outcome) }))
    .filter(({ items }) => items.length > 0);
  const rows = groups.flatMap(({ words, items }) => items.map((item) => ({ words, item })));
  const warned = result.items.filter((item) => item.warning).length;
  return (
    <>
      {warned > 0 && <Notice tone="warn">The rules in force would remove {counted(warned, 'image')} again.</Notice>}
      {result.incompleteUntil && (
        <Notice tone="warn">
          The history is complete only from {new Date(result.incompleteUntil).toLocaleString()}, so tags may have had
          other values.
        </Notice>
      )}
      <p role="status">
        {groups.map(({ words, items }) => `${numberText(items.length)} ${words[tense]}`).join('; ') ||
          'There is nothing to restore.'}
      </p>
      {rows.length > 0 && (
        <ul class="outcomes" aria-label="Tags and images" tabIndex={0}>
          {rows.slice(0, maxListedItems).map(({ words, item }) => (
            <li key={`${item.repository}:${item.tag}@${item.to ?? item.from}`}>
              <span>{item.tag ? `${item.repository}:${item.tag}` : item.repository}</span>
              <span class={`badge ${words.tone}`}>{words[tense]}</span>
              <span class="detail">
                <code>
                  {item.from ? shortDigest(item.from) : 'none'}
                  {item.outcome !== 'newer' && ` → ${item.to ? shortDigest(item.to) : 'none'}`}
                </code>{' '}
                {item.reason && sentence(item.reason)} {item.warning && sentence(item.warning)}
              </span>
              {item.attachments?.map(({ digest, artifactType, restored }) => (
                <span class="detail" key={digest}>
                  {restored ? 'With the attachment' : 'Without the deleted attachment'}{' '}
                  <code title={digest}>{shortDigest(digest)}</code> {artifactType}
                </span>
              ))}
              {item.moreAttachments && (
                <span class="detail">and {counted(item.moreAttachments, 'other attachment')}</span>
              )}
            </li>
          ))}
          {rows.length > maxListedItems && <li class="quiet">and {counted(rows.length - maxListedItems, 'other')}</li>}
        </ul>
      )}
    </>
  );
}

interface RestoreDialogProps {
  title: string;
  /** Undefined while the fields in `children` are incomplete. */
  request: RestoreRequest | undefined;
  onClose: () => void;
  children?: ComponentChildren;
}

/** Shows what a restore would do, then its progress, and then its result. Closing it stops the restore. */
export function RestoreDialog({ title, request, onClose, children }: RestoreDialogProps) {
  const [closed] = useState(() => new AbortController());
  useLayoutEffect(() => () => closed.abort(), []);
  const [count, setCount] = useState(0);
  const [result, setResult] = useState<RestoreResult>();
  const wanted = JSON.stringify(request ?? null);
  const previewed = useDebounced(wanted);
  const preview = useQuery<RestoreResult>(['restore', previewed], async (signal) =>
    previewed === 'null' ? { items: [] } : restore({ ...JSON.parse(previewed), dryRun: true }, signal),
  );
  // The button must never start another restore than the one that is shown.
  const planned = previewed === wanted ? preview.data?.items : undefined;
  const { run, busy, error } = useAction(async () => {
    setCount(0);
    setResult(await restore(request!, closed.signal, setCount).finally(refreshQueries));
  });
  const total = Math.max(planned?.length ?? 0, count);
  return (
    <Dialog title={title} onClose={onClose}>
      {result ? (
        <Outcomes result={result} tense="done" />
      ) : busy ? (
        <div role="status">
          <p>
            Restoring: {numberText(count)} of {numberText(total)}
          </p>
          <Bar part={count / total} />
        </div>
      ) : (
        <>
          {children}
          <Async query={preview}>{(found) => <Outcomes result={found} tense="planned" />}</Async>
          <ErrorNotice error={error} />
        </>
      )}
      <div class="dialog-actions">
        <button class="button" onClick={onClose}>
          {result ? 'Close' : 'Cancel'}
        </button>
        {!result && (
          <button class="button primary" disabled={busy || !planned?.some(changes)} onClick={() => run()}>
            Restore
          </button>
        )}
      </div>
    </Dialog>
  );
}

/** Returns a time as the value of an input of the type "datetime-local". */
const localTimeText = (ms: number) =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, -1);

/** Restores all tags of a repository or namespace. `time` is the one that it suggests, in milliseconds since 1970. */
export function PointInTimeDialog({
  scope,
  time,
  onClose,
}: {
  scope: RestoreScope;
  time?: number;
  onClose: () => void;
}) {
  const [text, setText] = useState(() =>
    time === undefined ? localTimeText(Date.now() - defaultAgeMs).slice(0, 16) : localTimeText(time),
  );
  const [removeNewer, setRemoveNewer] = useState(false);
  const [allowIncomplete, setAllowIncomplete] = useState(false);
  const options = { ...scope, removeNewer, allowIncomplete };
  const to = new Date(text);
  return (
    <RestoreDialog
      title={`Restore ${'repository' in scope ? scope.repository : scope.namespace} to a point in time`}
      request={Number.isNaN(to.getTime()) ? undefined : { ...options, to: to.toISOString() }}
      onClose={onClose}
    >
      <div class="form">
        <label>
          Local time
          <input
            type="datetime-local"
            step="any"
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </label>
        <label class="choice">
          <input type="checkbox" checked={removeNewer} onChange={() => setRemoveNewer(!removeNewer)} /> Delete the tags
          and attachments that did not exist then
        </label>
        <label class="choice">
          <input type="checkbox" checked={allowIncomplete} onChange={() => setAllowIncomplete(!allowIncomplete)} /> Also
          if the history is incomplete
        </label>
      </div>
    </RestoreDialog>
  );
}

/** Brings back one image with its attachments, under `tag` if there is one. */
export function ImageRestoreDialog({
  onClose,
  ...request
}: {
  repository: string;
  digest: string;
  tag?: string;
  onClose: () => void;
}) {
  const title = `Restore ${request.tag ?? shortDigest(request.digest)}`;
  return <RestoreDialog title={title} request={request} onClose={onClose} />;
}
