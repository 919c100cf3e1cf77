#!/usr/bin/env python3
"""Whether those who pull feel the upkeep: latencies of a manifest GET by tag at parts of the load that the server takes,
alone and while collection, scrubs, slow readers and pushes go on, in one run. The load is open (oha): requests are due at
their time whether or not earlier ones were answered, so a pause of the server counts for all that came in it.
"""
import collections
import contextlib
import http.client
import itertools
import json
import multiprocessing
import os
import pathlib
import random
import signal
import socket
import statistics
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'tests/lib'))
import hansa_testing as ht  # noqa: E402
import loads  # noqa: E402
import peers as servers  # noqa: E402
import report  # noqa: E402

OHA = ht.CLIENTS / 'oha'
SECONDS, ROUNDS = 8, 3
WARM_SECONDS = 8  # until the first that was pushed is collected
REST_SECONDS, AT_REST = 30, 0.03  # at most so long until a server takes no more than so much of a core
WORKERS = 32  # connections that measure what the server takes
CONNECTIONS = 100  # of the open load
READERS, READ_BYTES = 200, 16 * 1024  # each so many bytes in a second
PUSHERS, PUSHES, PUSHED = 20, 100, 4096  # processes, so many that slow answers do not lower the rate; pushes a second of all; bytes of a layer
TAGS = 10  # that each pusher moves: what they showed before is collected
SCRUB_RATE = 50  # MiB a second, as the periodic one does
LAYERS, LAYER = 20, 10 * loads.MIB  # what is scrubbed and read slowly
LOADS = (0.5, 0.25)
BAR = 2.0
HEADING = '## Beside upkeep'
CONFIG = {'storage': {'gc': True, 'gcDelay': '4s', 'gcInterval': '1s',
                      'retention': {'delay': '4s', 'policies': [{'repositories': ['**'], 'deleteUntagged': True}]}}}


def pull(url, rate, seconds):
    """oha's report. `rate` 0: as fast as WORKERS can."""
    speed = ['-q', str(rate), '--latency-correction', '-c', str(CONNECTIONS)] if rate else ['-c', str(WORKERS)]
    done = subprocess.run([OHA, *speed, '-z', f'{seconds}s', '--no-tui', '--output-format', 'json', '-w', '-H', f'Accept: {ht.OCI_MANIFEST}',
                           url], capture_output=True, text=True)
    if done.returncode:
        raise SystemExit(f'oha ended with {done.returncode}: {done.stderr}')
    found = json.loads(done.stdout)
    if set(found['statusCodeDistribution']) != {'200'} or found['errorDistribution']:
        raise SystemExit(f'a client that asks for {url} got {found["statusCodeDistribution"]} {found["errorDistribution"]}')
    return {'rate': found['summary']['requestsPerSec'], **{name: found['latencyPercentiles'][name] * 1e3 for name in ('p50', 'p99')}}


def read_slowly(port, digest):
    """Until it is ended."""
    asked = f'GET /v2/bench/large/blobs/{digest} HTTP/1.1\r\nHost: localhost\r\n\r\n'.encode()
    wires = []
    while True:
        while len(wires) < READERS:
            wire = socket.socket()
            wire.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, READ_BYTES)
            wire.connect(('127.0.0.1', port))
            wire.sendall(asked)
            wires.append(wire)
        began = time.monotonic()
        for wire in list(wires):
            if not wire.recv(READ_BYTES):
                wires.remove(wire)
        time.sleep(max(0.0, began + 1 - time.monotonic()))


def push(port, number, count):
    """Images of one layer under tags that move, PUSHES / PUSHERS a second, until it is ended."""
    session = http.client.HTTPConnection('127.0.0.1', port, timeout=60)
    source, config, repository = random.Random(time.time_ns()), b'{}', f'bench/pushed{number}'
    loads.post_blob(session, repository, config)
    time.sleep(number / PUSHES)  # not all at once
    began = time.monotonic()
    for turn in itertools.count(1):
        layer = source.randbytes(PUSHED)
        loads.post_blob(session, repository, layer)
        session.request('PUT', f'/v2/{repository}/manifests/v{turn % TAGS}', loads.manifest(config, [layer]),
                        {'Content-Type': ht.OCI_MANIFEST})
        answer = session.getresponse()
        answer.read()
        if answer.status != 201:
            raise SystemExit(f'a manifest was not taken: {answer.status}')
        with count.get_lock():
            count.value += 1
        time.sleep(max(0.0, began + turn * PUSHERS / PUSHES - time.monotonic()))


def scrub(config_file):
    """Until it is ended, and then to the end of the scrub: the server would go on with it in a round that is meant to be alone."""
    ended = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: ended.set())
    while not ended.is_set():
        subprocess.run([ht.BINARY, 'scrub', config_file, '--rate', str(SCRUB_RATE)], stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, check=True)


@contextlib.contextmanager
def upkeep(peer, digest):
    """All of it goes on meanwhile; gives the count of pushes."""
    pushed = multiprocessing.Value('i', 0)
    tasks = [multiprocessing.Process(target=push, args=(peer.port, number, pushed)) for number in range(PUSHERS)]
    tasks += [multiprocessing.Process(target=read_slowly, args=(peer.port, digest)),
              multiprocessing.Process(target=scrub, args=(peer.server.config_file,))]
    for task in tasks:
        task.start()
        os.setpriority(os.PRIO_PROCESS, task.pid, 10)  # they stand for other machines: the client that measures must not wait for them
    try:
        time.sleep(WARM_SECONDS)
        yield pushed
        if not all(task.is_alive() for task in tasks):
            raise SystemExit('what should go on beside the load has ended')
    finally:
        for task in tasks:
            task.terminate()
            task.join()


def come_to_rest(peer):
    """Until what the last round pushed is collected."""
    for _ in range(REST_SECONDS):
        before = peer.cpu()
        time.sleep(1)
        if peer.cpu() - before < AT_REST:
            return


def fill(peer, folder):
    """The digest of a large blob."""
    blobs = [random.Random(number).randbytes(LAYER) for number in range(LAYERS)]
    for blob in (b'{}', *blobs):
        peer.push('bench/large', blob)
    peer.push_manifest('bench/large', 'v1', loads.manifest(b'{}', blobs))
    for blob in (b'{}', blobs[0][:PUSHED]):
        peer.push('bench/app', blob)
    body = loads.manifest(b'{}', [blobs[0][:PUSHED]])
    peer.push_manifest('bench/app', 'v1', body)
    (folder / 'www/manifest').write_bytes(body)
    return ht.sha256(blobs[0])


def measure(folder, server_cores, client_cores, parts):
    """For each of these parts of the most that Hansa answers there: (part, rate, rounds by who answers and when)."""
    folder.mkdir()
    with contextlib.ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, os.sched_getaffinity(0))
        os.sched_setaffinity(0, server_cores)
        hansa = servers.start_hansa(folder, **CONFIG)
        stack.callback(hansa.stop)
        nginx = servers.start_nginx(folder)
        stack.callback(nginx.stop)
        os.sched_setaffinity(0, client_cores)
        large = fill(hansa, folder)
        urls = {'hansa': f'{hansa.url}/v2/bench/app/manifests/v1', 'nginx': f'{nginx.url}/manifest'}
        most = pull(urls['hansa'], 0, SECONDS // 2)['rate']
        found = []
        for part in parts:
            rate, rounds = int(most * part), collections.defaultdict(list)
            for _ in range(ROUNDS):
                come_to_rest(hansa)
                for name, url in urls.items():
                    rounds[name, 'alone'].append(pull(url, rate, SECONDS))
                with upkeep(hansa, large) as pushed:
                    for name, url in urls.items():
                        before = pushed.value
                        rounds[name, 'beside'].append({**pull(url, rate, SECONDS), 'pushes': (pushed.value - before) / SECONDS})
            found.append((part, rate, rounds))
        return found


def table(folder):
    cores = sorted(os.sched_getaffinity(0))
    half = len(cores) // 2
    rows = [('apart', *row) for row in measure(folder / 'apart', cores[:half], cores[half:], LOADS)] if half else []
    rows += [('shared', *row) for row in measure(folder / 'shared', cores, cores, LOADS[:1])]
    text = f'''{HEADING}

`./dev bench busy`: GETs of a manifest by tag, at parts of the most that client and server do together; open load, medians of {ROUNDS} rounds
of {SECONDS} s. Beside it: {PUSHES} pushes/s of images whose tags move, their collection at the smallest grace, {READERS} readers of {READ_BYTES // 1024} KiB/s, and
scrubs at {SCRUB_RATE} MiB/s one after the other. Of the {len(cores)} cores the server has one half and all clients the other (apart), or all have all (shared).
The last column is the control: nginx answers the same GETs on the server's cores, while Hansa does all the rest.

| cores | load | requests/s | median alone, ms | beside | p99 alone, ms | beside | ratio of p99 (bar {BAR:.0f}x at 50 %) | pushes/s | nginx's ratio |
|---|---|---|---|---|---|---|---|---|---|
'''
    for placed, part, rate, rounds in rows:
        def of(when, key, name='hansa', rounds=rounds):
            return statistics.median(row[key] for row in rounds[name, when])
        text += (f'| {placed} | {part:.0%} | {rate:,} | {of("alone", "p50"):.2f} | {of("beside", "p50"):.2f} | {of("alone", "p99"):.2f} '
                 f'| {of("beside", "p99"):.2f} | {of("beside", "p99") / of("alone", "p99"):.2f}x | {of("beside", "pushes"):.0f} '
                 f'| {of("beside", "p99", "nginx") / of("alone", "p99", "nginx"):.2f}x |\n')
    return text


if __name__ == '__main__':
    report.run(__doc__, HEADING, table)
