import { CopyButton } from '../../components/Copy';
import { Card } from '../../components/display';
import { parseJson } from '../../model/manifest';
import type { ImageProps } from './ImageTabs';

function JsonCard({ title, digest, text }: { title: string; digest: string; text: string }) {
  const json = parseJson(text);
  // The button copies the original bytes, because only they have the digest.
  const aside = (
    <span class="digest">
      <code class="quiet">{digest}</code>
      <CopyButton text={text} what={`the ${title.toLowerCase()}`} />
    </span>
  );
  return (
    <Card title={title} aside={aside}>
      <pre class="card-body">{json ? JSON.stringify(json, null, 2) : text}</pre>
    </Card>
  );
}

export function Documents({ target, variant: { manifest, config } }: ImageProps) {
  return (
    <>
      {manifest.digest !== target.manifest.digest && (
        <JsonCard title="Index" digest={target.manifest.digest} text={target.manifest.text} />
      )}
      <JsonCard title="Manifest" digest={manifest.digest} text={manifest.text} />
      {manifest.config && config !== null && (
        <JsonCard title="Configuration" digest={manifest.config.digest} text={config} />
      )}
    </>
  );
}
