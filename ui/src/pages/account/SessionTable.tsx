import type { Session } from '../../api/accounts';
import { Table, Time } from '../../components/display';
import { EmptyState } from '../../components/states';
import { RevokeButton } from './RevokeButton';

// Browsers also name those that they descend from, so the order matters.
const browsers = { 'Edg/': 'Edge', 'Firefox/': 'Firefox', 'Chrome/': 'Chrome', 'Safari/': 'Safari' };
const systems = {
  Android: 'Android',
  iPhone: 'iOS',
  iPad: 'iOS',
  Windows: 'Windows',
  'Mac OS': 'macOS',
  Linux: 'Linux',
};

function clientName(userAgent: string): string {
  const find = (names: Record<string, string>) => Object.entries(names).find(([mark]) => userAgent.includes(mark))?.[1];
  return [find(browsers), find(systems)].filter(Boolean).join(' on ') || userAgent || 'Unknown client';
}

const originName = (origin: string) =>
  ({ htpasswd: 'Password', local: 'Password', ldap: 'LDAP' })[origin] ?? origin.replace('openid:', 'Provider ');

export function SessionTable({
  sessions,
  collection,
  showsUsers,
}: {
  sessions: Session[];
  collection: string;
  showsUsers?: boolean;
}) {
  if (sessions.length === 0) return <EmptyState icon="user" title="There are no sessions" />;
  return (
    <Table label="Table of sessions">
      <thead>
        <tr>
          {showsUsers && <th scope="col">User</th>}
          <th scope="col">Client</th>
          <th scope="col">Login</th>
          <th scope="col">Started</th>
          <th scope="col">Ends</th>
          <td />
        </tr>
      </thead>
      <tbody>
        {sessions.map((session) => (
          <tr key={session.id}>
            {showsUsers && <td>{session.user}</td>}
            <th scope="row" title={session.userAgent}>
              {clientName(session.userAgent)} {session.current && <span class="badge">this browser</span>}
              <span class="detail">{session.address}</span>
            </th>
            <td>{originName(session.origin)}</td>
            <td>
              <Time time={session.createdAt} />
            </td>
            <td>
              <Time time={session.expiresAt} />
            </td>
            <td class="control">
              <RevokeButton
                collection={collection}
                id={session.id}
                what={`the session of ${session.user}`}
                consequence={
                  session.current
                    ? 'You will be logged out.'
                    : `${clientName(session.userAgent)} will be logged out at once.`
                }
              />
            </td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
