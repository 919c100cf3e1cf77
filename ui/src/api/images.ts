// Tags, promotions and deletions of images.
import { withQuery } from '../lib/router';
import type { Answer, Body } from './answers';
import { requestJson } from './http';

export type CopyRequest = Body<'copyImage'>;

export type CopyResult = Answer<'copyImage'>;
export type DeletionScope = { repository: string; digest?: string; untagged?: true } | { namespace: string };

/** Only a preview has `bytes` and `names`. */
export type Deletion = Omit<Answer<'deleteImages'>, 'dryRun' | 'next'>;

const changeTimeoutMs = 300_000;
const maxShownNames = 20;

export const copyImage = (body: CopyRequest & { replace?: boolean; dryRun?: boolean }) =>
  requestJson<CopyResult>('/v2/_hansa/copies', { method: 'POST', body, timeoutMs: changeTimeoutMs });

/** Sends one request after another until all is deleted or counted. `onProgress` receives the manifests so far. */
export async function deleteImages(
  request: DeletionScope & { dryRun?: boolean },
  signal: AbortSignal,
  onProgress?: (manifests: number) => void,
) {
  const total: Deletion = { repositories: 0, manifests: 0, tags: 0, bytes: 0, names: [], keepContentSeconds: Infinity };
  let last: string | undefined;
  do {
    const page = await requestJson<Answer<'deleteImages'>>('/v2/_hansa/deletions', {
      method: 'POST',
      body: { ...request, last },
      signal,
      timeoutMs: changeTimeoutMs,
    });
    for (const key of ['repositories', 'manifests', 'tags', 'bytes'] as const) total[key] += page[key];
    total.names = [...new Set([...total.names, ...page.names])].slice(0, maxShownNames);
    total.keepContentSeconds = Math.min(total.keepContentSeconds, page.keepContentSeconds);
    total.warning ??= page.warning;
    onProgress?.(total.manifests);
    last = page.next;
  } while (last);
  return total;
}

/** Returns the tags of one image, or those of the comma-separated `names` that exist, in natural order. */
export const fetchTagMarks = (
  filter: { repository: string; digest?: string; names?: string; checkPulls?: string },
  signal: AbortSignal,
) => requestJson<Answer<'describeTags'>>(withQuery('/v2/_hansa/tags', filter), { signal });
