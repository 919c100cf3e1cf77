"""The exchange of a workload's token for one of Hansa's own, with the settings and scripts of push-from-ci.md."""

import contextlib
import copy
import json
import os
import pathlib
import shutil
import tempfile
import time

import yaml

import containers
import hansa_testing
import login_testing
import mirror_testing
import namespace_testing
import tokens
from tokens import bearer

GUIDE, HOST = 'push-from-ci.md', 'registry.example.com'
SETTINGS, WORKFLOW, PIPELINE = map(yaml.safe_load, containers.code_blocks(GUIDE, 'yaml'))
MAIN = 'refs/heads/main'
BRIEF = 6  # The seconds for which a short token lasts. They must cover the logins on a busy machine.
SECONDS = 60


class GitHub(tokens.WorkloadIssuer):
    """Also gives a job its token, which ends at `expiry`."""

    expiry = None

    def job(self, repository='acme/shop', ref=MAIN, **claims):
        owner = repository.split('/')[0]
        return self.token('job', **{'aud': HOST, 'repository': repository, 'repository_owner': owner} | claims, ref=ref)

    def answer(self, request):
        if request.path == '/id-token' and request.headers['Authorization'] == 'Bearer runner':
            return 200, {'value': self.job(aud=request.query['audience'][0], exp=self.expiry)}
        return super().answer(request)


def password(token):
    return login_testing.basic('anyone', token)


class Exchange(hansa_testing.TestCase):
    """The tests share three nodes, and each test restores their configuration."""

    @classmethod
    def setUpClass(cls):
        stack = cls.enterClassContext(contextlib.ExitStack())
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.github = stack.enter_context(GitHub())
        cls.gitlab, cls.brief, cls.plain = (stack.enter_context(tokens.WorkloadIssuer()) for _ in range(3))
        github, gitlab = SETTINGS['http']['auth']['bearer']['oidc']
        cls.real_urls = {github['issuer']: cls.github.url, gitlab['issuer']: cls.gitlab.url}
        cls.issuers = [
            github | {'issuer': cls.github.url},
            gitlab | {'issuer': cls.gitlab.url},
            cls.brief.config(exchangeLifetime=f'{BRIEF}s'),
            cls.plain.config(),
        ]
        on_main = {'expression': f"req.claims.ref == '{MAIN}'", 'message': 'only main may release'}
        rules = [
            {'users': ['github/acme/shop'], 'actions': ['read', 'create'], 'conditions': [on_main]},
            {'users': ['brief'], 'actions': ['read', 'create']},
        ]
        hansa_testing.htpasswd(directory / 'htpasswd', {'root': 'root-secret'})
        logins = {'htpasswd': {'path': str(directory / 'htpasswd')}, 'apikey': True, 'bearer': {'oidc': cls.issuers}}
        policy = {
            'adminPolicy': {'users': ['root'], 'actions': hansa_testing.ALL_ACTIONS},
            'repositories': {'release': {'policies': rules}},
        }
        cls.nodes = mirror_testing.Deployment(
            stack, directory / 'cluster', 'disks', {'http': {'auth': logins, 'accessControl': policy}}
        )
        cls.url = cls.nodes.urls[0]
        cls.configure(realm=f'{cls.url}/zot/auth/token', service=HOST)
        namespace_testing.create_namespace(cls.url, 'web', {'root': 'owner'})
        [members] = containers.code_blocks(GUIDE, 'sh')
        cls.shell(f'hansa() {{ {hansa_testing.BINARY} "$@" {cls.nodes.config_files[0]}; }}\n{members}')

    @classmethod
    def configure(cls, **keys):
        cls.nodes.rewrite({'http': {'auth': {'bearer': keys}}})

    @classmethod
    def shell(cls, script, **env):
        for real, url in (cls.real_urls | {f'https://{HOST}': cls.url}).items():
            script = script.replace(real, url)
        hansa_testing.run('bash', '-eo', 'pipefail', '-c', script, env=os.environ | env)

    def request(self, method, path, credential, body=None):
        return login_testing.request(method, self.url + path, credential, body)

    def exchange(self, credential, path='/zot/auth/token'):
        return namespace_testing.ok(self.url, 'GET', path, None, credential)

    def exchanged(self, *job, **claims):
        return self.exchange(bearer(self.github.job(*job, **claims)))['token']

    def statuses(self, token):
        """Returns the answers of all nodes to both ways of sending the token, also at the token endpoint."""
        return {
            login_testing.request('GET', url + path, send(token)).status
            for url in self.nodes.urls
            for path in ('/v2/', '/zot/auth/token')
            for send in (bearer, password)
        }

    def rights(self, repository, token):
        found = {
            namespace_testing.rights(url, repository, send(token))
            for url in self.nodes.urls
            for send in (bearer, password)
        }
        self.assertEqual(len(found), 1, found)
        return found.pop()

    def test_jobs_push_after_their_workload_tokens_have_expired_and_an_exchanged_token_ends_on_time(self):
        crane, oras = (hansa_testing.CLIENTS / name for name in ('crane', 'oras'))
        for program in (crane, oras, 'skopeo', 'curl', 'jq'):
            if not shutil.which(program):
                hansa_testing.missing_tool(f'{program} is not installed; run ./dev test')
        host, layout = mirror_testing.host_of(self.url), self.directory / 'layout'
        digest = hansa_testing.make_layout(layout)
        github_step = WORKFLOW['jobs']['image']['steps'][1]['run']
        gitlab_step = PIPELINE['image-job']['script'][0]
        jobs = {
            'skopeo': (
                github_step,
                'skopeo login --tls-verify=false',
                f'skopeo copy --insecure-policy --dest-tls-verify=false oci:{layout}:v1 docker://',
            ),
            'crane': (github_step, f'{crane} auth login', f'{crane} push --insecure {layout} '),
            'oras': (
                gitlab_step,
                f'{oras} login --plain-http',
                f'{oras} cp --from-oci-layout --to-plain-http {layout}:v1 ',
            ),
        }

        def run(name, script):
            home = self.directory / name
            home.mkdir(exist_ok=True)
            self.github.expiry = int(time.time()) + BRIEF
            claims = {'aud': HOST, 'project_path': 'acme/shop', 'ref_protected': 'true', 'exp': self.github.expiry}
            self.shell(
                script,
                HOME=str(home),
                XDG_RUNTIME_DIR=str(home),
                DOCKER_CONFIG=str(home),
                ACTIONS_ID_TOKEN_REQUEST_URL=f'{self.github.url}/id-token?api-version=2.0',
                ACTIONS_ID_TOKEN_REQUEST_TOKEN='runner',
                ID_TOKEN=self.gitlab.token('job', **claims),
            )

        for name, (step, login, _) in jobs.items():
            run(name, step.replace(f'docker login {HOST}', f'{login} {host}'))
        last_of_the_jobs = self.github.job(exp=self.github.expiry)
        first = self.exchange(bearer(self.brief.token('brief')))['token']
        upload = self.request('POST', '/v2/release/blobs/uploads/', password(first)).headers['Location']
        latest = [first]

        def renew():
            answer = namespace_testing.call(self.url, 'GET', '/zot/auth/token', None, password(latest[-1]))
            latest.append(answer.json.get('token', latest[-1]))
            return answer.status == 401 and self.statuses(last_of_the_jobs) == {401}

        hansa_testing.wait_for(renew, SECONDS, 'the tokens expire, although one is exchanged again and again')
        self.assertEqual(self.statuses(first), {401})
        self.assertEqual(self.request('GET', upload, password(first)).status, 401)
        for name, (_, _, push) in jobs.items():
            with self.subTest(name):
                run(name, f'{push}{host}/web/{name}:v1')
                pushed = self.request('HEAD', f'/v2/web/{name}/manifests/v1', namespace_testing.ROOT)
                self.assertEqual(pushed.headers['Docker-Content-Digest'], digest)

    def test_every_way_to_the_token_endpoints_yields_the_same_expiry(self):
        first = self.exchange(password(self.github.job(exp=int(time.time()) + SECONDS)))
        self.assertAlmostEqual(first['expires_in'], 3600, delta=1)
        for path in ('/zot/auth/token', '/v2/_hansa/token'):
            for credential in (bearer(first['token']), login_testing.basic('root', first['token'] + '\n')):
                again = self.exchange(credential, f'{path}?scope=repository:web/shop:pull')
                self.assertEqual(again['token'], first['token'])
                self.assertLessEqual(again['expires_in'], first['expires_in'])

    def test_the_token_keeps_the_groups_and_the_claims_of_its_workload(self):
        main, branch = self.exchanged(), self.exchanged(ref='refs/heads/idea')
        self.assertEqual([self.rights(name, main) for name in ('web/shop', 'release', 'other')], ['rw', 'rw', ''])
        self.assertEqual([self.rights(name, branch) for name in ('web/shop', 'release')], ['r', ''])
        self.assertEqual(self.request('GET', '/zot/auth/token', bearer(self.github.job('evil/shop'))).status, 401)

    def test_the_token_creates_no_credential_that_its_workload_could_not(self):
        member = {'user': 'github/acme/owner', 'source': f'workload:{self.github.url}', 'role': 'owner'}
        namespace_testing.ok(self.url, 'POST', namespace_testing.NAMESPACES, {'name': 'ops', 'members': [member]})
        token = self.exchanged('acme/owner', exp=int(time.time()) + SECONDS)
        robots = f'{namespace_testing.NAMESPACES}/ops/robots'
        for credential in (bearer(token), password(token)):
            self.assertEqual(self.request('GET', robots, credential).status, 200)
            self.assertEqual(self.request('POST', robots, credential, '{"name":"ci","role":"reader"}').status, 403)
            self.assertEqual(self.request('POST', '/zot/auth/apikey', credential, '{"label":"a"}').status, 403)
            login = self.request('GET', '/v2/', credential | {'X-ZOT-API-CLIENT': 'zot-ui'})
            self.assertEqual((login.status, login.headers['Set-Cookie']), (200, None))

    def test_the_rights_end_with_the_membership(self):
        member = ['--user', 'github/acme/guest', '--source', f'workload:{self.github.url}', self.nodes.config_files[0]]
        hansa_testing.run(hansa_testing.BINARY, 'namespaces', 'add-member', 'web', '--role', 'writer', *member)
        token = self.exchanged('acme/guest')
        self.assertEqual(self.rights('web/shop', token), 'rw')
        hansa_testing.run(hansa_testing.BINARY, 'namespaces', 'remove-member', 'web', *member)
        self.assertEqual(self.rights('web/shop', token), '')

    def test_a_revocation_ends_the_tokens_of_one_workload(self):
        leaked, other = self.exchanged('acme/leaky'), self.exchanged()
        self.assertEqual(self.statuses(leaked), {200})
        hansa_testing.run(
            hansa_testing.BINARY, 'auth', 'revoke', '--user', 'github/acme/leaky', self.nodes.config_files[1]
        )
        self.nodes.wait(lambda: self.statuses(leaked) == {401}, 'all nodes refuse the token')
        self.assertEqual(self.statuses(other), {200})
        self.assertEqual(self.statuses(self.exchanged('acme/leaky')), {200})

    def test_the_token_ends_when_its_issuer_would_no_longer_exchange_it(self):
        self.addCleanup(self.configure, oidc=self.issuers)
        token = self.exchanged()
        self.assertEqual(self.statuses(token), {200})
        for name, change in {
            'no exchange': {'exchangeLifetime': None},
            'audience': {'audiences': ['other']},
            'validation': {'claimMapping': {'validations': [{'expression': 'false', 'message': 'barred'}]}},
            'name': {'claimMapping': {'username': "'root2'"}},
            'another issuer': {'issuer': self.plain.url, 'skipIssuerVerification': True},
        }.items():
            with self.subTest(name):
                github = copy.deepcopy(self.issuers[0])
                hansa_testing.merge(github, change)
                self.configure(oidc=[{key: value for key, value in github.items() if value}, *self.issuers[1:]])
                self.assertEqual(self.statuses(token), {401})
        self.configure(oidc=self.issuers[3:])
        self.assertEqual(self.statuses(token), {401})

    def test_nothing_changes_for_other_issuers_and_for_the_tokens_of_users(self):
        token = self.plain.token('job')
        self.assertEqual(self.exchange(password(token))['token'], token)
        self.assertEqual(self.request('GET', '/v2/_hansa/token', bearer(token)).status, 401)
        scoped = self.exchange(namespace_testing.ROOT, '/zot/auth/token?scope=repository:web/shop:pull')['token']
        self.assertEqual(self.request('GET', '/v2/', bearer(scoped)).status, 200)
        for path in ('/v2/', '/zot/auth/token', '/v2/_hansa/token'):
            self.assertEqual(self.request('GET', path, password(scoped)).status, 401)

    def test_claims_and_lifetimes_beyond_the_limits_are_refused_with_the_reason(self):
        answer = self.request('GET', '/zot/auth/token', bearer(self.github.job(padding='x' * 6000)))
        self.assertEqual(answer.status, 400)
        self.assertIn(b'claims do not fit into a token of 8000 bytes', answer.body)
        file = self.directory / 'config.json'
        for lifetime in ('12h1s', '0s', 3600):
            http = {'auth': {'bearer': {'oidc': [self.plain.config(exchangeLifetime=lifetime)]}}}
            file.write_text(json.dumps({'storage': {'rootDirectory': str(self.directory)}, 'http': http}))
            done = hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertIn('oidc[0].exchangeLifetime: must be from 1s to 12h', done.stderr)
