import { useState } from 'preact/hooks';
import { Link, Redirect } from 'wouter-preact';
import { fetchDescription, fetchNamespace, namespaceOf, type Namespace } from '../../api/namespaces';
import { fetchRepository, fetchTags, type ImageSummary, type Repository } from '../../api/search';
import { CacheBadge } from '../../components/CacheBadge';
import { DeletionDialog } from '../../components/DeletionDialog';
import { Card, Fact, KindEmblem, Platforms, RepositoryName, Time } from '../../components/display';
import { Markdown } from '../../components/Markdown';
import { PullCommand } from '../../components/PullCommand';
import { Async } from '../../components/states';
import { TextOrLink } from '../../components/TextOrLink';
import { VisibilityBadge } from '../../components/VisibilityBadge';
import { numberText, partsOfDescription, sizeText } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { navigate } from '../../lib/router';
import { hasLogins, useViewer } from '../../lib/viewer';
import { platformNames } from '../../model/manifest';
import { parseZotReference } from '../../model/reference';
import { RepositoryTabs } from '../history/RepositoryTabs';
import { NotFoundPage } from '../NotFoundPage';
import { Marks } from './Marks';
import { TagList } from './TagList';

const maxPlatforms = 12;

function About({ repository, namespace }: { repository: Repository; namespace?: Namespace }) {
  const newest = repository.NewestImage;
  const platforms = platformNames(repository.Platforms);
  const labels = {
    Source: newest?.Source,
    Documentation: newest?.Documentation,
    Licence: newest?.Licenses,
    Vendor: newest?.Vendor,
    Authors: newest?.Authors,
  };
  return (
    <Card title="About">
      <dl class="facts card-body">
        {namespace && (
          <Fact name="Namespace">
            <Link to={paths.namespace(namespace.name)}>{namespace.name}</Link>
          </Fact>
        )}
        {repository.CacheOf && (
          <Fact name="Upstream">
            {repository.CacheOf}
            <span class="detail">A cache takes no pushes and has no history. To keep an image, promote it.</span>
          </Fact>
        )}
        <Fact name="Updated">
          <Time time={repository.LastUpdated} />
        </Fact>
        <Fact name="Pulls">{numberText(repository.DownloadCount)}</Fact>
        <Fact name="Last pull">
          <Time time={repository.LastPullTimestamp} />
        </Fact>
        <Fact name="Size of all tags">{sizeText(repository.Size)}</Fact>
        {Number(repository.UntaggedSize) > 0 && <Fact name="Untagged images">{sizeText(repository.UntaggedSize)}</Fact>}
        {platforms.length > 0 && (
          <Fact name="Platforms">
            <Platforms names={platforms} limit={maxPlatforms} />
          </Fact>
        )}
        {Object.entries(labels).map(
          ([name, text]) =>
            text && (
              <Fact key={name} name={name}>
                <TextOrLink text={text} />
              </Fact>
            ),
        )}
      </dl>
    </Card>
  );
}

function DeleteButton({ repository, namespace }: { repository: string; namespace?: Namespace }) {
  // useDialog() would miss a namespace that is loaded after the dialog has opened.
  const [deleting, setDeleting] = useState(false);
  const onDeleted = () => navigate(namespace ? paths.namespace(namespace.name) : paths.explore(), { replace: true });
  return (
    <>
      <button class="button destructive" onClick={() => setDeleting(true)}>
        Delete the repository
      </button>
      {deleting && <DeletionDialog scope={{ repository }} onDeleted={onDeleted} onClose={() => setDeleting(false)} />}
    </>
  );
}

function RepositoryView({ repository, lastPushed }: { repository: Repository; lastPushed?: ImageSummary }) {
  const newest = repository.NewestImage;
  const viewer = useViewer();
  // The request fails for a repository outside the namespaces, and the page is complete without it.
  const described = useQuery(['description', repository.Name], async (signal) =>
    hasLogins(viewer) ? fetchDescription(repository.Name, signal) : null,
  ).data;
  const namespace =
    useQuery(['namespace of', described?.name], async (signal) =>
      described ? fetchNamespace(namespaceOf(described.name), signal) : null,
    ).data ?? undefined;
  const { summary, markdown } = partsOfDescription(described?.description);
  const description = summary || newest?.Description;
  useTitle(repository.Name);
  return (
    <>
      <div class="page-head">
        <KindEmblem kind={newest?.Kind} />
        <div>
          <h1>
            <RepositoryName name={repository.Name} />
          </h1>
          {description && <p class="subtitle">{description}</p>}
        </div>
        <CacheBadge upstream={repository.CacheOf} />
        {namespace && <VisibilityBadge visibility={namespace.visibility} />}
        <Marks repository={repository} />
      </div>
      {lastPushed && (
        <PullCommand content={lastPushed} reference={{ repository: repository.Name, tag: lastPushed.Tag }} />
      )}
      <RepositoryTabs name={repository.Name} current="tags" />
      <div class="with-sidebar narrow">
        <div class="stack">
          <TagList repository={repository.Name} mayDelete={repository.Permissions.Delete} />
          {markdown && (
            <Card title="Description">
              <Markdown text={markdown} />
            </Card>
          )}
        </div>
        <div class="stack">
          <About repository={repository} namespace={namespace} />
          {repository.Permissions.Delete && <DeleteButton repository={repository.Name} namespace={namespace} />}
        </div>
      </div>
    </>
  );
}

function Missing({ name }: { name: string }) {
  const reference = parseZotReference(name);
  return reference ? <Redirect to={paths.image(reference)} replace /> : <NotFoundPage name={name} repository={name} />;
}

export function RepositoryPage({ name }: { name: string }) {
  // The "newest" image of a repository is the one built last, which says nothing about reproducible builds.
  const query = useQuery(['repository', name], (signal) =>
    Promise.all([fetchRepository(name, signal), fetchTags(name, '', { limit: 1, sortBy: 'PUSH_TIME' }, signal)]),
  );
  return (
    <Async query={query}>
      {([repository, tags]) =>
        repository ? <RepositoryView repository={repository} lastPushed={tags.items[0]} /> : <Missing name={name} />
      }
    </Async>
  );
}
