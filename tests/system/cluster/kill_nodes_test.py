"""Kills nodes in a loop during pushes, then verifies every acknowledged image through every node.

HANSA_KILL_CYCLES: number of kills (default 3; 50 with HANSA_FULL).
HANSA_SEED: random seed.
"""

import os
import random
import threading

import pytest

import cluster_testing
import hansa_testing

CYCLES = int(os.environ.get('HANSA_KILL_CYCLES') or (50 if hansa_testing.FULL else 3))
SEED = os.environ.get('HANSA_SEED', '1')
CLIENTS = 4
MAX_DELAY = 2.0  # seconds before each kill and each restart


@pytest.mark.slow
@pytest.mark.nightly
class KillLoop(cluster_testing.TestCase):
    def test_acknowledged_images_survive_repeated_kills(self):
        cluster = self.cluster()
        rng, stop, mutex = random.Random(SEED), threading.Event(), threading.Lock()
        acknowledged, refused = {}, [0]

        def push(number):
            serial, choice = 0, random.Random(f'{SEED} {number}')
            nodes = cluster.clients(10.0)
            while not stop.is_set():
                serial += 1
                tag = f't{number}-{serial}'
                try:
                    image = choice.choice(nodes).push_image('loop/app', tag, seed=serial)
                    with mutex:
                        acknowledged[tag] = image
                except cluster_testing.TRANSIENT:
                    refused[0] += 1
                    stop.wait(0.02)

        threads = [threading.Thread(target=push, args=(n,)) for n in range(CLIENTS)]
        for thread in threads:
            thread.start()
        try:
            for cycle in range(CYCLES):
                number = rng.randint(1, 3)
                stop.wait(rng.uniform(0.2, MAX_DELAY))
                cluster.kill(number, etcd=cycle % 5 == 2)
                stop.wait(rng.uniform(0.1, MAX_DELAY))
                cluster.start(number)
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        cluster.wait_ready()
        print(f'{len(acknowledged)} images acknowledged, {refused[0]} attempts refused, {CYCLES} kills')
        self.assertGreater(len(acknowledged), CYCLES)
        for client in cluster.clients(30.0):
            for tag, (digest, blobs) in acknowledged.items():
                self.assertEqual(client.tag('loop/app', tag), (digest, False), f'{client.url} {tag}')
                for blob in blobs:
                    client.blob('loop/app', blob)
