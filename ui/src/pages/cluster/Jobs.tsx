import type { Job } from '../../api/operations';
import { Card, Table } from '../../components/display';
import { counted, daysText, durationText } from '../../lib/format';

const columns = ['Job', 'Last result', 'Last success', 'State', 'Period', 'Members', 'Modes'];
const states: Record<Job['state'], string> = {
  off: 'Off',
  idle: 'Idle',
  running: 'Running',
  elsewhere: 'Left to another member',
  stopped: 'Stopped in this mode',
  waiting: 'Waiting for the metadata',
};

const nameOf = ({ name, instance }: Job) => (instance ? `${name}/${instance}` : name);
const periodText = (seconds: number) => (seconds < 1 ? `${Math.round(seconds * 1000)} ms` : daysText(seconds));

function resultText({ last_result: result }: Job): string {
  if (!result) return 'None yet';
  const age = durationText(result.age_seconds);
  return result.error ? `Failed ${age} ago: ${result.error}` : `Succeeded ${age} ago`;
}

const successText = ({ last_success_age_seconds: age }: Job) => (age === undefined ? 'Never' : `${daysText(age)} ago`);
const hasFailed = (job: Job) => Boolean(job.last_result?.error);

/** The table is folded unless a job has failed, and begins with those that have. */
export function Jobs({ jobs }: { jobs: Job[] }) {
  const allModes = new Set(jobs.flatMap((job) => job.modes));
  const started = jobs.filter((job) => job.state !== 'off');
  const failed = started.filter(hasFailed);
  return (
    <Card title="Background jobs of this node">
      <details id="job-list" open={failed.length > 0}>
        <summary class={failed.length > 0 ? 'bad' : undefined}>
          {counted(started.length, 'job')}, {failed.length || 'none'} failing
        </summary>
        <Table id="jobs" label="Table of background jobs">
          <thead>
            <tr>
              {columns.map((name) => (
                <th key={name} scope="col">
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {[...failed, ...started.filter((job) => !hasFailed(job))].map((job, index) => (
              <tr key={index}>
                <th scope="row">{nameOf(job)}</th>
                <td class={hasFailed(job) ? 'bad' : undefined}>{resultText(job)}</td>
                <td>{successText(job)}</td>
                <td>{states[job.state]}</td>
                <td>{periodText(job.period_seconds)}</td>
                <td>{job.led ? 'One leads' : 'Each'}</td>
                <td>{job.modes.length === allModes.size ? 'All' : job.modes.join(', ')}</td>
              </tr>
            ))}
          </tbody>
        </Table>
      </details>
    </Card>
  );
}
