import type { ClusterStatus, MetadataStatus, Voter } from '../../api/operations';
import { Card, Fact, Table } from '../../components/display';
import { counted, numberText, sizeText } from '../../lib/format';
import { engineOf, isSingle } from '../../model/cluster';

function StoreFacts({ metadata }: { metadata: MetadataStatus }) {
  const { loaded_keys = 0, applied = 0, target = 0, db_size = 0 } = metadata;
  return (
    <>
      <Fact name="Stored in">
        {engineOf(metadata)}, {metadata.reachable ? 'reachable' : 'not reachable from this node'}
      </Fact>
      <Fact name="Local copy">
        {metadata.loading
          ? `loading, ${counted(loaded_keys, 'record')} so far`
          : `revision ${numberText(applied)} of ${numberText(target)}`}
      </Fact>
      {metadata.kind === 'log' ? (
        <Fact name="Newest checkpoint">{metadata.checkpoint || 'none yet'}</Fact>
      ) : (
        <Fact name="Size">
          {sizeText(db_size)}
          {metadata.out_of_space && ', nearly full'}
        </Fact>
      )}
      {metadata.alarm && <Fact name="Alarm">{metadata.alarm}</Fact>}
    </>
  );
}

function VoterTable({ voters }: { voters: Voter[] }) {
  return (
    <Table id="voters" label="Table of the members that run etcd">
      <thead>
        <tr>
          <th scope="col">Member that runs etcd</th>
          <th scope="col">Role</th>
          <th scope="col">Responds</th>
          <th scope="col" class="number">
            Applied index
          </th>
        </tr>
      </thead>
      <tbody>
        {voters.map((voter) => (
          <tr key={voter.member}>
            <th scope="row">{voter.name || voter.node || voter.member}</th>
            <td>{voter.learner ? 'learner' : voter.leader ? 'voter, leader' : 'voter'}</td>
            <td class={voter.answers ? 'good' : 'bad'}>{voter.answers ? 'yes' : 'no'}</td>
            <td class="number">{numberText(voter.applied ?? 0)}</td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

export function Metadata({ status }: { status: ClusterStatus }) {
  const voters = status.voters?.members ?? [];
  return (
    <Card title="Metadata">
      <dl id="metadata" class="facts across card-body">
        {isSingle(status) ? (
          <Fact name="Stored in">this node’s own database</Fact>
        ) : (
          <StoreFacts metadata={status.metadata ?? {}} />
        )}
        <Fact name="Revision">{numberText(status.revision ?? 0)}</Fact>
        {!status.bucket && (
          <Fact name="Replica placement">
            {counted(status.layout?.members?.length ?? 0, 'member')} (layout {status.layout?.number ?? 0})
          </Fact>
        )}
      </dl>
      {voters.length > 0 && <VoterTable voters={voters} />}
    </Card>
  );
}
