// The replication to other registries, for administrators.
import { request, requestJson } from './http';

export interface Problem {
  image: string;
  state: 'conflict' | 'failed' | 'held' | 'skipped';
  source: string | null;
  target: string | null;
  error: string;
}

export interface PushMirror {
  name: string;
  url: string;
  /** Empty while no node works on the rule. */
  node: string;
  /** Why this site sends nothing, or empty. */
  paused: string;
  /** Why the target cannot be reached, or empty. */
  error: string;
  replicated: number;
  pending: number;
  failed: number;
  conflicts: number;
  heldDeletes: number;
  skipped: number;
  /** The tags of the selected repositories that the rule does not send. */
  omitted: { cached: number; filtered: number };
  lagSeconds: number;
  /** In seconds since 1970, or 0. */
  checkedAt: number;
  checking: boolean;
  problems: Problem[];
}

const path = '/v2/_hansa/admin/push-mirrors';

export const fetchPushMirrors = (signal: AbortSignal) => requestJson<{ mirrors: PushMirror[] }>(path, { signal });

export const operateOn = (mirror: PushMirror, operation: 'check' | 'resolve' | 'confirm-deletes', values = {}) =>
  request(`${path}/${operation}`, { method: 'POST', body: { mirror: mirror.name, ...values } });
