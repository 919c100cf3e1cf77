"""A registry without logins and access rules serves only local clients (docs/reference/anonymous-access.md)."""

import contextlib
import http.client
import json
import re
import signal
import socket
import subprocess

import admin_socket
import cache_testing
import hansa_testing
import isolation
import policy_testing
import route_callers

STRANGER = '192.0.2.7'  # It exists only in the network namespace of a test.
PAGE = {'Origin': 'https://other.example'}
REBOUND = {'Host': 'other.example:5000', 'Origin': 'http://other.example:5000'}
IMAGE, UPLOADS = '/v2/app/manifests/v1', '/v2/app/blobs/uploads/'
SEARCH = '/v2/_zot/ext/search?query={RepoListWithNewestImage{Results{Name}}}'
EXTENSIONS = {'extensions': {name: {'enable': True} for name in ('metrics', 'search', 'ui')}}
READS = ('/', '/v2/', '/v2/_catalog', '/v2/app/tags/list', IMAGE, SEARCH, '/metrics', '/v2/_hansa/cluster')
ON_ALL = {'http': {'address': '0.0.0.0'}}


def documented_rules():
    page = (hansa_testing.ROOT / 'docs/reference/anonymous-access.md').read_text()
    return json.loads(re.search(r'```json\n(.*?)```', page, re.DOTALL)[1])


def send(server, method, path, source='127.0.0.1', headers=None):
    """Sends a request from the address `source`. It names localhost, as any client can."""
    connection = http.client.HTTPConnection(source, server.port, timeout=60, source_address=(source, 0))
    with contextlib.closing(connection):
        connection.request(method, path, headers={'Host': server.name} | (headers or {}))
        response = connection.getresponse()
        response.body = response.read()
        return response


def verify(server):
    return json.loads(hansa_testing.run(hansa_testing.BINARY, 'verify', '--json', server.config_file).stdout)


def add_stranger():
    isolation.run('ip', 'address', 'add', f'{STRANGER}/32', 'dev', 'lo')


class Case(hansa_testing.TestCase):
    def start(self, *configs, options=(), name='server'):
        """Returns a node that has started, and may not be ready."""
        server = hansa_testing.Server(self.directory / name)
        for config in configs:
            hansa_testing.merge(server.config, json.loads(json.dumps(config)))
        server.config_file.write_text(json.dumps(server.config))
        with open(server.log_file, 'ab') as log:
            command = [hansa_testing.BINARY, 'serve', *options, server.config_file]
            server.process = subprocess.Popen(command, stdout=log, stderr=log)
        self.addCleanup(server.stop)
        server.ready_path = '/startupz'
        server.wait_ready()
        return server

    def assert_refused(self, response, reason=''):
        self.assertEqual(response.status, 403, response.body[:300])
        self.assertRegex(json.loads(response.body)['errors'][0]['message'], f'{reason}.*http.auth.*anonymousPolicy')

    def assert_open(self, server, **client):
        server.push_image('app', 'v1')
        for path in READS:
            self.assertEqual(send(server, 'GET', path, **client).status, 200, path)
        self.assertEqual(send(server, 'POST', UPLOADS, **client).status, 202)
        self.assertEqual(send(server, 'DELETE', IMAGE, **client).status, 202)
        server.wait_ready()
        self.assertEqual(server.request('GET', '/readyz').status, 200)
        server.await_problem(None)


class OtherMachines(Case):
    @isolation.isolated
    def test_they_are_refused_and_the_operator_is_told(self, _):
        add_stranger()
        server = self.start(EXTENSIONS, ON_ALL)
        server.push_image('app', 'v1')
        for method, path in (('POST', UPLOADS), ('DELETE', IMAGE), *(('GET', path) for path in READS)):
            self.assert_refused(send(server, method, path, STRANGER), 'another address')
        self.assertEqual(server.request('GET', IMAGE).status, 200)
        self.assertEqual([send(server, 'GET', path, STRANGER).status for path in ('/livez', '/startupz')], [200, 200])
        unready = send(server, 'GET', '/readyz', STRANGER)
        self.assertEqual((unready.status, b'anonymousPolicy' in unready.body), (503, True))
        server.await_problem('has neither logins nor access rules')
        self.assertEqual(cache_testing.sample(server.request('GET', '/metrics'), 'hansa_ready'), 0)
        self.assertRegex(str(verify(server)['warnings']), 'not ready while http.address is 0.0.0.0.*anonymousPolicy')

    @isolation.isolated
    def test_the_documented_rules_open_the_registry(self, _):
        """The previous release passes this test too, so the rules can be rolled out before an upgrade."""
        add_stranger()
        server = self.start(EXTENSIONS, ON_ALL, documented_rules())
        self.assert_open(server, source=STRANGER, headers={'Host': 'registry.example', 'Via': '1.1 proxy'})
        self.assertEqual(verify(server)['warnings'], [])

    @isolation.isolated
    def test_a_reload_ends_the_mode_only_once_the_rules_are_in_force(self, _):
        add_stranger()
        server, users = self.start(ON_ALL), self.directory / 'users'
        logins = {'http': {'auth': {'htpasswd': {'path': str(users)}}}}
        policy_testing.reload(server, logins, 'failed to reload the authentication settings')
        self.assert_refused(send(server, 'POST', UPLOADS, STRANGER))
        hansa_testing.htpasswd(self.directory / 'next', {'ann': 'word'})
        (self.directory / 'next').replace(users)  # A file that is still empty would make the node ready too.
        hansa_testing.wait_for(lambda: server.request('GET', '/readyz').status == 200, 60, 'the node is ready')
        self.assertEqual(send(server, 'POST', UPLOADS, STRANGER).status, 401)
        self.assertEqual(send(server, 'POST', UPLOADS, STRANGER, cache_testing.basic('ann:word')).status, 202)

    @isolation.isolated
    def test_a_dual_stack_listener_tells_them_from_local_clients(self, _):
        add_stranger()
        if not socket.has_dualstack_ipv6():
            self.skipTest('this machine has no IPv6')
        server = self.start({'http': {'address': '::'}})
        self.assertEqual([send(server, 'GET', '/v2/', source).status for source in ('127.0.0.1', '::1')], [200, 200])
        self.assert_refused(send(server, 'GET', '/v2/', STRANGER))

    @isolation.isolated
    def test_a_cache_node_is_judged_by_its_client(self, stack):
        add_stranger()
        store = self.server()
        store.push_image('app', 'v1')
        layer = f'/v2/app/blobs/{store.push_blob("app", b"layer")}'
        for name, options in (('plain', []), ('trusted', ['--trust-clients'])):
            credential = cache_testing.create(store.config_file, name, *options)
            node = stack.enter_context(cache_testing.CacheNode(self.directory / name, credential, ON_ALL))
            for path in (IMAGE, layer):
                self.assertEqual(send(node, 'GET', path).status, 200)
                self.assert_refused(send(node, 'GET', path, STRANGER), 'another address')
                self.assert_refused(send(node, 'GET', path, headers={'X-Forwarded-For': STRANGER}), 'proxy')
                self.assert_refused(send(node, 'GET', path, headers=REBOUND), 'another host')
            self.assert_refused(send(node, 'DELETE', IMAGE, STRANGER))

    @isolation.isolated
    def test_only_a_trusted_cache_node_on_another_machine_vouches_for_its_own_local_client(self, _):
        add_stranger()
        store = self.start(ON_ALL)
        for options, status in (([], 403), (['--trust-clients'], 200)):
            claim = {
                'Hansa-Cache': cache_testing.create(store.config_file, 'site', *options)['join'].split('#')[1],
                'Hansa-Client': cache_testing.field(address='127.0.0.1', host='localhost'),
            }
            self.assertEqual(send(store, 'GET', '/v2/', STRANGER, claim).status, status)


class Loopback(Case):
    def test_a_local_client_needs_no_setting(self):
        server = self.start(EXTENSIONS)
        for host in ('LOCALHOST', 'localhost.:1', 'hub.localhost:5000', '127.8.9.1', '[::1]:80', '[::ffff:7f00:1]'):
            self.assert_open(server, headers={'Host': host})
        self.assertEqual(verify(server)['warnings'], [])

    def test_a_page_whose_name_resolves_to_loopback_reaches_no_route(self):
        server = self.start(EXTENSIONS)
        server.push_image('app', 'v1')
        self.assert_refused(send(server, 'DELETE', IMAGE, headers=REBOUND), 'another host')
        for host in ('localhost.example', '127.0.0.1.example:5000', 'notlocalhost', '0.0.0.0:5000', '[::2]', STRANGER):
            self.assert_refused(send(server, 'GET', IMAGE, headers={'Host': host}), 'another host')
        routes = json.loads(admin_socket.request(server.root, 'GET', f'{route_callers.H}/admin/routes').body)['routes']
        served = set()
        for route in (route for route in routes if route['needs'] != 'local'):
            response = send(server, route['method'], re.sub(r'\{.*?\}', 'app', route['path']), headers=REBOUND)
            if response.status != 403:
                served.add(route['path'])
            elif route['method'] != 'HEAD':
                self.assert_refused(response)
        self.assertEqual(served, {'/livez', '/readyz', '/startupz'})
        self.assertEqual(server.request('GET', IMAGE).status, 200)

    def test_a_made_up_ticket_gives_no_blob(self):
        server = self.start()
        path = f'/v2/app/blobs/{server.push_blob("app", b"layer")}?ticket='
        for ticket in ('', 'ffffffff.' + '0' * 64):
            self.assertEqual(send(server, 'GET', path + ticket, headers=REBOUND).status, 403)

    def test_the_client_of_a_proxy_is_not_local(self):
        server = self.start()
        for name in ('Forwarded', 'Via', 'X-Forwarded-For', 'X-Forwarded-Host', 'X-Forwarded-Proto', 'X-Real-IP'):
            self.assert_refused(send(server, 'POST', UPLOADS, headers={name: '127.0.0.1'}), 'proxy')
        with socket.create_connection(('127.0.0.1', server.port), timeout=60) as nginx:
            nginx.sendall(b'GET /v2/ HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n')
            self.assertIn(b' 403 ', nginx.recv(100))
        self.assertRegex(str(verify(server)['notes']), '403 if it uses a proxy.*anonymousPolicy')

    def test_no_client_is_local_if_the_configuration_names_a_proxy(self):
        for key, value in (
            ('trustedProxies', ['10.0.0.1']),
            ('externalUrl', ['http://localhost', 'http://hub.example']),
        ):
            server = self.start({'http': {key: value}}, name=key)
            self.assert_refused(server.request('GET', '/v2/'), key)
            self.assertRegex(str(verify(server)['warnings']), f'every client gets 403, because http.{key}')
            self.assertEqual(admin_socket.request(server.root, 'GET', '/v2/_catalog').status, 200)
        policy_testing.reload(server, {'http': {'externalUrl': 'http://localhost:5000'}})
        self.assertEqual(server.request('GET', '/v2/').status, 200)

    def test_an_anonymous_policy_grants_only_what_it_lists(self):
        server = self.start(EXTENSIONS)
        server.push_image('app', 'v1')
        rules = {'repositories': {'**': {'anonymousPolicy': ['read']}}}
        policy_testing.reload(server, {'http': {'accessControl': rules}})
        requests = (('GET', IMAGE), ('DELETE', IMAGE), ('POST', UPLOADS), ('GET', '/metrics'))
        statuses = [send(server, *request, headers={'Host': 'hub.example'}).status for request in requests]
        self.assertEqual(statuses, [200, 403, 403, 403])


class AnonymousOption(Case):
    def test_it_opens_the_registry_and_outlasts_a_reload(self):
        server = self.start(EXTENSIONS, {'http': {'externalUrl': 'http://hub.example'}}, options=['--anonymous'])
        self.assert_open(server, headers={'Host': 'hub.example'})
        policy_testing.reload(server, {'log': {'level': 'debug'}})
        self.assert_open(server, headers={'Host': 'hub.example'})
        self.assertEqual(server.log_warnings(), '')

    def test_it_overrides_neither_logins_nor_rules(self):
        file = self.directory / 'config.json'
        for more, message in (
            ({'http': {'auth': {'localUsers': True}}}, 'has logins or access rules'),
            ({'http': {'accessControl': {}}}, 'has logins or access rules'),
            ({'role': 'cache', 'cache': {'join': self.cache_join_url()}}, 'a cache node has no --anonymous'),
        ):
            file.write_text(json.dumps({'storage': {'rootDirectory': str(self.directory / 'data')}} | more))
            done = hansa_testing.run(hansa_testing.BINARY, 'serve', '--anonymous', file, check=False)
            self.assertEqual((done.returncode, message in done.stderr), (1, True), done.stderr)

    def cache_join_url(self):
        return cache_testing.create(self.server().config_file, 'site')['join']


class LostLogins(Case):
    def test_a_single_node_serves_only_after_the_operator_allows_it(self):
        first = self.server(users={'ann': 'word'})
        first.push_image('app', 'v1', user='ann')
        first.stop(signal.SIGKILL)
        for configs, options in (([documented_rules()], []), ([], ['--anonymous']), ([], [])):
            first.stop()
            first = server = self.start(*configs, options=options)
            for method, path in (('GET', IMAGE), ('DELETE', IMAGE), ('GET', '/readyz')):
                response = server.request(method, path)
                self.assertEqual((response.status, b'hansa auth allow-anonymous' in response.body), (503, True))
        hansa_testing.run(hansa_testing.BINARY, 'auth', 'allow-anonymous', server.config_file)
        hansa_testing.wait_for(lambda: server.request('GET', IMAGE).status == 200, 60, 'the node serves')
        self.assert_refused(send(server, 'GET', IMAGE, headers=REBOUND))
        server.await_problem(None)
        server.stop()
        self.assertEqual(self.start().request('GET', IMAGE).status, 200)

    def test_logins_that_a_reload_has_added_are_remembered(self):
        server = self.start()
        hansa_testing.htpasswd(self.directory / 'users', {'ann': 'word'})
        policy_testing.reload(server, {'http': {'auth': {'htpasswd': {'path': str(self.directory / 'users')}}}})
        server.stop(signal.SIGKILL)
        self.assertEqual(self.start().request('GET', '/v2/').status, 503)


class WebPages(Case):
    def cors_headers(self, server):
        server.push_image('app', 'v1')
        paths = ('/v2/_catalog', '/v2/app/tags/list', IMAGE, f'/v2/app/blobs/{server.push_blob("app", b"x")}', SEARCH)
        responses = [server.request(method, path, None, PAGE) for path in paths for method in ('GET', 'OPTIONS')]
        self.assertEqual({response.status for response in responses}, {200, 204})
        return [{name: one.headers[name] for name in one.headers if 'Access-Control' in name} for one in responses]

    def test_no_response_has_a_cors_header_by_default(self):
        for name, config in (('protected', {}), ('open', documented_rules())):
            server = self.start(EXTENSIONS, config, name=name)
            self.assertEqual(list(filter(None, self.cors_headers(server))), [])
            self.assertIn('http.allowOrigin: is missing', str(verify(server)['notes']))

    def test_allow_origin_adds_them(self):
        for number, origin in enumerate(('*', PAGE['Origin'])):
            server = self.start(EXTENSIONS, {'http': {'allowOrigin': origin}}, name=str(number))
            self.assertEqual({one['Access-Control-Allow-Origin'] for one in self.cors_headers(server)}, {origin})

    def test_an_empty_allow_origin_ends_the_note(self):
        self.assertNotIn('allowOrigin', str(verify(self.start({'http': {'allowOrigin': ''}}))))
