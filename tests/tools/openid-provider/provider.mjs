// Runs oidc-provider with a login page that accepts any password. tests/lib/openid_provider.py starts it, and passes
// the directory of the installed packages and a JSON object with `host`, `port`, `registries` and `people`.
import crypto from 'node:crypto';
import { createRequire } from 'node:module';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';

const installed = createRequire(`${process.argv[2]}/`).resolve('oidc-provider');
const { default: Provider } = await import(pathToFileURL(installed));
const { host, port, registries, people, clientKey, secret } = JSON.parse(process.argv[3]);

const newKey = () => crypto.generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
const signingKey = newKey();
const page = (body) => `<!DOCTYPE html><html lang="en"><title>Test provider</title><main>${body}</main></html>`;

const client = (id, more) => ({
  client_id: id,
  redirect_uris: registries.map((url) => `${url}/zot/auth/callback/${id}`),
  post_logout_redirect_uris: registries.map((url) => `${url}/login`),
  grant_types: ['authorization_code', 'refresh_token'],
  backchannel_logout_uri: `${registries[0]}/zot/auth/backchannel-logout/${id}`.replace('localhost', '127.0.0.1'),
  backchannel_logout_session_required: true,
  ...more,
});
const clientKeys = { keys: [{ ...crypto.createPublicKey(clientKey).export({ format: 'jwk' }), kid: 'client-key' }] };

const provider = new Provider(`http://${host}:${port}`, {
  // The id of a client is the key of the provider in the registry's configuration.
  clients: [
    ...['oidc', 'google', 'gitlab'].map((id) => client(id, { client_secret: secret })),
    client('post', { client_secret: secret, token_endpoint_auth_method: 'client_secret_post' }),
    client('public', { token_endpoint_auth_method: 'none' }),
    client('signed', { token_endpoint_auth_method: 'private_key_jwt', jwks: clientKeys }),
  ],
  jwks: { keys: [{ ...signingKey.export({ format: 'jwk' }), kid: 'provider-key' }] },
  cookies: { keys: [crypto.randomUUID()] },
  pkce: { required: () => true },
  claims: { email: ['email', 'email_verified'], profile: ['name', 'preferred_username', 'roles', 'realm_access'], groups: ['groups'] },
  rotateRefreshToken: true,
  fetch: (url, { dispatcher, ...options }) => fetch(url, options), // The default refuses loopback addresses.
  ttl: { AccessToken: 600, AuthorizationCode: 600, Grant: 600, IdToken: 600, Interaction: 600, RefreshToken: 600, Session: 600 },
  findAccount: (_, id) => (people[id] ? { accountId: id, claims: () => ({ ...people[id], sub: id }) } : undefined),
  renderError: (context, error) => { context.body = JSON.stringify(error); },
  features: {
    // The built-in pages load fonts from another host.
    devInteractions: { enabled: false },
    backchannelLogout: { enabled: true },
    rpInitiatedLogout: {
      logoutSource: (context, form) => {
        context.body = page(`${form}<button form="op.logoutForm" name="logout" value="yes">Sign out</button>`);
      },
    },
  },
});

// A test changes people with a JSON object, in which null removes a person.
provider.use(async (context, next) => {
  if (context.path !== '/people') return next();
  Object.assign(people, JSON.parse(await text(context.req)));
  context.status = 204;
  return undefined;
});

provider.use(async (context, next) => {
  if (!context.path.startsWith('/interaction/')) return next();
  if (context.method === 'GET') {
    context.body = page(`<form method="post"><label>Name <input name="login"></label>
      <button id="sign-in">Sign in</button> <button id="cancel" name="cancel" value="yes">Cancel</button></form>`);
    return undefined;
  }
  const form = new URLSearchParams(await text(context.req));
  const { params } = await provider.interactionDetails(context.req, context.res);
  let result = { error: 'access_denied' };
  if (!form.has('cancel')) {
    const grant = new provider.Grant({ accountId: form.get('login'), clientId: params.client_id });
    grant.addOIDCScope(params.scope);
    result = { login: { accountId: form.get('login') }, consent: { grantId: await grant.save() } };
  }
  context.status = 303;
  return context.redirect(await provider.interactionResult(context.req, context.res, result));
});

// oidc-provider takes a secret from either place, but other providers insist on the registered one.
provider.use((context, next) => {
  const [scheme, pair] = context.get('Authorization').split(' ');
  if (scheme !== 'Basic' || !atob(pair).startsWith('post:')) return next();
  context.status = 401;
  context.body = { error: 'invalid_client' };
  return undefined;
});

// A correct provider never issues a bad ID token, so a person's `forged` member changes it afterwards.
provider.use(async (context, next) => {
  await next();
  if (!context.body?.id_token) return;
  const [header, claims] = context.body.id_token.split('.', 2).map((part) => JSON.parse(Buffer.from(part, 'base64url')));
  const { forged } = people[claims.sub];
  if (!forged) return;
  const signed = [{ ...header, ...forged.header }, { ...claims, ...forged.claims }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const signature = crypto.sign('sha256', Buffer.from(signed), forged.otherKey ? newKey() : signingKey);
  context.body.id_token = `${signed}.${forged.header?.alg === 'none' ? '' : signature.toString('base64url')}`;
});

provider.listen(port, host);
