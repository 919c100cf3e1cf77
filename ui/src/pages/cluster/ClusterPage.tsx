import type { FunctionComponent } from 'preact';
import { Tabs } from '../../components/navigation';
import { chosen } from '../../lib/router';
import { useViewer } from '../../lib/viewer';
import { clusterOnly } from '../../settings';
import { GarbageCollection } from './GarbageCollection';
import { Members } from './Members';
import { Mirrors } from './Mirrors';
import { PushMirrors } from './PushMirrors';
import { ReadOnlySwitch } from './ReadOnlySwitch';
import { Sites } from './Sites';
import { Storage } from './Storage';

const sectionsFor = (admin?: boolean): Record<string, { label: string; Content: FunctionComponent }> => ({
  '': { label: 'Members', Content: Members },
  // The sizes come from the search, which may be off together with the other pages.
  ...(clusterOnly ? {} : { storage: { label: 'Storage', Content: Storage } }),
  mirrors: { label: 'Mirrors', Content: Mirrors },
  ...(admin && { 'push-mirrors': { label: 'Push mirrors', Content: PushMirrors } }),
  ...(admin && { sites: { label: 'Sites', Content: Sites } }),
  gc: { label: 'Garbage collection', Content: GarbageCollection },
  ...(admin && { 'read-only': { label: 'Read-only', Content: ReadOnlySwitch } }),
});

export function ClusterPage({ section }: { section: string }) {
  const sections = sectionsFor(useViewer().caller?.privileges.admin);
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
