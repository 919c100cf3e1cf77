import { useState } from 'preact/hooks';
import { removeTrustedKey, storeNames, type Store, type TrustedKey } from '../../api/trust';
import { CopyButton } from '../../components/Copy';
import { ConfirmDialog } from '../../components/Dialog';
import { Table, Time } from '../../components/display';
import { EmptyState } from '../../components/states';
import { toast } from '../../components/Toasts';
import { shortDigest } from '../../lib/format';
import { refreshQueries } from '../../lib/query';

function RemoveDialog({ trusted, onClose }: { trusted: TrustedKey; onClose: () => void }) {
  async function action() {
    await removeTrustedKey(trusted);
    toast(`Removed ${trusted.name}.`);
    refreshQueries();
  }
  return (
    <ConfirmDialog title={`Remove ${trusted.name}?`} verb="Remove" action={action} onClose={onClose}>
      <p>The signatures that depend on it become untrusted at once. A policy may then refuse pulls of their images.</p>
    </ConfirmDialog>
  );
}

function Expiry({ time }: { time: string | undefined }) {
  return time && Date.parse(time) < Date.now() ? (
    <span class="bad">expired</span>
  ) : (
    <Time time={time} otherwise="never" />
  );
}

/** `stores` are those that are in use. */
export function TrustedKeyTable({ keys, stores }: { keys: TrustedKey[]; stores: Store[] }) {
  const [removing, setRemoving] = useState<TrustedKey>();
  if (keys.length === 0) {
    return (
      <EmptyState icon="key" title="There are no trusted keys">
        <p>Every signature is untrusted until you add its public key or a certificate of its chain.</p>
      </EmptyState>
    );
  }
  return (
    <>
      <Table label="Table of trusted keys">
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">Type</th>
            <th scope="col">SHA-256</th>
            <th scope="col">Added</th>
            <th scope="col">Expires</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {keys.map((key) => (
            <tr key={key.store + key.id}>
              <th scope="row" class="signer">
                {key.name}
                <span class="detail">{key.subject}</span>
              </th>
              <td>
                {storeNames[key.store]}
                <span class="detail">
                  {key.algorithm}
                  {!stores.includes(key.store) && ', not in use'}
                </span>
              </td>
              <td>
                <span class="digest">
                  <code>{shortDigest(key.id)}</code>
                  <CopyButton text={key.id} what={`the id of ${key.name}`} />
                </span>
              </td>
              <td>
                <Time time={key.addedAt} />
                <span class="detail">{key.addedBy}</span>
              </td>
              <td>
                <Expiry time={key.expiresAt} />
              </td>
              <td class="control">
                <button class="button destructive" aria-label={`Remove ${key.name}`} onClick={() => setRemoving(key)}>
                  Remove
                </button>
              </td>
            </tr>
          ))}
        </tbody>
      </Table>
      {removing && <RemoveDialog trusted={removing} onClose={() => setRemoving(undefined)} />}
    </>
  );
}
