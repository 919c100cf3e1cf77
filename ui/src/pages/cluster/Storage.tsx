import { Link } from 'wouter-preact';
import { search, type RepositorySummary } from '../../api/search';
import { Bar, RepositoryName, Table, Tile, Time } from '../../components/display';
import { IndexNotice, useCatalog } from '../../components/IndexNotice';
import { Pagination, usePaging } from '../../components/Pagination';
import { Async, EmptyState } from '../../components/states';
import { numberText, sizeText } from '../../lib/format';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { SectionHead } from './SectionHead';

const pageSize = 25;

function UsageTable({ repositories }: { repositories: RepositorySummary[] }) {
  const largest = Math.max(...repositories.map(({ Size }) => Number(Size)));
  return (
    <Table label="Table of storage use">
      <thead>
        <tr>
          <th scope="col">Repository</th>
          <td class="wide-only" />
          <th scope="col" class="number">
            Size
          </th>
          <th scope="col" class="number">
            Tags
          </th>
          <th scope="col" class="number wide-only">
            Pulls
          </th>
          <th scope="col" class="number wide-only">
            Updated
          </th>
        </tr>
      </thead>
      <tbody>
        {repositories.map(({ Name, Size, TagCount, DownloadCount, LastUpdated }) => (
          <tr key={Name}>
            <th scope="row">
              <Link to={paths.repository(Name)}>
                <RepositoryName name={Name} />
              </Link>
            </th>
            <td class="bar-cell wide-only">
              <Bar part={Number(Size) / largest} />
            </td>
            <td class="number">{sizeText(Size)}</td>
            <td class="number">{numberText(TagCount)}</td>
            <td class="number wide-only">{numberText(DownloadCount)}</td>
            <td class="number quiet wide-only">
              <Time time={LastUpdated} />
            </td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

export function Storage() {
  const catalog = useCatalog().data;
  const paging = usePaging(pageSize);
  const page = { ...paging.range, sortBy: 'SIZE' } as const;
  const usage = useQuery(['storage', page], (signal) => search('', {}, page, signal), { keepPrevious: true });
  return (
    <>
      <SectionHead
        title="Storage"
        subtitle="The tagged content of the repositories that you may read, largest first."
      />
      <IndexNotice catalog={catalog} />
      {catalog && (
        <dl class="tiles">
          <Tile name="Sum of all repositories" detail="A layer that several share is stored once, but counts for each.">
            {sizeText(catalog.Size)}
          </Tile>
          <Tile name="Repositories">{numberText(catalog.RepoCount)}</Tile>
          <Tile name="Tags">{numberText(catalog.TagCount)}</Tile>
        </dl>
      )}
      <div class="card" aria-busy={usage.loading}>
        <Async query={usage}>
          {({ repositories, total }) =>
            total === 0 ? (
              <EmptyState icon="image" title="There are no repositories" />
            ) : (
              <>
                <UsageTable repositories={repositories} />
                <Pagination paging={paging} total={total} />
              </>
            )
          }
        </Async>
      </div>
    </>
  );
}
