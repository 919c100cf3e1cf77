import { Link } from 'wouter-preact';
import {
  describeRepository,
  fetchDescription,
  fetchRepositories,
  type DescribedRepository,
} from '../../api/namespaces';
import { searchNamespace, type RepositoryFigures, type SortOrder } from '../../api/search';
import { CacheBadge } from '../../components/CacheBadge';
import { useDialog } from '../../components/Dialog';
import { Card, RepositoryName, Table, Time } from '../../components/display';
import { Field, FormDialog, textIn } from '../../components/Form';
import { Pulls } from '../../components/lists';
import { CursorPagination, FilterField, SortSelect } from '../../components/navigation';
import { Pagination, usePaging } from '../../components/Pagination';
import { ScanBadges, showsScan } from '../../components/Severity';
import { SignatureBadge } from '../../components/SignatureBadge';
import { Async, EmptyState, Notice } from '../../components/states';
import { toast } from '../../components/Toasts';
import { counted, numberText, partsOfDescription, sentence, sizeText } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import type { SectionProps } from './parts';

const pageSize = 25;

const orders = {
  name: { label: 'Name', sortBy: 'ALPHABETIC_ASC' },
  pushed: { label: 'Recently pushed', sortBy: 'PUSH_TIME' },
  pulled: { label: 'Recently pulled', sortBy: 'PULL_TIME' },
  pulls: { label: 'Most pulled', sortBy: 'DOWNLOADS' },
  size: { label: 'Largest', sortBy: 'SIZE' },
} satisfies Record<string, { label: string; sortBy: SortOrder }>;

type Row = Pick<RepositoryFigures, 'Name' | 'Description'> | RepositoryFigures;

function DescribeDialog({ repository, onClose }: { repository: DescribedRepository; onClose: () => void }) {
  async function action(fields: FormData) {
    await describeRepository(repository, textIn(fields, 'description'));
    return `Saved the description of ${repository.name}.`;
  }
  return (
    <FormDialog title={`Description of ${repository.name}`} verb="Save" action={action} onClose={onClose}>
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

type Newest = RepositoryFigures['NewestImage'] | undefined;

const newestOf = (repository: Row): Newest => ('Size' in repository ? repository.NewestImage : undefined);

function NewestScan({ repository, image }: { repository: string; image: Newest }) {
  if (!image || !showsScan(image)) return <span class="quiet">–</span>;
  return (
    <Link to={paths.image({ repository, tag: image.Tag }, { tab: 'vulnerabilities' })}>
      <ScanBadges scan={image.Vulnerabilities} limit={1} />
    </Link>
  );
}

function NewestSignature({ image }: { image: Newest }) {
  if (image?.SignatureInfo?.length) return <SignatureBadge signatures={image.SignatureInfo} />;
  return <span class="quiet">{image ? 'none' : '–'}</span>;
}

function RepositoryTable({ repositories, namespace }: SectionProps & { repositories: Row[] }) {
  const mayDescribe = namespace.may.describe;
  const withScans = repositories.map(newestOf).some((image) => image && showsScan(image));
  const [dialog, open] = useDialog();
  // The search does not have the version of a description, which protects it from a concurrent change.
  const describe = (name: string) =>
    fetchDescription(name).then(
      (repository) => (repository ? open(DescribeDialog, { repository }) : toast(`${name} no longer exists.`)),
      (error) => toast(sentence(error.message)),
    );
  function row(repository: Row) {
    const { Name, Description } = repository;
    const figures = 'Size' in repository ? repository : undefined;
    const newest = newestOf(repository);
    const verb = Description ? 'Edit description' : 'Add description';
    return (
      <tr key={Name}>
        <th scope="row">
          <Link to={paths.repository(Name)}>
            <RepositoryName name={Name} />
          </Link>{' '}
          <CacheBadge upstream={figures?.CacheOf} />
          <span class="detail">{partsOfDescription(Description).summary}</span>
          {mayDescribe && (
            <button
              type="button"
              class="text-button detail"
              aria-label={`${verb} of ${Name}`}
              onClick={() => describe(Name)}
            >
              {verb}
            </button>
          )}
          <div class="narrow-only newest-state">
            {newest && showsScan(newest) && <NewestScan repository={Name} image={newest} />}
            <SignatureBadge signatures={newest?.SignatureInfo ?? null} />
          </div>
        </th>
        {withScans && (
          <td class="wide-only newest-scan">
            <NewestScan repository={Name} image={newest} />
          </td>
        )}
        <td class="wide-only">
          <NewestSignature image={newest} />
        </td>
        <td class="number wide-only">{figures ? numberText(figures.TagCount) : '–'}</td>
        <td class="number">
          {figures ? sizeText(figures.Size) : '–'}
          {figures && Number(figures.UntaggedSize) > 0 && (
            <span class="detail untagged-size">
              <span>+ {sizeText(figures.UntaggedSize)}</span> untagged
            </span>
          )}
        </td>
        <td class="number wide-only">{figures ? <Pulls of={figures} /> : '–'}</td>
        <td class="number quiet wide-only">
          <Time time={figures?.LastPushTimestamp} />
        </td>
      </tr>
    );
  }
  return (
    <>
      <Table label="Table of repositories">
        <thead>
          <tr>
            <th scope="col">Repository</th>
            {withScans && (
              <th scope="col" class="wide-only">
                Vulnerabilities
              </th>
            )}
            <th scope="col" class="wide-only">
              Signature
            </th>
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
              Pushed
            </th>
          </tr>
        </thead>
        <tbody>{repositories.map(row)}</tbody>
      </Table>
      {repositories.some(newestOf) && (
        <p class="card-note">
          {withScans ? 'Vulnerabilities and signatures' : 'Signatures'} are those of the newest image.
        </p>
      )}
      {dialog}
    </>
  );
}

/** Lists the names without the search, which fails while it builds its index. */
function PlainList({ namespace, error }: SectionProps & { error: Error }) {
  const { name } = namespace;
  const page = useLocation().query.get('page') ?? '';
  const last = page.startsWith(name) ? page : '';
  const listing = useQuery(['repositories', name, last], (signal) =>
    fetchRepositories(name, { last, n: pageSize }, signal),
  );
  return (
    <Async query={listing}>
      {({ repositories, next }) => (
        <>
          <div class="card-body">
            <Notice tone="warn">Sizes, sorting and the filter need the search. {sentence(error.message)}</Notice>
          </div>
          <RepositoryTable
            repositories={repositories.map((one) => ({ Name: one.name, Description: one.description }))}
            namespace={namespace}
          />
          <CursorPagination current={last} next={next} />
        </>
      )}
    </Async>
  );
}

export function Repositories({ namespace }: SectionProps) {
  const { query } = useLocation();
  // With a colon, the search would look for tags.
  const text = useDebounced(query.get('q')?.split(':')[0]!.trim() ?? '');
  const order = chosen(query.get('sort'), orders);
  const paging = usePaging(pageSize);
  const page = { ...paging.range, sortBy: orders[order].sortBy };
  const found = useQuery(
    ['repositories of', namespace.name, text, page],
    (signal) => searchNamespace(namespace.name, text, page, signal),
    { keepPrevious: true },
  );
  const count = found.data && <span class="quiet">{counted(found.data.total, 'repository', 'repositories')}</span>;
  return (
    <Card title="Repositories" aside={count}>
      <div class="toolbar">
        <FilterField label="Filter repositories" />
        <SortSelect orders={orders} value={order} />
      </div>
      {found.error ? (
        <PlainList namespace={namespace} error={found.error} />
      ) : (
        <Async query={found}>
          {({ items, total }) =>
            total > 0 ? (
              <>
                <RepositoryTable repositories={items} namespace={namespace} />
                <Pagination paging={paging} total={total} />
              </>
            ) : text ? (
              <EmptyState icon="search" title="No repository matches" />
            ) : (
              <EmptyState icon="image" title="There are no repositories">
                <p>The first push to a name creates its repository.</p>
              </EmptyState>
            )
          }
        </Async>
      )}
    </Card>
  );
}
