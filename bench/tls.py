#!/usr/bin/env python3
"""Compares the CPU time of Hansa and nginx over TLS: for a gigabyte, and for a small pull among many workers."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import statistics
import tempfile
import textwrap

import cluster_testing
import fleet
import hansa_testing
import loads
import peers
import report
import rollout_testing

HEADING = '## The cost of TLS'
ROUNDS, SECONDS, CONNECTIONS, WORKERS = 5, 2, 4, 600
BLOB_BYTES = 32 * peers.MIB
IMAGE = fleet.images(scale=0.2)[0]
TARGETS = {'gigabyte': 0.7, 'pull': 0.85}
MEMORY_PAUSE_SECONDS = 0.02
NGINX = (
    'ssl_protocols TLSv1.2 TLSv1.3; location ~ /manifests/ {{ default_type {type}; '
    'add_header Docker-Content-Digest {digest}; }}'
)
TUNING = (
    'ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256; output_buffers 1 256k; ssl_buffer_size 256k; '
    'ssl_session_tickets off;'
)


def contents():
    """Returns the blobs and the manifest of IMAGE, and the large blob."""
    layers = IMAGE.contents()
    config = json.dumps({'architecture': 'amd64', 'os': 'linux'}).encode()
    return [*layers, config], json.dumps(cluster_testing.manifest_of(config, layers)).encode(), os.urandom(BLOB_BYTES)


def start_servers(stack, directory, tls, baseline):
    """Returns the servers, of which nginx with its default settings is the first, and the path of the large blob."""
    blobs, manifest, large = contents()
    digest = hansa_testing.sha256(manifest)
    files = {f'blobs/{hansa_testing.sha256(blob)}': blob for blob in (*blobs, large)}
    for name, content in (files | {f'manifests/{fleet.TAG}': manifest, f'manifests/{digest}': manifest}).items():
        file = directory / 'www/v2' / IMAGE.repository / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    settings = NGINX.format(type=hansa_testing.OCI_MANIFEST, digest=digest)
    servers = {}
    for number, (label, tuning) in enumerate((('nginx', ''), ('nginx, tuned', TUNING))):
        servers[label] = peers.start_nginx(directory, f'nginx{number}', tls, settings=settings + tuning)
        stack.callback(servers[label].stop)
    for number, (label, program) in enumerate([*baseline.items(), ('Hansa', hansa_testing.BINARY)]):
        server = servers[label] = peers.start_hansa(directory, f'hansa{number}', tls, peers.USER, program=program)
        stack.callback(server.stop)
        for blob in files.values():
            server.push(IMAGE.repository, blob)
        server.push_manifest(IMAGE.repository, fleet.TAG, manifest)
    return servers, f'/v2/{IMAGE.repository}/blobs/{hansa_testing.sha256(large)}'


def accepted_connections():
    """Returns the connections that all servers of this machine have accepted."""
    lines = pathlib.Path('/proc/net/snmp').read_text().splitlines()
    names, values = (line.split() for line in lines if line.startswith('Tcp:'))
    return int(values[names.index('PassiveOpens')])


def measure_pulls(server, tls):
    """Returns the CPU milliseconds and the connections for each pull, and the peak of the private memory in MiB."""
    before, accepted, peak = server.cpu(), accepted_connections(), 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pulling = pool.submit(
            fleet.pull,
            [fleet.Group(WORKERS, [IMAGE])],
            [f'127.0.0.1:{server.port}'],
            tls=tls,
            check_digests=False,
            login=(peers.USER, peers.PASSWORD),
        )
        while not concurrent.futures.wait([pulling], MEMORY_PAUSE_SECONDS).done:
            peak = max(peak, server.private())
    if errors := fleet.errors(pulling.result()):
        raise SystemExit(f'tls: pulls from {server.name} failed: {errors}')
    return {
        'pull': (server.cpu() - before) * 1000 / WORKERS,
        'connections': (accepted_connections() - accepted) / WORKERS,
        'memory': peak / peers.MIB,
    }


def measure(directory, baseline, rounds):
    """Returns {server: {figure: median}}. The servers take turns, so that noise affects all alike."""
    with contextlib.ExitStack() as stack:
        stack.enter_context(rollout_testing.default_tls_settings())
        tls = hansa_testing.Certificates(directory / 'certificates', rsa=True)
        servers, path = start_servers(stack, directory, tls, baseline)
        results = {label: [] for label in servers}
        for _ in range(rounds):
            for label, server in servers.items():
                microseconds = loads.wrk(server, path, SECONDS, connections=CONNECTIONS)['cpu']
                results[label].append({'gigabyte': microseconds * 1e3 / BLOB_BYTES, **measure_pulls(server, tls)})
    return {
        label: {key: statistics.median(one[key] for one in own) for key in own[0]} for label, own in results.items()
    }


def section(figures, rounds):
    text = (
        f'In `./dev bench tls`, wrk downloads a blob of {BLOB_BYTES // peers.MIB} MiB on {CONNECTIONS} connections. '
        f"Then {WORKERS} workers with containerd's resolver start within a second, open their own connections, and "
        'pull an image of 2 MB with eight layers. They log in to Hansa with a password, and nginx serves files without '
        'a login. All use TLS 1.3 on loopback with an RSA key of 2,048 bits. The tuned nginx has AES-128, buffers of '
        f'256 KiB and no session tickets. The figures are medians of {rounds} alternating rounds. This section may be '
        'from another build than the other sections.'
    )
    lines = [
        HEADING,
        '',
        textwrap.fill(text, 120),
        '',
        f'| Server | CPU seconds per GB (target {TARGETS["gigabyte"]}x) | CPU ms per pull (target {TARGETS["pull"]}x) '
        '| Connections per pull | Peak private memory during the pulls, MiB |',
        '|---|---|---|---|---|',
    ]
    for label, own in figures.items():
        cells = ' | '.join(f'{own[key]:.2f} ({own[key] / figures["nginx"][key]:.2f}x)' for key in TARGETS)
        lines.append(f'| {label} | {cells} | {own["connections"]:.1f} | {own["memory"]:.0f} |')
    return '\n'.join(lines) + '\n'


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--baseline', type=os.path.abspath, help='an earlier binary; ./dev also accepts a commit')
    parser.add_argument('--baseline-name', default='the baseline', help='its name in the table')
    parser.add_argument('--rounds', type=int, default=ROUNDS)
    parser.add_argument('--write', action='store_true', help='update the section in docs/benchmarks.md')
    options = parser.parse_args()
    baseline = {f'Hansa at {options.baseline_name}': options.baseline} if options.baseline else {}
    with tempfile.TemporaryDirectory(prefix='hansa-bench-') as directory:
        text = section(measure(pathlib.Path(directory), baseline, options.rounds), options.rounds)
    print(text)
    if options.write:
        report.replace_section(text, HEADING)


if __name__ == '__main__':
    main()
