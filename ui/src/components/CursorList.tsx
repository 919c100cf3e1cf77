// Lists that the registry pages with a cursor, in one fixed order. For any other order or filter, the browser loads the
// whole list, so that the result is right across pages.
import { numberText } from '../lib/format';
import { useQuery } from '../lib/query';
import { useLocation } from '../lib/router';
import { CursorPagination } from './navigation';
import { Pagination, usePaging } from './Pagination';

const maxArranged = 10_000;
const maxPerRequest = 1000;
const maxRequests = 100; // A page may be short or empty although another one follows.

type CursorRange = { last: string; n: number };
type CursorPage<T> = { items: T[]; next?: string };

interface CursorListOptions<T, Page> {
  pageSize: number;
  load: (range: CursorRange, signal: AbortSignal) => Promise<Page & CursorPage<T>>;
  /** Lower keys come first, and equal ones keep the order of the registry. */
  keyOf?: (item: T) => number;
  matches?: (item: T) => boolean;
}

/** Returns the query, the items of the page that the address selects, and what belongs above and below them. */
export function useCursorList<T, Page>(key: unknown[], { pageSize, load, keyOf, matches }: CursorListOptions<T, Page>) {
  const paging = usePaging(pageSize);
  const cursor = useLocation().query.get('page') ?? '';
  const whole = Boolean(keyOf || matches);
  const [start, wanted] = whole ? ['', maxArranged] : [cursor, pageSize];
  async function collect(signal: AbortSignal) {
    const items: T[] = [];
    for (let last = start, requests = 1; ; requests += 1) {
      const page = await load({ last, n: Math.min(wanted - items.length, maxPerRequest) }, signal);
      items.push(...page.items);
      if (!page.next || items.length >= wanted || requests === maxRequests) return { ...page, items, whole };
      last = page.next;
    }
  }
  const query = useQuery([...key, start, wanted], collect, { keepPrevious: true });
  // The previous result stays while the next one loads, but one sorted page must not pass for the sorted list.
  const data = query.data?.whole === whole ? query.data : undefined;
  const found = (data?.items ?? []).filter(matches ?? (() => true));
  if (keyOf) found.sort((a, b) => keyOf(a) - keyOf(b));
  return {
    listing: { ...query, data },
    shown: whole ? found.slice(paging.range.offset, paging.range.offset + pageSize) : found,
    note: whole && data?.next && (
      <p class="card-note">
        This view covers only the first {numberText(data.items.length)} entries of the list in its default order.
      </p>
    ),
    pages: whole ? (
      <Pagination paging={paging} total={found.length} />
    ) : (
      <CursorPagination current={start} next={data?.next} />
    ),
    /** Known only if the whole list is loaded. */
    total: data && !start && !data.next ? found.length : undefined,
  };
}
