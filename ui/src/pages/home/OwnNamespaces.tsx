// The namespaces in which the user is a member.
import { Link } from 'wouter-preact';
import { fetchNamespaces, fetchRobots, type NamespaceSummary, type Robot } from '../../api/namespaces';
import { maxFigures } from '../../api/search';
import { Bar, Card, Time } from '../../components/display';
import { Icon } from '../../components/Icon';
import { Amount, toneOf } from '../../components/Space';
import { Async } from '../../components/states';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { useViewer } from '../../lib/viewer';

/** Returns the first `maxFigures` of them, which is as many as one search can cover. */
export function useOwnNamespaces() {
  const hasAccount = useViewer().caller?.privileges.account;
  return useQuery(['own namespaces', hasAccount], async (signal) => {
    const page = hasAccount ? await fetchNamespaces({ own: 'true', n: maxFigures }, signal) : undefined;
    const namespaces = page?.namespaces.filter(({ deletedAt }) => !deletedAt) ?? [];
    return { ...page, namespaces, hasMore: Boolean(page?.next) };
  });
}

/** Returns the robots that expire soon by their namespaces, the earliest first. */
async function fetchExpiring(namespaces: string[], signal: AbortSignal) {
  const found = new Map<string, Robot[]>();
  for (const name of namespaces) {
    const robots = (await fetchRobots(name, signal)).filter(({ expiresSoon }) => expiresSoon);
    found.set(
      name,
      robots.sort((a, b) => Date.parse(a.expiresAt!) - Date.parse(b.expiresAt!)),
    );
  }
  return found;
}

function Team({ namespace, expiring: [first, ...others] }: { namespace: NamespaceSummary; expiring: Robot[] }) {
  const { name, memberRole, space } = namespace;
  const used = space ? space.bytes.tagged + space.bytes.untagged : 0;
  const limit = space?.limits.quota?.limit;
  return (
    <li>
      <div class="row-title">
        <Link to={paths.namespace(name)}>{name}</Link>
        <span class="badge">{memberRole}</span>
      </div>
      <p class="quiet">
        <Amount used={used} limit={limit} />
        {!limit && ', no quota'}
      </p>
      {limit ? <Bar part={Math.min(used / limit, 1)} tone={toneOf(used / limit)} /> : null}
      {first && (
        <Link class="expiring warn" to={paths.namespace(name, 'robots')}>
          <Icon name="robot" />
          <span>
            The robot {first.name} expires <Time time={first.expiresAt} />
            {others.length > 0 && `, and ${others.length} more soon`}
          </span>
        </Link>
      )}
    </li>
  );
}

export function OwnNamespaces({ query }: { query: ReturnType<typeof useOwnNamespaces> }) {
  // Other members may not list the robots.
  const owned = query.data?.namespaces.filter(({ role }) => role === 'owner').map(({ name }) => name) ?? [];
  const expiring = useQuery(['expiring robots', owned], (signal) => fetchExpiring(owned, signal));
  if (!query.error && !query.data?.namespaces.length) return null;
  return (
    <Card title="Your namespaces" aside={<Link to={paths.namespaces}>All namespaces</Link>}>
      <Async query={query}>
        {({ namespaces }) => (
          <ul class="teams">
            {namespaces.map((one) => (
              <Team key={one.name} namespace={one} expiring={expiring.data?.get(one.name) ?? []} />
            ))}
          </ul>
        )}
      </Async>
      {query.data?.hasMore && <p class="card-note">These are only your first {maxFigures} namespaces by name.</p>}
      {expiring.error && <p class="card-note">The expiry of the robots could not be checked.</p>}
    </Card>
  );
}
