import { endReadOnly, fetchReadOnly, startReadOnly } from '../../api/operations';
import { Card } from '../../components/display';
import { Field, Form, textIn } from '../../components/Form';
import { Async } from '../../components/states';
import { useQuery } from '../../lib/query';
import { SectionHead } from './SectionHead';

async function turnOn(fields: FormData) {
  await startReadOnly(textIn(fields, 'reason'));
  return 'Turned read-only on.';
}

async function turnOff() {
  await endReadOnly();
  return 'Turned read-only off.';
}

export function ReadOnlySwitch() {
  const query = useQuery(['read-only'], fetchReadOnly);
  return (
    <>
      <SectionHead
        title="Read-only"
        subtitle="Stops pushes, deletes and retention on all members. Pulls, logins, caches, revocations and backups continue."
      />
      <Async query={query}>
        {({ readOnly, reason }) => (
          <Card title={readOnly ? 'The switch is on' : 'The switch is off'}>
            <div class="card-body narrow">
              <Form verb={readOnly ? 'Accept changes again' : 'Make read-only'} action={readOnly ? turnOff : turnOn}>
                {readOnly ? (
                  <p>Reason: {reason}</p>
                ) : (
                  <Field name="reason" label="Reason" hint="Every client and every visitor of these pages can see it.">
                    <input required autocomplete="off" />
                  </Field>
                )}
              </Form>
            </div>
          </Card>
        )}
      </Async>
    </>
  );
}
