// What all tabs of a repository have above their content.
import { fetchDescription, fetchNamespace, namespaceOf } from '../../api/namespaces';
import { fetchImage, fetchRepository, type Repository } from '../../api/search';
import { fetchMarks, type TaggedImage } from '../../api/tags';
import { CacheBadge } from '../../components/CacheBadge';
import { KindEmblem, RepositoryName } from '../../components/display';
import { Icon } from '../../components/Icon';
import { Tabs } from '../../components/navigation';
import { defaultPageSize } from '../../components/Pagination';
import { PullCommand } from '../../components/PullCommand';
import { VisibilityBadge } from '../../components/VisibilityBadge';
import { partsOfDescription } from '../../lib/format';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { hasLogins, useViewer } from '../../lib/viewer';
import { offeredTags } from '../../model/tags';
import { Marks } from './Marks';
import { useTaggedImages } from './useTaggedImages';

export const useRepository = (name: string) =>
  useQuery(['repository', name], (signal) => fetchRepository(name, signal));

/** Returns what the namespace of a repository says about it. A page is complete without that. */
export function useOwnership(name: string) {
  const viewer = useViewer();
  // The request fails for a repository outside the namespaces.
  const described = useQuery(['description', name], async (signal) =>
    hasLogins(viewer) ? fetchDescription(name, signal) : null,
  ).data;
  const namespace = useQuery(['namespace of', described?.name], async (signal) =>
    described ? fetchNamespace(namespaceOf(described.name), signal) : null,
  ).data;
  return { namespace: namespace ?? undefined, ...partsOfDescription(described?.description) };
}

/** Returns the best tag that no rule blocks, with its image, or null if there is none. */
async function fetchOffer(repository: string, images: TaggedImage[], signal: AbortSignal) {
  const names = offeredTags(images);
  const marks = await fetchMarks(repository, names, signal, { checkPulls: true });
  const mark = names.map((name) => marks.get(name)).find((one) => one && !one.blocked);
  if (!mark) return null;
  const image =
    images.find(({ Image }) => Image.Digest === mark.digest)?.Image ??
    (await fetchImage({ repository, tag: mark.name }, signal));
  return image && { image, tag: mark.name };
}

function OfferedCommand({ repository }: { repository: string }) {
  // The "newest" image of a repository is the one built last, which says nothing about reproducible builds.
  const images = useTaggedImages(repository, '', { limit: defaultPageSize, offset: 0, sortBy: 'PUSH_TIME' }).data
    ?.items;
  const offer = useQuery(
    ['offered tag', repository, images?.map(({ Image, Tags }) => [Image.Digest, Tags])],
    async (signal) => (images?.length ? { best: await fetchOffer(repository, images, signal) } : null),
    { keepPrevious: true },
  ).data;
  if (offer?.best) return <PullCommand content={offer.best.image} reference={{ repository, tag: offer.best.tag }} />;
  return (
    <p class="pull-command quiet">
      {offer && (
        <>
          <Icon name="lock" /> A pull rule blocks the images that were pushed last.
        </>
      )}
    </p>
  );
}

interface Props {
  name: string;
  /** Absent if all its images are deleted, or if the search fails. */
  repository?: Repository | null;
  current: 'tags' | 'history' | 'untagged';
}

export function RepositoryHead({ name, repository, current }: Props) {
  const { namespace, summary } = useOwnership(name);
  const description = summary || repository?.NewestImage?.Description;
  return (
    <>
      <div class="page-head">
        <KindEmblem kind={repository?.NewestImage?.Kind} />
        <div>
          <h1>
            <RepositoryName name={name} />
          </h1>
          {description && <p class="subtitle">{description}</p>}
        </div>
        {repository && <CacheBadge upstream={repository.CacheOf} />}
        {namespace && <VisibilityBadge visibility={namespace.visibility} />}
        {repository && <Marks repository={repository} />}
      </div>
      {Boolean(repository?.TagCount) && <OfferedCommand repository={name} />}
      <Tabs
        label="Parts of the repository"
        tabs={[
          { label: 'Tags', to: paths.repository(name), current: current === 'tags' },
          { label: 'History', to: paths.history(name), current: current === 'history' },
          { label: 'Untagged', to: paths.history(name, { view: 'untagged' }), current: current === 'untagged' },
        ]}
      />
    </>
  );
}
