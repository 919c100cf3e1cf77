import { useState } from 'preact/hooks';
import { revoke } from '../../api/accounts';
import { ConfirmDialog } from '../../components/Dialog';
import { toast } from '../../components/Toasts';
import { refreshQueries } from '../../lib/query';

interface Props {
  collection: string;
  id: string;
  /** Completes "Revoke", as in "the key ci". */
  what: string;
  consequence: string;
}

export function RevokeButton({ collection, id, what, consequence }: Props) {
  const [asking, setAsking] = useState(false);
  async function action() {
    await revoke(collection, id);
    toast(`Revoked ${what}.`);
    refreshQueries();
  }
  return (
    <>
      <button class="button destructive" aria-label={`Revoke ${what}`} onClick={() => setAsking(true)}>
        Revoke
      </button>
      {asking && (
        <ConfirmDialog title={`Revoke ${what}?`} verb="Revoke" action={action} onClose={() => setAsking(false)}>
          <p>{consequence}</p>
        </ConfirmDialog>
      )}
    </>
  );
}
