// The packages of an SBOM in the JSON form of SPDX 2 or CycloneDX, also inside an in-toto attestation.
import { asList, asObject, asText } from '../lib/untrusted';
import { parseJson, typeOf, type Descriptor, type Manifest } from './manifest';

export type SbomPackage = Record<'name' | 'version' | 'license' | 'purl', string>;

const sbomType = /spdx|cyclonedx|sbom/i;
const predicateAnnotations = ['in-toto.io/predicate-type', 'predicateType', 'dev.sigstore.bundle.predicateType'];
const maxComponentDepth = 16;

const attestsSbom = ({ annotations }: Descriptor | Manifest) =>
  predicateAnnotations.some((name) => sbomType.test(annotations.get(name) ?? ''));

/** Returns the layer that claims to be an SBOM. */
export function sbomLayer(manifest: Manifest): Descriptor | undefined {
  const own = manifest.layers.find((layer) => sbomType.test(layer.mediaType) || attestsSbom(layer));
  return own ?? (sbomType.test(typeOf(manifest)) || attestsSbom(manifest) ? manifest.layers[0] : undefined);
}

/** Removes a Sigstore bundle, a DSSE envelope and an in-toto statement, where they are present. */
function unwrap(json: Record<string, unknown>): Record<string, unknown> {
  const payload = asText(asObject(json.dsseEnvelope ?? json).payload);
  const decode = () => new TextDecoder().decode(Uint8Array.from(atob(payload), (byte) => byte.charCodeAt(0)));
  const statement = /^[\w+/]+=*$/.test(payload) ? (parseJson(decode()) ?? {}) : json;
  return asObject(statement.predicate ?? statement);
}

function spdxPackage(json: Record<string, unknown>): SbomPackage {
  const licenses = [json.licenseConcluded, json.licenseDeclared].map(asText);
  const purl = asList(json.externalRefs).find((reference) => asObject(reference).referenceType === 'purl');
  return {
    name: asText(json.name),
    version: asText(json.versionInfo),
    license: licenses.find((text) => text && text !== 'NOASSERTION' && text !== 'NONE') ?? '',
    purl: asText(asObject(purl).referenceLocator),
  };
}

function cycloneDxPackages(parent: Record<string, unknown>, depth = 0): SbomPackage[] {
  const components = depth < maxComponentDepth ? asList(parent.components).map(asObject) : [];
  return components.flatMap((json) => {
    const licenses = asList(json.licenses)
      .map(asObject)
      .map(({ expression, license }) => asText(expression ?? asObject(license).id ?? asObject(license).name));
    const own = {
      name: [json.group, json.name].map(asText).filter(Boolean).join('/'),
      version: asText(json.version),
      license: licenses.join(', '),
      purl: asText(json.purl),
    };
    return [...(json.type === 'file' ? [] : [own]), ...cycloneDxPackages(json, depth + 1)];
  });
}

/** Returns the packages by name, or null if `text` has another format. */
export function parseSbom(text: string): SbomPackage[] | null {
  const json = unwrap(parseJson(text) ?? {});
  if (!json.spdxVersion && json.bomFormat !== 'CycloneDX') return null;
  const packages = json.spdxVersion ? asList(json.packages).map(asObject).map(spdxPackage) : cycloneDxPackages(json);
  return packages.sort((a, b) => a.name.localeCompare(b.name));
}
