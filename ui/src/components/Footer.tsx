import { useContext } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { ViewerContext } from '../lib/viewer';
import { clusterOnly } from '../settings';

export function Footer() {
  return (
    <footer class="site-footer">
      <span>Hansa {useContext(ViewerContext)?.server.version}</span>
      {!clusterOnly && <Link to="/about">Help and licences</Link>}
    </footer>
  );
}
