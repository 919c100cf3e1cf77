import type { NamespaceSummary, Visibility } from '../api/namespaces';
import { Icon } from './Icon';

export const visibilityTexts: Record<Visibility, string> = {
  private: 'Private: only members and robots may pull',
  internal: 'Internal: all who are logged in may pull',
  public: 'Public: anyone may pull, without a login',
};

export function VisibilityBadge({ visibility, deletedAt }: Pick<NamespaceSummary, 'visibility' | 'deletedAt'>) {
  if (deletedAt) return <span class="badge">deleted</span>;
  return (
    <span class="badge" title={visibilityTexts[visibility]}>
      {visibility !== 'public' && <Icon name={visibility === 'internal' ? 'team' : 'lock'} />} {visibility}
    </span>
  );
}
