// Manifests and indexes of the OCI image specification and of Docker.
import type { Kind, Platform } from '../api/search';
import { asList, asNumber, asObject, asText, asTextMap } from '../lib/untrusted';

export interface Descriptor {
  digest: string;
  mediaType: string;
  artifactType: string;
  size: number;
  /** Such as "linux/arm/v7", or empty. */
  platform: string;
  isIndex: boolean;
  annotations: Map<string, string>;
}

export interface Manifest {
  digest: string;
  text: string;
  mediaType: string;
  artifactType: string;
  config?: Descriptor;
  subject?: Descriptor;
  layers: Descriptor[];
  children: Descriptor[];
  annotations: Map<string, string>;
  /** Why a pull rule withholds the manifest. If it is set, `text` is empty and the rest is what the search knows. */
  refusal?: string;
}

const imageConfigTypes = ['application/vnd.oci.image.config.v1+json', 'application/vnd.docker.container.image.v1+json'];
const chartConfigType = 'application/vnd.cncf.helm.config.v1+json';
const cacheConfigType = 'application/vnd.buildkit.cacheconfig.v0';

const artifactNames: [RegExp, string][] = [
  [/notary\.signature/, 'Notation signature'],
  [/cosign.*sig|simplesigning/, 'Cosign signature'],
  [/sigstore\.bundle/, 'Sigstore bundle'],
  [/spdx/, 'SBOM (SPDX)'],
  [/cyclonedx/, 'SBOM (CycloneDX)'],
  [/cosign.*sbom/, 'SBOM'],
  [/in-toto|dsse|attestation/, 'Attestation'],
  [/sarif/, 'Scan report (SARIF)'],
  [/openvex/, 'VEX statement'],
  [/buildkit\.cacheconfig/, 'Build cache'],
  [/helm/, 'Helm chart'],
  [/wasm/, 'WebAssembly module'],
  [/ollama|\.model\./, 'Model'],
  [/flux/, 'Flux artifact'],
];

export const kindNames: Record<Kind, string> = {
  image: 'Image',
  chart: 'Helm chart',
  cache: 'Build cache',
  artifact: 'Artifact',
};

/** Returns a common name for an artifact type, such as "SBOM (SPDX)". */
export const artifactName = (type: string) => artifactNames.find(([pattern]) => pattern.test(type))?.[1] ?? 'Artifact';

/** Returns the distinct names of platforms. Attestations have the platform "unknown", and artifacts have none. */
export function platformNames(platforms: (Platform | null)[] | null): string[] {
  const known = (platforms ?? []).filter((platform) => platform?.Os && platform.Os !== 'unknown');
  return [...new Set(known.map((platform) => `${platform!.Os}/${platform!.Arch}`))].sort();
}

export function platformOf(value: unknown): string {
  const { os, architecture, variant } = asObject(value);
  return [os, architecture, variant].map(asText).filter(Boolean).join('/');
}

export function parseDescriptor(value: unknown): Descriptor {
  const json = asObject(value);
  const mediaType = asText(json.mediaType);
  return {
    digest: asText(json.digest),
    mediaType,
    artifactType: asText(json.artifactType),
    size: asNumber(json.size),
    platform: platformOf(json.platform),
    isIndex: /image\.index|manifest\.list/.test(mediaType),
    annotations: asTextMap(json.annotations),
  };
}

export function parseJson(text: string | null): Record<string, unknown> | undefined {
  try {
    return text === null ? undefined : asObject(JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** Gives a build cache in the form of an index its configuration and layers, which are not platforms. */
function withCacheLayers(manifest: Manifest): Manifest {
  const config = manifest.children.find(({ mediaType }) => mediaType === cacheConfigType);
  const layers = manifest.children.filter((child) => child !== config);
  const isCache = config && layers.every(({ mediaType }) => /\.image\.(layer|rootfs)\./.test(mediaType));
  return isCache ? { ...manifest, config, layers, children: [] } : manifest;
}

/** Returns null if `text` is some other blob. */
export function parseManifest(digest: string, text: string): Manifest | null {
  const json = parseJson(text);
  if (json?.schemaVersion !== 2) return null;
  return withCacheLayers({
    digest,
    text,
    mediaType: asText(json.mediaType),
    artifactType: asText(json.artifactType),
    config: json.config ? parseDescriptor(json.config) : undefined,
    subject: json.subject ? parseDescriptor(json.subject) : undefined,
    layers: asList(json.layers).map(parseDescriptor),
    children: asList(json.manifests).map(parseDescriptor),
    annotations: asTextMap(json.annotations),
  });
}

/** Returns the type of an artifact. Older tools put it only on the layers, under the configuration of an image. */
export function typeOf({ artifactType, config, layers }: Manifest): string {
  if (artifactType || !config) return artifactType;
  return (imageConfigTypes.includes(config.mediaType) && layers[0]?.mediaType) || config.mediaType;
}

/** Returns the name of a layer's file as oras or ModelPack notes it, or an empty text. */
export const fileName = ({ annotations }: Descriptor) =>
  annotations.get('org.cncf.model.filepath') || annotations.get('org.opencontainers.image.title') || '';

export function kindOf({ artifactType, config, layers }: Manifest): Kind {
  if (config?.mediaType === chartConfigType) return 'chart';
  if (config?.mediaType === cacheConfigType) return 'cache';
  const hasFileSystem = layers.length === 0 || layers.some((layer) => layer.mediaType.includes('tar'));
  return !artifactType && imageConfigTypes.includes(config?.mediaType ?? '') && hasFileSystem ? 'image' : 'artifact';
}

/** Returns the digest of the manifest that a child of an index describes, as BuildKit marks its attestations. */
export const attestedDigest = (child: Descriptor) => child.annotations.get('vnd.docker.reference.digest');
export const isAttestation = (child: Descriptor) => attestedDigest(child) !== undefined;
