// The addresses of the pages.
import { formatReference, type Reference } from '../model/reference';
import { withQuery, type QueryValues } from './router';

export const paths = {
  explore: (values: QueryValues = {}) => withQuery('/explore', values),
  repository: (name: string) => `/image/${name}`,
  image: (reference: Reference, values: QueryValues = {}) => withQuery(`/image/${formatReference(reference)}`, values),
  history: (name: string, values: QueryValues = {}) => withQuery(`/history/${name}`, values),
  activity: (values: QueryValues = {}) => withQuery('/activity', values),
  vulnerability: (id: string) => `/explore/cve/${encodeURIComponent(id)}`,
  compare: (repository: string, from?: string, to?: string) => withQuery(`/compare/${repository}`, { from, to }),
  guide: (name = 'use-the-web-ui') => `/about/guides/${name}`,
  login: (next: string) => withQuery('/login', { next: next === '/' ? '' : next }),
  namespace: (name: string, section = '') => `/namespaces/${name}${section && `/${section}`}`,
  namespaces: '/namespaces',
  namespacesOf: (member: string) => withQuery('/namespaces', { member }),
  vulnerabilities: '/explore/cve',
  apiKeys: '/user/apikey',
  trustedKeys: '/admin/trust',
  sessions: '/user/sessions',
  password: '/user/password',
  users: '/admin/users',
};

/** Returns `text` as a URL if it is an absolute HTTP or HTTPS URL. Any other scheme could run a script. */
export function webUrl(text: string): string | undefined {
  if (!/^https?:\/\/\S+$/i.test(text)) return undefined;
  try {
    const url = new URL(text);
    // A user name can make a link look as if it led to another host.
    return url.username || url.password ? undefined : url.href;
  } catch {
    return undefined;
  }
}

/** Returns `target` if it is a path on this host, and otherwise the path of the start page. */
export function localTarget(target: string | null): string {
  if (!target?.startsWith('/')) return '/';
  try {
    const url = new URL(target, location.origin);
    return url.origin === location.origin && !url.pathname.startsWith('//') ? url.pathname + url.search : '/';
  } catch {
    return '/';
  }
}
