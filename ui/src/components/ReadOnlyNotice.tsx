import { Notice } from './states';

/** Tells every visitor why pushes and deletes are refused. */
export function ReadOnlyNotice({ reason }: { reason?: string }) {
  return reason ? <Notice tone="warn">This registry is read-only: {reason}</Notice> : null;
}
