// The differences between two images, charts or artifacts.
import type { Variant } from '../api/artifact';
import { sum } from '../lib/format';
import { parseChart } from './chart';
import { buildSteps, parseImageConfig, type BuildStep } from './imageConfig';
import type { Descriptor } from './manifest';

export interface ComparedLayer extends BuildStep {
  layer: Descriptor;
  /** Whether the other side has this layer too. */
  shared: boolean;
}

export interface ChangedSetting {
  group: string;
  name: string;
  before?: string;
  after?: string;
}

export interface Comparison {
  before: ComparedLayer[];
  after: ComparedLayer[];
  settings: ChangedSetting[];
}

export const totalSize = (layers: ComparedLayer[]) => sum(layers.map(({ layer }) => layer.size));

function layersOf({ manifest, config }: Variant, other: Variant): ComparedLayer[] {
  const others = new Set(other.manifest.layers.map((layer) => layer.digest));
  return buildSteps(parseImageConfig(config), manifest.layers).flatMap(({ layer, ...step }) =>
    layer ? [{ ...step, layer, shared: others.has(layer.digest) }] : [],
  );
}

function settingsOf({ manifest, config, kind }: Variant): Record<string, Map<string, string>> {
  const image = parseImageConfig(config);
  const chart = parseChart(kind === 'chart' ? config : null);
  return {
    Runtime: image.runtime,
    Environment: image.environment,
    Label: image.labels,
    Chart: chart.details,
    Dependency: new Map(chart.dependencies.map(({ name, version }) => [name, version])),
    Annotation: manifest.annotations,
  };
}

export function compare(from: Variant, to: Variant): Comparison {
  const next = settingsOf(to);
  const settings = Object.entries(settingsOf(from)).flatMap(([group, before]) => {
    const after = next[group]!;
    const names = [...new Set([...before.keys(), ...after.keys()])];
    return names.map((name) => ({ group, name, before: before.get(name), after: after.get(name) }));
  });
  return {
    before: layersOf(from, to),
    after: layersOf(to, from),
    settings: settings.filter(({ before, after }) => before !== after),
  };
}
