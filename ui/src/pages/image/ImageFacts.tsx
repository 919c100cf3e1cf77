import type { Target, Variant } from '../../api/artifact';
import { Digest } from '../../components/Copy';
import { Tile, Time } from '../../components/display';
import { counted, dateOf, numberText, sizeText, sum } from '../../lib/format';
import { parseImageConfig } from '../../model/imageConfig';
import { VulnerabilityTile } from '../vulnerabilities/VulnerabilityTile';
import { SignatureTile } from './Signatures';

/** Names the user who set the tag, and the one who first pushed the image if that is another. */
function pushersText({ TaggedBy, PushedBy }: { TaggedBy: string; PushedBy: string }) {
  if (TaggedBy && PushedBy && TaggedBy !== PushedBy) return `by ${TaggedBy}; first by ${PushedBy}`;
  return (TaggedBy || PushedBy) && `by ${TaggedBy || PushedBy}`;
}

export function ImageFacts({ target, variant }: { target: Target; variant: Variant }) {
  const { summary } = target;
  const { manifest, kind } = variant;
  const config = parseImageConfig(variant.config);
  const created = manifest.annotations.get('org.opencontainers.image.created') ?? config.created;
  const parts = [
    counted(manifest.layers.length, kind === 'image' ? 'layer' : 'file'),
    manifest === target.manifest && config.platform,
  ];
  // The lists and the platform picker show this size, which includes the manifest.
  const listedSize = summary?.Manifests?.find(({ Digest }) => Digest === manifest.digest)?.Size;
  return (
    <dl class="tiles">
      <Tile name="Size" detail={parts.filter(Boolean).join(', ')}>
        {sizeText(listedSize ?? sum(manifest.layers.map(({ size }) => size)) + (manifest.config?.size ?? 0))}
      </Tile>
      {summary ? (
        <>
          <Tile name="Pushed" detail={pushersText(summary)}>
            <Time time={summary.TaggedTimestamp ?? summary.PushTimestamp} />
          </Tile>
          <Tile
            name="Pulls"
            detail={
              dateOf(summary.LastPullTimestamp) && (
                <>
                  latest: <Time time={summary.LastPullTimestamp} />
                </>
              )
            }
          >
            {numberText(summary.DownloadCount)}
          </Tile>
          <SignatureTile signatures={summary.SignatureInfo} />
        </>
      ) : null}
      {kind === 'image' && <VulnerabilityTile target={target} variant={variant} />}
      <Tile
        name={target.manifest.children.length ? 'Digest of the index' : 'Digest'}
        detail={
          dateOf(created) && (
            <>
              built <Time time={created} />
            </>
          )
        }
      >
        <Digest digest={target.manifest.digest} />
      </Tile>
    </dl>
  );
}
