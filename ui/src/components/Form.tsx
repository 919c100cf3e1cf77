import type { ComponentChildren } from 'preact';
import { refreshQueries, useAction } from '../lib/query';
import { Dialog } from './Dialog';
import { ErrorNotice } from './states';
import { toast } from './Toasts';

interface FormProps {
  /** The label of the button that submits the form. */
  verb: string;
  /** Makes the change, and returns the sentence that confirms it. */
  action: (fields: FormData) => Promise<string>;
  /** Is called after a success, and by a button that cancels. Without it, the form is emptied instead. */
  onClose?: () => void;
  children: ComponentChildren;
}

/** A form that changes something in the registry. After a failure it shows the error and keeps its values. */
export function Form({ verb, action, onClose, children }: FormProps) {
  const { run, busy, error } = useAction(async (form: HTMLFormElement) => {
    // A failure also loads the page again, because the cause may be a change by another person.
    toast(await action(new FormData(form)).finally(refreshQueries));
    if (onClose) onClose();
    else form.reset();
  });
  return (
    <form
      class="form"
      onSubmit={(event) => {
        event.preventDefault();
        run(event.currentTarget);
      }}
    >
      {children}
      <ErrorNotice error={error} />
      <div class="dialog-actions">
        {onClose && (
          <button type="button" class="button" onClick={onClose}>
            Cancel
          </button>
        )}
        <button class="button primary" aria-disabled={busy}>
          {verb}
        </button>
      </div>
    </form>
  );
}

export function FormDialog({ title, ...form }: FormProps & { title: string; onClose: () => void }) {
  return (
    <Dialog title={title} onClose={form.onClose}>
      <Form {...form} />
    </Dialog>
  );
}
