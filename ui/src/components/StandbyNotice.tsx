import type { Caller } from '../api/login';
import { webUrl } from '../lib/paths';
import { Notice } from './states';

const pagesOfAccess = /^\/(namespaces|admin|user\/(apikey|password))(\/|$)/;

/** At a standby, leads from a page that changes access to the same page of the primary. */
export function StandbyNotice({ path, primary }: { path: string; primary: Caller['primary'] }) {
  if (!primary || !pagesOfAccess.test(path)) return null;
  return (
    <Notice tone="warn">
      This site has a copy of the users, namespaces, robots and keys.{' '}
      <a href={webUrl(primary.url + path)}>Change them at {primary.name}</a>, the primary site.
    </Notice>
  );
}
