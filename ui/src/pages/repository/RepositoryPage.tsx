import { useState } from 'preact/hooks';
import { Link, Redirect } from 'wouter-preact';
import type { Namespace } from '../../api/namespaces';
import type { Repository } from '../../api/search';
import { DeletionDialog } from '../../components/DeletionDialog';
import { Card, Fact, Platforms, Time } from '../../components/display';
import { Markdown } from '../../components/Markdown';
import { Async } from '../../components/states';
import { TextOrLink } from '../../components/TextOrLink';
import { numberText, sizeText } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { navigate } from '../../lib/router';
import { platformNames } from '../../model/manifest';
import { parseZotReference } from '../../model/reference';
import { NotFoundPage } from '../NotFoundPage';
import { RepositoryHead, useOwnership, useRepository } from './RepositoryHead';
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
    <Card
      title="About"
      aside={repository.Permissions.Delete && <DeleteButton repository={repository.Name} namespace={namespace} />}
    >
      <dl class="facts repository-facts card-body">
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

function RepositoryView({ repository }: { repository: Repository }) {
  const { namespace, markdown } = useOwnership(repository.Name);
  useTitle(repository.Name);
  return (
    <>
      <RepositoryHead name={repository.Name} repository={repository} current="tags" />
      <TagList repository={repository.Name} mayDelete={repository.Permissions.Delete} />
      <About repository={repository} namespace={namespace} />
      {markdown && (
        <Card title="Description">
          <Markdown text={markdown} />
        </Card>
      )}
    </>
  );
}

function Missing({ name }: { name: string }) {
  const reference = parseZotReference(name);
  return reference ? <Redirect to={paths.image(reference)} replace /> : <NotFoundPage name={name} repository={name} />;
}

export function RepositoryPage({ name }: { name: string }) {
  return (
    <Async query={useRepository(name)}>
      {(repository) => (repository ? <RepositoryView repository={repository} /> : <Missing name={name} />)}
    </Async>
  );
}
