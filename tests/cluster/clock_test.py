"""Tests that a cluster tolerates wall-clock jumps, such as corrections by a time server (P10)."""
import os
import signal
import time

import pytest

import cluster_testing as ct
import hansa_testing as ht
from fake_clock import LIBRARY, FakeClock

pytestmark = pytest.mark.release_only  # ThreadSanitizer builds hang under libfaketime

RECOVERY_SECONDS = 20.0  # seconds until every node must accept a push again; covers an etcd election and reconnecting


class WallClock(ct.TestCase):
    def test_nodes_reconnect_to_etcd_promptly_after_the_clock_jumps_back(self):
        """A reconnect timer based on the wall clock would be delayed by the forty minutes of the jump."""
        if not LIBRARY:
            ht.missing_tool('libfaketime is not installed; apt-get install faketime')
        clock = FakeClock(self.directory / 'clock')
        clock.set('+40m')
        for name, value in clock.environment().items():
            self.addCleanup(os.environ.pop, name)
            os.environ[name] = value  # inherited by the nodes
        cluster = self.cluster()
        for number, client in enumerate(cluster.clients()):
            client.push_image('clock/app', f'before{number}')
            client.close()
        # Every etcd is down when the clock jumps back. Each node then restarts its own.
        for pid in [node.etcd_pid for node in cluster.nodes]:
            ct.tool.send(pid, signal.SIGKILL)
        clock.set('+0')
        began = time.monotonic()
        for number, node in enumerate(cluster.nodes):
            self.wait_for_push(cluster, node, f'after{number}', began)
        for client in cluster.clients():
            self.assertIsNotNone(client.tag('clock/app', 'after0')[0])
            client.close()

    def wait_for_push(self, cluster, node, tag, began):
        client = ct.Node(node.url, 5.0)

        def push():
            client.push_image('clock/app', tag)
            return True
        cluster.wait(push, RECOVERY_SECONDS, f'node {node.number} accepts a push')
        client.close()
        print(f'node {node.number} accepted a push {time.monotonic() - began:.1f} s after the clock jumped back', flush=True)
