import { fetchRelated } from '../../api/search';
import { Card } from '../../components/display';
import { ResultList } from '../../components/lists';
import { Pagination, usePaging } from '../../components/Pagination';
import { Async } from '../../components/states';
import { counted } from '../../lib/format';
import { useQuery } from '../../lib/query';
import { formatReference } from '../../model/reference';
import type { ImageProps } from './ImageTabs';

const pageSize = 10;

const relations = {
  base: {
    list: 'BaseImageList',
    title: 'Base images',
    none: 'No image in this registry supplies the first layers of this one.',
  },
  derived: {
    list: 'DerivedImageList',
    title: 'Derived images',
    none: 'No image in this registry is built on this one.',
  },
} as const;

function Relation({ relation, reference, variant }: ImageProps & { relation: keyof typeof relations }) {
  const { list, title, none } = relations[relation];
  const { digest } = variant.manifest;
  const paging = usePaging(pageSize, relation);
  const page = { ...paging.range, sortBy: 'UPDATE_TIME' } as const;
  const images = useQuery(
    [list, reference, digest, page],
    (signal) => fetchRelated(list, formatReference(reference), digest, page, signal),
    { keepPrevious: true },
  );
  return (
    <Card title={title} aside={images.data && <span class="quiet">{counted(images.data.total, 'tag')}</span>}>
      <Async query={images}>
        {({ items, total }) =>
          total === 0 ? (
            <p class="card-body quiet">{none}</p>
          ) : (
            <>
              <ResultList images={items} />
              <Pagination paging={paging} total={total} label={`Pages of ${title.toLowerCase()}`} />
            </>
          )
        }
      </Async>
    </Card>
  );
}

export function RelatedImages(props: ImageProps) {
  return (
    <>
      <Relation relation="base" {...props} />
      <Relation relation="derived" {...props} />
    </>
  );
}
