import { useEffect, useRef } from 'preact/hooks';
import { fetchCatalog, type Catalog } from '../api/search';
import { sentence } from '../lib/format';
import { useInterval } from '../lib/hooks';
import { refreshQueries, useQuery } from '../lib/query';
import { Notice } from './states';

const pollIntervalMs = 2000;

/** Loads the totals of the catalog. While the search index is being built, waits for it and then loads the page again. */
export function useCatalog() {
  const catalog = useQuery(['catalog'], fetchCatalog);
  const building = catalog.data !== undefined && catalog.data.IndexState !== 'ready';
  const wasBuilding = useRef(building);
  useInterval(catalog.reload, building ? pollIntervalMs : undefined);
  useEffect(() => {
    if (wasBuilding.current && !building) refreshQueries();
    wasBuilding.current = building;
  }, [building]);
  return catalog;
}

export function IndexNotice({ catalog }: { catalog: Catalog | undefined }) {
  if (!catalog || catalog.IndexState === 'ready') return null;
  const { IndexState, IndexReason, IndexPercent } = catalog;
  const state =
    IndexState === 'failing'
      ? 'cannot update its search index'
      : `is ${IndexState} its search index (${IndexPercent ?? 0} %)`;
  return (
    <Notice tone="warn">
      This node {state}. {IndexReason && sentence(IndexReason)} Pushes and pulls are not affected, and this page updates
      itself when the index is ready.
    </Notice>
  );
}
