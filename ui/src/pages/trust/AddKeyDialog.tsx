import { useState } from 'preact/hooks';
import { addTrustedKey, storeNames, type Store } from '../../api/trust';
import { Dialog } from '../../components/Dialog';
import { ErrorNotice } from '../../components/states';
import { toast } from '../../components/Toasts';
import { refreshQueries, useAction } from '../../lib/query';

function IdentityFields() {
  return (
    <>
      <label>
        Issuer
        <input name="issuer" type="url" required placeholder="https://token.actions.githubusercontent.com" />
      </label>
      <label>
        Identity
        <input name="identity" required autocomplete="off" autocapitalize="off" spellcheck={false} />
        <span class="detail">An email address or the URL of a workflow. It also needs a Sigstore trusted root.</span>
      </label>
      <label class="choice">
        <input name="isPattern" type="checkbox" /> It is a regular expression for the whole identity
      </label>
    </>
  );
}

function identityFile(fields: FormData): File {
  const [issuer, identity] = [String(fields.get('issuer')).trim(), String(fields.get('identity')).trim()];
  return new File(
    [JSON.stringify({ issuer, [fields.has('isPattern') ? 'identityRegexp' : 'identity']: identity })],
    identity,
  );
}

export function AddKeyDialog({ stores, onClose }: { stores: Store[]; onClose: () => void }) {
  const [store, setStore] = useState(stores[0]!);
  const { run, busy, error } = useAction(async (form: HTMLFormElement) => {
    const fields = new FormData(form);
    const file = store === 'identity' ? identityFile(fields) : (fields.get('file') as File);
    // The registry would refuse it too, but by then it would have left this computer.
    if ((await file.text()).includes('PRIVATE KEY-----'))
      throw new Error('this file contains a private key; choose the public key or the certificate');
    await addTrustedKey(store, String(fields.get('name')).trim(), file);
    toast(`Added ${file.name}.`);
    refreshQueries();
    onClose();
  });
  return (
    <Dialog title="Add a trusted key" onClose={onClose}>
      <form
        class="form"
        onSubmit={(event) => {
          event.preventDefault();
          run(event.currentTarget);
        }}
      >
        <label>
          Type
          <select value={store} onChange={(event) => setStore(event.currentTarget.value as Store)}>
            {stores.map((store) => (
              <option key={store} value={store}>
                {storeNames[store]}
              </option>
            ))}
          </select>
        </label>
        {store === 'identity' ? (
          <IdentityFields />
        ) : (
          <label>
            File
            <input name="file" type="file" required />
            <span class="detail">
              A public key such as cosign.pub, certificates in PEM or DER format, or trusted_root.json.
            </span>
          </label>
        )}
        <label>
          Name
          <input name="name" placeholder="release" autocomplete="off" autocapitalize="off" spellcheck={false} />
          <span class="detail">Optional. It appears beside trusted images, and policies can require it.</span>
        </label>
        <ErrorNotice error={error} />
        <div class="dialog-actions">
          <button type="button" class="button" onClick={onClose}>
            Cancel
          </button>
          <button class="button primary" aria-disabled={busy}>
            Trust it
          </button>
        </div>
      </form>
    </Dialog>
  );
}
