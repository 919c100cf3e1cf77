import { cloneElement, createContext, type ComponentChildren, type VNode } from 'preact';
import { useContext, useId, useState } from 'preact/hooks';
import { problemOf, refusedField } from '../api/http';
import { sentence } from '../lib/format';
import { refreshQueries, useAction } from '../lib/query';
import { Dialog } from './Dialog';
import { ErrorNotice } from './states';
import { toast } from './Toasts';

/** The name of the field that the last submission failed at, and why. */
const Refusal = createContext({ name: '', problem: '' });

interface FieldProps {
  /** The path of the value in the request, by which the registry names it in an error. */
  name: string;
  label: string;
  hint?: ComponentChildren;
  /** An input, a Select or a textarea. */
  children: VNode<{ type?: string }>;
}

/** A labelled control of a Form. It shows the error that the registry has for its value. */
export function Field({ name, label, hint, children }: FieldProps) {
  const id = useId();
  const refusal = useContext(Refusal);
  const refused = refusal.name === name;
  const control = cloneElement(children, {
    id,
    name,
    'data-field': true,
    'aria-invalid': refused || undefined,
    'aria-describedby': refused || hint ? `${id}-note` : undefined,
  });
  return (
    <div class="field">
      {children.props.type === 'checkbox' ? (
        <label class="choice">
          {control} {label}
        </label>
      ) : (
        <>
          <label for={id}>{label}</label>
          {control}
        </>
      )}
      <div id={`${id}-note`} hidden={!refused && !hint}>
        {refused && (
          <p class="bad" role="alert">
            {sentence(refusal.problem)}
          </p>
        )}
        {hint && <span class="detail">{hint}</span>}
      </div>
    </div>
  );
}

interface SelectProps {
  /** Each has a value and a label. */
  options: (readonly [string, string])[];
  initial?: string;
  onChoose?: (value: string) => void;
}

/** A select that keeps the user's choice when the form renders again. */
export function Select({ options, initial, onChoose, ...control }: SelectProps) {
  const [value, setValue] = useState(initial ?? options[0]?.[0]);
  function choose(chosen: string) {
    setValue(chosen);
    onChoose?.(chosen);
  }
  return (
    <select {...control} value={value} onInput={(event) => choose(event.currentTarget.value)}>
      {options.map(([option, label]) => (
        <option key={option} value={option}>
          {label}
        </option>
      ))}
    </select>
  );
}

/** The properties of an input for names and patterns, which the browser must not correct. */
export const verbatim = { autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const;

export const textIn = (fields: FormData, name: string) => String(fields.get(name) ?? '').trim();

/** Returns the control of the Field that an error names. An error about one item of a list belongs to the list. */
function refusedControl(form: HTMLFormElement, error: unknown) {
  const name = refusedField(error).replace(/\[\d+]$/, '');
  return [...form.querySelectorAll<HTMLInputElement>('[data-field]')].find((control) => control.name === name);
}

interface FormProps {
  /** The label of the button that submits the form. */
  verb: string;
  /** Makes the change, and returns the sentence that confirms it. Returns nothing if the form has a further step. */
  action: (fields: FormData) => Promise<string | void>;
  /** Is called after a success, and by a button that cancels. Without it, the form is emptied instead. */
  onClose?: () => void;
  onInput?: (fields: FormData) => void;
  children: ComponentChildren;
}

/** A form that changes something in the registry. After a failure it shows the error and keeps its values. */
export function Form({ verb, action, onClose, onInput, children }: FormProps) {
  const [refusedName, setRefusedName] = useState('');
  const { run, busy, error } = useAction(async (form: HTMLFormElement) => {
    try {
      // A failure also loads the page again, because the cause may be a change by another person.
      const confirmation = await action(new FormData(form)).finally(refreshQueries);
      if (!confirmation) return;
      toast(confirmation);
      if (onClose) onClose();
      else form.reset();
    } catch (failure) {
      const control = refusedControl(form, failure);
      setRefusedName(control?.name ?? '');
      control?.focus();
      throw failure;
    }
  });
  return (
    <form
      class="form"
      onInput={(event) => onInput?.(new FormData(event.currentTarget))}
      onSubmit={(event) => {
        event.preventDefault();
        run(event.currentTarget);
      }}
    >
      <Refusal.Provider value={error ? { name: refusedName, problem: problemOf(error) } : { name: '', problem: '' }}>
        {children}
      </Refusal.Provider>
      <ErrorNotice error={refusedName ? undefined : error} />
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
