// The activity log, which is also the history of tags, and the restores and purges that build on it.
import { withQuery } from '../lib/router';
import { requestJson } from './http';

export interface TagChange {
  tags: string[];
  from: string | null;
  to: string | null;
  deletesManifest: boolean;
  /** Whether the entry keeps the image `from`. */
  kept: boolean;
  /** The image to which the manifest is attached. */
  subject?: string | null;
}

export interface ActivityEntry {
  id: string;
  time: string;
  action: string;
  user: string;
  method: string;
  credential: string;
  /** A repository, a namespace, or empty for the whole registry. */
  scope: string;
  object: string;
  detail: string;
  changes: TagChange[];
}

export interface RepositoryHistory {
  keepContentSeconds: number;
  mayRestore: boolean;
  mayPurge: boolean;
}

export type ActivityFilter = Partial<
  Record<'repository' | 'namespace' | 'user' | 'action' | 'tag' | 'digest' | 'since' | 'until' | 'last' | 'n', string>
>;

export interface UntaggedImage {
  digest: string;
  artifactType: string;
  pushedAt: string;
  pushedBy: string;
  lastTag: string;
  lastPulledAt?: string;
  size?: number;
  pullable: boolean;
  kept: boolean;
}

export type RestoreScope = { repository: string } | { namespace: string };
export type RestoreRequest = RestoreScope & {
  tag?: string;
  digest?: string;
  to?: string;
  removeNewer?: boolean;
  allowIncomplete?: boolean;
  dryRun?: boolean;
};

export interface RestoreItem {
  repository: string;
  tag: string | null;
  from: string | null;
  to: string | null;
  outcome: 'restored' | 'removed' | 'newer' | 'failed';
  reason?: string;
  /** Says that the rules in force would remove it again. */
  warning?: string;
  attachments?: { digest: string; artifactType: string; restored: boolean }[];
  moreAttachments?: number;
}

export interface RestoreResult {
  items: RestoreItem[];
  /** The time from which the history is complete, if that is after the requested one. */
  incompleteUntil?: string;
}

export interface PurgeResult {
  purgedManifests: number;
  purgedBytes: number;
  manifests: string[];
  parts: string[];
  blobs: string[];
  images: { repository: string; digest: string; tags: string[]; pullable: boolean; shares: string }[];
  truncated: boolean;
  hiddenImages: boolean;
  caches: string[];
  targets: string[];
}

const changeTimeoutMs = 300_000;

type ActivityPage = { entries: ActivityEntry[]; next?: string; repository?: RepositoryHistory };

/** One request examines only a part of the log, so this skips the pages that have no matching entry. */
export async function fetchActivity(filter: ActivityFilter, signal: AbortSignal): Promise<ActivityPage> {
  const page = await requestJson<ActivityPage>(withQuery('/v2/_hansa/activity', filter), { signal });
  return page.entries.length === 0 && page.next ? fetchActivity({ ...filter, last: page.next }, signal) : page;
}

export const fetchUntagged = (filter: { repository: string; last: string; n: number }, signal: AbortSignal) =>
  requestJson<{ images: UntaggedImage[]; next?: string }>(withQuery('/v2/_hansa/untagged', filter), { signal });

/** Sends one request after another until the restore is done. `onProgress` receives the number of items so far. */
export async function restore(request: RestoreRequest, signal: AbortSignal, onProgress?: (count: number) => void) {
  const result: RestoreResult = { items: [] };
  let last: string | undefined;
  do {
    const page = await requestJson<RestoreResult & { next?: string }>('/v2/_hansa/restores', {
      method: 'POST',
      body: { ...request, last },
      signal,
      timeoutMs: changeTimeoutMs,
    });
    result.items.push(...page.items);
    result.incompleteUntil = page.incompleteUntil;
    onProgress?.(result.items.length);
    last = page.next;
  } while (last);
  return result;
}

export const purge = (body: { repository: string; digest: string; dryRun: boolean }, signal?: AbortSignal) =>
  requestJson<PurgeResult>('/v2/_hansa/purges', { method: 'POST', body, signal, timeoutMs: changeTimeoutMs });
