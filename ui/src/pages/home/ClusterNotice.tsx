import { Link } from 'wouter-preact';
import { fetchClusterStatus } from '../../api/operations';
import { Notice } from '../../components/states';
import { WithCode } from '../../components/WithCode';
import { counted, sentence } from '../../lib/format';
import { useQuery } from '../../lib/query';

const pollIntervalMs = 15_000;
const maxShownProblems = 3;

/** Shows nothing while the cluster is healthy. Only for a caller who may see its status. */
export function ClusterNotice() {
  const { data, error } = useQuery(['health'], fetchClusterStatus, { pollIntervalMs });
  if (!error && (!data || data.health === 'healthy')) return null;
  const problems = data?.degraded ?? [error!.message];
  const omitted = problems.length - maxShownProblems;
  return (
    <Notice tone={data?.health === 'down' ? 'bad' : 'warn'}>
      <strong>{data ? `The cluster is ${data.health}.` : 'The status of the cluster is unknown.'}</strong>{' '}
      <Link to="/cluster">Open the cluster page</Link>
      <ul>
        {problems.slice(0, maxShownProblems).map((problem) => (
          <li key={problem}>
            <WithCode text={sentence(problem)} />
          </li>
        ))}
        {omitted > 0 && (
          <li>
            There {omitted === 1 ? 'is' : 'are'} {counted(omitted, 'more problem')}.
          </li>
        )}
      </ul>
    </Notice>
  );
}
