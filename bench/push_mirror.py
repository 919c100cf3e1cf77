#!/usr/bin/env python3
"""Compares a push mirror with crane and skopeo, over a link with long round trips.

It takes more than ten minutes, nearly all of which are skopeo's.
HANSA_BENCH_QUICK=1 shrinks the sizes, to check the benchmark itself.
"""
import contextlib
import os
import queue
import socket
import socketserver
import statistics
import subprocess
import sys
import threading
import time

import bucket_testing as bt
import hansa_testing as ht
import mirror_testing as mt
import push_mirror_testing as pm
import report

HEADING = '## Push mirrors'
ROUNDS, SMALL_IMAGES = (2, 10) if os.environ.get('HANSA_BENCH_QUICK') else (7, 200)
ROUND_TRIP = 0.080  # seconds
LAYERS, LAYER_BYTES, SMALL_BYTES, SHARED_BYTES, SHARING = 3, bt.MIB, 10 * 1024, 8 * bt.MIB, 10
POLL = 0.002
TOOL_SECONDS = 3600


class DelayingHandler(socketserver.BaseRequestHandler):
    def handle(self):
        time.sleep(ROUND_TRIP)  # The handshake of TCP.
        with socket.create_connection(('127.0.0.1', self.server.target)) as target:
            for end in (target, self.request):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.carry, args=(target, self.request, []), daemon=True).start()
            self.carry(self.request, target, self.server.carried)

    @staticmethod
    def carry(source, sink, sizes):
        """Delivers each piece half a round trip after it arrived, however many are under way."""
        pieces = queue.SimpleQueue()

        def receive():
            with contextlib.suppress(OSError):
                while data := source.recv(bt.MIB):
                    sizes.append(len(data))
                    pieces.put((time.monotonic() + ROUND_TRIP / 2, data))
            pieces.put(None)
        threading.Thread(target=receive, daemon=True).start()
        with contextlib.suppress(OSError):
            for due, data in iter(pieces.get, None):
                time.sleep(max(0.0, due - time.monotonic()))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)


class DistantLink(socketserver.ThreadingTCPServer):
    """A TCP relay. `carried` has the sizes of the pieces that went to the target."""
    daemon_threads, allow_reuse_address, request_queue_size = True, True, 1024

    def __init__(self, target):
        super().__init__(('127.0.0.1', ht.free_port()), DelayingHandler)
        self.name, self.target, self.carried = f'127.0.0.1:{self.server_address[1]}', target, []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def client_of(server):
    """Returns a client that keeps one TLS connection."""
    client = bt.client(server)
    client.connection = server.connect()
    return client


def seconds_until(condition, pause=POLL):
    begin = time.monotonic()
    while not condition():
        assert time.monotonic() - begin < pm.SECONDS, 'the images did not arrive'
        time.sleep(pause)
    return time.monotonic() - begin


def seconds_of(*command):
    begin = time.monotonic()
    subprocess.run(command, check=True, capture_output=True, timeout=TOOL_SECONDS)
    return time.monotonic() - begin


def one_image(east, west, link):
    """Returns the medians for the mirror and for crane. Each image is new, and so is its repository."""
    client, mirrored, copied = client_of(west), [], []
    for number in range(ROUNDS):
        for repository in (f'mirrored/one{number}', f'copied/one{number}'):
            pm.push(east, repository, 'v1', *(os.urandom(LAYER_BYTES) for _ in range(LAYERS)))
            if repository.startswith('mirrored'):
                mirrored.append(seconds_until(lambda: pm.value(client, repository, 'v1')))
            else:
                copied.append(seconds_of(ht.CLIENTS / 'crane', 'copy', '--insecure', f'{east.name}/{repository}:v1', f'{link.name}/{repository}:v1'))
    print('seconds of the mirror:', *(f'{seconds:.2f}' for seconds in mirrored), file=sys.stderr)
    return statistics.median(mirrored), statistics.median(copied)


def many_images(east, west, link):
    """Both start with all images at the source. The mirror's time includes the reload that selects them."""
    for repository in ('later/many', 'copied/many'):
        for number in range(SMALL_IMAGES):
            pm.push(east, repository, f'v{number}', os.urandom(SMALL_BYTES))
    client = client_of(west)

    def have_arrived(repository):
        return client.request('GET', f'/v2/{repository}/tags/list').body.count(b'"v') == SMALL_IMAGES
    east.config_file.write_text(east.config_file.read_text().replace('mirrored/**', '{mirrored,later}/**'))
    mirrored = seconds_until(lambda: have_arrived('later/many'), 10 * POLL)
    copied = seconds_of('skopeo', '--insecure-policy', 'sync', '--src', 'docker', '--dest', 'docker', '--preserve-digests',
                        '--src-tls-verify=false', '--dest-tls-verify=false', f'{east.name}/copied/many', f'{link.name}/copied')
    client = client_of(west)
    assert have_arrived('copied/many')
    return mirrored, copied


def shared_layer(east, link):
    """Returns all bytes towards the target, relative to the layer."""
    layer, names = os.urandom(SHARED_BYTES), [f'mirrored/shared{number}' for number in range(SHARING)]
    before = sum(link.carried)
    mt.together(lambda name: pm.push(east, name, 'v1', layer), names)
    pm.command(east.config_file, 'status', '--watch')
    return (sum(link.carried) - before) / SHARED_BYTES


def measure(directory):
    with contextlib.ExitStack() as stack:
        west = stack.enter_context(ht.Server(directory / 'west', tls=ht.Certificates(directory / 'tls')))
        link = stack.enter_context(DistantLink(west.port))
        rule = pm.rule(f'https://{link.name}', tlsVerify=False, content=[{'prefix': 'mirrored/**'}])
        east = stack.enter_context(ht.Server(directory / 'east', config=pm.config(rule)))
        (one, crane), crossings = one_image(east, west, link), shared_layer(east, link)
        many, skopeo = many_images(east, west, link)
    return f'''{HEADING}

In `./dev bench push-mirror`, one node replicates to another over HTTPS. A relay gives the link round trips of
{ROUND_TRIP * 1000:.0f} ms, and one more for each new connection. It limits no bandwidth. crane and skopeo run beside the source, and use
the same link. The first row is the median of {ROUNDS} images with {LAYERS} layers of {LAYER_BYTES // bt.MIB} MiB.

| case | push mirror | other | ratio | target |
|---|---|---|---|---|
| from the 201 until the target serves the tag | {one:.2f} s | `crane copy`: {crane:.2f} s | {one / crane:.2f} of its time | at most 1.2 |
| {SMALL_IMAGES} small images | {many:.1f} s | `skopeo sync`: {skopeo:.1f} s | {skopeo / many:.1f} times as fast | at least 3 |
| a layer that is pushed to {SHARING} repositories at once | | | crosses {crossings:.2f} times | once |
'''


if __name__ == '__main__':
    report.run(__doc__, HEADING, measure)
