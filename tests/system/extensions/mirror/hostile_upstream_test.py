"""Tests that an upstream does not obtain a private layer by naming its digest, although nodes exchange that layer."""

import contextlib
import http.client
import os
import threading

import cache_testing
import cluster_testing
import hansa_testing
import mirror_testing
import store_proxy

ADMIN = cache_testing.basic('admin:word')
SIZE, SAMPLE = 2 * cache_testing.MIB, 64
RANGES = (None, 'bytes=0-', f'bytes={SIZE // 4}-', f'bytes={SIZE * 3 // 4}-', f'bytes=0-{SAMPLE}')


def received(url, path, wanted, headers=None):
    """Returns the bytes of a response as far as they arrive."""
    connection = http.client.HTTPConnection(mirror_testing.host_of(url), timeout=mirror_testing.SECONDS)
    with contextlib.closing(connection):
        connection.request('GET', path, headers=(headers or {}) | ({'Range': wanted} if wanted else {}))
        response, body = connection.getresponse(), b''
        with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
            while piece := response.read1():
                body += piece
        return body


class HostileUpstream:
    """The rule for `team` has an honest upstream and private content. Anonymous clients may read `hub`."""

    def setUp(self):
        super().setUp()
        self.upstream = self.server('upstream')
        self.honest, self.hostile = (store_proxy.Proxy(f'http://127.0.0.1:{self.upstream.port}') for _ in range(2))
        self.addCleanup(self.honest.stop)
        self.addCleanup(self.hostile.stop)
        hansa_testing.htpasswd(self.directory / 'htpasswd', {'admin': 'word'})
        rules = [
            {'urls': [proxy.url], 'onDemand': True, 'maxRetries': 0, 'content': [{'prefix': f'{prefix}/**'}]}
            for proxy, prefix in ((self.honest, 'team'), (self.hostile, 'hub'))
        ]
        access = {
            'repositories': {'hub/**': {'anonymousPolicy': ['read']}},
            'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS},
        }
        config = mirror_testing.sync_config(*rules) | {
            'http': {'auth': {'htpasswd': {'path': str(self.directory / 'htpasswd')}}, 'accessControl': access}
        }
        if self.kind != 'single':
            config['cluster'] = {'route': 'proxy'}
        stack = self.enterContext(contextlib.ExitStack())
        stores = mirror_testing.Deployment(stack, self.directory / 'stores', self.kind, config)
        credential = cache_testing.create(stores.config_files[0], 'site')
        nodes = [self.enterContext(cache_testing.CacheNode(self.directory / name, credential)) for name in 'abc']
        cache_testing.await_site(nodes)
        self.urls = [*stores.urls, *(node.url for node in nodes)]

    def attack(self, digest, secret):
        """Asks every node for the digest in `hub`, whose upstream confirms it and sends zeros."""

        def claim(handler, request):
            start = int(handler.headers.get('Range', 'bytes=0-').removeprefix('bytes=').split('-')[0])
            fields = [('Content-Length', SIZE - start), ('Docker-Content-Digest', digest)]
            fields += [('Content-Range', f'bytes {start}-{SIZE - 1}/{SIZE}')] if start else []
            handler.answer(206 if start else 200, fields, bytes(SIZE - start) if request.method == 'GET' else b'')

        requests = [(url, f'/v2/hub/app/blobs/{digest}', wanted) for url in self.urls for wanted in RANGES]
        with self.hostile.failing(store_proxy.only(lambda request: digest in request.path, claim)):
            bodies = mirror_testing.together(lambda request: received(*request), requests)
        self.assertTrue(any(bytes(SAMPLE) in body for body in bodies), 'no node has asked the hostile upstream')
        for request, body in zip(requests, bodies):
            self.assertLess(len(body), SIZE, request)
            samples = (secret[at : at + SAMPLE] for at in range(0, SIZE, SIZE // 32))
            self.assertFalse(any(sample in body for sample in samples), request)

    def test_the_layer_stays_private_while_it_arrives_and_afterwards(self):
        secret, half = os.urandom(SIZE), mirror_testing.HalfWay()
        digest = self.upstream.push_blob('team/app', secret)
        bodies = []

        def pull_privately():
            path = f'/v2/team/app/blobs/{digest}'
            bodies.extend(mirror_testing.together(lambda url: received(url, path, None, ADMIN), self.urls))

        with self.honest.failing(store_proxy.only(mirror_testing.is_download(digest), half)):
            pulls = threading.Thread(target=pull_privately)
            pulls.start()
            try:
                self.assertTrue(half.reached.wait(mirror_testing.SECONDS))
                self.attack(digest, secret)
            finally:
                half.release.set()
                pulls.join()
        self.assertEqual([hansa_testing.sha256(body) for body in bodies], [digest] * len(self.urls))
        self.attack(digest, secret)


class OnOneNode(HostileUpstream, hansa_testing.TestCase):
    kind = 'single'


class OnDisks(HostileUpstream, cluster_testing.TestCase):
    kind = 'disks'


class WithTwoReplicas(HostileUpstream, cluster_testing.TestCase):
    kind = 'shares'


class OnABucket(HostileUpstream, hansa_testing.TestCase):
    kind = 'bucket'
