// The shell commands that fetch content from this registry.
import type { Kind } from '../api/search';
import { formatReference, type Reference } from './reference';

/** What a command fetches. `hasNames` is false if a layer is known to lack the title that `oras pull` needs. */
export interface Pulled {
  Kind: Kind;
  ArtifactType: string | null;
  hasNames?: boolean;
}

function artifactCommands({ ArtifactType, hasNames }: Pulled, name: string, isPlain: boolean): Record<string, string> {
  const type = ArtifactType ?? '';
  const flag = (text: string) => (isPlain ? ` ${text}` : '');
  const copy = { 'oras copy': `oras copy ${name} --to-oci-layout artifact${flag('--from-plain-http')}` };
  if (type.includes('cncf.flux'))
    return { flux: `flux pull artifact oci://${name} --output .${flag('--insecure-registry')}`, ...copy };
  if (type.includes('cncf.model'))
    return { modctl: `modctl pull ${name} --extract-dir .${flag('--plain-http')}`, ...copy };
  if (type.includes('docker.ai')) return { 'docker model': `docker model pull ${name}`, ...copy };
  if (type.includes('ollama')) return { ollama: `ollama pull ${name}${flag('--insecure')}`, ...copy };
  return hasNames === false ? copy : { oras: `oras pull ${name}${flag('--plain-http')}`, ...copy };
}

/** Returns commands by the name of their tool, with the most common tool first. */
export function pullCommands(content: Pulled, reference: Reference): Record<string, string> {
  const name = `${location.host}/${formatReference(reference)}`;
  const plainHttp = location.protocol === 'http:' ? ' --plain-http' : '';
  if (content.Kind === 'artifact') return artifactCommands(content, name, plainHttp !== '');
  if (content.Kind === 'cache') return { buildx: `docker buildx build --cache-from type=registry,ref=${name} .` };
  if (content.Kind === 'image') {
    const podman = `podman pull ${name}${plainHttp && ' --tls-verify=false'}`;
    return { docker: `docker pull ${name}`, podman, reference: name };
  }
  // A tag cannot contain "+", so Helm stores a version with "_" in its place.
  const version = `${location.host}/${reference.repository} --version ${reference.tag?.replaceAll('_', '+')}`;
  const chart = `oci://${reference.digest ? name : version}${plainHttp}`;
  return { 'helm pull': `helm pull ${chart}`, 'helm install': `helm install --generate-name ${chart}` };
}

/** Quotes `word` for a POSIX shell if it needs that. */
export const shellWord = (word: string) => (/^[\w.@-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);
