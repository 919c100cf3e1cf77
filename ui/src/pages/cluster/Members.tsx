// The live state of the cluster, as the node that serves the page sees it.
import { useState } from 'preact/hooks';
import type { ClusterStatus } from '../../api/operations';
import { Card } from '../../components/display';
import { SpaceFacts } from '../../components/Space';
import { Loading, Notice } from '../../components/states';
import { WithCode } from '../../components/WithCode';
import { durationText } from '../../lib/format';
import { useInterval, useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { aliveText, isSingle, lacksSpace, nameOf, replicasOf, type Tone } from '../../model/cluster';
import { clusterOnly, prefix } from '../../settings';
import { CacheNodes } from './CacheNodes';
import { AvoidedPeers, MissingCacheNodes } from './UnusedPeers';
import { ClusterTiles } from './ClusterTiles';
import { Jobs } from './Jobs';
import { MemberTable } from './MemberTable';
import { Metadata } from './Metadata';
import { Replication } from './Replication';
import { Shares } from './Shares';
import { Throughput } from './Throughput';
import { useClusterStatus, type Poll } from './useClusterStatus';

const maxOpenAlarms = 8;
const healthWords: Record<ClusterStatus['health'], { word: string; tone: Tone }> = {
  healthy: { word: 'Healthy', tone: 'good' },
  degraded: { word: 'Degraded', tone: 'warn' },
  down: { word: 'Down', tone: 'bad' },
};

function Health({ status }: { status: ClusterStatus }) {
  const { word, tone } = healthWords[status.health];
  return (
    <p class="subtitle cluster-data">
      <strong id="health" class={`figure dotted ${tone}`}>
        {word}
      </strong>{' '}
      as seen by {nameOf(status, status.self)}
    </p>
  );
}

function Freshness({ poll: { receivedAt, failure } }: { poll: Poll }) {
  const [now, setNow] = useState(Date.now());
  useInterval(() => setNow(Date.now()), 1000);
  if (!receivedAt) return <p class="dotted quiet">{failure ? 'no data' : 'connecting'}</p>;
  const seconds = (now - receivedAt) / 1000;
  const age = seconds < 1 ? 'just now' : `${durationText(seconds)} ago`;
  return (
    <p class={`dotted ${failure ? 'bad' : 'good'}`}>
      {failure ? 'stale' : 'live'}, updated {age}
    </p>
  );
}

function ConnectionNotice({ poll: { receivedAt, failure } }: { poll: Poll }) {
  if (!failure) return null;
  // Without the login page, loading this page again makes the browser ask for the password.
  const login = prefix + (clusterOnly ? '/cluster' : paths.login('/cluster'));
  return (
    <Notice tone="bad">
      <p id="connection">
        <strong>{failure.message}</strong>{' '}
        {receivedAt && `The data below is from ${new Date(receivedAt).toLocaleTimeString()}.`}{' '}
        {failure.needsLogin && <a href={login}>Log in</a>}
      </p>
    </Notice>
  );
}

function Alarms({ status }: { status: ClusterStatus }) {
  const { drift = [] } = status;
  const alarms = [...(status.degraded ?? []), ...(status.retention_waits ?? [])];
  if (alarms.length + drift.length === 0) return null;
  const names = (ids: string[]) => ids.map((id) => nameOf(status, id)).join(', ');
  const items = alarms.map((text) => (
    <li key={text}>
      <WithCode text={text} />
    </li>
  ));
  return (
    <Notice tone={status.health === 'down' ? 'bad' : 'warn'}>
      <div id="alarms">
        <h2>{status.health === 'down' ? 'Pushes through this node fail' : 'Needs attention'}</h2>
        <ul id="degraded">{items.slice(0, maxOpenAlarms)}</ul>
        {items.length > maxOpenAlarms && (
          <details>
            <summary>{items.length - maxOpenAlarms} more</summary>
            <ul>{items.slice(maxOpenAlarms)}</ul>
          </details>
        )}
        {drift.length > 0 && (
          <div id="drift">
            <h3>Settings that differ between members</h3>
            <ul>
              {drift.map(({ rule, groups }) => (
                <li key={rule}>
                  {rule}: {groups.map(names).join(' | ')}
                </li>
              ))}
            </ul>
          </div>
        )}
      </div>
    </Notice>
  );
}

export function Members() {
  const poll = useClusterStatus();
  const { status, failure } = poll;
  const state = failure ? (failure.needsLogin ? 'login' : 'stale') : status ? 'live' : 'connecting';
  useTitle(status ? `Cluster: ${aliveText(status)}` : 'Cluster');
  return (
    <div id="cluster" class="stack" data-state={state}>
      <div class="page-head">
        <div>
          <h1 id="title">
            {status && isSingle(status) ? 'Single node' : `Cluster ${status?.cluster?.slice(0, 12) ?? ''}`}
          </h1>
          {status && <Health status={status} />}
        </div>
        <Freshness poll={poll} />
      </div>
      <ConnectionNotice poll={poll} />
      {state === 'connecting' && <Loading />}
      {status && (
        <div class="stack cluster-data">
          <Alarms status={status} />
          <ClusterTiles status={status} />
          <MemberTable status={status} />
          {replicasOf(status) !== null && <Shares status={status} />}
          {status.avoidedPeers && <AvoidedPeers peers={status.avoidedPeers} />}
          {status.cache_nodes && <CacheNodes nodes={status.cache_nodes} />}
          {status.missingCacheNodes && <MissingCacheNodes nodes={status.missingCacheNodes} />}
          <Throughput status={status} />
          {!status.bucket && <Replication status={status} />}
          {status.space && (
            <Card title="Space" id="space">
              <div class="card-body">
                <SpaceFacts space={status.space} isFull={lacksSpace(status)} />
              </div>
            </Card>
          )}
          <Metadata status={status} />
          {status.jobs && <Jobs jobs={status.jobs} />}
        </div>
      )}
    </div>
  );
}
