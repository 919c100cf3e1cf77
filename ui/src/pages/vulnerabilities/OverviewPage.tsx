// The vulnerabilities of all images that the viewer may read, with or without a tag.
import { Icon } from '../../components/Icon';
import { useTitle } from '../../lib/hooks';
import { FindingList } from './FindingList';

export function OverviewPage() {
  useTitle('Vulnerabilities');
  return (
    <>
      <div class="page-head">
        <span class="emblem">
          <Icon name="shield" />
        </span>
        <div>
          <h1>Vulnerabilities</h1>
          <p class="subtitle">The images that you may read, by their worst finding. Each platform counts as one.</p>
        </div>
      </div>
      <FindingList />
    </>
  );
}
