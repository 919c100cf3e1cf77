"""Pushes images continuously during faults, and verifies afterwards that no acknowledged image was lost."""

import json
import random
import threading

import cluster_testing

LAYER = 300_000  # bytes; large enough to be relayed while it is being uploaded


class Pusher(threading.Thread):
    """Pushes images through random available nodes, `pause` seconds apart, and records the acknowledged ones.

    `done` maps each acknowledged tag to (digest, blobs). The pusher skips the node numbers in `unavailable`.
    """

    def __init__(self, repository, cluster, layer=LAYER, pause=0.0):
        super().__init__(daemon=True)
        self.repository, self.cluster, self.layer, self.pause = repository, cluster, layer, pause
        self.done, self.refused, self.stopping, self.unavailable = {}, 0, threading.Event(), set()

    def run(self):
        number = 0
        while not self.stopping.wait(self.pause):
            number += 1
            for node in random.sample(self.cluster.nodes, len(self.cluster.nodes)):
                if node.number in self.unavailable:
                    continue
                client = cluster_testing.Node(node.url, 30.0)
                try:
                    image = client.push_image(self.repository, f'v{number}', seed=number, layer_size=self.layer)
                    self.done[f'v{number}'] = image
                    break
                except cluster_testing.TRANSIENT:
                    self.refused += 1
                finally:
                    client.close()

    def end(self):
        self.stopping.set()
        self.join(60)
        assert not self.is_alive(), 'a push hangs'


def check_all(test, cluster, pushers, when, before=None, repository_before='old/app'):
    """Verifies that every node stores every acknowledged blob and serves every acknowledged tag and blob.

    `before` is {tag: (digest, blobs)} for images pushed to `repository_before` before the pushers started.
    """
    images = [(p.repository, tag, *image) for p in pushers for tag, image in p.done.items()]
    images += [(repository_before, tag, *image) for tag, image in (before or {}).items()]
    blobs = {blob for _, _, digest, parts in images for blob in (digest, *parts)}
    cluster.wait(
        lambda: all(cluster_testing.has_blob(node, blob) for node in cluster.nodes for blob in blobs),
        180,
        f'every node stores every blob {when}',
    )
    cluster.wait(
        lambda: len(cluster.tool.voters()) == min(3, len(cluster.nodes)),
        120,
        f'the number of voters is restored {when}',
    )
    for client in cluster.clients(30.0):
        for repository, tag, digest, parts in images:
            test.assertEqual(client.tag(repository, tag), (digest, False), when)
            for blob in parts:
                client.blob(repository, blob)
        client.close()
    print(
        f'{when}: {len(images)} images acknowledged, {sum(p.refused for p in pushers)} attempts refused, all intact on '
        f'every node',
        flush=True,
    )


def status(cluster, node):
    return json.loads(cluster.hansa('cluster', 'status', '--json', node.config, check=False).stdout)
