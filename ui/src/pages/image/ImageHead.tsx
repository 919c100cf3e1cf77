import { Link } from 'wouter-preact';
import type { Target } from '../../api/artifact';
import { fetchPermissions, type Kind } from '../../api/search';
import { CacheBadge } from '../../components/CacheBadge';
import { DeleteTagsDialog } from '../../components/DeleteTagsDialog';
import { DeletionDialog } from '../../components/DeletionDialog';
import { useDialog } from '../../components/Dialog';
import { KindEmblem, RepositoryName } from '../../components/display';
import { Icon } from '../../components/Icon';
import { shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { navigate } from '../../lib/router';
import { useViewer } from '../../lib/viewer';
import type { Reference } from '../../model/reference';
import { CopyDialog } from './CopyDialog';
import { OtherTags } from './OtherTags';

function Actions({
  reference: { repository, tag },
  target: { manifest, summary },
}: {
  reference: Reference;
  target: Target;
}) {
  const { digest } = manifest;
  const may = useQuery(['permissions', repository], (signal) => fetchPermissions(repository, signal)).data;
  // A user who only reads this repository may be able to push to another one. `Create` is false in every cache.
  const mayPromote = Boolean(useViewer().caller?.user) || (may?.CacheOf ? may.Delete : may?.Create);
  const [dialog, open] = useDialog();
  const copy = (promotes: boolean) => open(CopyDialog, { image: { repository, tag, digest }, promotes });
  const onDeleted = () => navigate(paths.repository(repository), { replace: true });
  const remove = () =>
    tag
      ? open(DeleteTagsDialog, { repository, selection: { names: [tag] }, onDeleted })
      : open(DeletionDialog, { scope: { repository, digest }, onDeleted });
  return (
    <>
      <CacheBadge upstream={may?.CacheOf} />
      <div class="actions">
        {tag && (
          <>
            <Link class="button" to={paths.repository(repository)}>
              <Icon name="tag" /> All tags
            </Link>
            <Link class="button" to={paths.compare(repository, undefined, tag)}>
              <Icon name="compare" /> Compare
            </Link>
          </>
        )}
        {may?.Create && (
          <button class="button" onClick={() => copy(false)}>
            <Icon name="plus" /> Add a tag
          </button>
        )}
        {mayPromote && !manifest.subject && (
          <button class="button" onClick={() => copy(true)}>
            <Icon name="copy" /> Promote
          </button>
        )}
        {(tag ? summary?.IsDeletable : may?.Delete) && (
          <button class="button destructive" onClick={remove}>
            <Icon name="trash" /> Delete
          </button>
        )}
      </div>
      {dialog}
    </>
  );
}

export function ImageHead({ reference, target, kind }: { reference: Reference; target: Target; kind: Kind }) {
  const { repository, tag } = reference;
  const { manifest, summary } = target;
  const description = summary?.Description || manifest.annotations.get('org.opencontainers.image.description');
  return (
    <div class="page-head">
      <KindEmblem kind={kind} />
      <div>
        <h1>
          <Link to={paths.repository(repository)}>
            <RepositoryName name={repository} />
          </Link>
          <span class="reference">{tag ? `:${tag}` : `@${shortDigest(manifest.digest)}`}</span>
        </h1>
        {description && <p class="subtitle">{description}</p>}
        <OtherTags reference={reference} digest={manifest.digest} />
        {manifest.subject && (
          <p class="subtitle">
            Attached to{' '}
            <Link to={paths.image({ repository, digest: manifest.subject.digest })}>
              {shortDigest(manifest.subject.digest)}
            </Link>
          </p>
        )}
      </div>
      <Actions reference={reference} target={target} />
    </div>
  );
}
