// The retention policies and rules of a namespace, as sentences and as the texts of a form.
//
// The registry returns them as they were written, and accepts what its configuration file may have, such as a number
// in a string. A form therefore replaces only the values that the user has changed.
import { counted } from '../lib/format';
import { asList, asObject } from '../lib/untrusted';

/** A retention policy, one of its `keepTags`, or a rule. */
export type Entry = Record<string, unknown>;

const hoursPerDay = 24;

export const wordsOf = (value: unknown) => [value ?? []].flat().map(String);
export const keepRulesOf = (policy: Entry) => asList(policy.keepTags).map(asObject);
const isOn = (value: unknown) => /^(1|t|true)$/i.test(String(value));

const artifactNames: Record<string, string> = {
  image: 'images',
  chart: 'Helm charts',
  cache: 'build caches',
  other: 'other artifacts',
};
export const allArtifacts = Object.keys(artifactNames);
const artifactsIn = (value: unknown) => allArtifacts.filter((kind) => wordsOf(value).includes(kind));
const covers = (rule: Entry, kind: string) => wordsOf(rule.kinds).length === 0 || wordsOf(rule.kinds).includes(kind);

export const artifactsText = (list: string[]) =>
  new Intl.ListFormat('en-GB').format(list.map((kind) => artifactNames[kind]!));

/** Returns a duration of the registry with whole days in the unit "d". A number without a unit counts nanoseconds. */
export function withDays(duration: unknown): string {
  const text = String(duration ?? '');
  const hours = Number(/^(\d+)h(0m0s)?$/.exec(text)?.[1]);
  if (hours > 0 && hours % hoursPerDay === 0) return `${hours / hoursPerDay}d`;
  return /^\d+$/.test(text) ? `${text}ns` : text;
}

const withoutDays = (text: string) => text.replace(/^(\d+)d$/, (_, days) => `${days * hoursPerDay}h`);

export const periodText = (duration: unknown) =>
  withDays(duration).replace(/^(\d+)([dh])$/, (_, count, unit) =>
    counted(Number(count), unit === 'd' ? 'day' : 'hour'),
  );

/** How each kind of value becomes the text of a control and back. A checkbox has the text "on" or none. */
export const kinds = {
  words: {
    show: (value: unknown) => wordsOf(value).join(' '),
    read: (text: string) => (text ? text.split(/\s+/) : undefined),
  },
  artifacts: {
    show: (value: unknown) => artifactsIn(value).join(' '),
    read: (text: string) => (text ? text.split(' ') : undefined),
  },
  count: { show: (value: unknown) => String(Number(value) || ''), read: (text: string) => Number(text) || undefined },
  duration: { show: withDays, read: (text: string) => withoutDays(text) || undefined },
  severity: { show: (value: unknown) => String(value ?? '').toUpperCase(), read: (text: string) => text || undefined },
  flag: { show: (value: unknown) => (isOn(value) ? 'on' : ''), read: (text: string) => (text ? true : undefined) },
  /** A flag that is on unless it is set. */
  optOut: {
    show: (value: unknown) => (isOn(value ?? true) ? 'on' : ''),
    read: (text: string) => (text ? undefined : false),
  },
};

export type Kind = keyof typeof kinds;
/** The keys of an entry that a form shows. */
export type Shape = Record<string, Kind>;

export const policyShape = { repositories: 'words', deleteUntagged: 'optOut' } satisfies Shape;
export const keepShape = {
  patterns: 'words',
  kinds: 'artifacts',
  mostRecentlyPushedCount: 'count',
  mostRecentlyPulledCount: 'count',
  pushedWithin: 'duration',
  pulledWithin: 'duration',
} satisfies Shape;
export const ruleShape = {
  repositories: 'words',
  immutableTags: 'words',
  mutableTags: 'words',
  requireSignature: 'flag',
  trustedKeys: 'words',
  denySeverity: 'severity',
  allowedVulnerabilities: 'words',
  onlyFixable: 'flag',
  allowUnscanned: 'flag',
  allowedArtifacts: 'words',
  audit: 'flag',
} satisfies Shape;

const withoutKeys = (entry: Entry, keys: string[]) =>
  Object.fromEntries(Object.entries(entry).filter(([key]) => !keys.includes(key)));

/** Returns `entry` with the values of the controls whose names start with `path`. */
export function edited(entry: Entry, shape: Shape, fields: FormData, path: string): Entry {
  const result = { ...entry };
  for (const [key, kind] of Object.entries(shape)) {
    const text = String(fields.get(`${path}.${key}`) ?? '').trim();
    if (text !== kinds[kind].show(entry[key])) result[key] = kinds[kind].read(text);
  }
  return result;
}

export function pullChecksOf(rule: Entry) {
  const [signature, scan] = [isOn(rule.requireSignature), Boolean(rule.denySeverity)];
  return { signature, scan, any: signature || scan };
}

/** Removes the options of the checks that a rule no longer makes, because the registry refuses them. */
export function withoutIdleOptions(rule: Entry): Entry {
  const { scan, any } = pullChecksOf(rule);
  return withoutKeys(rule, [
    ...(scan ? [] : ['allowUnsupported', 'scanWait']),
    ...(any ? [] : ['exemptUsers', 'readBack']),
  ]);
}

/** Returns a copy of `list` with `entry` at `index`, which may be its length. Without `entry`, it removes that one. */
export const replaced = (list: Entry[], index: number, entry?: Entry) => [
  ...list.slice(0, index),
  ...(entry ? [entry] : []),
  ...list.slice(index + 1),
];

/** Returns the place for a new policy: before the one for all repositories, after which it would have no effect. */
export function placeOfNewPolicy(policies: Entry[]): number {
  const general = policies.findIndex(({ repositories }) => wordsOf(repositories ?? '**').includes('**'));
  return general < 0 ? policies.length : general;
}

// In the following sentences, backquotes enclose patterns and names.
const quoted = (value: unknown, separator = ', ') =>
  wordsOf(value)
    .map((word) => `\`${word}\``)
    .join(separator);
const clause = (start: string, value: unknown, separator?: string) =>
  wordsOf(value).length > 0 ? `${start} ${quoted(value, separator)}` : '';

function furtherSettings(entry: Entry, shown: string[]): string[] {
  const rest = Object.entries(withoutKeys(entry, shown)).map(([key, value]) => `${key}: ${JSON.stringify(value)}`);
  return rest.length > 0 ? [`Further settings: ${quoted(rest)}.`] : [];
}

export const scopeText = ({ repositories }: Entry) => clause('Repositories', repositories) || 'All repositories';

function keepSentence(rule: Entry, earlier: Entry[]): string {
  const matchesAll = wordsOf(rule.patterns).includes('.*');
  // A tag belongs to the first entry that matches it.
  const isFirst = !earlier.some((other) => allArtifacts.some((kind) => covers(other, kind) && covers(rule, kind)));
  const artifacts = artifactsIn(rule.kinds);
  const tags =
    (isFirst ? 'tags' : 'other tags') +
    (artifacts.length > 0 ? ` of ${artifactsText(artifacts)}` : '') +
    (matchesAll ? '' : clause(' that match', rule.patterns, ' or '));
  const kept = [
    Number(rule.mostRecentlyPushedCount) > 0 && `the ${rule.mostRecentlyPushedCount} last pushed`,
    Number(rule.mostRecentlyPulledCount) > 0 &&
      `the ${rule.mostRecentlyPulledCount} last pulled (plus up to as many new builds)`,
    rule.pushedWithin != null && `those pushed within ${periodText(rule.pushedWithin)}`,
    rule.pulledWithin != null && `those pulled or pushed within ${periodText(rule.pulledWithin)}`,
  ].filter(Boolean);
  const each = artifacts.length > 1 ? ' of each kind' : '';
  return kept.length > 0 ? `Of all ${tags}, keep ${kept.join(' and ')}${each}.` : `Keep all ${tags}.`;
}

export function policySentences(policy: Entry): string[] {
  const rules = keepRulesOf(policy);
  const uncovered = allArtifacts.filter((kind) => !rules.some((rule) => covers(rule, kind)));
  const untagged = policy.keepUntagged ? 'Remove some untagged images.' : 'Remove untagged images.';
  return [
    ...rules.flatMap((rule, index) => [
      keepSentence(rule, rules.slice(0, index)),
      ...furtherSettings(rule, Object.keys(keepShape)),
    ]),
    ...(rules.length > 0 && uncovered.length > 0 ? [`Keep all tags of ${artifactsText(uncovered)}.`] : []),
    rules.length > 0 ? 'Remove every tag that is not kept.' : 'Keep all tags.',
    isOn(policy.deleteUntagged ?? true) ? untagged : 'Keep untagged images.',
    ...furtherSettings(policy, [...Object.keys(policyShape), 'keepTags']),
  ];
}

export function ruleSentences(rule: Entry): string[] {
  const immutable = clause('Tags that match', rule.immutableTags, ' or ');
  const severity = String(rule.denySeverity ?? '').toLowerCase();
  const vulnerability = isOn(rule.onlyFixable) ? 'fixable vulnerability' : 'vulnerability';
  const sentences = [
    immutable && `${immutable} cannot be moved or deleted${clause(', unless they match', rule.mutableTags, ' or ')}`,
    isOn(rule.requireSignature) && `A pull needs a trusted signature${clause(' by', rule.trustedKeys, ' or ')}`,
    severity &&
      `A pull is refused for a ${vulnerability} of ${severity} severity or above${clause(', except', rule.allowedVulnerabilities)}`,
    isOn(rule.allowUnscanned) && 'Images without a scan may be pulled',
    clause('These artifacts need no scan:', rule.allowedArtifacts),
    isOn(rule.audit) && 'On trial: pulls that would be refused are only logged',
  ];
  return [...sentences.filter(Boolean).map((text) => `${text}.`), ...furtherSettings(rule, Object.keys(ruleShape))];
}
