import { Link } from 'wouter-preact';
import { collections, fetchListing } from '../../api/accounts';
import { Icon } from '../../components/Icon';
import { CursorPagination, FilterField, Tabs } from '../../components/navigation';
import { Async } from '../../components/states';
import { useDebounced, useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { useLocation } from '../../lib/router';
import { useViewer } from '../../lib/viewer';
import { Users } from '../users/Users';
import { KeyTable } from './KeyTable';
import { SessionTable } from './SessionTable';

function Credentials({ showsKeys }: { showsKeys: boolean }) {
  const { query } = useLocation();
  const collection = showsKeys ? collections.allKeys : collections.allSessions;
  // These lists are paged by a cursor, which takes the place of the page number.
  const filter = { user: useDebounced(query.get('q')?.trim() ?? ''), last: query.get('page') ?? '' };
  const listing = useQuery([collection, filter], (signal) => fetchListing(collection, filter, signal), {
    keepPrevious: true,
  });
  return (
    <div class="card" aria-busy={listing.loading}>
      <div class="toolbar">
        <FilterField label="Exact user name" />
      </div>
      <Async query={listing}>
        {({ apiKeys, sessions, next }) => (
          <>
            {showsKeys ? (
              <KeyTable keys={apiKeys ?? []} collection={collection} showsUsers />
            ) : (
              <SessionTable sessions={sessions ?? []} collection={collection} showsUsers />
            )}
            <CursorPagination current={filter.last} next={next} />
          </>
        )}
      </Async>
    </div>
  );
}

export function AdminPage({ section }: { section: string }) {
  const hasUsers = useViewer().caller?.localUser !== undefined;
  const showsUsers = hasUsers && section === 'users';
  const showsKeys = section === 'apikeys';
  const tabs = [
    { label: 'Sessions', to: '/admin', current: !showsKeys && !showsUsers },
    { label: 'API keys', to: '/admin/apikeys', current: showsKeys },
    ...(hasUsers ? [{ label: 'Users', to: paths.users, current: showsUsers }] : []),
  ];
  useTitle('Access');
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Access</h1>
          <p class="subtitle">
            {showsUsers
              ? 'The users that this registry keeps itself. A change holds on every node at once.'
              : 'The sessions and API keys of all users. A revocation holds on every node at once.'}
          </p>
        </div>
        <Link class="button" to={paths.trustedKeys}>
          <Icon name="signature" /> Trusted keys
        </Link>
      </div>
      <Tabs label="Access" tabs={tabs} />
      {showsUsers ? <Users /> : <Credentials showsKeys={showsKeys} />}
    </>
  );
}
