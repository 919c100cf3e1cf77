import { deleteNamespace, restoreNamespace } from '../../api/namespaces';
import { ConfirmDialog, useDialog } from '../../components/Dialog';
import { Time } from '../../components/display';
import { toast } from '../../components/Toasts';
import { paths } from '../../lib/paths';
import { refreshQueries } from '../../lib/query';
import { navigate } from '../../lib/router';
import type { NamespaceDialogProps, SectionProps } from './parts';

function RestoreDialog({ namespace, onClose }: NamespaceDialogProps) {
  async function action() {
    await restoreNamespace(namespace);
    toast(`Restored ${namespace.name}.`);
    onClose();
    refreshQueries();
  }
  return (
    <ConfirmDialog title={`Restore ${namespace.name}?`} verb="Restore" action={action} onClose={onClose}>
      <p>
        It is {namespace.visibility} again, and its members and robots get their roles back. You can then restore its
        images under Activity.
      </p>
    </ConfirmDialog>
  );
}

function PurgeDialog({ namespace, onClose }: NamespaceDialogProps) {
  async function action() {
    await deleteNamespace(namespace, true);
    navigate(paths.namespaces);
    toast(`Purged ${namespace.name}.`);
    refreshQueries();
  }
  return (
    <ConfirmDialog title={`Purge ${namespace.name}?`} verb="Purge" action={action} onClose={onClose}>
      <p>Its roles, robots, descriptions and history end with it. This cannot be undone.</p>
    </ConfirmDialog>
  );
}

export function DeletedNamespace({ namespace }: SectionProps) {
  const [dialog, open] = useDialog();
  return (
    <div class="card card-body actions spread">
      <p>
        This namespace was deleted <Time time={namespace.deletedAt} />. It stays closed for the minimum time of the
        history, and is then removed.
      </p>
      <div class="actions">
        <button class="button" onClick={() => open(RestoreDialog, { namespace })}>
          Restore the namespace
        </button>
        <button class="button destructive" onClick={() => open(PurgeDialog, { namespace })}>
          Purge it now
        </button>
      </div>
      {dialog}
    </div>
  );
}
