"""Checks redirects, sub-paths, garbage collection, scrubs, etcd and the other providers on a bucket."""

import os
import shutil
import subprocess
import unittest.mock

import pytest

import bucket_testing
import cluster_testing
import hansa_testing
import real_clients
import store_servers

FAST_GC = {'gc': True, 'gcDelay': '4s', 'gcInterval': '1s'}


class Redirects(bucket_testing.TestCase):
    def test_real_clients_download_large_blobs_from_the_bucket(self):
        real_clients.require()
        proxy = self.proxy()
        # Clients refuse redirects to numeric loopback addresses.
        server = self.server(
            config=self.store.config(proxy.url.replace('127.0.0.1', 'localhost'), redirectBlobURL=True)
        )
        image = f'{server.name}/app:v1'
        with real_clients.Clients(self.directory) as clients:
            self.assertIsNone(clients.push('skopeo', image, layers=1, files=2, file_size=bucket_testing.MIB))
            for name in real_clients.NAMES:
                with self.subTest(name):
                    requests = proxy.record(lambda: self.assertIsNone(clients.pull(name, image)))
                    self.assertTrue(any('/objects/' in request.path for request in requests), requests)
        node = bucket_testing.client(server)
        large, small = node.push_blob('app', os.urandom(2 * bucket_testing.MIB)), node.push_blob('app', b'small')
        self.assertNotIn(
            store_servers.SECRET_KEY, node.expect(307, 'GET', f'/v2/app/blobs/{large}').headers['Location']
        )
        node.expect(200, 'HEAD', f'/v2/app/blobs/{large}')
        node.blob('app', small)
        # The web UI may not follow a redirect to another host, and it reads manifests as blobs.
        manifest = server.push_image('app', 'for-the-ui')
        for digest in (large, manifest):
            node.expect(200, 'GET', f'/v2/app/blobs/{digest}', None, {'X-ZOT-API-CLIENT': 'zot-ui'})

    def test_redirects_go_to_the_redirect_endpoint_with_a_valid_signature(self):
        front = self.proxy().url.replace('127.0.0.1', 'localhost')
        config = self.store.config(redirectBlobURL=True)
        config['storage']['storageDriver']['redirectendpoint'] = front
        node, blob = bucket_testing.client(self.server(config=config)), os.urandom(2 * bucket_testing.MIB)
        location = node.expect(307, 'GET', f'/v2/app/blobs/{node.push_blob("app", blob)}').headers['Location']
        self.assertTrue(location.startswith(front + '/'), location)
        self.assertEqual(cluster_testing.Node(front).expect(200, 'GET', location.removeprefix(front)).body, blob)


@pytest.mark.slow
class SubPaths(bucket_testing.TestCase):
    def test_each_store_has_its_own_content_and_garbage_collection(self):
        team, kept = bucket_testing.Store(), bucket_testing.Store()
        sub_paths = {'/team': {'storageDriver': team.driver()}, '/kept': {'storageDriver': kept.driver()}}
        server = self.server(config=self.store.config(subPaths=sub_paths))
        node = bucket_testing.client(server)
        stores = {'other/app': self.store, 'team/app': team, 'kept/app': kept}
        unreferenced = node.push_blob('kept/app', os.urandom(7000))
        images = {name: node.push_image(name, 'v1', layers=1, layer_size=5000 + n) for n, name in enumerate(stores)}
        for number, store in enumerate(stores.values()):
            self.assertEqual([n for n in range(3) if store.keys_of_size(5000 + n)], [number])
        node.expect(202, 'POST', f'/v2/team/app/blobs/uploads/?mount={images["other/app"][1][1]}&from=other/app')

        node.push_blob('other/app', os.urandom(7001))
        node.push_blob('team/app', os.urandom(7002))
        # The short delay applies only now, because a slow push would lose its blobs to it.
        server.stop()
        hansa_testing.merge(server.config['storage'], {**FAST_GC, 'subPaths': {'/team': FAST_GC}})
        server.start()
        node = bucket_testing.client(server)
        self.assertTrue(
            cluster_testing.tool.wait_until(
                lambda: not self.store.keys_of_size(7001) and not team.keys_of_size(7002), 180, 0.5
            ),
            'unreferenced objects are deleted',
        )
        node.blob('kept/app', unreferenced)
        self.assertEqual([len(store.own('objects')) for store in stores.values()], [3, 3, 4])
        for name, image in images.items():
            bucket_testing.pull(node, name, 'v1', image)


class SecuredNodes(bucket_testing.TestCase):
    def test_upload_is_forwarded_through_a_client_port_with_tls_and_passwords(self):
        """The TLS settings are those of zot's example. A node with another secret is refused."""
        tls, secret = hansa_testing.Certificates(self.directory / 'tls'), self.directory / 'secret'
        secret.write_text(os.urandom(32).hex())
        config = self.store.config()
        config['cluster'] |= {'secretFile': str(secret), 'tls': {'cacert': str(tls.ca)}}
        one, two = (self.server(name, tls=tls, users={'ann': 'word'}, config=config) for name in ('one', 'two'))
        blob = os.urandom(1000)
        path = bucket_testing.path_of(one.request('POST', '/v2/app/blobs/uploads/', user='ann'))
        self.assertEqual(two.request('PATCH', path, blob, hansa_testing.OCTETS).status, 401)
        response = two.request('PUT', f'{path}?digest={hansa_testing.sha256(blob)}', blob, hansa_testing.OCTETS, 'ann')
        self.assertEqual(response.status, 201, response.body)
        self.assertEqual(two.request('GET', f'/v2/app/blobs/{hansa_testing.sha256(blob)}', user='ann').body, blob)
        secret.write_text(os.urandom(32).hex())
        config['cluster'].pop('tls')
        self.assertIn('cluster.secretFile', self.refused_start(config))


class Damage(bucket_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.node = self.server(config=self.store.config() | {'extensions': {'metrics': {'enable': True}}})
        self.layers = [os.urandom(200_000), os.urandom(200_001)]
        for blob in [b'{}', *self.layers]:
            self.node.push_blob('app', blob)
        self.node.push_manifest('app', 'v1', cluster_testing.manifest_of(b'{}', self.layers))

    def damage(self):
        """Replaces the first layer in the bucket, removes the second, and empties the cache."""
        self.node.stop()
        shutil.rmtree(self.node.root)
        self.store.put(*self.store.keys_of_size(200_000), os.urandom(200_000))
        self.store.delete(*self.store.keys_of_size(200_001))
        self.node.start()

    def push_again(self):
        for layer in self.layers:
            hansa_testing.wait_for(
                lambda: self.node.request('HEAD', f'/v2/app/blobs/{hansa_testing.sha256(layer)}').status == 404,
                60,
                'a pusher is asked for the blob',
            )
            bucket_testing.client(self.node).blob('app', self.node.push_blob('app', layer))

    def test_a_push_replaces_deleted_objects_that_no_pull_has_missed_yet(self):
        manifest = self.node.request('GET', '/v2/app/manifests/v1').body
        self.node.stop()
        shutil.rmtree(self.node.root)
        for size in (200_000, 200_001, len(manifest)):
            self.store.delete(*self.store.keys_of_size(size))
        self.node.start()
        asked, unasked = self.layers
        self.assertEqual(self.node.request('HEAD', f'/v2/app/blobs/{hansa_testing.sha256(asked)}').status, 404)
        self.node.push_blob('app', asked)
        self.node.push_blob('app', unasked)
        digest = bucket_testing.client(self.node).push_manifest('app', 'v1', manifest)
        self.check_without_cache(digest)

    def check_without_cache(self, digest):
        self.node.stop()
        shutil.rmtree(self.node.root)
        self.node.start()
        bucket_testing.pull(
            bucket_testing.client(self.node), 'app', 'v1', (digest, map(hansa_testing.sha256, self.layers))
        )
        self.node.await_problem(None)

    def test_scrub_stores_again_what_the_cache_has(self):
        client = bucket_testing.client(self.node)
        for layer in self.layers:
            client.blob('app', hansa_testing.sha256(layer))
        self.store.put(*self.store.keys_of_size(200_000), os.urandom(200_000))
        self.store.delete(*self.store.keys_of_size(200_001))
        bucket_testing.hansa(self.node, 'scrub')
        self.check_without_cache(client.tag('app', 'v1')[0])

    def test_scrub_reports_damaged_objects_and_a_push_repairs_them(self):
        bucket_testing.hansa(self.node, 'scrub')
        self.damage()
        done = bucket_testing.hansa(self.node, 'scrub', check=False)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        for layer in self.layers:
            self.assertIn(hansa_testing.sha256(layer), done.stdout + done.stderr)
        self.push_again()
        bucket_testing.hansa(self.node, 'scrub')

    def test_pull_of_a_damaged_object_fails_and_a_push_repairs_it(self):
        self.damage()
        for layer in self.layers:
            try:
                self.assertNotEqual(
                    self.node.request('GET', f'/v2/app/blobs/{hansa_testing.sha256(layer)}').status, 200
                )
            except cluster_testing.NO_ANSWER:
                pass  # The node closed the connection before the last byte.
        self.node.await_problem('2 objects of the bucket are missing or damaged')
        self.assertEqual(bucket_testing.client(self.node).metrics()['hansa_missing_blobs'], 2)
        self.push_again()
        self.node.await_problem(None)


@pytest.mark.slow
class Providers(bucket_testing.TestCase):
    def check_two_nodes(self, config):
        """Pushes a small image and a blob of several parts to one node, and pulls them from the other."""
        cluster = self.cluster(config, nodes=2)
        one, two = cluster.clients(120.0)
        image = one.push_image('app', 'v1')
        large = os.urandom(11 * bucket_testing.MIB)
        path = bucket_testing.path_of(
            one.expect(202, 'PATCH', bucket_testing.begin_upload(one, 'app'), large, hansa_testing.OCTETS)
        )
        bucket_testing.finish_upload(two, path, hansa_testing.sha256(large))
        bucket_testing.pull(two, 'app', 'v1', image)
        part = two.expect(
            206, 'GET', f'/v2/app/blobs/{hansa_testing.sha256(large)}', None, {'Range': 'bytes=9000000-9000099'}
        )
        self.assertEqual(part.body, large[9_000_000:9_000_100])
        two.blob('app', hansa_testing.sha256(large))
        return cluster, image

    def test_gcs(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, STORAGE_EMULATOR_HOST=bucket_testing.server_url('gcs')))
        self.check_two_nodes(
            {
                'storage': {
                    'storageDriver': {
                        'name': 'gcs',
                        'bucket': store_servers.BUCKET,
                        'rootdirectory': bucket_testing.new_directory(),
                    }
                }
            }
        )

    def test_azure(self):
        self.check_two_nodes(
            {
                'storage': {
                    'storageDriver': {
                        'name': 'azure',
                        'container': store_servers.BUCKET,
                        'rootdirectory': bucket_testing.new_directory(),
                        'accountname': store_servers.AZURE_ACCOUNT,
                        'accountkey': store_servers.AZURE_KEY,
                        'serviceurl': f'{bucket_testing.server_url("azure")}/{store_servers.AZURE_ACCOUNT}',
                        'credentials': {'type': 'shared_key'},
                    }
                }
            }
        )

    def test_s3_with_a_redis_that_is_away(self):
        self.check_two_nodes(
            self.store.config(cacheDriver={'name': 'redis', 'url': f'redis://127.0.0.1:{hansa_testing.free_port()}'})
        )

    def test_s3_with_etcd(self):
        cluster_testing.TestCase.setUpClass()
        url, peer = (f'http://127.0.0.1:{port}' for port in cluster_testing.tool.free_ports(2))
        etcd = subprocess.Popen(
            [
                cluster_testing.tool.binaries()[1],
                f'--data-dir={self.directory}/etcd',
                f'--listen-client-urls={url}',
                f'--advertise-client-urls={url}',
                f'--listen-peer-urls={peer}',
            ],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        self.addCleanup(etcd.wait)
        self.addCleanup(etcd.kill)
        hansa_testing.wait_for(lambda: cluster_testing.tool.get(f'{url}/health')[0] == 200, 60, 'etcd is healthy')
        cluster, image = self.check_two_nodes(
            self.store.config() | {'cluster': {'metadata': {'etcd': {'endpoints': [url]}}}}
        )
        self.assertEqual(self.store.own('log'), {})
        # An empty etcd must not make the content look unreferenced.
        other = {'cluster': {'metadata': {'etcd': {'endpoints': [url], 'prefix': 'other/'}}}}
        self.assertIn('etcd', self.refused_start(self.store.config() | other))

        # A node cannot register with a full etcd, but it starts and serves pulls.
        cluster_testing.Node(url).expect(
            200, 'POST', '/v3/maintenance/alarm', '{"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}'
        )
        for node in cluster.nodes:
            cluster.kill(node.number)
        client = cluster_testing.Node(cluster.start(1).url, 120.0)
        bucket_testing.pull(client, 'app', 'v1', image)
        hansa_testing.run('etcdctl', f'--endpoints={url}', 'alarm', 'disarm')
        cluster.wait(lambda: client.push_image('app', 'v2'), 60, 'a push succeeds', 0.5)
