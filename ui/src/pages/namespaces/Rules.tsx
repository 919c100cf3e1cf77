import { useState } from 'preact/hooks';
import { changeNamespace } from '../../api/namespaces';
import { ConfirmDialog, useDialog } from '../../components/Dialog';
import { Card } from '../../components/display';
import { FormDialog } from '../../components/Form';
import { EmptyState } from '../../components/states';
import { toast } from '../../components/Toasts';
import { refreshQueries } from '../../lib/query';
import { edited, pullChecksOf, replaced, ruleSentences, ruleShape, withoutIdleOptions } from '../../model/restrictions';
import { EntryItem, fieldsOf, repositoriesHelp } from './entries';
import { AddButton, RowButton, type NamespaceDialogProps, type SectionProps } from './parts';

type RuleDialogProps = NamespaceDialogProps & { index: number };

/** Edits the rule at `index`, or adds one after the last. */
function RuleDialog({ namespace, index, onClose }: RuleDialogProps) {
  const rules = namespace.rules ?? [];
  const rule = rules[index] ?? {};
  const path = `rules[${index}]`;
  const [checks, setChecks] = useState(pullChecksOf(rule));
  const ruleIn = (fields: FormData) => withoutIdleOptions(edited(rule, ruleShape, fields, path));
  async function action(fields: FormData) {
    const entry = ruleIn(fields);
    if (!entry.immutableTags && !pullChecksOf(entry).any)
      throw new Error('the rule needs immutable tags or a check of pulls');
    await changeNamespace(namespace, { rules: replaced(rules, index, entry) });
    return 'Saved the rules.';
  }
  const field = fieldsOf(rule, ruleShape, path);
  return (
    <FormDialog
      title={index < rules.length ? `Edit rule ${index + 1}` : 'New rule'}
      verb="Save"
      action={action}
      onInput={(fields) => setChecks(pullChecksOf(ruleIn(fields)))}
      onClose={onClose}
    >
      {field('repositories', 'Repositories', repositoriesHelp(namespace.name))}
      <fieldset class="form group">
        <legend>Tags that cannot be moved or deleted</legend>
        <div class="field-row">
          {field('immutableTags', 'Immutable tags', { hint: 'Regular expressions, such as ^v[0-9]' })}
          {field('mutableTags', 'Except', { hint: 'Likewise, such as -dev$' })}
        </div>
      </fieldset>
      <fieldset class="form group">
        <legend>Checks of pulls</legend>
        {field('requireSignature', 'Require a trusted signature')}
        {checks.signature && field('trustedKeys', 'Names of the keys that count', { placeholder: 'All trusted keys' })}
        {field('denySeverity', 'Refuse for a vulnerability of severity')}
        {checks.scan && (
          <>
            {field('allowedVulnerabilities', 'Vulnerabilities that do not count', { hint: 'Such as CVE-2024-3094' })}
            <div class="field-row">
              {field('onlyFixable', 'Count only those with a fix')}
              {field('allowUnscanned', 'Allow images without a scan')}
            </div>
          </>
        )}
        {checks.any && (
          <>
            {field('allowedArtifacts', 'Artifacts that need no scan', { hint: 'chart, model or artifact types' })}
            {field('audit', 'On trial: only log the pulls that would be refused')}
          </>
        )}
      </fieldset>
    </FormDialog>
  );
}

function DeleteRuleDialog({ namespace, index, onClose }: RuleDialogProps) {
  async function action() {
    await changeNamespace(namespace, { rules: replaced(namespace.rules!, index) }).finally(refreshQueries);
    toast('Deleted the rule.');
  }
  return (
    <ConfirmDialog title={`Delete rule ${index + 1}?`} verb="Delete" action={action} onClose={onClose}>
      <p>It ends at once on every node. Retention may then remove the tags that it has made immutable.</p>
    </ConfirmDialog>
  );
}

export function Rules({ namespace }: SectionProps) {
  const { rules = [], may } = namespace;
  const [dialog, open] = useDialog();
  const edit = (index: number) => open(RuleDialog, { namespace, index });
  return (
    <Card title="Rules" aside={may.manage && <AddButton onClick={() => edit(rules.length)}>New rule</AddButton>}>
      {rules.length > 0 ? (
        <>
          <ol class="entries">
            {rules.map((rule, index) => (
              <EntryItem key={index} entry={rule} sentences={ruleSentences(rule)}>
                {may.manage && (
                  <>
                    <RowButton verb="Edit" object={`rule ${index + 1}`} onClick={() => edit(index)} />
                    <RowButton
                      verb="Delete"
                      object={`rule ${index + 1}`}
                      destructive
                      onClick={() => open(DeleteRuleDialog, { namespace, index })}
                    />
                  </>
                )}
              </EntryItem>
            ))}
          </ol>
          <p class="card-note">Every rule that matches a repository applies to it, and so do those of the registry.</p>
        </>
      ) : (
        <EmptyState icon="shield" title="There are no rules">
          <p>A rule makes tags immutable, or refuses pulls of images that are unsigned or vulnerable.</p>
        </EmptyState>
      )}
      {dialog}
    </Card>
  );
}
