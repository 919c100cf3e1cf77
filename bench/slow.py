#!/usr/bin/env python3
"""Makes one of three members slow, and measures pushes and pulls through the other two. Requires root.

A row is FAULT-ROLE, such as disk-0.5-leader. An argument selects the rows that contain it, and the default is all of
them. The row `equal` runs only if it is named: it puts full load on equal members, and counts slow marks and elections.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import json
import math
import multiprocessing
import os
import sys
import threading
import time

import cluster_testing
import hansa_testing
import isolation
import report
import slow_machines

HEADING, EQUAL_HEADING = '## One slow member', '## Equal members under full load'
FAULTS = {
    'disk-0.1': lambda machine: machine.slow_disk(0.1),
    'disk-0.5': lambda machine: machine.slow_disk(0.5),
    'disk-2': lambda machine: machine.slow_disk(2),
    'frozen': lambda machine: machine.frozen_disk(),
    'link': lambda machine: machine.thin_link(1),
    'cpu': lambda machine: machine.little_cpu(0.1),
}
ROWS = [f'{fault}-{role}' for fault in FAULTS for role in ('leader', 'follower')]
WARM_SECONDS, SETTLE_SECONDS, TIMEOUT = 1, 20, 120
CLIENTS, PERIOD = (
    6,
    0.5,
)  # Each client begins a push and a pull once per period, unless the last ones are still running.
LAYERS = (4096, 4096, 300_000)  # bytes; small layers travel in batches, and larger ones are relayed
FULL_CLIENTS, FULL_LAYERS = 12, (4096,) * 9 + (300_000,)
MAX_RATIO = 2
Sample = collections.namedtuple('Sample', 'kind began seconds error')


def run_client(number, urls, layers, period, over):
    """Pushes images through one member and pulls them through the next, without retries. Returns the samples."""
    source, target = (cluster_testing.Node(urls[(number + i) % len(urls)], TIMEOUT) for i in (0, 1))
    repository, samples = f'app{number}', []

    def timed(kind, work, *arguments):
        began, result, error = time.monotonic(), None, None
        try:
            result = work(*arguments)
        except (AssertionError, *cluster_testing.NO_ANSWER) as failure:
            error = repr(failure)
        samples.append(Sample(kind, began, time.monotonic() - began, error))
        return result

    def pull(tag, digest, blobs):
        assert target.check_tag(repository, tag, digest), 'the answer is stale'
        for blob in blobs:
            target.blob(repository, blob)

    for count in itertools.count(number):
        if over.wait(period and (number * period / CLIENTS - time.monotonic()) % period):
            return samples
        if pushed := timed('push', source.push_image, repository, f'v{count}', 1, 1, layers[count % len(layers)]):
            timed('pull', pull, f'v{count}', *pushed)


def slow_members(node):
    return {member['id']: member['slow'] for member in node.members() if member.get('slow')}


def count_failures(samples, onset):
    failed = [sample for sample in samples if sample.error]
    for sample in failed[:3]:
        print(
            f'a {sample.kind} at {sample.began - onset:.1f} s failed after {sample.seconds:.1f} s: {sample.error}',
            file=sys.stderr,
        )
    return len(failed)


def p99(samples, kind, start):
    """Returns the 99th percentile in milliseconds of the requests that ended after `start`."""
    times = sorted(one.seconds for one in samples if one.kind == kind and one.began + one.seconds >= start)
    return 1000 * times[math.ceil(len(times) * 0.99) - 1] if times else math.inf


class Row(hansa_testing.TestCase):
    """One measurement on a new cluster. The row `healthy` has no fault."""

    def __init__(self, name, seconds):
        super().__init__()
        self.name, self.seconds = name, seconds
        self.setUp()
        try:
            self.measure()
        finally:
            self.doCleanups()

    @isolation.isolated
    def measure(self, stack):
        fault, _, role = self.name.rpartition('-')
        cluster = slow_machines.LinkedCluster(self, stack)
        cluster.begin()
        leader = cluster.wait_leader()
        slow = leader if role == 'leader' else next(node for node in cluster.nodes if node is not leader)
        others, over, self.named = [node for node in cluster.nodes if node is not slow], threading.Event(), ''
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(CLIENTS))
        stack.callback(over.set)
        clients = [
            pool.submit(run_client, n, [node.url for node in others], LAYERS, PERIOD, over) for n in range(CLIENTS)
        ]
        time.sleep(WARM_SECONDS)
        with FAULTS[fault](slow.machine) if fault else contextlib.nullcontext():
            onset = time.monotonic()
            while (elapsed := time.monotonic() - onset) < SETTLE_SECONDS + self.seconds:
                if fault and not self.named and (causes := slow_members(others[0]).get(slow.id)):
                    self.named = f'{", ".join(causes)} after {elapsed:.0f} s'
                time.sleep(1)
            over.set()
            samples = [sample for client in clients for sample in client.result()]
        self.count, self.failed = len(samples), count_failures(samples, onset)
        self.p99 = [p99(samples, kind, onset + SETTLE_SECONDS) for kind in ('push', 'pull')]
        if self.failed:
            print(cluster.log(), file=sys.stderr)


def matrix(rows, seconds):
    """Yields the cells of each row, and whether it meets the target."""
    healthy = Row('healthy', seconds)
    for row in itertools.chain([healthy], (Row(name, seconds) for name in rows)):
        ratios = [own / base for own, base in zip(row.p99, healthy.p99)]
        cells = [row.name, f'{row.failed} of {row.count}', row.named or 'no']
        cells += [f'{own:.0f} ({ratio:.1f}x)' for own, ratio in zip(row.p99, ratios)]
        yield cells, not row.failed and max(ratios) <= MAX_RATIO and (row is healthy or row.named)


def equal(seconds):
    case, marked = cluster_testing.TestCase(), {}
    case.setUp()
    with contextlib.ExitStack() as stack:
        stack.callback(case.doCleanups)
        cluster = case.cluster(kind=cluster_testing.DisposableCluster)
        over = stack.enter_context(multiprocessing.Manager()).Event()
        pool = stack.enter_context(concurrent.futures.ProcessPoolExecutor(FULL_CLIENTS))
        stack.callback(over.set)
        term, began = int(cluster.etcd_status(cluster.wait_leader())['raftTerm']), time.monotonic()
        clients = [pool.submit(run_client, n, cluster.urls, FULL_LAYERS, 0, over) for n in range(FULL_CLIENTS)]
        while time.monotonic() - began < seconds:
            for node in cluster.nodes:
                marked |= slow_members(node)
            time.sleep(2)
        over.set()
        samples = [sample for client in clients for sample in client.result()]
        changes = int(cluster.etcd_status(cluster.wait_leader())['raftTerm']) - term
    failed = count_failures(samples, began)
    yield (
        [f'{failed} of {len(samples):,}', json.dumps(marked) if marked else 'none', changes],
        not (failed or marked or changes),
    )


def table(options, heading, introduction, columns, measure):
    """Prints a table row by row, and returns whether all rows meet the target."""
    lines, good = (
        [f'{heading}\n\n{introduction}\n\n| etcd | {" | ".join(columns)} |\n|{"---|" * (len(columns) + 1)}'],
        True,
    )
    print(lines[0], flush=True)
    for program in options.etcd or [cluster_testing.tool.binaries()[1]]:
        os.environ['HANSA_ETCD'] = str(program)
        version = hansa_testing.run(program, '--version').stdout.split()[2]
        for cells, met in measure():
            lines.append(f'| {version} | {" | ".join(map(str, cells))} |')
            print(lines[-1], flush=True)
            good = good and bool(met)
    if options.write:
        report.write('\n'.join(lines) + '\n', heading)
    return good


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('rows', nargs='*', metavar='ROW', help=f'equal, or a part of: {", ".join(ROWS)}')
    parser.add_argument('--etcd', nargs='+', metavar='PROGRAM', help='the etcd programs to measure')
    parser.add_argument('--seconds', type=int, default=9, help='the measured time of each row (default: %(default)s)')
    parser.add_argument('--equal-seconds', type=int, default=600, help='the length of `equal` (default: %(default)s)')
    parser.add_argument('--write', action='store_true', help='update the tables in docs/benchmarks.md')
    options, good = parser.parse_args(), True
    if unknown := [word for word in options.rows if word != 'equal' and not any(word in row for row in ROWS)]:
        parser.error(f'no row matches {unknown[0]}')
    if rows := [row for row in ROWS if any(word in row for word in options.rows or [''])]:
        text = f"""`./dev bench slow` gives one of three members a slow disk (seconds per fsync), a frozen disk, a link of 1 Mbit/s or a
tenth of its CPU time, while it is etcd's leader or a follower. Clients push and pull {CLIENTS / PERIOD:.0f} images/s through the other two,
without retries. Failures count from the onset, and the p99 covers {options.seconds} s from {SETTLE_SECONDS} s after it."""
        columns = ['fault', 'failed', 'named as slow', 'p99 of pushes, ms', 'p99 of pulls, ms']
        good = table(options, HEADING, text, columns, lambda: matrix(rows, options.seconds))
    if 'equal' in options.rows:
        text = (
            f'`./dev bench slow equal` lets {FULL_CLIENTS} clients push and pull '
            f'without a pause for {options.equal_seconds} s.'
        )
        columns = ['failed', 'marked as slow', 'changes of the leader']
        good &= table(options, EQUAL_HEADING, text, columns, lambda: equal(options.equal_seconds))
    sys.exit(0 if good else 'a row misses its target')


if __name__ == '__main__':
    main()
