"""Tests what a cache node needs to run on every worker."""

import json
import os
import shutil

import cache_testing
import hansa_testing
import small_disks
from cache_testing import MIB

NAME = 'registry.example'


class Case(hansa_testing.TestCase):
    def start_store(self, config=None):
        self.store = self.server(config=cache_testing.METRICS | (config or {}))
        self.credential = cache_testing.create(
            self.store.config_file, 'here', '--url', f'http://127.0.0.1:{self.store.port}'
        )

    def start_node(self, name='cache', config=None, **options):
        return self.enterContext(cache_testing.CacheNode(self.directory / name, self.credential, config, **options))

    def push(self, size):
        return f'/v2/app/blobs/{self.store.push_blob("app", os.urandom(size))}'

    def pull(self, node, path, **request):
        response = node.request('GET', path, **request)
        self.assertEqual(response.status, 200, response.body[:300])
        self.assertIn(hansa_testing.sha256(response.body), path)
        return response


class FreeSpace(Case):
    def test_the_cache_leaves_its_share_free_and_gives_way_to_other_files(self):
        self.start_store()
        for number, (setting, free) in enumerate([('40%', 40 * MIB), ('50MiB', 50 * MIB)]):
            disk = small_disks.tmpfs(self, self.directory / f'disk{number}', 100)
            config = {'cache': {'minFreeSpace': setting}}
            with cache_testing.CacheNode(self.directory / 'cache', self.credential, config, root=disk / 'a') as node:
                for _ in range(10):
                    self.pull(node, self.push(8 * MIB))
                self.assertGreaterEqual(shutil.disk_usage(disk).free, free)
                self.assertGreater(node.metric('bytes'), 30 * MIB)
                (disk / 'log').write_bytes(bytes(20 * MIB))
                hansa_testing.wait_for(lambda: shutil.disk_usage(disk).free >= free, 20, 'the cache shrinks')  # noqa: B023
                self.assertGreater(node.metric('bytes'), 0)

    def test_a_malformed_share_is_refused(self):
        file = self.directory / 'cache.json'
        for text in ('100%', '-1%', '2.5%', '%', 'much'):
            file.write_text(json.dumps({'role': 'cache', 'cache': {'minFreeSpace': text}}))
            refusal = hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False)
            self.assertRegex(refusal.stdout + refusal.stderr, 'cache.minFreeSpace.*share of the disk')


class PeerAuthority(Case):
    def test_the_nodes_have_another_authority_than_the_registry(self):
        of_store, of_site = (hansa_testing.Certificates(self.directory / name) for name in ('one', 'two'))
        self.store = self.server(tls=of_store)
        self.credential = cache_testing.create(self.store.config_file, 'here', '--url', f'https://{self.store.name}')
        config = {'cache': {'cacert': str(of_store.ca), 'peerCacert': str(of_site.ca), 'peerName': 'localhost'}}
        nodes, path = [self.start_node(name, config, tls=of_site) for name in 'ab'], self.push(MIB)
        cache_testing.await_site(nodes)
        for node in nodes:
            self.pull(node, path)
        self.assertEqual(sum(node.metric('fetched_bytes_total{source="peer"}') for node in nodes), MIB)
