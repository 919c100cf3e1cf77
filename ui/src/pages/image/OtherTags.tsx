import { Link } from 'wouter-preact';
import { fetchTagMarks } from '../../api/images';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import type { Reference } from '../../model/reference';

const maxShown = 20;

/** Links to the other tags of a manifest in its repository, and to the search if there are more. */
export function OtherTags({ reference: { repository, tag }, digest }: { reference: Reference; digest: string }) {
  const found = useQuery(['tags of', repository, digest], (signal) =>
    fetchTagMarks({ repository, digest }, signal),
  ).data;
  if (!found) return null;
  const others = found.tags.filter(({ name }) => name !== tag);
  const partial = found.truncated || others.length > maxShown;
  if (others.length === 0 && !partial) return null;
  return (
    <nav class="row-meta" aria-label="Other tags">
      {tag ? 'Also tagged' : 'Tagged'}
      {others.slice(0, maxShown).map(({ name }) => (
        <Link key={name} class="chip" to={paths.image({ repository, tag: name })}>
          {name}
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
