// Maps paths to pages. The server answers the same first segments with index.html (src/extensions/ui/pages.cc).
import { Redirect, Route, Switch } from 'wouter-preact';
import { paths } from './lib/paths';
import { isRepository, parseReference, parseZotReference, type Reference } from './model/reference';
import { AboutPage } from './pages/AboutPage';
import { AccountPage } from './pages/account/AccountPage';
import { AdminPage } from './pages/account/AdminPage';
import { ClusterPage } from './pages/cluster/ClusterPage';
import { ComparePage } from './pages/compare/ComparePage';
import { ExplorePage } from './pages/explore/ExplorePage';
import { GuidePage } from './pages/GuidePage';
import { ActivityPage } from './pages/history/ActivityPage';
import { HistoryPage } from './pages/history/HistoryPage';
import { HomePage } from './pages/home/HomePage';
import { ImagePage } from './pages/image/ImagePage';
import { LoginPage } from './pages/LoginPage';
import { NamespacePage } from './pages/namespaces/NamespacePage';
import { NamespacesPage } from './pages/namespaces/NamespacesPage';
import { NotFoundPage } from './pages/NotFoundPage';
import { RepositoryPage } from './pages/repository/RepositoryPage';
import { TrustPage } from './pages/trust/TrustPage';
import { AffectedImagesPage } from './pages/vulnerabilities/AffectedImagesPage';
import { OverviewPage } from './pages/vulnerabilities/OverviewPage';
import { clusterOnly } from './settings';

/** Returns whether a page is shown to a visitor whom the registry does not admit. */
export const isOpenToAll = (path: string) => clusterOnly || path === '/login' || `${path}/`.startsWith('/about/');

const referenceIn = (text: string) => parseReference(text) ?? parseZotReference(text);

function imagePage(reference: Reference | undefined) {
  if (!reference) return <NotFoundPage />;
  return reference.tag || reference.digest ? (
    <ImagePage reference={reference} />
  ) : (
    <RepositoryPage name={reference.repository} />
  );
}

const comparePage = (reference: Reference | undefined) =>
  reference ? <ComparePage repository={reference.repository} /> : <NotFoundPage />;

const historyPage = (reference: Reference | undefined) =>
  reference ? <HistoryPage repository={reference.repository} /> : <NotFoundPage />;

/** Shows the first page whose pattern matches `path`. The ending "/*?" matches any further segments, or none. */
export function Routes({ path }: { path: string }) {
  return (
    <Switch location={path}>
      <Route path="/" component={HomePage} />
      {/* The address of zot's start page. */}
      <Route path="/home/*?">
        <Redirect to="/" replace />
      </Route>
      <Route path={paths.vulnerabilities} component={OverviewPage} />
      <Route path="/explore/cve/*">{(rest) => <AffectedImagesPage id={rest['*']} />}</Route>
      <Route path="/explore/*?" component={ExplorePage} />
      <Route path="/image/*">{(rest) => imagePage(referenceIn(rest['*']))}</Route>
      <Route path="/compare/*">{(rest) => comparePage(referenceIn(rest['*']))}</Route>
      <Route path="/history/*">{(rest) => historyPage(parseReference(rest['*']))}</Route>
      <Route path="/activity" component={ActivityPage} />
      <Route path={paths.namespaces} component={NamespacesPage} />
      <Route path="/namespaces/:name/:section?">
        {({ name, section = '' }) =>
          isRepository(name) ? <NamespacePage name={name} section={section} /> : <NotFoundPage />
        }
      </Route>
      <Route path="/login/*?" component={LoginPage} />
      <Route path="/user">
        <Redirect to={paths.apiKeys} replace />
      </Route>
      <Route path="/user/*">{(rest) => <AccountPage section={rest['*']} />}</Route>
      <Route path={paths.trustedKeys} component={TrustPage} />
      <Route path="/admin/*?">{(rest) => <AdminPage section={rest['*'] ?? ''} />}</Route>
      <Route path="/cluster/*?">{(rest) => <ClusterPage section={rest['*'] ?? ''} />}</Route>
      <Route path="/about/guides/:name">{({ name }) => <GuidePage name={name} />}</Route>
      <Route path="/about/*?" component={AboutPage} />
      <Route>
        <NotFoundPage />
      </Route>
    </Switch>
  );
}
