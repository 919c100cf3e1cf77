// The texts inside an artifact: the README and the values of a chart, and the README of a model or any other artifact.
import type { ComponentChildren } from 'preact';
import { fetchBlob } from '../../api/content';
import { CopyButton } from '../../components/Copy';
import { Card } from '../../components/display';
import { Markdown } from '../../components/Markdown';
import { Async, EmptyState } from '../../components/states';
import { textInArchive } from '../../lib/archive';
import { useQuery } from '../../lib/query';
import { fileName, type Descriptor, type Manifest } from '../../model/manifest';
import type { ImageProps } from './ImageTabs';

const maxTextLength = 1024 * 1024;
const readmeName = /^(\.\/)?readme\.md$/i;

export const readmeLayer = ({ layers }: Manifest) => layers.find((layer) => readmeName.test(fileName(layer)));
const chartLayer = ({ layers }: Manifest) => layers.find((layer) => layer.mediaType.includes('helm.chart.content'));

/** Loads the layer itself, or the file at `path` if the layer is an archive. Returns null if there is none. */
async function fetchText(repository: string, layer: Descriptor | undefined, path: RegExp, signal: AbortSignal) {
  const blob = layer && (await fetchBlob(repository, layer.digest, signal));
  if (!blob) return null;
  // oras labels every file as an archive unless it is told otherwise, so the content decides.
  const head = await blob.slice(0, 512).text();
  const text = head.startsWith('\x1f') || head.includes('\0') ? await textInArchive(blob, path) : await blob.text();
  if (text && text.length > maxTextLength) throw new Error('this file is too long for this page; see Files');
  return text;
}

function OrMissing({ name, children }: { name: string; children: ComponentChildren }) {
  return <>{children ?? <EmptyState icon="artifact" title={`There is no ${name}`} />}</>;
}

export function Readme({ reference: { repository }, variant: { kind, manifest } }: ImageProps) {
  const [layer, path] =
    kind === 'chart' ? [chartLayer(manifest), /^[^/]+\/readme\.md$/i] : [readmeLayer(manifest), readmeName];
  const readme = useQuery(['readme', repository, manifest.digest], (signal) =>
    fetchText(repository, layer, path, signal),
  );
  return (
    <Card title="README.md">
      <Async query={readme}>
        {(text) => <OrMissing name="README.md">{text && <Markdown text={text} />}</OrMissing>}
      </Async>
    </Card>
  );
}

export function ChartValues({ reference: { repository }, variant: { manifest } }: ImageProps) {
  const values = useQuery(['values', repository, manifest.digest], (signal) =>
    fetchText(repository, chartLayer(manifest), /^[^/]+\/values\.yaml$/, signal),
  );
  return (
    <Card title="values.yaml" aside={values.data && <CopyButton text={values.data} what="the values" />}>
      <Async query={values}>
        {(text) => (
          <OrMissing name="values.yaml">{text === null ? null : <pre class="card-body">{text}</pre>}</OrMissing>
        )}
      </Async>
    </Card>
  );
}
