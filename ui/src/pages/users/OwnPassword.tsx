import { changeOwnPassword } from '../../api/users';
import { Card } from '../../components/display';
import { Form } from '../../components/Form';
import { KeepKeysField, NewPasswordFields, passwordChangeIn } from './fields';

async function action(fields: FormData) {
  await changeOwnPassword(String(fields.get('current')), passwordChangeIn(fields));
  return 'Changed your password.';
}

export function OwnPassword() {
  return (
    <Card title="Change your password">
      <div class="card-body narrow">
        <Form verb="Change the password" action={action}>
          <p>Your other sessions end, and your API keys are revoked unless you keep them.</p>
          <label>
            Current password
            <input name="current" type="password" autocomplete="current-password" required />
          </label>
          <NewPasswordFields />
          <KeepKeysField />
        </Form>
      </div>
    </Card>
  );
}
