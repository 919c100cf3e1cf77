"""Runs nginx and Varnish as shared caches in front of a registry. host/routes_test.py walks all routes behind them."""

import concurrent.futures
import contextlib
import http.server
import json
import os
import pathlib
import re
import tempfile
import threading

import cache_testing
import hansa_testing
import login_testing
import namespace_testing
import proxies

MIB = 1024 * 1024
PUBLIC, NEVER = 'public, max-age=3600', 'no-store'
CI = login_testing.basic('ci', 'secret')
PUBLIC_READS = {'anonymousPolicy': ['read'], 'defaultPolicy': hansa_testing.ALL_ACTIONS}
FROM_LOOPBACK = {'expression': 'req.client.ip == "127.0.0.1"', 'message': 'only from this machine'}
CONFIG = {
    'http': {
        'publicBlobLifetime': '1h',
        'accessControl': {
            'repositories': {
                'open/**': {'anonymousPolicy': hansa_testing.ALL_ACTIONS, 'defaultPolicy': hansa_testing.ALL_ACTIONS},
                'pub/**': PUBLIC_READS,
                'ruled/**': PUBLIC_READS,
                'team/**': PUBLIC_READS,
                'secret/**': {'defaultPolicy': hansa_testing.ALL_ACTIONS},
                'near/**': {
                    'policies': [{'users': ['ci'], 'actions': hansa_testing.ALL_ACTIONS, 'conditions': [FROM_LOOPBACK]}]
                },
            },
            'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS},
        },
    },
    'extensions': {
        'trust': {'enable': True, 'cosign': True},
        'policy': {'rules': [{'repositories': ['ruled/**'], 'requireSignature': True}]},
    },
}


class Case(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.shared = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        users = {'ci': 'secret', 'admin': 'word'}
        cls.registry = cls.enterClassContext(hansa_testing.Server(cls.shared / 'registry', users=users, config=CONFIG))
        cls.url = f'http://127.0.0.1:{cls.registry.port}'

    def push(self, repository, size=1000):
        """Returns the path and the content of a new blob."""
        content = os.urandom(size)
        user = 'admin' if repository.startswith('team/') else 'ci'
        return f'/v2/{repository}/blobs/{self.registry.push_blob(repository, content, user)}', content


class Headers(Case):
    def caching(self, path, headers=None, method='GET', status=200, server=None):
        response = (server or self.registry).request(method, path, None, headers)
        self.assertEqual(response.status, status, response.body)
        return response.headers['Cache-Control']

    def test_only_the_content_of_a_blob_that_every_client_may_read_is_public(self):
        path, _ = self.push('pub/app')
        for headers, status in [({}, 200), (CI, 200), ({'Range': 'bytes=1-2'}, 206), ({'If-None-Match': '*'}, 304)]:
            self.assertEqual(self.caching(path, headers, status=status), PUBLIC, headers)
        self.assertEqual(self.caching(path, method='HEAD'), NEVER)
        self.assertEqual(self.caching(path, {'Range': 'bytes=5000-'}, status=416), NEVER)
        self.assertEqual(self.caching(path.replace('/app/', '/other/'), status=404), NEVER)
        self.assertEqual(self.caching(path.replace('/app/', '//app/'), status=301), NEVER)
        for repository in ('secret/app', 'near/app'):
            self.assertEqual(self.caching(self.push(repository)[0], CI), NEVER, repository)

    def test_nothing_is_public_without_a_lifetime(self):
        server = self.server()
        self.assertEqual(self.caching(f'/v2/app/blobs/{server.push_blob("app", b"1")}', server=server), NEVER)

    def test_a_blob_that_a_pull_rule_examines_is_not_public(self):
        self.assertEqual(self.caching(self.push('ruled/app')[0]), NEVER)
        self.assertEqual(self.caching(self.push('ruled/app', 8 * MIB + 1)[0]), PUBLIC)

    def test_the_visibility_of_a_namespace_decides(self):
        admin = login_testing.basic('admin', 'word')
        for visibility, expected in [('private', NEVER), ('internal', NEVER), ('public', PUBLIC)]:
            document = {'namespaces': [{'name': 'team', 'visibility': visibility}], 'confirm': True}
            namespace_testing.ok(self.url, 'POST', '/v2/_hansa/apply', document, admin)
            self.assertEqual(self.caching(self.push('team/app')[0], admin), expected, visibility)

    def test_a_mirror_makes_a_blob_public_only_once_it_has_stored_it(self):
        content, header_was_read = os.urandom(MIB), threading.Event()

        class Upstream(http.server.BaseHTTPRequestHandler):
            def do_HEAD(self):
                self.send_response(200)
                self.send_header('Content-Length', str(len(content) if '/blobs/' in self.path else 0))
                self.end_headers()

            def do_GET(self):
                self.do_HEAD()
                if '/blobs/' in self.path:
                    self.wfile.write(content[:-1])
                    header_was_read.wait()
                    self.wfile.write(content[-1:])

        upstream = self.enterContext(http.server.ThreadingHTTPServer(('127.0.0.1', 0), Upstream))
        threading.Thread(target=upstream.serve_forever).start()
        self.addCleanup(upstream.shutdown)
        self.addCleanup(header_was_read.set)
        sync = {'registries': [{'urls': [f'http://127.0.0.1:{upstream.server_port}'], 'onDemand': True}]}
        mirror = self.server(config={'http': {'publicBlobLifetime': '1h'}, 'extensions': {'sync': sync}})
        path = f'/v2/app/blobs/{hansa_testing.sha256(content)}'
        with contextlib.closing(mirror.connect()) as connection:
            connection.request('GET', path)
            response = connection.getresponse()
            header_was_read.set()
            self.assertEqual((response.headers['Cache-Control'], response.read() == content), (NEVER, True))
        hansa_testing.wait_for(lambda: self.caching(path, server=mirror) == PUBLIC, 30, 'the mirror has the blob')


class Caches(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        kinds = (proxies.NginxCachingEverything, proxies.NginxCachingByHeaders, proxies.Varnish, proxies.NginxCache)
        cls.caches = [cls.enterClassContext(kind(cls.shared, [cls.url])) for kind in kinds]
        cls.nginx = cls.caches[-1]  # The file of the guide.

    def each_cache(self, check):
        for cache in self.caches:
            with self.subTest(type(cache).__name__):
                check(cache, type(cache).__name__.lower())

    def get(self, cache, path, headers=None, method='GET'):
        return login_testing.request(method, f'http://127.0.0.1:{cache.port}{path}', headers or {})

    def requests_for(self, path):
        lines = map(json.loads, self.registry.complete_log().splitlines())
        return sum(line.get('path') == path and line['method'] == 'GET' for line in lines)

    def oras(self, *words, check=True):
        environment = {'HOME': str(self.directory)}
        command = (hansa_testing.CLIENTS / 'oras', *words, '--plain-http')
        return hansa_testing.run(*command, cwd=self.directory, env=environment, check=check)

    def test_an_anonymous_client_gets_nothing_that_a_user_has_pulled(self):
        def check(cache, name):
            self.registry.push_image(f'secret/{name}', '1', user='ci')
            base = f'/v2/secret/{name}'
            for path in (f'{base}/manifests/1', f'{base}/tags/list', self.push(f'secret/{name}')[0]):
                self.assertEqual([self.get(cache, path, login).status for login in (CI, {})], [200, 401], path)
            self.assertEqual(
                [b'secret/' in self.get(cache, '/v2/_catalog', login).body for login in (CI, {})], [True, False]
            )

        self.each_cache(check)

    def test_a_push_is_visible_at_once_even_with_an_empty_file(self):
        def check(cache, name):
            repository = f'127.0.0.1:{cache.port}/open/{name}'
            (self.directory / 'empty').touch()
            for tags in ('1', '1,2'):
                (self.directory / 'data').write_text(tags)
                self.oras('push', f'{repository}:{tags}', 'data', 'empty')
                self.oras('pull', f'{repository}:1', '--output', name)
                self.assertEqual((self.directory / name / 'data').read_text(), tags)
                self.assertEqual(self.oras('repo', 'tags', repository).stdout.split(), tags.split(','))

        self.each_cache(check)

    def test_a_range_of_an_empty_blob_is_ignored(self):
        path, _ = self.push('pub/app', 0)
        for response in (self.registry.request('GET', path, None, {'Range': 'bytes=0-9'}), self.get(self.nginx, path)):
            self.assertEqual((response.status, response.body), (200, b''))

    def test_a_health_check_does_not_let_a_wrong_password_pass(self):
        def check(cache, _):
            self.assertEqual(self.get(cache, '/v2/', {'User-Agent': 'curl/8'}).status, 200)
            login = ('login', f'127.0.0.1:{cache.port}', '--username', 'ci', '--password')
            self.assertNotEqual(self.oras(*login, 'wrong', check=False).returncode, 0)
            self.oras(*login, 'secret')

        self.each_cache(check)

    def test_the_second_pull_of_a_public_layer_does_not_reach_the_registry(self):
        def check(cache, _):
            path, content = self.push('pub/app', MIB)
            self.assertEqual(self.get(cache, path).body, content)
            self.assertEqual(self.get(cache, path, {'Range': 'bytes=10-19'}).body, content[10:20])
            second = self.get(cache, path, {'User-Agent': 'ollama/0.24.0'})
            self.assertEqual((second.body, self.requests_for(path)), (content, 1))
            self.assertTrue(second.location.endswith(path))

        self.each_cache(check)

    def test_a_cache_node_works_behind_a_cache_that_has_the_blob(self):
        credential = cache_testing.create(self.registry.config_file, 'site')

        def check(cache, name):
            path, content = self.push('pub/app', MIB)
            self.get(cache, path)
            join = {'join': re.sub('//[^/]+', f'//127.0.0.1:{cache.port}', credential['join'], count=1)}
            with cache_testing.CacheNode(self.directory / name, join) as node:
                response = node.request('GET', path)
                self.assertEqual((response.body == content, response.headers['Cache-Control']), (True, NEVER))

        self.each_cache(check)

    def test_the_guides_file_fetches_each_slice_once_for_clients_with_a_login(self):
        path, content = self.push('pub/app', 24 * MIB)
        starts = range(0, len(content), 4 * MIB)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            rests = pool.map(lambda start: self.get(self.nginx, path, CI | {'Range': f'bytes={start}-'}).body, starts)
            self.assertTrue(all(rest == content[start:] for start, rest in zip(starts, rests)))
        self.assertEqual(self.requests_for(path), 3)

    def test_the_guides_file_passes_on_the_range_of_a_private_blob(self):
        path, content = self.push('secret/app')
        response = self.get(self.nginx, path, CI | {'Range': 'bytes=10-19'})
        self.assertEqual((response.status, response.body), (206, content[10:20]))

    def test_the_guides_file_tells_a_pusher_that_a_cached_blob_was_deleted(self):
        path, _ = self.push('pub/app')
        statuses = [self.get(self.nginx, path, CI, method).status for method in ('GET', 'DELETE', 'HEAD', 'GET')]
        self.assertEqual(statuses, [200, 202, 404, 200])
