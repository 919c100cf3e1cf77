"""Tests that crane, skopeo and containerd keep working while members are killed, frozen and drained.

Each client pulls and pushes in a loop through the documented haproxy. Directly after each fault, each client also
starts one pull there and one at a healthy member. A pull may fail only if it was running at the moment of a kill or a
freeze. A push may fail only if it ran while a member was killed or frozen, so never because of a drain.

HANSA_KILLS, HANSA_FREEZES, HANSA_DRAINS: the numbers of faults (default 1 each; 4, 4 and 2 with HANSA_FULL). Every
second kill and freeze includes the member's etcd.
"""

import collections
import concurrent.futures
import itertools
import json
import os
import threading
import time

import pytest

import cluster_testing
import hansa_testing
import real_clients

KILLS = int(os.environ.get('HANSA_KILLS') or (4 if hansa_testing.FULL else 1))
FREEZES = int(os.environ.get('HANSA_FREEZES') or (4 if hansa_testing.FULL else 1))
DRAINS = int(os.environ.get('HANSA_DRAINS') or (2 if hansa_testing.FULL else 1))
IMAGE = 'soak/pulled:v1'
PULLED = {'layers': 4, 'files': 1, 'file_size': 1_100_000}  # large enough to be redirected
PUSHED = {'layers': 2, 'files': 1, 'file_size': 50_000}
PACE = 0.3  # seconds between two operations of one loop; leaves CPU time for the cluster
WAIT_SECONDS = 120

Operation = collections.namedtuple('Operation', 'kind client image began ended error')
# The fault took effect between `began` and `injected`, and the member was back at `healed`.
Fault = collections.namedtuple('Fault', 'what began injected healed')


def is_excused(operation, faults):
    end_of = (lambda fault: fault.injected) if operation.kind == 'pull' else (lambda fault: fault.healed)
    return any(operation.began <= end_of(fault) and operation.ended >= fault.began for fault in faults)


class Workload:
    """A context manager that runs a pull loop and a push loop for each client, and records all operations."""

    def __init__(self, clients, balancer):
        self.clients, self.registry = clients, f'localhost:{balancer.port}'
        self.operations, self.stopping, self.loops = [], threading.Event(), []
        self.pool = concurrent.futures.ThreadPoolExecutor(4 * len(real_clients.NAMES))

    def __enter__(self):
        self.loops = [
            self.pool.submit(self.loop, kind, name) for kind in ('pull', 'push') for name in real_clients.NAMES
        ]
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.pool.shutdown()
        for loop in self.loops:
            loop.result()

    def perform(self, kind, client, image):
        began = time.monotonic()
        error = self.clients.pull(client, image) if kind == 'pull' else self.clients.push(client, image, **PUSHED)
        self.operations.append(Operation(kind, client, image, began, time.monotonic(), error))

    def loop(self, kind, client):
        for number in itertools.count():
            self.perform(kind, client, f'{self.registry}/' + (IMAGE if kind == 'pull' else f'soak/{client}:v{number}'))
            if self.stopping.wait(PACE):
                return

    def pull_with_every_client(self, node):
        """Pulls from `node` and from the balancer, all at once, and waits for the results."""
        pulls = [
            self.pool.submit(self.perform, 'pull', name, f'{registry}/{IMAGE}')
            for registry in (f'localhost:{node.ports["http"]}', self.registry)
            for name in real_clients.NAMES
        ]
        for pull in pulls:
            pull.result()

    def wait_for_pushes(self):
        """Waits until each client has finished a push that began after this call."""
        now = time.monotonic()
        hansa_testing.wait_for(
            lambda: (
                {one.client for one in self.operations if one.kind == 'push' and one.began > now}
                == set(real_clients.NAMES)
            ),
            WAIT_SECONDS,
            'every client has pushed',
        )


class SoakCluster(cluster_testing.DisposableCluster):
    def begin(self):
        self.tool.prepare(self.count, self.extra, cluster_testing.NamedNode)
        self.tool.up()

    def wait_for_redirects(self, entry, target, layer):
        """Waits until `entry` redirects to `target`, so that a fault of `target` matters."""
        client = cluster_testing.Node(entry.url, 30.0)

        def redirected():
            response = client.request('GET', f'/v2/soak/pulled/blobs/{layer}')
            return f':{target.ports["http"]}/' in response.headers.get('Location', '')

        self.wait(redirected, WAIT_SECONDS, f'node {entry.number} redirects to node {target.number}')
        client.close()


@pytest.mark.slow
@pytest.mark.nightly
class RealClients(cluster_testing.TestCase):
    def test_no_pull_fails_after_a_fault_and_no_push_fails_in_a_drain(self):
        real_clients.require()
        # The delay covers two health checks.
        cluster = self.cluster(kind=SoakCluster, extra=hansa_testing.opened({'cluster': {'stopDelay': '2s'}}))
        with (
            real_clients.Clients(self.directory) as clients,
            cluster_testing.Balancer(self.directory, cluster.urls, health_checks=True) as balancer,
        ):
            self.assertIsNone(clients.push('crane', f'localhost:{balancer.port}/{IMAGE}', **PULLED))
            manifest = cluster.clients()[0].expect(
                200, 'GET', '/v2/soak/pulled/manifests/v1', None, {'Accept': hansa_testing.OCI_MANIFEST}
            )
            layer = json.loads(manifest.body)['layers'][0]['digest']
            plan = sorted([(n, 'kill') for n in range(KILLS)] + [(n, 'freeze') for n in range(FREEZES)])
            plan += [(n, 'drain') for n in range(DRAINS)]
            faults = []
            with Workload(clients, balancer) as workload:
                for step, (number, what) in enumerate(plan):
                    victim, entry = cluster.nodes[step % 3], cluster.nodes[(step + 1) % 3]
                    cluster.wait_for_redirects(entry, victim, layer)
                    if what == 'drain':
                        self.drain(cluster, workload, victim, entry, rejoin=number + 1 < DRAINS)
                    else:
                        faults.append(self.disturb(cluster, workload, victim, entry, what, etcd=number % 2 == 1))
        self.judge(cluster, workload.operations, faults)

    def disturb(self, cluster, workload, victim, entry, what, etcd):
        pids = [victim.pid, victim.etcd_pid] if etcd else [victim.pid]
        began = time.monotonic()
        if what == 'kill':
            cluster.kill(victim.number, etcd)
            injected = time.monotonic()
            workload.pull_with_every_client(entry)
            cluster.start(victim.number)
        else:
            with cluster.paused(*pids):
                injected = time.monotonic()
                workload.pull_with_every_client(entry)
        cluster.settled()
        return Fault(f'{what} of node {victim.number}' + ' and its etcd' * etcd, began, injected, time.monotonic())

    def drain(self, cluster, workload, victim, entry, rejoin):
        workload.wait_for_pushes()
        cluster.hansa('cluster', 'drain', victim.id, entry.config)
        workload.pull_with_every_client(entry)
        cluster.wait(lambda: len(entry.members()) == 2, WAIT_SECONDS, f'node {victim.number} has left')
        cluster.wait(
            lambda: cluster.hansa('cluster', 'may-stop', victim.id, entry.config),
            WAIT_SECONDS,
            f'node {victim.number} may stop',
            pause=0.25,
        )
        cluster.terminate(victim.number)
        workload.wait_for_pushes()
        if rejoin:
            cluster.hansa('cluster', 'undrain', victim.id, entry.config)
            cluster.start(victim.number)
            cluster.tool.wait_ready()
            cluster.settled()

    def judge(self, cluster, operations, faults):
        for kind, client in itertools.product(('pull', 'push'), real_clients.NAMES):
            own = [one for one in operations if (one.kind, one.client) == (kind, client)]
            failed = sum(one.error is not None for one in own)
            print(
                f'{client} {kind}: {len(own)}, of which {failed} failed; the longest took '
                f'{max(one.ended - one.began for one in own):.1f} s'
            )
            self.assertLess(failed, len(own), own[-1].error)
        wrong = [one for one in operations if one.error and not is_excused(one, faults)]
        if wrong:
            self.fail('\n'.join(map(str, [*wrong, *faults, cluster.log()])))
