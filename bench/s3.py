#!/usr/bin/env python3
"""Compares one Hansa node with zot on the same local SeaweedFS, and counts the requests of an idle cluster.

A proxy counts the requests. Times and memory are measured without it. zot runs if ZOT_BIN is set, with dedupe on.
HANSA_BENCH_QUICK=1 shrinks the sizes and times, to check the benchmark itself.
"""
import collections
import contextlib
import hashlib
import os
import shutil
import statistics
import time

import bucket_testing as bt
import hansa_testing as ht
import report
import store_proxy

HEADING = '## On a bucket'
QUICK = bool(os.environ.get('HANSA_BENCH_QUICK'))
ROUNDS, LARGE_MIB, HUGE_MIB, IDLE_SECONDS = (1, 20, 40, 10) if QUICK else (5, 100, 2048, 180)
IDLE_NODES = 3
COUNTED = {'push': 'push of 10 layers of 10 KiB', 'cold': 'first pull of that image from another node', 'warm': 'second pull'}


def start(program, directory, store, url=None):
    storage = {'storageDriver': store.driver(url), 'dedupe': True, 'remoteCache': False}
    return ht.Server(directory / bt.new_directory(), program=program, config={'storage': storage, 'log': {'level': 'error'}})


def count_requests(program, directory):
    """Returns {case of COUNTED: requests}. Each is the round with the fewest, because periodic requests only add."""
    store, rounds, images = bt.Store(), collections.defaultdict(list), []
    with contextlib.ExitStack() as stack:
        proxy = store_proxy.Proxy(store.url)
        stack.callback(proxy.stop)
        with start(program, directory, store, proxy.url) as server:
            for number in range(ROUNDS):
                rounds['push'].append(proxy.record(lambda: images.append(bt.push_like_a_client(bt.client(server), f'app{number}', 'v1'))))
        server = stack.enter_context(start(program, directory, store, proxy.url))
        for number, image in enumerate(images):
            for case in ('cold', 'warm'):
                rounds[case].append(proxy.record(lambda: bt.pull(bt.client(server), f'app{number}', 'v1', image)))
    return {case: min(requests, key=len) for case, requests in rounds.items()}


def push_seconds(server, mebibytes):
    """Pushes a new blob with POST and PUT, and returns the time that took."""
    blocks = [os.urandom(bt.MIB)] * mebibytes
    digest = hashlib.sha256()
    for block in blocks:
        digest.update(block)
    node = bt.client(server)
    node.timeout = 600
    begin = time.monotonic()
    bt.finish_upload(node, bt.begin_upload(node, 'large'), f'sha256:{digest.hexdigest()}', blocks,
                     {'Content-Length': str(mebibytes * bt.MIB)})
    return time.monotonic() - begin


def time_pushes(programs, directory):
    """Returns the median seconds for each program. The rounds alternate between them."""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(start(program, directory, bt.Store())) for program in programs]
        rounds = [[push_seconds(server, LARGE_MIB) for server in servers] for _ in range(ROUNDS)]
    return [statistics.median(column) for column in zip(*rounds)]


def peak_mebibytes(program, directory):
    with start(program, directory, bt.Store()) as server:
        push_seconds(server, HUGE_MIB)
        peak = ht.resident(server.process.pid, 'VmHWM') / bt.MIB
    shutil.rmtree(server.directory)
    return peak


def idle_requests(directory):
    store = bt.Store()
    with contextlib.ExitStack() as stack:
        proxy = store_proxy.Proxy(store.url)
        stack.callback(proxy.stop)
        cluster = bt.Cluster(directory / 'idle', IDLE_NODES, store.config(proxy.url))
        stack.callback(cluster.stop)
        cluster.begin()
        cluster.clients(60.0)[0].push_image('app', 'v1')
        time.sleep(IDLE_SECONDS / 6)  # Lets the work that follows a start and a push end.
        return proxy.record(lambda: time.sleep(IDLE_SECONDS))


def by_kind(requests, divisor=1):
    counts = collections.Counter(request.kind for request in requests)
    return ', '.join(f'{round(count / divisor, 1):g} {kind}' for kind, count in counts.most_common()) or 'none'


def blob_reads(requests):
    return sum(r.kind == 'GET' and ('/objects/' in r.path or '/blobs/' in r.path) for r in requests)


def row(case, values, target=''):
    """`values` has Hansa's result and, if there is one, zot's."""
    return '| ' + ' | '.join([case, *map(str, [*values, '-'][:2]), target]) + ' |'


def measure(directory):
    programs = [ht.BINARY, *filter(None, [os.environ.get('ZOT_BIN')])]
    counts = [count_requests(program, directory) for program in programs]
    seconds = time_pushes(programs, directory)
    peaks = [peak_mebibytes(program, directory) for program in programs]
    idle, node_minutes = idle_requests(directory), IDLE_NODES * IDLE_SECONDS / 60
    idle_writes = sum(request.kind in store_proxy.WRITES for request in idle) / node_minutes
    rows = [row(f'{COUNTED["push"]}, requests', [len(count['push']) for count in counts], "1/4 of zot's"),
            row(f'push of {LARGE_MIB} MiB, ms', [round(value * 1000) for value in seconds], "1/2 of zot's"),
            row('warm pull, blobs read from the bucket', [blob_reads(count['warm']) for count in counts], '0'),
            row(f'push of {HUGE_MIB} MiB, peak memory in MiB', [round(peak) for peak in peaks], '256'),
            row(f'{IDLE_NODES} idle nodes, writes per node and minute', [f'{idle_writes:.1f}'], '3'),
            *(row(f'{text}, by kind', [by_kind(count[case]) for count in counts]) for case, text in COUNTED.items()),
            row('idle node and minute, by kind', [by_kind(idle, node_minutes)])]
    return f'''{HEADING}

`./dev bench s3` runs SeaweedFS, the registry and a sequential client on one 2-core machine. Hansa keeps its metadata in
the bucket, so its counts include the commit log. zot has dedupe on and keeps its database on the local disk. Times are
medians of {ROUNDS} alternating rounds.

| case | Hansa | zot | target |
|---|---|---|---|
''' + '\n'.join(rows) + '\n'


if __name__ == '__main__':
    report.run(__doc__, HEADING, measure)
