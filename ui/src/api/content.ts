// Manifests, configurations and referrers, from the distribution API.
import { sizeText } from '../lib/format';
import { asList, asObject } from '../lib/untrusted';
import { parseDescriptor, parseManifest, type Descriptor, type Manifest } from '../model/manifest';
import { isDigest } from '../model/reference';
import { ApiError, hasStatus, request } from './http';

const maxDocumentBytes = 4 * 1024 * 1024;

export const blobPath = (repository: string, digest: string) => `/v2/${repository}/blobs/${digest}`;

/** Tells the refusal of a pull rule from a lack of rights, which has the same status and code. */
export const isPolicyRefusal = (error: unknown): error is ApiError =>
  error instanceof ApiError && error.refusedBy === 'policy';

/**
 * Returns a small blob, or null if the registry does not have it or the caller may not read the repository.
 * Fails if a pull rule refuses it.
 */
export async function fetchBlob(repository: string, digest: string, signal: AbortSignal, maxBytes = maxDocumentBytes) {
  if (!isDigest(digest)) return null;
  try {
    const response = await request(blobPath(repository, digest), { signal });
    if (Number(response.headers.get('Content-Length')) <= maxBytes) return await response.blob();
    await response.body?.cancel();
    throw new ApiError(`this page does not show documents of more than ${sizeText(maxBytes)}`, 413);
  } catch (error) {
    if (hasStatus(error, 401, 403, 404) && !isPolicyRefusal(error)) return null;
    throw error;
  }
}

export const fetchDocument = async (repository: string, digest: string, signal: AbortSignal) =>
  (await fetchBlob(repository, digest, signal))?.text() ?? null;

/** Reads a manifest as a blob, because a request to /manifests/ would count as a pull. */
export async function fetchManifest(repository: string, digest: string, signal: AbortSignal): Promise<Manifest | null> {
  const text = await fetchDocument(repository, digest, signal);
  return text === null ? null : parseManifest(digest, text);
}

/** Returns the first page of the manifests whose subject is `digest`, and whether there are more. */
export async function fetchReferrers(
  repository: string,
  digest: string,
  signal: AbortSignal,
): Promise<{ items: Descriptor[]; more: boolean }> {
  const response = await request(`/v2/${repository}/referrers/${digest}`, { signal });
  const items = asList(asObject(await response.json()).manifests).map(parseDescriptor);
  return { items, more: response.headers.has('Link') };
}

/** Returns the digest of what cosign has attached under a tag with this suffix instead of as a referrer, or null. */
export async function fetchCosignTag(repository: string, digest: string, suffix: string, signal: AbortSignal) {
  try {
    const response = await request(`/v2/${repository}/manifests/${digest.replace(':', '-')}.${suffix}`, {
      method: 'HEAD',
      signal,
    });
    return response.headers.get('Docker-Content-Digest');
  } catch (error) {
    if (hasStatus(error, 404)) return null;
    throw error;
  }
}

/** Deletes a tag. A tag that is already gone counts as deleted, so that a deletion of several can be repeated. */
export async function deleteTag(repository: string, tag: string) {
  await request(`/v2/${repository}/manifests/${tag}`, { method: 'DELETE' }).catch((error) => {
    if (!hasStatus(error, 404)) throw error;
  });
}
