import { useState } from 'preact/hooks';
import { compareSites, fetchSites, type OtherSite, type SiteStatus } from '../../api/sites';
import { Dialog } from '../../components/Dialog';
import { Card, Fact, Tile } from '../../components/display';
import { WithCode } from '../../components/WithCode';
import { Async, EmptyState, Notice } from '../../components/states';
import { counted, durationText, numberText } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { SectionHead } from './SectionHead';

const pollIntervalMs = 2000;

const ageText = (seconds: number | null) => (seconds === null ? 'No copy' : durationText(seconds));

const SiteCard = ({ site }: { site: OtherSite }) => (
  <Card title={site.name} aside={<span class="quiet">{site.url}</span>}>
    <dl class="facts across card-body">
      <Fact name="Role">{site.role}</Fact>
      {site.role === 'standby' && (
        <>
          <Fact name="Age of the copy">{ageText(site.copyAgeSeconds)}</Fact>
          <Fact name="Pending changes">{numberText(site.pending)}</Fact>
        </>
      )}
    </dl>
  </Card>
);

const Problems = ({ problems }: { problems: string[] }) => (
  <>
    {problems.map((problem) => (
      <Notice key={problem} tone="warn">
        <WithCode text={problem} />
      </Notice>
    ))}
  </>
);

const Paired = ({ status }: { status: SiteStatus }) => (
  <>
    <Problems problems={status.problems} />
    <dl class="tiles">
      <Tile name="This site" detail={status.role}>
        {status.name}
      </Tile>
      <Tile name="Primary" detail={`epoch ${status.epoch}`}>
        {status.primary}
      </Tile>
      <Tile name="Copying" tone={status.healthy ? 'good' : 'warn'} detail="of images and access">
        {status.healthy ? 'Healthy' : 'Degraded'}
      </Tile>
      {status.role === 'standby' && (
        <Tile name="Age of the copy" detail={counted(status.pending, 'pending change')}>
          {ageText(status.copyAgeSeconds)}
        </Tile>
      )}
    </dl>
    {status.sites.map((site) => (
      <SiteCard key={site.name} site={site} />
    ))}
  </>
);

function Comparison() {
  return (
    <Async query={useQuery(['comparison of sites'], compareSites, { forget: true })}>
      {({ result, items, omitted }) => (
        <>
          <Problems problems={result.errors} />
          {result.equal && <p>The sites have the same images and access.</p>}
          <ul class="chips">
            {items.map(({ site, item, unsent }) => (
              <li key={site + item} class="chip">
                {site}: {item.replace(/([0-9a-f]{12})[0-9a-f]{52,}/, '$1')}
                {unsent && ' (never sent)'}
              </li>
            ))}
          </ul>
          {omitted > 0 && <p>And {counted(omitted, 'further difference')}.</p>}
        </>
      )}
    </Async>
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
  const [isComparing, setComparing] = useState(false);
  const close = () => setComparing(false);
  return (
    <>
      <SectionHead title="Sites" subtitle="The primary takes all changes, and its standbys copy them.">
        {Boolean(status.data?.sites.length) && (
          <button class="button" onClick={() => setComparing(true)}>
            Compare
          </button>
        )}
      </SectionHead>
      <Async query={status}>{(found) => (found.role === 'unpaired' ? <Unpaired /> : <Paired status={found} />)}</Async>
      {isComparing && (
        <Dialog title="Differences between the sites" onClose={close}>
          <Comparison />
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
