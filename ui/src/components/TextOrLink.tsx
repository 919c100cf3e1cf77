import { webUrl } from '../lib/paths';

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
