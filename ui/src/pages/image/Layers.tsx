// The layers of an image in the order of the build. Each bar has the size and the position of its layer in the image.
import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { fetchRelated, type RelatedImage } from '../../api/search';
import { Bar, Card, Fact } from '../../components/display';
import { imagePath } from '../../components/lists';
import { EmptyState } from '../../components/states';
import { StepText } from '../../components/StepText';
import { sizeText, sum } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { buildSteps, parseImageConfig, type BuildStep } from '../../model/imageConfig';
import type { Descriptor } from '../../model/manifest';
import { formatReference } from '../../model/reference';
import type { ImageProps } from './ImageTabs';

const baseCandidates = { limit: 20, sortBy: 'SIZE' } as const;

/** Returns the image that supplies most of the first layers, but not all of them, and the number of its layers. */
function closestBase(candidates: RelatedImage[], layers: Descriptor[]) {
  const matches = candidates.flatMap((image) =>
    (image.WithLayers ?? [])
      .map(({ Layers }) => Layers ?? [])
      .filter(
        (own) =>
          own.length > 0 &&
          own.length < layers.length &&
          own.every(({ Digest }, index) => Digest === layers[index]?.digest),
      )
      .map((own) => ({ image, count: own.length })),
  );
  return matches.sort((a, b) => b.count - a.count)[0];
}

function StepRow({
  step,
  start,
  total,
  inherited,
}: {
  step: BuildStep;
  start: number;
  total: number;
  inherited: boolean;
}) {
  const { layer } = step;
  return (
    <details class={layer ? 'step' : 'step without-layer'}>
      <summary>
        <StepText step={step} />
        {layer && (
          <>
            <Bar start={start / total} part={layer.size / total} tone={inherited ? 'inherited' : ''} />
            <span class="number">{sizeText(layer.size)}</span>
          </>
        )}
      </summary>
      <dl class="properties code">
        {step.argument && <Fact name="Step">{`${step.instruction} ${step.argument}`.trim()}</Fact>}
        {layer && (
          <>
            <Fact name="Digest">{layer.digest}</Fact>
            <Fact name="Media type">{layer.mediaType}</Fact>
          </>
        )}
      </dl>
    </details>
  );
}

export function Layers({ reference, variant }: ImageProps) {
  const { layers, digest } = variant.manifest;
  const [allSteps, setAllSteps] = useState(true);
  const bases = useQuery(['closest base', reference, digest], async (signal) =>
    reference.tag ? fetchRelated('BaseImageList', formatReference(reference), digest, baseCandidates, signal) : null,
  );
  const base = closestBase(bases.data?.items ?? [], layers);
  const steps = buildSteps(parseImageConfig(variant.config), layers).filter((step) => allSteps || step.layer);
  const starts = new Map<Descriptor | undefined, number>();
  let total = 0;
  for (const layer of layers) {
    starts.set(layer, total);
    total += layer.size;
  }
  const inheritedSize = sum(layers.slice(0, base?.count ?? 0).map(({ size }) => size));
  const lastInherited = base ? steps.findIndex(({ layer }) => layer === layers[base.count - 1]) : -1;
  const toggle = (
    <label class="choice">
      <input type="checkbox" checked={allSteps} onChange={() => setAllSteps(!allSteps)} />
      Steps without a layer
    </label>
  );
  return (
    <Card title="Layers and build steps" aside={toggle}>
      {steps.length === 0 && <EmptyState icon="image" title="This image has no layers" />}
      {base && (
        <p class="step-group">
          <span>
            From{' '}
            <Link to={imagePath(base.image)}>
              {base.image.RepoName}:{base.image.Tag}
            </Link>
          </span>
          <span>{sizeText(inheritedSize)}</span>
        </p>
      )}
      {steps.map((step, index) => (
        <Fragment key={index}>
          <StepRow step={step} start={starts.get(step.layer) ?? 0} total={total} inherited={index <= lastInherited} />
          {base && index === lastInherited && (
            <p class="step-group">
              <span>Added by this image</span>
              <span>{sizeText(total - inheritedSize)}</span>
            </p>
          )}
        </Fragment>
      ))}
    </Card>
  );
}
