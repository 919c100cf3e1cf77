// The state of the cluster, its mirrors and its garbage collection. docs/reference/api.md describes the routes.
import { requestJson, runLongOperation } from './http';
import type { Space } from './space';

const statusTimeoutMs = 5000;

export interface Member {
  id: string;
  name?: string;
  url?: string;
  role: string;
  state: string;
  version?: string;
  alive: boolean;
  ready?: boolean | null;
  unready_reason?: string;
  slow_reason?: string;
  downloads?: { running: number; waiting: number; cut: number; pending_bytes: number; link_full: boolean };
  faults?: Record<string, string>;
  in_layout?: boolean;
  zone?: string;
  weight?: number;
  share?: { blobs: number; bytes: number } | null;
  disk_full?: boolean;
  may_stop?: boolean;
  may_stop_reason?: string;
  lag?: number;
  uploads?: number;
  requests?: number;
  disk_total?: number;
  disk_available?: number;
  watermark?: { full: boolean; exceptions?: number; exception_digests?: string[] } | null;
  repair?: {
    pending?: number;
    scanning?: boolean;
    pending_bytes?: number;
    fetched_bytes?: number;
    surplus_bytes?: number;
    seconds_left?: number | null;
  } | null;
}

export interface MetadataStatus {
  kind?: string;
  location?: string;
  version?: string;
  reachable?: boolean;
  loading?: boolean;
  loaded_keys?: number;
  applied?: number;
  target?: number;
  checkpoint?: string | number;
  db_size?: number;
  out_of_space?: boolean;
  alarm?: string;
}

export interface Voter {
  member: string;
  name?: string;
  node?: string;
  learner?: boolean;
  leader?: boolean;
  answers?: boolean;
  applied?: number;
}

export interface CacheNode {
  site: string;
  url: string;
  credential: string;
  version: string;
  cache_bytes: number;
  cache_limit: number;
  hits: number;
  misses: number;
}

/** Bytes per second, oldest first. Null is an unknown sample. */
export type Samples = (number | null)[];

export interface Job {
  name: string;
  instance: string;
  period_seconds: number;
  led: boolean;
  modes: string[];
  state: 'off' | 'idle' | 'running' | 'elsewhere' | 'stopped' | 'waiting';
  last_result: { age_seconds: number; error: string } | null;
}

export interface ClusterStatus {
  cluster?: string;
  self: string;
  revision?: number;
  members: Member[];
  space?: Space;
  cache_nodes?: CacheNode[];
  jobs?: Job[];
  health?: 'healthy' | 'degraded' | 'down';
  degraded?: string[];
  retention_waits?: string[];
  drift?: { rule: string; groups: string[][] }[];
  layout?: { number?: number; members?: string[]; write_copies?: number; replicas?: number | 'all' };
  metadata?: MetadataStatus | null;
  bucket?: { stores?: { location: string; reachable: boolean }[] } | null;
  voters?: { members?: Voter[] } | null;
  history?: { step_seconds: number; members: { id: string; sent: Samples; received: Samples }[] };
}

export interface SyncRound {
  finishedMs: number;
  repositories: number;
  copied: number;
  unchanged: number;
  skipped: number;
  failed: number;
  fetchedBytes: number;
  errors: string[];
  skips?: string[];
}

export interface Upstream {
  name: string;
  onDemand: boolean;
  pollIntervalMs: number;
  nextMs: number;
  last: SyncRound | null;
  running: SyncRound | null;
  pauses: string[];
  usage: { bytes: number; manifests: number; limit: number; limitCanBeMet: boolean; partial: boolean };
}

export interface CollectionStatus {
  enabled: boolean;
  dryRun: boolean;
  intervalMs: number;
  delayMs: number;
  window: string;
  lastCycle: { startedMs: number; finishedMs: number; error: string } | null;
  removedRecords: number;
  removedBlobs: number;
  expiredTags: number;
  scrub: { verifiedBytes: number; corruptBlobs: number; missingBlobs: number };
}

export const fetchClusterStatus = (signal: AbortSignal) =>
  requestJson<ClusterStatus>('/v2/_hansa/cluster', { signal, timeoutMs: statusTimeoutMs });

export const fetchMirrors = (signal: AbortSignal) =>
  requestJson<{ upstreams: Upstream[]; skips?: string[] }>('/v2/_hansa/mirrors', { signal });

export const fetchCollectionStatus = (signal: AbortSignal) =>
  requestJson<CollectionStatus>('/v2/_hansa/gc', { signal });

export const collectGarbage = (dryRun: boolean, signal: AbortSignal) =>
  runLongOperation<{ message: string }, string>('/v2/_hansa/admin/gc', { dryRun }, signal);

const readOnlyPath = '/v2/_hansa/admin/read-only';

export const fetchReadOnly = (signal: AbortSignal) =>
  requestJson<{ readOnly: boolean; reason: string }>(readOnlyPath, { signal });
export const startReadOnly = (reason: string) => requestJson(readOnlyPath, { method: 'PUT', body: { reason } });
export const endReadOnly = () => requestJson(readOnlyPath, { method: 'DELETE' });
