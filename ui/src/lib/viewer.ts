// Who uses the page, and how the registry lets people log in.
import { createContext } from 'preact';
import { useContext, useEffect, useRef } from 'preact/hooks';
import { fetchCaller, fetchServerInfo, offersLogin, type Caller, type ServerInfo } from '../api/login';
import { refusals } from '../api/http';
import { clusterOnly } from '../settings';
import { refreshQueries, useQuery } from './query';

export interface Viewer {
  /** Null if the registry requires a login and there is none. */
  caller: Caller | null;
  server: ServerInfo;
}

export const ViewerContext = createContext<Viewer | undefined>(undefined);

/** Returns the viewer. Only the header and the footer render before it is known. */
export const useViewer = () => useContext(ViewerContext)!;

/** Returns whether the registry tells its callers apart. Otherwise it has no namespaces. */
export const hasLogins = ({ caller, server }: Viewer) => Boolean(caller?.user) || offersLogin(server.login);

async function fetchViewer(signal: AbortSignal): Promise<Viewer> {
  if (clusterOnly) return { caller: null, server: { version: '', login: { providers: [] } } };
  const [caller, server] = await Promise.all([fetchCaller(signal), fetchServerInfo(signal)]);
  return { caller, server };
}

/** Loads the viewer, and again whenever the session may have changed: after a 401, and when the user returns to the tab. */
export function useViewerQuery() {
  const query = useQuery(['viewer'], fetchViewer);
  const last = useRef<Viewer>();
  const refused = refusals.use();
  useEffect(() => {
    if (refused > 0) query.reload();
  }, [refused]);
  // The library would notice only a change of the tab's visibility, and not the return from another window.
  useEffect(() => {
    addEventListener('focus', query.reload);
    return () => removeEventListener('focus', query.reload);
  }, []);
  useEffect(() => {
    if (!query.data) return;
    // Another user may read other repositories.
    if (last.current && last.current.caller?.user !== query.data.caller?.user) refreshQueries();
    last.current = query.data;
  }, [query.data]);
  // A failed reload must not take the page away.
  return { ...query, data: query.data ?? last.current };
}
