// The paired sites: a primary and its standbys. These routes are for administrators.
import { requestJson, runLongOperation } from './http';

interface Site {
  name: string;
  role: 'unpaired' | 'primary' | 'standby' | 'joining' | 'fenced' | 'unknown';
  epoch: number;
  /** Null without a complete copy. */
  copyAgeSeconds: number | null;
  pending: number;
}

export interface OtherSite extends Site {
  url: string;
}

export interface SiteStatus extends Site {
  primary: string;
  healthy: boolean;
  problems: string[];
  sites: OtherSite[];
}

interface Difference {
  site: string;
  item: string;
  /** Set at a fenced site for what it never sent. */
  unsent?: string;
}

const path = '/v2/_hansa/sites';

export const fetchSites = (signal: AbortSignal) => requestJson<SiteStatus>(path, { signal });

export const compareSites = (signal: AbortSignal) =>
  runLongOperation<{ equal: boolean; errors: string[] }, Difference>(`${path}/compare`, {}, signal);
