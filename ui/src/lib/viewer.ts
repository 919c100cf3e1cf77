// Who uses the page, and how the registry lets people log in.
import { createContext } from 'preact';
import { useContext, useEffect } from 'preact/hooks';
import { fetchCaller, fetchServerInfo, type Caller, type ServerInfo } from '../api/login';
import { refusals } from '../api/http';
import { clusterOnly } from '../settings';
import { useQuery } from './query';

export interface Viewer {
  /** Null if the registry requires a login and there is none. */
  caller: Caller | null;
  server: ServerInfo;
}

export const ViewerContext = createContext<Viewer | undefined>(undefined);

/** Returns the viewer. Only the header and the footer render before it is known. */
export const useViewer = () => useContext(ViewerContext)!;

async function fetchViewer(signal: AbortSignal): Promise<Viewer> {
  if (clusterOnly) return { caller: null, server: { version: '', login: { providers: [] } } };
  const [caller, server] = await Promise.all([fetchCaller(signal), fetchServerInfo(signal)]);
  return { caller, server };
}

/** Loads the viewer, and again after each 401, which means that the session may have ended. */
export function useViewerQuery() {
  const query = useQuery(['viewer'], fetchViewer);
  const refused = refusals.use();
  useEffect(() => {
    if (refused > 0) query.reload();
  }, [refused]);
  return query;
}
