import { useState } from 'preact/hooks';
import { Link } from 'wouter-preact';
import { logOut, offersLogin } from '../api/login';
import { sentence } from '../lib/format';
import { paths } from '../lib/paths';
import { useLocation } from '../lib/router';
import { useViewer } from '../lib/viewer';
import { Icon } from './Icon';
import { toast } from './Toasts';

export function UserMenu() {
  const { caller, server } = useViewer();
  const { path, target } = useLocation();
  const [open, setOpen] = useState(false);
  if (!caller || caller.method === 'anonymous') {
    return offersLogin(server.login) && path !== '/login' ? (
      <Link class="button" to={paths.login(target)}>
        Log in
      </Link>
    ) : null;
  }
  const closeIfLeft = ({ currentTarget, relatedTarget }: FocusEvent) => {
    if (!(currentTarget as Element).contains(relatedTarget as Node)) setOpen(false);
  };
  return (
    <div class="user-menu" onFocusOut={closeIfLeft} onKeyDown={(event) => event.key === 'Escape' && setOpen(false)}>
      <button class="button" aria-expanded={open} onClick={() => setOpen(!open)}>
        <Icon name="user" />
        <span class="user-name">{caller.user || 'Token'}</span>
        <Icon name="down" />
      </button>
      {/* Safari does not focus what is clicked, so the menu would close before the click ends. */}
      <div class="popup" hidden={!open} onClick={() => setOpen(false)} onMouseDown={(event) => event.preventDefault()}>
        {caller.privileges.account && (
          <>
            <Link to={paths.explore({ starred: 1 })}>Starred</Link>
            <Link to={paths.explore({ bookmarked: 1 })}>Bookmarks</Link>
            {server.apiKeys && <Link to={paths.apiKeys}>API keys</Link>}
            <Link to={paths.sessions}>Sessions</Link>
            {caller.localUser && <Link to={paths.password}>Password</Link>}
          </>
        )}
        {caller.privileges.admin && <Link to={paths.trustedKeys}>Trusted keys</Link>}
        {caller.method === 'certificate' ? (
          <p>Your client certificate identifies you.</p>
        ) : (
          <button
            onClick={() => logOut().catch((error) => toast(`You are still logged in. ${sentence(error.message)}`))}
          >
            Log out
          </button>
        )}
      </div>
    </div>
  );
}
