#!/usr/bin/env python3
"""Measures how many small images per second a three-node cluster takes from concurrent clients.

Each client pushes to its own repository through one node, blob by blob, with POST and PUT. The cluster is compared with
one node, with a cluster of an earlier version (--baseline) and with zot's cluster (if ZOT_BIN is set). HANSA_BINARY and
HANSA_ETCD select other programs.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import socket
import statistics
import tempfile
import time

import cluster_testing as ct
import hansa_testing as ht
import loads
import peers
import report
import summary
from cluster_cost import cpu_seconds

NODES, CLIENTS, LAYERS, LAYER_BYTES = 3, 12, 10, 4096
BLOBS = LAYERS + 2  # With the configuration and the manifest.
REPLICATION_SECONDS = 120
BAR = 2.0
HEADING = '## Small images in a cluster'


class Client:
    """One connection. It parses only what a push needs, because the clients share the processors with the servers."""

    def __init__(self, port):
        self.socket = socket.create_connection(('127.0.0.1', port), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def request(self, status, method, path, body=b'', media_type='application/octet-stream'):
        """Returns the head of the response, which must have this status and no body."""
        head = f'{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: {media_type}\r\n'
        self.socket.sendall(f'{head}Content-Length: {len(body)}\r\n\r\n'.encode() + body)
        got = b''
        while b'\r\n\r\n' not in got and (more := self.socket.recv(65536)):
            got += more
        if not got.startswith(b'HTTP/1.1 %d ' % status):
            raise SystemExit(f'{method} {path} was answered with {got[:600]}')
        return got.decode()

    def push(self, repository, tag, blobs, manifest):
        for digest, blob in blobs:
            begun = self.request(202, 'POST', f'/v2/{repository}/blobs/uploads/')
            place = peers.path_of(re.search(r'\r\nlocation: *(\S+)', begun, re.IGNORECASE).group(1))
            self.request(201, 'PUT', f'{place}{"&" if "?" in place else "?"}digest={digest}', blob)
        self.request(201, 'PUT', f'/v2/{repository}/manifests/{tag}', manifest, ht.OCI_MANIFEST)


def new_image():
    """Returns the arguments of Client.push() after the repository."""
    tag = os.urandom(8).hex()
    layers = [os.urandom(LAYER_BYTES) for _ in range(LAYERS)]
    config = json.dumps({'architecture': 'amd64', 'os': 'linux', 'tag': tag}).encode()
    return tag, [(ht.sha256(blob), blob) for blob in (*layers, config)], loads.manifest(config, layers)


def push_all(ports, images):
    """Pushes `images` new images from each client and returns the seconds that it took."""
    work = [[new_image() for _ in range(images)] for _ in range(CLIENTS)]

    def run(number):
        client = Client(ports[number % len(ports)])
        with client.socket:
            for image in work[number]:
                client.push(f'bench/client{number}', *image)

    start = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(run, range(CLIENTS)))
    return time.monotonic() - start


class Servers:
    """Servers without background work and without costs that this benchmark counts."""

    def __init__(self, stack, servers):
        for server in servers:
            stack.callback(server.stop)
            server.start()
        self.ports = [server.port for server in servers]

    def wait_replicated(self, blobs):
        pass

    def costs(self):
        return {}


class HansaCluster:
    def __init__(self, stack, directory, program):
        self.cluster = ct.TestCluster(directory, NODES)
        self.cluster.tool.program = program
        stack.callback(self.cluster.stop)
        self.cluster.begin()
        self.ports = [node.ports['http'] for node in self.cluster.nodes]
        self.pids = [node.pid for node in self.cluster.nodes]
        self.etcd_pids = [node.etcd_pid for node in self.cluster.nodes]

    def wait_replicated(self, blobs):
        """Waits until every node has this many blob files."""
        for node in self.cluster.nodes:
            self.cluster.wait(lambda: sum(len(files) for _, _, files in os.walk(node.data / 'blobs')) >= blobs,
                              REPLICATION_SECONDS, f'node {node.number} to have all blobs')

    def costs(self):
        """Returns the totals so far."""
        proposals = self.cluster.etcd_metric(self.cluster.nodes[0], 'etcd_server_proposals_committed_total')
        return {'hansa_cpu_ms': cpu_seconds(self.pids) * 1e3, 'etcd_cpu_ms': cpu_seconds(self.etcd_pids) * 1e3,
                'etcd_proposals': proposals}


def zot_cluster(directory):
    ports = [ht.free_port() for _ in range(NODES)]
    members = {'members': [f'127.0.0.1:{port}' for port in ports], 'hashKey': 'sixteen letters.'}
    config = {'cluster': members}
    return [ht.Server(directory / str(port), port=port, config=config, program=os.environ['ZOT_BIN']) for port in ports]


def start(stack, directory, baseline):
    """Returns the systems to compare, by name."""
    systems = {'cluster': HansaCluster(stack, directory / 'cluster', None),
               'single': Servers(stack, [ht.Server(directory / 'single')])}
    if baseline:
        systems['baseline'] = HansaCluster(stack, directory / 'baseline', baseline.resolve())
    if 'ZOT_BIN' in os.environ:
        systems['zot'] = Servers(stack, zot_cluster(directory / 'zot'))
    return systems


def one_round(system, images, earlier):
    """Returns the rates and the costs per image. Each client has already pushed `earlier` images."""
    count, before = CLIENTS * images, system.costs()
    seconds = push_all(system.ports, images)
    pushed = time.monotonic()
    system.wait_replicated(CLIENTS * (earlier + images) * BLOBS)
    rates = {'images_per_second': count / seconds,
             'replicated_per_second': count / (seconds + time.monotonic() - pushed)}
    return rates | {name: (total - before[name]) / count for name, total in system.costs().items()}


def measure(directory, options):
    with contextlib.ExitStack() as stack:
        systems = start(stack, directory, options.baseline)
        rounds = {name: [] for name in systems}
        # The first round is not counted. It creates the repositories, the connections and most directories.
        for number in range(options.rounds + 1):
            for name, system in systems.items():
                rounds[name].append(one_round(system, options.images, number * options.images))
        cluster = systems['cluster'].cluster
        etcd = cluster.etcd_status(cluster.nodes[0])['version']
    medians = {name: {key: statistics.median(row[key] for row in rows[1:]) for key in rows[0]}
               for name, rows in rounds.items()}
    return {'etcd': etcd, 'rounds': options.rounds, 'baseline_name': options.baseline_name, 'systems': medians}


def table(results):
    systems = results['systems']
    titles = {'cluster': 'three nodes', 'baseline': f'three nodes at {results["baseline_name"]}', 'single': 'one node',
              'zot': 'three nodes of zot (one copy, no fsync)'}
    columns = ('images_per_second', 'replicated_per_second', 'hansa_cpu_ms', 'etcd_cpu_ms', 'etcd_proposals')

    def cells(system):
        return ' | '.join(f'{system[key]:.1f}' if key in system else '-' for key in columns)

    rows = ''.join(f'| {title} | {cells(systems[name])} |\n' for name, title in titles.items() if name in systems)
    text = f'''{HEADING}

In `./dev bench cluster-small-push`, {CLIENTS} clients push images of {LAYERS} layers of {LAYER_BYTES // 1024} KiB, blob by blob, through all nodes.
The nodes, three etcd {results['etcd']} servers and the clients share one machine with {len(os.sched_getaffinity(0))} cores. Results are medians of
{results['rounds']} alternating rounds. The second rate and the costs include the time until the last replica is written.

| | images/s | with all replicas | Hansa's CPU ms per image | etcd's CPU ms per image | etcd proposals per image |
|---|---|---|---|---|---|
{rows}'''
    if 'baseline' in systems:
        ratio = systems['cluster']['images_per_second'] / systems['baseline']['images_per_second']
        text += f'\nThe cluster takes images {ratio:.2f}x as fast as at {results["baseline_name"]}. The target is {BAR:.0f}x.\n'
    return text


def overview(systems):
    rates = {name: system['images_per_second'] for name, system in systems.items()}
    compared = {'single': 'one Hansa node', 'zot': 'zot, 3 nodes, one copy, no fsync'}
    case = f'Push small images to a cluster, {CLIENTS} clients'
    return [summary.Row(case, 'images/s', rates['cluster'], title, rates[name])
            for name, title in compared.items() if name in rates]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--baseline', type=pathlib.Path, metavar='BINARY', help='./dev also accepts a commit')
    parser.add_argument('--baseline-name', default='the baseline', help='what the table calls that version')
    parser.add_argument('--rounds', type=int, default=5)
    parser.add_argument('--images', type=int, default=6, help='images per client and round')
    parser.add_argument('--json', type=pathlib.Path, metavar='FILE', help='write the results to this file')
    parser.add_argument('--write', action='store_true', help='update the table in docs/benchmarks.md')
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix='hansa-bench-') as directory:
        results = measure(pathlib.Path(directory), options)
    print(table(results))
    if options.json:
        options.json.write_text(json.dumps(results, indent=1) + '\n')
    if options.write:
        report.write(table(results), HEADING)
        summary.record('small-pushes', overview(results['systems']))


if __name__ == '__main__':
    main()
