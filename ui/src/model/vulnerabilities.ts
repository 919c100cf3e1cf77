// Vulnerabilities: their identifiers, and how a list of them is filtered and exported.

/** The most severe first. */
export const severities = ['CRITICAL', 'HIGH', 'MEDIUM', 'LOW', 'UNKNOWN'] as const;
export type Severity = (typeof severities)[number];

/** The counts are null unless there is a result, which for `partial` covers only some platforms. */
export interface Scan extends Record<`${'' | Capitalize<Lowercase<Severity>>}Count`, number | null> {
  Status: 'scanned' | 'partial' | 'pending' | 'failed' | 'unscannable' | 'disabled';
}

export interface ScanDetails extends Scan {
  Reason: string;
  /** Why the findings may be incomplete, or empty. */
  Warning: string;

  ScanTime: string | null;
  DatabaseTime: string | null;
}

export interface Vulnerability {
  id: string;
  severity: Severity;
  title: string;
  reference: string;
  description?: string;
  /** `path` and `fixedVersion` may be empty. */
  packages: Record<'name' | 'path' | 'installedVersion' | 'fixedVersion', string>[];
}

export const severityNames = {
  CRITICAL: 'Critical',
  HIGH: 'High',
  MEDIUM: 'Medium',
  LOW: 'Low',
  UNKNOWN: 'Unknown',
} as const;

export const countOf = (scan: Scan, severity: Severity) => scan[`${severityNames[severity]}Count`] ?? 0;
/** Returns a finished scan with these counts. */
export const scanWith = ({ CRITICAL, HIGH, MEDIUM, LOW, UNKNOWN }: Record<Severity, number>) => ({
  Status: 'scanned' as const,
  Count: CRITICAL + HIGH + MEDIUM + LOW + UNKNOWN,
  CriticalCount: CRITICAL,
  HighCount: HIGH,
  MediumCount: MEDIUM,
  LowCount: LOW,
  UnknownCount: UNKNOWN,
});

/** Returns the severities that a scan has found, the most severe first. */
export const severitiesOf = (scan: Scan) => severities.filter((severity) => countOf(scan, severity) > 0);
export const hasFix = ({ packages }: Vulnerability) => packages.some(({ fixedVersion }) => fixedVersion);

const datedId = /^(CVE|GO|RUSTSEC|PYSEC|RHSA|ELSA|ALSA|RLSA|ALAS\d*|SUSE-SU)-\d{4}[-:]\d+(-\d+)?$/i;
const debianId = /^D[SL]A-\d+-\d+$/i;
const githubId = /^GHSA(-[a-z\d]{4}){3}$/i;

/** Returns a search text as the identifier of a vulnerability, or undefined if it does not look like one. */
export function vulnerabilityId(typed: string): string | undefined {
  const text = typed.trim();
  if (githubId.test(text)) return `GHSA${text.slice(4).toLowerCase()}`;
  return datedId.test(text) || debianId.test(text) ? text.toUpperCase() : undefined;
}

export interface VulnerabilityFilter {
  text: string;
  /** An empty list accepts all. */
  severities: Severity[];
  onlyFixable: boolean;
}

export function matches(vulnerability: Vulnerability, filter: VulnerabilityFilter): boolean {
  const { id, title, severity, packages } = vulnerability;
  if (filter.severities.length > 0 && !filter.severities.includes(severity)) return false;
  if (filter.onlyFixable && !hasFix(vulnerability)) return false;
  const wanted = filter.text.trim().toLowerCase();
  return [id, title, ...packages.flatMap(Object.values)].some((text) => text.toLowerCase().includes(wanted));
}

/**
 * Quotes a field (RFC 4180). An image chooses the names of its packages, and a spreadsheet runs a cell that starts like
 * a formula, so such text gets an apostrophe. That includes text after a separator, where a program that expects
 * another separator would start a cell.
 */
function csvField(text: string): string {
  const inert = text.replace(/(^|[;,\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])/g, "$1'");
  return `"${inert.replaceAll('"', '""')}"`;
}

/** Starts with a byte order mark, without which Excel does not read the file as UTF-8. */
export const csvText = (rows: string[][]) =>
  `\ufeff${rows.map((row) => `${row.map(csvField).join(',')}\r\n`).join('')}`;

/** Returns a table with one row for each package of each vulnerability. */
export function toCsv(vulnerabilities: Vulnerability[]): string {
  const head = ['Vulnerability', 'Severity', 'Package', 'Installed version', 'Fixed version', 'Path', 'Title', 'URL'];
  const rows = vulnerabilities.flatMap(({ id, severity, title, reference, packages }) =>
    packages.map((one) => [id, severity, one.name, one.installedVersion, one.fixedVersion, one.path, title, reference]),
  );
  return csvText([head, ...rows]);
}
