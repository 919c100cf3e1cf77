// Adapts wouter to the addresses of this UI. Paths here never include the prefix of http.externalUrl.
import type { RouterOptions } from 'wouter-preact';
import { navigate as changeHistory, usePathname, useSearch } from 'wouter-preact/use-browser-location';
import { prefix } from '../settings';

export type QueryValues = Record<string, string | number | undefined>;

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

// wouter's own hooks leave "%2F" in a path, which zot's links contain, and decode the values of a query twice.
function parseLocation({ pathname, search }: { pathname: string; search: string }) {
  const local = `${pathname}/`.startsWith(`${prefix}/`) ? pathname.slice(prefix.length) : pathname;
  const path = local.replace(/\/+$/, '') || '/';
  return { path: decoded(path), query: new URLSearchParams(search), target: path + search };
}

export const useLocation = () => parseLocation({ pathname: usePathname(), search: useSearch() });

/** Returns `path` with a query string of the values that are not empty. */
export function withQuery(path: string, values: QueryValues): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(values)) if (value) query.set(name, String(value));
  const text = query.toString().replaceAll('%2F', '/').replaceAll('%3A', ':');
  return text ? `${path}?${text}` : path;
}

/** Returns the current address with some query parameters changed. An empty value removes its parameter. */
export function changedQuery(changes: QueryValues): string {
  const { path, query } = parseLocation(location);
  return withQuery(path, { ...Object.fromEntries(query), ...changes });
}

function visit(address: string, options?: { replace?: boolean }) {
  const before = parseLocation(location).path;
  // A relative URL would be refused if the address of the page has a user name.
  changeHistory(new URL(address, location.href), options);
  if (parseLocation(location).path !== before) scrollTo(0, 0);
}

/** Makes wouter's links and redirects behave like navigate(). */
export const routerOptions: RouterOptions = {
  base: prefix,
  aroundNav: (_, address, options) => visit(address, options),
};

export const navigate = (target: string, options?: { replace?: boolean }) => visit(prefix + target, options);

/** Changes query parameters without adding an entry to the history. */
export const updateQuery = (changes: QueryValues) => navigate(changedQuery(changes), { replace: true });

/** Returns the value of a query parameter if it is a key of `choices`, and otherwise the first key. */
export function chosen<Key extends string>(value: string | null, choices: Record<Key, unknown>): Key {
  const keys = Object.keys(choices) as Key[];
  return keys.find((key) => key === value) ?? keys[0]!;
}
