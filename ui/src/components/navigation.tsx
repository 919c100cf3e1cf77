// Controls whose state is part of the address, so that every view can be shared as a link.
import { Link } from 'wouter-preact';
import { changedQuery, updateQuery, useLocation } from '../lib/router';
import { Icon } from './Icon';

export interface Tab {
  label: string;
  to: string;
  current: boolean;
}

export function Tabs({ label, tabs }: { label: string; tabs: Tab[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <Link key={tab.label} to={tab.to} aria-current={tab.current ? 'page' : undefined}>
          {tab.label}
        </Link>
      ))}
    </nav>
  );
}

interface SortSelectProps {
  orders: Record<string, { label: string; sortBy?: string }>;
  value: string;
  /** Whether the listed items have scans, without which they cannot be sorted by severity. */
  withScans?: boolean;
}

export function SortSelect({ orders, value, withScans }: SortSelectProps) {
  const offered = Object.entries(orders).filter(
    ([key, { sortBy }]) => withScans || sortBy !== 'SEVERITY' || key === value,
  );
  return (
    <select
      aria-label="Sort by"
      value={value}
      onChange={(event) => updateQuery({ sort: event.currentTarget.value, page: undefined })}
    >
      {offered.map(([key, { label }]) => (
        <option key={key} value={key}>
          {label}
        </option>
      ))}
    </select>
  );
}

/** A text field for the query parameter "q". */
export function FilterField({ label, placeholder = label }: { label: string; placeholder?: string }) {
  return (
    <div class="search-field">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={placeholder}
        maxLength={256}
        spellcheck={false}
        autocapitalize="off"
        value={useLocation().query.get('q') ?? ''}
        onInput={(event) => updateQuery({ q: event.currentTarget.value, page: undefined })}
      />
    </div>
  );
}

/** Returns the items of a complete list that match the text of its FilterField. */
export function useFiltered<T>(items: T[], textOf: (item: T) => string) {
  const wanted = useLocation().query.get('q')?.trim().toLowerCase() ?? '';
  return items.filter((item) => textOf(item).toLowerCase().includes(wanted));
}

/** Pages a list by a cursor, which takes the place of the page number. `current` is empty on the first page. */
export function CursorPagination({ current, next }: { current: string; next?: string }) {
  if (!current && !next) return null;
  return (
    <nav class="pagination" aria-label="Pages">
      {current && (
        <Link class="button" to={changedQuery({ page: undefined })}>
          First page
        </Link>
      )}
      {next && (
        <Link class="button" to={changedQuery({ page: next })}>
          Next <Icon name="right" />
        </Link>
      )}
    </nav>
  );
}
