"""Tests that clients behind a load balancer see no errors during a rolling restart, as in an upgrade.

The clients are the OCI conformance program and threads that push, pull and upload in chunks.

HANSA_RESTARTS: minimum number of node restarts per test (default 3; 12 with HANSA_FULL).
"""

import contextlib
import http.client
import json
import os
import random
import signal
import threading
import time

import pytest

import cluster_testing
import conformance
import hansa_testing
from rolling_client import Client

RESTARTS = int(os.environ.get('HANSA_RESTARTS') or (12 if hansa_testing.FULL else 3))
EVERY = 5.0  # seconds from one restart to the next
STOP_DELAY = {'cluster': {'stopDelay': '3s'}}  # longer than the interval of the load balancer's checks


class Restarts(threading.Thread):
    """Restarts the nodes in turn. Sends SIGTERM, waits for the node to exit and starts it again."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.stopping, self.error = cluster, threading.Event(), None
        self.count, self.longest = 0, 0.0  # longest time in seconds from SIGTERM until ready

    def run(self):
        try:
            while not self.stopping.is_set():
                began, number = time.monotonic(), self.count % len(self.cluster.nodes) + 1
                self.cluster.terminate(number)
                self.cluster.start(number)
                self.count += 1
                took = time.monotonic() - began
                self.longest = max(self.longest, took)
                self.stopping.wait(EVERY - took)
        except Exception as error:  # pylint: disable=broad-except  # __exit__ fails the test
            self.error = error

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.join(120)
        assert self.error is None, self.error
        print(f'{self.count} restarts, the longest took {self.longest:.1f} s', flush=True)


@pytest.mark.slow
class RollingRestart(cluster_testing.SharedCluster):
    options = {'extra': hansa_testing.opened(STOP_DELAY)}

    def restart_with_delay(self, node, delay):
        if pid := node.pid:
            cluster_testing.tool.send(pid, signal.SIGINT)  # It skips the delay, or ends it.
            self.assertTrue(node.wait_end(pid, 60))
        config = json.loads(node.config.read_text())
        config['cluster']['stopDelay'] = delay
        node.config.write_text(json.dumps(config))
        self.cluster.start(node.number)

    def test_readyz_fails_while_requests_are_still_answered(self):
        node = self.cluster.nodes[2]

        def status(path):
            return cluster_testing.tool.get(node.url + path, 60)[0]

        self.addCleanup(self.restart_with_delay, node, STOP_DELAY['cluster']['stopDelay'])
        self.restart_with_delay(node, '4m')  # longer than any stall of the test
        # A node that sees no other member stops at once.
        self.cluster.wait(lambda: self.cluster.tool.sees_all(node), 60, 'the node sees the others')
        cluster_testing.tool.send(node.pid, signal.SIGTERM)
        self.cluster.wait(lambda: status('/readyz') == 503, 60, 'the node is not ready')
        self.assertEqual([(status('/readyz'), status('/v2/')) for _ in range(11)], [(503, 200)] * 11)

    def begin_upload(self, balancer, data):
        """Sends the first half of a monolithic upload, and returns the connection once node 3 is receiving it."""
        connection = http.client.HTTPConnection('127.0.0.1', balancer.port, timeout=40)
        self.addCleanup(connection.close)
        connection.putrequest('POST', f'/v2/rolling/slow/blobs/uploads/?digest={hansa_testing.sha256(data)}')
        connection.putheader('Content-Length', len(data))
        connection.endheaders(data[: len(data) // 2])
        staging = self.cluster.nodes[2].data / 'staging'
        self.cluster.wait(lambda: any(file.is_file() for file in staging.rglob('*')), 30, 'the upload reaches node 3')
        return connection

    def test_balancer_lets_an_upload_to_a_stopping_node_finish(self):
        node, data = self.cluster.nodes[2], random.Random(1).randbytes(4_000_000)
        pid = node.pid
        with cluster_testing.Balancer(self.directory, [node.url], health_checks=True) as balancer:
            connection = self.begin_upload(balancer, data)
            cluster_testing.tool.send(pid, 15)
            try:
                self.cluster.wait(
                    lambda: cluster_testing.tool.get(f'http://127.0.0.1:{balancer.port}/v2/')[0] == 503,
                    30,
                    'the balancer sends no more requests to node 3',
                )
                connection.send(data[len(data) // 2 :])
                self.assertEqual(connection.getresponse().status, 201)
            finally:
                connection.close()
                self.assertTrue(node.wait_end(pid, 60))
                self.cluster.start(3)

    @pytest.mark.nightly  # waits for two health checks to time out
    def test_balancer_ends_an_upload_to_a_frozen_node_before_its_timeout(self):
        node, data = self.cluster.nodes[2], random.Random(2).randbytes(4_000_000)
        with cluster_testing.Balancer(self.directory, [node.url], health_checks=True) as balancer:
            connection = self.begin_upload(balancer, data)
            with self.cluster.paused(node.pid), contextlib.suppress(ConnectionError):
                self.assertGreaterEqual(connection.getresponse().status, 500)
        self.cluster.wait_ready()

    def run_profile(self, profile):
        conformance.require_program()
        with (
            cluster_testing.Balancer(self.directory, self.cluster.urls, health_checks=True) as balancer,
            Restarts(self.cluster) as restarts,
        ):
            runs = 0
            while restarts.count < RESTARTS and restarts.error is None:
                passed = conformance.passes(profile, balancer.port)
                runs += 1
                self.assertTrue(passed, f'run {runs}, after {restarts.count} restarts:\n{self.cluster.log()}')
        print(f'{runs} runs', flush=True)

    @pytest.mark.nightly  # the development profile includes every test of this one
    def test_conformance_1_1(self):
        self.run_profile('1.1')

    @pytest.mark.nightly
    def test_conformance_of_the_development_profile(self):
        self.run_profile('dev')

    @pytest.mark.nightly
    def test_chunked_pushes_and_pulls_see_no_errors(self):
        self.work(lambda number, port: Client(number, port), 3)

    def test_slow_uploads_survive_the_restart_of_their_node(self):
        self.work(lambda number, port: Client(number, port, pause=0.1, part=2_000), 1)

    def work(self, make, images):
        with (
            cluster_testing.Balancer(self.directory, self.cluster.urls, health_checks=True) as balancer,
            Restarts(self.cluster) as restarts,
        ):
            clients = [make(number, balancer.port) for number in range(3)]
            for client in clients:
                client.start()
            while restarts.count < RESTARTS and restarts.error is None and not any(c.error for c in clients):
                time.sleep(0.1)
            for client in clients:
                client.stopping.set()
            for client in clients:
                client.join(90)
        for client in clients:
            self.assertIsNone(client.error, f'{client.error}\n{self.cluster.log()}')
            self.assertGreaterEqual(client.done, images)
        print(
            f'{sum(c.done for c in clients)} images, the slowest request took {max(c.slowest for c in clients):.1f} s'
        )
