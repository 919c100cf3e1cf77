// The fields that several forms about users share, each with the function that reads them.
import type { LocalUser } from '../../api/users';

export function NewPasswordFields() {
  return (
    <>
      <label>
        New password
        <input name="password" type="password" autocomplete="new-password" required />
        <span class="detail">From 8 to 72 bytes.</span>
      </label>
      <label>
        Repeat the password
        <input name="repeated" type="password" autocomplete="new-password" required />
      </label>
    </>
  );
}

export function newPasswordIn(fields: FormData): string {
  if (fields.get('password') !== fields.get('repeated')) throw new Error('the two new passwords differ');
  return String(fields.get('password'));
}

export const KeepKeysField = () => (
  <label class="choice">
    <input name="keepApiKeys" type="checkbox" /> Keep the API keys
  </label>
);

export const passwordChangeIn = (fields: FormData) => ({
  password: newPasswordIn(fields),
  keepApiKeys: fields.has('keepApiKeys'),
});

export function RightsFields({ user }: { user?: LocalUser }) {
  return (
    <>
      <label>
        Groups
        <textarea
          name="groups"
          rows={3}
          defaultValue={user?.groups.join('\n')}
          autocapitalize="off"
          spellcheck={false}
        />
        <span class="detail">One in each line. The access rules of the registry grant rights to groups.</span>
      </label>
      <label class="choice">
        <input name="admin" type="checkbox" defaultChecked={user?.admin} /> Administrator
      </label>
    </>
  );
}

export const rightsIn = (fields: FormData) => ({
  groups: String(fields.get('groups'))
    .split('\n')
    .map((group) => group.trim())
    .filter(Boolean),
  admin: fields.has('admin'),
});
