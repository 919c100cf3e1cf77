import { useState } from 'preact/hooks';
import { fetchDecision, type Decision } from '../../api/namespaces';
import { Card } from '../../components/display';
import { Field, Form, Select, textIn, verbatim } from '../../components/Form';
import { sentence } from '../../lib/format';
import { useViewer } from '../../lib/viewer';
import type { SectionProps } from './parts';

const actions = { pull: 'Pull', push: 'Push a new tag', overwrite: 'Move a tag', delete: 'Delete' };

export function AccessCheck({ namespace }: SectionProps) {
  const asksAboutOthers = useViewer().caller?.privileges.admin || namespace.may.manage;
  // An answer holds for the members that it was given for.
  const [answer, setAnswer] = useState<Decision & { version?: string }>();
  async function action(fields: FormData) {
    setAnswer(undefined);
    const question = {
      action: textIn(fields, 'action'),
      repository: textIn(fields, 'repository'),
      as: textIn(fields, 'as'),
    };
    setAnswer({ ...(await fetchDecision(question)), version: namespace.version });
  }
  return (
    <Card title="Check access">
      <div class="card-body">
        <Form verb="Check" action={action} onInput={() => setAnswer(undefined)}>
          {asksAboutOthers && (
            <Field name="as" label="User or robot" hint={`A robot's name is robot/${namespace.name}/NAME.`}>
              <input {...verbatim} placeholder="Yourself" />
            </Field>
          )}
          <Field name="action" label="Action">
            <Select options={Object.entries(actions)} />
          </Field>
          <Field name="repository" label="Repository" hint="It may end in :TAG.">
            <input {...verbatim} defaultValue={`${namespace.name}/app`} required />
          </Field>
          <div role="status" class="answer">
            {answer && answer.version === namespace.version && (
              <p>
                <strong class={answer.allowed ? 'good' : 'bad'}>{answer.allowed ? 'Allowed.' : 'Refused.'}</strong>{' '}
                {sentence(answer.explanation)}
                {answer.allowed && <span class="detail">The rules and the quota may still refuse a request.</span>}
              </p>
            )}
          </div>
        </Form>
      </div>
    </Card>
  );
}
