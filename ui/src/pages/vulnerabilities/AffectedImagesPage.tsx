// The page of one vulnerability, which lists the images that have it.
import { Link } from 'wouter-preact';
import type { ImageSummary, SortOrder } from '../../api/search';
import { fetchAffected, fetchVulnerability, type AffectedImages } from '../../api/vulnerabilities';
import { Card, Fact } from '../../components/display';
import { Icon } from '../../components/Icon';
import { IndexNotice, useCatalog } from '../../components/IndexNotice';
import { ResultList } from '../../components/lists';
import { SortSelect } from '../../components/navigation';
import { Pagination, usePaging } from '../../components/Pagination';
import { SeverityBadge } from '../../components/Severity';
import { Async, EmptyState, Notice } from '../../components/states';
import { TextOrLink } from '../../components/TextOrLink';
import { counted } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import { Packages } from './Packages';

const pageSize = 20;

const orders = {
  pushed: { label: 'Recently pushed', sortBy: 'PUSH_TIME' },
  pulls: { label: 'Most pulled', sortBy: 'DOWNLOADS' },
  name: { label: 'Name', sortBy: 'ALPHABETIC_ASC' },
} satisfies Record<string, { label: string; sortBy: SortOrder }>;

/** The registry knows a vulnerability only from the reports of its images, so one of them serves as the example. */
function Description({ id, example }: { id: string; example: ImageSummary }) {
  const image = { repository: example.RepoName, digest: example.Manifests?.[0]?.Digest };
  const found = useQuery(['vulnerability', id, image], (signal) => fetchVulnerability(image, id, signal), {
    keepPrevious: true,
  });
  return (
    <Async query={found}>
      {(one) =>
        one && (
          <Card title={one.title || one.id} aside={<SeverityBadge severity={one.severity} />}>
            <div class="card-body advisory">
              <p>{one.description || 'The database has no description.'}</p>
              <dl class="facts">
                <Fact name={`Packages in ${example.RepoName}:${example.Tag}`}>
                  <Packages packages={one.packages} />
                </Fact>
                {one.reference && (
                  <Fact name="Advisory">
                    <TextOrLink text={one.reference} />
                  </Fact>
                )}
              </dl>
            </div>
          </Card>
        )
      }
    </Async>
  );
}

function UncheckedNotice({ unchecked }: Pick<AffectedImages, 'unchecked'>) {
  if (unchecked === 0) return null;
  return (
    <Notice tone="warn">
      {counted(unchecked, 'other image')} may have this vulnerability too, but {unchecked === 1 ? 'lacks' : 'lack'} a
      tag or a full scan. See the <Link to={paths.vulnerabilities}>overview</Link>.
    </Notice>
  );
}

export function AffectedImagesPage({ id }: { id: string }) {
  const catalog = useCatalog();
  const paging = usePaging(pageSize);
  const order = chosen(useLocation().query.get('sort'), orders);
  const page = { ...paging.range, sortBy: orders[order].sortBy };
  const affected = useQuery(['affected', id, page], (signal) => fetchAffected(id, page, signal), {
    keepPrevious: true,
  });
  // The link opens the list of vulnerabilities at this one, for a platform that has it.
  const pathOf = ({ RepoName, Tag, Digest, Manifests }: ImageSummary) => {
    const platform = Manifests?.find((manifest) => manifest.Digest !== Digest)?.Digest;
    return paths.image({ repository: RepoName, tag: Tag }, { tab: 'vulnerabilities', q: id, platform });
  };
  useTitle(id);
  return (
    <>
      <div class="page-head">
        <span class="emblem">
          <Icon name="shield" />
        </span>
        <div>
          <h1>{id}</h1>
          <p class="subtitle">The images that have this vulnerability, among those that you may read</p>
        </div>
      </div>
      <IndexNotice catalog={catalog.data} />
      <Async query={affected}>
        {({ items, total, unchecked }) => (
          <>
            {items[0] && <Description id={id} example={items[0]} />}
            <UncheckedNotice unchecked={unchecked} />
            <Card
              title={counted(total, 'affected tag')}
              aside={total > 1 && <SortSelect orders={orders} value={order} />}
            >
              {total === 0 ? (
                <EmptyState icon="search" title="No scan has found this vulnerability">
                  <p>Check the identifier. A scan finds only what its database knows.</p>
                </EmptyState>
              ) : (
                <>
                  <ResultList images={items} pathOf={pathOf} />
                  <Pagination paging={paging} total={total} />
                </>
              )}
            </Card>
          </>
        )}
      </Async>
    </>
  );
}
