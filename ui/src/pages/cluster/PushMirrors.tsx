import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { fetchPushMirrors, operateOn, type Problem, type PushMirror } from '../../api/pushMirrors';
import { ConfirmDialog } from '../../components/Dialog';
import { Bar, Card, Fact, Table, Time } from '../../components/display';
import { Async, EmptyState, ErrorNotice, Notice } from '../../components/states';
import { counted, durationText, numberText, shortDigest } from '../../lib/format';
import { refreshQueries, useAction, useQuery } from '../../lib/query';
import { SectionHead } from './SectionHead';

const pollIntervalMs = 2000;

/** Asks before it sends an operation. The question keeps the values that were shown when it was opened. */
type Ask = (verb: string, title: string, consequence: string, send: () => Promise<unknown>) => void;

const omittedText = ({ omitted: { cached, filtered } }: PushMirror) =>
  [
    cached > 0 && `${counted(cached, 'tag')} cached on demand`,
    filtered > 0 && `${counted(filtered, 'tag')} by the filter`,
  ]
    .filter(Boolean)
    .join(', ');

const Value = ({ digest }: { digest: string | null }) =>
  digest ? <code title={digest}>{shortDigest(digest)}</code> : <span class="quiet">none</span>;

function ProblemRow({ mirror, problem, ask }: { mirror: PushMirror; problem: Problem; ask: Ask }) {
  const { image, state } = problem;
  const choice = (keep: string, verb: string, consequence: string) => (
    <button
      class="button"
      aria-label={`${verb} for ${image}`}
      onClick={() =>
        ask(verb, `${verb} for ${image}?`, consequence, () => operateOn(mirror, 'resolve', { image, keep }))
      }
    >
      {verb}
    </button>
  );
  return (
    <tr>
      <th scope="row">
        {image} <span class={state === 'skipped' ? 'badge' : 'badge warn'}>{state}</span>
        {problem.error && <span class="detail">{problem.error}</span>}
      </th>
      <td>
        <Value digest={problem.source} />
      </td>
      <td>
        <Value digest={problem.target} />
      </td>
      <td class="control">
        {state === 'conflict' && (
          <>
            {choice('source', 'Overwrite the target', `${mirror.name} loses the value that it has now.`)}{' '}
            {choice('target', 'Keep the target', 'The two sites differ until this tag is pushed again.')}
          </>
        )}
      </td>
    </tr>
  );
}

function HeldDeletes({ mirror, ask }: { mirror: PushMirror; ask: Ask }) {
  const count = mirror.heldDeletes;
  const what = counted(count, 'delete');
  const choice = (verb: string, consequence: string, values: object) => (
    <button
      class="button"
      onClick={() => ask(verb, `${verb} ${what}?`, consequence, () => operateOn(mirror, 'confirm-deletes', values))}
    >
      {verb} {what}
    </button>
  );
  return (
    <Notice tone="warn">
      Many tags were deleted here, and the target keeps them until you decide.{' '}
      {choice('Confirm', `${mirror.name} loses these tags too.`, { count })}{' '}
      {choice('Drop', `${mirror.name} keeps these tags.`, { keepTarget: true })}
    </Notice>
  );
}

function MirrorCard({ mirror, ask }: { mirror: PushMirror; ask: Ask }) {
  const { replicated, pending, failed, conflicts, heldDeletes, problems } = mirror;
  const stuck = failed + conflicts + heldDeletes;
  const total = replicated + pending + stuck;
  const check = useAction(() => operateOn(mirror, 'check').then(refreshQueries));
  return (
    <Card title={mirror.name} aside={<span class="quiet">{mirror.url}</span>}>
      <div class="card-body stack">
        <dl class="facts across">
          <Fact name="Replicated">
            {numberText(replicated)} of {numberText(total)}
            <Bar part={total > 0 ? replicated / total : 1} tone={stuck > 0 || mirror.error ? 'bad' : ''} />
          </Fact>
          <Fact name="Lag">{total > replicated ? durationText(mirror.lagSeconds) : 'none'}</Fact>
          <Fact name="Backlog">
            {numberText(pending)} pending
            <span class="detail">
              {numberText(failed)} failed, {counted(conflicts, 'conflict')}
            </span>
          </Fact>
          {omittedText(mirror) && <Fact name="Omitted">{omittedText(mirror)}</Fact>}
          <Fact name="Last check">
            {mirror.checking ? 'running' : <Time time={mirror.checkedAt * 1000 || null} otherwise="never" />}
          </Fact>
        </dl>
        {mirror.paused && <Notice tone="warn">Paused: {mirror.paused}</Notice>}
        {mirror.error && <Notice tone="bad">The target is unreachable: {mirror.error}</Notice>}
        {!mirror.node && <Notice tone="warn">No node works on this rule at the moment.</Notice>}
        {heldDeletes > 0 && <HeldDeletes mirror={mirror} ask={ask} />}
        <ErrorNotice error={check.error} />
        <div>
          <button class="button" onClick={() => check.run()}>
            Check {mirror.name} now
          </button>
        </div>
      </div>
      {problems.length > 0 && (
        <Table label={`Problems of ${mirror.name}`}>
          <thead>
            <tr>
              <th scope="col">Image</th>
              <th scope="col">Here</th>
              <th scope="col">At the target</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {problems.map((problem) => (
              <ProblemRow key={problem.image} mirror={mirror} problem={problem} ask={ask} />
            ))}
          </tbody>
        </Table>
      )}
      {problems.length < stuck + mirror.skipped && (
        <p class="card-body quiet">These are the first {numberText(problems.length)}.</p>
      )}
    </Card>
  );
}

export function PushMirrors() {
  const status = useQuery(['push mirrors'], fetchPushMirrors, { pollIntervalMs });
  const [dialog, setDialog] = useState<VNode>();
  const ask: Ask = (verb, title, consequence, send) =>
    setDialog(
      <ConfirmDialog
        title={title}
        verb={verb}
        action={() => send().then(refreshQueries)}
        onClose={() => setDialog(undefined)}
      >
        <p>{consequence}</p>
      </ConfirmDialog>,
    );
  return (
    <>
      <SectionHead title="Push mirrors" subtitle="The registries to which this one replicates its images." />
      <Async query={status}>
        {({ mirrors }) =>
          mirrors.length > 0 ? (
            mirrors.map((mirror) => <MirrorCard key={mirror.name} mirror={mirror} ask={ask} />)
          ) : (
            <div class="card">
              <EmptyState icon="refresh" title="Nothing is replicated to another registry">
                <p>
                  Add one to <code>extensions.pushMirrors.registries</code> in the configuration.
                </p>
              </EmptyState>
            </div>
          )
        }
      </Async>
      {dialog}
    </>
  );
}
