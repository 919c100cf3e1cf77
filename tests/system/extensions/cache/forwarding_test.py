"""Tests what a cache node needs and accepts as a part of a distribution chain."""

import contextlib
import hashlib
import json
import os

import pytest

import cache_testing
import generated_upstream
import hansa_testing
import mirror_testing
from cache_testing import MIB

CHAIN_PATH = '/v2/_hansa/cache/blob'
LAYER_MIB, MAX_PRIVATE_MEMORY = 5 * 1024 if hansa_testing.FULL else 256, 64 * MIB


class Forwarding(hansa_testing.TestCase):
    def start_site(self, count, store_config=None, config=None):
        self.store = self.server(config=store_config)
        self.credential = cache_testing.create(self.store.config_file, 'site')
        nodes = [cache_testing.CacheNode(self.directory / f'node{n}', self.credential, config) for n in range(count)]
        cache_testing.await_site([self.enterContext(node) for node in nodes])
        return nodes

    def forward_large_layer(self, cache_size):
        """Pulls a layer through three nodes at once, and returns them."""
        upstream = generated_upstream.Upstream(self)
        (digest,) = upstream.image('v1', LAYER_MIB).layers
        mirror = mirror_testing.sync_config({'urls': [upstream.url], 'onDemand': True})
        nodes = self.start_site(3, mirror, {'storage': {'cacheSize': cache_size}})

        def pull(node):
            hasher, peak = hashlib.sha256(), 0
            with contextlib.closing(node.connect()) as connection:
                connection.request('GET', f'/v2/model/blobs/{digest}')
                response = connection.getresponse()
                while piece := response.read(4 * MIB):
                    hasher.update(piece)
                    peak = max(peak, hansa_testing.resident(node.process.pid, 'RssAnon'))
            return f'sha256:{hasher.hexdigest()}', peak

        digests, peaks = zip(*mirror_testing.together(pull, nodes))
        print('private memory in MiB:', [round(peak / MIB) for peak in peaks])
        self.assertEqual(set(digests), {digest})
        self.assertLessEqual(max(peaks), MAX_PRIVATE_MEMORY)
        return nodes

    @pytest.mark.release_only
    def test_a_large_layer_passes_through_little_memory(self):
        nodes = self.forward_large_layer('10GiB')
        self.assertEqual([node.metric('unstored_blob_bytes') for node in nodes], [0] * 3)

    @pytest.mark.release_only
    def test_nodes_that_cannot_store_a_layer_forward_it_and_say_so(self):
        nodes = self.forward_large_layer('64MiB')
        self.assertEqual([node.metric('unstored_blob_bytes') for node in nodes], [LAYER_MIB * MIB] * 3)

        def reported():
            return [node['unstored_size'] for node in cache_testing.status(self.store.config_file)['cache_nodes']]

        hansa_testing.wait_for(lambda: all(reported()), cache_testing.SECONDS, 'the status names the small caches')

    def test_a_range_with_an_end_never_comes_from_unverified_bytes(self):
        (node,) = self.start_site(1, config={'storage': {'cacheSize': '16MiB'}})
        path = f'/v2/app/blobs/{self.store.push_blob("app", os.urandom(17 * MIB))}'
        for count, wanted in enumerate(('bytes=0-99', 'bytes=0-99,999999999-'), 1):
            self.assertEqual(node.request('GET', path, headers={'Range': wanted}).status, 206)
            self.assertEqual(node.metric('reads_total{result="bypass"}'), count)

    def test_a_heartbeat_gets_the_list_of_nodes_only_if_it_has_changed(self):
        (node,) = self.start_site(1)

        def beat(known):
            fingerprint = hashlib.sha256(json.dumps(known, separators=',:').encode()).hexdigest()[:16]
            report = cache_testing.field(url='http://10.0.0.7:5000', version='1', known_nodes=fingerprint)
            headers = {'Hansa-Cache': self.credential['join'].split('#')[1], 'Hansa-Report': report}
            return json.loads(self.store.request('GET', '/v2/_hansa/cache/heartbeat', headers=headers).body)['nodes']

        self.assertEqual(beat([]), ['http://10.0.0.7:5000', node.url])
        self.assertEqual(beat(['http://10.0.0.7:5000', node.url]), [])

    def test_a_report_needs_a_grant_of_the_same_site(self):
        (node,) = self.start_site(1)
        path = f'/v2/app/blobs/{self.store.push_blob("app", os.urandom(MIB))}'

        def grant_for(credential):
            headers = {
                'Hansa-Cache': credential['join'].split('#')[1],
                'Hansa-Client': cache_testing.field(address='127.0.0.1', host='localhost'),
                'Hansa-Blob': 'check',
            }
            return {'Hansa-Grant': self.store.request('GET', path, headers=headers).headers['Hansa-Grant']}

        def report(headers, sender='http://10.0.0.7:5000'):
            call = cache_testing.field(**{'from': sender, 'request': {'report': {'size': MIB}}})
            return node.request('GET', CHAIN_PATH, headers=headers | {'Hansa-Chain': call})

        own = grant_for(self.credential)
        self.assertEqual(report(own).status, 200)
        self.assertEqual(report({}).status, 403)
        self.assertEqual(report(grant_for(cache_testing.create(self.store.config_file, 'elsewhere'))).status, 403)
        self.assertEqual(report(own, sender='not a URL').status, 400)
