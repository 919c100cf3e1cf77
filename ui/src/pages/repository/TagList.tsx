import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import type { SortOrder } from '../../api/search';
import { fetchMarks, type TaggedImage } from '../../api/tags';
import { DeleteTagsDialog } from '../../components/DeleteTagsDialog';
import { useDialog } from '../../components/Dialog';
import { Icon } from '../../components/Icon';
import { FilterField, SortSelect } from '../../components/navigation';
import { Pagination, useResizablePaging } from '../../components/Pagination';
import { showsScan } from '../../components/Severity';
import { Async, EmptyState } from '../../components/states';
import { counted, sum } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import { bestTag } from '../../model/tags';
import { TagTable } from './TagTable';
import { useTaggedImages } from './useTaggedImages';

const orders = {
  pushed: { label: 'Recently pushed', sortBy: 'PUSH_TIME' },
  pulled: { label: 'Recently pulled', sortBy: 'PULL_TIME' },
  name: { label: 'Name', sortBy: 'NATURAL_ASC' },
  reversed: { label: 'Name, descending', sortBy: 'NATURAL_DSC' },
  pulls: { label: 'Most pulled', sortBy: 'DOWNLOADS' },
  size: { label: 'Largest', sortBy: 'SIZE' },
  severity: { label: 'Most vulnerable', sortBy: 'SEVERITY' },
} satisfies Record<string, { label: string; sortBy: SortOrder }>;

function CompareLink({ repository, selected }: { repository: string; selected: TaggedImage[] }) {
  if (selected.length !== 2) return null;
  const [older, newer] = selected.toSorted(
    (a, b) => Date.parse(a.Image.TaggedTimestamp ?? '') - Date.parse(b.Image.TaggedTimestamp ?? ''),
  );
  return (
    <Link class="button" to={paths.compare(repository, bestTag(older!), bestTag(newer!))}>
      <Icon name="compare" /> Compare
    </Link>
  );
}

interface TagListProps {
  repository: string;
  mayDelete: boolean;
}

const extentText = (images: number, tags: number) => `${counted(images, 'image')} with ${counted(tags, 'tag')}`;

export function TagList({ repository, mayDelete }: TagListProps) {
  const { query } = useLocation();
  const paging = useResizablePaging();
  const order = chosen(query.get('sort'), orders);
  const typed = useDebounced(query.get('q')?.trim() ?? '');
  const listing = useTaggedImages(repository, typed, { ...paging.range, sortBy: orders[order].sortBy });
  // A selection refers to the filter of the rows that are shown, which may precede the typed one.
  const { text = '', items = [], total = 0, tagCount = 0 } = listing.data ?? {};
  const names = items.flatMap(({ Tags }) => Tags);
  const marks = useQuery(['tag marks', repository, names], (signal) =>
    fetchMarks(repository, names, signal, { checkPulls: true }),
  );
  const [checked, setChecked] = useState<string[]>([]);
  // The filter for which the images of all pages are selected. Otherwise only those on this page count.
  const [allFor, setAllFor] = useState<string>();
  const all = allFor === text && total > 0;
  const selected = items.filter(({ Image }) => all || checked.includes(Image.Digest));
  const [dialog, open] = useDialog();
  function check(digests: string[]) {
    setChecked(digests);
    setAllFor(undefined);
  }
  const remove = () =>
    open(DeleteTagsDialog, {
      repository,
      selection: { text, images: all ? undefined : selected },
      onDeleted: () => check([]),
    });
  const extent = all
    ? extentText(total, tagCount)
    : extentText(selected.length, sum(selected.map((one) => one.TagCount)));
  const hint = mayDelete ? 'Select images to compare them or delete their tags' : 'Select two images to compare them';
  return (
    <section class="card" aria-label="Tags" aria-busy={listing.loading}>
      <div class="card-head">
        <h2>{listing.data ? extentText(total, tagCount) : 'Tags'}</h2>
        <div class="actions">
          <span class="quiet" role="status">
            {selected.length ? `${extent} selected` : hint}
          </span>
          {!all && <CompareLink repository={repository} selected={selected} />}
          {mayDelete && selected.length > 0 && (
            <button class="button destructive" onClick={remove}>
              <Icon name="trash" /> Delete
            </button>
          )}
        </div>
      </div>
      <div class="toolbar">
        <FilterField label="Filter tags" />
        <SortSelect orders={orders} value={order} withScans={items.some(({ Image }) => showsScan(Image))} />
      </div>
      {mayDelete && selected.length > 0 && selected.length === items.length && total > items.length && (
        <p class="card-note selection-note">
          {all ? 'The images of all pages are selected.' : 'Only the images on this page are selected.'}{' '}
          <button class="text-button" onClick={() => (all ? check([]) : setAllFor(text))}>
            {all ? 'Clear the selection' : `Select all ${counted(total, text ? 'matching image' : 'image')}`}
          </button>
        </p>
      )}
      {marks.error && <p class="card-note">Which tags are blocked or immutable could not be checked.</p>}
      <Async query={listing}>
        {() =>
          total === 0 ? (
            <EmptyState icon="tag" title={text ? 'No tag matches' : 'This repository has no tags'} />
          ) : (
            <>
              <TagTable
                images={items}
                marks={marks.data}
                checked={selected.map(({ Image }) => Image.Digest)}
                onCheck={check}
              />
              <Pagination paging={paging} total={total} />
            </>
          )
        }
      </Async>
      {dialog}
    </section>
  );
}
