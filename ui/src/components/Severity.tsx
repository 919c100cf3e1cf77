// Badges for severities and for the outcome of a scan. Each says in words what its colour means.
import { numberText } from '../lib/format';
import { countOf, severitiesOf, severityNames, type Scan, type Severity } from '../model/vulnerabilities';
import { Icon, type IconName } from './Icon';

export const scanStates = {
  partial: { label: 'Partly scanned', icon: 'alert', tone: 'warn' },
  pending: { label: 'Not scanned yet', icon: 'clock', tone: 'quiet' },
  failed: { label: 'Scan failed', icon: 'alert', tone: 'warn' },
  unscannable: { label: 'Not scannable', icon: 'alert', tone: 'quiet' },
  disabled: { label: 'Not scanned', icon: 'alert', tone: 'quiet' },
} satisfies Record<string, { label: string; icon: IconName; tone: string }>;

export const severityClass = (severity: Severity) => severity.toLowerCase();

export function SeverityBadge({ severity }: { severity: Severity }) {
  return <span class={`severity ${severityClass(severity)}`}>{severityNames[severity]}</span>;
}

const countText = (scan: Scan, severity: Severity) =>
  `${numberText(countOf(scan, severity))} ${severityNames[severity].toLowerCase()}`;

/** Returns a text such as "2 critical, 5 low". */
export const countsText = (scan: Scan) =>
  severitiesOf(scan)
    .map((severity) => countText(scan, severity))
    .join(', ');

/** Shows the counts of the `limit` worst severities, and why there are none or why they are incomplete. */
export function ScanBadges({ scan, limit = 2 }: { scan: Scan; limit?: number }) {
  const found = severitiesOf(scan);
  const others = found.slice(limit).reduce((total, severity) => total + countOf(scan, severity), 0);
  const state = scan.Status !== 'scanned' && scanStates[scan.Status];
  return (
    <span class="scan-badges" title={found.length ? `Vulnerabilities: ${countsText(scan)}` : undefined}>
      {found.slice(0, limit).map((severity) => (
        <span key={severity} class={`severity ${severityClass(severity)}`}>
          {countText(scan, severity)}
        </span>
      ))}
      {others > 0 && (
        <span class="others">
          +{numberText(others)}
          <span class="visually-hidden"> less severe</span>
        </span>
      )}
      {state && (
        <span class={`badge unscanned ${state.tone}`}>
          <Icon name={state.icon} /> {state.label}
        </span>
      )}
      {!state && found.length === 0 && (
        <span class="severity none">
          <Icon name="check" /> No vulnerabilities found
        </span>
      )}
    </span>
  );
}

/** Returns whether a list shows the scan of an item. Charts and other artifacts are never scanned. */
export const showsScan = (item: { Kind: string; Vulnerabilities: Scan }) =>
  item.Kind === 'image' && item.Vulnerabilities.Status !== 'disabled';
