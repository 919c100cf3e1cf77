// The paired sites, which share their users, namespaces, robots and keys. These routes are for administrators.
import { requestJson } from './http';

export interface OtherSite {
  name: string;
  url: string;
  role: 'primary' | 'secondary';
  connected: boolean;
  /** Whether it had the same access at the last contact. */
  equal: boolean;
  lastContactSeconds: number | null;
  error: string;
  differingFiles: string[];
}

export interface SiteStatus {
  role: 'unpaired' | 'primary' | 'secondary' | 'restored';
  name: string;
  primary: string;
  epoch: number;
  /** Whether two sites were promoted without knowing of each other. */
  conflict: boolean;
  healthy: boolean;
  problems: string[];
  /** Null before the first copy. */
  copyAgeSeconds: number | null;
  records: number;
  sites: OtherSite[];
  disabled: string[];
  discarded: string[];
  truncated: boolean;
}

export interface SiteComparison {
  name: string;
  /** Does not cover the files. */
  equal: boolean;
  error: string;
  differences: string[];
  differingFiles: string[];
  truncated: boolean;
}

const path = '/v2/_hansa/sites';
const comparisonTimeoutMs = 300_000;

export const fetchSites = (signal: AbortSignal) => requestJson<SiteStatus>(path, { signal });

export const compareSites = () =>
  requestJson<{ sites: SiteComparison[] }>(`${path}/compare`, { timeoutMs: comparisonTimeoutMs });
