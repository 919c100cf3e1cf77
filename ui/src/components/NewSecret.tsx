import { shellWord } from '../model/commands';
import { CopyField } from './Copy';
import { Notice } from './states';

interface NewSecretProps {
  /** Names the secret, as in "the key". */
  what: string;
  secret: string;
  user: string;
  onClose: () => void;
}

/** The content of a dialog that shows a new password once. The command leaves it out, because shells keep a history. */
export function NewSecret({ what, secret, user, onClose }: NewSecretProps) {
  return (
    <>
      <Notice tone="warn">Copy {what} now. The registry stores only its hash and cannot show it again.</Notice>
      <CopyField text={secret} what={what} />
      <p>Enter it as the password of this command:</p>
      <CopyField text={`docker login ${location.host} --username ${shellWord(user)}`} what="the login command" />
      <div class="dialog-actions">
        <button class="button primary" onClick={onClose}>
          Done
        </button>
      </div>
    </>
  );
}
