#!/usr/bin/env python3
"""Measures a cold pull by several clients through a mirror of a slow upstream, and the mirror's memory.

The upstream is a Hansa behind one rate-limited link. zot is measured too if ./dev zot has built it.
With the argument `sequential`, it measures only the clients that pull their layers one after another.
HANSA_BENCH_QUICK=1 shrinks the sizes, to check the benchmark itself.
"""

import collections
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import os
import shutil
import socket
import socketserver
import statistics
import sys
import threading
import time
import urllib.parse

import bucket_testing
import cluster_testing
import hansa_testing
import mirror_testing
import report
import verdicts

HEADING = '## As a mirror'
QUICK = bool(os.environ.get('HANSA_BENCH_QUICK'))
ROUNDS, LAYER_MIB, LINK_MIB, MEMORY_MIB = (1, 2, 4, (8, 32)) if QUICK else (3, 16, 8, (256, 2048))
CLIENTS, LAYERS, PARALLEL_LAYERS = 8, 4, 3  # containerd and docker fetch three layers at a time.
SEQUENTIAL_HEADING = '## Sequential pulls through a mirror'
SEQUENTIAL_ROUNDS, SEQUENTIAL_LAYERS, SEQUENTIAL_LINK = 1 if QUICK else 5, 6, 40e6  # The link in bytes per second.
BLOCK = 64 * 1024
ZOT = hansa_testing.CLIENTS / 'zot-sync'
DEPLOYMENTS = {'single': 'one node', 'disks': 'three nodes on disks', 'bucket': 'three nodes on a bucket'}


class LinkHandler(socketserver.BaseRequestHandler):
    def handle(self):
        with socket.create_connection(('127.0.0.1', self.server.target)) as upstream:
            for end in (upstream, self.request):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.copy, args=(self.request, upstream, lambda size: None), daemon=True).start()
            self.copy(upstream, self.request, lambda size: self.server.transmit(self.client_address[1], size))

    @staticmethod
    def copy(source, sink, delay):
        with contextlib.suppress(OSError):
            while data := source.recv(BLOCK):
                delay(len(data))
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class Link(socketserver.ThreadingTCPServer):
    """A TCP relay whose responses share `rate` bytes per second. `sent` has their bytes by the client's port."""

    daemon_threads, allow_reuse_address, request_queue_size = True, True, 256

    def __init__(self, target, rate=LINK_MIB * bucket_testing.MIB):
        super().__init__(('127.0.0.1', hansa_testing.free_port()), LinkHandler)
        self.url, self.target, self.rate = f'http://127.0.0.1:{self.server_address[1]}', target, rate
        self.sent, self.lock, self.free_at, self.busy_port = collections.Counter(), threading.Lock(), 0.0, None
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def transmit(self, port, size):
        with self.lock:
            # The link makes up for a few late milliseconds, so that a busy machine does not slow it down.
            self.free_at = due = max(self.free_at, time.monotonic() - 0.02) + size / self.rate
            self.sent[port] += size
            if size == BLOCK:
                self.busy_port = port
        time.sleep(max(0.0, due - time.monotonic()))

    def total(self):
        with self.lock:
            return sum(self.sent.values())


def download(url, path, digest):
    """Verifies a blob without keeping it, and follows redirects."""
    target = urllib.parse.urlsplit(url + path)
    while True:
        with contextlib.closing(
            http.client.HTTPConnection(target.netloc, timeout=hansa_testing.CLIENT_SECONDS)
        ) as connection:
            connection.request('GET', target._replace(scheme='', netloc='').geturl())
            response = connection.getresponse()
            if response.status == 307:
                target = urllib.parse.urlsplit(urllib.parse.urljoin(target.geturl(), response.headers['Location']))
                continue
            if response.status != 200:
                raise verdicts.NotYet(f'GET {target.geturl()}: {response.status} {response.read(500)}')
            found = f'sha256:{hashlib.file_digest(response, "sha256").hexdigest()}'
            verdicts.require_ready(not response.length, f'{path} is incomplete')  # The bytes that were still due.
            verdicts.require_intact(found == digest, f'{path} has wrong bytes')
            return


def pull(url, repository, parallel):
    """Pulls the first platform of the index, and returns the bytes of its manifests and blobs."""
    index = mirror_testing.content(url, f'/v2/{repository}/manifests/v1')
    body = mirror_testing.content(url, f'/v2/{repository}/manifests/{json.loads(index)["manifests"][0]["digest"]}')
    blobs = [json.loads(body)['config'], *json.loads(body)['layers']]
    with concurrent.futures.ThreadPoolExecutor(parallel) as pool:
        list(pool.map(lambda blob: download(url, f'/v2/{repository}/blobs/{blob["digest"]}', blob['digest']), blobs))
    return len(index) + len(body) + sum(blob['size'] for blob in blobs)


def new_image(upstream, layers):
    repository = bucket_testing.new_directory()
    mirror_testing.push_index(
        bucket_testing.client(upstream), repository, 'v1', layers=layers, layer_size=LAYER_MIB * bucket_testing.MIB
    )
    return repository


def cold_round(upstream, link, urls, interrupt=None, layers=LAYERS, parallel=PARALLEL_LAYERS):
    """Returns (upstream bytes, time of the last client) relative to one direct pull, and the most retries of a client.

    `interrupt` is called when half of the image has crossed the link. A client that fails then tries the next node.
    """
    repository = new_image(upstream, layers)
    begin = time.monotonic()
    size = pull(link.url, repository, parallel)
    direct, before = time.monotonic() - begin, link.total()

    def client(number):
        for retries in range(len(urls) + 1):
            try:
                pull(urls[(number + retries) % len(urls)], repository, parallel)
                return retries
            except cluster_testing.TRANSIENT:
                if not interrupt or retries == len(urls):
                    raise
                assert interrupted.wait(mirror_testing.SECONDS)
        return None

    interrupted, begin = threading.Event(), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(client, number) for number in range(CLIENTS)]
        if interrupt:
            hansa_testing.wait_for(
                lambda: link.total() - before > size / 2, hansa_testing.CLIENT_SECONDS, 'half of the image'
            )
            dead = interrupt()
            urls = [url for url in urls if url != dead]  # As a load balancer would.
            interrupted.set()
        retries = max(future.result() for future in clients)
    return (link.total() - before) / size, (time.monotonic() - begin) / direct, retries


def row(case, rounds, target):
    fetched, seconds, retries = zip(*rounds)
    return (
        f'| {case} | {statistics.median(fetched):.3f} | {statistics.median(seconds):.2f} | {max(retries)} | {target} |'
    )


def on_demand(url):
    return mirror_testing.sync_config({'urls': [url], 'onDemand': True})


def cold_rows(directory, kind):
    print(f'cold pulls: {DEPLOYMENTS.get(kind, kind)}', file=sys.stderr)
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory)
        upstream = stack.enter_context(hansa_testing.Server(directory / 'upstream'))
        link = stack.enter_context(Link(upstream.port))
        if kind == 'zot':
            zot = stack.enter_context(hansa_testing.Server(directory / 'zot', program=ZOT, config=on_demand(link.url)))
            return [
                row(
                    'zot without `stream`',
                    [cold_round(upstream, link, [f'http://{zot.name}']) for _ in range(ROUNDS)],
                    '',
                )
            ]
        mirror = mirror_testing.Deployment(stack, directory / 'mirror', kind, on_demand(link.url))
        rows = [
            row(DEPLOYMENTS[kind], [cold_round(upstream, link, mirror.urls) for _ in range(ROUNDS)], '1.01, 1.2, 0')
        ]

        def kill():
            victim = mirror.node_at(link.busy_port)
            mirror.cluster.kill(victim.number)
            return victim.url

        if mirror.cluster:
            rows.append(
                row(
                    f'{DEPLOYMENTS[kind]}, a fetching one killed half-way',
                    [cold_round(upstream, link, mirror.urls, kill)],
                    '-, -, 1',
                )
            )
        return rows


def sequential_row(directory):
    with contextlib.ExitStack() as stack:
        upstream = stack.enter_context(hansa_testing.Server(directory / 'upstream'))
        link = stack.enter_context(Link(upstream.port, SEQUENTIAL_LINK))
        mirror = mirror_testing.Deployment(stack, directory / 'mirror', 'single', on_demand(link.url))
        rounds = [
            cold_round(upstream, link, mirror.urls, layers=SEQUENTIAL_LAYERS, parallel=1)
            for _ in range(SEQUENTIAL_ROUNDS)
        ]
        print('last client in each round:', *(f'{seconds:.2f}' for _, seconds, _ in rounds), file=sys.stderr)
        return row(DEPLOYMENTS['single'], rounds, '1.01, 1.1, 0')


def measure_sequential(directory):
    return f"""{SEQUENTIAL_HEADING}

In `./dev bench mirror sequential`, {CLIENTS} clients pull and verify {SEQUENTIAL_LAYERS} cold layers of {LAYER_MIB} MiB one after another, and so does
the direct pull. The link to the upstream carries {SEQUENTIAL_LINK / 1e6:.0f} MB per second. The figures are medians of {SEQUENTIAL_ROUNDS} rounds.

| mirror | upstream bytes | last client | most retries of a client | targets |
|---|---|---|---|---|
{sequential_row(directory)}
"""


def push_large_image(upstream, repository, mebibytes):
    """Pushes an image with one layer, and returns the layer's digest."""
    blocks, digest, node = (
        [os.urandom(bucket_testing.MIB)] * mebibytes,
        hashlib.sha256(),
        bucket_testing.client(upstream),
    )
    for block in blocks:
        digest.update(block)
    layer = {
        'mediaType': hansa_testing.OCI_LAYER,
        'digest': f'sha256:{digest.hexdigest()}',
        'size': mebibytes * bucket_testing.MIB,
    }
    node.timeout = hansa_testing.CLIENT_SECONDS
    bucket_testing.finish_upload(
        node,
        bucket_testing.begin_upload(node, repository),
        layer['digest'],
        blocks,
        {'Content-Length': str(layer['size'])},
    )
    node.push_blob(repository, b'{}')
    node.push_manifest(repository, 'v1', cluster_testing.manifest_of(b'{}', []) | {'layers': [layer]})
    return layer['digest']


def peak_mebibytes(directory, kind, mebibytes):
    """Returns the highest peak memory of a new node, after a client of each node has pulled a layer at full speed."""
    print(f'memory with a layer of {mebibytes} MiB: {DEPLOYMENTS[kind]}', file=sys.stderr)
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory)
        upstream = stack.enter_context(hansa_testing.Server(directory / 'upstream'))
        digest = push_large_image(upstream, 'large', mebibytes)
        mirror = mirror_testing.Deployment(stack, directory / 'mirror', kind, on_demand(f'http://{upstream.name}'))
        mirror_testing.content(mirror.urls[0], '/v2/large/manifests/v1')
        mirror_testing.together(lambda url: download(url, f'/v2/large/blobs/{digest}', digest), mirror.urls)
        # The peak must include the upload to a bucket, which can end after the pulls.
        client = mirror.clients()[0]
        mirror.wait(lambda: mirror_testing.has_stored(client, f'/v2/large/blobs/{digest}'), 'the blob is stored')
        pids = [node.pid for node in mirror.cluster.nodes] if mirror.cluster else [mirror.server.process.pid]
        return round(max(hansa_testing.resident(pid, 'VmHWM') for pid in pids) / bucket_testing.MIB)


def measure(directory):
    cold = [line for kind in [*DEPLOYMENTS, *['zot'] * ZOT.exists()] for line in cold_rows(directory / kind, kind)]
    memory = [
        f'| {name} | ' + ' | '.join(str(peak_mebibytes(directory / kind, kind, size)) for size in MEMORY_MIB) + ' |'
        for kind, name in DEPLOYMENTS.items()
    ]
    return (
        f"""{HEADING}

In `./dev bench mirror`, {CLIENTS} clients pull one platform of a cold image at the same time. It has {LAYERS} layers of {LAYER_MIB} MiB, and
the link to the upstream carries {LINK_MIB} MiB per second. The upstream bytes include HTTP headers and are relative to the size
of that platform. The time of the last client is relative to one direct pull. Both are medians of {ROUNDS} rounds, except with
the kill. All processes share one 2-core machine.

| mirror | upstream bytes | last client | most retries of a client | targets |
|---|---|---|---|---|
"""
        + '\n'.join(cold)
        + """

The peak memory of a node in MiB, while one layer is mirrored at full speed:

| mirror | """
        + ' | '.join(f'layer of {size} MiB' for size in MEMORY_MIB)
        + ' |\n|---|---|---|\n'
        + '\n'.join(memory)
        + '\n'
    )


if __name__ == '__main__':
    if 'sequential' in sys.argv:
        sys.argv.remove('sequential')
    else:
        report.run(__doc__, HEADING, measure)
    report.run(__doc__, SEQUENTIAL_HEADING, measure_sequential)
