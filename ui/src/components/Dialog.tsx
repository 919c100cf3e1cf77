import type { ComponentChildren, FunctionComponent, VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useAction } from '../lib/query';
import { ErrorNotice, Notice } from './states';

interface DialogProps {
  title: string;
  onClose: () => void;
  children: ComponentChildren;
}

/** A modal dialog, which is open while it is rendered. The browser confines the focus to it and restores it later. */
export function Dialog({ title, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    return () => element.close();
  }, []);
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={onClose}>
      <h2 id={titleId}>{title}</h2>
      {children}
    </dialog>
  );
}

/**
 * Asks before an operation that cannot be undone. Stays open with the error if the operation fails. The signal of
 * `action` is aborted if the user cancels or leaves the page while it runs. `refusal` says why it is not offered.
 * Its button is disabled until `ready`.
 */
export function ConfirmDialog({
  verb,
  refusal,
  ready = true,
  action,
  children,
  ...dialog
}: DialogProps & {
  verb: string;
  refusal?: string;
  ready?: boolean;
  action: (cancelled: AbortSignal) => Promise<void>;
}) {
  const [closed] = useState(() => new AbortController());
  useLayoutEffect(() => () => closed.abort(), []);
  const { run, busy, error } = useAction(async () => {
    await action(closed.signal);
    if (!closed.signal.aborted) dialog.onClose();
  });
  return (
    <Dialog {...dialog}>
      {refusal ? <Notice tone="warn">{refusal}</Notice> : children}
      <ErrorNotice error={error} />
      <div class="dialog-actions">
        <button class="button" autofocus onClick={dialog.onClose}>
          Cancel
        </button>
        {!refusal && (
          <button class="button danger" aria-disabled={busy} disabled={!ready} onClick={() => run()}>
            {verb}
          </button>
        )}
      </div>
    </Dialog>
  );
}

/**
 * Returns the open dialog, for the caller to render, and a function that opens one. A dialog keeps the properties that
 * it was opened with, so that it can tell whether its data has been changed since.
 */
export function useDialog() {
  const [dialog, setDialog] = useState<VNode>();
  function open<Props extends { onClose: () => void }>(
    Component: FunctionComponent<Props>,
    props: Omit<Props, 'onClose'>,
  ) {
    setDialog(<Component {...({ ...props, onClose: () => setDialog(undefined) } as Props)} />);
  }
  return [dialog, open] as const;
}
