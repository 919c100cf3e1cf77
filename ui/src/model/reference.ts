// References such as "team/app", "team/app:v1" and "team/app@sha256:...". Their parts become paths of requests and
// arguments of shell commands, so only the characters of the distribution specification are accepted.

export interface Reference {
  repository: string;
  tag?: string;
  digest?: string;
}

export const isRepository = (text: string) => text.split('/').every((part) => /^[a-z0-9][a-z0-9._-]*$/.test(part));
export const isTag = (text: string) => /^\w[\w.-]{0,127}$/.test(text);
export const isDigest = (text: string) => /^sha(256:[0-9a-f]{64}|512:[0-9a-f]{128})$/.test(text);

export function parseReference(text: string): Reference | undefined {
  const [, repository = '', separator, rest = ''] = /^([^:@]*)(?:([:@])(.*))?$/s.exec(text) ?? [];
  if (!isRepository(repository)) return undefined;
  if (separator === ':') return isTag(rest) ? { repository, tag: rest } : undefined;
  if (separator === '@') return isDigest(rest) ? { repository, digest: rest } : undefined;
  return { repository };
}

/** Parses "REPOSITORY/tag/TAG", which is how the links of zot's interface name a tag. */
export function parseZotReference(text: string): Reference | undefined {
  const [, repository, tag] = /^(.+)\/tag\/([^/]+)$/.exec(text) ?? [];
  return repository ? parseReference(`${repository}:${tag}`) : undefined;
}

export function formatReference({ repository, tag, digest }: Reference): string {
  return repository + (digest ? `@${digest}` : tag ? `:${tag}` : '');
}

/** Returns what the search should look for. People paste whole references, with the host or a digest. */
export function searchText(typed: string): string {
  const text = typed.trim().replace(`${location.host}/`, '');
  const digest = text.split('@')[1];
  if (digest !== undefined) return digest.startsWith('sha256:') ? digest : text.split(/[:@]/)[0]!;
  return text === ':' ? '' : text.split(':').slice(0, 2).join(':');
}
