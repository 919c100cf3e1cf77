import { Link } from 'wouter-preact';
import { Bar, Card, Table, Tile } from '../../components/display';
import { StepText } from '../../components/StepText';
import { counted, sizeText } from '../../lib/format';
import { paths } from '../../lib/paths';
import { totalSize, type ChangedSetting, type ComparedLayer, type Comparison } from '../../model/comparison';

function LayerList({
  layers,
  change,
  largest,
}: {
  layers: ComparedLayer[];
  change: 'removed' | 'added';
  largest: number;
}) {
  return (
    <ol class="compared-layers">
      {layers.map((step, index) => (
        <li key={index} class={step.shared ? 'shared' : change} title={step.argument}>
          <span class="change">{step.shared ? 'shared' : change}</span>
          <StepText step={step} />
          <Bar part={step.layer.size / largest} tone={step.shared ? 'inherited' : change} />
          <span class="number">{sizeText(step.layer.size)}</span>
        </li>
      ))}
    </ol>
  );
}

function Settings({ from, to, settings }: { from: string; to: string; settings: ChangedSetting[] }) {
  if (settings.length === 0) return <p class="card-body quiet">The settings, labels and annotations are the same.</p>;
  const unset = <span class="quiet">not set</span>;
  return (
    <Table id="changed-settings" label="Table of changed settings">
      <thead>
        <tr>
          <th scope="col">Setting</th>
          <th scope="col">{from}</th>
          <th scope="col">{to}</th>
        </tr>
      </thead>
      <tbody>
        {settings.map(({ group, name, before, after }) => (
          <tr key={`${group} ${name}`}>
            <th scope="row">
              {name}
              <span class="detail">{group}</span>
            </th>
            <td>{before === undefined ? unset : <del>{before}</del>}</td>
            <td>{after === undefined ? unset : <ins>{after}</ins>}</td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

export function Differences({
  repository,
  from,
  to,
  comparison,
}: {
  repository: string;
  from: string;
  to: string;
  comparison: Comparison;
}) {
  const { before, after, settings } = comparison;
  const growth = totalSize(after) - totalSize(before);
  const added = after.filter(({ shared }) => !shared);
  const shared = after.filter(({ shared }) => shared);
  const largest = Math.max(...[...before, ...after].map(({ layer }) => layer.size));
  const open = (tag: string) => <Link to={paths.image({ repository, tag })}>Open {tag}</Link>;
  return (
    <>
      <dl class="tiles">
        <Tile name="Change in size" detail={`${sizeText(totalSize(before))} to ${sizeText(totalSize(after))}`}>
          {growth < 0 ? '−' : '+'}
          {sizeText(Math.abs(growth))}
        </Tile>
        <Tile name="Download for the update" detail={counted(added.length, 'new layer')}>
          {sizeText(totalSize(added))}
        </Tile>
        <Tile name="Shared" detail={counted(shared.length, 'layer')}>
          {sizeText(totalSize(shared))}
        </Tile>
        <Tile name="Changed settings">{settings.length}</Tile>
      </dl>
      <div class="halves">
        <Card title={`From ${from}`} aside={open(from)}>
          <LayerList layers={before} change="removed" largest={largest} />
        </Card>
        <Card title={`To ${to}`} aside={open(to)}>
          <LayerList layers={after} change="added" largest={largest} />
        </Card>
      </div>
      <Card title="Settings">
        <Settings from={from} to={to} settings={settings} />
      </Card>
    </>
  );
}
