import { useQuery } from '@tanstack/preact-query';
import { ApiError, hasStatus } from '../../api/http';
import { fetchClusterStatus, type ClusterStatus } from '../../api/operations';
import { sortedByName } from '../../model/cluster';

const pollIntervalMs = 2000;
const refusedIntervalMs = 30_000; // Each refused poll may cost the node a password check.

export interface Poll {
  /** The last status that arrived, and when. It stays after a failure. */
  status?: ClusterStatus;
  receivedAt?: number;
  failure?: { message: string; needsLogin: boolean; refused: boolean };
}

function failureText(error: unknown): string {
  if (!(error instanceof ApiError)) return 'This page does not understand the response of the node. Reload the page.';
  if (error.status === 0) return 'This node does not answer.';
  if (error.status === 401) return 'You must log in to see the cluster.';
  if (error.status === 403) return 'You do not have permission to see the cluster.';
  return `This node responded with status ${error.status}.`;
}

// A failure is part of the result, so that it stays on the screen during the next request.
async function poll(last: Poll | undefined, signal: AbortSignal): Promise<Poll> {
  try {
    const status = await fetchClusterStatus(signal);
    if (!Array.isArray(status.members)) throw new TypeError('the status has no list of members');
    return { status: sortedByName(status), receivedAt: Date.now() };
  } catch (error) {
    const refused = hasStatus(error, 401, 403);
    return { ...last, failure: { message: failureText(error), needsLogin: hasStatus(error, 401), refused } };
  }
}

/** Polls the status of the cluster while the page is visible. */
export function useClusterStatus(): Poll {
  const { data } = useQuery<Poll>({
    queryKey: ['cluster status'],
    queryFn: ({ client, queryKey, signal }) => poll(client.getQueryData(queryKey), signal),
    refetchInterval: ({ state }) => (state.data?.failure?.refused ? refusedIntervalMs : pollIntervalMs),
    gcTime: 0, // The status of an earlier visit would be shown as live.
  });
  return data ?? {};
}
