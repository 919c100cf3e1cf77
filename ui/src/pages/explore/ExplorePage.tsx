import { Link } from 'wouter-preact';
import { search, type Filter, type SortOrder } from '../../api/search';
import { Icon } from '../../components/Icon';
import { IndexNotice, useCatalog } from '../../components/IndexNotice';
import { ResultList } from '../../components/lists';
import { FilterField, SortSelect } from '../../components/navigation';
import { Pagination, useResizablePaging } from '../../components/Pagination';
import { showsScan } from '../../components/Severity';
import { Async, EmptyState } from '../../components/states';
import { counted } from '../../lib/format';
import { useDebounced, useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import { searchText } from '../../model/reference';
import { vulnerabilityId } from '../../model/vulnerabilities';
import { Filters, valuesOf } from './Filters';

type Orders = Record<string, { label: string; sortBy: SortOrder }>;
const imageOrders: Orders = {
  relevance: { label: 'Best match', sortBy: 'RELEVANCE' },
  updated: { label: 'Recently updated', sortBy: 'UPDATE_TIME' },
  pulled: { label: 'Recently pulled', sortBy: 'PULL_TIME' },
  pulls: { label: 'Most pulled', sortBy: 'DOWNLOADS' },
  size: { label: 'Largest', sortBy: 'SIZE' },
  severity: { label: 'Most vulnerable', sortBy: 'SEVERITY' },
  name: { label: 'Name', sortBy: 'NATURAL_ASC' },
};
const repositoryOrders: Orders = { ...imageOrders, stars: { label: 'Most starred', sortBy: 'STARS' } };

// The API treats `false` and an empty list as conditions too, so a filter that is off must be absent.
function filterOf(query: URLSearchParams): Filter {
  const list = (name: string) => (query.get(name) ? valuesOf(query, name) : undefined);
  return {
    Kind: query.get('kind') || undefined,
    Os: list('os'),
    Arch: list('arch'),
    HasToBeSigned: query.has('signed') || undefined,
    IsStarred: query.has('starred') || undefined,
    IsBookmarked: query.has('bookmarked') || undefined,
  };
}

export function ExplorePage() {
  const { query } = useLocation();
  const catalog = useCatalog();
  const paging = useResizablePaging();
  const text = useDebounced(searchText(query.get('q') ?? ''));
  const findsImages = text.includes(':');
  const orders = findsImages ? imageOrders : repositoryOrders;
  const order = chosen(query.get('sort'), orders);
  const filter = filterOf(query);
  const page = { ...paging.range, sortBy: orders[order]!.sortBy };
  const results = useQuery(['search', text, filter, page], (signal) => search(text, filter, page, signal), {
    keepPrevious: true,
  });
  const shown = [
    ...(results.data?.images ?? []),
    ...(results.data?.repositories.flatMap(({ NewestImage }) => NewestImage ?? []) ?? []),
  ];
  const vulnerability = vulnerabilityId(query.get('q') ?? '');
  useTitle(text ? `Search for ${text}` : 'Explore');
  return (
    <>
      <div class="page-head">
        <h1>Explore</h1>
        <p class="subtitle" role="status">
          {results.data && counted(results.data.total, 'result')}
        </p>
        {shown.some(showsScan) && (
          <Link class="button" to={paths.vulnerabilities}>
            <Icon name="shield" /> Vulnerabilities
          </Link>
        )}
      </div>
      <IndexNotice catalog={catalog.data} />
      <div class="with-filters">
        <Filters
          platforms={catalog.data?.Platforms ?? []}
          findsImages={findsImages || Boolean(results.data?.images.length)}
        />
        <div class="card" aria-busy={results.loading}>
          <div class="toolbar">
            <FilterField label="Search" placeholder="name, name:tag, :tag or sha256:…" />
            <SortSelect orders={orders} value={order} withScans={shown.some(showsScan)} />
          </div>
          {vulnerability && (
            <p class="toolbar">
              <Link to={paths.vulnerability(vulnerability)}>Show the images that have {vulnerability}</Link>
            </p>
          )}
          <Async query={results}>
            {({ repositories, images, total }) =>
              total === 0 ? (
                <EmptyState icon="search" title="Nothing matches">
                  <p>
                    To find a tag in any repository, start with a colon, as in <code>:latest</code>.
                  </p>
                  <Link class="button" to={paths.explore()}>
                    Clear the search and the filters
                  </Link>
                </EmptyState>
              ) : (
                <>
                  <ResultList repositories={repositories} images={images} />
                  <Pagination paging={paging} total={total} />
                </>
              )
            }
          </Async>
        </div>
      </div>
    </>
  );
}
