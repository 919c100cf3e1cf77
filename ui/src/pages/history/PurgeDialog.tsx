import { purge, type PurgeResult } from '../../api/history';
import { ConfirmDialog } from '../../components/Dialog';
import { Async } from '../../components/states';
import { toast } from '../../components/Toasts';
import { shortDigest, sizeText } from '../../lib/format';
import { refreshQueries, useQuery } from '../../lib/query';

function Copies({ result }: { result: PurgeResult }) {
  const stateOf = ({ tags, pullable }: PurgeResult['images'][number]) =>
    tags.length > 0 ? tags.join(', ') : pullable ? 'pullable by digest' : 'kept by the history';
  const places = [
    ...result.blobs.map((blob) => `The blob ${shortDigest(blob)}, until it is deleted or collected`),
    result.truncated && 'Further images or tags',
    result.hiddenImages && 'Images that you may not see',
    ...result.caches.map((site) => `The cache nodes of ${site}`),
    ...result.targets.map((target) => `The replication target ${target}`),
    ...(result.upstreams ?? []).map((upstream) => `The upstream ${upstream}`),
    'Backups and exports since its push, and every client that pulled it',
  ];
  return (
    <ul class="outcomes" aria-label="Places that may still have the content" tabIndex={0}>
      {result.images.map((image) => (
        <li key={image.repository + image.digest}>
          <span>
            {image.repository} <code>{shortDigest(image.digest)}</code>
          </span>
          <span class="detail">
            {stateOf(image)}
            {image.shares !== image.digest && `; shares ${shortDigest(image.shares)}`}
          </span>
        </li>
      ))}
      {places.map((place) => place && <li key={place}>{place}</li>)}
    </ul>
  );
}

export function PurgeDialog({ onClose, ...image }: { repository: string; digest: string; onClose: () => void }) {
  const preview = useQuery(['purge', image], (signal) => purge({ ...image, dryRun: true }, signal));
  async function run() {
    const { purgedManifests } = await purge({ ...image, dryRun: false });
    toast(`${purgedManifests > 0 ? 'Purged' : 'The history keeps nothing of'} ${shortDigest(image.digest)}.`);
    onClose();
    refreshQueries();
  }
  return (
    <ConfirmDialog title={`Purge ${shortDigest(image.digest)}?`} verb="Purge" action={run} onClose={onClose}>
      <p>
        The history stops keeping this image, and garbage collection removes what nothing else needs. This cannot be
        undone. The content may still be in:
      </p>
      <Async query={preview}>{(result) => <Copies result={result} />}</Async>
      {preview.data && preview.data.parts.length > 0 && (
        <p>These parts of it are purged too: {preview.data.parts.map((part) => shortDigest(part)).join(', ')}.</p>
      )}
      {!!preview.data?.purgedBytes && <p>This frees up to {sizeText(preview.data.purgedBytes)}.</p>}
    </ConfirmDialog>
  );
}
