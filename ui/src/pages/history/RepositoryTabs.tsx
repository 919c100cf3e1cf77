import { Tabs } from '../../components/navigation';
import { paths } from '../../lib/paths';

export type RepositoryTab = 'tags' | 'history' | 'untagged';

export const RepositoryTabs = ({ name, current }: { name: string; current: RepositoryTab }) => (
  <Tabs
    label="Parts of the repository"
    tabs={[
      { label: 'Tags', to: paths.repository(name), current: current === 'tags' },
      { label: 'History', to: paths.history(name), current: current === 'history' },
      { label: 'Untagged', to: paths.history(name, { view: 'untagged' }), current: current === 'untagged' },
    ]}
  />
);
