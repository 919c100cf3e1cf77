// The shell commands that fetch content from this registry.
import type { Kind } from '../api/search';
import { formatReference, type Reference } from './reference';

/** Returns commands by the name of their tool, with the most common tool first. */
export function pullCommands(kind: Kind, reference: Reference): Record<string, string> {
  const name = `${location.host}/${formatReference(reference)}`;
  const plainHttp = location.protocol === 'http:' ? ' --plain-http' : '';
  if (kind === 'artifact') return { oras: `oras pull ${name}${plainHttp}` };
  if (kind === 'image') {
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
