import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import {
  changeRobot,
  createRobot,
  deleteRobot,
  fetchRobots,
  revokeOldSecret,
  rotateRobot,
  type Robot,
  type RobotChange,
} from '../../api/namespaces';
import { ConfirmDialog, Dialog, useDialog } from '../../components/Dialog';
import { Card, Table, Time } from '../../components/display';
import { Field, Form, FormDialog, Select, textIn, verbatim } from '../../components/Form';
import { FilterField, SortSelect, useFiltered } from '../../components/navigation';
import { NewSecret } from '../../components/NewSecret';
import { Async, EmptyState, Notice } from '../../components/states';
import { toast } from '../../components/Toasts';
import { dateOf } from '../../lib/format';
import { paths } from '../../lib/paths';
import { refreshQueries, useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import { RoleField, roleIn } from './fields';
import { AddButton, RowButton, type NamespaceDialogProps, type SectionProps } from './parts';

type RobotDialogProps = NamespaceDialogProps & { robot: Robot };

const orders = {
  name: { label: 'Name', keyOf: () => 0 },
  unused: { label: 'Longest unused', keyOf: (robot: Robot) => dateOf(robot.lastUsedAt)?.getTime() ?? 0 },
  expiry: { label: 'Next to expire', keyOf: (robot: Robot) => dateOf(robot.expiresAt)?.getTime() ?? Number.MAX_VALUE },
};

const expiryDayOf = (robot?: Robot) => (robot?.expiresAt ? new Date(robot.expiresAt).toISOString().split('T')[0] : '');

const overlaps = {
  '0s': 'Stops working at once',
  '1h': 'Stays valid for an hour',
  '1d': 'Stays valid for a day',
  '7d': 'Stays valid for 7 days',
  '30d': 'Stays valid for 30 days',
};

const useRobots = (namespace: string) => useQuery(['robots', namespace], (signal) => fetchRobots(namespace, signal));

const ExpiryField = ({ robot }: { robot?: Robot }) => (
  <Field name="expiresAt" label="Expires" hint="At the start of this day in UTC. Without a date, it never does.">
    <input type="date" defaultValue={expiryDayOf(robot)} />
  </Field>
);

function RobotFields({ namespace, robot }: SectionProps & { robot?: Robot }) {
  return (
    <>
      <RoleField role={robot?.role} forRobot />
      <Field
        name="scopes"
        label="Scopes"
        hint={`One on each line, such as repository:${namespace.name}/app:pull,push. They limit the role to these repositories.`}
      >
        <textarea {...verbatim} rows={2} placeholder="All repositories" defaultValue={robot?.scopes?.join('\n')} />
      </Field>
      <Field name="description" label="Description">
        <input autocomplete="off" placeholder="The purpose of the robot" defaultValue={robot?.description} />
      </Field>
      <ExpiryField robot={robot} />
    </>
  );
}

function expiryIn(fields: FormData, robot?: Robot) {
  const day = textIn(fields, 'expiresAt');
  // An unchanged day keeps the time of day, which the form does not show.
  return day === expiryDayOf(robot) ? undefined : day ? `${day}T00:00:00Z` : null;
}

function valuesIn(fields: FormData, robot?: Robot) {
  const scopes = textIn(fields, 'scopes').split(/\s+/).filter(Boolean);
  return {
    role: roleIn(fields) as RobotChange['role'],
    scopes,
    description: textIn(fields, 'description'),
    expiresAt: expiryIn(fields, robot),
  };
}

const RobotSecret = ({ robot, onClose }: { robot: Robot; onClose: () => void }) => (
  <>
    {robot.expired && <Notice tone="warn">The robot has expired. The secret works once it has a later expiry.</Notice>}
    {robot.disabled && <Notice tone="warn">The robot is disabled. The secret works once it is enabled.</Notice>}
    {robot.oldSecretExpiresAt && (
      <p>
        The old secret ends <Time time={robot.oldSecretExpiresAt} />.
      </p>
    )}
    <NewSecret what="the secret" secret={robot.secret!} user={robot.username} onClose={onClose} />
  </>
);

function NewRobotDialog({ namespace, onClose }: NamespaceDialogProps) {
  const [made, setMade] = useState<Robot>();
  const action = async (fields: FormData) =>
    setMade(await createRobot(namespace.name, textIn(fields, 'name'), valuesIn(fields)));
  return (
    <Dialog title={made ? `The secret of ${made.name}` : 'New robot'} onClose={onClose}>
      {made ? (
        <RobotSecret robot={made} onClose={onClose} />
      ) : (
        <Form verb="Create the robot" action={action} onClose={onClose}>
          <Field name="name" label="Name" hint={`It logs in as robot/${namespace.name}/NAME.`}>
            <input {...verbatim} required />
          </Field>
          <RobotFields namespace={namespace} />
        </Form>
      )}
    </Dialog>
  );
}

function RotateDialog({ namespace, robot, onClose }: RobotDialogProps) {
  const [made, setMade] = useState<Robot>();
  async function action(fields: FormData) {
    const rotation = { keepOldFor: textIn(fields, 'keepOldFor'), expiresAt: expiryIn(fields, robot) };
    setMade(await rotateRobot(namespace.name, robot, rotation));
  }
  return (
    <Dialog title={made ? `The secret of ${robot.name}` : `Rotate the secret of ${robot.name}?`} onClose={onClose}>
      {made ? (
        <RobotSecret robot={made} onClose={onClose} />
      ) : (
        <Form verb="Make a new secret" action={action} onClose={onClose}>
          <Field name="keepOldFor" label="Old secret" hint="Give clients time to switch, unless the secret has leaked.">
            <Select options={Object.entries(overlaps)} />
          </Field>
          <ExpiryField robot={robot} />
        </Form>
      )}
    </Dialog>
  );
}

function RevokeOldDialog({ namespace, robot, onClose }: RobotDialogProps) {
  async function action() {
    await revokeOldSecret(namespace.name, robot).finally(refreshQueries);
    toast(`Revoked the old secret of ${robot.name}.`);
  }
  return (
    <ConfirmDialog title={`Revoke the old secret of ${robot.name}?`} verb="Revoke" action={action} onClose={onClose}>
      <p>Clients that do not have the newest secret are refused at once.</p>
    </ConfirmDialog>
  );
}

function EditRobotDialog({ namespace, robot, onClose }: RobotDialogProps) {
  async function action(fields: FormData) {
    await changeRobot(namespace.name, robot, { ...valuesIn(fields, robot), disabled: fields.has('disabled') });
    return `Saved ${robot.name}.`;
  }
  return (
    <FormDialog title={`Edit ${robot.name}`} verb="Save" action={action} onClose={onClose}>
      <RobotFields namespace={namespace} robot={robot} />
      <Field name="disabled" label="Disabled: refuse the secret">
        <input type="checkbox" defaultChecked={robot.disabled} />
      </Field>
    </FormDialog>
  );
}

function DeleteRobotDialog({ namespace, robot, onClose }: RobotDialogProps) {
  async function action() {
    await deleteRobot(namespace.name, robot).finally(refreshQueries);
    toast(`Deleted ${robot.name}.`);
  }
  return (
    <ConfirmDialog title={`Delete ${robot.name}?`} verb="Delete" action={action} onClose={onClose}>
      <p>Its secret stops working at once. The images that it has pushed stay.</p>
    </ConfirmDialog>
  );
}

/** Only for owners, because other members may not list the robots. */
export function ExpiringRobots({ namespace }: SectionProps) {
  const expiring = useRobots(namespace.name).data?.filter(({ expiresSoon }) => expiresSoon) ?? [];
  const [first, ...others] = expiring.sort((a, b) => orders.expiry.keyOf(a) - orders.expiry.keyOf(b));
  if (!first) return null;
  return (
    <Notice tone="warn">
      The robot {first.name} expires <Time time={first.expiresAt} />
      {others.length > 0 && `, and ${others.length} more within 14 days`}.{' '}
      <Link to={paths.namespace(namespace.name, 'robots')}>Rotate the secret</Link> and set a later expiry.
    </Notice>
  );
}

export function Robots({ namespace }: SectionProps) {
  const listing = useRobots(namespace.name);
  const order = chosen(useLocation().query.get('sort'), orders);
  const { keyOf } = orders[order];
  const matches = useFiltered(listing.data ?? [], ({ username, description }) => `${username} ${description}`).sort(
    (a, b) => keyOf(a) - keyOf(b),
  );
  const [dialog, open] = useDialog();
  const row = (robot: Robot) => (
    <tr key={robot.name}>
      <th scope="row">
        {robot.username} {robot.disabled && <span class="badge warn">disabled</span>}{' '}
        {robot.expired && <span class="badge warn">expired</span>}{' '}
        {robot.expiresSoon && <span class="badge warn">expires soon</span>}{' '}
        {robot.suspended && <span class="badge warn">suspended: rotate the secret</span>}
        <span class="detail">{robot.description}</span>
        {robot.scopes && (
          <ul class="chips" aria-label={`Scopes of ${robot.name}`}>
            {robot.scopes.map((scope) => (
              <li key={scope} class="chip">
                {scope}
              </li>
            ))}
          </ul>
        )}
        {robot.oldSecretExpiresAt && (
          <span class="detail">
            {robot.usedOldSecretExpiresAt && <span class="badge warn">old secret in use</span>} The old secret ends{' '}
            <Time time={robot.oldSecretExpiresAt} />.{' '}
            {robot.oldSecretLastUsedAt && (
              <>
                It was last used <Time time={robot.oldSecretLastUsedAt} />.{' '}
              </>
            )}
            <RowButton
              verb="Revoke"
              object={`the old secret of ${robot.name}`}
              onClick={() => open(RevokeOldDialog, { namespace, robot })}
            />
          </span>
        )}
        <span class="detail">
          <Link aria-label={`Namespaces of ${robot.name}`} to={paths.namespacesOf(robot.username)}>
            Namespaces
          </Link>
        </span>
      </th>
      <td>{robot.role}</td>
      <td>
        <Time time={robot.lastUsedAt} />
      </td>
      <td class="wide-only">
        <Time time={robot.secretSetAt} />
      </td>
      <td class="wide-only">
        <Time time={robot.expiresAt} otherwise="never" />
      </td>
      <td class="control many">
        <RowButton verb="Edit" object={robot.name} onClick={() => open(EditRobotDialog, { namespace, robot })} />{' '}
        <RowButton verb="Rotate" object={robot.name} onClick={() => open(RotateDialog, { namespace, robot })} />{' '}
        <RowButton
          verb="Delete"
          object={robot.name}
          destructive
          onClick={() => open(DeleteRobotDialog, { namespace, robot })}
        />
      </td>
    </tr>
  );
  return (
    <Card title="Robots" aside={<AddButton onClick={() => open(NewRobotDialog, { namespace })}>New robot</AddButton>}>
      {Boolean(listing.data?.length) && (
        <div class="toolbar">
          <FilterField label="Filter robots" />
          <SortSelect orders={orders} value={order} />
        </div>
      )}
      <Async query={listing}>
        {(robots) =>
          matches.length > 0 ? (
            <Table label="Table of robots">
              <thead>
                <tr>
                  <th scope="col">Robot</th>
                  <th scope="col">Role</th>
                  <th scope="col" title="At this site, exact to an hour">
                    Last used
                  </th>
                  <th scope="col" class="wide-only">
                    Secret set
                  </th>
                  <th scope="col" class="wide-only">
                    Expires
                  </th>
                  <td />
                </tr>
              </thead>
              <tbody>{matches.map(row)}</tbody>
            </Table>
          ) : robots.length > 0 ? (
            <EmptyState icon="search" title="No robot matches" />
          ) : (
            <EmptyState icon="robot" title="There are no robots">
              <p>A robot is a login for a pipeline or a runtime. It belongs to the namespace and not to a person.</p>
            </EmptyState>
          )
        }
      </Async>
      {dialog}
    </Card>
  );
}
