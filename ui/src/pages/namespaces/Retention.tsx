import { changeNamespace, previewRetention } from '../../api/namespaces';
import { Dialog, useDialog } from '../../components/Dialog';
import { Card } from '../../components/display';
import { FormDialog } from '../../components/Form';
import { Async, EmptyState } from '../../components/states';
import { useQuery } from '../../lib/query';
import { policySentences, replaced, type Entry } from '../../model/restrictions';
import { EntryItem } from './entries';
import { AddButton, RowButton, type NamespaceDialogProps, type SectionProps } from './parts';
import { PolicyDialog } from './PolicyDialog';
import { Preview } from './Preview';

/** Asks before a policy is deleted or moved, because another one may then apply to its repositories. */
function ListDialog({
  namespace,
  title,
  retention,
  onClose,
}: NamespaceDialogProps & { title: string; retention: Entry[] }) {
  const preview = useQuery(['retention preview', namespace.name, retention], (signal) =>
    previewRetention(namespace.name, retention, signal),
  );
  async function action() {
    await changeNamespace(namespace, { retention });
    return 'Saved the retention policies.';
  }
  return (
    <FormDialog title={title} verb="Save" action={action} onClose={onClose}>
      <Async query={preview}>{(data) => <Preview preview={data} />}</Async>
    </FormDialog>
  );
}

function PreviewDialog({ namespace: { name, retention = [] }, onClose }: NamespaceDialogProps) {
  const preview = useQuery(['retention preview', name, retention], (signal) =>
    previewRetention(name, retention, signal),
  );
  return (
    <Dialog title="What the next collection removes" onClose={onClose}>
      <Async query={preview}>{(data) => <Preview preview={data} />}</Async>
      <div class="dialog-actions">
        <button class="button" onClick={onClose}>
          Close
        </button>
      </div>
    </Dialog>
  );
}

export function Retention({ namespace }: SectionProps) {
  const { retention: policies = [], may } = namespace;
  const [dialog, open] = useDialog();
  function buttons(policy: Entry, index: number) {
    const object = `policy ${index + 1}`;
    const confirm = (title: string, retention: Entry[]) => open(ListDialog, { namespace, title, retention });
    const movedUp = () => replaced(replaced(policies, index, policies[index - 1]), index - 1, policy);
    return (
      <>
        {index > 0 && (
          <RowButton verb="Move up" object={object} onClick={() => confirm(`Move ${object} up?`, movedUp())} />
        )}
        <RowButton verb="Edit" object={object} onClick={() => open(PolicyDialog, { namespace, index })} />
        <RowButton
          verb="Delete"
          object={object}
          destructive
          onClick={() => confirm(`Delete ${object}?`, replaced(policies, index))}
        />
      </>
    );
  }
  const aside = may.manage && (
    <div class="actions">
      {policies.length > 0 && (
        <button class="button" onClick={() => open(PreviewDialog, { namespace })}>
          Preview
        </button>
      )}
      <AddButton onClick={() => open(PolicyDialog, { namespace, index: policies.length })}>New policy</AddButton>
    </div>
  );
  return (
    <Card title="Retention policies" aside={aside}>
      {policies.length > 0 ? (
        <>
          <ol class="entries">
            {policies.map((policy, index) => (
              <EntryItem key={index} entry={policy} sentences={policySentences(policy)}>
                {may.manage && buttons(policy, index)}
              </EntryItem>
            ))}
          </ol>
          <p class="card-note">
            The first policy that matches a repository applies to it, or else those of the registry. Immutable tags are
            always kept.
          </p>
        </>
      ) : (
        <EmptyState icon="clock" title="There are no retention policies">
          <p>
            A policy says which tags to keep, and garbage collection removes the others. Without one, the policies of
            the registry apply.
          </p>
        </EmptyState>
      )}
      {dialog}
    </Card>
  );
}
