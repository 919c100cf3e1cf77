// Navigation with the History API. Paths here never include the prefix of http.externalUrl.
import { prefix } from '../settings';
import { createStore } from './store';

export type QueryValues = Record<string, string | number | undefined>;

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

function currentLocation() {
  const { pathname, search } = location;
  const local = `${pathname}/`.startsWith(`${prefix}/`) ? pathname.slice(prefix.length) : pathname;
  const path = local.replace(/\/+$/, '') || '/';
  return { path: decoded(path), query: new URLSearchParams(search), target: path + search };
}

const store = createStore(currentLocation());
addEventListener('popstate', () => store.set(currentLocation()));

export const useLocation = store.use;

/** Returns `path` with a query string of the values that are not empty. */
export function withQuery(path: string, values: QueryValues): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(values)) if (value) query.set(name, String(value));
  const text = query.toString().replaceAll('%2F', '/').replaceAll('%3A', ':');
  return text ? `${path}?${text}` : path;
}

/** Returns the current address with some query parameters changed. An empty value removes its parameter. */
export function changedQuery(changes: QueryValues): string {
  const { path, query } = store.get();
  return withQuery(path, { ...Object.fromEntries(query), ...changes });
}

export function navigate(target: string, { replace = false } = {}) {
  const before = store.get().path;
  // A relative URL would be refused if the address of the page has a user name.
  const url = new URL(prefix + target, location.href);
  if (replace) history.replaceState(null, '', url);
  else history.pushState(null, '', url);
  store.set(currentLocation());
  if (store.get().path !== before) scrollTo(0, 0);
}

/** Changes query parameters without adding an entry to the history. */
export const updateQuery = (changes: QueryValues) => navigate(changedQuery(changes), { replace: true });

/** Returns the value of a query parameter if it is a key of `choices`, and otherwise the first key. */
export function chosen<Key extends string>(value: string | null, choices: Record<Key, unknown>): Key {
  const keys = Object.keys(choices) as Key[];
  return keys.find((key) => key === value) ?? keys[0]!;
}
