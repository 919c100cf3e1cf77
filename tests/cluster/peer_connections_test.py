"""Counts the connections that a steady load opens between members. Each of them costs a TLS handshake."""
import contextlib
import itertools

import pytest

import cluster_testing as ct
import hansa_testing as ht
from replica_testing import ReplicaCluster

IMAGES = 1000 if ht.FULL else 60
BASE_LAYERS = 8


@pytest.mark.nightly
class PeerConnections(ct.TestCase):
    def test_pushes_and_cold_pulls_on_six_members_reuse_their_connections(self):
        cluster = self.cluster(kind=ReplicaCluster, own=[{'replicas': 3}] * 6)
        cluster.wait_healthy(3)
        clients = [self.enterContext(contextlib.closing(client)) for client in cluster.clients(60.0)]
        base = [clients[0].push_blob('app', bytes([number]) * 4096) for number in range(BASE_LAYERS)]

        def push_and_pull(numbers):
            for number, (pusher, puller) in zip(numbers, itertools.cycle(itertools.permutations(clients, 2))):
                for digest in base:
                    pusher.expect(200, 'HEAD', f'/v2/app/blobs/{digest}')
                manifest, blobs = pusher.push_image('app', f'v{number}')
                self.assertEqual(puller.tag('app', f'v{number}')[0], manifest)
                for digest in blobs:
                    puller.blob('app', digest)
            return cluster.total('hansa_peer_connections_total')
        warm = push_and_pull(range(IMAGES))
        opened = push_and_pull(range(IMAGES, 2 * IMAGES)) - warm
        print(f'{IMAGES} pushes and pulls opened {opened} connections')
        # A pool still grows when more calls to one peer overlap than ever before. Without reuse, an image opens four.
        self.assertLess(opened, IMAGES)
