import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { deleteImages, type Deletion, type DeletionScope } from '../api/images';
import { counted, daysText, numberText, sentence, shortDigest, sizeText } from '../lib/format';
import { refreshQueries, useQuery } from '../lib/query';
import { ConfirmDialog } from './Dialog';
import { verbatim } from './Form';
import { Loading, Notice } from './states';
import { toast } from './Toasts';
import { WithCode } from './WithCode';

function Extent({ deletion, ofNamespace }: { deletion: Deletion; ofNamespace: boolean }) {
  const { repositories, manifests, tags, bytes, names, keepContentSeconds, warning } = deletion;
  if (manifests === 0 && names.length === 0) return <p>It has no images.</p>;
  const unnamed = (ofNamespace ? repositories : tags) - names.length;
  return (
    <>
      <p>
        This deletes{' '}
        <strong>
          {ofNamespace && `${counted(repositories, 'repository', 'repositories')} with `}
          {tags > 0 && `${counted(tags, 'tag')} and `}
          {counted(manifests, 'manifest')}
        </strong>{' '}
        of up to {sizeText(bytes)}. Pulls fail at once, also by digest.
      </p>
      {names.length > 0 && (
        <ul class="chips" aria-label={ofNamespace ? 'Repositories' : 'Tags'}>
          {names.map((name) => (
            <li key={name} class="chip">
              {name}
            </li>
          ))}
          {unnamed > 0 && <li class="chip">and {numberText(unnamed)} more</li>}
        </ul>
      )}
      {warning && (
        <Notice tone="warn">
          <WithCode text={sentence(warning)} />
        </Notice>
      )}
      {keepContentSeconds === 0 ? (
        <Notice tone="warn">The history keeps no images here, so this cannot be undone.</Notice>
      ) : (
        !ofNamespace && <p>The history keeps deleted images for up to {daysText(keepContentSeconds)}.</p>
      )}
    </>
  );
}

interface Props {
  scope: DeletionScope;
  /** Runs once all images are deleted. Its failure is shown like theirs. */
  onDeleted?: () => void | Promise<void>;
  onClose: () => void;
  children?: ComponentChildren;
}

/** Deletes an image, a repository or the repositories of a namespace, and only after it has shown their extent. */
export function DeletionDialog({ scope, onDeleted, onClose, children }: Props) {
  const ofNamespace = 'namespace' in scope;
  const digest = ofNamespace ? undefined : scope.digest;
  const name = ofNamespace ? scope.namespace : digest ? shortDigest(digest) : scope.repository;
  const preview = useQuery(['deletion', scope], (signal) => deleteImages({ ...scope, dryRun: true }, signal), {
    forget: true,
  });
  const [typed, setTyped] = useState('');
  const [deleted, setDeleted] = useState<number>();
  const needsName = !digest && Boolean(preview.data?.manifests);
  async function action(cancelled: AbortSignal) {
    try {
      setDeleted(0);
      await deleteImages(scope, cancelled, setDeleted);
      await onDeleted?.();
      toast(`Deleted ${name}.`);
    } catch (error) {
      if (cancelled.aborted) toast(`Stopped deleting ${name}. Some or all of its images may be deleted.`);
      throw error;
    } finally {
      setDeleted(undefined);
      refreshQueries();
    }
  }
  return (
    <ConfirmDialog
      title={`Delete ${name}?`}
      verb="Delete"
      refusal={preview.error && sentence(preview.error.message)}
      ready={Boolean(preview.data) && (!needsName || typed.trim() === name)}
      action={action}
      onClose={onClose}
    >
      {preview.data ? <Extent deletion={preview.data} ofNamespace={ofNamespace} /> : <Loading />}
      {children}
      {needsName && (
        <div class="form">
          <label>
            Type {name} to confirm
            <input {...verbatim} value={typed} onInput={(event) => setTyped(event.currentTarget.value)} />
          </label>
        </div>
      )}
      <p role="status" class="answer">
        {deleted === undefined ? null : `Deleted ${counted(deleted, 'manifest')} so far.`}
      </p>
    </ConfirmDialog>
  );
}
