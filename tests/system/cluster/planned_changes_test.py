"""Tests that a machine is replaced and a member is drained without a failed request or a period of lost redundancy."""

import concurrent.futures
import random
import re
import shutil
import threading
import time

import pytest

import cluster_testing
import hansa_testing

STOP_DELAY = 2  # seconds
REPOSITORY = 'drain/app'


def member_ids(node):
    return [member['id'] for member in cluster_testing.status_of(node)['members']]


class Upload:
    """An upload that a client sends without Content-Range, as crane does, and that fails on any unexpected status."""

    def __init__(self, node):
        self.data = b''
        self.send(node, 202, 'POST', f'/v2/{REPOSITORY}/blobs/uploads/')

    def send(self, node, status, method, path, body=b''):
        client = cluster_testing.Node(node.url, 30.0)
        try:
            self.path = re.sub(
                r'^https?://[^/]+',
                '',
                client.expect(status, method, path, body, hansa_testing.OCTETS).headers['Location'],
            )
        finally:
            client.close()
        return self

    def append(self, node, size=1000):
        part = random.randbytes(size)
        self.data += part
        return self.send(node, 202, 'PATCH', self.path, part)

    def finish(self, node):
        self.send(
            node, 201, 'PUT', f'{self.path}{"&" if "?" in self.path else "?"}digest={hansa_testing.sha256(self.data)}'
        )


@pytest.mark.slow
class PlannedChanges(cluster_testing.TestCase):
    def test_replacement_takes_over_the_vote_and_a_drain_fails_no_push(self):
        self.crane = (
            shutil.which(hansa_testing.CLIENTS / 'crane')
            or shutil.which('crane')
            or hansa_testing.missing_tool('crane is not installed')
        )
        cluster = self.cluster(extra=hansa_testing.opened({'cluster': {'stopDelay': f'{STOP_DELAY}s'}}))
        self.replace(cluster, cluster.nodes[2])
        self.drain(cluster, cluster.wait_leader())  # The departure of etcd's leader must not cause an outage.

    def replace(self, cluster, node):
        one = cluster.nodes[0]
        digest, blobs = cluster_testing.Node(node.url, 30.0).push_image('replace/app', 'v1')
        lost = node.id
        cluster.kill(node.number, etcd=True)
        shutil.rmtree(node.data)
        cluster.start(node.number)
        cluster.wait(
            lambda: {v['name'] for v in cluster.tool.voters()} == {n.id for n in cluster.nodes},
            60,
            'the replacement is a voter',
        )
        self.assertIn(lost, member_ids(one), 'only the operator may forget a member')
        self.assertIn('hansa cluster forget', node.log.read_text())
        client = cluster_testing.Node(node.url, 30.0)
        self.assertEqual(client.tag('replace/app', 'v1'), (digest, False))
        client.blob('replace/app', blobs[1])
        client.close()
        cluster.hansa('cluster', 'forget', lost, one.config)
        cluster.tool.wait_ready()

    def drain(self, cluster, node):
        one, two = [other for other in cluster.nodes if other is not node]
        empty, begun, busy = Upload(node), Upload(node).append(node, 300_000), Upload(node)
        stopping = threading.Event()

        def keep_appending():  # Some of these requests arrive while the session moves.
            while not stopping.wait(0.02):
                busy.append(random.choice(cluster.nodes))

        # The balancer has no health checks, so the drained node keeps receiving every third request.
        with (
            cluster_testing.Balancer(self.directory, cluster.urls) as balancer,
            concurrent.futures.ThreadPoolExecutor() as pool,
        ):
            self.pushed = 0
            loops = [pool.submit(self.keep_pushing, balancer.port, stopping), pool.submit(keep_appending)]

            def wait_for_a_push():
                before = self.pushed
                cluster.wait(lambda: self.pushed > before or loops[0].done(), 60, 'crane pushes an image')

            try:
                wait_for_a_push()
                began = time.monotonic()
                cluster.hansa('cluster', 'drain', node.id, one.config)
                cluster.wait(
                    lambda: cluster_testing.tool.get(node.url + '/readyz')[0] == 503, 30, 'the node reports not ready'
                )
                during = Upload(node)
                cluster.wait(lambda: node.id not in member_ids(one), 90, 'the node has left')
                stayed = time.monotonic() - began
                after = Upload(node)
                cluster.wait(lambda: len(cluster.tool.voters()) == 2, 60, 'the voter is removed')
                wait_for_a_push()
            finally:
                stopping.set()
            for loop in loops:
                loop.result()
        cluster.kill(node.number, etcd=bool(node.etcd_pid))
        for upload in (empty, begun, busy, during, after):
            upload.append(one).append(two).finish(one)
        self.assertGreaterEqual(stayed, STOP_DELAY)

    def keep_pushing(self, port, stopping):
        while not stopping.is_set():
            layout = self.directory / f'image{self.pushed}'
            hansa_testing.make_layout(layout, seed=self.pushed, layers=2)
            hansa_testing.run(self.crane, 'push', '--insecure', layout, f'127.0.0.1:{port}/{REPOSITORY}:v{self.pushed}')
            self.pushed += 1
