import { useState } from 'preact/hooks';
import { shortDigest } from '../lib/format';
import { Icon } from './Icon';
import { toast } from './Toasts';

const confirmationMs = 1500;

async function copyText(text: string, button: HTMLElement) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // Browsers offer the clipboard API only over HTTPS and on localhost.
  const field = Object.assign(document.createElement('textarea'), { value: text, className: 'visually-hidden' });
  button.after(field);
  field.select();
  const copied = document.execCommand('copy');
  field.remove();
  button.focus();
  if (!copied) throw new Error('the browser refused to copy');
}

/** `what` completes the name of the button, as in "Copy the digest". */
export function CopyButton({ text, what }: { text: string; what: string }) {
  const [copied, setCopied] = useState(false);
  async function copy(button: HTMLElement) {
    try {
      await copyText(text, button);
    } catch {
      return toast('The browser did not allow copying. Select the text instead.');
    }
    toast(`Copied ${what}.`);
    setCopied(true);
    setTimeout(() => setCopied(false), confirmationMs);
  }
  return (
    <button
      type="button"
      class="icon-button"
      aria-label={`Copy ${what}`}
      title={`Copy ${what}`}
      onClick={(event) => copy(event.currentTarget)}
    >
      <Icon name={copied ? 'check' : 'copy'} />
    </button>
  );
}

export function CopyField({ text, what }: { text: string; what: string }) {
  return (
    <div class="copy-field">
      <code>{text}</code>
      <CopyButton text={text} what={what} />
    </div>
  );
}

export function Digest({ digest }: { digest: string }) {
  return (
    <span class="digest">
      <code title={digest}>{shortDigest(digest)}</code>
      <CopyButton text={digest} what="the digest" />
    </span>
  );
}
