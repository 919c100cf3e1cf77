"""Calls every route with every kind of caller, and compares the outcomes with tests/lib/route_callers.py."""

import json
import re

import admin_socket
import bucket_testing
import cache_testing
import hansa_testing
import login_testing
import namespace_testing
import openid_provider
import proxies
import route_callers
import scan_testing
import tokens

REPOSITORY = 'team/app'
USERS = ('reader', 'writer', 'owner', 'neighbour')
PARAMETERS = {
    'name': REPOSITORY,
    'digest': hansa_testing.sha256(b''),
    'reference': 'absent',
    'session': 'x-sha256-y',
    'operation': 'drain',
    'provider': 'oidc',
    'namespace': 'team',
    'robot': 'ci',
}
LOCAL_ROUTES = {route for route, row in route_callers.ROUTES.items() if row.callers == route_callers.LOCAL}


def call(url, method, row, credential, parameters=PARAMETERS):
    """Unless the row has a body, an admin route gets an unknown field, so that an admitted caller changes nothing."""
    path = re.sub(r'{(.+?)}', lambda found: parameters.get(found[1], 'x'), row.path)
    query, body = row.query, row.body
    if path.startswith(route_callers.H) and method != 'GET' and not body:
        query, body = ('unknown=1', None) if method == 'DELETE' else ('', {'unknown': 1})
    target = url + path + (query and '?' + query)
    if isinstance(body, str):
        return login_testing.request(method, target, credential | openid_provider.FORM, body)
    return login_testing.request(method, target, credential, body and json.dumps(body))


class Case(hansa_testing.TestCase):
    def start(self):
        port = hansa_testing.free_port()
        self.url = f'http://localhost:{port}'
        config = self.enterContext(openid_provider.Provider(self.directory, [self.url])).config(self.url)
        policies = [
            {'users': ['reader'], 'actions': ['read']},
            {'users': ['writer'], 'actions': hansa_testing.ALL_ACTIONS[:3]},
            {'users': ['owner'], 'actions': hansa_testing.ALL_ACTIONS},
        ]
        hansa_testing.merge(config, scan_testing.config(path=str(self.directory / 'no-trivy')))
        hansa_testing.merge(
            config,
            {
                'http': {
                    'publicBlobLifetime': '1h',
                    'auth': {
                        'apikey': True,
                        'localUsers': True,
                        'bearer': {
                            'realm': f'{self.url}/zot/auth/token',
                            'service': 'hansa',
                            'oidc': [self.enterContext(tokens.WorkloadIssuer()).config()],
                        },
                    },
                    'accessControl': {
                        'repositories': {'team/**': {'policies': policies}},
                        'metrics': {'users': ['admin']},
                        'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS},
                    },
                },
                'extensions': {
                    'metrics': {'enable': True},
                    'search': {'enable': True},
                    'ui': {'enable': True},
                    'trust': {'cosign': True, 'notation': True},
                },
            },
        )
        return self.server(port=port, users=dict.fromkeys((*USERS, 'admin'), 'word'), config=config)

    def callers(self, server):
        admin = login_testing.basic('admin', 'word')
        _, admin_key = login_testing.create_key(self.url, 'admin', admin, scopes=['admin'])
        _, pull_key = login_testing.create_key(self.url, 'admin', admin, scopes=['repository:team/**:pull'])
        fields, revoked = login_testing.create_key(self.url, 'admin', admin)
        bucket_testing.hansa(server, 'auth', 'revoke', '--key', fields['uuid'])
        # A cache node has no rights of its own: it relays those of its client, who is anonymous here.
        secret = cache_testing.create(server.config_file, 'site')['join'].split('#')[1]
        return {
            'anonymous': {},
            **{user: login_testing.basic(user, 'word') for user in USERS},
            'pull key': pull_key,
            'admin key': admin_key,
            'revoked key': revoked,
            'administrator': admin,
            'cache node': {'Hansa-Cache': secret, 'Hansa-Client': cache_testing.field(address='127.0.0.1')},
        }


class BehindCaches(Case):
    def test_a_shared_cache_reuses_nothing_of_a_private_registry_but_the_assets(self):
        server = self.start()
        served = json.loads(bucket_testing.hansa(server, 'auth', 'routes', '--json').stdout)['routes']
        self.assertEqual(
            {(route['method'], route['path'], route['caching']) for route in served if route['caching'] != 'never'},
            {
                ('GET', '/v2/{name}/blobs/{digest}', 'if_public'),
                ('GET', route_callers.H + '/assets/{file}', 'immutable'),
            },
        )
        server.push_image(REPOSITORY, 'v1', user='writer')
        page = server.request('GET', '/home').body.decode()
        parameters = PARAMETERS | {
            'reference': 'v1',
            'digest': server.push_blob(REPOSITORY, b'private', 'writer'),
            'file': re.search(r'/assets/([^"]+)', page)[1],
        }
        admin = login_testing.basic('admin', 'word')
        # A cache cannot tell that a cookie is a login. The second anonymous request would find the first one's answer.
        callers = [admin, login_testing.start_session(self.url, admin), {}, {}]
        for kind in (proxies.NginxCachingEverything, proxies.Varnish, proxies.NginxCache):
            with self.subTest(kind.__name__), kind(self.directory, [f'http://127.0.0.1:{server.port}']) as cache:
                mistakes, reused = [], set()
                for route in served:
                    method, row = route['method'], route_callers.ROUTES[route['method'], route['path']]
                    for credential in callers if method in ('GET', 'HEAD') else [{}]:
                        direct = call(self.url, method, row, credential, parameters)
                        cached = call(f'http://127.0.0.1:{cache.port}', method, row, credential, parameters)
                        if proxies.is_cache_hit(cached):
                            reused.add(route['caching'])
                        if cached.status != direct.status:
                            mistakes.append(f'{method} {row.path}: {cached.status} instead of {direct.status}')
                        if route['caching'] != 'immutable' and direct.headers.get_all('Cache-Control') != ['no-store']:
                            mistakes.append(f'{method} {row.path}: {direct.headers["Cache-Control"]}')
                self.assertEqual(mistakes, [], '\n'.join(mistakes))
                self.assertEqual(reused, set() if kind is proxies.NginxCache else {'immutable'})


class Routes(Case):
    def test_every_route_admits_exactly_its_stated_callers(self):
        server = self.start()
        served = json.loads(bucket_testing.hansa(server, 'auth', 'routes', '--json').stdout)['routes']
        self.assertEqual({(route['method'], route['path']) for route in served}, set(route_callers.ROUTES))
        self.assertEqual(
            {(route['method'], route['path']) for route in served if route['needs'] == 'local'}, LOCAL_ROUTES
        )
        callers = self.callers(server)
        namespace_testing.push(self.url, REPOSITORY, credential=callers['writer'])
        self.walk(
            callers,
            except_below=(
                route_callers.TEAM,
                route_callers.H + '/apply',
                route_callers.H + '/purges',
                route_callers.H + '/push-order',
            ),
        )
        # The same rights now come from roles, and the file's pattern no longer counts.
        team = {
            'name': 'team',
            'members': [{'user': user, 'role': user} for user in ('reader', 'writer', 'owner')],
            'robots': [{'name': 'ci', 'role': 'writer'}],
        }
        other = {'name': 'other', 'members': [{'user': 'neighbour', 'role': 'owner'}]}
        applied = namespace_testing.ok(
            self.url,
            'POST',
            route_callers.H + '/apply',
            {'namespaces': [team, other], 'confirm': True},
            callers['administrator'],
        )
        self.walk(callers | {'robot': namespace_testing.login_of(applied['namespaces'][0]['robots'][0])})

    def walk(self, callers, except_below=()):
        mistakes = []
        for (method, path), row in route_callers.ROUTES.items():
            if path.startswith(except_below):
                continue
            refusals = (
                (401, 403, 404) if path.startswith(route_callers.TEAM) else (401, 403)
            )  # A private namespace is hidden.
            for caller, credential in callers.items():
                response = call(self.url, method, row, credential)
                status = response.status
                if row.callers == route_callers.LOCAL:
                    is_right = status == 404
                elif row.callers == route_callers.PROVIDER:
                    is_right = status in (400, 401) and 'session=' not in str(response.headers)
                else:
                    is_right = (status in refusals) != (caller in row.callers)
                if not is_right or status == 500:
                    mistakes.append(f'{method} {path}: the {caller} got {status} {response.body[:200]}')
        self.assertEqual(mistakes, [], '\n'.join(mistakes))

    def test_no_local_route_answers_on_the_network_or_through_a_cache_node(self):
        server = self.server(
            users={'admin': 'word'}, config={'http': {'accessControl': {'adminPolicy': {'users': ['admin']}}}}
        )
        url, admin = f'http://{server.name}', login_testing.basic('admin', 'word')
        credential = cache_testing.create(server.config_file, 'site', '--trust-clients')
        node = self.enterContext(cache_testing.CacheNode(self.directory / 'cache', credential))
        self.assertEqual(login_testing.request('GET', f'{node.url}{route_callers.H}/admin/routes', admin).status, 200)
        claim = {
            'Hansa-Cache': credential['join'].split('#')[1],
            'Hansa-Client': cache_testing.field(address='admin socket'),
        }
        for method, path in LOCAL_ROUTES:
            self.assertLess(admin_socket.request(server.root, 'OPTIONS', path).status, 300, path)
            for entry in (url, node.url):
                self.assertEqual(
                    login_testing.request(method, entry + path, admin | {'X-Forwarded-For': 'admin socket'}).status,
                    404,
                    path,
                )
            self.assertEqual(login_testing.request(method, url + path, admin | claim).status, 400, path)

    def test_a_registry_without_administrators_refuses_administration_on_the_network(self):
        for name, users, credential in (
            ('open', None, {}),
            ('closed', {'ann': 'word'}, login_testing.basic('ann', 'word')),
        ):
            url = f'http://{self.server(name, users=users).name}'
            for (method, path), row in route_callers.ROUTES.items():
                if path.startswith(
                    (route_callers.H + '/admin/', route_callers.H + '/cluster/', route_callers.H + '/local/')
                ):
                    self.assertEqual(
                        call(url, method, row, credential).status,
                        404 if row.callers == route_callers.LOCAL else 403,
                        path,
                    )
