import { useTitle } from '../../lib/hooks';
import { useLocation } from '../../lib/router';
import { NamespaceRestore, RestorableLog } from './ActivityLog';

export function ActivityPage() {
  const namespace = useLocation().query.get('namespace');
  useTitle('Activity');
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Activity</h1>
          <p class="subtitle">Who changed tags, members, rules and users, as far as you may see it.</p>
        </div>
      </div>
      <RestorableLog
        title={namespace ? `Changes in ${namespace}` : 'Changes'}
        aside={namespace && <NamespaceRestore namespace={namespace} />}
      />
    </>
  );
}
