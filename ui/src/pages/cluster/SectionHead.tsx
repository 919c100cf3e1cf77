import { Icon } from '../../components/Icon';
import { useTitle } from '../../lib/hooks';
import { refreshQueries } from '../../lib/query';

/** The head of a section whose data is too costly to poll. */
export function SectionHead({ title, subtitle }: { title: string; subtitle: string }) {
  useTitle(title);
  return (
    <div class="page-head">
      <div>
        <h1>{title}</h1>
        <p class="subtitle">{subtitle}</p>
      </div>
      <button class="button" onClick={refreshQueries}>
        <Icon name="refresh" /> Refresh
      </button>
    </div>
  );
}
