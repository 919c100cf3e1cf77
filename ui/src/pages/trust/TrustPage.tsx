import { useState } from 'preact/hooks';
import { fetchTrust } from '../../api/trust';
import { Icon } from '../../components/Icon';
import { Async, EmptyState } from '../../components/states';
import { useTitle } from '../../lib/hooks';
import { useQuery } from '../../lib/query';
import { AddKeyDialog } from './AddKeyDialog';
import { TrustedKeyTable } from './TrustedKeyTable';

export function TrustPage() {
  const trust = useQuery(['trust'], fetchTrust);
  const [adding, setAdding] = useState(false);
  const stores = trust.data?.stores ?? [];
  useTitle('Trusted keys');
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Trusted keys</h1>
          <p class="subtitle">
            The keys and certificates that verify signatures. A change holds on every node at once.
          </p>
        </div>
        {stores.length > 0 && (
          <button class="button primary" onClick={() => setAdding(true)}>
            <Icon name="plus" /> Add a key
          </button>
        )}
      </div>
      <div class="card">
        <Async query={trust}>
          {({ keys }) =>
            stores.length > 0 ? (
              <TrustedKeyTable keys={keys} stores={stores} />
            ) : (
              <EmptyState icon="signature" title="This registry does not verify signatures">
                <p>
                  Enable cosign or notation in the section <code>extensions.trust</code> of the configuration.
                </p>
              </EmptyState>
            )
          }
        </Async>
      </div>
      {adding && <AddKeyDialog stores={stores} onClose={() => setAdding(false)} />}
    </>
  );
}
