"""Checks that a node which was paused does not take the timeouts that follow for an outage of its metadata store."""
import concurrent.futures
import signal
import threading
import time

import bucket_testing as bt
import cluster_testing as ct
import hansa_testing as ht
import store_proxy

PAUSE_SECONDS = 6  # longer than the deadline of a barrier


class Pause(bt.TestCase):
    def test_read_that_spans_a_pause_is_not_stale(self):
        proxy, asked = self.proxy(), threading.Event()
        config = self.store.config(proxy.url)
        config['cluster']['readLease'] = '0s'
        server = self.server(config=config)
        digest, _ = bt.client(server).push_image('app', 'v1')

        def hang(handler, request):
            asked.set()
            store_proxy.hang(handler, request)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with proxy.failing(hang):
                reads = [pool.submit(bt.client(server).tag, 'app', 'v1') for _ in range(4)]
                self.assertTrue(asked.wait(ht.CLIENT_SECONDS))
                ct.freeze(server.process.pid)
                try:
                    time.sleep(PAUSE_SECONDS)
                finally:
                    server.process.send_signal(signal.SIGCONT)
                ht.wait_for(lambda: 'failed to read the commit log' in server.log(), ht.CLIENT_SECONDS, 'a read times out')
            self.assertEqual([read.result() for read in reads], [(digest, False)] * 4)
