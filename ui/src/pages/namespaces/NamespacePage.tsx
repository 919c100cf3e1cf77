import type { FunctionComponent } from 'preact';
import { hasStatus } from '../../api/http';
import { fetchNamespace, type Namespace } from '../../api/namespaces';
import { Icon } from '../../components/Icon';
import { Tabs } from '../../components/navigation';
import { Async, EmptyState, Notice } from '../../components/states';
import { VisibilityBadge } from '../../components/VisibilityBadge';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { NamespaceActivity } from '../history/ActivityLog';
import { NotFoundPage } from '../NotFoundPage';
import { FindingList } from '../vulnerabilities/FindingList';
import { DeletedNamespace } from './DeletedNamespace';
import { Members } from './Members';
import { Overview } from './Overview';
import type { SectionProps } from './parts';
import { Retention } from './Retention';
import { ExpiringRobots, Robots } from './Robots';
import { Rules } from './Rules';
import { Settings } from './Settings';

interface Section {
  path: string;
  label: string;
  View: FunctionComponent<SectionProps>;
  isShown: (namespace: Namespace) => boolean;
  /** What `hansa apply` does with the changes that are made on this tab. */
  whenApplied?: string;
}

const toMembers = ({ members }: Namespace) => members !== undefined;
const toOwners = ({ may }: Namespace) => may.manage;

const Activity = ({ namespace }: SectionProps) => (
  <NamespaceActivity namespace={namespace.name} mayRestore={namespace.may.push} />
);

const Vulnerabilities = ({ namespace: { name } }: SectionProps) => (
  <>
    <p class="quiet">The images of this namespace by their worst finding. Each platform counts as one.</p>
    <FindingList key={name} scope={{ namespace: name }} />
  </>
);

const undone = 'undoes the changes that you make here';

const sections: Section[] = [
  { path: '', label: 'Overview', View: Overview, isShown: () => true },
  { path: 'vulnerabilities', label: 'Vulnerabilities', View: Vulnerabilities, isShown: toMembers },
  { path: 'members', label: 'Members', View: Members, isShown: toMembers, whenApplied: undone },
  {
    path: 'robots',
    label: 'Robots',
    View: Robots,
    isShown: toOwners,
    whenApplied: 'resets the robots that the file lists, and may delete the others',
  },
  { path: 'retention', label: 'Retention', View: Retention, isShown: toMembers, whenApplied: undone },
  { path: 'rules', label: 'Rules', View: Rules, isShown: toMembers, whenApplied: undone },
  { path: 'activity', label: 'Activity', View: Activity, isShown: toMembers },
  { path: 'settings', label: 'Settings', View: Settings, isShown: toOwners, whenApplied: undone },
];

function NamespaceView({ namespace, section }: SectionProps & { section: Section }) {
  const { name, description, visibility, deletedAt, role, managedBy } = namespace;
  const tabs = sections
    .filter(({ isShown }) => isShown(namespace))
    .map(({ path, label }) => ({ label, to: paths.namespace(name, path), current: path === section.path }));
  useTitle(section.path ? `${section.label} of ${name}` : name);
  return (
    <>
      <div class="page-head">
        <span class="emblem image">
          <Icon name="team" />
        </span>
        <div>
          <h1>{name}</h1>
          {description && <p class="subtitle">{description}</p>}
        </div>
        <div class="actions">
          <VisibilityBadge visibility={visibility} deletedAt={deletedAt} />
          {managedBy && <span class="badge">managed by a file</span>}
          {role !== 'none' && <span class="badge">your role: {role}</span>}
        </div>
      </div>
      {!deletedAt && toOwners(namespace) && <ExpiringRobots namespace={namespace} />}
      {!deletedAt && tabs.length > 1 && <Tabs label="Namespace" tabs={tabs} />}
      {!deletedAt && managedBy && section.whenApplied && toOwners(namespace) && (
        <Notice tone="warn">
          A file manages this namespace: <code class="managed-by">{managedBy}</code>. Change it there, because the next{' '}
          <code>hansa apply</code> {section.whenApplied}.
        </Notice>
      )}
      {deletedAt ? (
        <DeletedNamespace namespace={namespace} />
      ) : section.isShown(namespace) ? (
        <section.View namespace={namespace} />
      ) : (
        <EmptyState icon="lock" title="You may not see this">
          <p>An owner of the namespace can give you the role that it needs.</p>
        </EmptyState>
      )}
    </>
  );
}

export function NamespacePage({ name, section }: { name: string; section: string }) {
  const query = useQuery(['namespace', name], (signal) => fetchNamespace(name, signal));
  const found = sections.find(({ path }) => path === section);
  if (!found) return <NotFoundPage />;
  if (hasStatus(query.error, 404)) return <NotFoundPage name={name} />;
  return <Async query={query}>{(namespace) => <NamespaceView namespace={namespace} section={found} />}</Async>;
}
