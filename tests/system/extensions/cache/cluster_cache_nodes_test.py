"""Tests sites of cache nodes in front of three store nodes, on disks and on a bucket."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import shutil
import signal
import tempfile
import threading

import pytest

import cache_testing
import cluster_testing
import hansa_testing
import mirror_testing

ADMIN, ANN = cache_testing.basic('admin:word'), cache_testing.basic('ann:word')
REPLACEMENT_SECONDS = 5


class Administrator(cluster_testing.Node):
    def request(self, method, path, body=None, headers=None):
        return super().request(method, path, body, ADMIN | (headers or {}))


class Sites:
    """The tests for both kinds of cluster. Each has a site of its own, and leaves the cluster healthy."""

    @classmethod
    def setUpClass(cls):
        if not (hansa_testing.CLIENTS / 'crane').exists():
            hansa_testing.missing_tool('crane is not installed; run ./dev test')
        stack = cls.enterClassContext(contextlib.ExitStack())
        directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        hansa_testing.htpasswd(directory / 'htpasswd', {'admin': 'word', 'ann': 'word'})
        access = {
            'repositories': {'team/**': {'policies': [{'users': ['ann'], 'actions': ['read']}]}},
            'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS},
            'metrics': {'users': ['admin']},
        }
        auth = {'htpasswd': {'path': str(directory / 'htpasswd')}, 'apikey': True}
        cls.stores = mirror_testing.Deployment(
            stack, directory / 'stores', cls.kind, {'http': {'auth': auth, 'accessControl': access}}
        )
        cls.config_file = cls.stores.config_files[1]

    def setUp(self):
        super().setUp()
        self.numbers, self.site = itertools.count(), os.urandom(4).hex()
        self.credential = self.create(self.site)
        self.admin = Administrator(self.stores.urls[1], cache_testing.SECONDS)
        self.addCleanup(self.admin.close)

    def create(self, site, *options):
        """Returns a credential that ends with the test, so that a site whose nodes were killed is no problem later."""
        credential = cache_testing.create(self.config_file, site, *options)
        self.addCleanup(cache_testing.revoke, self.config_file, credential, check=False)
        return credential

    def start_node(self, credential=None):
        node = cache_testing.CacheNode(self.directory / f'cache{next(self.numbers)}', credential or self.credential)
        self.addCleanup(node.stop)
        node.start()
        return node

    def start_site(self, count):
        nodes = [self.start_node() for _ in range(count)]
        cache_testing.await_site(nodes)
        return nodes

    def crane(self, node, *words, login=ANN):
        with tempfile.TemporaryDirectory(dir=self.directory) as home:
            auth = {'auth': login['Authorization'].removeprefix('Basic ')}
            pathlib.Path(home, 'config.json').write_text(json.dumps({'auths': {node.name: auth}}))
            hansa_testing.run(
                hansa_testing.CLIENTS / 'crane',
                '--insecure',
                *words,
                cwd=home,
                env=os.environ | {'DOCKER_CONFIG': home},
            )

    def pull_with_crane(self, node, image):
        self.crane(node, 'pull', '--format', 'oci', f'{node.name}/{image}', 'layout')

    def pull_without_retries(self, node, image):
        repository, tag = image.split(':')
        manifest = node.request('GET', f'/v2/{repository}/manifests/{tag}', headers=ANN)
        self.assertEqual(manifest.status, 200, manifest.body)
        for layer in json.loads(manifest.body)['layers']:
            blob = node.request('GET', f'/v2/{repository}/blobs/{layer["digest"]}', headers=ANN)
            self.assertEqual((blob.status, hansa_testing.sha256(blob.body)), (200, layer['digest']))

    def sent_by_stores(self, at_least=0):
        return cache_testing.await_sent(
            lambda: [mirror_testing.get(url, '/metrics', ADMIN) for url in self.stores.urls], at_least
        )

    def test_a_cold_image_leaves_the_store_nodes_once_for_each_site(self):
        nodes = self.start_site(5)
        for config_file in self.stores.config_files:
            hansa_testing.wait_for(
                lambda: cache_testing.listed(config_file, self.site) == {node.url for node in nodes},
                cache_testing.SECONDS,
                'every store node lists the site',
            )
        self.assertRegex(
            hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', self.config_file, check=False).stdout,
            rf'{nodes[0].url} +{self.site} .* of 10.0 GiB .* {self.credential["id"]}',
        )
        layout = self.directory / 'layout'
        manifest = hansa_testing.make_layout(layout, seed=self.site, layers=8, files=1, file_size=cache_testing.MIB)
        self.crane(nodes[0], 'push', layout, f'{nodes[0].name}/team/cold:v1', login=ADMIN)
        blobs = [file for file in (layout / 'blobs/sha256').iterdir() if not manifest.endswith(file.name)]
        size, before = sum(file.stat().st_size for file in blobs), self.sent_by_stores()

        mirror_testing.together(lambda node: self.pull_with_crane(node, 'team/cold:v1'), nodes * 2)
        self.assertLessEqual(self.sent_by_stores(before + size) - before, 1.1 * size)
        self.assertTrue(all(node.has(file.name) for node in nodes for file in blobs))

        elsewhere = self.start_node(self.create('elsewhere'))
        self.pull_with_crane(elsewhere, 'team/cold:v1')
        self.assertEqual(elsewhere.metric('fetched_bytes_total{source="store"}'), size)

    @pytest.mark.nightly
    def test_pulls_need_at_most_one_retry_while_a_node_is_replaced_every_five_seconds(self):
        images = [f'team/churn:v{number}' for number in range(4)]
        for number in range(len(images)):
            self.admin.push_image('team/churn', f'v{number}', seed=100 + number, layers=4, layer_size=200_000)
        nodes, done = self.start_site(5), threading.Event()

        def keep_pulling(pull):
            for count in itertools.count():
                image, current = images[count % len(images)], nodes
                try:
                    pull(current[count % len(current)], image)
                except OSError, http.client.HTTPException, AssertionError:
                    pull(nodes[-1], image)  # The newest node, as a load balancer would choose a live one.
                if done.wait(0.3):
                    return

        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = [pool.submit(keep_pulling, pull) for pull in (self.pull_with_crane, self.pull_without_retries)]
            try:
                for _ in range(12 if hansa_testing.FULL else 3):
                    nodes[0].stop(signal.SIGKILL)
                    nodes = nodes[1:] + [self.start_node()]
                    concurrent.futures.wait(clients, REPLACEMENT_SECONDS, concurrent.futures.FIRST_EXCEPTION)
            finally:
                done.set()
        for client in clients:
            client.result()
        self.assertGreater(sum(node.metric('reads_total{result="peer"}') for node in nodes), 0)
        cache_testing.await_site(nodes)

    @pytest.mark.nightly
    def test_every_member_reports_a_site_that_falls_silent(self):
        def await_health(expected):
            def agree():
                return {cache_testing.status(file)['health'] for file in self.stores.config_files} == {expected}

            hansa_testing.wait_for(agree, 2 * cache_testing.SECONDS, f'all members say {expected}')

        await_health('healthy')
        self.start_node().stop(signal.SIGKILL)
        await_health('degraded')
        self.assertIn(f'affected: {self.site}', str(cache_testing.status(self.config_file)))
        self.start_node()
        await_health('healthy')

    def test_further_nodes_come_and_go_without_a_write_to_the_metadata(self):
        self.start_node()

        def writes_nothing():
            before = self.writes()
            node = self.start_node()
            self.assertEqual(node.stop(), 0)
            return self.writes() == before

        # The cluster has background writes of its own, so one quiet attempt is the proof.
        hansa_testing.wait_for(
            writes_nothing, cache_testing.SECONDS, 'a node joins and leaves while nothing is written'
        )

    def test_a_cached_blob_is_refused_as_soon_as_a_store_node_would_refuse_it(self):
        nodes, content = self.start_site(2), os.urandom(100_000)
        digest = self.admin.push_blob('team/a', content)
        for repository in ('team/b', 'private'):
            self.admin.push_blob(repository, content)
        self.admin.push_blob('team/other', b'something else')
        key = json.loads(self.admin.expect(201, 'POST', '/zot/auth/apikey', '{}', ANN).body)
        with_key = cache_testing.basic(f'ann:{key["apiKey"]}')

        def expect(status, repository, headers, query=''):
            for node, method in itertools.product(nodes, ('GET', 'HEAD')):
                response = node.request(method, f'/v2/{repository}/blobs/{digest}{query}', headers=headers)
                self.assertEqual(response.status, status if method == 'GET' or not query else 401, response.body)
                self.assertEqual(response.body == content, (status, method) == (200, 'GET'))

        expect(200, 'team/a', with_key)
        self.assertTrue(any(node.has(digest) for node in nodes))
        expect(401, 'team/a', {})
        expect(403, 'team/a', {}, '?ticket=ffffffff.00')
        expect(403, 'private', ANN)
        expect(404, 'team/other', ANN)
        self.admin.expect(200, 'DELETE', f'/zot/auth/apikey?id={key["uuid"]}', None, ANN)
        expect(401, 'team/a', with_key)
        self.admin.expect(202, 'DELETE', f'/v2/team/a/blobs/{digest}')
        expect(404, 'team/a', ANN)
        expect(200, 'team/b', ANN)
        cache_testing.revoke(self.config_file, self.credential)
        expect(503, 'team/b', ANN)
        hansa_testing.wait_for(
            lambda: all(node.request('GET', '/readyz').status == 503 for node in nodes),
            cache_testing.SECONDS,
            'the nodes are not ready',
        )

    def test_a_node_fails_over_to_store_nodes_that_its_join_url_does_not_name(self):
        self.admin.push_image('team/failover', 'v1')
        node = self.start_node(self.create(self.site, '--url', self.stores.urls[0]))
        hansa_testing.wait_for(
            lambda: node.metric('store_nodes') == 3, cache_testing.SECONDS, 'the node has found all store nodes'
        )
        cluster = self.stores.cluster
        for store in cluster.nodes:  # The node prefers one of them.
            cluster.kill(store.id)
            try:
                self.pull_without_retries(node, 'team/failover:v1')
            finally:
                cluster.start(store.id)
            hansa_testing.wait_for(
                lambda: node.metric('store_nodes') == 3, cache_testing.SECONDS, 'the node uses all store nodes again'
            )
        hansa_testing.wait_for(
            lambda: cache_testing.status(self.config_file)['health'] == 'healthy',
            cache_testing.SECONDS,
            'the cluster is healthy',
        )


@pytest.mark.slow
class OnDisks(Sites, hansa_testing.TestCase):
    kind = 'disks'

    def writes(self):
        return self.stores.cluster.etcd_revision()


@pytest.mark.slow
@pytest.mark.nightly
class OnABucket(Sites, hansa_testing.TestCase):
    kind = 'bucket'

    def writes(self):
        return [cache_testing.status(config_file)['revision'] for config_file in self.stores.config_files]
