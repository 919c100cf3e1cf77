// Loads and changes data with TanStack Query. The last result for each key is shown at once while it is loaded again,
// so that going back to a page needs no wait.
import { keepPreviousData, QueryClient, useMutation, useQuery as useCachedQuery } from '@tanstack/preact-query';
import { useId } from 'preact/hooks';

const unusedResultLifetimeMs = 10 * 60_000;

// By default, the library sends nothing while the browser is offline, but the registry may run on the same computer.
const networkMode = 'always';

export const queryClient = new QueryClient({
  defaultOptions: {
    // A failure is shown at once, and a page does not change while the user looks at another tab.
    queries: { networkMode, retry: false, refetchOnWindowFocus: false, gcTime: unusedResultLifetimeMs },
    // The argument of a mutation may contain a password.
    mutations: { networkMode, gcTime: 0 },
  },
});

export interface Query<T> {
  /** Undefined after a failure, because the earlier result may be one that the user may no longer see. */
  data: T | undefined;
  error: Error | undefined;
  /** Whether `data` is missing or belongs to an earlier key. */
  loading: boolean;
  reload: () => void;
}

/** Loads everything that is on the screen again, and forgets the rest. Call it after a change. */
export function refreshQueries() {
  queryClient.removeQueries({ type: 'inactive' });
  // An invalidation alone would keep a first request that is still running, whose answer may predate the change.
  queryClient.cancelQueries().then(() => queryClient.invalidateQueries());
}

/**
 * Calls `load` whenever `key` changes. The key must name everything that the result depends on. With `keepPrevious`,
 * the result for the previous key stays until the new one arrives. With `pollIntervalMs`, it is loaded again and again
 * while the page is visible, and a later visit does not show the old result, as with `forget`.
 */
export function useQuery<T>(
  key: unknown[],
  load: (signal: AbortSignal) => Promise<T>,
  { keepPrevious = false, pollIntervalMs = 0, forget = false } = {},
): Query<T> {
  const query = useCachedQuery({
    queryKey: key,
    queryFn: ({ signal }) => load(signal),
    placeholderData: keepPrevious ? keepPreviousData : undefined,
    ...(forget && { gcTime: 0 }),
    ...(pollIntervalMs > 0 && { refetchInterval: pollIntervalMs, gcTime: 0 }),
  });
  const data = query.isError ? undefined : query.data;
  const error = query.isError && !query.isFetching ? query.error : undefined;
  return {
    data,
    error,
    loading: query.isPlaceholderData || (data === undefined && !error),
    reload: () => query.refetch(),
  };
}

/** Tracks an operation that the user starts, such as the submission of a form. It runs at most once at a time. */
export function useAction<Argument = void>(action: (argument: Argument) => Promise<void>) {
  const mutationKey = [useId()];
  const { mutate, isPending, error } = useMutation({ mutationKey, mutationFn: action });
  function run(argument: Argument) {
    // `isPending` changes only with the next rendering, which a second click can precede.
    if (!queryClient.isMutating({ mutationKey })) mutate(argument);
  }
  return { run, busy: isPending, error: error ?? undefined };
}
