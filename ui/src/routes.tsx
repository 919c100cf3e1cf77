// Maps paths to pages. The server answers the same first segments with index.html (src/extensions/ui/pages.cc).
import { Redirect } from './components/Link';
import { paths } from './lib/paths';
import { parseReference, parseZotReference } from './model/reference';
import { AboutPage } from './pages/AboutPage';
import { AccountPage } from './pages/account/AccountPage';
import { AdminPage } from './pages/account/AdminPage';
import { ClusterPage } from './pages/cluster/ClusterPage';
import { ComparePage } from './pages/compare/ComparePage';
import { ExplorePage } from './pages/explore/ExplorePage';
import { HomePage } from './pages/HomePage';
import { ImagePage } from './pages/image/ImagePage';
import { LoginPage } from './pages/LoginPage';
import { NotFoundPage } from './pages/NotFoundPage';
import { RepositoryPage } from './pages/repository/RepositoryPage';
import { TrustPage } from './pages/trust/TrustPage';
import { AffectedImagesPage } from './pages/vulnerabilities/AffectedImagesPage';
import { clusterOnly } from './settings';

/** Returns whether a page is shown to a visitor whom the registry does not admit. */
export const isOpenToAll = (path: string) => clusterOnly || path === '/login' || path === '/about';

export function pageAt(path: string) {
  const [, first, ...others] = path.split('/');
  const rest = others.join('/');
  const reference = parseReference(rest) ?? parseZotReference(rest);
  switch (first) {
    case '':
      return <HomePage />;
    case 'home':
      return <Redirect to="/" />; // The address of zot's start page.
    case 'explore':
      return others[0] === 'cve' && others[1] ? <AffectedImagesPage id={others.slice(1).join('/')} /> : <ExplorePage />;
    case 'image':
      if (!reference) return <NotFoundPage />;
      return reference.tag || reference.digest ? (
        <ImagePage reference={reference} />
      ) : (
        <RepositoryPage name={reference.repository} />
      );
    case 'compare':
      return reference ? <ComparePage repository={reference.repository} /> : <NotFoundPage />;
    case 'login':
      return <LoginPage />;
    case 'user':
      return rest ? <AccountPage section={rest} /> : <Redirect to={paths.apiKeys} />;
    case 'admin':
      return path === paths.trustedKeys ? <TrustPage /> : <AdminPage section={rest} />;
    case 'cluster':
      return <ClusterPage section={rest} />;
    case 'about':
      return <AboutPage />;
    default:
      return <NotFoundPage />;
  }
}
