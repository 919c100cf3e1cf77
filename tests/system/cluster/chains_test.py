"""Tests that each node sends a large layer about once when all machines pull it through their own nodes.

`./dev bench rollout chains` has the times.
"""

import pytest

import chain_testing
import cluster_testing
import hansa_testing
import isolation
import rollout_testing
import store_servers

pytestmark = [pytest.mark.slow, pytest.mark.release_only]
# A link needs 4 s for the layer, so the pulls, which start within a second, overlap.
LAYERS, RATE = (12_000_000,), 25
MAX_FROM_ORIGIN, MAX_FROM_NODE = 1.1, 1.3  # multiples of the image


class ChainCase(cluster_testing.TestCase):
    def setUp(self):
        super().setUp()
        rollout_testing.require()

    def check(self, stack, kind, machines, origins=1, **options):
        result = chain_testing.run(
            stack, self.directory, chain_testing.Scenario(kind, machines, LAYERS, RATE, **options)
        )
        amounts = f'the origin sent {result.origin_sent:.2f}, and the nodes {[round(one, 2) for one in result.sent]}'
        self.assertEqual((result.errors, result.unfinished), ({}, 0), amounts)
        self.assertLessEqual(max(result.sent), MAX_FROM_NODE, amounts)
        self.assertLessEqual(result.origin_sent, origins * MAX_FROM_ORIGIN, amounts)


class CacheNodes(ChainCase):
    @isolation.isolated
    def test_each_node_sends_the_layer_once(self, stack):
        self.check(stack, 'cache', 6)


class StoreNodes(ChainCase):
    @isolation.isolated
    def test_nodes_on_a_bucket_send_the_layer_once(self, stack):
        if not store_servers.S3.program.exists():
            hansa_testing.missing_tool(f'{store_servers.S3.program} is not installed')
        self.check(stack, 'bucket', 4, in_pieces=True)

    @isolation.isolated
    def test_members_of_a_mirror_pass_the_layer_on(self, stack):
        self.check(stack, 'mirror', 4)

    @isolation.isolated
    def test_members_with_two_replicas_send_the_layer_once(self, stack):
        self.check(stack, 'replicas', 5, origins=2)
