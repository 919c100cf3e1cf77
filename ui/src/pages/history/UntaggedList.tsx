import type { ComponentChildren } from 'preact';
import { Link } from 'wouter-preact';
import { fetchUntagged, type UntaggedImage } from '../../api/history';
import { fetchPermissions } from '../../api/search';
import { useCursorList } from '../../components/CursorList';
import { DeletionDialog } from '../../components/DeletionDialog';
import { useDialog } from '../../components/Dialog';
import { Card, Table, Time } from '../../components/display';
import { FilterField, SortSelect } from '../../components/navigation';
import { Async, EmptyState } from '../../components/states';
import { counted, dateOf, shortDigest, sizeText } from '../../lib/format';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { chosen, useLocation } from '../../lib/router';
import { RowButton } from '../namespaces/parts';

const pageSize = 25;
const imageConfigType = /\.(image\.config|container\.image)\.v1\+json$/;

const timeOf = (time?: string) => dateOf(time)?.getTime() ?? 0;

const orders = {
  newest: { label: 'Newest', keyOf: undefined },
  oldest: { label: 'Oldest', keyOf: (image: UntaggedImage) => timeOf(image.pushedAt) },
  pulled: { label: 'Recently pulled', keyOf: (image: UntaggedImage) => -timeOf(image.lastPulledAt) },
  size: { label: 'Largest', keyOf: (image: UntaggedImage) => -(image.size ?? 0) },
};

interface UntaggedProps {
  repository: string;
  actions: (image: UntaggedImage) => ComponentChildren;
}

function UntaggedRow({ repository, actions, image }: UntaggedProps & { image: UntaggedImage }) {
  const digest = <code title={image.digest}>{shortDigest(image.digest)}</code>;
  return (
    <tr>
      <th scope="row">
        {image.pullable ? <Link to={paths.image({ repository, digest: image.digest })}>{digest}</Link> : digest}
        {image.artifactType && !imageConfigType.test(image.artifactType) && (
          <span class="detail">{image.artifactType}</span>
        )}
      </th>
      <td>{image.lastTag || '–'}</td>
      <td class="wide-only">
        {image.pullable && <span class="badge">pullable by digest</span>}{' '}
        {image.kept && <span class="badge good">kept</span>}
      </td>
      <td class="number">{image.size === undefined ? '–' : sizeText(image.size)}</td>
      <td class="quiet wide-only">
        <Time time={image.pushedAt} />
        {image.pushedBy && <span class="detail">by {image.pushedBy}</span>}
      </td>
      <td class="quiet wide-only">
        <Time time={image.lastPulledAt} />
      </td>
      <td class="control many row-actions">{actions(image)}</td>
    </tr>
  );
}

export function UntaggedList({ repository, actions }: UntaggedProps) {
  const { query } = useLocation();
  const order = chosen(query.get('sort'), orders);
  const text = query.get('q')?.trim().toLowerCase() ?? '';
  // Any short text is somewhere in most digests, so only their start counts.
  const matches = ({ digest, lastTag, pushedBy }: UntaggedImage) =>
    digest.includes(text.includes(':') ? text : `:${text}`) || `${lastTag} ${pushedBy}`.toLowerCase().includes(text);
  const { listing, shown, note, pages, total } = useCursorList(['untagged', repository], {
    pageSize,
    load: (range, signal) =>
      fetchUntagged({ repository, ...range }, signal).then(({ images, next }) => ({ items: images, next })),
    keyOf: orders[order].keyOf,
    matches: text ? matches : undefined,
  });
  const may = useQuery(['permissions', repository], (signal) => fetchPermissions(repository, signal)).data;
  const [dialog, open] = useDialog();
  const buttons = (image: UntaggedImage) => (
    <>
      {actions(image)}{' '}
      {may?.Delete && image.pullable && (
        <RowButton
          verb="Delete"
          object={shortDigest(image.digest)}
          destructive
          onClick={() => open(DeletionDialog, { scope: { repository, digest: image.digest, untagged: true } })}
        />
      )}
    </>
  );
  return (
    <Card title="Untagged images" aside={total !== undefined && <span class="quiet">{counted(total, 'image')}</span>}>
      <div class="toolbar">
        <FilterField label="Filter images" placeholder="Digest, last tag or user" />
        <SortSelect orders={orders} value={order} />
      </div>
      <Async query={listing}>
        {() => (
          <>
            {note}
            {shown.length === 0 ? (
              <EmptyState icon="tag" title="No untagged image was found" />
            ) : (
              <Table label="Table of untagged images">
                <thead>
                  <tr>
                    <th scope="col">Digest</th>
                    <th scope="col">Last tag</th>
                    <th scope="col" class="wide-only">
                      State
                    </th>
                    <th scope="col" class="number">
                      Size
                    </th>
                    <th scope="col" class="wide-only">
                      Pushed
                    </th>
                    <th scope="col" class="wide-only">
                      Last pull
                    </th>
                    <td />
                  </tr>
                </thead>
                <tbody>
                  {shown.map((image) => (
                    <UntaggedRow key={image.digest} image={image} repository={repository} actions={buttons} />
                  ))}
                </tbody>
              </Table>
            )}
            {pages}
          </>
        )}
      </Async>
      {dialog}
    </Card>
  );
}
