import type { ComponentChildren } from 'preact';
import { Link } from 'wouter-preact';
import { offersLogin } from '../../api/login';
import { fetchRecentIn, search, type Catalog, type Filter, type RepositorySummary } from '../../api/search';
import { CopyField } from '../../components/Copy';
import { Card, RepositoryName } from '../../components/display';
import { IndexNotice, useCatalog } from '../../components/IndexNotice';
import { Count, ResultList } from '../../components/lists';
import { Async, EmptyState, Loading } from '../../components/states';
import { counted, sizeText } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery, type Query } from '../../lib/query';
import { useViewer } from '../../lib/viewer';
import { ClusterNotice } from './ClusterNotice';
import { OwnNamespaces, useOwnNamespaces } from './OwnNamespaces';

const recentCount = 8;
const shortListCount = 5;

const fetchMostPulled = async (filter: Filter, signal: AbortSignal) =>
  (await search('', filter, { limit: shortListCount, sortBy: 'DOWNLOADS' }, signal)).repositories;

function NoPlaceToPush({ mayCreate }: { mayCreate: boolean }) {
  return (
    <div class="card">
      <EmptyState icon="image" title="There is nothing here that you may read">
        <p>
          Every image in this registry belongs to the namespace of a team. Ask an owner of your team's namespace for a
          role
          {mayCreate && (
            <>
              , or <Link to={paths.namespaces}>create a namespace</Link>
            </>
          )}
          .
        </p>
      </EmptyState>
    </div>
  );
}

function FirstPush({ own }: { own: ReturnType<typeof useOwnNamespaces>['data'] }) {
  const { caller, server } = useViewer();
  const needsLogin = offersLogin(server.login);
  const team = own?.namespaces.find(({ memberRole }) => memberRole !== 'reader')?.name;
  if (!team && own?.pushOnlyToNamespaces) return <NoPlaceToPush mayCreate={Boolean(own.mayCreate)} />;
  const image = `${location.host}/${team ?? 'library'}/alpine:latest`;
  return (
    <div class="card">
      <EmptyState
        icon="image"
        title={needsLogin ? 'There is nothing here that you may read' : 'This registry is empty'}
      >
        <p>
          {needsLogin && !caller?.user
            ? 'Log in to see private repositories, or push an image.'
            : 'Push an image, and it appears here.'}
        </p>
        <ol class="first-push">
          {needsLogin && (
            <li>
              Log in
              {caller?.privileges.account && server.login.providers.length > 0 && (
                <>
                  . If you use single sign-on, the password is an <Link to={paths.apiKeys}>API key</Link>
                </>
              )}
              <CopyField text={`docker login ${location.host}`} what="the login command" />
            </li>
          )}
          <li>
            Name an image after this registry
            <CopyField text={`docker tag alpine ${image}`} what="the tag command" />
          </li>
          <li>
            Push it
            <CopyField text={`docker push ${image}`} what="the push command" />
          </li>
        </ol>
        <p>Podman, Helm, ORAS and other OCI clients work too.</p>
      </EmptyState>
    </div>
  );
}

interface ShortListProps<T> {
  query: Query<T[]>;
  hint: string;
  side: (repository: T) => ComponentChildren;
}

function ShortList<T extends RepositorySummary>({ query, hint, side }: ShortListProps<T>) {
  return (
    <Async query={query}>
      {(repositories) =>
        repositories.length === 0 ? (
          <p class="card-body quiet">{hint}</p>
        ) : (
          <ul class="short-list">
            {repositories.map((repository) => (
              <li key={repository.Name}>
                <Link to={paths.repository(repository.Name)}>
                  <RepositoryName name={repository.Name} />
                </Link>
                {side(repository)}
              </li>
            ))}
          </ul>
        )
      }
    </Async>
  );
}

function MostPulled() {
  const query = useQuery(['most pulled'], async (signal) =>
    (await fetchMostPulled({}, signal)).filter(({ DownloadCount }) => DownloadCount > 0),
  );
  const more = (
    <Link to={paths.explore({ sort: 'pulls' })} aria-label="Most pulled: show all">
      Show all
    </Link>
  );
  return (
    <Card title="Most pulled" aside={more}>
      <ShortList
        query={query}
        hint="Nothing was pulled yet."
        side={({ DownloadCount }) => <Count icon="download" count={DownloadCount} unit="pull" />}
      />
    </Card>
  );
}

async function fetchFavourites(signal: AbortSignal) {
  const [bookmarked, starred] = await Promise.all([
    fetchMostPulled({ IsBookmarked: true }, signal),
    fetchMostPulled({ IsStarred: true }, signal),
  ]);
  return [...new Map([...bookmarked, ...starred].map((one) => [one.Name, one])).values()];
}

function Favourites() {
  const more = (
    <span class="actions">
      <Link to={paths.explore({ bookmarked: 1 })}>Bookmarks</Link>
      <span aria-hidden="true">·</span>
      <Link to={paths.explore({ starred: 1 })}>Stars</Link>
    </span>
  );
  return (
    <Card title="Favourites" aside={more}>
      <ShortList
        query={useQuery(['favourites'], fetchFavourites)}
        hint="Bookmark or star a repository to find it here. Others see the number of stars, but not your bookmarks."
        side={({ TagCount }) => <Count icon="tag" count={TagCount} unit="tag" />}
      />
    </Card>
  );
}

/** Shows the whole registry only to a user whose own namespaces have no images. */
function Recent({ namespaces }: { namespaces: string[] }) {
  const query = useQuery(['recent', namespaces], async (signal) => {
    const own = namespaces.length > 0 ? await fetchRecentIn(namespaces, recentCount, signal) : [];
    if (own.length > 0) return { repositories: own, own: true };
    return { ...(await search('', {}, { limit: recentCount, sortBy: 'UPDATE_TIME' }, signal)), own: false };
  });
  return (
    <Card
      title={query.data?.own ? 'Recently updated in your namespaces' : 'Recently updated'}
      aside={<Link to={paths.explore({ sort: 'updated' })}>All repositories</Link>}
    >
      <Async query={query}>{({ repositories }) => <ResultList repositories={repositories} />}</Async>
    </Card>
  );
}

function Overview({ namespaces }: { namespaces: string[] }) {
  return (
    <div class="with-sidebar">
      <Recent namespaces={namespaces} />
      <div class="stack">
        {useViewer().caller?.privileges.account && <Favourites />}
        <MostPulled />
      </div>
    </div>
  );
}

const totalsText = ({ RepoCount, TagCount, Size }: Catalog) =>
  [counted(RepoCount, 'repository', 'repositories'), counted(TagCount, 'tag'), sizeText(Size)].join(' · ');

export function HomePage() {
  const catalog = useCatalog();
  const own = useOwnNamespaces();
  const showsHealth = useViewer().caller?.privileges.status;
  useTitle('Overview');
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Overview</h1>
          {catalog.data?.IndexState === 'ready' && <p class="subtitle">{totalsText(catalog.data)}</p>}
        </div>
      </div>
      {showsHealth && <ClusterNotice />}
      <OwnNamespaces query={own} />
      <Async query={catalog}>
        {(data) =>
          data.IndexState !== 'ready' ? (
            <IndexNotice catalog={data} />
          ) : own.loading ? (
            <Loading />
          ) : data.RepoCount > 0 ? (
            <Overview namespaces={own.data?.namespaces.map(({ name }) => name) ?? []} />
          ) : (
            <FirstPush own={own.data} />
          )
        }
      </Async>
    </>
  );
}
