import { addTrustedKey, storeNames, type Store } from '../../api/trust';
import { Dialog } from '../../components/Dialog';
import { ErrorNotice } from '../../components/states';
import { toast } from '../../components/Toasts';
import { refreshQueries, useAction } from '../../lib/query';

export function AddKeyDialog({ stores, onClose }: { stores: Store[]; onClose: () => void }) {
  const { run, busy, error } = useAction(async (form: HTMLFormElement) => {
    const fields = new FormData(form);
    const file = fields.get('file') as File;
    // The registry would refuse it too, but by then it would have left this computer.
    if ((await file.text()).includes('PRIVATE KEY-----'))
      throw new Error('this file contains a private key; choose the public key or the certificate');
    await addTrustedKey(fields.get('store') as Store, String(fields.get('name')).trim(), file);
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
          <select name="store">
            {stores.map((store) => (
              <option key={store} value={store}>
                {storeNames[store]}
              </option>
            ))}
          </select>
        </label>
        <label>
          File
          <input name="file" type="file" required />
          <span class="detail">A public key such as cosign.pub, or certificates in PEM or DER format.</span>
        </label>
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
