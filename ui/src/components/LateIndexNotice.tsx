import { useLayoutEffect } from 'preact/hooks';
import { indexWasLate } from '../api/search';
import { refreshQueries } from '../lib/query';
import { Notice } from './states';

/** Says that an answer for the page at `path` came from an index that had not caught up. */
export function LateIndexNotice({ path }: { path: string }) {
  const late = indexWasLate.use();
  useLayoutEffect(() => indexWasLate.set(false), [path]);
  function reload() {
    indexWasLate.set(false);
    refreshQueries();
  }
  if (!late) return null;
  return (
    <Notice tone="warn">
      The search index of this node is behind, so the latest pushes and scans may be missing here.{' '}
      <button class="text-button" onClick={reload}>
        Load again
      </button>
    </Notice>
  );
}
