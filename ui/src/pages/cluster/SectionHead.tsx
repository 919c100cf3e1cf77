import type { ComponentChildren } from 'preact';
import { Icon } from '../../components/Icon';
import { useTitle } from '../../lib/hooks';
import { refreshQueries } from '../../lib/query';

interface SectionHeadProps {
  title: string;
  subtitle: string;
  /** Further buttons. */
  children?: ComponentChildren;
}

/** The head of a section whose data is too costly to poll. */
export function SectionHead({ title, subtitle, children }: SectionHeadProps) {
  useTitle(title);
  return (
    <div class="page-head">
      <div>
        <h1>{title}</h1>
        <p class="subtitle">{subtitle}</p>
      </div>
      <div class="actions">
        {children}
        <button class="button" onClick={refreshQueries}>
          <Icon name="refresh" /> Refresh
        </button>
      </div>
    </div>
  );
}
