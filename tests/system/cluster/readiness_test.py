"""Tests when a member becomes ready for the first time, which is when an orchestrator stops the next one."""

import json
import shutil
import signal

import pytest

import cluster_testing
import hansa_testing
import isolation
import replica_testing

SECONDS = 120


def readiness(node):
    status, body = cluster_testing.tool.get(node.url + '/readyz')
    return status, (body or b'').decode()


def wait_unready(cluster, node, reason):
    """Waits until the starting node gives the reason, and fails if it is ready before."""
    seen = set()

    def gives_reason():
        status, text = readiness(node)
        seen.add(status)
        return status == 200 or reason in text

    cluster.wait(gives_reason, SECONDS, f'the node says that it {reason}')
    assert 200 not in seen, f'the node became ready:\n{node.log_tail()}'


def votes(cluster, node):
    return node.id in [voter['name'] for voter in cluster.tool.voters()]


def replace_disk(cluster, node):
    """Does what Kubernetes does when a pod and its volume are deleted. Does not wait for the new node."""
    other = next(one for one in cluster.nodes if one is not node)
    cluster.tool.join_url = cluster.hansa('cluster', 'token', other.config).stdout.strip()
    cluster.kill(node.number, etcd=True)
    shutil.rmtree(node.data)
    cluster.start(node.number, wait=False)


def set_config(node, change):
    config = json.loads(node.config.read_text())
    hansa_testing.merge(config, change)
    node.config.write_text(json.dumps(config))


@pytest.mark.slow
class FirstReadiness(cluster_testing.TestCase):
    def test_new_cluster_is_healthy_once_ready_and_a_voter_needs_its_etcd(self):
        cluster = cluster_testing.DisposableCluster(self.directory / 'cluster')
        self.addCleanup(cluster.stop)
        cluster.tool.prepare(3)
        cluster.tool.init_cluster()
        for node in cluster.nodes:
            cluster.start(node.number, wait=False)
        cluster.wait_ready(SECONDS)
        self.assertEqual(len(cluster.tool.voters()), 3)
        one, _, three = cluster.nodes
        self.assertEqual([member['in_layout'] for member in cluster_testing.status_of(three)['members']], [True] * 3)
        cluster.wait(lambda: cluster.hansa('cluster', 'status', one.config).stdout, SECONDS, 'the cluster is healthy')

        cluster_testing.tool.send(three.etcd_pid, signal.SIGKILL)
        cluster.wait(
            lambda: 'etcd was ended by signal 9' in three.log.read_text() and three.etcd_pid,
            SECONDS,
            'the log says how etcd ended',
        )

        cluster.kill(3, etcd=True)
        set_config(three, {'cluster': {'metadata': {'managed': {'binary': '/bin/false'}}}})
        cluster.start(3, wait=False)
        wait_unready(cluster, three, 'has an etcd voter that does not vote')
        self.assertEqual(cluster_testing.tool.get(three.url + '/v2/', SECONDS)[0], 200)
        cluster.wait(
            lambda: 'lose its quorum' in cluster.hansa('cluster', 'may-stop', one.config, check=False).stdout,
            SECONDS,
            'the first node knows that its voter is needed',
        )
        cluster.kill(3)
        three.write_config()
        cluster.start(3)
        self.assertNotEqual(three.etcd_call('/v3/maintenance/status', {}, SECONDS).get('leader', '0'), '0')

    @pytest.mark.nightly
    def test_former_member_is_ready_without_a_quorum_once_its_etcd_runs(self):
        cluster = self.cluster(kind=cluster_testing.DisposableCluster)
        one, client = cluster.nodes[0], cluster_testing.Node(cluster.urls[0], 60.0)
        digest, blobs = client.push_image('app', 'v1')
        client.close()
        for node in cluster.nodes:
            cluster.kill(node.number, etcd=True)
        cluster.start(1)
        self.assertTrue(one.etcd_pid)
        self.assertEqual(client.tag('app', 'v1'), (digest, True))
        for blob in blobs:
            client.blob('app', blob)
        client.expect(
            503, 'POST', f'/v2/app/blobs/uploads/?digest={hansa_testing.sha256(b"new")}', b'new', hansa_testing.OCTETS
        )
        self.assertIn('down', cluster.hansa('cluster', 'status', one.config, check=False).stdout)
        pid = one.pid
        for number in (2, 3):
            cluster.start(number)
        cluster.wait(lambda: cluster.hansa('cluster', 'status', one.config).stdout, SECONDS, 'the cluster is healthy')
        digest, _ = client.push_image('app', 'v2')
        self.assertEqual(
            (cluster_testing.Node(cluster.urls[2], 60.0).tag('app', 'v2'), one.pid), ((digest, False), pid)
        )

    @pytest.mark.nightly
    def test_volumes_that_are_replaced_as_fast_as_readiness_allows_lose_no_blob(self):
        cluster = self.cluster(kind=replica_testing.ReplicaCluster, own=[{}] * 3, extra={'cluster': {'replicas': 2}})
        client = cluster_testing.Node(cluster.urls[0], 60.0)
        digests = [client.push_blob('app', blob) for blob in replica_testing.random_blobs(1, 30, 100_000)]
        client.close()
        for node in cluster.nodes if hansa_testing.FULL else cluster.nodes[1:]:
            replace_disk(cluster, node)
            cluster.wait(node.is_ready, SECONDS, 'the replacement is ready')
            stored = [replica_testing.stored(one) for one in cluster.nodes]
            self.assertEqual([digest for digest in digests if sum(digest in own for own in stored) < 2], [])
            self.assertTrue(votes(cluster, node))
        for digest in digests:
            client.blob('app', digest)

    def test_new_disk_waits_for_its_blobs_across_a_restart(self):
        cluster = self.cluster(kind=cluster_testing.DisposableCluster, nodes=1)
        client = cluster_testing.Node(cluster.urls[0], 60.0)
        lost, *digests = [client.push_blob('app', blob) for blob in replica_testing.random_blobs(1, 20, 4_000_000)]
        next(cluster.nodes[0].data.glob(f'blobs/sha256/*/{lost.removeprefix("sha256:")}')).unlink()
        cluster.terminate(1)  # It has the file open.
        cluster.start(1)
        node = cluster.tool.add()
        set_config(node, {'cluster': {'limits': {'backfillRate': 1 << 20}}})
        for _ in range(2):
            cluster.start(node.number, wait=False)
            wait_unready(cluster, node, 'is fetching its share of the blobs')
            cluster.kill(node.number)
        node.write_config()
        cluster.start(node.number)  # A blob that no live member has does not keep it waiting.
        self.assertEqual(replica_testing.stored(node), set(digests))

    @isolation.isolated
    def test_member_waits_until_its_peers_can_call_it(self, stack):
        cluster = cluster_testing.DisposableCluster(self.directory / 'cluster')
        stack.callback(cluster.stop)
        cluster.begin()
        three = cluster.nodes[2]
        cluster.terminate(3)
        with isolation.rejecting(f'tcp dport {three.ports["peer"]}'):
            cluster.start(3, wait=False)
            wait_unready(cluster, three, 'cannot be reached by the other members')
        cluster.wait(three.is_ready, SECONDS, 'the member is ready')
