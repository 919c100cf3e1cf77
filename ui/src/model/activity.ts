// Turns the changes of a namespace's settings into words. The registry logs them as "OLD -> NEW", with JSON values.
import type { ActivityEntry } from '../api/history';
import { sizeText } from '../lib/format';
import { asList, asObject, asText } from '../lib/untrusted';
import { periodText, policySentences, ruleSentences, scopeText, type Entry } from './restrictions';

/** Backquotes enclose patterns and names. `before` is set if the former value is too long for the same line. */
export interface ChangeText {
  lines: string[];
  before?: string[];
}

const arrow = ' -> ';

/** Returns undefined unless `text` is a whole value. */
function valueOf(text: string): unknown {
  try {
    return text === 'none' ? null : JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A value may contain the arrow too. Returns undefined for an entry that the registry has truncated. */
function valuesOf(detail: string) {
  for (let at = detail.indexOf(arrow); at >= 0; at = detail.indexOf(arrow, at + 1)) {
    const [before, after] = [valueOf(detail.slice(0, at)), valueOf(detail.slice(at + arrow.length))];
    if (before !== undefined && after !== undefined) return { before, after };
  }
  return undefined;
}

const inOneLine = (show: (value: unknown) => string) => (before: unknown, after: unknown) => ({
  lines: [`${show(before)} → ${show(after)}`],
});

function asSentences(sentencesOf: (entry: Entry) => string[], nothing: string) {
  const show = (value: unknown) =>
    asList(value)
      .map(asObject)
      .map((entry) => `${scopeText(entry)}: ${sentencesOf(entry).join(' ')}`);
  return (before: unknown, after: unknown) => ({
    lines: show(after).length > 0 ? show(after) : [nothing],
    before: show(before).length > 0 ? show(before) : undefined,
  });
}

const settings = new Map<string, (before: unknown, after: unknown) => ChangeText>([
  ['quota', inOneLine((value) => (asObject(value).maxBytes ? sizeText(Number(asObject(value).maxBytes)) : 'no limit'))],
  ['description', inOneLine((value) => (asText(value) ? `“${asText(value)}”` : 'none'))],
  ['retention', asSentences(policySentences, 'There is no policy any more.')],
  ['rules', asSentences(ruleSentences, 'There is no rule any more.')],
]);

const keepTime = 'history.keepContentFor';

export const objectText = ({ object }: ActivityEntry) =>
  object === keepTime ? 'replaced images are kept for' : object;

export function changeText({ action, object, detail }: ActivityEntry): ChangeText {
  const describe = action === 'namespace_changed' && settings.get(object);
  if (!describe) {
    const parts = /_changed$/.test(action) ? detail.split(arrow) : [detail];
    return { lines: [(object === keepTime ? parts.map(periodText) : parts).join(' → ')] };
  }
  const values = valuesOf(detail);
  if (values) return describe(values.before, values.after);
  return { lines: [detail.endsWith('[truncated]') ? 'The change is too long for the log.' : detail] };
}
