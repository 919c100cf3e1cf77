// The vulnerable images that the viewer may read, by namespace and repository. The filters are part of the address.
import { useEffect, useRef, useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { fetchAllFindings, fetchFindings, type FindingFilter, type Findings } from '../../api/vulnerabilities';
import { Card, Tile } from '../../components/display';
import { Icon } from '../../components/Icon';
import { FilterField } from '../../components/navigation';
import { Pagination, useResizablePaging } from '../../components/Pagination';
import { Async, EmptyState, ErrorNotice, Notice } from '../../components/states';
import { download } from '../../lib/download';
import { counted, numberText } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { useAction, useQuery } from '../../lib/query';
import { changedQuery, updateQuery, useLocation } from '../../lib/router';
import { imagesToCsv, imagesToJson } from '../../model/findings';
import { severities, severityNames } from '../../model/vulnerabilities';
import { GroupTable, ImageRows } from './FindingTables';

/** The conditions that belong to the page, which the viewer cannot remove. */
type Scope = Partial<Pick<FindingFilter, 'namespace' | 'id'>>;

const groupings = { namespace: 'By namespace', repository: 'By repository', image: 'By image' };
const formats = {
  CSV: { type: 'text/csv', write: imagesToCsv },
  JSON: { type: 'application/json', write: imagesToJson },
};

function useFilter(scope: Scope): FindingFilter {
  const { query } = useLocation();
  const given = (name: string) => query.get(name)?.trim() ?? '';
  return {
    namespace: given('namespace'),
    repository: given('repository'),
    text: useDebounced(given('q')),
    severity: severities.find((severity) => !scope.id && severity === given('severity')) ?? '',
    id: useDebounced(given('id')),
    ...scope,
  };
}

function Totals({ found, scope }: { found: Findings; scope: Scope }) {
  const { totals, namespaces, repositories, affected, unchecked } = found;
  const figures = scope.id
    ? { Namespaces: namespaces, Repositories: repositories, 'Affected images': affected, Unchecked: unchecked }
    : {
        ...Object.fromEntries(severities.map((severity) => [severityNames[severity], totals[severity]])),
        'No full scan': totals.unjudged,
        'None found': totals.clean,
      };
  return (
    <dl class="tiles finding-totals">
      {Object.entries(figures).map(([name, count]) => (
        <Tile key={name} name={name} tone={count > 0 && ['No full scan', 'Unchecked'].includes(name) ? 'warn' : ''}>
          {numberText(count)}
        </Tile>
      ))}
    </dl>
  );
}

function Toolbar({ filter, scope, by }: { filter: FindingFilter; scope: Scope; by: Findings['by'] }) {
  const { query } = useLocation();
  const change = (name: string) => (event: { currentTarget: { value: string } }) =>
    updateQuery({ [name]: event.currentTarget.value, page: undefined });
  const narrowed = (['namespace', 'repository'] as const).filter((name) => filter[name] && !(name in scope));
  return (
    <div class="toolbar finding-filters">
      <FilterField label={scope.namespace ? 'Filter repositories' : 'Filter namespaces and repositories'} />
      {!scope.id && (
        <>
          <input
            type="search"
            aria-label="Identifier of a vulnerability"
            placeholder="CVE or other identifier"
            maxLength={256}
            spellcheck={false}
            value={query.get('id') ?? ''}
            onInput={change('id')}
          />
          <select aria-label="Severity" value={filter.severity} onChange={change('severity')}>
            <option value="">Any severity</option>
            {severities.slice(0, -1).map((severity, i) => (
              <option key={severity} value={severity}>
                {severityNames[severity] + (i > 0 ? ' or worse' : '')}
              </option>
            ))}
          </select>
        </>
      )}
      <select aria-label="Group" value={by} onChange={change('by')}>
        {Object.entries(groupings)
          .filter(([key]) => key !== 'namespace' || !scope.namespace)
          .map(([key, label]) => (
            <option key={key} value={key}>
              {label}
            </option>
          ))}
      </select>
      {narrowed.length > 0 && (
        <div class="actions">
          {narrowed.map((name) => (
            <Link key={name} class="button" to={changedQuery({ [name]: undefined, by: undefined, page: undefined })}>
              <span class="visually-hidden">Remove the filter</span>
              <span class="quiet">{name}</span> {filter[name]} <span aria-hidden="true">×</span>
            </Link>
          ))}
        </div>
      )}
    </div>
  );
}

/** Saves all images that match, not only those on the page. It saves nothing if a request fails. */
function useExport(filter: FindingFilter) {
  const [loaded, setLoaded] = useState(0);
  const running = useRef<AbortController>();
  useEffect(() => () => running.current?.abort(), []);
  const action = useAction(async (format: keyof typeof formats) => {
    setLoaded(0);
    running.current = new AbortController();
    const images = await fetchAllFindings(filter, setLoaded, running.current.signal);
    const name = [filter.repository || filter.namespace, filter.id, 'vulnerable-images'].filter(Boolean).join('-');
    const { type, write } = formats[format];
    download(`${name.replaceAll('/', '-')}.${format.toLowerCase()}`, type, write(images));
  });
  return { ...action, loaded };
}

function FindingCard({ found, filter, scope }: { found: Findings; filter: FindingFilter; scope: Scope }) {
  const paging = useResizablePaging();
  const saving = useExport(filter);
  const Rows = found.by === 'image' ? ImageRows : GroupTable;
  const where = found.affected > 0 ? ` in ${counted(found.repositories, 'repository', 'repositories')}` : '';
  const buttons = (
    <div class="actions">
      <span class="quiet" role="status">
        {saving.busy && `${counted(saving.loaded, 'image')} loaded`}
      </span>
      {(['CSV', 'JSON'] as const).map((format) => (
        <button key={format} class="button" aria-disabled={saving.busy} onClick={() => saving.run(format)}>
          <Icon name="download" /> Export {format}
        </button>
      ))}
    </div>
  );
  return (
    <>
      <ErrorNotice error={saving.error} />
      <Card title={counted(found.affected, 'affected image') + where} aside={found.rows > 0 && buttons}>
        <Toolbar filter={filter} scope={scope} by={found.by} />
        {found.rows > 0 ? (
          <Rows found={found} id={filter.id} />
        ) : (
          <EmptyState icon="search" title="No scan has found such an image">
            {filter.id && <p>Check the identifier. A scan finds only what its database knows.</p>}
          </EmptyState>
        )}
        <Pagination paging={paging} total={found.rows} />
        {found.unchecked > 0 && (
          <p class="card-note">
            {counted(found.unchecked, 'unchecked image')} may be affected too, but{' '}
            {found.unchecked === 1 ? 'lacks' : 'lack'} a full scan.
          </p>
        )}
      </Card>
    </>
  );
}

export function FindingList({ scope = {} }: { scope?: Scope }) {
  const filter = useFilter(scope);
  const wanted = useLocation().query.get('by');
  const page = { ...useResizablePaging().range, by: Object.keys(groupings).find((key) => key === wanted) };
  const query = useQuery(['findings', filter, page], (signal) => fetchFindings(filter, page, signal), {
    keepPrevious: true,
  });
  return (
    <Async query={query}>
      {(found) =>
        found ? (
          <>
            {found.indexBehind && (
              <Notice tone="warn">
                The search index of this node is behind, so images may be missing here.{' '}
                <button class="text-button" onClick={query.reload}>
                  Load again
                </button>
              </Notice>
            )}
            <Totals found={found} scope={scope} />
            <FindingCard found={found} filter={filter} scope={scope} />
          </>
        ) : (
          <EmptyState icon="shield" title="This registry does not scan images">
            <p>
              An administrator can add the section <code>extensions.search.cve</code> to the configuration.
            </p>
          </EmptyState>
        )
      }
    </Async>
  );
}
