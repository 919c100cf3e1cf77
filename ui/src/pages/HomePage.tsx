import { Link } from 'wouter-preact';
import { offersLogin } from '../api/login';
import { search, type Catalog, type Filter, type SortOrder } from '../api/search';
import { CopyField } from '../components/Copy';
import { Card, RepositoryName } from '../components/display';
import { IndexNotice, useCatalog } from '../components/IndexNotice';
import { Count, ResultList } from '../components/lists';
import { Async, EmptyState } from '../components/states';
import { counted, sizeText } from '../lib/format';
import { useTitle } from '../lib/hooks';
import { paths } from '../lib/paths';
import { useQuery } from '../lib/query';
import { useViewer } from '../lib/viewer';

const recentCount = 8;
const shortListCount = 5;

const useRepositories = (filter: Filter, sortBy: SortOrder, limit: number) =>
  useQuery(['home', filter, sortBy, limit], (signal) => search('', filter, { limit, sortBy }, signal));

function FirstPush() {
  const { caller, server } = useViewer();
  const needsLogin = offersLogin(server.login);
  const image = `${location.host}/library/alpine:latest`;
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

function ShortList({ title, filter, more, hint }: { title: string; filter: Filter; more: string; hint: string }) {
  const results = useRepositories(filter, 'DOWNLOADS', shortListCount);
  return (
    <Card
      title={title}
      aside={
        <Link to={more} aria-label={`${title}: show all`}>
          Show all
        </Link>
      }
    >
      <Async query={results}>
        {({ repositories }) =>
          repositories.length === 0 ? (
            <p class="card-body quiet">{hint}</p>
          ) : (
            <ul class="short-list">
              {repositories.map(({ Name, DownloadCount }) => (
                <li key={Name}>
                  <Link to={paths.repository(Name)}>
                    <RepositoryName name={Name} />
                  </Link>
                  <Count icon="download" count={DownloadCount} unit="pull" />
                </li>
              ))}
            </ul>
          )
        }
      </Async>
    </Card>
  );
}

function Overview() {
  const recent = useRepositories({}, 'UPDATE_TIME', recentCount);
  const hasAccount = useViewer().caller?.privileges.account;
  return (
    <div class="with-sidebar">
      <Card title="Recently updated" aside={<Link to={paths.explore({ sort: 'updated' })}>Show all</Link>}>
        <Async query={recent}>{({ repositories }) => <ResultList repositories={repositories} />}</Async>
      </Card>
      <div class="stack">
        <ShortList
          title="Most pulled"
          filter={{}}
          more={paths.explore({ sort: 'pulls' })}
          hint="Nothing was pulled yet."
        />
        {hasAccount && (
          <>
            <ShortList
              title="Starred"
              filter={{ IsStarred: true }}
              more={paths.explore({ starred: 1 })}
              hint="Star a repository to recommend it to others."
            />
            <ShortList
              title="Bookmarks"
              filter={{ IsBookmarked: true }}
              more={paths.explore({ bookmarked: 1 })}
              hint="Bookmark a repository to find it here. Only you see your bookmarks."
            />
          </>
        )}
      </div>
    </div>
  );
}

const totalsText = ({ RepoCount, TagCount, Size }: Catalog) =>
  [counted(RepoCount, 'repository', 'repositories'), counted(TagCount, 'tag'), sizeText(Size)].join(' · ');

export function HomePage() {
  const catalog = useCatalog();
  useTitle(location.host);
  return (
    <>
      <div class="page-head">
        <div>
          <h1>{location.host}</h1>
          {catalog.data?.IndexState === 'ready' && <p class="subtitle">{totalsText(catalog.data)}</p>}
        </div>
      </div>
      <Async query={catalog}>
        {(data) =>
          data.IndexState !== 'ready' ? (
            <IndexNotice catalog={data} />
          ) : data.RepoCount > 0 ? (
            <Overview />
          ) : (
            <FirstPush />
          )
        }
      </Async>
    </>
  );
}
