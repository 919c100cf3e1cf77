import { Link } from 'wouter-preact';
import { describeRepository, fetchRepositories, type DescribedRepository } from '../../api/namespaces';
import type { Space } from '../../api/space';
import { CopyField } from '../../components/Copy';
import { useDialog } from '../../components/Dialog';
import { Bar, Card, RepositoryName, Table } from '../../components/display';
import { Field, FormDialog, textIn } from '../../components/Form';
import { CursorPagination } from '../../components/navigation';
import { SpaceFacts, toneOf } from '../../components/Space';
import { Async, EmptyState } from '../../components/states';
import { sizeText } from '../../lib/format';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { useLocation } from '../../lib/router';
import { RowButton, type SectionProps } from './parts';

const pageSize = 50;

function DescribeDialog({ repository, onClose }: { repository: DescribedRepository; onClose: () => void }) {
  async function action(fields: FormData) {
    await describeRepository(repository, textIn(fields, 'description'));
    return `Saved the description of ${repository.name}.`;
  }
  return (
    <FormDialog title={`Describe ${repository.name}`} verb="Save" action={action} onClose={onClose}>
      <Field name="description" label="Description" hint="Plain text. Everyone who may pull sees it.">
        <textarea rows={4} defaultValue={repository.description} />
      </Field>
    </FormDialog>
  );
}

function Repositories({ namespace: { name, may } }: SectionProps) {
  const last = useLocation().query.get('page') ?? '';
  const listing = useQuery(['repositories', name, last], (signal) =>
    fetchRepositories(name, { last, n: pageSize }, signal),
  );
  const [dialog, open] = useDialog();
  const row = (repository: DescribedRepository) => (
    <tr key={repository.name}>
      <th scope="row">
        <Link to={paths.repository(repository.name)}>
          <RepositoryName name={repository.name} />
        </Link>
        <span class="detail description">{repository.description}</span>
      </th>
      {may.describe && (
        <td class="control">
          <RowButton verb="Describe" object={repository.name} onClick={() => open(DescribeDialog, { repository })} />
        </td>
      )}
    </tr>
  );
  return (
    <Card title="Repositories">
      <Async query={listing}>
        {({ repositories, next }) => (
          <>
            {repositories.length > 0 ? (
              <Table label="Table of repositories">
                <tbody>{repositories.map(row)}</tbody>
              </Table>
            ) : (
              <EmptyState icon="image" title="There are no repositories">
                <p>The first push to a name creates its repository.</p>
              </EmptyState>
            )}
            <CursorPagination current={last} next={next} />
          </>
        )}
      </Async>
      {dialog}
    </Card>
  );
}

function Usage({ space }: { space: Space }) {
  const bytes = space.bytes.tagged + space.bytes.untagged;
  const maxBytes = space.limits.quota?.limit;
  const part = maxBytes ? bytes / maxBytes : 0;
  const tone = toneOf(part);
  return (
    <Card title="Storage">
      <div class="card-body lines">
        <p>
          <span class={`figure ${tone}`}>{sizeText(bytes)}</span>{' '}
          <span class="quiet">
            {maxBytes ? `of ${sizeText(maxBytes)} (${Math.floor(part * 100)}%)` : 'without a quota'}
          </span>
        </p>
        {maxBytes ? <Bar part={Math.min(part, 1)} tone={tone} /> : null}
        {part >= 1 && <p>The quota is used up, so pushes of new content are refused.</p>}
        <p class="detail">A quota counts tagged and untagged images. Shared layers count once.</p>
        <SpaceFacts space={space} />
      </div>
    </Card>
  );
}

function Commands({ namespace: { name, may } }: SectionProps) {
  const image = `${location.host}/${name}/app:1.0`;
  return (
    <Card title={may.push ? 'Push an image' : 'Pull an image'}>
      <div class="card-body lines">
        {may.push ? (
          <>
            <CopyField text={`docker login ${location.host}`} what="the login command" />
            <CopyField text={`docker tag app ${image}`} what="the tag command" />
            <CopyField text={`docker push ${image}`} what="the push command" />
          </>
        ) : (
          <p class="quiet">The page of each repository has the command. A push needs the role writer.</p>
        )}
      </div>
    </Card>
  );
}

export function Overview({ namespace }: SectionProps) {
  return (
    <div class="with-sidebar">
      <Repositories namespace={namespace} />
      <div class="stack">
        {namespace.space && <Usage space={namespace.space} />}
        <Commands namespace={namespace} />
      </div>
    </div>
  );
}
