import { Link } from 'wouter-preact';
import { search } from '../../api/search';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import type { Reference } from '../../model/reference';

const maxExamined = 20;

/** Links to the other tags of a manifest in its repository, and to the search if that has more. */
export function OtherTags({ reference: { repository, tag }, digest }: { reference: Reference; digest: string }) {
  const found = useQuery(['tags of', digest], (signal) =>
    search(digest, {}, { limit: maxExamined, sortBy: 'ALPHABETIC_ASC' }, signal),
  ).data;
  if (!found) return null;
  const others = found.images.filter(
    (image) => image.RepoName === repository && image.Digest === digest && image.Tag !== tag,
  );
  const partial = found.total > maxExamined;
  if (others.length === 0 && !partial) return null;
  return (
    <nav class="row-meta" aria-label="Other tags">
      {tag ? 'Also tagged' : 'Tagged'}
      {others.map(({ Tag }) => (
        <Link key={Tag} class="chip" to={paths.image({ repository, tag: Tag })}>
          {Tag}
        </Link>
      ))}
      {partial && (
        <Link class="chip" to={paths.explore({ q: digest })}>
          show all
        </Link>
      )}
    </nav>
  );
}
