import type { RetentionPreview } from '../../api/namespaces';
import { Table } from '../../components/display';
import { Notice } from '../../components/states';
import { counted, numberText, shortDigest } from '../../lib/format';

export function Preview({ preview }: { preview: RetentionPreview }) {
  const { tags, removed, kept, truncated, enforced, pullsUnknown, warnings = [] } = preview;
  return (
    <section class="preview" aria-label="Preview">
      <p role="status">
        <strong>{removed > 0 ? counted(removed, 'tag') : 'No tag'} would be removed</strong> and {numberText(kept)}{' '}
        kept.
        {truncated && ` Only ${numberText(tags.length)} are listed.`}
      </p>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {warning}
        </Notice>
      ))}
      {!enforced && (
        <Notice tone="warn">
          Garbage collection is off or in a dry run on this registry. Nothing is removed until an administrator changes
          that.
        </Notice>
      )}
      {pullsUnknown && (
        <Notice tone="warn">Rules about pulls keep every tag for now, and may remove more later: {pullsUnknown}</Notice>
      )}
      {tags.length > 0 && (
        <Table label="Table of the tags to be removed">
          <thead>
            <tr>
              <th scope="col">Tag</th>
              <th scope="col" class="wide-only">
                Digest
              </th>
              <th scope="col">Reason</th>
            </tr>
          </thead>
          <tbody>
            {tags.map(({ repository, tag, digest, reason }) => (
              <tr key={`${repository}:${tag}`}>
                <th scope="row">
                  {repository}:{tag}
                </th>
                <td class="wide-only">
                  <code title={digest}>{shortDigest(digest)}</code>
                </td>
                <td>{reason}</td>
              </tr>
            ))}
          </tbody>
        </Table>
      )}
    </section>
  );
}
