import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import type { Target } from '../../api/artifact';
import type { Kind } from '../../api/search';
import { DeleteTagsDialog } from '../../components/DeleteTagsDialog';
import { KindEmblem, RepositoryName } from '../../components/display';
import { Icon } from '../../components/Icon';
import { shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { navigate } from '../../lib/router';
import type { Reference } from '../../model/reference';
import { OtherTags } from './OtherTags';

export function ImageHead({ reference, target, kind }: { reference: Reference; target: Target; kind: Kind }) {
  const { repository, tag } = reference;
  const { manifest, summary } = target;
  const [deleting, setDeleting] = useState(false);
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
      {tag && (
        <div class="actions">
          <Link class="button" to={paths.repository(repository)}>
            <Icon name="tag" /> All tags
          </Link>
          <Link class="button" to={paths.compare(repository, undefined, tag)}>
            <Icon name="compare" /> Compare
          </Link>
          {summary?.IsDeletable && (
            <button class="button destructive" onClick={() => setDeleting(true)}>
              <Icon name="trash" /> Delete
            </button>
          )}
        </div>
      )}
      {deleting && tag && (
        <DeleteTagsDialog
          repository={repository}
          tags={[tag]}
          onDeleted={() => navigate(paths.repository(repository), { replace: true })}
          onClose={() => setDeleting(false)}
        />
      )}
    </div>
  );
}
