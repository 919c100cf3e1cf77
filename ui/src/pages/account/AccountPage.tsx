import { useState } from 'preact/hooks';
import { Redirect } from 'wouter-preact';
import { collections, fetchListing } from '../../api/accounts';
import { offersLogin } from '../../api/login';
import { Card } from '../../components/display';
import { Icon } from '../../components/Icon';
import { Tabs } from '../../components/navigation';
import { Async, EmptyState } from '../../components/states';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { useViewer } from '../../lib/viewer';
import { OwnPassword } from '../users/OwnPassword';
import { KeyTable } from './KeyTable';
import { NewKeyDialog } from './NewKeyDialog';
import { SessionTable } from './SessionTable';

const useListing = (collection: string) => useQuery([collection], (signal) => fetchListing(collection, {}, signal));

function OwnKeys() {
  const listing = useListing(collections.ownKeys);
  const [creating, setCreating] = useState(false);
  return (
    <Card
      title="API keys"
      aside={
        <button class="button primary" onClick={() => setCreating(true)}>
          <Icon name="plus" /> New key
        </button>
      }
    >
      <Async query={listing}>
        {({ apiKeys }) => <KeyTable keys={apiKeys ?? []} collection={collections.ownKeys} />}
      </Async>
      {creating && <NewKeyDialog onClose={() => setCreating(false)} />}
    </Card>
  );
}

function OwnSessions() {
  const listing = useListing(collections.ownSessions);
  return (
    <Card title="Browser sessions">
      <Async query={listing}>
        {({ sessions }) => <SessionTable sessions={sessions ?? []} collection={collections.ownSessions} />}
      </Async>
    </Card>
  );
}

export function AccountPage({ section }: { section: string }) {
  const { caller, server } = useViewer();
  const tabs = [
    { label: 'API keys', to: paths.apiKeys, offered: server.apiKeys, Content: OwnKeys },
    { label: 'Sessions', to: paths.sessions, offered: true, Content: OwnSessions },
    { label: 'Password', to: paths.password, offered: caller?.localUser, Content: OwnPassword },
  ].filter((tab) => tab.offered);
  const shown = tabs.find((tab) => tab.to === `/user/${section}`) ?? tabs[0]!;
  useTitle(shown.label);
  if (caller?.method === 'anonymous' && offersLogin(server.login))
    return <Redirect to={paths.login(`/user/${section}`)} replace />;
  if (!caller?.privileges.account)
    return <EmptyState icon="lock" title="You have no account on this registry" heading="h1" />;
  return (
    <>
      <div class="page-head">
        <div>
          <h1>{caller.user}</h1>
          <p class="subtitle">
            {caller.groups.length ? `Member of ${caller.groups.join(', ')}` : 'Not a member of any group'}
          </p>
        </div>
      </div>
      {tabs.length > 1 && <Tabs label="Account" tabs={tabs.map((tab) => ({ ...tab, current: tab === shown }))} />}
      <shown.Content />
    </>
  );
}
