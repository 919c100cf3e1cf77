// The guides for the users of a registry. They are part of the program, so they match its version and need no network.
import { Card } from '../components/display';
import { Markdown } from '../components/Markdown';
import { Tabs } from '../components/navigation';
import { Async } from '../components/states';
import { useTitle } from '../lib/hooks';
import { paths } from '../lib/paths';
import { useQuery } from '../lib/query';
import { prefix } from '../settings';
import { NotFoundPage } from './NotFoundPage';

const guides = new Map([
  ['use-the-web-ui', { label: 'Web UI', load: () => import('../../../docs/how-to/use-the-web-ui.md?raw') }],
  ['set-up-a-team', { label: 'Teams', load: () => import('../../../docs/how-to/set-up-a-team.md?raw') }],
  ['manage-images', { label: 'Images', load: () => import('../../../docs/how-to/manage-images.md?raw') }],
  ['restore-tags', { label: 'Restores', load: () => import('../../../docs/how-to/restore-tags.md?raw') }],
  [
    'find-vulnerable-images',
    { label: 'Vulnerabilities', load: () => import('../../../docs/how-to/find-vulnerable-images.md?raw') },
  ],
]);

/** Moves the title out of the text and drops the pictures. Links to other documents than these become plain text. */
function partsOf(text: string) {
  const [title = '', ...lines] = text.split('\n');
  const body = lines
    .filter((line) => !line.startsWith('!['))
    .map((line) => line.replace(/^##/, '#'))
    .join('\n')
    .replace(/\]\(([\w-]+)\.md[^)]*\)/g, (link, name) =>
      guides.has(name) ? `](${location.origin}${prefix}${paths.guide(name)})` : link,
    );
  return { title: title.replace(/^# /, ''), body };
}

export function GuidePage({ name }: { name: string }) {
  const guide = guides.get(name);
  const query = useQuery(['guide', name], async () => partsOf((await guide?.load())?.default ?? ''));
  useTitle(query.data?.title || 'Guides');
  if (!guide) return <NotFoundPage />;
  return (
    <>
      <h1>Guides</h1>
      <Tabs
        label="Guides"
        tabs={[...guides].map(([key, { label }]) => ({ label, to: paths.guide(key), current: key === name }))}
      />
      <Async query={query}>
        {({ title, body }) => (
          <Card title={title}>
            <Markdown text={body} />
          </Card>
        )}
      </Async>
    </>
  );
}
