import type { Target, Variant } from '../../api/artifact';
import { useInterval } from '../../lib/hooks';
import { refreshQueries } from '../../lib/query';
import type { ScanDetails } from '../../model/vulnerabilities';

const pollIntervalMs = 5000;

/** Returns the scan of the chosen platform, or undefined if the search does not describe it. */
export const scanOf = ({ summary }: Target, { manifest }: Variant): ScanDetails | undefined =>
  summary?.Scans?.find(({ Digest }) => Digest === manifest.digest)?.Vulnerabilities;

/** Like scanOf(), and loads the page again until a scan that is due has ended. */
export function useScan(target: Target, variant: Variant) {
  const scan = scanOf(target, variant);
  useInterval(() => document.hidden || refreshQueries(), scan?.Status === 'pending' ? pollIntervalMs : undefined);
  return scan;
}
