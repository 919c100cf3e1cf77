import { Link } from 'wouter-preact';
import { collections, fetchListing } from '../../api/accounts';
import { Icon } from '../../components/Icon';
import { FilterField, Tabs } from '../../components/navigation';
import { Async } from '../../components/states';
import { useDebounced, useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { changedQuery, useLocation } from '../../lib/router';
import { KeyTable } from './KeyTable';
import { SessionTable } from './SessionTable';

export function AdminPage({ section }: { section: string }) {
  const { query } = useLocation();
  const showsKeys = section === 'apikeys';
  const collection = showsKeys ? collections.allKeys : collections.allSessions;
  // These lists are paged by a cursor, which takes the place of the page number.
  const filter = { user: useDebounced(query.get('q')?.trim() ?? ''), last: query.get('page') ?? '' };
  const listing = useQuery([collection, filter], (signal) => fetchListing(collection, filter, signal), {
    keepPrevious: true,
  });
  const tabs = [
    { label: 'Sessions', to: '/admin', current: !showsKeys },
    { label: 'API keys', to: '/admin/apikeys', current: showsKeys },
  ];
  useTitle('Access');
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Access</h1>
          <p class="subtitle">The sessions and API keys of all users. A revocation holds on every node at once.</p>
        </div>
        <Link class="button" to={paths.trustedKeys}>
          <Icon name="signature" /> Trusted keys
        </Link>
      </div>
      <Tabs label="Access" tabs={tabs} />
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
              {(next || filter.last) && (
                <nav class="pagination" aria-label="Pages">
                  {filter.last && (
                    <Link class="button" to={changedQuery({ page: undefined })}>
                      First page
                    </Link>
                  )}
                  {next && (
                    <Link class="button" to={changedQuery({ page: next })}>
                      Next <Icon name="right" />
                    </Link>
                  )}
                </nav>
              )}
            </>
          )}
        </Async>
      </div>
    </>
  );
}
