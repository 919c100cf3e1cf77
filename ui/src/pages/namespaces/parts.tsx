// What several sections of a namespace's page share.
import type { ComponentChildren } from 'preact';
import type { Namespace, NamespaceSummary } from '../../api/namespaces';
import { Icon } from '../../components/Icon';
import { visibilityTexts } from './fields';

export interface SectionProps {
  namespace: Namespace;
}

/** `namespace` is as it was when the dialog opened, so that the dialog cannot overwrite a later change. */
export interface NamespaceDialogProps extends SectionProps {
  onClose: () => void;
}

export function VisibilityBadge({ visibility, deletedAt }: Pick<NamespaceSummary, 'visibility' | 'deletedAt'>) {
  if (deletedAt) return <span class="badge">deleted</span>;
  return (
    <span class="badge" title={visibilityTexts[visibility]}>
      {visibility !== 'public' && <Icon name={visibility === 'internal' ? 'team' : 'lock'} />} {visibility}
    </span>
  );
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
