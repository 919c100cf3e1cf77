"""Tests that a client of a cache node keeps its response when the registry restarts or the node's disk fills."""

import contextlib
import os
import signal

import cache_testing
import hansa_testing
import mirror_testing
import small_disks
import store_proxy
from cache_testing import MIB, SECONDS

SIZE = 8 * MIB


def is_transfer(request):
    return (request.method, request.path) == ('GET', '/v2/_hansa/cache/blob')


class Progress(hansa_testing.TestCase):
    def begin_pull(self, fault, **options):
        """Reads the start of a blob through a new cache node, whose transfer `fault` holds at the half."""
        self.store = self.server(config=cache_testing.METRICS)
        self.proxy = store_proxy.Proxy(f'http://127.0.0.1:{self.store.port}')
        self.addCleanup(self.proxy.stop)
        credential = cache_testing.create(self.store.config_file, 'here', '--url', self.proxy.url)
        config = {'cache': {'discoverStores': False, 'minFreeSpace': '1MiB'}}
        self.node = self.enterContext(cache_testing.CacheNode(self.directory / 'cache', credential, config, **options))
        self.digest = self.store.push_blob('app', os.urandom(SIZE))
        self.enterContext(self.proxy.failing(store_proxy.only(is_transfer, fault)))
        self.addCleanup(fault.release.set)
        connection = self.enterContext(contextlib.closing(self.node.connect()))
        connection.request('GET', f'/v2/app/blobs/{self.digest}')
        self.response = connection.getresponse()
        self.start = self.response.read(SIZE // 2)

    def assert_whole(self):
        self.assertEqual(hansa_testing.sha256(self.start + self.response.read()), self.digest)

    def fetched(self):
        return self.node.metric('fetched_bytes_total{source="store"}')

    def test_a_response_outlasts_a_restart_of_the_registry(self):
        fault = mirror_testing.HalfWay(cut=True)
        self.begin_pull(fault)
        self.store.stop(signal.SIGKILL)
        fault.release.set()
        hansa_testing.wait_for(
            lambda: sum(map(is_transfer, self.proxy.requests)) > 1 and self.node.metric('store_nodes') == 0,
            SECONDS,
            'the node has tried to resume',
        )
        self.store.start()
        self.assert_whole()
        self.assertEqual(self.fetched(), SIZE)

    def test_a_response_from_the_file_continues_when_the_disk_fills(self):
        disk, fault = small_disks.tmpfs(self, self.directory / 'disk', 32), mirror_testing.HalfWay()
        self.begin_pull(fault, root=disk / 'root')
        with contextlib.suppress(OSError):
            (disk / 'other').write_bytes(bytes(32 * MIB))
        fault.release.set()
        self.assert_whole()
        self.assertEqual(self.node.files(), [])
        self.assertLess(self.fetched(), SIZE + SIZE // 2, 'only the bytes in the buffer arrive twice')
