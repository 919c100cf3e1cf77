import { changeNamespace, deleteNamespace, fetchNamespace } from '../../api/namespaces';
import { DeletionDialog } from '../../components/DeletionDialog';
import { useDialog } from '../../components/Dialog';
import { Card, Fact, Time } from '../../components/display';
import { Field, FormDialog, textIn } from '../../components/Form';
import { Notice } from '../../components/states';
import { visibilityTexts } from '../../components/VisibilityBadge';
import { sizeText } from '../../lib/format';
import { paths } from '../../lib/paths';
import { navigate } from '../../lib/router';
import { periodText, withDays } from '../../model/restrictions';
import { durationInput } from './entries';
import { GeneralFields, generalIn, QuotaFields, quotaIn } from './fields';
import type { NamespaceDialogProps, SectionProps } from './parts';

function SettingsDialog({ namespace, onClose }: NamespaceDialogProps) {
  async function action(fields: FormData) {
    await changeNamespace(namespace, {
      ...generalIn(fields),
      history: { keepContentFor: textIn(fields, 'history.keepContentFor') },
      ...(namespace.may.setQuota && { quota: quotaIn(fields) }),
    });
    return `Saved ${namespace.name}.`;
  }
  return (
    <FormDialog title={`Edit ${namespace.name}`} verb="Save" action={action} onClose={onClose}>
      <GeneralFields namespace={namespace} />
      <Field
        name="history.keepContentFor"
        label="Keep overwritten and deleted images for"
        hint="Such as 14d or 36h. They can be restored for this long. 0s keeps none. Only administrators go below the minimum time."
      >
        <input {...durationInput} defaultValue={withDays(namespace.history?.keepContentFor)} required />
      </Field>
      {namespace.may.setQuota && <QuotaFields maxBytes={namespace.quota?.maxBytes} />}
    </FormDialog>
  );
}

function DeleteNamespaceDialog({ namespace, onClose }: NamespaceDialogProps) {
  async function onDeleted() {
    // Its images are gone by now, so a change of its settings meanwhile is not a reason to stop.
    await deleteNamespace(await fetchNamespace(namespace.name));
    navigate(paths.namespaces);
  }
  return (
    <DeletionDialog scope={{ namespace: namespace.name }} onDeleted={onDeleted} onClose={onClose}>
      <p>
        Its members and robots lose their access. An administrator can restore it within the minimum time of its
        history, if it has one. Then it is removed with its robots, descriptions and history.
      </p>
    </DeletionDialog>
  );
}

export function Settings({ namespace }: SectionProps) {
  const { description, visibility, history, quota, createdAt, may, warnings = [] } = namespace;
  const [dialog, open] = useDialog();
  const edit = (
    <button class="button" onClick={() => open(SettingsDialog, { namespace })}>
      Edit the settings
    </button>
  );
  return (
    <>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          Note that {warning}.
        </Notice>
      ))}
      <Card title="Settings" aside={edit}>
        <dl class="properties">
          <Fact name="Description">{description || '–'}</Fact>
          <Fact name="Visibility">{visibilityTexts[visibility]}</Fact>
          <Fact name="Overwritten and deleted images">
            {history?.keepContentFor === '0s' ? 'Not kept' : `Kept for ${periodText(history?.keepContentFor)}`}
          </Fact>
          <Fact name="Quota">
            {quota?.maxBytes ? sizeText(quota.maxBytes) : 'No limit'}
            {!may.setQuota && <span class="detail">Only administrators change it.</span>}
          </Fact>
          <Fact name="Created">
            <Time time={createdAt} />
          </Fact>
        </dl>
      </Card>
      {may.deleteNamespace && (
        <div class="card card-body actions spread">
          <p>Deleting the namespace also deletes its repositories. You see a preview first.</p>
          <button class="button destructive" onClick={() => open(DeleteNamespaceDialog, { namespace })}>
            Delete the namespace
          </button>
        </div>
      )}
      {dialog}
    </>
  );
}
