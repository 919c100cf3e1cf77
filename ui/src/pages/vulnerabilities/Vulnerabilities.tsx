// The tab of an image that lists what the scan of the chosen platform has found.
import { fetchVulnerabilities } from '../../api/vulnerabilities';
import { Time } from '../../components/display';
import { scanStates } from '../../components/Severity';
import { Async, EmptyState, Notice } from '../../components/states';
import { sentence } from '../../lib/format';
import { useQuery } from '../../lib/query';
import type { ScanDetails } from '../../model/vulnerabilities';
import type { ImageProps } from '../image/ImageTabs';
import { scanOf } from './useScan';
import { VulnerabilityList } from './VulnerabilityList';

function ScanTimes({ scan }: { scan: ScanDetails }) {
  return (
    <p class="quiet">
      Scanned <Time time={scan.ScanTime} />, with a database that was built{' '}
      <Time time={scan.DatabaseTime} otherwise="at an unknown time" />.
    </p>
  );
}

function Findings({ reference, variant, scan }: ImageProps & { scan: ScanDetails }) {
  const image = { repository: reference.repository, digest: variant.manifest.digest };
  const found = useQuery(['vulnerabilities', image, scan.ScanTime], (signal) => fetchVulnerabilities(image, signal));
  return (
    <Async query={found}>
      {(all) => <VulnerabilityList all={all} image={{ ...image, tag: reference.tag }} scan={scan} />}
    </Async>
  );
}

function NoFindings() {
  return (
    <div class="card clean-scan">
      <EmptyState icon="check" title="No vulnerabilities found">
        <p>The database lists none for the packages that the scanner has recognised.</p>
      </EmptyState>
    </div>
  );
}

export function Vulnerabilities(props: ImageProps) {
  const scan = scanOf(props.target, props.variant);
  if (scan?.Status !== 'scanned') {
    const { label, icon } = scanStates[scan?.Status ?? 'disabled'];
    return (
      <div class="card">
        <EmptyState icon={icon} title={label}>
          {scan?.Reason && <p>{sentence(scan.Reason)}</p>}
          <p>Whether this image has vulnerabilities is not known.</p>
        </EmptyState>
      </div>
    );
  }
  return (
    <>
      {scan.Reason && (
        <Notice tone="warn">
          This result is from an earlier scan, because the latest one has failed. {sentence(scan.Reason)}
        </Notice>
      )}
      {scan.Warning && <Notice tone="warn">This list may be incomplete, because {scan.Warning}.</Notice>}
      {scan.Count ? <Findings {...props} scan={scan} /> : <NoFindings />}
      <ScanTimes scan={scan} />
    </>
  );
}
