import { CopyButton } from '../../components/Copy';
import { Card } from '../../components/display';
import { EmptyState } from '../../components/states';
import { parseJson, type Manifest } from '../../model/manifest';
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

function ManifestCard({ title, manifest }: { title: string; manifest: Manifest }) {
  if (!manifest.refusal) return <JsonCard title={title} digest={manifest.digest} text={manifest.text} />;
  return (
    <Card title={title}>
      <EmptyState icon="lock" title="A pull rule withholds this document" />
    </Card>
  );
}

export function Documents({ target, variant: { manifest, config } }: ImageProps) {
  return (
    <>
      {manifest.digest !== target.manifest.digest && <ManifestCard title="Index" manifest={target.manifest} />}
      <ManifestCard title="Manifest" manifest={manifest} />
      {manifest.config && config !== null && (
        <JsonCard title="Configuration" digest={manifest.config.digest} text={config} />
      )}
    </>
  );
}
