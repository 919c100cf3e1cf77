import { Link } from 'wouter-preact';
import { offersLogin } from '../api/login';
import { EmptyState } from '../components/states';
import { useTitle } from '../lib/hooks';
import { paths } from '../lib/paths';
import { useLocation } from '../lib/router';
import { useViewer } from '../lib/viewer';

/** `name` is the repository or image that was not found. The registry does not say whether it is missing or private. */
export function NotFoundPage({ name, repository }: { name?: string; repository?: string }) {
  const { caller, server } = useViewer();
  const { target } = useLocation();
  useTitle('Not found');
  return (
    <EmptyState icon="search" title="Not found" heading="h1">
      <p>
        {name ? (
          <>
            <code>{name}</code> does not exist, or you may not read it.
          </>
        ) : (
          'There is no page at this address.'
        )}
      </p>
      <div class="actions">
        {name && !caller?.user && offersLogin(server.login) && (
          <Link class="button primary" to={paths.login(target)}>
            Log in
          </Link>
        )}
        {repository && caller?.user && (
          <Link class="button" to={paths.history(repository)}>
            See its history
          </Link>
        )}
        <Link class="button" to={paths.explore()}>
          Explore the registry
        </Link>
      </div>
    </EmptyState>
  );
}
