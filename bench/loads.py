"""Load generators. Most return {'cpu': the server's CPU time per unit of work, 'wall': the client's measurement}."""

import json
import os
import pathlib
import random
import re
import subprocess
import sys
import tempfile
import time

import hansa_testing

MIB = 1024 * 1024
CONNECTIONS = 32
PUSH_BYTES = 100 * MIB
SLICE = 1 * MIB
IMAGES, LAYERS, SMALL_LAYER = 20, 10, 4096
MAX_STOLEN_SHARE = 0.01  # The share of a latency measurement for which the hypervisor may withhold a processor.
MAX_LATENCY_ATTEMPTS = 8


def wrk(peer, path, seconds, script=None, connections=CONNECTIONS):
    """Runs a closed loop with an optional Lua `script`. Returns CPU µs per request and requests per second."""
    command = [
        'wrk',
        '-t1',
        f'-c{connections}',
        f'-d{seconds}s',
        '--timeout',
        '30s',
        '-H',
        f'Accept: {hansa_testing.OCI_MANIFEST}',
    ]
    for name, value in peer.fields.items():
        command += ['-H', f'{name}: {value}']
    with tempfile.NamedTemporaryFile('w', suffix='.lua') as file:
        if script:
            file.write(script)
            file.flush()
            command += ['-s', file.name]
        before = peer.cpu()
        done = subprocess.run([*command, f'{peer.url}{path}'], capture_output=True, text=True)
        cpu = peer.cpu() - before
    found = re.search(r'(\d+) requests in ([\d.]+)(s|m)', done.stdout)
    if not found or 'Non-2xx' in done.stdout or 'Socket errors' in done.stdout or int(found.group(1)) == 0:
        raise SystemExit(f'{peer.name} returned errors for {path}:\n{done.stdout}{done.stderr}')
    count = int(found.group(1))
    return {'cpu': cpu / count * 1e6, 'wall': count / seconds}


def stolen_seconds():
    """Returns the time since the boot for which the hypervisor withheld a processor: `steal` in proc_stat(5)."""
    return int(pathlib.Path('/proc/stat').read_text().split()[8]) / os.sysconf('SC_CLK_TCK')


def latencies(url, connections, seconds):
    """Runs manifest GETs in a closed loop. Returns the median and p99 in milliseconds, and requests per second.

    A measurement is repeated if the hypervisor paused the machine. wrk also counts the requests that it would have sent
    during a pause, so pauses of more than 1 % of the time decide the p99, whatever the server does. If every
    attempt is paused, the function prints a warning and returns the attempt with the shortest pauses.
    """
    attempts = []
    for _ in range(MAX_LATENCY_ATTEMPTS):
        before = stolen_seconds()
        result = latencies_of_one_run(url, connections, seconds)
        stolen = stolen_seconds() - before
        if stolen <= MAX_STOLEN_SHARE * seconds:
            return result
        attempts.append((stolen, result))
    stolen, result = min(attempts, key=lambda attempt: attempt[0])
    print(
        f'warning: the hypervisor paused this machine for {stolen:.2f} s or more in each of {len(attempts)} '
        f'measurements, so the p99 of {result[1]:.2f} ms may be too high; use a machine with dedicated processors',
        file=sys.stderr,
    )
    return result


def latencies_of_one_run(url, connections, seconds):
    done = subprocess.run(
        [
            'wrk',
            '-t1',
            f'-c{connections}',
            f'-d{seconds}s',
            '--latency',
            '-H',
            f'Accept: {hansa_testing.OCI_MANIFEST}',
            url,
        ],
        capture_output=True,
        text=True,
    )
    if done.returncode or 'Non-2xx' in done.stdout or 'Socket errors' in done.stdout:
        raise SystemExit(f'requests for {url} got errors:\n{done.stdout}{done.stderr}')

    def milliseconds(name):
        value, unit = re.search(rf'{name}%\s+([\d.]+)(us|ms|s)', done.stdout).groups()
        return float(value) * {'us': 0.001, 'ms': 1, 's': 1000}[unit]

    return milliseconds('50'), milliseconds('99'), float(re.search(r'Requests/sec:\s+([\d.]+)', done.stdout).group(1))


def heads(peer, path, seconds):
    """Sends HEAD requests in rounds. wrk cannot do this, because it waits for a response body."""
    lines = ''.join(
        f'{name}: {value}\r\n' for name, value in {'Accept': hansa_testing.OCI_MANIFEST, **peer.fields}.items()
    )
    request = f'HEAD {path} HTTP/1.1\r\nHost: localhost\r\n{lines}\r\n'.encode()
    sockets = [peer.connect() for _ in range(CONNECTIONS)]
    before, start, count = peer.cpu(), time.monotonic(), 0
    while time.monotonic() - start < seconds:
        for sock in sockets:
            sock.sendall(request)
        for sock in sockets:
            if b' 200 ' not in sock.recv(65536)[:20]:
                raise SystemExit(f'{peer.name} did not answer HEAD {path}')
        count += len(sockets)
    wall = time.monotonic() - start
    for sock in sockets:
        sock.close()
    return {'cpu': (peer.cpu() - before) / count * 1e6, 'wall': count / wall}


def download(peer, path, seconds, size, part=None):
    """Downloads a blob repeatedly on one connection, whole or in ranges. Returns CPU seconds per GB and MB/s.

    The first download is not measured, because only some servers have the blob in the page cache after its push."""
    buffer = bytearray(SLICE)
    lines = ''.join(f'{name}: {value}\r\n' for name, value in peer.fields.items())
    ranges = (
        [''] if part is None else [f'Range: bytes={at}-{at + part - 1}\r\n' for at in range(0, size - part + 1, part)]
    )

    def fetch(sock):
        for ranged in ranges:
            sock.sendall(f'GET {path} HTTP/1.1\r\nHost: localhost\r\n{lines}{ranged}\r\n'.encode())
            receive(peer, sock, part or size, buffer, b' 206 ' if ranged else b' 200 ')
        return len(ranges) * (part or size)

    with peer.connect() as sock:
        fetch(sock)
        before, start, total = peer.cpu(), time.monotonic(), 0
        while time.monotonic() - start < seconds:
            total += fetch(sock)
    wall = time.monotonic() - start
    return {'cpu': (peer.cpu() - before) / total * 1e9, 'wall': total / wall / 1e6}


def receive(peer, sock, size, buffer, status):
    got = sock.recv(65536)
    while b'\r\n\r\n' not in got:
        got += sock.recv(65536)
    if status not in got[:20]:
        raise SystemExit(f'{peer.name} answered {got[:200]}')
    left = size - (len(got) - got.index(b'\r\n\r\n') - 4)
    while left > 0:
        some = sock.recv_into(buffer, min(left, SLICE))
        if some == 0:
            raise SystemExit(f'{peer.name} closed the connection in the middle of a body')
        left -= some


def fresh(size, count, seed):
    """Returns bodies that no server has stored. Call it before the measurement starts."""
    return [random.Random(f'{seed} {number}').randbytes(size) for number in range(count)]


def upload(peer, size, seed, chunk=None):
    """Pushes new blobs on one connection. Returns CPU seconds per GB and MB/s."""
    bodies = fresh(size, max(1, PUSH_BYTES // size), f'{peer.name} {seed}')
    session = peer.session()
    before, start = peer.cpu(), time.monotonic()
    for body in bodies:
        peer.push(f'bench/push{seed}', body, session, chunk)
    wall, total = time.monotonic() - start, size * len(bodies)
    session.close()
    return {'cpu': (peer.cpu() - before) / total * 1e9, 'wall': total / wall / 1e6}


def push_images(peer, seed, count=IMAGES, layers=LAYERS, size=SMALL_LAYER):
    """Pushes images of small layers on one connection. Returns CPU and wall milliseconds per image."""
    images = [fresh(size, layers, f'{peer.name} image {seed} {number}') for number in range(count)]
    session = peer.session()
    before, start = peer.cpu(), time.monotonic()
    for number, parts in enumerate(images):
        config = f'{{"architecture":"amd64","os":"linux","seed":"{seed} {number}"}}'.encode()
        for blob in (config, *parts):
            peer.push(f'bench/image{seed}', blob, session)
        peer.push_manifest(f'bench/image{seed}', f'v{number}', manifest(config, parts), session)
    wall = time.monotonic() - start
    session.close()
    return {'cpu': (peer.cpu() - before) / count * 1e3, 'wall': wall / count * 1e3}


def mounts(peer, seed, digests):
    """Mounts existing blobs into new repositories. Returns CPU µs per mount and mounts per second."""
    session = peer.session()
    before, start, count = peer.cpu(), time.monotonic(), 0
    for number in range(10):
        for digest in digests:
            path = f'/v2/bench/mount{seed}-{number}/blobs/uploads/?mount={digest}&from=bench/app'
            peer.done(peer.request('POST', path, session=session), 201)
            count += 1
    wall = time.monotonic() - start
    session.close()
    return {'cpu': (peer.cpu() - before) / count * 1e6, 'wall': count / wall}


def manifest(config, layers, **more):
    return json.dumps(
        {
            'schemaVersion': 2,
            'mediaType': hansa_testing.OCI_MANIFEST,
            'config': hansa_testing.descriptor(hansa_testing.OCI_CONFIG, config),
            'layers': [hansa_testing.descriptor(hansa_testing.OCI_LAYER, layer) for layer in layers],
            **more,
        }
    ).encode()
