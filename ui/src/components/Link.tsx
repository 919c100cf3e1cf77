import type { AnchorHTMLAttributes } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { webUrl } from '../lib/paths';
import { navigate } from '../lib/router';
import { prefix } from '../settings';

/** A link to another page, which opens without loading the application again. */
export function Link({ to, ...attributes }: { to: string } & AnchorHTMLAttributes<HTMLAnchorElement>) {
  function follow(event: MouseEvent) {
    if (event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(to);
  }
  return <a href={prefix + to} onClick={follow} {...attributes} />;
}

export function Redirect({ to }: { to: string }) {
  useLayoutEffect(() => navigate(to, { replace: true }), []);
  return null;
}

/** Shows untrusted text, as a link if all of it is an HTTP or HTTPS URL. */
export function TextOrLink({ text }: { text: string }) {
  const url = webUrl(text);
  return url ? (
    <a href={url} rel="noopener noreferrer nofollow">
      {text}
    </a>
  ) : (
    <>{text}</>
  );
}
