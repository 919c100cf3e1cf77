"""Tests a cluster of more than ten real nodes, in which a round of heartbeats no longer reaches every member."""

import pytest

import cluster_testing
import replica_testing

NODES = 12


@pytest.mark.nightly
class LargeCluster(cluster_testing.TestCase):
    def test_every_node_serves_and_notices_that_a_member_fails_and_returns(self):
        cluster = self.cluster(
            kind=replica_testing.ReplicaCluster,
            own=[{'node': {'zone': f'z{n % 3}'}} for n in range(NODES)],
            extra={'cluster': {'replicas': 3}},
        )
        cluster.settled(replicas=3)
        manifest, blobs = cluster_testing.Node(cluster.urls[0], 60.0).push_image('app', 'v1')
        cluster.wait_replicas([manifest, *blobs], 3)
        *others, last = cluster.nodes

        cluster.kill(last.number)
        for node in others:
            cluster.wait_status(
                lambda status: (
                    any('does not respond to heartbeats' in line for line in status['degraded'])
                    and [m['id'] for m in status['members'] if not m['alive']] == [last.id]
                ),
                'exactly the killed member is down',
                node,
            )
            client = cluster_testing.Node(node.url, 60.0)
            self.assertEqual(client.tag('app', 'v1')[0], manifest)
            for digest in blobs:
                client.blob('app', digest)

        cluster.start(last.number)
        for node in cluster.nodes:
            cluster.wait_status(lambda status: status['health'] == 'healthy', 'the member is back', node)
        table = cluster.hansa('cluster', 'status', others[0].config, check=False).stdout
        self.assertEqual([node.id for node in cluster.nodes if node.id not in table], [], table)
