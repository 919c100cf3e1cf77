// The tags of one repository: grouped by their images, with what the rules say about them, and as a selection.
import { numberText } from '../lib/format';
import type { Answer, ItemOf } from './answers';
import { ApiError } from './http';
import { fetchTagMarks } from './images';
import { graphql, type ImageSummary, type PageRequest } from './search';
import taggedImagesQuery from './taggedImages.graphql?raw';

const maxSelectedTags = 50_000;
const listedTagsPerRequest = 1000;
/** The names are in the address, which proxies limit to 8 KiB. */
const markedTagsPerRequest = 50;

/** An image with its tags that match the filter. `Tags` has only the first few of `TagCount`. */
export interface TaggedImage {
  Image: ImageSummary;
  Tags: string[];
  TagCount: number;
  OtherTagCount: number;
}

export type TagMark = ItemOf<Answer<'describeTags'>['tags']>;

/** Either some names, or the tags that contain `text`, of `images` or else of the whole repository. */
export type TagSelection = { names: string[] } | { text: string; images?: TaggedImage[] };

export async function fetchTaggedImages(repository: string, text: string, page: PageRequest, signal: AbortSignal) {
  const { Page, TagCount, Results } = await graphql<{
    Page: { TotalCount: number };
    TagCount: number;
    Results: TaggedImage[];
  }>(taggedImagesQuery, { repository, text, page }, signal);
  return { text, items: Results, total: Page.TotalCount, tagCount: TagCount };
}

/** Returns the marks of those of `names` that exist. Only with `checkPulls` do they say whether a pull is blocked. */
export async function fetchMarks(
  repository: string,
  names: string[],
  signal: AbortSignal,
  { checkPulls = false } = {},
) {
  const marks = new Map<string, TagMark>();
  for (let at = 0; at < names.length; at += markedTagsPerRequest) {
    const some = names.slice(at, at + markedTagsPerRequest).join(',');
    const { tags } = await fetchTagMarks({ repository, names: some, checkPulls: checkPulls ? 'true' : '' }, signal);
    for (const mark of tags) marks.set(mark.name, mark);
  }
  return marks;
}

async function fetchNames(filter: { repository: string; text: string; digest?: string }, signal: AbortSignal) {
  const names = new Set<string>();
  for (let offset = 0; ; offset += listedTagsPerRequest) {
    const { Page, Results } = await graphql<{
      Page: { TotalCount: number };
      Results: Record<'Tag' | 'Digest', string>[];
    }>(
      `
        query ($repository: String!, $text: String, $digest: String, $page: PageInput) {
          result: Tags(repo: $repository, query: $text, digest: $digest, requestedPage: $page) {
            Page {
              TotalCount
            }
            Results {
              Tag
              Digest
            }
          }
        }
      `,
      { ...filter, page: { offset, limit: listedTagsPerRequest, sortBy: 'NATURAL_ASC' } },
      signal,
    );
    if (Page.TotalCount > maxSelectedTags)
      throw new ApiError(`at most ${numberText(maxSelectedTags)} tags can be selected at once; narrow the filter`, 413);
    // A digest also finds the indexes that list it.
    for (const { Tag, Digest } of Results) if (!filter.digest || Digest === filter.digest) names.add(Tag);
    if (offset + listedTagsPerRequest >= Page.TotalCount) return [...names];
  }
}

export async function fetchSelectedTags(repository: string, selection: TagSelection, signal: AbortSignal) {
  if ('names' in selection) return selection.names;
  const { text, images } = selection;
  if (!images) return fetchNames({ repository, text }, signal);
  const lists: string[][] = [];
  for (const { Image, Tags, TagCount } of images)
    lists.push(Tags.length === TagCount ? Tags : await fetchNames({ repository, text, digest: Image.Digest }, signal));
  return lists.flat();
}
