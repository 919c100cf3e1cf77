// Queries of the results of vulnerability scans.
import { withQuery, type QueryValues } from '../lib/router';
import type { VulnerableImage } from '../model/findings';
import { formatReference, type Reference } from '../model/reference';
import type { Vulnerability } from '../model/vulnerabilities';
import type { Answer } from './answers';
import { hasStatus, request, requestJson } from './http';
import { graphql } from './search';

const vulnerabilityFields =
  'Id Severity Title Reference PackageList { Name PackagePath InstalledVersion FixedVersion }';
// zot's API has this text in place of a missing path or fix.
const given = (text: string) => (text === 'Not Specified' ? '' : text);

interface ListedVulnerability {
  Id: string;
  Severity: Vulnerability['severity'];
  Title: string;
  Reference: string;
  Description?: string;
  PackageList: Record<'Name' | 'PackagePath' | 'InstalledVersion' | 'FixedVersion', string>[];
}

const vulnerabilityOf = (listed: ListedVulnerability): Vulnerability => ({
  id: listed.Id,
  severity: listed.Severity,
  title: listed.Title,
  reference: listed.Reference,
  description: listed.Description,
  packages: listed.PackageList.map((found) => ({
    name: found.Name,
    path: given(found.PackagePath),
    installedVersion: found.InstalledVersion,
    fixedVersion: given(found.FixedVersion),
  })),
});

async function fetchList(reference: Reference, text: string, fields: string, signal: AbortSignal) {
  const { CVEList } = await graphql<{ CVEList: ListedVulnerability[] }>(
    `query ($image: String!, $text: String) {
      result: CVEListForImage(image: $image, searchedCVE: $text) { CVEList { ${fields} } }
    }`,
    { image: formatReference(reference), text },
    signal,
  );
  return CVEList.map(vulnerabilityOf);
}

/** Lists all vulnerabilities of a scanned image, the most severe first. Leaves out the descriptions, which are long. */
export const fetchVulnerabilities = (reference: Reference, signal: AbortSignal) =>
  fetchList(reference, '', vulnerabilityFields, signal);

/** Returns one vulnerability of a scanned image with its description, or null if the image does not have it. */
async function fetchVulnerability(reference: Reference, id: string, signal: AbortSignal) {
  const matches = await fetchList(reference, id, `${vulnerabilityFields} Description`, signal);
  return matches.find((match) => match.id.toUpperCase() === id.toUpperCase()) ?? null;
}

export type Findings = Answer<'vulnerabilityOverview'>;
/** An empty text accepts everything. */
export type FindingFilter = Record<'namespace' | 'repository' | 'text' | 'severity' | 'id', string>;

const findingsPath = '/v2/_hansa/vulnerabilities';

/** The registry does not read a plus sign as a space. */
const findingsUrl = (path: string, values: QueryValues) => withQuery(path, values).replaceAll('+', '%20');

/** Returns null if the registry does not scan. `./dev bench findings` sends the same requests. */
export const fetchFindings = (
  filter: Partial<FindingFilter>,
  { by, limit, offset }: { by?: string; limit: number; offset?: number },
  signal: AbortSignal,
) =>
  requestJson<Findings>(findingsUrl(findingsPath, { ...filter, by, n: limit, offset }), { signal }).catch((error) => {
    if (hasStatus(error, 404)) return null;
    throw error;
  });

/** The registry knows a vulnerability only from the reports of its images, so one of them serves as the example. */
export async function fetchAdvisory(id: string, signal: AbortSignal) {
  const image = (await fetchFindings({ id }, { by: 'image', limit: 1 }, signal))?.images[0];
  if (!image?.affected) return null;
  const example = { repository: image.repository, digest: image.digest };
  const found = await fetchVulnerability(example, id, signal);
  return found && { ...found, example };
}

/** A browser holds the whole export in one text, which cannot be much longer than twice this. */
const maxExportedCharacters = 200_000_000;

/** Lists all images of an export. Calls `onProgress` with their number so far. */
export async function fetchAllFindings(
  filter: FindingFilter,
  onProgress: (images: number) => void,
  signal: AbortSignal,
) {
  const images: VulnerableImage[] = [];
  let characters = 0;
  let last: string | undefined;
  do {
    const text = await (await request(findingsUrl(`${findingsPath}/export`, { ...filter, last }), { signal })).text();
    characters += text.length;
    if (characters > maxExportedCharacters) {
      throw new Error('the export is too large for a browser; narrow the filters, or run hansa scan findings --export');
    }
    const page: Answer<'exportVulnerabilities'> = JSON.parse(text);
    images.push(...page.images);
    onProgress(images.length);
    last = page.next;
  } while (last);
  return images;
}
