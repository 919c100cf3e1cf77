import { useRef, useState } from 'preact/hooks';
import { changeNamespace, previewRetention, type RetentionPreview } from '../../api/namespaces';
import { FormDialog } from '../../components/Form';
import { Icon } from '../../components/Icon';
import {
  edited,
  keepRulesOf,
  keepShape,
  placeOfNewPolicy,
  policyShape,
  replaced,
  type Entry,
} from '../../model/restrictions';
import { fieldsOf, repositoriesHelp } from './entries';
import type { NamespaceDialogProps } from './parts';
import { Preview } from './Preview';

const suggestedPolicy = { keepTags: [{ patterns: ['^v[0-9]'] }, { mostRecentlyPushedCount: 10 }] };

function KeepRuleFields({
  rule,
  path,
  number,
  onRemove,
}: {
  rule: Entry;
  path: string;
  number: number;
  onRemove: () => void;
}) {
  const field = fieldsOf(rule, keepShape, path);
  return (
    <fieldset class="form group">
      <legend>Rule {number}</legend>
      <button
        type="button"
        class="icon-button"
        aria-label={`Remove rule ${number}`}
        title="Remove the rule"
        onClick={onRemove}
      >
        <Icon name="trash" />
      </button>
      <div class="field-row">
        {field('patterns', 'Tags that match', { placeholder: number > 1 ? 'All other tags' : 'All tags' })}
        {field('kinds', 'Kinds')}
      </div>
      <div class="field-row">
        {field('mostRecentlyPushedCount', 'Keep last pushed')}
        {field('mostRecentlyPulledCount', 'Keep last pulled')}
        {field('pushedWithin', 'Keep if pushed within')}
        {field('pulledWithin', 'Keep if pulled within')}
      </div>
    </fieldset>
  );
}

/** Edits the policy at `index`, or adds one if there is none. It saves only policies whose preview it has shown. */
export function PolicyDialog({ namespace, index, onClose }: NamespaceDialogProps & { index: number }) {
  const policies = namespace.retention ?? [];
  const policy = policies[index] ?? suggestedPolicy;
  const isNew = index >= policies.length;
  const place = isNew ? placeOfNewPolicy(policies) : index;
  const path = `retention[${place}]`;
  const keepPath = (position: number) => `${path}.keepTags[${position}]`;
  const nextKey = useRef(0);
  const keyed = (rule: Entry) => ({ rule, key: nextKey.current++ });
  const [rules, setRules] = useState(() => keepRulesOf(policy).map(keyed));
  const [shown, setShown] = useState<{ json: string; preview: RetentionPreview }>();
  function changeRules(next: typeof rules) {
    setRules(next);
    setShown(undefined);
  }
  async function action(fields: FormData) {
    const keepTags = rules.map(({ rule }, position) => edited(rule, keepShape, fields, keepPath(position)));
    const entry = {
      ...edited(policy, policyShape, fields, path),
      keepTags: keepTags.length > 0 ? keepTags : undefined,
    };
    const retention = isNew
      ? [...policies.slice(0, place), entry, ...policies.slice(place)]
      : replaced(policies, index, entry);
    // The form may have been edited while the preview was loading.
    const json = JSON.stringify(retention);
    if (shown?.json !== json) return setShown({ json, preview: await previewRetention(namespace.name, retention) });
    await changeNamespace(namespace, { retention });
    return 'Saved the retention policies.';
  }
  const field = fieldsOf(policy, policyShape, path);
  return (
    <FormDialog
      title={index < policies.length ? `Edit policy ${index + 1}` : 'New retention policy'}
      verb={shown ? 'Save' : 'Show the preview'}
      action={action}
      onInput={() => setShown(undefined)}
      onClose={onClose}
    >
      {field('repositories', 'Repositories', repositoriesHelp(namespace.name))}
      {rules.map((one, position) => (
        <KeepRuleFields
          key={one.key}
          rule={one.rule}
          path={keepPath(position)}
          number={position + 1}
          onRemove={() => changeRules(rules.filter((other) => other !== one))}
        />
      ))}
      <p class="detail">
        {rules.length > 0
          ? 'The first rule that matches a tag decides. It keeps the tag if any of its numbers or times (30d, 12h) does, and a rule without them keeps all its tags. Tags that match no rule are removed. Kinds of artifacts that no rule covers keep all their tags.'
          : 'Without a rule, all tags are kept.'}
      </p>
      <div class="actions spread">
        <button type="button" class="button" onClick={() => changeRules([...rules, keyed({})])}>
          <Icon name="plus" /> Add a rule
        </button>
        {field('deleteUntagged', 'Remove untagged images')}
      </div>
      {shown && <Preview preview={shown.preview} />}
    </FormDialog>
  );
}
