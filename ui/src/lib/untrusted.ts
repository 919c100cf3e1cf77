// Reads JSON whose shape its author chose. A value of the wrong type counts as absent.

export const asText = (value: unknown): string => (typeof value === 'string' ? value : '');
export const asNumber = (value: unknown): number => (Number.isFinite(value) ? (value as number) : 0);
export const asList = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
export const asTexts = (value: unknown): string[] => asList(value).filter((item) => typeof item === 'string');

export function asObject(value: unknown): Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Record<string, unknown>) : {};
}

/** Returns the text members of an object, sorted by name. */
export function asTextMap(value: unknown): Map<string, string> {
  const entries = Object.entries(asObject(value)).filter(
    (entry): entry is [string, string] => typeof entry[1] === 'string',
  );
  return new Map(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}
