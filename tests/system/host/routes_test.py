"""Calls every route with every kind of caller, and compares the outcomes with tests/lib/route_callers.py."""
import json
import re

import admin_socket
import bucket_testing as bt
import cache_testing as cache
import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import openid_provider as op
import route_callers as rc
import scan_testing
import tokens

REPOSITORY = 'team/app'
USERS = ('reader', 'writer', 'owner', 'neighbour')
PARAMETERS = {'name': REPOSITORY, 'digest': ht.sha256(b''), 'reference': 'absent', 'session': 'x-sha256-y',
              'operation': 'drain', 'provider': 'oidc', 'namespace': 'team', 'robot': 'ci'}
LOCAL_ROUTES = {route for route, row in rc.ROUTES.items() if row.callers == rc.LOCAL}


def call(url, method, row, credential):
    """Unless the row has a body, an admin route gets an unknown field, so that an admitted caller changes nothing."""
    path = re.sub(r'{(.+?)}', lambda found: PARAMETERS.get(found[1], 'x'), row.path)
    query, body = row.query, row.body
    if path.startswith(rc.H) and method != 'GET' and not body:
        query, body = ('unknown=1', None) if method == 'DELETE' else ('', {'unknown': 1})
    target = url + path + (query and '?' + query)
    if isinstance(body, str):
        return lt.request(method, target, credential | op.FORM, body)
    return lt.request(method, target, credential, body and json.dumps(body))


class Routes(ht.TestCase):
    def start(self):
        port = ht.free_port()
        self.url = f'http://localhost:{port}'
        config = self.enterContext(op.Provider(self.directory, [self.url])).config(self.url)
        policies = [{'users': ['reader'], 'actions': ['read']}, {'users': ['writer'], 'actions': ht.ALL_ACTIONS[:3]},
                    {'users': ['owner'], 'actions': ht.ALL_ACTIONS}]
        ht.merge(config, scan_testing.config(path=str(self.directory / 'no-trivy')))
        ht.merge(config, {
            'http': {'auth': {'apikey': True, 'localUsers': True, 'bearer': {
                'realm': f'{self.url}/zot/auth/token', 'service': 'hansa',
                'oidc': [self.enterContext(tokens.WorkloadIssuer()).config()]}},
                     'accessControl': {'repositories': {'team/**': {'policies': policies}},
                                       'metrics': {'users': ['admin']},
                                       'adminPolicy': {'users': ['admin'], 'actions': ht.ALL_ACTIONS}}},
            'extensions': {'metrics': {'enable': True}, 'search': {'enable': True}, 'ui': {'enable': True},
                           'trust': {'cosign': True, 'notation': True}}})
        return self.server(port=port, users=dict.fromkeys((*USERS, 'admin'), 'word'), config=config)

    def callers(self, server):
        admin = lt.basic('admin', 'word')
        _, admin_key = lt.create_key(self.url, 'admin', admin, scopes=['admin'])
        _, pull_key = lt.create_key(self.url, 'admin', admin, scopes=['repository:team/**:pull'])
        fields, revoked = lt.create_key(self.url, 'admin', admin)
        bt.hansa(server, 'auth', 'revoke', '--key', fields['uuid'])
        # A cache node has no rights of its own: it relays those of its client, who is anonymous here.
        secret = cache.create(server.config_file, 'site')['join'].split('#')[1]
        return {'anonymous': {}, **{user: lt.basic(user, 'word') for user in USERS},
                'pull key': pull_key, 'admin key': admin_key, 'revoked key': revoked, 'administrator': admin,
                'cache node': {'Hansa-Cache': secret, 'Hansa-Client': cache.field(address='127.0.0.1')}}

    def test_every_route_admits_exactly_its_stated_callers(self):
        server = self.start()
        served = json.loads(bt.hansa(server, 'auth', 'routes', '--json').stdout)['routes']
        self.assertEqual({(route['method'], route['path']) for route in served}, set(rc.ROUTES))
        self.assertEqual({(route['method'], route['path']) for route in served if route['needs'] == 'local'}, LOCAL_ROUTES)
        callers = self.callers(server)
        nt.push(self.url, REPOSITORY, credential=callers['writer'])
        self.walk(callers, except_below=(rc.TEAM, rc.H + '/apply', rc.H + '/purges', rc.H + '/push-order'))
        # The same rights now come from roles, and the file's pattern no longer counts.
        team = {'name': 'team', 'members': [{'user': user, 'role': user} for user in ('reader', 'writer', 'owner')],
                'robots': [{'name': 'ci', 'role': 'writer'}]}
        other = {'name': 'other', 'members': [{'user': 'neighbour', 'role': 'owner'}]}
        applied = nt.ok(self.url, 'POST', rc.H + '/apply', {'namespaces': [team, other], 'confirm': True}, callers['administrator'])
        self.walk(callers | {'robot': nt.login_of(applied['namespaces'][0]['robots'][0])})

    def walk(self, callers, except_below=()):
        mistakes = []
        for (method, path), row in rc.ROUTES.items():
            if path.startswith(except_below):
                continue
            refusals = (401, 403, 404) if path.startswith(rc.TEAM) else (401, 403)  # A private namespace is hidden.
            for caller, credential in callers.items():
                response = call(self.url, method, row, credential)
                status = response.status
                if row.callers == rc.LOCAL:
                    is_right = status == 404
                elif row.callers == rc.PROVIDER:
                    is_right = status in (400, 401) and 'session=' not in str(response.headers)
                else:
                    is_right = (status in refusals) != (caller in row.callers)
                if not is_right or status == 500:
                    mistakes.append(f'{method} {path}: the {caller} got {status} {response.body[:200]}')
        self.assertEqual(mistakes, [], '\n'.join(mistakes))

    def test_no_local_route_answers_on_the_network_or_through_a_cache_node(self):
        server = self.server(users={'admin': 'word'}, config={'http': {'accessControl': {'adminPolicy': {'users': ['admin']}}}})
        url, admin = f'http://{server.name}', lt.basic('admin', 'word')
        credential = cache.create(server.config_file, 'site', '--trust-clients')
        node = self.enterContext(cache.CacheNode(self.directory / 'cache', credential))
        self.assertEqual(lt.request('GET', f'{node.url}{rc.H}/admin/routes', admin).status, 200)
        claim = {'Hansa-Cache': credential['join'].split('#')[1], 'Hansa-Client': cache.field(address='admin socket')}
        for method, path in LOCAL_ROUTES:
            self.assertLess(admin_socket.request(server.root, 'OPTIONS', path).status, 300, path)
            for entry in (url, node.url):
                self.assertEqual(lt.request(method, entry + path, admin | {'X-Forwarded-For': 'admin socket'}).status, 404, path)
            self.assertEqual(lt.request(method, url + path, admin | claim).status, 400, path)

    def test_a_registry_without_administrators_refuses_administration_on_the_network(self):
        for name, users, credential in (('open', None, {}), ('closed', {'ann': 'word'}, lt.basic('ann', 'word'))):
            url = f'http://{self.server(name, users=users).name}'
            for (method, path), row in rc.ROUTES.items():
                if path.startswith((rc.H + '/admin/', rc.H + '/cluster/', rc.H + '/local/')):
                    self.assertEqual(call(url, method, row, credential).status, 404 if row.callers == rc.LOCAL else 403, path)
