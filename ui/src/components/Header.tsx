import { useContext } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { paths } from '../lib/paths';
import { useLocation } from '../lib/router';
import { toggleTheme } from '../lib/theme';
import { hasLogins, ViewerContext } from '../lib/viewer';
import logo from '../logo.svg';
import { clusterOnly } from '../settings';
import { Icon } from './Icon';
import { QuickSearch } from './QuickSearch';
import { UserMenu } from './UserMenu';

function SectionLink({ to, label }: { to: string; label: string }) {
  const current = `${useLocation().path}/`.startsWith(`${to}/`);
  return (
    <Link to={to} aria-current={current ? 'page' : undefined}>
      {label}
    </Link>
  );
}

export function Header() {
  const viewer = useContext(ViewerContext);
  const caller = viewer?.caller;
  return (
    <header class="site-header">
      <div class="site-bar">
        <Link class="brand" to={clusterOnly ? '/cluster' : '/'}>
          <img src={logo} alt="" width={26} height={26} />
          Hansa
        </Link>
        {caller && (
          <>
            <nav aria-label="Main">
              <SectionLink to="/explore" label="Explore" />
              {hasLogins(viewer) && <SectionLink to={paths.namespaces} label="Namespaces" />}
              {(caller.user || !hasLogins(viewer)) && <SectionLink to="/activity" label="Activity" />}
              {caller.privileges.status && <SectionLink to="/cluster" label="Cluster" />}
              {caller.privileges.admin && <SectionLink to="/admin" label="Access" />}
            </nav>
            <QuickSearch />
          </>
        )}
        <div class="site-tools">
          <button
            class="icon-button"
            aria-label="Switch between light and dark"
            title="Switch between light and dark"
            onClick={toggleTheme}
          >
            <Icon name="theme" />
          </button>
          {viewer && <UserMenu />}
        </div>
      </div>
    </header>
  );
}
