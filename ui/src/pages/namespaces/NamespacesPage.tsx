import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { problemOf, refusedField } from '../../api/http';
import { createNamespace, fetchNamespaces, type NamespaceListing } from '../../api/namespaces';
import { useDialog } from '../../components/Dialog';
import { Table } from '../../components/display';
import { Field, FormDialog, textIn, verbatim } from '../../components/Form';
import { CursorPagination, FilterField } from '../../components/navigation';
import { Amount } from '../../components/Space';
import { Async, EmptyState, Notice } from '../../components/states';
import { sentence } from '../../lib/format';
import { useDebounced, useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { navigate, useLocation } from '../../lib/router';
import { GeneralFields, generalIn, QuotaFields, quotaIn } from './fields';
import { AddButton, VisibilityBadge } from './parts';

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

function NamespaceTable({ namespaces }: NamespaceListing) {
  return (
    <Table label="Table of namespaces">
      <thead>
        <tr>
          <th scope="col">Namespace</th>
          <th scope="col">Visibility</th>
          <th scope="col">Your role</th>
          <th scope="col" class="number">
            Images
          </th>
          <th scope="col" class="number wide-only">
            History
          </th>
        </tr>
      </thead>
      <tbody>
        {namespaces.map(({ name, description, visibility, deletedAt, role, space }) => (
          <tr key={name}>
            <th scope="row">
              <Link to={paths.namespace(name)}>{name}</Link>
              <span class="detail">{description}</span>
            </th>
            <td>
              <VisibilityBadge visibility={visibility} deletedAt={deletedAt} />
            </td>
            <td>{role}</td>
            <td class="number">
              {space && <Amount used={space.bytes.tagged + space.bytes.untagged} limit={space.limits.quota?.limit} />}
            </td>
            <td class="number wide-only">
              {space && <Amount used={space.bytes.kept} limit={space.limits.history?.limit} />}
            </td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

export function NamespacesPage() {
  const { query } = useLocation();
  const filter = { prefix: useDebounced(query.get('q')?.trim() ?? ''), last: query.get('page') ?? '' };
  const listing = useQuery(['namespaces', filter], (signal) => fetchNamespaces(filter, signal), { keepPrevious: true });
  const [dialog, open] = useDialog();
  useTitle('Namespaces');
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Namespaces</h1>
          <p class="subtitle">Each has the repositories of one team, with its members, robots, quota and rules.</p>
        </div>
        {listing.data?.mayCreate && <AddButton onClick={() => open(NewNamespaceDialog, {})}>New namespace</AddButton>}
      </div>
      <div class="card" aria-busy={listing.loading}>
        <div class="toolbar">
          <FilterField label="Start of the name" />
        </div>
        <Async query={listing}>
          {(page) => (
            <>
              {page.namespaces.length > 0 ? (
                <NamespaceTable {...page} />
              ) : (
                <NoNamespaces listing={page} filtered={Boolean(filter.prefix || filter.last)} />
              )}
              <CursorPagination current={filter.last} next={page.next} />
            </>
          )}
        </Async>
      </div>
      {dialog}
    </>
  );
}
