"""Tests pulls of a blob that the node does not have.

The node must fetch the blob from a peer once for all clients, with bounded memory, and send the first byte almost as
quickly as a node that has the blob.

HANSA_COLD_MIB: blob size (default 128; 256 with HANSA_FULL).
HANSA_COLD_PULLS: concurrent pulls (default 250; 1000 with HANSA_FULL).
HANSA_FIRST_RATIO: maximum time to first byte, relative to a node that has the blob (default 4, which allows for other
load; the target on an idle machine is 2).
"""

import hashlib
import os
import pathlib
import random
import resource
import selectors
import socket
import statistics
import time

import pytest

import cluster_testing
import hansa_testing

MIB = 1024 * 1024
SIZE = int(os.environ.get('HANSA_COLD_MIB') or (256 if hansa_testing.FULL else 128)) * MIB
PULLS = int(os.environ.get('HANSA_COLD_PULLS') or (1000 if hansa_testing.FULL else 250))
CHECKED = 4  # pulls that hash the body; the others let the kernel discard it and only count bytes
MEMORY = 64 * MIB  # maximum growth over the idle process
FIRST_SIZE, FIRST_TIMES = 24 * MIB, 9
FIRST_RATIO = float(os.environ.get('HANSA_FIRST_RATIO') or 4)


class Pull:
    """A non-blocking blob GET on its own connection."""

    def __init__(self, node, repository, digest, checked=False):
        self.digest, self.hash = digest, hashlib.sha256() if checked else None
        self.head, self.length, self.received, self.first, self.failure = b'', None, 0, None, None
        self.socket = socket.create_connection((node.host, node.port), timeout=60)
        self.request = (
            f'GET /v2/{repository}/blobs/{digest} HTTP/1.1\r\nHost: {node.host}\r\nConnection: close\r\n\r\n'
        ).encode()

    def send(self):
        self.began = time.perf_counter()
        self.socket.sendall(self.request)
        self.socket.setblocking(False)

    def take(self, buffer):
        """Reads the available bytes. Returns False when the pull has finished or failed."""
        discard = self.length is not None and self.hash is None
        try:
            count = self.socket.recv_into(buffer, 0, socket.MSG_TRUNC if discard else 0)
        except BlockingIOError:
            return True
        except OSError as error:
            self.failure = str(error)
            return False
        if count == 0:
            return False
        body = memoryview(buffer)[:count]
        if self.length is None:
            self.head += bytes(body)
            head, separator, rest = self.head.partition(b'\r\n\r\n')
            if not separator:
                return True
            lines = head.decode().lower().split('\r\n')
            if ' 200' not in lines[0]:
                self.failure = lines[0]
                return False
            self.length = next(int(line.split(':')[1]) for line in lines if line.startswith('content-length:'))
            body, count = memoryview(rest), len(rest)
        if count and self.first is None:
            self.first = time.perf_counter() - self.began
        self.received += count
        if self.hash:
            self.hash.update(body)
        return self.received < self.length

    def verdict(self):
        """Returns a description of the failure, or None if the response was complete and correct."""
        if self.failure:
            return self.failure
        if self.length is None or self.received != self.length:
            return f'received {self.received} of {self.length} bytes'
        if self.hash and 'sha256:' + self.hash.hexdigest() != self.digest:
            return 'wrong bytes'
        return None


def run(pulls, seconds):
    """Runs all pulls concurrently."""
    buffer, end = bytearray(MIB), time.monotonic() + seconds
    with selectors.DefaultSelector() as selector:
        for pull in pulls:
            pull.send()
            selector.register(pull.socket, selectors.EVENT_READ, pull)
        left = len(pulls)
        while left:
            assert time.monotonic() < end, f'{left} of {len(pulls)} pulls did not finish within {seconds} s'
            for key, _ in selector.select(1.0):
                if not key.data.take(buffer):
                    selector.unregister(key.fileobj)
                    key.fileobj.close()
                    left -= 1


class ColdPull(cluster_testing.SharedCluster):
    options = {'nodes': 2, 'extra': {'cluster': {'route': 'local'}}}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 65536)), hard))
        cls.source_node, cls.cold_node = cls.cluster.nodes

    def push(self, repository, seed, size):
        rng, client = random.Random(seed), cluster_testing.Node(self.source_node.url, 120.0)
        digest = client.push_blob(repository, b''.join(rng.randbytes(4 * MIB) for _ in range(size // (4 * MIB))))
        client.close()
        self.cluster.wait(
            lambda: all(cluster_testing.has_blob(node, digest) for node in self.cluster.nodes),
            60,
            'both nodes store the blob',
        )
        return digest

    def delete_from_cold_node(self, digests):
        """Restarts the second node so that it has no blob open, deletes the blobs there and returns its metrics."""
        self.cluster.terminate(2)
        self.cluster.start(2)
        # Wait for the startup scan, which would otherwise backfill the deleted blobs.
        client = cluster_testing.Node(self.cold_node.url, 30.0)
        self.cluster.wait(lambda: self.watermarks_are_full(), 60, 'the second node has scanned its disk')
        before = client.metrics()
        for digest in digests:
            digits = digest.removeprefix('sha256:')
            file = self.cold_node.data / 'blobs/sha256' / digits[:2] / digits
            file.unlink()
            file.with_name(file.name + '.crc').unlink(missing_ok=True)
        client.close()
        return before

    def watermarks_are_full(self):
        members = cluster_testing.status_of(self.source_node)['members']
        return all(m['watermark'] and m['watermark']['full'] and m['alive'] for m in members)

    def test_many_pulls_make_one_fetch_with_bounded_memory(self):
        digest = self.push('cold/many', 1, SIZE)
        before = self.delete_from_cold_node([digest])
        client = cluster_testing.Node(self.cold_node.url, 30.0)
        client.metrics()
        pulls = [Pull(client, 'cold/many', digest, checked=n < CHECKED) for n in range(PULLS)]
        pid = self.cold_node.pid
        idle = hansa_testing.resident(pid, 'VmRSS')
        pathlib.Path(f'/proc/{pid}/clear_refs').write_text('5')  # resets VmHWM
        began = time.monotonic()
        run(pulls, 600)
        took, most = time.monotonic() - began, hansa_testing.resident(pid, 'VmHWM')
        bad = [verdict for verdict in (pull.verdict() for pull in pulls) if verdict]
        after = cluster_testing.Node(self.cold_node.url, 30.0).metrics()
        blobs, fetched = (
            after[name] - before[name] for name in ('hansa_fetched_blobs_total', 'hansa_fetched_bytes_total')
        )
        firsts = sorted(pull.first for pull in pulls if pull.first is not None)
        print(
            f'{PULLS} pulls of {SIZE // MIB} MiB took {took:.1f} s; {blobs:.0f} '
            f'fetch of {fetched / MIB:.1f} MiB; memory '
            f'{(most - idle) / MIB:.1f} MiB above idle ({idle / MIB:.0f}); first bytes after {firsts[0]:.3f} to '
            f'{firsts[-1]:.3f} s',
            flush=True,
        )
        self.assertEqual(bad, [])
        self.assertEqual(blobs, 1)
        self.assertLessEqual(fetched, 1.01 * SIZE)
        if not hansa_testing.is_sanitized():
            self.assertLessEqual(most - idle, MEMORY)

    @pytest.mark.nightly
    @pytest.mark.exclusive
    def test_time_to_first_byte_is_close_to_that_of_a_local_blob(self):
        digests = [self.push('cold/first', 100 + n, FIRST_SIZE) for n in range(2 * FIRST_TIMES)]
        self.delete_from_cold_node(digests[FIRST_TIMES:])
        source_node, cold_node = cluster_testing.Node(self.source_node.url), cluster_testing.Node(self.cold_node.url)
        self.warm(source_node, cold_node)
        times = {source_node: [], cold_node: []}
        # Each blob is pulled once, so the local blobs have not been read since their push either.
        for pair in zip(digests[:FIRST_TIMES], digests[FIRST_TIMES:]):
            for node, digest in zip((source_node, cold_node), pair):
                pull = Pull(node, 'cold/first', digest, checked=True)
                run([pull], 120)
                self.assertIsNone(pull.verdict())
                times[node].append(pull.first)
        own, other = (statistics.median(times[node]) for node in (source_node, cold_node))
        print(
            f'first byte, median of {FIRST_TIMES}: {own * 1000:.2f} ms for a local blob, {other * 1000:.2f} ms for a '
            f'remote blob: {other / own:.2f} times',
            flush=True,
        )
        self.assertLessEqual(other, FIRST_RATIO * own, f'{[f"{t * 1000:.2f}" for node in times for t in times[node]]}')

    def warm(self, *nodes):
        """Opens the connections between the members and triggers first-request initialization."""
        for node in nodes:
            digest = self.push('cold/warm', node.port, 4 * MIB)
            node.blob('cold/warm', digest)
