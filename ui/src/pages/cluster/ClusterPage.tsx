import type { FunctionComponent } from 'preact';
import { Tabs } from '../../components/navigation';
import { chosen } from '../../lib/router';
import { clusterOnly } from '../../settings';
import { GarbageCollection } from './GarbageCollection';
import { Members } from './Members';
import { Mirrors } from './Mirrors';
import { Storage } from './Storage';

const sections: Record<string, { label: string; Content: FunctionComponent }> = {
  '': { label: 'Members', Content: Members },
  // The sizes come from the search, which may be off together with the other pages.
  ...(clusterOnly ? {} : { storage: { label: 'Storage', Content: Storage } }),
  mirrors: { label: 'Mirrors', Content: Mirrors },
  gc: { label: 'Garbage collection', Content: GarbageCollection },
};

export function ClusterPage({ section }: { section: string }) {
  const current = chosen(section, sections);
  const { Content } = sections[current]!;
  const tabs = Object.entries(sections).map(([name, { label }]) => ({
    label,
    to: name ? `/cluster/${name}` : '/cluster',
    current: name === current,
  }));
  return (
    <>
      <Tabs label="Cluster" tabs={tabs} />
      <Content />
    </>
  );
}
