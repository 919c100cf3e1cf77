import type { ComponentChildren } from 'preact';
import { Link, Redirect } from 'wouter-preact';
import { logInWithPassword, logInWithToken, offersLogin, providerLoginUrl } from '../api/login';
import { ErrorNotice, Notice } from '../components/states';
import { useTitle } from '../lib/hooks';
import { localTarget } from '../lib/paths';
import { useAction } from '../lib/query';
import { useLocation } from '../lib/router';
import { useViewer } from '../lib/viewer';
import { prefix } from '../settings';

// The server reports why a login at an identity provider failed by one of these codes.
const providerFailures = new Map([
  ['denied', 'The login was cancelled, or the identity provider refused it.'],
  ['expired', 'The login took too long or was started in another browser. Try again.'],
  ['rejected', 'The answer of the identity provider was not valid. The log of the registry has the details.'],
  ['unverified_email', 'The identity provider has not verified your email address.'],
  ['name_taken', 'Your user name belongs to a local account. Log in with its password.'],
  ['no_username', 'The identity provider sent no user name. Contact the administrator of the registry.'],
  ['provider_unavailable', 'The identity provider does not answer. Try again later.'],
  ['unavailable', 'The registry cannot start a session now. Try again later.'],
  ['unknown_provider', 'This identity provider is not configured.'],
]);

interface LoginFormProps {
  logIn: (field: (name: string) => string) => Promise<void>;
  next: string;
  submit: string;
  children: ComponentChildren;
}

function LoginForm({ logIn, next, submit, children }: LoginFormProps) {
  const { run, busy, error } = useAction(async (event: SubmitEvent) => {
    const fields = new FormData(event.target as HTMLFormElement);
    await logIn((name) => String(fields.get(name)));
    location.replace(prefix + next); // Loading the page again drops what was cached for the anonymous visitor.
  });
  return (
    <form
      class="form"
      onSubmit={(event) => {
        event.preventDefault();
        run(event);
      }}
    >
      {children}
      <ErrorNotice error={error} />
      <button class="button primary" aria-disabled={busy}>
        {submit}
      </button>
    </form>
  );
}

export function LoginPage() {
  const { caller, server } = useViewer();
  const { query } = useLocation();
  const { password, token, providers } = server.login;
  const next = localTarget(query.get('next') ?? query.get('callback_ui'));
  const failure = query.get('error');
  useTitle('Log in');
  if (caller && (caller.method !== 'anonymous' || !offersLogin(server.login))) return <Redirect to={next} replace />;
  return (
    <div class="login card">
      <div>
        <h1>Log in</h1>
        <p class="subtitle">to {location.host}</p>
      </div>
      {failure && <Notice tone="bad">{providerFailures.get(failure) ?? 'The login failed. Try again.'}</Notice>}
      {providers.map(({ key, name }) => (
        <a key={key} class="button" href={providerLoginUrl(key, next)}>
          Continue with {name}
        </a>
      ))}
      {providers.length > 0 && password && <p class="divider">or</p>}
      {password && (
        <LoginForm logIn={(field) => logInWithPassword(field('user'), field('password'))} next={next} submit="Log in">
          <label>
            User name
            <input name="user" autocomplete="username" autocapitalize="off" spellcheck={false} required />
          </label>
          <label>
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
        </LoginForm>
      )}
      {token && (
        <details open={!password && providers.length === 0}>
          <summary>Use an access token</summary>
          <LoginForm logIn={(field) => logInWithToken(field('token').trim())} next={next} submit="Use the token">
            <label>
              Token from your token server
              <input name="token" type="password" autocomplete="off" pattern="\s*[!-~]+\s*" required />
            </label>
          </LoginForm>
        </details>
      )}
      {!offersLogin(server.login) && (
        <p>
          This registry has no login for browsers. If it uses client certificates, install yours in this browser and
          reload the page.
        </p>
      )}
      {caller && (
        <Link class="guest-link" to="/">
          Continue without logging in
        </Link>
      )}
    </div>
  );
}
