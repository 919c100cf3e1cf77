// The export of many vulnerable images. `hansa scan findings --export csv` writes the same columns.
import type { Schema } from '../api/answers';
import { csvText, severities, severityNames } from './vulnerabilities';

export type VulnerableImage = Schema<'VulnerableImage'>;

const columns: Record<string, (image: VulnerableImage) => string | number> = {
  Namespace: ({ repository }) => repository.split('/')[0]!,
  Repository: ({ repository }) => repository,
  Digest: ({ digest }) => digest,
  Platform: ({ platform }) => platform,
  Tags: ({ tags }) => tags.join(' '),
  'Tag count': ({ tagCount }) => tagCount,
  Pushed: ({ pushedAt }) => pushedAt ?? '',
  'Last pulled': ({ pulledAt }) => pulledAt ?? '',
  Status: ({ affected }) => (affected ? 'affected' : 'unchecked'),
  ...Object.fromEntries(severities.map((one) => [severityNames[one], ({ counts }: VulnerableImage) => counts[one]])),
  Fixable: ({ fixable }) => fixable,
  Warning: ({ warning }) => warning,
  Vulnerabilities: ({ vulnerabilities = [] }) => vulnerabilities.join(' '),
};

export const imagesToCsv = (images: VulnerableImage[]) =>
  csvText([Object.keys(columns), ...images.map((image) => Object.values(columns).map((of) => String(of(image))))]);

export const imagesToJson = (images: VulnerableImage[]) =>
  `{"images":[\n${images.map((image) => JSON.stringify(image)).join(',\n')}]}\n`;
