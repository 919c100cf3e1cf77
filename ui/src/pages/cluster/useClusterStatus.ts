import { useEffect, useState } from 'preact/hooks';
import { ApiError, hasStatus } from '../../api/http';
import { fetchClusterStatus, type ClusterStatus } from '../../api/operations';

const pollIntervalMs = 2000;
const refusedIntervalMs = 30_000; // Each refused poll may cost the node a password check.

export interface Poll {
  /** The last status that arrived, and when. It stays after a failure. */
  status?: ClusterStatus;
  receivedAt?: number;
  failure?: { message: string; needsLogin: boolean };
}

function failureText(error: unknown): string {
  if (!(error instanceof ApiError)) return 'This page does not understand the response of the node. Reload the page.';
  if (error.status === 0) return 'This node does not answer.';
  if (error.status === 401) return 'You must log in to see the cluster.';
  if (error.status === 403) return 'You do not have permission to see the cluster.';
  return `This node responded with status ${error.status}.`;
}

/** Polls the status of the cluster while the page is visible. */
export function useClusterStatus(): Poll {
  const [poll, setPoll] = useState<Poll>({});
  useEffect(() => {
    const controller = new AbortController();
    let timer: number;
    async function pollOnce() {
      let refused = false;
      try {
        if (!document.hidden) {
          const status = await fetchClusterStatus(controller.signal);
          if (!Array.isArray(status.members)) throw new TypeError('the status has no list of members');
          setPoll({ status, receivedAt: Date.now() });
        }
      } catch (error) {
        refused = hasStatus(error, 401, 403);
        setPoll((last) => ({ ...last, failure: { message: failureText(error), needsLogin: hasStatus(error, 401) } }));
      }
      if (!controller.signal.aborted) timer = window.setTimeout(pollOnce, refused ? refusedIntervalMs : pollIntervalMs);
    }
    pollOnce();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, []);
  return poll;
}
