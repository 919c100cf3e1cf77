"""Tests a total etcd outage: pulls continue and are marked stale, pushes fail fast, and the cluster recovers
quickly."""

import os
import shutil
import signal
import time

import pytest

import cluster_testing
import hansa_testing

pytestmark = pytest.mark.nightly

# The first push may wait 3 s for a barrier. For the next 5 s, each of its steps waits briefly for etcd to return.
FIRST_REFUSAL, LATER_REFUSAL, RECOVERY = 8.0, 1.0, 2.0  # limits in seconds
SLACK = 0.3  # seconds for a busy machine's scheduling


class Outage(cluster_testing.TestCase):
    def setUp(self):
        super().setUp()
        # Run etcd through a symlink. Removing the link keeps the nodes from restarting etcd.
        self.program = self.directory / 'bin' / 'etcd'
        self.program.parent.mkdir()
        self.real = os.environ.get('HANSA_ETCD') or shutil.which('etcd')
        self.program.symlink_to(self.real)
        before = os.environ.get('HANSA_ETCD')
        os.environ['HANSA_ETCD'] = str(self.program)
        self.addCleanup(lambda: os.environ.update(HANSA_ETCD=before) if before else os.environ.pop('HANSA_ETCD'))
        self.running = self.cluster()
        self.clients = self.running.clients(timeout=15.0)
        self.digest, self.blobs = self.clients[0].push_image('outage/app', 'v1')
        for client in self.clients:  # make every node pass a barrier and store the blobs
            self.assertEqual(client.tag('outage/app', 'v1'), (self.digest, False))
            for blob in self.blobs:
                client.blob('outage/app', blob)

    def test_all_etcd_members_paused(self):
        with self.running.paused(*[node.etcd_pid for node in self.running.nodes]):
            self.check_outage()
            returned = time.monotonic()
        self.check_recovery(returned)

    def test_all_etcd_members_terminated(self):
        self.program.unlink()
        for node in self.running.nodes:
            pid = node.etcd_pid
            cluster_testing.tool.send(pid, signal.SIGTERM)
            self.assertTrue(node.wait_end(pid, 30))
        self.check_outage()
        self.program.symlink_to(self.real)
        self.check_recovery(None)

    def check_outage(self):
        started = time.monotonic()
        for client in self.clients:
            self.check_push_refused(client, FIRST_REFUSAL)
        for client in self.clients:
            self.check_push_refused(client, LATER_REFUSAL)
        for client in self.clients:
            # Until its read lease ends, a node's answers are still current.
            self.running.wait(lambda c=client: not c.check_tag('outage/app', 'v1', self.digest), 30, 'a stale answer')
            self.assertEqual(client.tag('outage/app', self.digest), (self.digest, True))
            for blob in self.blobs:
                self.assertTrue(
                    client.blob('outage/app', blob).headers.get('Warning'), 'a blob response lacks the Warning header'
                )
            listed = client.expect(200, 'GET', '/v2/outage/app/tags/list')
            self.assertTrue(listed.headers.get('Warning'), 'a tag list lacks the Warning header')
        print(f'outage seen through {len(self.clients)} nodes in {time.monotonic() - started:.1f} s')

    def check_push_refused(self, client, limit):
        began = time.monotonic()
        response = client.request(
            'PUT',
            '/v2/outage/app/manifests/refused',
            cluster_testing.json.dumps(cluster_testing.manifest_of(b'{}', [])).encode(),
            {'Content-Type': hansa_testing.OCI_MANIFEST},
        )
        took = time.monotonic() - began
        self.assertEqual(response.status, 503, response.body)
        self.assertTrue(response.headers.get('Retry-After'), 'a 503 without Retry-After')
        self.assertLess(took, limit + SLACK)

    def check_recovery(self, returned):
        """Checks the recovery time since `returned`, or, if that is None, since etcd first serves a request."""
        if returned is None:
            self.running.wait(lambda: self.running.etcd_revision() > 0, 60, 'etcd is back')
            returned = time.monotonic()
        waiting = list(self.clients)
        while waiting:
            waiting = [client for client in waiting if not self.is_healthy(client)]
            self.assertLess(
                time.monotonic() - returned, 30, f'not recovered: {[c.url for c in waiting]}\n{self.running.log()}'
            )
            time.sleep(0.02)
        took = time.monotonic() - returned
        print(f'every node recovered {took:.2f} s after etcd came back')
        self.assertLess(took, RECOVERY + SLACK)
        for client in self.clients:
            self.assertEqual(client.tag('outage/app', 'refused'), (None, False))

    def is_healthy(self, client):
        try:
            if not client.check_tag('outage/app', 'v1', self.digest):
                return False
            client.push_image('outage/app', f'after-{client.port}')
            return True
        except cluster_testing.TRANSIENT:
            return False
