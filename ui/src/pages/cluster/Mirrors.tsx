import { fetchMirrors, type SyncRound, type Upstream } from '../../api/operations';
import { Bar, Card, Fact, Time } from '../../components/display';
import { Async, EmptyState, Notice } from '../../components/states';
import { WithCode } from '../../components/WithCode';
import { counted, durationText, numberText, sizeText } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { SectionHead } from './SectionHead';

function RoundFact({ name, round }: { name: string; round: SyncRound }) {
  const { copied, unchanged, skipped, failed } = round;
  const tags = Object.entries({ copied, unchanged, skipped, failed }).map(
    ([outcome, count]) => `${numberText(count)} ${outcome}`,
  );
  return (
    <Fact name={name}>
      <Time time={round.finishedMs} />, {sizeText(round.fetchedBytes)} fetched
      <span class="detail">{tags.join(', ')}</span>
    </Fact>
  );
}

const Skips = ({ skips }: { skips: string[] | undefined }) =>
  skips ? (
    <Notice tone="warn">
      <strong>Skipped</strong>
      <ul>
        {skips.map((skip) => (
          <li key={skip}>
            <WithCode text={skip} />
          </li>
        ))}
      </ul>
    </Notice>
  ) : null;

function UpstreamCard({ upstream }: { upstream: Upstream }) {
  const { usage, last, running, pollIntervalMs } = upstream;
  const modes = [
    upstream.onDemand && 'on demand',
    pollIntervalMs > 0 && `synced every ${durationText(pollIntervalMs / 1000)}`,
  ];
  const round = running?.failed ? running : last;
  return (
    <Card title={upstream.name} aside={<span class="quiet">{modes.filter(Boolean).join(', ')}</span>}>
      <div class="card-body stack">
        <dl class="facts across">
          <Fact name="In caches">
            {usage.partial && 'at least '}
            {sizeText(usage.bytes)}
            {usage.limit > 0 && ` of ${sizeText(usage.limit)}`}
            {usage.limit > 0 && (
              <Bar part={Math.min(usage.bytes / usage.limit, 1)} tone={usage.limitCanBeMet ? '' : 'bad'} />
            )}
            <span class="detail">{counted(usage.manifests, 'manifest')}</span>
          </Fact>
          {last && <RoundFact name="Last round" round={last} />}
          {running && <RoundFact name="Running round" round={running} />}
          {upstream.nextMs > 0 && (
            <Fact name="Next round">
              <Time time={upstream.nextMs} />
            </Fact>
          )}
        </dl>
        {upstream.pauses.map((pause) => (
          <Notice key={pause} tone="warn">
            {pause}
          </Notice>
        ))}
        {!usage.limitCanBeMet && <Notice tone="warn">The content that is never evicted exceeds the size limit.</Notice>}
        <Skips skips={(last ?? running)?.skips} />
        {round && round.failed > 0 && (
          <Notice tone="warn">
            <strong>{counted(round.failed, 'failure')} in the latest round</strong>
            <ul>
              {round.errors.map((error) => (
                <li key={error}>{error}</li>
              ))}
            </ul>
          </Notice>
        )}
      </div>
    </Card>
  );
}

export function Mirrors() {
  const mirrors = useQuery(['mirrors'], fetchMirrors);
  return (
    <>
      <SectionHead title="Mirrors" subtitle="The registries whose content this one copies." />
      <Async query={mirrors}>
        {({ upstreams }) =>
          upstreams.length > 0 ? (
            upstreams.map((upstream, index) => <UpstreamCard key={index} upstream={upstream} />)
          ) : (
            <div class="card">
              <EmptyState icon="refresh" title="No registry is mirrored">
                <p>
                  Add one to <code>extensions.sync.registries</code> in the configuration.
                </p>
              </EmptyState>
            </div>
          )
        }
      </Async>
      <Skips skips={mirrors.data?.skips} />
    </>
  );
}
