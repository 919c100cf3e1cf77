// Queries of the GraphQL API. Sizes are decimal strings of bytes, and an unknown time is null.
import { withQuery } from '../lib/router';
import { createStore } from '../lib/store';
import { formatReference, type Reference } from '../model/reference';
import type { Signature, SignatureState } from '../model/signatures';
import type { Scan, ScanDetails } from '../model/vulnerabilities';
import { ApiError, errorIn, request } from './http';

export type Kind = 'image' | 'chart' | 'cache' | 'artifact';
export type SortOrder =
  | 'RELEVANCE'
  | 'UPDATE_TIME'
  | 'PUSH_TIME'
  | 'PULL_TIME'
  | 'ALPHABETIC_ASC'
  | 'NATURAL_ASC'
  | 'NATURAL_DSC'
  | 'DOWNLOADS'
  | 'STARS'
  | 'SIZE'
  | 'SEVERITY';

export interface Platform {
  Os: string;
  Arch: string;
}

export interface Filter {
  Os?: string[];
  Arch?: string[];
  Kind?: string;
  HasToBeSigned?: boolean;
  IsStarred?: boolean;
  IsBookmarked?: boolean;
}

export interface PageRequest {
  limit: number;
  offset?: number;
  sortBy: SortOrder;
}

export interface Page<T> {
  items: T[];
  total: number;
}

export interface RepositorySummary {
  Name: string;
  CacheOf: string | null;
  Description: string;
  LastUpdated: string | null;
  Size: string;
  TagCount: number;
  DownloadCount: number;
  StarCount: number;
  Platforms: Platform[] | null;
  NewestImage: {
    Tag: string;
    Kind: Kind;
    ArtifactType: string | null;
    Description: string;
    SignatureInfo: SignatureState[] | null;
    Vulnerabilities: Scan;
  } | null;
}

export type Permissions = Record<'Create' | 'Delete', boolean>;

export interface Repository extends RepositorySummary {
  UntaggedSize: string;
  IsStarred: boolean;
  IsBookmarked: boolean;
  LastPullTimestamp: string | null;
  Permissions: Pick<Permissions, 'Delete'>;
  NewestImage:
    | (RepositorySummary['NewestImage'] &
        Record<'Licenses' | 'Vendor' | 'Authors' | 'Source' | 'Documentation', string>)
    | null;
}

export interface ImageSummary {
  RepoName: string;
  Tag: string;
  Digest: string;
  Kind: Kind;
  ArtifactType: string | null;
  Size: string;
  DownloadCount: number;
  TaggedTimestamp: string | null;
  TaggedBy: string;
  LastPullTimestamp: string | null;
  SignatureInfo: SignatureState[] | null;
  Vulnerabilities: Scan;
  Manifests: { Digest: string; Size: string; Platform: Platform | null }[] | null;
}

export interface Image extends ImageSummary {
  Description: string;
  PushedBy: string;
  PushTimestamp: string | null;
  IsDeletable: boolean;
  SignatureInfo: Signature[] | null;
  Scans: { Digest: string; Vulnerabilities: ScanDetails }[] | null;
}

export interface RelatedImage extends ImageSummary {
  WithLayers: { Layers: { Digest: string }[] | null }[] | null;
}

export interface Catalog {
  RepoCount: number;
  TagCount: number;
  Size: string;
  Platforms: Platform[] | null;
  IndexState: 'ready' | 'building' | 'rebuilding' | 'failing';
  IndexReason: string | null;
  IndexPercent: number | null;
}

/** `images` is set if the text names a tag or a digest, and `repositories` otherwise. */
export interface SearchResults {
  repositories: RepositorySummary[];
  images: ImageSummary[];
  total: number;
}

interface Paginated<T> {
  Page: { TotalCount: number };
  Results: T[];
}

const signatureFields = 'SignatureInfo { Status KeyName Reason }';
const scanFields = 'Status Count CriticalCount HighCount MediumCount LowCount UnknownCount';
const repositoryFields = `Name CacheOf Description LastUpdated Size TagCount DownloadCount StarCount
  Platforms { Os Arch }
  NewestImage { Tag Kind ArtifactType Description ${signatureFields} Vulnerabilities { ${scanFields} } }`;
export const imageFields = `RepoName Tag Digest Kind ArtifactType Size DownloadCount TaggedTimestamp TaggedBy
  LastPullTimestamp ${signatureFields} Manifests { Digest Size Platform { Os Arch } } Vulnerabilities { ${scanFields} }`;

/** Is set when the node answers before its index has caught up. */
export const indexWasLate = createStore(false);

/** The words with which the node has marked answers as partial, such as "referrers". */
export const omittedParts = createStore<string[]>([]);

async function fieldsOf<T>(query: string, variables: object, signal: AbortSignal): Promise<Record<string, T>> {
  const response = await request('/v2/_zot/ext/search', { method: 'POST', body: { query, variables }, signal });
  if (response.headers.get('Hansa-Search-Index') === 'late') indexWasLate.set(true);
  const omitted = response.headers.get('Hansa-Search-Partial');
  if (omitted) omittedParts.set([...new Set([...omittedParts.get(), ...omitted.split(/,\s*/)])]);
  const body: { data: Record<string, T> | null } = await response.json();
  if (!body.data) throw errorIn(body, 200);
  return body.data;
}

/** Runs a query whose only field has the alias `result`. */
export const graphql = async <T>(query: string, variables: object, signal: AbortSignal) =>
  (await fieldsOf<T>(query, variables, signal)).result as T;

const pageOf = <T>({ Page, Results }: Paginated<T>): Page<T> => ({ items: Results, total: Page.TotalCount });

export const fetchCatalog = (signal: AbortSignal) =>
  graphql<Catalog>(
    '{ result: Catalog { RepoCount TagCount Size Platforms { Os Arch } IndexState IndexReason IndexPercent } }',
    {},
    signal,
  );

/** Finds repositories by name, or images by "repository:tag", ":tag" or "sha256:digits". */
export async function search(
  text: string,
  filter: Filter,
  page: PageRequest,
  signal: AbortSignal,
): Promise<SearchResults> {
  const found = await graphql<{
    Page: { TotalCount: number };
    Repos: RepositorySummary[] | null;
    Images: ImageSummary[] | null;
  }>(
    `query ($text: String!, $filter: Filter, $page: PageInput) {
      result: GlobalSearch(query: $text, filter: $filter, requestedPage: $page) {
        Page { TotalCount } Repos { ${repositoryFields} } Images { ${imageFields} }
      }
    }`,
    { text, filter, page },
    signal,
  );
  return { repositories: found.Repos ?? [], images: found.Images ?? [], total: found.Page.TotalCount };
}

/** Returns null if the repository does not exist or the caller may not read it. */
export const fetchRepository = (name: string, signal: AbortSignal) =>
  graphql<Repository | null>(
    `query ($name: String!) {
      result: Repository(name: $name) {
        ${repositoryFields} UntaggedSize IsStarred IsBookmarked LastPullTimestamp Permissions { Delete }
        NewestImage { Licenses Vendor Authors Source Documentation }
      }
    }`,
    { name },
    signal,
  );

/** Returns the permissions and the upstream of a cache, or null if the repository has no images. */
export const fetchPermissions = (name: string, signal: AbortSignal) =>
  graphql<{ CacheOf: string | null; Permissions: Permissions } | null>(
    'query ($name: String!) { result: Repository(name: $name) { CacheOf Permissions { Create Delete } } }',
    { name },
    signal,
  ).then((repository) => repository && { ...repository.Permissions, CacheOf: repository.CacheOf });

export interface RepositoryFigures extends Pick<
  RepositorySummary,
  'Name' | 'CacheOf' | 'Description' | 'Size' | 'TagCount' | 'DownloadCount' | 'NewestImage'
> {
  UntaggedSize: string;
  LastPushTimestamp: string | null;
  LastPullTimestamp: string | null;
}

const figureFields = `Name CacheOf Description Size UntaggedSize TagCount DownloadCount LastPushTimestamp
  LastPullTimestamp NewestImage { Tag Kind ArtifactType Description ${signatureFields} Vulnerabilities { ${scanFields} } }`;

/** Lists the repositories of a namespace that match `text`, also those with only untagged images. */
export const searchNamespace = (namespace: string, text: string, page: PageRequest, signal: AbortSignal) =>
  graphql<Paginated<RepositoryFigures>>(
    `query ($text: String!, $filter: Filter, $page: PageInput) {
      result: GlobalSearch(query: $text, filter: $filter, requestedPage: $page) {
        Page { TotalCount } Results: Repos { ${figureFields} }
      }
    }`,
    { text, filter: { Namespace: namespace }, page },
    signal,
  ).then(pageOf);

/** A query may have this many top-level fields. */
export const maxFigures = 25;

/** Returns the number of repositories and the last push of at most `maxFigures` namespaces by their names. */
export async function fetchNamespaceFigures(names: string[], signal: AbortSignal) {
  const fields = names.map(
    (name, i) => `n${i}: GlobalSearch(query: "", filter: { Namespace: ${JSON.stringify(name)} },
      requestedPage: { limit: 1, sortBy: PUSH_TIME }) { Page { TotalCount } Results: Repos { LastPushTimestamp } }`,
  );
  const found = await fieldsOf<Paginated<{ LastPushTimestamp: string | null }>>(`{ ${fields.join(' ')} }`, {}, signal);
  return new Map(
    names.map((name, i) => {
      const { items, total } = pageOf(found[`n${i}`]!);
      return [name, { repositories: total, lastPush: items[0]?.LastPushTimestamp }];
    }),
  );
}

/** Returns the most recently updated repositories of at most `maxFigures` namespaces. */
export async function fetchRecentIn(names: string[], limit: number, signal: AbortSignal) {
  const fields = names.map(
    (name, i) => `n${i}: GlobalSearch(query: "", filter: { Namespace: ${JSON.stringify(name)} },
      requestedPage: { limit: ${limit}, sortBy: UPDATE_TIME }) { Repos { ${repositoryFields} } }`,
  );
  const found = await fieldsOf<{ Repos: RepositorySummary[] }>(`{ ${fields.join(' ')} }`, {}, signal);
  return Object.values(found)
    .flatMap(({ Repos }) => Repos.filter(({ TagCount }) => TagCount > 0))
    .sort((a, b) => Date.parse(b.LastUpdated ?? '') - Date.parse(a.LastUpdated ?? ''))
    .slice(0, limit);
}

export const fetchTags = (repository: string, text: string, page: PageRequest, signal: AbortSignal) =>
  graphql<Paginated<ImageSummary>>(
    `query ($repository: String!, $text: String, $page: PageInput) {
      result: Tags(repo: $repository, query: $text, requestedPage: $page) {
        Page { TotalCount } Results { ${imageFields} }
      }
    }`,
    { repository, text, page },
    signal,
  ).then(pageOf);

/** Returns null if the search does not know the tag or digest, or the caller may not read it. */
export async function fetchImage(reference: Reference, signal: AbortSignal): Promise<Image | null> {
  try {
    const image = await graphql<Image>(
      `query ($image: String!) {
        result: Image(image: $image) {
          ${imageFields} Description PushedBy PushTimestamp IsDeletable
          SignatureInfo { Tool Digest Author }
          Scans: Manifests { Digest Vulnerabilities { ${scanFields} Reason Warning ScanTime DatabaseTime } }
        }
      }`,
      { image: formatReference(reference) },
      signal,
    );
    return image.Digest ? image : null;
  } catch (error) {
    if (error instanceof ApiError && error.code === 'NOT_FOUND') return null;
    throw error;
  }
}

/** What the search knows about the structure of one manifest that is not an index. */
export interface Outline {
  Digest: string;
  ConfigDigest: string | null;
  Platform: Platform | null;
  Layers: { Digest: string; Size: string }[] | null;
}

/** Returns the outline of an image, or one for each platform of an index. */
export const fetchOutlines = (image: Reference, signal: AbortSignal) =>
  graphql<{ Manifests: Outline[] | null }>(
    `
      query ($image: String!) {
        result: Image(image: $image) {
          Manifests {
            Digest
            ConfigDigest
            Platform {
              Os
              Arch
            }
            Layers {
              Digest
              Size
            }
          }
        }
      }
    `,
    { image: formatReference(image) },
    signal,
  ).then(({ Manifests }) => Manifests ?? []);

/** Lists the images that the manifest `digest` of `image` ("repository:tag") is built on, or that are built on it. */
export const fetchRelated = (
  list: 'BaseImageList' | 'DerivedImageList',
  image: string,
  digest: string,
  page: PageRequest,
  signal: AbortSignal,
) =>
  graphql<Paginated<RelatedImage>>(
    `query ($image: String!, $digest: String, $page: PageInput) {
      result: ${list}(image: $image, digest: $digest, requestedPage: $page) {
        Page { TotalCount } Results { ${imageFields} WithLayers: Manifests { Layers { Digest } } }
      }
    }`,
    { image, digest, page },
    signal,
  ).then(pageOf);

export const toggleMark = (repo: string, action: 'toggleStar' | 'toggleBookmark') =>
  request(withQuery('/v2/_zot/ext/userprefs', { action, repo }), { method: 'PUT' });
