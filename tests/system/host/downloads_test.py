"""Tests what the access log says about a download, and that pacing changes none of its bytes."""

import concurrent.futures
import contextlib
import json
import random
import signal
import socket
import time

import pytest

import hansa_testing

LAYER = random.Random(1).randbytes(16 << 20)  # more than the buffers of both sockets hold
PATH = f'/v2/app/blobs/{hansa_testing.sha256(LAYER)}'


def paced(rate):
    return {'http': {'limits': {'bandwidth': rate}}}


class DownloadCase(hansa_testing.TestCase):
    def server_with_layer(self, **options):
        server = self.server(**options)
        server.push_blob('app', LAYER)
        return server

    def begin_download(self, server):
        """Returns a response whose body has not been read. Its small buffer soon makes the server wait."""
        connection = self.enterContext(contextlib.closing(server.connect()))
        connection.request('GET', PATH)
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        return self.enterContext(connection.getresponse())


class AccessLog(DownloadCase):
    @staticmethod
    def downloads_in(log):
        lines = [json.loads(line) for line in log.splitlines() if PATH in line]
        return [line for line in lines if line['message'] == 'HTTP API']

    def test_download_is_logged_when_it_ends(self):
        server = self.server_with_layer()
        download = self.begin_download(server)
        self.assertEqual(self.downloads_in(server.complete_log()), [])
        download.read()
        server.stop()
        [line] = self.downloads_in(server.log())
        self.assertEqual((line['statusCode'], line['bodySize'], line.get('cut')), (200, len(LAYER), None))

    def test_cut_download_is_logged_with_its_reason_and_its_bytes(self):
        server = self.server_with_layer(config={'http': {'shutdownTimeout': '100ms'}})
        download = self.begin_download(server)
        server.stop()
        received = b''.join(iter(download.read1, b''))
        [line] = self.downloads_in(server.log())
        self.assertEqual((line['statusCode'], line['bodySize'], line.get('cut')), (200, len(received), 'shutdown'))


class StalledClients(DownloadCase):
    CLIENTS, MAX_BYTES_EACH = 100, 96 << 10  # One batch of records has 256 KiB.

    @pytest.mark.release_only
    def test_client_that_stops_reading_pins_no_large_buffer_over_tls(self):
        server = self.server_with_layer(tls=hansa_testing.Certificates(self.directory))
        for _ in range(4):  # Each loop allocates its shared buffers.
            self.begin_download(server).read()
        before = hansa_testing.resident(server.process.pid, 'RssAnon')
        downloads = [self.begin_download(server) for _ in range(self.CLIENTS)]
        self.assertTrue(self.begin_download(server).read() == LAYER)  # Meanwhile the other sockets fill.
        grown = hansa_testing.resident(server.process.pid, 'RssAnon') - before
        self.assertLess(grown, self.CLIENTS * self.MAX_BYTES_EACH)
        self.assertTrue(downloads[0].read() == LAYER)


class CpuQuota(DownloadCase):
    # The pauses are the fault, as under a CPU quota. Each is longer than a tick of the server, so none goes unnoticed.
    PAUSE_SECONDS = 0.3

    def test_shortage_of_cpu_time_is_reported_as_such_and_not_as_a_full_link(self):
        server = self.server_with_layer(
            tls=hansa_testing.Certificates(self.directory), config={'extensions': {'metrics': {'enable': True}}}
        )
        for _ in range(10):
            self.begin_download(server)

        def is_short_of_cpu_after_a_pause():
            for sent in (signal.SIGSTOP, signal.SIGCONT):
                server.process.send_signal(sent)
                time.sleep(self.PAUSE_SECONDS)
            lines = server.request('GET', '/metrics').body.decode().splitlines()
            self.assertIn('hansa_link_full 0', lines)
            return 'hansa_short_of_cpu 1' in lines

        hansa_testing.wait_for(is_short_of_cpu_after_a_pause, 60, 'a shortage of CPU time')


class Pacing(DownloadCase):
    def check_downloads_beside_stalled_ones(self, **options):
        server = self.server_with_layer(**options)
        stalled = [self.begin_download(server) for _ in range(2)]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            bodies = list(pool.map(lambda _: server.request('GET', PATH).body, range(3)))
        bodies += [download.read() for download in stalled]
        self.assertEqual([body == LAYER for body in bodies], [True] * 5)

    def test_stalled_clients_block_no_download(self):
        self.check_downloads_beside_stalled_ones(config=paced('400Mbit/s'))

    def test_stalled_clients_block_no_download_over_tls(self):
        self.check_downloads_beside_stalled_ones(
            config=paced('400Mbit/s'), tls=hansa_testing.Certificates(self.directory)
        )

    def test_rate_that_is_too_high_does_no_harm(self):
        self.check_downloads_beside_stalled_ones(config=paced('100Tbit/s'))

    def test_rate_without_a_unit_is_refused(self):
        file = self.directory / 'config.json'
        for rate in (1_000_000_000, '1000000000', '10G', '0Gbit/s'):
            file.write_text(json.dumps({'storage': {'rootDirectory': str(self.directory)}} | paced(rate)))
            done = hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False)
            self.assertNotEqual(done.returncode, 0, rate)
            self.assertRegex(done.stdout + done.stderr, r'http\.limits\.bandwidth: must be .*bit/s')
