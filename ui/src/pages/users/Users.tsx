import type { FunctionComponent, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { fetchUsers, type LocalUser } from '../../api/users';
import { useCursorList } from '../../components/CursorList';
import { Table, Time } from '../../components/display';
import { Icon } from '../../components/Icon';
import { FilterField, SortSelect } from '../../components/navigation';
import { Async, EmptyState } from '../../components/states';
import { counted } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { chosen, useLocation } from '../../lib/router';
import {
  DeleteDialog,
  EditDialog,
  ImportDialog,
  NewUserDialog,
  ResetDialog,
  type UserDialogProps,
} from './UserDialogs';

const pageSize = 50;

const orders = {
  name: { label: 'Name', keyOf: undefined },
  created: { label: 'Recently created', keyOf: (user: LocalUser) => -Date.parse(user.createdAt) },
  password: { label: 'Oldest password', keyOf: (user: LocalUser) => Date.parse(user.passwordSetAt) },
  admin: { label: 'Administrators first', keyOf: (user: LocalUser) => Number(!user.admin) },
  disabled: { label: 'Disabled first', keyOf: (user: LocalUser) => Number(!user.disabled) },
};

type OpenDialog = (Dialog: FunctionComponent<UserDialogProps>, user: LocalUser) => void;

function UserRow({ user, open }: { user: LocalUser; open: OpenDialog }) {
  return (
    <tr>
      <th scope="row">
        {user.name} {user.admin && <span class="badge">administrator</span>}{' '}
        {user.disabled && <span class="badge warn">disabled</span>}{' '}
        {user.inHtpasswd && <span class="badge warn">the htpasswd file decides</span>}
        <span class="detail">
          created <Time time={user.createdAt} />
        </span>
      </th>
      <td>
        <ul class="chips">
          {user.groups.map((group) => (
            <li key={group} class="chip">
              {group}
            </li>
          ))}
        </ul>
      </td>
      <td class="wide-only">
        <Time time={user.passwordSetAt} />
      </td>
      <td class="control many">
        <Link class="button" aria-label={`Namespaces of ${user.name}`} to={paths.namespacesOf(user.name)}>
          Namespaces
        </Link>{' '}
        <button class="button" aria-label={`Edit ${user.name}`} onClick={() => open(EditDialog, user)}>
          Edit
        </button>{' '}
        <button class="button" aria-label={`Reset password of ${user.name}`} onClick={() => open(ResetDialog, user)}>
          Reset password
        </button>{' '}
        <button class="button destructive" aria-label={`Delete ${user.name}`} onClick={() => open(DeleteDialog, user)}>
          Delete
        </button>
      </td>
    </tr>
  );
}

function UserTable({ users, open }: { users: LocalUser[]; open: OpenDialog }) {
  if (users.length === 0) return <EmptyState icon="user" title="No local user was found" />;
  return (
    <Table label="Table of users">
      <thead>
        <tr>
          <th scope="col">User</th>
          <th scope="col">Groups</th>
          <th scope="col" class="wide-only">
            Password set
          </th>
          <td />
        </tr>
      </thead>
      <tbody>
        {users.map((user) => (
          <UserRow key={user.name} user={user} open={open} />
        ))}
      </tbody>
    </Table>
  );
}

export function Users() {
  const { query } = useLocation();
  const prefix = useDebounced(query.get('q')?.trim() ?? '');
  const order = chosen(query.get('sort'), orders);
  const { listing, shown, note, pages, total } = useCursorList(['users', prefix], {
    pageSize,
    load: (range, signal) =>
      fetchUsers({ prefix, ...range }, signal).then(({ users, next }) => ({ items: users, next })),
    keyOf: orders[order].keyOf,
  });
  const [dialog, setDialog] = useState<VNode>();
  const close = () => setDialog(undefined);
  const open: OpenDialog = (Dialog, user) => setDialog(<Dialog user={user} onClose={close} />);
  return (
    <div class="card" aria-busy={listing.loading}>
      <div class="toolbar">
        <FilterField label="Start of the name" />
        {total !== undefined && <span class="quiet">{counted(total, 'user')}</span>}
        <SortSelect orders={orders} value={order} />
        <button class="button" onClick={() => setDialog(<ImportDialog onClose={close} />)}>
          Import
        </button>
        <button class="button primary" onClick={() => setDialog(<NewUserDialog onClose={close} />)}>
          <Icon name="plus" /> New user
        </button>
      </div>
      <Async query={listing}>
        {() => (
          <>
            {note}
            <UserTable users={shown} open={open} />
            {pages}
          </>
        )}
      </Async>
      {dialog}
    </div>
  );
}
