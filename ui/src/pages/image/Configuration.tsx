import { PropertyCard } from '../../components/display';
import { EmptyState, Notice } from '../../components/states';
import { parseImageConfig } from '../../model/imageConfig';
import type { ImageProps } from './ImageTabs';

export function Configuration({ target, variant }: ImageProps) {
  const { readable, runtime, environment, labels } = parseImageConfig(variant.config);
  const groups = {
    Runtime: runtime,
    Environment: environment,
    Labels: labels,
    Annotations: variant.manifest.annotations,
    'Annotations of the index': target.manifest.children.length ? target.manifest.annotations : new Map(),
  };
  const empty = Object.values(groups).every(({ size }) => size === 0);
  return (
    <>
      {!readable && <Notice tone="warn">The configuration of this image is unavailable, too large or not JSON.</Notice>}
      {readable && empty && <EmptyState icon="image" title="This image has no settings and no labels" />}
      {Object.entries(groups).map(([title, properties]) => (
        <PropertyCard key={title} title={title} properties={properties} />
      ))}
    </>
  );
}
