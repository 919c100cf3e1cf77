import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { fetchImmutable } from '../../api/images';
import { fetchTags, type ImageSummary, type SortOrder } from '../../api/search';
import { DeleteTagsDialog } from '../../components/DeleteTagsDialog';
import { Icon } from '../../components/Icon';
import { FilterField, SortSelect } from '../../components/navigation';
import { Pagination, useResizablePaging } from '../../components/Pagination';
import { showsScan } from '../../components/Severity';
import { Async, EmptyState } from '../../components/states';
import { counted } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import { TagTable } from './TagTable';

const orders = {
  pushed: { label: 'Recently pushed', sortBy: 'PUSH_TIME' },
  pulled: { label: 'Recently pulled', sortBy: 'PULL_TIME' },
  name: { label: 'Name', sortBy: 'NATURAL_ASC' },
  reversed: { label: 'Name, descending', sortBy: 'NATURAL_DSC' },
  pulls: { label: 'Most pulled', sortBy: 'DOWNLOADS' },
  size: { label: 'Largest', sortBy: 'SIZE' },
  severity: { label: 'Most vulnerable', sortBy: 'SEVERITY' },
} satisfies Record<string, { label: string; sortBy: SortOrder }>;

function CompareLink({ repository, selected }: { repository: string; selected: ImageSummary[] }) {
  if (selected.length !== 2) return null;
  const [older, newer] = selected.toSorted(
    (a, b) => Date.parse(a.TaggedTimestamp ?? '') - Date.parse(b.TaggedTimestamp ?? ''),
  );
  return (
    <Link class="button" to={paths.compare(repository, older!.Tag, newer!.Tag)}>
      <Icon name="compare" /> Compare
    </Link>
  );
}

interface TagListProps {
  repository: string;
  mayDelete: boolean;
}

export function TagList({ repository, mayDelete }: TagListProps) {
  const { query } = useLocation();
  const paging = useResizablePaging();
  const text = useDebounced(query.get('q')?.trim() ?? '');
  const order = chosen(query.get('sort'), orders);
  const page = { ...paging.range, sortBy: orders[order].sortBy };
  const tags = useQuery(['tags', repository, text, page], (signal) => fetchTags(repository, text, page, signal), {
    keepPrevious: true,
  });
  const names = tags.data?.items.map(({ Tag }) => Tag) ?? [];
  const immutable = useQuery(['immutable', repository, names], (signal) => fetchImmutable(repository, names, signal));
  const [checked, setChecked] = useState<string[]>([]);
  const [deleting, setDeleting] = useState<string[]>();
  // Only visible tags count as selected, so that a deletion never includes a tag that a filter hides.
  const selected = tags.data?.items.filter(({ Tag }) => checked.includes(Tag)) ?? [];
  const hint = mayDelete ? 'Select tags to compare or delete them' : 'Select two tags to compare them';
  return (
    <section class="card" aria-label="Tags" aria-busy={tags.loading}>
      <div class="card-head">
        <h2>{tags.data ? counted(tags.data.total, 'tag') : 'Tags'}</h2>
        <div class="actions">
          <span class="quiet" role="status">
            {selected.length ? `${selected.length} selected` : hint}
          </span>
          <CompareLink repository={repository} selected={selected} />
          {mayDelete && selected.length > 0 && (
            <button class="button destructive" onClick={() => setDeleting(selected.map(({ Tag }) => Tag))}>
              <Icon name="trash" /> Delete
            </button>
          )}
        </div>
      </div>
      <div class="toolbar">
        <FilterField label="Filter tags" />
        <SortSelect orders={orders} value={order} withScans={tags.data?.items.some(showsScan)} />
      </div>
      <Async query={tags}>
        {({ items, total }) =>
          total === 0 ? (
            <EmptyState icon="tag" title={text ? 'No tag matches' : 'This repository has no tags'} />
          ) : (
            <>
              <TagTable images={items} immutable={immutable.data ?? []} checked={checked} onCheck={setChecked} />
              <Pagination paging={paging} total={total} />
            </>
          )
        }
      </Async>
      {deleting && (
        <DeleteTagsDialog
          repository={repository}
          tags={deleting}
          onDeleted={() => setChecked([])}
          onClose={() => setDeleting(undefined)}
        />
      )}
    </section>
  );
}
