// The vulnerabilities of all images that the viewer may read, with or without a tag.
import { Link } from 'wouter-preact';
import { fetchOverview, type OverviewImage } from '../../api/vulnerabilities';
import { Card, RepositoryName, Tile } from '../../components/display';
import { Icon } from '../../components/Icon';
import { Pagination, usePaging } from '../../components/Pagination';
import { ScanBadges } from '../../components/Severity';
import { Async, EmptyState, Notice } from '../../components/states';
import { numberText, sentence, shortDigest } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { scanWith, severities, severityNames } from '../../model/vulnerabilities';

const pageSize = 20;

function Row({ image: { repository, digest, tags, counts, fixable, warning } }: { image: OverviewImage }) {
  const scan = scanWith(counts);
  return (
    <li class="row">
      <div class="row-main">
        <div class="row-title">
          <Link to={paths.image({ repository, digest }, { tab: 'vulnerabilities' })}>
            <RepositoryName name={repository} />@{shortDigest(digest)}
          </Link>
        </div>
        {warning && <p class="warn">{sentence(warning)}</p>}
        <div class="row-meta">
          <span>{tags.join(', ') || 'no tag'}</span>
          {scan.Count > 0 && <ScanBadges scan={scan} />}
        </div>
      </div>
      <div class="row-side">{fixable > 0 && <span>{numberText(fixable)} with a fix</span>}</div>
    </li>
  );
}

export function OverviewPage() {
  const overview = useQuery(['overview'], fetchOverview);
  const paging = usePaging(pageSize);
  useTitle('Vulnerabilities');
  return (
    <>
      <div class="page-head">
        <span class="emblem">
          <Icon name="shield" />
        </span>
        <div>
          <h1>Vulnerabilities</h1>
          <p class="subtitle">The images that you may read, by their worst finding. Each platform counts as one.</p>
        </div>
      </div>
      <Async query={overview}>
        {(found) =>
          found ? (
            <>
              <dl class="tiles">
                {severities.map((severity) => (
                  <Tile key={severity} name={severityNames[severity]}>
                    {numberText(found.totals[severity])}
                  </Tile>
                ))}
                <Tile name="Not judged" tone={found.totals.unjudged > 0 ? 'warn' : ''}>
                  {numberText(found.totals.unjudged)}
                </Tile>
                <Tile name="None found">{numberText(found.totals.clean)}</Tile>
              </dl>
              {found.truncated && (
                <Notice tone="warn">The list has the worst {found.images.length} images. The totals cover all.</Notice>
              )}
              <Card title="Images that need attention">
                {found.images.length === 0 && <EmptyState icon="check" title="There are none" />}
                <ul class="rows">
                  {found.images.slice(paging.range.offset, paging.range.offset + pageSize).map((image) => (
                    <Row key={image.repository + image.digest} image={image} />
                  ))}
                </ul>
                <Pagination paging={paging} total={found.images.length} />
              </Card>
            </>
          ) : (
            <EmptyState icon="shield" title="This registry does not scan images">
              <p>
                Add the section <code>extensions.search.cve</code> to the configuration.
              </p>
            </EmptyState>
          )
        }
      </Async>
    </>
  );
}
