import { shellWord } from '../model/commands';
import { CopyButton, CopyField } from './Copy';
import { Notice } from './states';

interface NewSecretProps {
  /** Names the secret, as in "the key". */
  what: string;
  secret: string;
  user: string;
  onClose: () => void;
}

const pullSecretName = 'registry-login';

function pullSecret(username: string, password: string) {
  const stringData = { '.dockerconfigjson': JSON.stringify({ auths: { [location.host]: { username, password } } }) };
  const type = 'kubernetes.io/dockerconfigjson';
  return JSON.stringify(
    { apiVersion: 'v1', kind: 'Secret', metadata: { name: pullSecretName }, type, stringData },
    null,
    2,
  );
}

/** The content of a dialog that shows a new password once. The command leaves it out, because shells keep a history. */
export function NewSecret({ what, secret, user, onClose }: NewSecretProps) {
  return (
    <>
      <Notice tone="warn">Copy {what} now. The registry stores only its hash and cannot show it again.</Notice>
      <CopyField text={secret} what={what} />
      <p>Enter it as the password of this command:</p>
      <CopyField text={`docker login ${location.host} --username ${shellWord(user)}`} what="the login command" />
      <p>
        For Kubernetes, copy the manifest of a Secret{' '}
        <CopyButton text={pullSecret(user, secret)} what="the Kubernetes secret" /> and create it with{' '}
        <code>kubectl</code>. Then add <code>{pullSecretName}</code> to the <code>imagePullSecrets</code> of your pods.
      </p>
      <div class="dialog-actions">
        <button class="button primary" onClick={onClose}>
          Done
        </button>
      </div>
    </>
  );
}
