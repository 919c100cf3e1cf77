"""Tests that the members of a cluster log the ID of a request, and say where a slow request has waited."""

import contextlib
import os

import cluster_testing
import hansa_testing
import request_logs
import slow_machines

CALL = 'served a call of another member'


def log_of(node):
    return lambda: node.log_tail(5000) + '\n'


class Members(cluster_testing.SharedCluster):
    kind = slow_machines.SlowCluster

    def setUp(self):
        super().setUp()
        self.clients = [self.enterContext(contextlib.closing(client)) for client in self.cluster.clients(60)]

    def test_the_owner_of_a_forwarded_upload_logs_its_id(self):
        owner, other, _ = self.clients
        opened = owner.expect(202, 'POST', '/v2/app/blobs/uploads/')
        path = f'{opened.headers["Location"]}?digest={hansa_testing.sha256(b"data")}'
        response = other.expect(201, 'PUT', path, b'data', {'X-Request-Id': 'from-the-proxy'})
        member = other.expect(200, 'GET', '/readyz').headers['Hansa-Node']
        self.assertEqual((response.headers['X-Request-Id'], response.headers['Hansa-Node']), ('from-the-proxy', member))
        line = request_logs.line_of(log_of(self.cluster.nodes[0]), 'from-the-proxy', CALL, verb='upload.finish')
        self.assertEqual(line['peer'], member)

    def test_a_slow_push_names_the_replica_and_the_commit(self):
        first, *others = self.cluster.nodes
        data = os.urandom(1 << 20)
        path = f'/v2/app/blobs/uploads/?digest={hansa_testing.sha256(data)}'
        with others[0].machine.slow_disk(0.6), others[1].machine.slow_disk(0.6):
            request_id = self.clients[0].expect(201, 'POST', path, data).headers['X-Request-Id']
        line = request_logs.line_of(log_of(first), request_id)
        metrics = self.clients[0].metrics()
        for phase in ('replica', 'commit'):
            self.assertGreater(line[f'{phase}_ms'], 300, line)
            self.assertGreater(request_logs.waited(metrics, phase), 0.3)
        call = request_logs.line_of(lambda: log_of(others[0])() + log_of(others[1])(), request_id, CALL)
        self.assertGreaterEqual(call['disk_sync_ms'], 600, call)

    def test_a_read_waits_for_a_barrier(self):
        self.clients[2].expect(200, 'GET', '/v2/_catalog')
        self.assertGreater(request_logs.waited(self.clients[2].metrics(), 'barrier'), 0)
