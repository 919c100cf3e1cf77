// Shows an account of space: its parts, the use of its limits, and what frees the parts that matter.
import type { LimitUse, Space, SpacePart } from '../api/space';
import { numberText, sizeText } from '../lib/format';
import { Fact } from './display';
import { WithCode } from './WithCode';

const labels: Record<SpacePart, string> = {
  tagged: 'Tagged images',
  untagged: 'Untagged images',
  kept: 'Kept by the history',
  mirrored: 'Mirrored images',
  unattached: 'Blobs without a manifest',
  uploads: 'Open uploads',
  waiting: 'Waiting for collection',
};
const parts = Object.keys(labels) as SpacePart[];

/** The alerts use the same share. */
const nearlyFull = 0.8;

export const toneOf = (share: number) => (share >= 1 ? 'bad' : share >= nearlyFull ? 'warn' : '');

/** A limit of 0 means that there is none, as for the metadata of a single node. */
const isNear = (use?: LimitUse): use is LimitUse => !!use?.limit && use.used >= nearlyFull * use.limit;

interface AmountProps {
  used: number;
  limit?: number;
  text?: (amount: number) => string;
}

export function Amount({ used, limit, text = sizeText }: AmountProps) {
  if (!limit) return <>{text(used)}</>;
  return (
    <span class={toneOf(used / limit)}>
      {text(used)} of {text(limit)} ({Math.floor((100 * used) / limit)}%)
    </span>
  );
}

function Remedy({ text }: { text: string }) {
  return (
    <span class="detail">
      To free it: <WithCode text={text} />.
    </span>
  );
}

/** Says how to free space only if a limit is near or the storage `isFull`. */
export function SpaceFacts({ space, isFull = false }: { space: Space; isFull?: boolean }) {
  const { bytes, remedies, limits, allUploads, metadata } = space;
  const largest = parts.reduce((one, other) => (bytes[other] > bytes[one] ? other : one));
  // Only images count for a quota, so freeing a larger part of another kind would not help.
  const advised: SpacePart[] = isNear(limits.quota) ? [largest, 'tagged', 'untagged'] : [largest];
  const isShort = isFull || [...Object.values(limits), metadata].some(isNear);
  const limitOf: Partial<Record<SpacePart, LimitUse>> = { kept: limits.history };
  if (isNear(limits.waiting)) limitOf.waiting = limits.waiting;
  return (
    <dl class="facts across">
      {parts
        .filter((part) => part !== 'mirrored' || bytes.mirrored > 0)
        .map((part) => (
          <Fact key={part} name={labels[part] + (part === 'uploads' && !allUploads ? ' on this node' : '')}>
            <Amount used={bytes[part]} limit={limitOf[part]?.limit} />
            {isShort && advised.includes(part) && remedies[part] && <Remedy text={remedies[part]} />}
          </Fact>
        ))}
      {isNear(limits.uploads) && (
        <Fact name="Images and unfinished pushes">
          <Amount {...limits.uploads} />
        </Fact>
      )}
      {isNear(limits.changes) && (
        <Fact name="Changes that keep content">
          <Amount {...limits.changes} text={numberText} />
        </Fact>
      )}
      {metadata && (
        <Fact name="Metadata">
          <Amount {...metadata} />
        </Fact>
      )}
    </dl>
  );
}
