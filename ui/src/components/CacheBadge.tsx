import { Icon } from './Icon';

/** Marks a repository that is a cache. It shows nothing for a hosted one. */
export const CacheBadge = ({ upstream }: { upstream: string | null | undefined }) =>
  upstream ? (
    <span class="badge" title="It takes no pushes, and its images may be evicted">
      <Icon name="refresh" /> cache of {upstream}
    </span>
  ) : null;
