import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { problemOf, refusedField } from '../../api/http';
import { createNamespace, fetchNamespaces, type NamespaceListing, type NamespaceSummary } from '../../api/namespaces';
import { fetchNamespaceFigures, maxFigures } from '../../api/search';
import { useCursorList } from '../../components/CursorList';
import { useDialog } from '../../components/Dialog';
import { Table, Time } from '../../components/display';
import { Field, FormDialog, textIn, verbatim } from '../../components/Form';
import { FilterField, SortSelect } from '../../components/navigation';
import { Amount } from '../../components/Space';
import { Async, EmptyState, Notice } from '../../components/states';
import { VisibilityBadge } from '../../components/VisibilityBadge';
import { numberText, sentence } from '../../lib/format';
import { useDebounced, useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, navigate, useLocation } from '../../lib/router';
import { GeneralFields, generalIn, QuotaFields, quotaIn } from './fields';
import { AddButton } from './parts';

const pageSize = maxFigures;

const bytesOf = ({ space }: NamespaceSummary) => (space ? space.bytes.tagged + space.bytes.untagged : 0);

const orders = {
  name: { label: 'Name', keyOf: undefined },
  size: { label: 'Largest', keyOf: (one: NamespaceSummary) => -bytesOf(one) },
  quota: {
    label: 'Fullest quota',
    keyOf: (one: NamespaceSummary) => -bytesOf(one) / (one.space?.limits.quota?.limit || Infinity),
  },
};

function NewNamespaceDialog({ onClose }: { onClose: () => void }) {
  // What the namespace would cover. The confirmation ends when the name is edited.
  const [covers, setCovers] = useState('');
  async function action(fields: FormData) {
    const name = textIn(fields, 'name');
    try {
      await createNamespace(name, { ...generalIn(fields), quota: quotaIn(fields) }, fields.has('confirm'));
    } catch (error) {
      if (refusedField(error) !== 'confirm') throw error;
      // The last clause tells a client of the API how to confirm.
      return setCovers(problemOf(error as Error).replace(/; repeat this [^;]*$/, ''));
    }
    navigate(paths.namespace(name));
    return `Created ${name}.`;
  }
  return (
    <FormDialog title="New namespace" verb="Create the namespace" action={action} onClose={onClose}>
      <Field name="name" label="Name" hint="The first part of its repositories' names, such as team in team/app.">
        <input {...verbatim} required onInput={() => setCovers('')} />
      </Field>
      <GeneralFields />
      <QuotaFields />
      {covers && (
        <>
          <Notice tone="warn">{sentence(covers)}</Notice>
          <Field name="confirm" label="Let the roles of this namespace decide there">
            <input type="checkbox" required />
          </Field>
        </>
      )}
    </FormDialog>
  );
}

function NoNamespaces({ listing, filtered }: { listing: NamespaceListing; filtered: boolean }) {
  if (filtered) return <EmptyState icon="search" title="No namespace was found" />;
  if (!listing.available) {
    return (
      <EmptyState icon="team" title="Namespaces need logins">
        <p>
          Configure a login method in <code>http.auth</code>.
        </p>
      </EmptyState>
    );
  }
  return listing.mayCreate ? (
    <EmptyState icon="team" title="There are no namespaces">
      <p>Create one and add an owner. The team then manages its members, robots and retention itself.</p>
    </EmptyState>
  ) : (
    <EmptyState icon="team" title="You have no role in a namespace">
      <p>An owner can add you to one, and an administrator can create one.</p>
    </EmptyState>
  );
}

function NamespaceTable({ namespaces, member }: { namespaces: NamespaceSummary[]; member: string }) {
  const names = namespaces.map(({ name }) => name);
  // The table is of use without the figures, for example while the search builds its index.
  const figures = useQuery(['figures', names], (signal) => fetchNamespaceFigures(names, signal)).data;
  return (
    <Table label="Table of namespaces">
      <thead>
        <tr>
          <th scope="col">Namespace</th>
          <th scope="col">Visibility</th>
          <th scope="col">{member ? 'Role' : 'Your role'}</th>
          <th scope="col" class="number wide-only">
            Repositories
          </th>
          <th scope="col" class="number">
            Images
          </th>
          <th scope="col" class="number wide-only">
            History
          </th>
          <th scope="col" class="number wide-only">
            Pushed
          </th>
        </tr>
      </thead>
      <tbody>
        {namespaces.map(({ name, description, visibility, deletedAt, role, memberRole, space }) => (
          <tr key={name}>
            <th scope="row">
              <Link to={paths.namespace(name)}>{name}</Link>
              <span class="detail">{description}</span>
            </th>
            <td>
              <VisibilityBadge visibility={visibility} deletedAt={deletedAt} />
            </td>
            <td>{memberRole ?? role}</td>
            <td class="number wide-only">{figures ? numberText(figures.get(name)!.repositories) : '–'}</td>
            <td class="number amount">
              {space && <Amount used={space.bytes.tagged + space.bytes.untagged} limit={space.limits.quota?.limit} />}
            </td>
            <td class="number wide-only">
              {space && <Amount used={space.bytes.kept} limit={space.limits.history?.limit} />}
            </td>
            <td class="number quiet wide-only">
              <Time time={figures?.get(name)!.lastPush} />
            </td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

export function NamespacesPage() {
  const { query } = useLocation();
  const member = query.get('member') ?? '';
  const order = chosen(query.get('sort'), orders);
  const filter = { prefix: useDebounced(query.get('q')?.trim() ?? ''), member };
  const title = member ? `Namespaces of ${member}` : 'Namespaces';
  const { listing, shown, note, pages } = useCursorList(['namespaces', filter], {
    pageSize,
    load: (range, signal) =>
      fetchNamespaces({ ...filter, ...range }, signal).then((page) => ({ ...page, items: page.namespaces })),
    keyOf: orders[order].keyOf,
  });
  const [dialog, open] = useDialog();
  useTitle(title);
  return (
    <>
      <div class="page-head">
        <div>
          <h1>{title}</h1>
          <p class="subtitle">
            {member
              ? 'Roles through groups are included. The rights of an administrator are not.'
              : 'Each has the repositories of one team, with its members, robots, quota and rules.'}
            {!member && listing.data?.pushOnlyToNamespaces && ' Pushes to other names are refused.'}
          </p>
        </div>
        {!member && listing.data?.mayCreate && (
          <AddButton onClick={() => open(NewNamespaceDialog, {})}>New namespace</AddButton>
        )}
      </div>
      <div class="card" aria-busy={listing.loading}>
        <div class="toolbar">
          <FilterField label="Start of the name" />
          <SortSelect orders={orders} value={order} />
        </div>
        <Async query={listing}>
          {(page) => (
            <>
              {note}
              {shown.length > 0 ? (
                <NamespaceTable namespaces={shown} member={member} />
              ) : (
                <NoNamespaces listing={page} filtered={Boolean(filter.prefix || query.get('page') || member)} />
              )}
              {pages}
            </>
          )}
        </Async>
      </div>
      {dialog}
    </>
  );
}
