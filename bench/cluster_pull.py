#!/usr/bin/env python3
"""Measures many clients pulling one image through one address, from clusters of 1, 2, 3 and 5 nodes.

Each node has a network namespace and a link that tbf limits in both directions. The clients' link is unlimited. The
kernel counts the bytes at the switch. The clients are curl processes that fetch three layers at a time and follow
redirects. With --ranges, the image is one layer of the same total size, fetched in ranges of 16 MiB. Each namespace's
hosts file defines the names n1.hansa.test and so on. Needs root (ip, tc).

With --replicas R, each blob is stored on R of five nodes, and the other nodes must make extra copies while they serve.
"""
import argparse
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time

import cluster_testing as ct
import hansa_testing as ht
import plot
import report
import summary
from net_cluster import CLIENT, NetCluster, NetNode, Network, run

LAYERS, CLIENTS, PARALLEL = 8, 20, 3
TBF_PAYLOAD = 0.957  # The fraction of the link rate that remains after Ethernet, IP and TCP headers.
HEADING = '## Pulling one image from N nodes'
REPLICAS_HEADING = '## Pulling one image that only some nodes store'
PART = 16 * 1024 * 1024  # bytes
LEAST = 0.90  # The target, as a fraction of the combined rate of N links.


def busy():
    """Returns the machine's (busy, total) CPU ticks."""
    ticks = [int(word) for word in pathlib.Path('/proc/stat').read_text().splitlines()[0].split()[1:9]]
    return sum(ticks) - ticks[3] - ticks[4], sum(ticks)


def push(url, layers, size):
    client, source = ct.Node(url, 300.0), random.Random(1)
    # One call of randbytes returns less than 256 MiB.
    blobs = [b''.join(source.randbytes(min(PART, size - at)) for at in range(0, size, PART)) for _ in range(layers)]
    for blob in blobs:
        client.push_blob('hot/app', blob)
    client.push_blob('hot/app', b'{}')
    client.push_manifest('hot/app', 'v1', ct.manifest_of(b'{}', blobs))
    return [ht.sha256(blob) for blob in blobs]


def wait_for_replication(cluster, digests):
    """Waits until the first node redirects clients to every other node for every layer."""
    client = ct.Node(cluster.nodes[0].url, 60.0)
    names = {node.url for node in cluster.nodes[1:]}
    for digest in digests:
        seen, end = set(), time.monotonic() + 300
        while not names <= seen:
            if time.monotonic() > end:
                raise ct.tool.ClusterError(f'clients are redirected to {seen} only')
            answer = client.request('GET', f'/v2/hot/app/blobs/{digest}', None, {'Range': 'bytes=0-1048575'})
            seen.add(answer.headers.get('Location', '').split('/v2/')[0])
    time.sleep(30)  # Let the load from these requests decay, so that the nodes start evenly.


def wait_for_shares(cluster, digests, replicas):
    """Waits until each layer is on exactly `replicas` disks, without requesting it, so that it starts cold."""
    def settled():
        status = json.loads(ct.tool.get(cluster.nodes[0].url + '/v2/_hansa/cluster')[1])
        return (not any(m['repair']['pending'] or m['repair']['surplus'] for m in status['members']) and
                all(sum(ct.has_blob(node, digest) for node in cluster.nodes) == replicas for digest in digests))
    # The two replicas of a push may lie outside the placement, and the members report that only after a moment.
    time.sleep(3)
    if not ct.tool.wait_until(settled, 120, 0.5):
        raise ct.tool.ClusterError(f'the layers are not stored on {replicas} nodes each')


def pull(url, pieces):
    """Runs all clients and returns the seconds taken. Each starts at a different (digest, range or None) of `pieces`.
    """
    jobs = []
    for number in range(CLIENTS):
        begin = number * len(pieces) // CLIENTS if len(pieces) > CLIENTS else number % len(pieces)
        words = ['curl', '--parallel', '--parallel-max', str(PARALLEL)]
        for index, (digest, part) in enumerate(pieces[begin:] + pieces[:begin]):
            words += ['--next'] if index else []
            words += ['-sS', '-L', '--fail', '-o', '/dev/null', *(['-r', part] if part else [])]
            words.append(f'{url}/v2/hot/app/blobs/{digest}')
        jobs.append(words)
    start = time.monotonic()
    running = [subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) for words in jobs]
    # In parallel mode curl always writes its progress to standard error.
    failures = [error.decode()[-200:] for job in running if (error := job.communicate()[1]) is not None and job.returncode]
    if failures:
        raise ct.tool.ClusterError(f'{len(failures)} clients failed: {failures[0]}')
    return time.monotonic() - start


def measure(network, url, pieces, payload):
    before, ticks = network.sent(), busy()
    seconds = pull(url, pieces)
    after, later = network.sent(), busy()
    return {'nodes': network.nodes, 'seconds': seconds, 'sent': [b - a for a, b in zip(before, after)], 'payload': payload,
            'busy': (later[0] - ticks[0]) / (later[1] - ticks[1])}


def inside(options):
    """Measures one cluster size from the clients' namespace and prints the results as JSON."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-bench-'))
    cluster = NetCluster(directory / 'cluster')
    network = Network(options.inside, options.rate)
    size = options.layer_mib * 1024 * 1024
    try:
        shares = {'cluster': {'replicas': options.replicas}} if options.replicas else {}
        cluster.prepare(options.inside, shares, NetNode)
        cluster.up()
        layers = 1 if options.ranges else options.layers
        size = size * options.layers // layers
        digests = push(cluster.nodes[0].url, layers, size)
        if options.replicas:
            wait_for_shares(cluster, digests, options.replicas)
        else:
            wait_for_replication(cluster, digests)
        parts = [f'{at}-{min(at + PART, size) - 1}' for at in range(0, size, PART)] if options.ranges else [None]
        pieces = [(digest, part) for digest in digests for part in parts] * options.rounds
        print(json.dumps(measure(network, cluster.nodes[0].url, pieces, CLIENTS * options.rounds * layers * size)))
    finally:
        cluster.down()
        shutil.rmtree(directory, ignore_errors=True)


def sizes(program, options, client_rate=None, more=()):
    """Runs `program --inside N` in the clients' namespace for each cluster size and yields its results."""
    name = pathlib.Path(program).stem.replace('_', '-')
    if os.geteuid():
        sys.exit(f'{name}: needs root, for network namespaces')
    for count in map(int, options.nodes.split(',')):
        with Network(count, options.rate, client_rate):
            done = run('ip', 'netns', 'exec', CLIENT, sys.executable, program, '--inside', count, '--rate', options.rate, *more,
                       check=False)
        if done.returncode:
            sys.exit(f'{name}: {done.stdout}{done.stderr}')
        yield json.loads(done.stdout.strip().splitlines()[-1])


def show(lines, heading, write):
    text = '\n'.join(lines) + '\n'
    print(text)
    if write:
        report.write(text, heading)


def row(figures, rate):
    sent, payload = figures['sent'], figures['payload']
    ideal = figures['nodes'] * rate * 1e6 / 8 * TBF_PAYLOAD
    own = payload / figures['nodes']
    return (f'| {figures["nodes"]} | {payload / figures["seconds"] * 8 / 1e6:.0f} | {payload / figures["seconds"] / ideal:.2f} | '
            f'{payload / figures["seconds"] * 8 / 1e6 / (figures["nodes"] * rate):.2f} | {max(sent) / min(sent):.2f} | '
            f'{(sent[0] / sum(sent) * payload - own) / payload * 100:+.1f} % | {figures["busy"] * 100:.0f} % |')


def overview(rates, link_rate):
    """Compares each cluster with one node. `rates` has Mbit/s by the number of nodes."""
    return [summary.Row(f'Pull one image from {nodes} nodes with links of {link_rate} Mbit/s', 'Mbit/s', rate,
                        'one Hansa node', rates[1]) for nodes, rate in rates.items() if nodes > 1 and 1 in rates]


def with_replicas(options):
    """Measures one layer, which is the worst case: without extra copies it could use only R links."""
    options.nodes = options.nodes or '5'
    layers = options.layers or 1
    rounds = options.rounds or max(1, 16 // layers)
    lines = [REPLICAS_HEADING, '',
             f'`./dev bench cluster-pull --replicas {options.replicas}` runs the same {CLIENTS} clients and links of {options.rate} Mbit/s. '
             f'Each layer is stored on {options.replicas} nodes,',
             f'and no client has pulled it before. Each client pulls the image {rounds} times. The time includes making the extra copies.', '',
             '| image | nodes | payload Mbit/s | fraction of payload capacity | fraction of link rate | bytes per node, max/min | excess of the first node | CPU busy |',
             '|---|---|---|---|---|---|---|---|']
    more = ('--replicas', options.replicas, '--layer-mib', options.layer_mib, '--layers', layers, '--rounds', rounds)
    for figures in sizes(__file__, options, more=(*more, *(['--ranges'] if options.ranges else []))):
        lines.append(f'| {layers} x {options.layer_mib} MiB{" in ranges" * options.ranges} ' + row(figures, options.rate))
    show(lines, REPLICAS_HEADING, options.write)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--nodes', help='cluster sizes; default: 1,2,3,5, or 5 with --replicas')
    parser.add_argument('--replicas', type=int, help='store each blob on this many nodes')
    parser.add_argument('--layers', type=int, help='with --replicas: layers of the image; default: 1')
    parser.add_argument('--rounds', type=int, help='with --replicas: pulls by each client; default: 16 layers in all')
    parser.add_argument('--rate', type=int, default=200, help='Mbit/s of each node\'s link')
    parser.add_argument('--layer-mib', type=int, default=16)
    parser.add_argument('--ranges', action='store_true', help='use one layer, fetched in ranges')
    parser.add_argument('--both', action='store_true', help='run without and then with --ranges')
    parser.add_argument('--write', action='store_true', help='update the table and the chart in docs/')
    parser.add_argument('--inside', type=int, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        return inside(options)
    if options.replicas:
        return with_replicas(options)
    options.nodes = options.nodes or '1,2,3,5'
    series = {}
    lines = [HEADING, '',
             f'`./dev bench cluster-pull` runs {CLIENTS} curl clients with {PARALLEL} concurrent requests each on a 2-core machine. '
             'They know only',
             f'the first node and pull one image of {LAYERS} x {options.layer_mib} MiB, or one layer of the same size in ranges '
             f'of {PART >> 20} MiB. Each node has a',
             f'link of {options.rate} Mbit/s.', '',
             '| image | nodes | payload Mbit/s | fraction of payload capacity | fraction of link rate | bytes per node, max/min | excess of the first node | CPU busy |',
             '|---|---|---|---|---|---|---|---|']
    for ranges in (False, True) if options.both else (options.ranges,):
        kind = 'one layer in ranges' if ranges else f'{LAYERS} layers'
        for figures in sizes(__file__, options, more=('--layer-mib', options.layer_mib, '--layers', LAYERS, '--rounds', 1,
                                                      *(['--ranges'] if ranges else []))):
            lines.append(f'| {kind} ' + row(figures, options.rate))
            series.setdefault(kind, {})[figures['nodes']] = figures['payload'] / figures['seconds'] * 8 / 1e6
            print(lines[-1], file=sys.stderr)
    if options.write:
        summary.record('cluster-pull', overview(series.get(f'{LAYERS} layers', {}), options.rate))
        plot.chart(ht.ROOT / 'docs/hot-image.svg', 'Pulling one image from N nodes through one address', series, options.rate, LEAST)
        lines += ['', '![aggregate throughput by number of nodes](hot-image.svg)']
    show(lines, HEADING, options.write)


if __name__ == '__main__':
    main()
