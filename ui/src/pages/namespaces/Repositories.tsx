import { Link } from 'wouter-preact';
import { describeRepository, fetchRepositories, namespaceOf, type DescribedRepository } from '../../api/namespaces';
import { fetchFigures, maxFigures, search } from '../../api/search';
import { useDialog } from '../../components/Dialog';
import { Card, RepositoryName, Table, Time } from '../../components/display';
import { Field, FormDialog, textIn } from '../../components/Form';
import { ResultList } from '../../components/lists';
import { CursorPagination, FilterField } from '../../components/navigation';
import { Async, EmptyState } from '../../components/states';
import { numberText, partsOfDescription, sizeText } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { useLocation } from '../../lib/router';
import { RowButton, type SectionProps } from './parts';

const pageSize = maxFigures;

function DescribeDialog({ repository, onClose }: { repository: DescribedRepository; onClose: () => void }) {
  async function action(fields: FormData) {
    await describeRepository(repository, textIn(fields, 'description'));
    return `Saved the description of ${repository.name}.`;
  }
  return (
    <FormDialog title={`Describe ${repository.name}`} verb="Save" action={action} onClose={onClose}>
      <Field
        name="description"
        label="Description"
        hint="A line of plain text, and then Markdown if you like. Everyone who may pull sees it."
      >
        <textarea rows={4} defaultValue={repository.description} />
      </Field>
    </FormDialog>
  );
}

function RepositoryTable({ repositories, mayDescribe }: { repositories: DescribedRepository[]; mayDescribe: boolean }) {
  const names = repositories.map(({ name }) => name);
  // The table is of use without the figures, for example while the search builds its index.
  const allFigures = useQuery(['figures', names], (signal) => fetchFigures(names, signal)).data;
  const [dialog, open] = useDialog();
  function row(repository: DescribedRepository) {
    const figures = allFigures?.get(repository.name);
    return (
      <tr key={repository.name}>
        <th scope="row">
          <Link to={paths.repository(repository.name)}>
            <RepositoryName name={repository.name} />
          </Link>
          <span class="detail">{partsOfDescription(repository.description).summary}</span>
        </th>
        <td class="number wide-only">{figures ? numberText(figures.TagCount) : '–'}</td>
        <td class="number">{figures ? sizeText(figures.Size) : '–'}</td>
        <td class="number wide-only">{figures ? numberText(figures.DownloadCount) : '–'}</td>
        <td class="number quiet wide-only">
          <Time time={figures?.LastUpdated} />
        </td>
        {mayDescribe && (
          <td class="control">
            <RowButton verb="Describe" object={repository.name} onClick={() => open(DescribeDialog, { repository })} />
          </td>
        )}
      </tr>
    );
  }
  return (
    <>
      <Table label="Table of repositories">
        <thead>
          <tr>
            <th scope="col">Repository</th>
            <th scope="col" class="number wide-only">
              Tags
            </th>
            <th scope="col" class="number">
              Size
            </th>
            <th scope="col" class="number wide-only">
              Pulls
            </th>
            <th scope="col" class="number wide-only">
              Updated
            </th>
            {mayDescribe && <td />}
          </tr>
        </thead>
        <tbody>{repositories.map(row)}</tbody>
      </Table>
      {dialog}
    </>
  );
}

function AllRepositories({ namespace: { name, may } }: SectionProps) {
  const last = useLocation().query.get('page') ?? '';
  const listing = useQuery(['repositories', name, last], (signal) =>
    fetchRepositories(name, { last, n: pageSize }, signal),
  );
  return (
    <Async query={listing}>
      {({ repositories, next }) => (
        <>
          {repositories.length > 0 ? (
            <RepositoryTable repositories={repositories} mayDescribe={may.describe} />
          ) : (
            <EmptyState icon="image" title="There are no repositories">
              <p>The first push to a name creates its repository.</p>
            </EmptyState>
          )}
          <CursorPagination current={last} next={next} />
        </>
      )}
    </Async>
  );
}

function Matches({ prefix }: { prefix: string }) {
  const found = useQuery(
    ['matches', prefix],
    (signal) => search(prefix, {}, { limit: pageSize, sortBy: 'RELEVANCE' }, signal),
    { keepPrevious: true },
  );
  return (
    <Async query={found}>
      {({ repositories, total }) => {
        const own = repositories.filter(({ Name }) => namespaceOf(Name) === namespaceOf(prefix));
        if (own.length === 0 && total <= pageSize)
          return <EmptyState icon="search" title="No repository with tags matches" />;
        return (
          <>
            <ResultList repositories={own} />
            {total > pageSize && (
              <p class="card-note">
                <Link to={paths.explore({ q: prefix })}>Show all matches</Link>
              </p>
            )}
          </>
        );
      }}
    </Async>
  );
}

export function Repositories({ namespace }: SectionProps) {
  const text = useDebounced(useLocation().query.get('q')?.trim() ?? '');
  const start = `${namespace.name}/`;
  return (
    <Card title="Repositories">
      <div class="toolbar">
        <FilterField label="Filter repositories" placeholder="Filter by the start of the name" />
      </div>
      {text ? (
        <Matches prefix={text.startsWith(start) ? text : start + text} />
      ) : (
        <AllRepositories namespace={namespace} />
      )}
    </Card>
  );
}
