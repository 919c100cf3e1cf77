"""Tests TestCluster.settled(), on which other tests rely."""

import pytest

import cluster_testing
import replica_testing
import settling


class Settled(cluster_testing.TestCase):
    def test_it_waits_for_a_member_and_for_its_replicas_and_view(self):
        cluster = self.cluster(kind=cluster_testing.DisposableCluster)
        absent, client = cluster.nodes[2], cluster_testing.Node(cluster.urls[0], 60.0)
        cluster.kill(absent.number)
        blobs = replica_testing.random_blobs(1, 20, 300_000)
        digests = set()
        for blob in blobs:
            cluster.wait(lambda blob=blob: digests.add(client.push_blob('app', blob)) is None, 60, 'a push')
        with pytest.raises(AssertionError, match='the members are'):
            cluster.settled(nodes=cluster.nodes[:2], seconds=0)
        revision = cluster_testing.status_of(cluster.nodes[0])['revision']
        cluster.start(absent.number, wait=False)
        cluster.settled(seconds=60)
        self.assertEqual(digests - replica_testing.stored(absent), set())
        self.assertGreaterEqual(cluster_testing.status_of(absent)['revision'], revision)
        self.assertGreater(settling.goal_of(absent, cluster_testing.status_of(absent)).watermark, len(blobs))
