import { useState } from 'preact/hooks';
import { createApiKey, type NewApiKey } from '../../api/accounts';
import { Dialog } from '../../components/Dialog';
import { NewSecret } from '../../components/NewSecret';
import { ErrorNotice } from '../../components/states';
import { refreshQueries, useAction } from '../../lib/query';
import { useViewer } from '../../lib/viewer';

const dayMs = 86_400_000;
const lifetimes = [
  [30, 'In 30 days'],
  [7, 'In 7 days'],
  [90, 'In 90 days'],
  [365, 'In a year'],
  [0, 'Never'],
] as const;
const rights = {
  pull: 'Pull',
  'pull,push': 'Pull and push',
  'pull,push,delete': 'Pull, push and delete',
  all: 'Everything that I may do',
};

function keyOf(form: HTMLFormElement): NewApiKey {
  const fields = new FormData(form);
  const days = Number(fields.get('days'));
  const actions = fields.get('actions');
  // A key without scopes has all rights, so a missing pattern must never lead to an empty list.
  const patterns = String(fields.get('patterns')).trim().split(/\s+/);
  return {
    label: String(fields.get('label')).trim(),
    scopes: actions === 'all' ? [] : patterns.map((pattern) => `repository:${pattern}:${actions}`),
    expirationDate: days ? new Date(Date.now() + days * dayMs).toISOString() : undefined,
  };
}

function KeyForm({ onCreated, onCancel }: { onCreated: (secret: string) => void; onCancel: () => void }) {
  const [actions, setActions] = useState('pull');
  const { run, busy, error } = useAction(async (form: HTMLFormElement) => {
    onCreated(await createApiKey(keyOf(form)));
    refreshQueries();
  });
  return (
    <form
      class="form"
      onSubmit={(event) => {
        event.preventDefault();
        run(event.currentTarget);
      }}
    >
      <label>
        Name
        <input name="label" placeholder="What the key is for" autocomplete="off" required />
      </label>
      <label>
        Rights
        <select name="actions" value={actions} onChange={(event) => setActions(event.currentTarget.value)}>
          {Object.entries(rights).map(([value, label]) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
      </label>
      {actions !== 'all' && (
        <label>
          Repositories
          <input
            name="patterns"
            defaultValue="**"
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            required
          />
          <span class="detail">
            Patterns such as team/** with spaces between them. A key never has more rights than you.
          </span>
        </label>
      )}
      <label>
        Expires
        <select name="days">
          {lifetimes.map(([days, label]) => (
            <option key={days} value={days}>
              {label}
            </option>
          ))}
        </select>
      </label>
      <ErrorNotice error={error} />
      <div class="dialog-actions">
        <button type="button" class="button" onClick={onCancel}>
          Cancel
        </button>
        <button class="button primary" aria-disabled={busy}>
          Create the key
        </button>
      </div>
    </form>
  );
}

export function NewKeyDialog({ onClose }: { onClose: () => void }) {
  const user = useViewer().caller?.user ?? '';
  const [secret, setSecret] = useState('');
  return (
    <Dialog title={secret ? 'Your new API key' : 'New API key'} onClose={onClose}>
      {secret ? (
        <NewSecret what="the key" secret={secret} user={user} onClose={onClose} />
      ) : (
        <KeyForm onCreated={setSecret} onCancel={onClose} />
      )}
    </Dialog>
  );
}
