"""Tests that a layer costs no more when containerd pulls it in parallel pieces (`concurrent_layer_fetch_buffer`).

containerd asks for each piece with `Range: bytes=OFFSET-`, and closes the connection when it has the piece.
"""

import collections
import contextlib

import pytest

import bucket_testing
import cache_testing
import cluster_testing
import fleet
import hansa_testing
import mirror_testing
import replica_testing
import rollout_testing
import small_disks

pytestmark = pytest.mark.release_only
MIB = 1024 * 1024
SIZE, PIECE_SIZE = 64 * MIB, 2 * MIB
IMAGE = fleet.Image('fleet/model', (SIZE,))
MAX_COST = 1.1  # multiple of the layer


class PiecesCase(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        fleet.require()

    def start_origin(self, config=None):
        """Returns a registry that has the image."""
        origin = self.server('origin', config=cache_testing.METRICS | (config or {}))
        fleet.push([IMAGE], lambda: bucket_testing.client(origin))
        return origin

    def pull(self, host, piece_size=PIECE_SIZE):
        self.assertEqual(fleet.errors(fleet.pull([fleet.Group(1, [IMAGE], piece_size=piece_size)], [host])), {})

    def assert_one_copy(self, sent):
        self.assertLessEqual(sent / SIZE, MAX_COST)


class TwoReplicas(PiecesCase, cluster_testing.TestCase):
    def pull_through_each_member(self, route):
        """Pulls once through each of four members. Returns their metrics, summed."""
        settings = {'cluster': {'replicas': 2, 'route': route}}
        cluster = replica_testing.ReplicaCluster(self.directory / 'cluster', [{}] * 4, settings)
        self.addCleanup(cluster.stop)
        cluster.begin()
        cluster.settled(replicas=2)
        cluster.wait_replicas(fleet.push([IMAGE], lambda: cluster_testing.Node(cluster.urls[0], 60)), 2)
        for node in cluster.nodes:
            self.pull(node.name)
        clients = [self.enterContext(contextlib.closing(client)) for client in cluster.clients()]
        return sum((collections.Counter(client.metrics()) for client in clients), collections.Counter())

    def test_a_redirected_pull_makes_no_extra_copy(self):
        # A member may copy the image's manifest and configuration.
        self.assertLess(self.pull_through_each_member('redirect')['hansa_extra_copy_bytes'], PIECE_SIZE)

    def test_a_member_that_does_not_redirect_reads_the_layer_once(self):
        members_without_replica = 2
        read = self.pull_through_each_member('proxy')['hansa_remote_read_bytes_total']
        self.assert_one_copy(read / members_without_replica)


class Mirror(PiecesCase):
    def test_a_layer_that_exceeds_the_disk_is_downloaded_once(self):
        upstream = self.start_origin()
        disk = small_disks.tmpfs(self, self.directory / 'disk', SIZE // MIB * 3 // 4)
        config = mirror_testing.sync_config({'urls': [f'http://127.0.0.1:{upstream.port}'], 'onDemand': True})
        self.pull(self.server(root=disk / 'root', config=config).name)
        self.assert_one_copy(cache_testing.sample(upstream.request('GET', '/metrics'), 'hansa_blob_sent_bytes_total'))


class CacheNodes(PiecesCase):
    def setUp(self):
        super().setUp()
        # With a limited link, the first pieces arrive long before the download ends.
        self.store = self.start_origin(rollout_testing.pacing(200))
        credential = cache_testing.create(self.store.config_file, 'site')
        nodes = [self.enterContext(cache_testing.CacheNode(self.directory / name, credential)) for name in 'abc']
        cache_testing.await_site(nodes)
        self.owner, *self.others = cache_testing.ranked(nodes, hansa_testing.sha256(IMAGE.contents()[0]))

    def assert_store_sent_one_copy(self):
        self.assert_one_copy(cache_testing.sent_by_store(self.store.request('GET', '/metrics')))

    def test_a_layer_of_the_site_is_not_fetched_again(self):
        self.pull(self.owner.name, piece_size=0)
        for node in self.others:
            self.pull(node.name)
        self.assert_store_sent_one_copy()

    def test_a_cold_layer_is_fetched_once_through_its_owner(self):
        self.pull(self.owner.name)
        self.assert_store_sent_one_copy()

    def test_a_cold_layer_is_fetched_once_through_another_node(self):
        self.pull(self.others[0].name)
        self.assert_store_sent_one_copy()


class Bucket(PiecesCase, bucket_testing.TestCase):
    def test_a_layer_that_exceeds_the_cache_is_read_once(self):
        self.start_origin(self.store.config()).stop()
        proxy = self.proxy()
        self.pull(self.server(config=self.store.config(proxy.url, cacheSize=f'{SIZE // MIB // 2}MiB')).name)
        self.assert_one_copy(proxy.bytes_sent())
