import type { ComponentChildren } from 'preact';
import { Link } from 'wouter-preact';
import type { ActivityEntry, TagChange } from '../../api/history';
import { Table, Time } from '../../components/display';
import { EmptyState } from '../../components/states';
import { WithCode } from '../../components/WithCode';
import { shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { changeText, objectText } from '../../model/activity';

const maxShownTags = 5;

/** Returns the buttons of a row. `change` is undefined in an administrative entry. */
export type RowActions = (entry: ActivityEntry, change: TagChange | undefined) => ComponentChildren;

function Author({ entry: { user, method, credential } }: { entry: ActivityEntry }) {
  const methodText = method
    .replace(/^(htpasswd|local)$/, 'password')
    .replace('api_key', 'API key')
    .replaceAll('_', ' ');
  if (!user) return <span class="quiet">{methodText || 'the registry'}</span>;
  return (
    <>
      {user}
      <span class="detail" title={credential}>
        {methodText} {credential.slice(0, 8)}
      </span>
    </>
  );
}

const DigestOrNone = ({ digest }: { digest: string | null }) =>
  digest ? <code title={digest}>{shortDigest(digest)}</code> : <span class="quiet">none</span>;

function Detail({ entry }: { entry: ActivityEntry }) {
  const { lines, before } = changeText(entry);
  const paragraphs = (texts: string[]) =>
    texts.map((text, i) => (
      <p key={i}>
        <WithCode text={text} />
      </p>
    ));
  return (
    <>
      {paragraphs(lines)}
      {before && (
        <details class="quiet">
          <summary>Before</summary>
          {paragraphs(before)}
        </details>
      )}
    </>
  );
}

function Subject({ entry, change, withScope }: { entry: ActivityEntry; change?: TagChange; withScope: boolean }) {
  if (!change) {
    return (
      <>
        {entry.action === 'purge' && entry.object.includes(':') ? (
          <DigestOrNone digest={entry.object} />
        ) : (
          objectText(entry) || entry.scope
        )}
        {withScope && entry.object && entry.scope && <span class="detail">{entry.scope}</span>}
      </>
    );
  }
  const hidden = change.tags.length - maxShownTags;
  return (
    <>
      {change.tags.slice(0, maxShownTags).join(', ') || (
        <span class="quiet">{change.subject ? `attachment of ${shortDigest(change.subject)}` : 'untagged image'}</span>
      )}
      {hidden > 0 && ` and ${hidden} more`}
      {withScope && (
        <Link class="detail" to={paths.history(entry.scope)}>
          {entry.scope}
        </Link>
      )}
    </>
  );
}

interface ActivityTableProps {
  entries: ActivityEntry[];
  withScope: boolean;
  actions?: RowActions;
}

export function ActivityTable({ entries, withScope, actions }: ActivityTableProps) {
  if (entries.length === 0) return <EmptyState icon="clock" title="No entry was found" />;
  const rows = entries.flatMap((entry) =>
    (entry.changes.length > 0 ? entry.changes : [undefined]).map((change, i) => ({ entry, change, i })),
  );
  return (
    <Table label="Table of changes" id="changes">
      <thead>
        <tr>
          <th scope="col">What</th>
          <th scope="col">Action</th>
          <th scope="col">Change</th>
          <th scope="col">By</th>
          <th scope="col">When</th>
          {actions && <td />}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ entry, change, i }) => (
          <tr key={`${entry.id}/${i}`}>
            <th scope="row">
              <Subject entry={entry} change={change} withScope={withScope} />
            </th>
            <td class="action">{entry.action.replaceAll('_', ' ')}</td>
            {change ? (
              <td class="what-changed">
                <DigestOrNone digest={change.from} /> → <DigestOrNone digest={change.to} />{' '}
                {change.kept && <span class="badge good">old image kept</span>}
              </td>
            ) : (
              <td class="what-changed">
                <Detail entry={entry} />
              </td>
            )}
            <td class="author">
              <Author entry={entry} />
            </td>
            <td class="quiet">
              <Time time={entry.time} />
            </td>
            {actions && <td class="control row-actions">{actions(entry, change)}</td>}
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
