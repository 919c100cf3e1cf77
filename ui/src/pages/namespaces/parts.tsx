// What several sections of a namespace's page share.
import type { ComponentChildren } from 'preact';
import type { Namespace } from '../../api/namespaces';
import { Icon } from '../../components/Icon';

export interface SectionProps {
  namespace: Namespace;
}

/** `namespace` is as it was when the dialog opened, so that the dialog cannot overwrite a later change. */
export interface NamespaceDialogProps extends SectionProps {
  onClose: () => void;
}

export function AddButton({ onClick, children }: { onClick: () => void; children: ComponentChildren }) {
  return (
    <button class="button primary" onClick={onClick}>
      <Icon name="plus" /> {children}
    </button>
  );
}

interface RowButtonProps {
  verb: string;
  /** Completes the name of the button for those who do not see its row. */
  object: string;
  destructive?: boolean;
  onClick: () => void;
}

export function RowButton({ verb, object, destructive, onClick }: RowButtonProps) {
  return (
    <button
      type="button"
      class={destructive ? 'button destructive' : 'button'}
      aria-label={`${verb} ${object}`}
      onClick={onClick}
    >
      {verb}
    </button>
  );
}
