// The pages of a list whose length is known. The number and the size of the page are part of the address.
import { Link } from 'wouter-preact';
import { numberText } from '../lib/format';
import { changedQuery, updateQuery, useLocation } from '../lib/router';
import { Icon } from './Icon';

const maxPageNumber = 1_000_000;
export const defaultPageSize = 25;
const pageSizes = [defaultPageSize, 50, 100];
/** The links to this many pages before and after the current one are shown. */
const nearbyPages = 2;

export interface Paging {
  parameter: string;
  number: number;
  range: { limit: number; offset: number };
  /** The sizes from which the user may choose. The first is the default. */
  sizes?: number[];
}

/** Returns the part of a list that a query parameter selects. */
export function usePaging(limit: number, parameter = 'page'): Paging {
  const wanted = Math.trunc(Number(useLocation().query.get(parameter))) || 1;
  const number = Math.min(Math.max(wanted, 1), maxPageNumber);
  return { parameter, number, range: { limit, offset: (number - 1) * limit } };
}

/** Like usePaging(), with the page size in the query parameter "size". */
export function useResizablePaging(): Paging {
  const wanted = Number(useLocation().query.get('size'));
  return { ...usePaging(pageSizes.includes(wanted) ? wanted : defaultPageSize), sizes: pageSizes };
}

/** Returns the first page, the last one and those near `current`. Null stands for several omitted pages. */
function linkedPages(current: number, last: number): (number | null)[] {
  const near = Array.from({ length: 2 * nearbyPages + 1 }, (_, i) => Math.min(current, last) - nearbyPages + i);
  const pages = [...new Set([1, ...near.filter((page) => page > 1 && page < last), last])];
  return pages.flatMap((page, i) => {
    const omitted = page - (pages[i - 1] ?? 0) - 1;
    return omitted === 0 ? [page] : [omitted === 1 ? page - 1 : null, page];
  });
}

function SizeSelect({ paging: { parameter, range }, sizes }: { paging: Paging; sizes: number[] }) {
  function resize(size: number) {
    // The first row of the present page stays visible.
    const page = Math.floor(range.offset / size) + 1;
    updateQuery({ size: size === sizes[0] ? undefined : size, [parameter]: page > 1 ? page : undefined });
  }
  return (
    <select aria-label="Page size" value={range.limit} onChange={(event) => resize(Number(event.currentTarget.value))}>
      {sizes.map((size) => (
        <option key={size} value={size}>
          {size} per page
        </option>
      ))}
    </select>
  );
}

export function Pagination({ paging, total, label = 'Pages' }: { paging: Paging; total: number; label?: string }) {
  const { parameter, number, range, sizes } = paging;
  const last = Math.max(1, Math.ceil(total / range.limit));
  if (number === 1 && total <= (sizes?.[0] ?? range.limit)) return null;
  const pageAt = (page: number) => changedQuery({ [parameter]: page > 1 ? page : undefined });
  const end = Math.min(range.offset + range.limit, total);
  return (
    <nav class="pagination" aria-label={label}>
      <span>
        {number > last
          ? `There is no page ${numberText(number)}`
          : `${numberText(range.offset + 1)}–${numberText(end)} of ${numberText(total)}`}
      </span>
      {sizes && <SizeSelect paging={paging} sizes={sizes} />}
      <div class="page-links">
        {number > 1 && (
          <Link class="button" aria-label="Previous" to={pageAt(Math.min(number - 1, last))}>
            <Icon name="left" />
          </Link>
        )}
        {linkedPages(number, last).map((page, i) =>
          page === null ? (
            <span key={`gap ${i}`} aria-hidden="true">
              …
            </span>
          ) : (
            <Link
              key={page}
              class="button page-number"
              aria-label={`Page ${page}`}
              aria-current={page === number ? 'page' : undefined}
              to={pageAt(page)}
            >
              {page}
            </Link>
          ),
        )}
        {number < last && (
          <Link class="button" aria-label="Next" to={pageAt(number + 1)}>
            <Icon name="right" />
          </Link>
        )}
      </div>
    </nav>
  );
}
