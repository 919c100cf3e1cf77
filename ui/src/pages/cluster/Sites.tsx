import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { fetchPushMirrors, type PushMirror } from '../../api/pushMirrors';
import { compareSites, fetchSites, type OtherSite, type SiteComparison, type SiteStatus } from '../../api/sites';
import { Dialog } from '../../components/Dialog';
import { Card, Fact, Tile } from '../../components/display';
import { WithCode } from '../../components/WithCode';
import { Async, EmptyState, ErrorNotice, Notice } from '../../components/states';
import { counted, durationText, numberText, sentence } from '../../lib/format';
import { useAction, useQuery } from '../../lib/query';
import { omittedText } from './PushMirrors';
import { SectionHead } from './SectionHead';

const pollIntervalMs = 2000;

const Names = ({ names }: { names: string[] }) => (
  <ul class="chips">
    {names.map((name) => (
      <li key={name} class="chip">
        {name}
      </li>
    ))}
  </ul>
);

function Images({ rule }: { rule: PushMirror }) {
  const total = rule.replicated + rule.pending + rule.failed + rule.conflicts + rule.heldDeletes;
  const omitted = omittedText(rule);
  return (
    <div>
      <Link to="/cluster/push-mirrors">
        {numberText(rule.replicated)} of {numberText(total)} sent
      </Link>{' '}
      {rule.error && <span class="badge warn">stopped</span>}{' '}
      {rule.conflicts > 0 && <span class="badge warn">{counted(rule.conflicts, 'conflict')}</span>}
      {omitted && <span class="detail">Omitted: {omitted}</span>}
    </div>
  );
}

/** `rules` is undefined while they are not known. */
function SiteCard({ site, rules }: { site: OtherSite; rules?: PushMirror[] }) {
  const { connected, equal, lastContactSeconds, differingFiles } = site;
  const verdict = (same: boolean) => (
    <span class={connected && same ? 'badge good' : 'badge warn'}>
      {connected ? (same ? 'equal' : 'different') : 'unknown'}
    </span>
  );
  return (
    <Card
      title={site.name}
      aside={
        <span class="quiet">
          {site.role} at {site.url}
        </span>
      }
    >
      <dl class="facts across card-body">
        <Fact name="Last contact">
          {lastContactSeconds === null ? 'none yet' : `${durationText(lastContactSeconds)} ago`}
        </Fact>
        <Fact name="Access">{verdict(equal)}</Fact>
        <Fact name="Logins and rules in files">
          {verdict(differingFiles.length === 0)}
          <span class="detail">{differingFiles.join(', ')}</span>
        </Fact>
        <Fact name="Images">
          {rules?.map((rule) => <Images key={rule.name} rule={rule} />) ?? '–'}
          {rules?.length === 0 && <span class="badge warn">no rule sends any</span>}
        </Fact>
      </dl>
    </Card>
  );
}

function NameCard({ title, names, children }: { title: string; names: string[]; children: ComponentChildren }) {
  if (names.length === 0) return null;
  return (
    <Card title={title}>
      <div class="card-body lines">
        <Names names={names} />
        <p class="quiet">{children}</p>
      </div>
    </Card>
  );
}

function Paired({ status }: { status: SiteStatus }) {
  const { role, conflict, healthy, copyAgeSeconds } = status;
  const rules = useQuery(['push mirrors'], fetchPushMirrors, { pollIntervalMs }).data?.mirrors;
  return (
    <>
      {status.problems.map((problem) => (
        <Notice key={problem} tone={conflict ? 'bad' : 'warn'}>
          <WithCode text={/^\S+:/.test(problem) ? problem : sentence(problem)} />
        </Notice>
      ))}
      <dl class="tiles">
        <Tile name="This site" detail={role}>
          {status.name}
        </Tile>
        <Tile name="Primary" tone={conflict ? 'bad' : ''} detail={`epoch ${status.epoch}`}>
          {conflict ? 'In conflict' : status.primary}
        </Tile>
        <Tile name="Exchange of access" tone={healthy ? 'good' : 'warn'} detail={counted(status.records, 'record')}>
          {healthy ? 'Healthy' : 'Degraded'}
        </Tile>
        {role !== 'primary' && (
          <Tile name="Age of the copy" detail="later changes may be missing">
            {copyAgeSeconds === null ? 'No copy' : durationText(copyAgeSeconds)}
          </Tile>
        )}
      </dl>
      {status.sites.map((site) => (
        <SiteCard key={site.name} site={site} rules={rules?.filter((rule) => rule.site === site.name)} />
      ))}
      <NameCard title="Disabled at this site" names={status.disabled}>
        These stay locked out here until you run <code>hansa sites enable</code>.
      </NameCard>
      <NameCard title="Dropped changes" names={status.discarded}>
        This site had not sent these when another one became the primary. Repeat those that you still want.
      </NameCard>
      {status.truncated && <p class="quiet">The lists show only their first entries.</p>}
    </>
  );
}

function Differences({
  site: { name, equal, error, differences, differingFiles, truncated },
}: {
  site: SiteComparison;
}) {
  const names = [...differences, ...differingFiles];
  if (equal && names.length === 0) return <p>The site {name} grants the same access.</p>;
  return (
    <>
      {error && (
        <Notice tone="bad">
          The comparison with {name} has failed: <WithCode text={error} />
        </Notice>
      )}
      {(names.length > 0 || !error) && (
        <p>
          The site {name} differs{truncated && ', among other things,'} in:
        </p>
      )}
      {names.length > 0 && <Names names={names} />}
    </>
  );
}

const Unpaired = () => (
  <div class="card">
    <EmptyState icon="team" title="This registry is not paired with another site">
      <p>
        To begin, run <code>hansa sites invite</code> on a node of the site that has the teams.
      </p>
    </EmptyState>
  </div>
);

export function Sites() {
  const status = useQuery(['sites'], fetchSites, { pollIntervalMs });
  const [compared, setCompared] = useState<SiteComparison[]>();
  const compare = useAction(async () => setCompared((await compareSites()).sites));
  const close = () => setCompared(undefined);
  return (
    <>
      <SectionHead
        title="Sites"
        subtitle="The registries that share their users, namespaces, robots and keys with this one."
      >
        {Boolean(status.data?.sites.length) && (
          <button class="button" aria-disabled={compare.busy} onClick={() => compare.run()}>
            Compare access
          </button>
        )}
      </SectionHead>
      <ErrorNotice error={compare.error} />
      <Async query={status}>{(found) => (found.role === 'unpaired' ? <Unpaired /> : <Paired status={found} />)}</Async>
      {compared && (
        <Dialog title="Access at the other sites" onClose={close}>
          {compared.map((site) => (
            <Differences key={site.name} site={site} />
          ))}
          <div class="dialog-actions">
            <button class="button" onClick={close}>
              Close
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
