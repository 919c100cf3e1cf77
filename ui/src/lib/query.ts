// Loads data for components. The last result for each key is shown at once while it is loaded again, so that going
// back to a page needs no wait.
import { useEffect, useRef, useState } from 'preact/hooks';
import { createStore } from './store';

const maxCachedResults = 200;

export interface Query<T> {
  data: T | undefined;
  error: Error | undefined;
  /** Whether `data` is missing or belongs to an earlier key. */
  loading: boolean;
  reload: () => void;
}

const cache = new Map<string, unknown>();
const generation = createStore(0);

function remember(key: string, data: unknown) {
  cache.delete(key);
  cache.set(key, data);
  if (cache.size > maxCachedResults) cache.delete(cache.keys().next().value!);
}

/** Loads everything that is on the screen again. Call it after a change. */
export function refreshQueries() {
  cache.clear();
  generation.set(generation.get() + 1);
}

/**
 * Calls `load` whenever `key` changes. The key must name everything that the result depends on. With `keepPrevious`,
 * the result for the previous key stays until the new one arrives.
 */
export function useQuery<T>(
  key: unknown[],
  load: (signal: AbortSignal) => Promise<T>,
  { keepPrevious = false } = {},
): Query<T> {
  const id = JSON.stringify(key);
  const [attempt, setAttempt] = useState(0);
  const [outcome, setOutcome] = useState<{ id: string; data?: T; error?: Error }>();
  const shown = useRef<T>();

  useEffect(() => {
    const controller = new AbortController();
    load(controller.signal).then(
      (data) => {
        if (controller.signal.aborted) return;
        remember(id, data);
        setOutcome({ id, data });
      },
      (error: Error) => {
        if (controller.signal.aborted) return;
        cache.delete(id);
        setOutcome({ id, error });
      },
    );
    return () => controller.abort();
  }, [id, attempt, generation.use()]);

  const current = outcome?.id === id ? outcome : { data: cache.get(id) as T | undefined, error: undefined };
  const loading = current.data === undefined && !current.error;
  if (!loading || !keepPrevious) shown.current = current.data;
  const reload = () => {
    if (current.error) setOutcome(undefined);
    setAttempt((count) => count + 1);
  };
  return { data: shown.current, error: current.error, loading, reload };
}
