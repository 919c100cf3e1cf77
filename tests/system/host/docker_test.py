"""Tests Docker's token authentication on a registry that allows anonymous pulls and requires a login to push."""

import base64
import json
import os
import re
import shutil
import unittest

import hansa_testing

USER, PASSWORD = 'ci', 'push me'
DOCKER = {'User-Agent': 'docker/28.2.2 go/go1.24.3'}


class Docker(hansa_testing.TestCase):
    def start_server(self, url='http://127.0.0.1:{port}', other_urls=(), **options):
        every = {'users': [USER], 'actions': hansa_testing.ALL_ACTIONS}
        rights = {
            'repositories': {
                '**': {'anonymousPolicy': ['read'], 'policies': [every]},
                'private/**': {'policies': [every]},
            }
        }
        port = hansa_testing.free_port()
        http = {'accessControl': rights}
        if url:
            http['externalUrl'] = [*other_urls, url.format(port=port)]
        server = self.server(users={USER: PASSWORD}, port=port, config={'http': http}, **options)
        for name in ('team/app', 'private/app'):
            server.push_image(name, 'v1', user=USER)
        return server


class Library(Docker):
    """Replays the requests of Docker's registry library one by one."""

    def ping(self, server, headers=None):
        answer = server.request('GET', '/v2/', None, {**DOCKER, **(headers or {})})
        self.assertEqual(answer.status, 401)
        return answer.headers['WWW-Authenticate']

    def fetch(self, server, challenge, user=None, scopes=('team/app:pull,push', 'private/app:pull')):
        """Fetches a token for the user and returns request headers that carry it."""
        here = f'127.0.0.1:{server.port}'
        realm, service = re.fullmatch('Bearer realm="(.*)",service="(.*)"', challenge).groups()
        self.assertEqual((realm, service), (f'http://{here}/v2/_hansa/token', here))
        query = f'?account=ci&client_id=docker&offline_token=true&service={service}'
        query += ''.join(f'&scope=repository%3A{scope}' for scope in scopes)
        answer = server.request('GET', realm.removeprefix(f'http://{here}') + query, None, DOCKER, user)
        self.assertEqual(answer.status, 200, answer.body)
        grant = json.loads(answer.body)
        self.assertGreaterEqual(grant['expires_in'], 60)
        return {**DOCKER, 'Authorization': 'Bearer ' + grant['token']}

    def test_token_has_the_permissions_of_its_user(self):
        server = self.start_server()
        challenge = self.ping(server)
        anonymous, ci = self.fetch(server, challenge), self.fetch(server, challenge, USER)
        status = lambda method, path, fields: server.request(method, path, None, fields).status  # noqa: E731
        for fields, private, push in ((anonymous, 401, 401), (ci, 200, 202)):
            self.assertEqual(status('GET', '/v2/', fields), 200)
            self.assertEqual(status('GET', '/v2/team/app/manifests/v1', fields), 200)
            self.assertEqual(status('GET', '/v2/private/app/manifests/v1', fields), private)
            self.assertEqual(status('POST', '/v2/team/app/blobs/uploads/', fields), push)
        refused = server.request('POST', '/v2/team/app/blobs/uploads/', None, anonymous)
        self.assertEqual(refused.headers['WWW-Authenticate'], challenge + ',scope="repository:team/app:pull,push"')
        self.assertEqual(server.request('GET', '/v2/_hansa/token', None, DOCKER, f'{USER}:wrong').status, 401)
        # The token survives a restart, as uploads do, but not a password change.
        server.stop()
        server.start()
        self.assertEqual(status('POST', '/v2/team/app/blobs/uploads/', ci), 202)
        hansa_testing.htpasswd(server.directory / 'htpasswd', {USER: 'another'})
        hansa_testing.wait_for(
            lambda: status('GET', '/v2/', ci) == 401, 20, 'the password change invalidates the token'
        )
        answer = server.request('GET', '/v2/', None, ci)
        self.assertEqual(answer.headers['WWW-Authenticate'], challenge + ',error="invalid_token"')
        token = ci['Authorization'].removeprefix('Bearer ')
        self.assertNotIn(token, server.complete_log())
        claims = base64.urlsafe_b64decode(token.split('.')[2] + '==')
        self.assertIn(USER.encode(), claims)
        for secret in (PASSWORD.encode(), base64.b64encode(f'{USER}:{PASSWORD}'.encode())):
            self.assertNotIn(secret, claims)

    def test_token_is_limited_to_its_scope(self):
        server = self.start_server()
        challenge = self.ping(server)
        token = self.fetch(server, challenge, USER, ['team/app:pull'])
        self.assertEqual(server.request('GET', '/v2/team/app/manifests/v1', None, token).status, 200)
        for method, path, scope in (
            ('POST', 'team/app/blobs/uploads/', 'repository:team/app:pull,push'),
            ('GET', 'private/app/manifests/v1', 'repository:private/app:pull'),
            ('GET', '_catalog', 'registry:catalog:*'),
        ):
            answer = server.request(method, f'/v2/{path}', None, token)
            self.assertEqual(
                (answer.status, answer.headers['WWW-Authenticate']),
                (401, f'{challenge},scope="{scope}",error="insufficient_scope"'),
            )
        self.assertEqual(server.request('GET', '/v2/_hansa/token', None, token).status, 401)

    def test_basic_authentication_is_used_without_an_external_url(self):
        server = self.start_server(url=None)
        self.assertIn('http.externalUrl', server.log())
        self.assertRegex(self.ping(server), '^Basic ')
        self.assertEqual(server.request('GET', '/v2/').status, 200)
        self.assertRegex(server.request('POST', '/v2/team/app/blobs/uploads/').headers['WWW-Authenticate'], '^Basic ')


@unittest.skipUnless(shutil.which('docker'), 'docker is not installed')
class Program(Docker):
    """Runs the docker command, which needs no daemon for these operations."""

    tls = False

    def setUp(self):
        super().setUp()
        certificates = hansa_testing.Certificates(self.directory / 'certs') if self.tls else None
        self.target = self.start_server(
            url='http{}://localhost:{{port}}'.format('s' if self.tls else ''),
            other_urls=['https://unreachable.invalid'],
            tls=certificates,
        )
        self.env = dict(
            os.environ,
            HOME=str(self.directory),
            DOCKER_CONFIG=str(self.directory / 'docker'),
            DOCKER_HOST=f'unix://{self.directory}/absent.sock',
            DOCKER_CLI_EXPERIMENTAL='enabled',
        )

    def docker(self, *words, **options):
        return hansa_testing.run('docker', *words, env=self.env, **options)

    def login(self, password, **options):
        return self.docker('login', '-u', USER, '--password-stdin', self.target.name, stdin=password, **options)

    def test_public_images_are_readable_without_a_login(self):
        inspect = ('manifest', 'inspect', '--insecure')
        image, private = f'{self.target.name}/team/app:v1', f'{self.target.name}/private/app:v1'
        self.assertIn('layers', self.docker(*inspect, image).stdout)
        self.assertNotEqual(self.docker(*inspect, private, check=False).returncode, 0)
        self.assertNotEqual(self.login('wrong', check=False).returncode, 0)
        self.login(PASSWORD)
        for name in (image, private):
            self.assertIn('layers', self.docker(*inspect, name).stdout)

    def test_push_requires_a_login(self):
        image = f'{self.target.name}/team/app'
        self.docker('manifest', 'create', '--insecure', f'{image}:list', f'{image}:v1')
        push = ('manifest', 'push', '--insecure', f'{image}:list')
        self.assertIn('unauthorized', self.docker(*push, check=False).stderr)
        self.login(PASSWORD)
        self.docker(*push)
        self.assertEqual(self.target.request('GET', '/v2/team/app/manifests/list').status, 200)


class ProgramOverTls(Program):
    tls = True
    test_push_requires_a_login = None  # docker pushes manifests to localhost without TLS
