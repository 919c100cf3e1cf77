"""Tests cache nodes in front of a single node. tests/system/extensions/cache/cluster_cache_nodes_test.py has the tests
with clusters."""

import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import re
import signal
import socket
import threading

import cache_testing
import hansa_testing
import mirror_testing
import policy_testing
import store_proxy
from cache_testing import field

USERS = {'admin': 'word', 'ann': 'word'}
ADMIN_POLICY = {'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS}}
BLOB_PATH = '/v2/_hansa/cache/blob'
CUT_SHORT = (http.client.IncompleteRead, ConnectionError)


def secret_of(credential):
    return credential['join'].split('#')[1]


class Case(hansa_testing.TestCase):
    def start_store(self, config=None, **options):
        settings = json.loads(json.dumps(cache_testing.METRICS))
        hansa_testing.merge(settings, config or {})
        self.store, self.numbers = self.server(config=settings, **options), itertools.count()
        self.credential = self.create()

    def create(self, *options, site='here'):
        return cache_testing.create(self.store.config_file, site, *options)

    def new_node(self, credential=None, config=None, **options):
        node = cache_testing.CacheNode(
            self.directory / f'cache{next(self.numbers)}', credential or self.credential, config, **options
        )
        node.users = USERS
        self.addCleanup(node.stop)
        return node

    def start_node(self, *arguments, **options):
        node = self.new_node(*arguments, **options)
        node.start()
        return node

    def start_site(self, count, *arguments, **options):
        nodes = [self.start_node(*arguments, **options) for _ in range(count)]
        cache_testing.await_site(nodes)
        return nodes

    def push(self, size, repository='app', user=None):
        """Returns the path and the content of a new blob."""
        content = os.urandom(size)
        return f'/v2/{repository}/blobs/{self.store.push_blob(repository, content, user)}', content

    def assert_serves(self, node, path, content, **request):
        response = node.request('GET', path, **request)
        self.assertEqual(
            (response.status, hansa_testing.sha256(response.body)),
            (200, hansa_testing.sha256(content)),
            response.body[:300],
        )

    def sent(self, at_least=0):
        return cache_testing.await_sent(lambda: [self.store.request('GET', '/metrics', user='admin:word')], at_least)

    def owner_first(self, nodes, path, content):
        nodes = cache_testing.ranked(nodes, hansa_testing.sha256(content))
        self.assert_serves(nodes[0], path, content)
        return nodes


class HungStore(Case):
    def test_requests_fail_soon_and_those_of_departed_clients_are_cancelled(self):
        self.start_store()
        node = self.start_node()
        path, content = self.push(100_000)
        self.assert_serves(node, path, content)
        self.store.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.store.process.send_signal, signal.SIGCONT)
        os.waitid(os.P_PID, self.store.process.pid, os.WSTOPPED)  # Until then, its other threads may answer.
        for _ in range(50):
            with socket.create_connection(('127.0.0.1', node.port)) as departed:
                departed.sendall(b'GET /v2/ HTTP/1.1\r\nHost: localhost\r\n\r\n')
        requests = [('GET', '/v2/'), ('GET', path), ('POST', '/v2/app/blobs/uploads/')]
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            self.assertEqual(
                [response.status for response in pool.map(lambda words: node.request(*words), requests)], [503] * 3
            )
        hansa_testing.wait_for(
            lambda: node.metric('requests_total{code="499"}') == 50, cache_testing.SECONDS, 'the requests are cancelled'
        )
        self.assertIn(b'none answers', node.request('GET', '/v2/').body)

        self.store.process.send_signal(signal.SIGCONT)
        hansa_testing.wait_for(
            lambda: node.request('GET', '/v2/').status == 200, cache_testing.SECONDS, 'the node serves again'
        )
        self.assert_serves(node, path, content)


class Content(Case):
    def setUp(self):
        super().setUp()
        self.start_store()

    def test_responses_equal_those_of_the_store_node(self):
        nodes, (path, content) = self.start_site(2), self.push(300_000)
        empty, _ = self.push(0)
        etag = f'"{hansa_testing.sha256(content)}"'
        ranges = ('0-', '0-9', '299990-', '-5', '5-9,200000-200009', '300000-', '9-5')
        requests = [('GET', path, {'Range': f'bytes={each}'}) for each in ranges] + [
            ('GET', path, {}),
            ('HEAD', path, {}),
            ('GET', empty, {}),
            ('GET', path, {'If-None-Match': etag}),
            ('GET', path, {'Range': 'bytes=0-9', 'If-Range': '"other"'}),
            ('GET', path, {'User-Agent': 'ollama/0.5'}),
            ('GET', path, {'Hansa-Blob': 'inline'}),
            ('GET', '/v2/app/tags/list', {}),
            ('GET', path[:-1], {}),
        ]

        def answer(server, method, target, headers):
            response = server.request(method, target, headers=headers | {'X-Request-Id': 'same'})
            return response.status, sorted(pair for pair in response.getheaders() if pair[0] != 'Date'), response.body

        answers = [[answer(node, *request) for request in requests] for node in nodes]
        self.assertEqual(self.sent(len(content)), len(content))
        for number, request in enumerate(requests):
            for of_node in answers:
                self.assertEqual(of_node[number], answer(self.store, *request), request)

    def test_a_download_continues_when_the_owner_dies(self):
        path, content = self.push(48 * cache_testing.MIB)  # More than the sockets on the way can hold.
        owner, other = self.owner_first(self.start_site(2), path, content)
        connection = other.connect()
        self.addCleanup(connection.close)
        connection.request('GET', path)
        response = connection.getresponse()
        first = response.read(cache_testing.MIB)
        owner.stop(signal.SIGKILL)
        self.assertEqual(hansa_testing.sha256(first + response.read()), hansa_testing.sha256(content))
        self.assertGreater(other.metric('peer_failures_total'), 0)
        self.assertLess(other.metric('fetched_bytes_total{source="store"}'), len(content))

    def test_wrong_bytes_from_another_cache_node_or_a_store_node_never_complete_a_response(self):
        damage = store_proxy.only(  # The reports of a chain use the same path, and their responses have no body.
            lambda request: (request.method, request.path) == ('GET', BLOB_PATH),
            mirror_testing.change_body(lambda body: body and bytes([body[0] ^ 1]) + body[1:]),
        )
        to_store = store_proxy.Proxy(f'http://127.0.0.1:{self.store.port}')
        self.addCleanup(to_store.stop)
        nodes = [self.new_node(self.create('--url', to_store.url), {'cache': {'discoverStores': False}}) for _ in 'ab']
        for node in nodes:
            node.proxy = store_proxy.Proxy(node.url)
            self.addCleanup(node.proxy.stop)
            node.config['cache']['url'] = node.url = node.proxy.url
            node.start()
        cache_testing.await_site(nodes)

        def is_right_or_fails(node, path, content, **request):
            try:
                response = node.request('GET', path, **request)
            except CUT_SHORT:
                return True
            return response.status == 503 or response.body == content

        path, content = self.push(300_000)
        with to_store.failing(damage):
            for node in nodes:
                self.assertTrue(is_right_or_fails(node, path, content[:10], headers={'Range': 'bytes=0-9'}))
                self.assertTrue(is_right_or_fails(node, path, content))
            self.assertEqual([node.files() for node in nodes], [[], []])

        def find_owner():
            self.blob = self.push(300_000)
            return cache_testing.ranked(nodes, hansa_testing.sha256(self.blob[1]))[0] is nodes[1]

        hansa_testing.wait_for(find_owner, cache_testing.SECONDS, 'a blob that the second node owns')
        with nodes[1].proxy.failing(damage):
            # A node that notices the mismatch before it has sent anything serves the right bytes instead.
            with contextlib.suppress(*CUT_SHORT):
                self.assert_serves(nodes[0], *self.blob)
            self.assert_serves(nodes[0], *self.blob)
        mismatch = re.compile(f'does not match the digest.*{nodes[1].url}.*{hansa_testing.sha256(self.blob[1])}')
        hansa_testing.wait_for(lambda: mismatch.search(nodes[0].log()), cache_testing.SECONDS, 'the mismatch is logged')

    def test_the_cache_survives_a_restart_and_serves_nothing_without_a_store_node(self):
        node, (path, content) = self.start_node(), self.push(100_000)
        self.assert_serves(node, path, content)
        self.assertEqual(node.stop(), 0)
        hansa_testing.wait_for(
            lambda: not cache_testing.listed(self.store.config_file, 'here'), cache_testing.SECONDS, 'the node has left'
        )
        self.store.stop()
        node.expect_ready = False
        node.start()
        hansa_testing.wait_for(
            lambda: '"serving"' in node.log().split('shutting down')[1], cache_testing.SECONDS, 'the node has started'
        )
        self.assertEqual([node.request('GET', each).status for each in (path, '/readyz', '/livez')], [503, 503, 200])
        self.store.start()
        node.wait_ready()
        self.assert_serves(node, path, content)
        self.assertEqual(self.sent(), 0)


class Access(Case):
    def start_with_policy(self, repositories, http=None, **options):
        self.start_store(
            {'http': {'accessControl': {'repositories': repositories} | ADMIN_POLICY} | (http or {})},
            users=USERS,
            **options,
        )

    def test_the_credential_alone_reads_nothing_and_a_grant_only_its_blob(self):
        self.start_with_policy({'app': {'defaultPolicy': ['read']}})
        node, (path, content) = self.start_node(), self.push(1000, user='admin')
        other, _ = self.push(1000, user='admin')
        self.assert_serves(node, path, content, user='ann')
        own = {'Hansa-Cache': secret_of(self.credential)}
        relayed = own | {'Hansa-Client': field(address='127.0.0.1'), 'Hansa-Blob': 'check'}
        as_admin = own | {'Hansa-Client': field(address='127.0.0.1', certificate={'cn': 'admin'})}
        for target, headers, status in (
            (path, own, 404),
            (path, relayed, 401),
            (path, as_admin, 403),
            (BLOB_PATH, own, 403),
            (path, cache_testing.basic('ann:' + own['Hansa-Cache']), 401),
        ):
            self.assertEqual(self.store.request('GET', target, headers=headers).status, status, (target, headers))

        grant = self.store.request('GET', path, headers=relayed, user='ann').headers['Hansa-Grant']
        payload, mac = grant.split('.')
        forged = field(**json.loads(base64.urlsafe_b64decode(payload + '==')) | {'digest': other.split('/')[-1]})
        self.assert_serves(self.store, BLOB_PATH, content, headers=own | {'Hansa-Grant': grant})
        read = {'Hansa-Chain': field(**{'from': 'http://10.0.0.7:5000', 'request': {'offset': 0, 'start': True}})}
        self.assert_serves(node, BLOB_PATH, content, headers=read | {'Hansa-Grant': grant})
        stranger = {'Hansa-Cache': secret_of(self.create(site='elsewhere'))}
        for server, headers in (
            (self.store, stranger | {'Hansa-Grant': grant}),
            (node, {}),
            (node, {'Hansa-Grant': f'{forged}.{mac}'}),
            (node, {'Hansa-Grant': f'{payload}.00'}),
        ):
            self.assertEqual(server.request('GET', BLOB_PATH, headers=headers).status, 403, headers)
        self.assertEqual(self.store.request('DELETE', path, user='admin').status, 202)
        self.assertEqual(node.request('GET', BLOB_PATH, headers={'Hansa-Grant': grant}).status, 403)

        self.assertEqual(node.request('GET', '/v2/_hansa/cache/heartbeat', user='ann').status, 404)
        for target in ('/../other', '/%2e%2e/other', '/v2%2f..%2f..%2fother'):
            response = node.request('GET', target, headers=own)
            self.assertEqual((response.status, b'does not forward' in response.body), (400, True), target)
        decision = self.store.request('GET', other, headers=relayed, user='ann')
        self.assertEqual((decision.status, decision.headers['Cache-Control']), (204, 'no-store'))
        for log in (node.complete_log(), self.store.complete_log()):
            self.assertNotIn(own['Hansa-Cache'].split('.')[1], log)

    def test_address_conditions_apply_to_the_client_and_to_a_node_that_is_not_trusted(self):
        def only_from(*addresses):
            condition = {'expression': f'req.client.ip in {list(addresses)}', 'message': 'not from there'}
            return {'policies': [{'users': ['ann'], 'actions': ['read'], 'conditions': [condition]}]}

        self.start_with_policy({'both': only_from('127.0.0.1', '127.0.0.2'), 'client': only_from('127.0.0.2')})
        plain, trusted = self.start_node(), self.start_node(self.create('--trust-clients', site='trusted'))
        paths = {name: self.push(1000, name, 'admin')[0] for name in ('both', 'client')}

        def status(node, name, source):
            connection = http.client.HTTPConnection('127.0.0.1', node.port, source_address=(source, 0))
            self.addCleanup(connection.close)
            lies = {'X-Forwarded-For': '127.0.0.2', 'Hansa-Client': field(address='127.0.0.2')}
            connection.request('GET', paths[name], headers=cache_testing.basic('ann:word') | lies)
            return connection.getresponse().status

        for node, expected in ((plain, [200, 403, 403, 403]), (trusted, [200, 403, 200, 403])):
            self.assertEqual(
                [status(node, *each) for each in itertools.product(paths, ('127.0.0.2', '127.0.0.3'))], expected
            )
            self.assertEqual('"clientIP":"127.0.0.3"' in self.store.complete_log(), node is trusted)

    def test_tls_is_verified_and_client_certificates_need_trust_and_the_same_authority(self):
        ours, theirs = (
            hansa_testing.Certificates(self.directory / 'ours'),
            hansa_testing.Certificates(self.directory / 'theirs'),
        )
        self.start_with_policy(
            {'app': {'policies': [{'users': ['builder'], 'actions': ['read']}]}},
            {'tls': {'cacert': str(ours.ca)}},
            tls=ours,
        )
        path, content = self.push(100_000, user='admin')
        trusted, builder = self.create('--trust-clients', site='trusted'), ours.client('/CN=builder')

        def config(client_ca):
            return {'cache': {'cacert': str(ours.ca)}, 'http': {'tls': {'cacert': str(client_ca)}}}

        nodes = self.start_site(2, trusted, config(ours.ca), tls=ours)
        for node in nodes:
            self.assert_serves(node, path, content, certificate=builder)
            self.assertEqual(node.request('GET', path).status, 401)
            self.assertEqual(node.request('GET', path, certificate=ours.client('/CN=guest')).status, 403)
        self.assertEqual(sum(node.metric('fetched_bytes_total{source="peer"}') for node in nodes), len(content))

        for credential, authority, reason in (
            (self.credential, ours, b'--trust-clients'),
            (trusted, theirs, b'cacert'),
        ):
            node = self.start_node(credential, config(authority.ca), tls=ours)
            response = node.request('GET', path, certificate=authority.client('/CN=builder'))
            self.assertEqual((response.status, reason in response.body), (403, True), response.body)

        node = self.start_node(config={'cache': {'cacert': str(theirs.ca)}}, ready=False)
        hansa_testing.wait_for(
            lambda: 'certificate is not accepted' in node.log(), cache_testing.SECONDS, 'the store node is distrusted'
        )

    def test_a_challenge_names_a_listed_host_of_a_node_but_no_forged_one(self):
        self.start_with_policy(
            {'**': {'anonymousPolicy': ['read'], 'defaultPolicy': ['read']}},
            {'externalUrl': ['https://registry.invalid', 'http://berlin.invalid']},
        )
        node = self.start_node(self.create('--url', f'http://127.0.0.1:{self.store.port}'))
        for host, url in [('berlin.invalid', 'http://berlin.invalid'), ('evil.invalid', 'https://registry.invalid')]:
            answer = node.request('GET', '/v2/', headers={'User-Agent': 'docker/27', 'Host': host})
            self.assertIn(f'realm="{url}/v2/_hansa/token"', answer.headers['WWW-Authenticate'])

    def test_sessions_tokens_and_uploads_work_through_a_node(self):
        self.start_with_policy(
            {'public': {'anonymousPolicy': ['read']}, 'app': {'defaultPolicy': hansa_testing.ALL_ACTIONS}},
            {'externalUrl': 'https://registry.invalid'},
        )
        node = self.start_node(self.create('--url', f'http://127.0.0.1:{self.store.port}'))
        challenge = node.request('GET', '/v2/', headers={'User-Agent': 'docker/27'}).headers['WWW-Authenticate']
        self.assertIn(f'realm="{node.url}/v2/_hansa/token"', challenge)
        token = json.loads(node.request('GET', '/v2/_hansa/token?scope=repository:app:pull,push', user='ann').body)
        bearer, content = {'Authorization': 'Bearer ' + token['token']}, os.urandom(200_000)
        upload = node.request('POST', '/v2/app/blobs/uploads/', headers=bearer).headers['Location']
        self.assertEqual(node.request('PATCH', upload, iter([content[:1000], content[1000:]]), bearer).status, 202)
        path = node.request('PUT', f'{upload}?digest={hansa_testing.sha256(content)}', headers=bearer).headers[
            'Location'
        ]
        self.assert_serves(node, path, content, headers=bearer)
        refused = node.request(
            'POST',
            f'/v2/public/blobs/uploads/?digest={hansa_testing.sha256(content)}',
            content,
            {'Expect': '100-continue'},
            'ann',
        )
        self.assertEqual(refused.status, 403)

        browser = {'X-ZOT-API-CLIENT': 'zot-ui', 'Origin': node.url}
        cookies = node.request('GET', '/v2/', headers=browser, user='ann').headers.get_all('Set-Cookie')
        browser['Cookie'] = '; '.join(cookie.split(';')[0] for cookie in cookies)
        self.assert_serves(node, path, content, headers=browser)
        self.assertEqual(node.request('GET', path, headers=browser).headers['Cache-Control'], 'no-store')
        self.assertEqual(node.request('POST', '/zot/auth/logout', headers=browser).status, 200)
        self.assertEqual(node.request('GET', path, headers=browser).status, 401)

    def test_a_pull_rule_also_holds_for_a_manifest_that_is_requested_as_a_blob(self):
        config = policy_testing.rules({'repositories': ['prod'], 'requireSignature': True, 'exemptUsers': ['admin']})
        config['extensions']['trust'] = {'enable': True, 'cosign': True}
        self.start_store(config, users=USERS)
        node, digest = self.start_node(), self.store.push_image('prod', 'v1', user='admin')
        for route, (user, status) in itertools.product(('manifests', 'blobs'), (('admin', 200), ('ann', 403))):
            self.assertEqual(node.request('GET', f'/v2/prod/{route}/{digest}', user=user).status, status)


class Mirrors(Case):
    def setUp(self):
        super().setUp()
        self.upstream = self.server('upstream')
        self.proxy = store_proxy.Proxy(f'http://127.0.0.1:{self.upstream.port}')
        self.addCleanup(self.proxy.stop)
        config = mirror_testing.sync_config(
            {
                'urls': [self.proxy.url],
                'onDemand': True,
                'maxRetries': 1,
                'retryDelay': '10ms',
                'content': [{'prefix': 'hub/**'}],
            }
        )
        access = {'repositories': {'hub/**': {'anonymousPolicy': ['read']}}, 'metrics': {'users': ['admin']}}
        self.start_store(config | {'http': {'accessControl': access | ADMIN_POLICY}}, users=USERS)

    def begin_download(self, node, path):
        connection = node.connect()
        self.addCleanup(connection.close)
        connection.request('GET', path)
        return connection.getresponse()

    def test_a_site_shares_a_blob_that_is_still_arriving_from_the_upstream(self):
        nodes, content, fault = self.start_site(2), os.urandom(4 * cache_testing.MIB), mirror_testing.HalfWay()
        digest = self.upstream.push_blob('hub/app', content)
        with self.proxy.failing(store_proxy.only(mirror_testing.is_download(digest), fault)):
            responses = [self.begin_download(node, f'/v2/hub/app/blobs/{digest}') for node in nodes * 2]
            fault.release.set()
            self.assertEqual([hansa_testing.sha256(response.read()) for response in responses], [digest] * 4)
        self.assertEqual(self.sent(len(content)), len(content))

    def test_an_upstream_that_claims_a_digest_does_not_unlock_the_cached_blob(self):
        node, (path, content), release = (
            self.start_node(),
            self.push(cache_testing.MIB, 'private', 'admin'),
            threading.Event(),
        )
        self.assert_serves(node, path, content, user='admin')

        def send_zeros(handler, _):
            handler.answer(200, [('Content-Length', len(content))], bytes(len(content) // 2))
            release.wait(cache_testing.SECONDS)
            handler.close_connection = True

        with self.proxy.failing(
            store_proxy.only(mirror_testing.is_download(hansa_testing.sha256(content)), send_zeros)
        ):
            response = self.begin_download(node, path.replace('private', 'hub/app'))
            self.assertEqual(response.read(1000), bytes(1000))
            release.set()
            self.assertRaises(CUT_SHORT, response.read)


class Commands(Case):
    def test_credentials_are_listed_without_their_secret_and_a_revoked_one_cannot_start(self):
        audit = self.directory / 'audit.log'
        self.start_store({'log': {'audit': str(audit)}})
        listing = hansa_testing.run(hansa_testing.BINARY, 'cache', 'list', self.store.config_file).stdout
        self.assertRegex(listing, rf'{self.credential["id"]} +here +false')
        self.assertNotIn(secret_of(self.credential), listing + audit.read_text())
        cache_testing.revoke(self.store.config_file, self.credential)
        self.assertIn('cache_credential_revoked', audit.read_text())
        self.assertNotIn('cache_nodes', cache_testing.status(self.store.config_file))
        file = self.directory / 'cache.json'
        file.write_text(
            json.dumps(
                {
                    'role': 'cache',
                    'storage': {'rootDirectory': str(self.directory / 'cache')},
                    'http': {'port': hansa_testing.free_port()},
                }
            )
        )
        for words, message in (
            (['serve', '--join', self.credential['join'], file], 'has been revoked'),
            (['serve', file], 'needs cache.join or --join'),
            (['serve', '--join', self.credential['join'], self.store.config_file], 'lacks "role": "cache"'),
            (['serve', '--join', self.credential['join'].split('#')[0], file], 'not the complete join URL'),
            (['gc', file], 'run this command on a store node'),
            (['cache', 'revoke', '--id', self.credential['id'], self.store.config_file], 'no cache credential'),
            (['cache', 'create', '--site', 'Two Words', self.store.config_file], 'the name of a site'),
        ):
            done = hansa_testing.run(hansa_testing.BINARY, *words, check=False)
            self.assertEqual((done.returncode, message in done.stderr), (1, True), done.stderr)

    def test_settings_that_a_cache_node_cannot_honour_are_errors(self):
        file = self.directory / 'cache.json'
        for config, key in (
            ({'http': {'accessControl': {}}}, 'http.accessControl'),
            ({'storage': {'gc': True}}, 'storage.gc'),
            ({'cache': {'url': 'https://a'}}, 'cache.url'),
            ({'role': 'proxy'}, 'role'),
            ({'role': 'store', 'cache': {'stopDelay': '1s'}}, 'cache'),
        ):
            file.write_text(json.dumps({'role': 'cache'} | config))
            self.assertIn(f': {key}: ', hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False).stderr)

    def test_a_reload_names_the_keys_that_wait_for_a_restart(self):
        self.start_store()
        node = self.start_node()
        hansa_testing.merge(node.config, {'storage': {'cacheSize': '123MiB'}})
        node.config_file.write_text(json.dumps(node.config))
        hansa_testing.wait_for(
            lambda: '"storage.cacheSize"' in node.log(), hansa_testing.START_SECONDS, 'the key is named'
        )

    def test_the_metrics_are_documented(self):
        self.start_store()
        node = self.start_node()
        node.request('GET', '/v2/')
        reference = (hansa_testing.ROOT / 'docs/reference/metrics.md').read_text()
        types = [
            line.split()[2:] for line in node.request('GET', '/metrics').body.decode().splitlines() if '# TYPE' in line
        ]
        self.assertEqual([name for name, kind in types if f'| `{name}` | {kind} |' not in reference], [])
        self.assertIn(['hansa_downloads', 'gauge'], types)
