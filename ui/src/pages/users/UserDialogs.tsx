import { changeUser, createUser, deleteUser, importUsers, type LocalUser } from '../../api/users';
import { ConfirmDialog } from '../../components/Dialog';
import { FormDialog } from '../../components/Form';
import { toast } from '../../components/Toasts';
import { refreshQueries } from '../../lib/query';
import { KeepKeysField, NewPasswordFields, newPasswordIn, passwordChangeIn, RightsFields, rightsIn } from './fields';

/** `user` is as it was when the dialog opened, so that the dialog cannot overwrite a later change. */
export interface UserDialogProps {
  user: LocalUser;
  onClose: () => void;
}

export function NewUserDialog({ onClose }: { onClose: () => void }) {
  async function action(fields: FormData) {
    const name = String(fields.get('name')).trim();
    await createUser(name, { password: newPasswordIn(fields), ...rightsIn(fields) });
    return `Created ${name}.`;
  }
  return (
    <FormDialog title="New user" verb="Create the user" action={action} onClose={onClose}>
      <label>
        Name
        <input name="name" autocomplete="off" autocapitalize="off" spellcheck={false} required />
      </label>
      <NewPasswordFields />
      <RightsFields />
    </FormDialog>
  );
}

export function ImportDialog({ onClose }: { onClose: () => void }) {
  async function action(fields: FormData) {
    const { created, updated, locked, existing } = await importUsers(await (fields.get('file') as File).text());
    const imported = created.length + updated.length;
    const note = locked.length > 0 ? ` The file locks ${locked.join(', ')}.` : '';
    return `Imported ${imported} of ${imported + locked.length + existing.length} users.${note}`;
  }
  return (
    <FormDialog title="Import an htpasswd file" verb="Import the users" action={action} onClose={onClose}>
      <label>
        File
        <input name="file" type="file" required />
        <span class="detail">Replaces passwords of earlier imports, and disables users whom the file locks.</span>
      </label>
    </FormDialog>
  );
}

export function EditDialog({ user, onClose }: UserDialogProps) {
  async function action(fields: FormData) {
    await changeUser(user, { ...rightsIn(fields), disabled: fields.has('disabled') });
    return `Saved ${user.name}.`;
  }
  return (
    <FormDialog title={`Edit ${user.name}`} verb="Save" action={action} onClose={onClose}>
      <RightsFields user={user} />
      <label class="choice">
        <input name="disabled" type="checkbox" defaultChecked={user.disabled} /> Disabled: refuse the password and the
        API keys
      </label>
    </FormDialog>
  );
}

export function ResetDialog({ user, onClose }: UserDialogProps) {
  async function action(fields: FormData) {
    await changeUser(user, passwordChangeIn(fields));
    return `Reset the password of ${user.name}.`;
  }
  return (
    <FormDialog title={`Reset the password of ${user.name}`} verb="Set the password" action={action} onClose={onClose}>
      <p>The user's sessions end, and the API keys are revoked unless you keep them.</p>
      <NewPasswordFields />
      <KeepKeysField />
    </FormDialog>
  );
}

export function DeleteDialog({ user, onClose }: UserDialogProps) {
  async function action() {
    await deleteUser(user).finally(refreshQueries);
    toast(`Deleted ${user.name}.`);
  }
  return (
    <ConfirmDialog title={`Delete ${user.name}?`} verb="Delete" action={action} onClose={onClose}>
      <p>
        {user.inHtpasswd
          ? 'The htpasswd file also has this name, so its user can still log in.'
          : 'The password, the sessions and the API keys stop working at once. Images stay.'}
      </p>
    </ConfirmDialog>
  );
}
