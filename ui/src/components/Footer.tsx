import { useContext } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { paths } from '../lib/paths';
import { ViewerContext } from '../lib/viewer';
import { clusterOnly } from '../settings';

export function Footer() {
  return (
    <footer class="site-footer">
      <span>Hansa {useContext(ViewerContext)?.server.version}</span>
      {!clusterOnly && (
        <nav aria-label="Help">
          <Link to={paths.guide()}>Guides</Link>
          <Link to="/about">Help and licences</Link>
        </nav>
      )}
    </footer>
  );
}
