"""Tests the steps after the last byte of a large upload, on a bucket that is slow at them (ADR 109)."""
import contextlib
import os

import bucket_testing as bt
import hansa_testing as ht
import store_proxy

SECONDS = 60


def is_multipart(method):
    return lambda request: (request.method, request.kind) == (method, 'multipart')


class AfterTheLastByte(bt.TestCase):
    def setUp(self):
        super().setUp()
        self.link = self.proxy()
        self.node = self.server(config=self.store.config(self.link.url))
        self.client = bt.client(self.node)

    def count(self, method):
        return sum(map(is_multipart(method), self.link.requests))

    def test_only_a_large_upload_is_completed_after_its_client_has_left(self):
        large, small = os.urandom(17 * bt.MIB), os.urandom(9 * bt.MIB)
        uploads = {ht.sha256(layer): self.client.expect(202, 'PATCH', bt.begin_upload(self.client, 'model'), layer, ht.OCTETS)
                   for layer in (large, small)}
        with self.link.failing(store_proxy.only(is_multipart('POST'), store_proxy.hang)):
            for digest, upload in uploads.items():
                before = self.count('POST')
                with contextlib.closing(self.node.connect()) as connection:
                    connection.request('PUT', f'{bt.path_of(upload)}?digest={digest}')
                    ht.wait_for(lambda: self.count('POST') > before, SECONDS, 'the completion begins')
            ht.wait_for(lambda: '"statusCode":499' in self.node.log(), SECONDS, 'the later request is cancelled')
        ht.wait_for(lambda: self.client.request('HEAD', f'/v2/model/blobs/{ht.sha256(large)}').status == 200, SECONDS,
                    'the large layer is stored')
        self.client.blob('model', ht.sha256(large))

    def test_a_repeated_push_does_not_wait_for_the_removal_of_its_parts(self):
        layer = os.urandom(33 * bt.MIB)
        self.client.push_blob('model', layer)
        with self.link.failing(store_proxy.only(is_multipart('DELETE'), store_proxy.hang)):
            self.client.push_blob('copy', layer)
            self.assertNotIn('failed to remove an unfinished upload', self.node.complete_log())
            ht.wait_for(lambda: self.count('DELETE'), SECONDS, 'the parts are removed')
