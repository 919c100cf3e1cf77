import { shortDigest } from '../lib/format';
import type { BuildStep } from '../model/imageConfig';

/** Shows a build step on one line. A layer without a recorded step is named by its title or its digest. */
export function StepText({ step: { instruction, argument, layer } }: { step: BuildStep }) {
  const name = layer
    ? (layer.annotations.get('org.opencontainers.image.title') ?? `layer ${shortDigest(layer.digest)}`)
    : 'unnamed step';
  return (
    <code class="step-text">
      {instruction && <b>{instruction} </b>}
      {argument || name}
    </code>
  );
}
