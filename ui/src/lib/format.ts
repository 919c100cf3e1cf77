// Numbers, sizes and times as text.

const compactFormat = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });
const relativeFormat = new Intl.RelativeTimeFormat('en');
const secondsPer = { year: 31_536_000, month: 2_592_000, day: 86_400, hour: 3600, minute: 60 } as const;

export const numberText = (value: number) => value.toLocaleString('en');
export const compactText = (value: number) => compactFormat.format(value);
export const counted = (count: number, one: string, many = `${one}s`) =>
  `${numberText(count)} ${count === 1 ? one : many}`;
export const percentText = (part: number) => `${(part * 100).toFixed(2)}%`;
export const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

/** Returns a number of bytes in binary units, like the command and the server's messages. */
export function sizeText(size: number | string): string {
  const base = 1024;
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let value = Number(size);
  let unit = 0;
  for (; value >= base - 0.5 && unit < units.length - 1; unit += 1) value /= base;
  return `${value.toFixed(unit === 0 || value >= 99.95 ? 0 : 1)} ${units[unit]}`;
}

export function durationText(seconds: number): string {
  if (seconds < 90) return `${Math.max(1, Math.round(seconds))} s`;
  if (seconds < 3600) return `${Math.round(seconds / 60)} min`;
  return `${Number((seconds / 3600).toFixed(1))} h`;
}

/** Returns a period that may be long, rounded down to days if it is. */
export const daysText = (seconds: number) =>
  seconds < secondsPer.day ? durationText(seconds) : counted(Math.floor(seconds / secondsPer.day), 'day');

/** Returns the date of an RFC 3339 time or of milliseconds since 1970. Zero times, which mean "never", have none. */
export function dateOf(time: string | number | null | undefined): Date | undefined {
  const date = new Date(time ?? 0);
  return date.getTime() > 0 ? date : undefined;
}

/** Returns a text such as "3 days ago" or "in 2 hours". */
export function relativeText(date: Date): string {
  const seconds = (date.getTime() - Date.now()) / 1000;
  for (const [unit, length] of Object.entries(secondsPer)) {
    if (Math.abs(seconds) >= length)
      return relativeFormat.format(Math.round(seconds / length), unit as keyof typeof secondsPer);
  }
  return 'just now';
}

/** Returns the first twelve digits of a digest. */
export const shortDigest = (digest: string) => digest.slice(digest.indexOf(':') + 1).slice(0, 12);

/** Returns an error message of the server, which starts in lower case, as a sentence. */
export const sentence = (message: string) =>
  message.charAt(0).toUpperCase() + message.slice(1) + (/[.!?]$/.test(message) ? '' : '.');

/** Splits the description of a repository into its first line, which lists show, and the Markdown that follows. */
export function partsOfDescription(text = '') {
  const [summary = '', ...rest] = text.split(/\r?\n/);
  return { summary: summary.replace(/^#+ /, ''), markdown: rest.join('\n').trim() };
}
