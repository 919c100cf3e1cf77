// What is shown in place of data that is loading, missing or unavailable.
import type { ComponentChildren } from 'preact';
import { hasStatus, refusedField } from '../api/http';
import { sentence } from '../lib/format';
import type { Query } from '../lib/query';
import { Icon, type IconName } from './Icon';
import { WithCode } from './WithCode';

export function Loading() {
  return (
    <div class="loading" role="status">
      <span class="visually-hidden">Loading</span>
      <div />
      <div />
      <div />
    </div>
  );
}

interface EmptyStateProps {
  icon: IconName;
  title: string;
  heading?: 'h1' | 'p';
  children?: ComponentChildren;
}

export function EmptyState({ icon, title, heading: Heading = 'p', children }: EmptyStateProps) {
  return (
    <div class="empty-state">
      <span class="emblem">
        <Icon name={icon} />
      </span>
      <Heading class="empty-title">{title}</Heading>
      {children}
    </div>
  );
}

export function Notice({ tone, children }: { tone: 'warn' | 'bad'; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name="alert" />
      <div>{children}</div>
    </div>
  );
}

const conflictText =
  'This has been changed since you opened the dialog, so nothing was done. Cancel, and start again from the current state.';

export function ErrorNotice({ error }: { error: Error | undefined }) {
  if (!error) return null;
  const isConflict = hasStatus(error, 409) && refusedField(error) === 'version';
  return <Notice tone="bad">{isConflict ? conflictText : <WithCode text={sentence(error.message)} />}</Notice>;
}

/** Shows the data of a query through `children`, or that it is loading or has failed. */
export function Async<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  if (query.data !== undefined) return <>{children(query.data)}</>;
  if (!query.error) return <Loading />;
  const denied = hasStatus(query.error, 401, 403);
  return (
    <div role="alert">
      <EmptyState icon={denied ? 'lock' : 'alert'} title={denied ? 'You may not see this' : 'This could not be loaded'}>
        <p>
          <WithCode text={sentence(query.error.message)} />
        </p>
        <button class="button" onClick={query.reload}>
          Try again
        </button>
      </EmptyState>
    </div>
  );
}
