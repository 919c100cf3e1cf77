// Decides which tags a person most likely wants to pull.
import type { TaggedImage } from '../api/tags';

export const defaultTag = 'latest';

const isVersion = (tag: string) => /^(v\d+|v?\d+(\.\d+)+)([-_].*)?$/.test(tag);
const hasCommitHash = (tag: string) => /(^|[-_.])g?[0-9a-f]{7,}($|[-_.])/.test(tag);

function rankOf(tag: string): number {
  if (tag === defaultTag) return 0;
  if (isVersion(tag)) return hasCommitHash(tag) ? 2 : 1;
  return hasCommitHash(tag) ? 4 : 3;
}

const precisionOf = (tag: string) => (isVersion(tag) ? tag.split(/[-_]/)[0]!.split('.').length : 0);

/** Returns `latest`, or else the most precise version, or else a name, and only then a commit hash. */
export const bestTag = ({ Tags }: TaggedImage) =>
  Tags.toSorted((a, b) => rankOf(a) - rankOf(b) || precisionOf(b) - precisionOf(a))[0]!;

/** Returns the tags to offer, the best first. `images` starts with the one that was pushed last. */
export function offeredTags(images: TaggedImage[]): string[] {
  const groupOf = (image: TaggedImage) => (image.Image.Kind === 'cache' ? 2 : isVersion(bestTag(image)) ? 0 : 1);
  return [...new Set([defaultTag, ...images.toSorted((a, b) => groupOf(a) - groupOf(b)).map(bestTag)])];
}
