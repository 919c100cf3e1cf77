#!/usr/bin/env python3
"""Compares manifest GETs by tag on a three-node cluster with a single node, and measures what read leases cost a write.

The load goes to one node. The other two get a few reads, so that all three hold leases and every write waits for them.
A second cluster has cluster.readLease 0. ZOT_BIN adds a cluster of zot, and HANSA_ETCD selects another etcd program.
"""

import contextlib
import itertools
import os
import statistics
import threading
import time
import types

import cluster_testing
import hansa_testing
import loads
import peers
import summary

CLIENTS, ROUNDS, SECONDS = (1, 8, 64), 3, 2
WRITES_PER_SECOND, LIGHT_READS_PER_SECOND = 10, 15
PUT_ROUNDS, PUTS_PER_ROUND = 10, 30
QUIET_BAR, BUSY_BAR, PUT_BAR = 0.7, 0.5, 1.3
READ, WRITTEN = 'bench/app', 'bench/written'
PATH = f'/v2/{READ}/manifests/v1'
HEADING = '## Reads in a cluster'


def zot_cluster(directory):
    ports = [hansa_testing.free_port() for _ in range(3)]
    members = {'members': [f'127.0.0.1:{port}' for port in ports], 'hashKey': 'sixteen letters.'}
    config = {'cluster': members}
    return [
        hansa_testing.Server(directory / str(port), port=port, config=config, program=os.environ['ZOT_BIN'])
        for port in ports
    ]


class Target:
    """A single node or a cluster that has the two repositories. Small requests go to its nodes in turn."""

    def __init__(self, urls):
        self.urls, self.serial = urls, itertools.count()
        self.writers, self.readers = (
            itertools.cycle([cluster_testing.Node(url, 30.0) for url in urls]) for _ in range(2)
        )
        next(self.writers).push_image(READ, 'v1')
        next(self.writers).push_blob(WRITTEN, b'{}')

    def read(self):
        next(self.readers).tag(READ, 'v1')

    def write(self):
        """Moves a tag to a new manifest and returns the seconds that this took."""
        manifest = cluster_testing.manifest_of(b'{}', [b'{}'], annotations={'serial': str(next(self.serial))})
        began = time.monotonic()
        next(self.writers).push_manifest(WRITTEN, 'latest', manifest)
        return time.monotonic() - began

    def rate(self, clients, node=0):
        server = types.SimpleNamespace(name=self.urls[node], url=self.urls[node], fields={}, cpu=lambda: 0)
        return loads.wrk(server, PATH, SECONDS, connections=clients)['wall']


@contextlib.contextmanager
def repeated(action, per_second):
    """Calls `action` at a fixed rate in the background. Yields a list that gets one item per finished call."""
    done, results, errors = threading.Event(), [], []

    def loop():
        began = time.monotonic()
        try:
            while not done.wait(began + len(results) / per_second - time.monotonic()):
                results.append(action())
        except (AssertionError, *cluster_testing.NO_ANSWER) as error:
            errors.append(error)

    thread = threading.Thread(target=loop)
    thread.start()
    try:
        yield results
    finally:
        done.set()
        thread.join()
    if errors:
        raise errors[0]


def compare_reads(single, leased):
    """Returns {(busy, clients): (single node's rate, cluster's rate)} and the cluster's PUTs per second while busy."""
    rates, write_rates = {}, []
    for _, clients, target in itertools.product(range(ROUNDS), CLIENTS, (single, leased)):
        with repeated(target.read, LIGHT_READS_PER_SECOND):
            rates.setdefault((False, clients, target), []).append(target.rate(clients))
            began = time.monotonic()
            with repeated(target.write, WRITES_PER_SECOND) as writes:
                rates.setdefault((True, clients, target), []).append(target.rate(clients))
            if target is leased:
                write_rates.append(len(writes) / (time.monotonic() - began))
    medians = {
        (busy, clients): tuple(statistics.median(rates[busy, clients, target]) for target in (single, leased))
        for busy in (False, True)
        for clients in CLIENTS
    }
    return medians, min(write_rates)


def compare_writes(leased, unleased):
    """Returns the median milliseconds of a manifest PUT with and without leases, while every node serves reads."""
    times = {leased: [], unleased: []}
    with repeated(leased.read, LIGHT_READS_PER_SECOND), repeated(unleased.read, LIGHT_READS_PER_SECOND):
        for _, target in itertools.product(range(PUT_ROUNDS), times):
            times[target] += [target.write() for _ in range(PUTS_PER_ROUND)]
    return [1000 * statistics.median(seconds) for seconds in times.values()]


def measure_zot(directory):
    """Returns {clients: the rates of zot's three nodes}. One of them has the repository, and the others forward."""
    servers = zot_cluster(directory / 'zot')
    with contextlib.ExitStack() as stack:
        for server in servers:
            stack.callback(server.stop)
            server.start()
        target = Target([f'http://127.0.0.1:{server.port}' for server in servers])
        return {clients: [target.rate(clients, node) for node in range(len(servers))] for clients in CLIENTS}


def table(version, reads, write_rate, barriers, zot, puts):
    def row(busy, clients):
        alone, together = reads[busy, clients]
        case = f'{clients}, during {WRITES_PER_SECOND} PUTs/s' if busy else clients
        unleased = '' if busy else f'{barriers[clients]:,.0f}'
        other = f'{min(zot[clients]):,.0f} to {max(zot[clients]):,.0f}' if zot and not busy else ''
        return (
            f'| {case} | {alone:,.0f} | {together:,.0f} | {together / alone:.2f}x | {BUSY_BAR if busy else QUIET_BAR}x '
            f'| {unleased} | {other} |'
        )

    rows = '\n'.join(row(*case) for case in reads)
    return f"""{HEADING}

`./dev bench cluster-reads` sends manifest GETs by tag to one of three nodes, which all hold read leases. The nodes,
three etcd {version} servers and the load share one 2-core machine. The figures are requests per second; those of the
single node and the cluster are medians of {ROUNDS} alternating rounds. The PUTs go to another repository, and the cluster took
at least {write_rate:.1f} of them per second. zot's cluster keeps one copy without fsync, and its rate depends on the node.

| clients | single node | cluster | ratio | target | cluster with `readLease: 0` | zot, three nodes |
|---|---|---|---|---|---|---|
{rows}

A manifest PUT takes {puts[0]:.1f} ms with leases and {puts[1]:.1f} ms without, or {puts[0] / puts[1]:.2f} times as long (target: {PUT_BAR}). These are
medians of {PUT_ROUNDS * PUTS_PER_ROUND} PUTs each, while every node serves reads.
"""


def overview(reads, zot):
    def row(clients, peer, other):
        return summary.Row(
            case=f'Look up a tag in a cluster, {clients} clients',
            unit='requests/s',
            hansa=round(reads[False, clients][1]),
            peer=peer,
            other=round(other),
        )

    rows = [row(8, 'one Hansa node', reads[False, 8][0])]
    if zot:
        rows.append(row(8, 'zot, 3 nodes, one copy, no fsync (its fastest node)', max(zot[8])))
    return rows


def start_cluster(stack, directory, **settings):
    cluster = cluster_testing.DisposableCluster(directory, extra={'cluster': settings})
    stack.callback(cluster.stop)
    cluster.begin()
    return cluster


def measure(directory):
    with contextlib.ExitStack() as stack:
        server = peers.start_hansa(directory)
        stack.callback(server.stop)
        cluster = start_cluster(stack, directory / 'leased')
        version = cluster.etcd_status(cluster.nodes[0])['version']
        leased = Target(cluster.urls)
        cluster.wait_leases()
        reads, write_rate = compare_reads(Target([server.url]), leased)
        unleased = Target(start_cluster(stack, directory / 'unleased', readLease=0).urls)
        barriers = {clients: unleased.rate(clients) for clients in CLIENTS}
        cluster.wait_leases()
        puts = compare_writes(leased, unleased)
    zot = measure_zot(directory) if 'ZOT_BIN' in os.environ else None
    return table(version, reads, write_rate, barriers, zot, puts), overview(reads, zot)


if __name__ == '__main__':
    summary.run(__doc__, HEADING, 'cluster-reads', measure)
