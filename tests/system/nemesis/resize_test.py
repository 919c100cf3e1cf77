"""Grows a cluster from three to five nodes under load, then shrinks it to three by losing one node and draining
another.

Pulls and pushes must continue. A join must transfer the data once and a departure not at all, and each step must end in
full redundancy without operator action.

HANSA_RESIZE_MB: data pushed before the first join (default 300).
HANSA_SEED: random seed.
"""

import os
import random
import threading
import time
import urllib.parse

import pytest

import cluster_testing
import verdicts

pytestmark = pytest.mark.nightly

DATA = int(os.environ.get('HANSA_RESIZE_MB') or 300) * 1_000_000
SEED = int(os.environ.get('HANSA_SEED') or 1)
LAYER, LAYERS = 4_000_000, 3  # initial images; their layers are large enough to be redirected
LOAD_LAYER = 64_000  # layer size of the images pushed during the test
PUSHERS, PULLERS = 2, 4
PAUSE = 0.1  # seconds between a client's images; keeps the load steady and leaves CPU for the cluster
RETRY_AFTER = 1.0  # seconds, like go-containerregistry's first retry; members detect a dead peer within 0.3 s
STALE_LIST = 5.0  # seconds for which clients keep using a killed node
BLOCKED = 1.0  # seconds; a slower push counts as blocked
LONGEST_BLOCK = 5.0


class Clients:
    """The state that all clients share: the node URLs and the acknowledged images."""

    def __init__(self, cluster):
        self.mutex, self.images, self.urls, self.stopping = threading.Lock(), [], list(cluster.urls), threading.Event()
        self.pushed = 0  # acknowledged bytes

    def pushed_image(self, repository, tag, image, size):
        with self.mutex:
            self.images.append((repository, tag, *image))
            self.pushed += size

    def random_urls(self, rng, count):
        with self.mutex:
            return rng.sample(self.urls, min(count, len(self.urls)))

    def set_urls(self, urls):
        with self.mutex:
            self.urls = list(urls)


class Pusher(threading.Thread):
    """Pushes images, and retries each through a random node until it is accepted."""

    def __init__(self, number, clients):
        super().__init__(daemon=True)
        self.repository, self.clients, self.rng = f'load/p{number}', clients, random.Random(f'{SEED} push {number}')
        self.count, self.refused, self.times, self.last_error = 0, 0, [], ''

    def run(self):
        while not self.clients.stopping.wait(PAUSE):
            self.count += 1
            began = time.monotonic()
            while not self.push():
                self.refused += 1
                if time.monotonic() - began > 60:
                    break  # the latency check will fail the test
            self.times.append((began, time.monotonic() - began))

    def push(self):
        node = cluster_testing.Node(self.clients.random_urls(self.rng, 1)[0], 10.0)
        try:
            image = node.push_image(self.repository, f'v{self.count}', seed=SEED, layer_size=LOAD_LAYER)
            self.clients.pushed_image(self.repository, f'v{self.count}', image, 2 * LOAD_LAYER)
            return True
        except cluster_testing.TRANSIENT as error:
            self.last_error = str(error)
            return False
        finally:
            node.close()


class Puller(threading.Thread):
    """Pulls images by tag with all their blobs, and retries a failed pull once through another node."""

    def __init__(self, number, clients):
        super().__init__(daemon=True)
        self.clients, self.rng = clients, random.Random(f'{SEED} pull {number}')
        self.count, self.retried, self.failed, self.redirected = 0, 0, [], 0

    def run(self):
        while not self.clients.stopping.wait(PAUSE):
            with self.clients.mutex:
                image = self.rng.choice(self.clients.images)
            first, second = self.clients.random_urls(self.rng, 2)
            self.count += 1
            failure = self.pull(first, image)
            if failure:
                self.retried += 1
                time.sleep(RETRY_AFTER)
                again = self.pull(second, image)
                if again:
                    self.failed.append(f'{image[:2]}: {failure}; then {again}')

    def pull(self, url, image):
        """Pulls an image. Returns a description of the failure, or None on success."""
        repository, tag, digest, blobs = image
        node = cluster_testing.Node(url, 20.0)
        try:
            verdicts.require_ready(node.check_tag(repository, tag, digest), f'{url}: {tag} is stale')
            for blob in blobs:
                self.blob(node, f'/v2/{repository}/blobs/{blob}')
            return None
        except cluster_testing.TRANSIENT as error:
            return f'{url}: {type(error).__name__} {error}'
        finally:
            node.close()

    def blob(self, node, path):
        response = node.expect((200, 307, 404), 'GET', path)
        if response.status == 307:
            self.redirected += 1
            parts = urllib.parse.urlsplit(response.headers['Location'])
            other = cluster_testing.Node(f'{parts.scheme}://127.0.0.1:{parts.port}', 20.0)
            try:
                response = other.expect((200, 404), 'GET', f'{parts.path}?{parts.query}')
            finally:
                other.close()
        verdicts.require_found(response, path)


class NamedCluster(cluster_testing.TestCluster):
    def begin(self):
        self.tool.prepare(self.count, self.extra, cluster_testing.NamedNode)
        self.tool.up()


class Resize(cluster_testing.TestCase):
    def test_a_cluster_grows_to_five_and_shrinks_to_three_under_load(self):
        self.start_all()
        self.step('join of a fourth node', lambda: self.join(), 4, transfers_data=True)
        self.step('join of a fifth node', lambda: self.join(), 5, transfers_data=True)
        leader = self.cluster.wait_leader()
        victim = leader if leader.number in (2, 3) else self.cluster.nodes[1]
        drained = self.cluster.nodes[2] if victim.number == 2 else self.cluster.nodes[1]
        self.step('permanent loss of a node and its etcd', lambda: self.lose(victim), 4)
        self.step('drain of a node', lambda: self.drain(drained), 3)
        self.end_all()

    # --- load ---

    def start_all(self):
        cluster = self.cluster = self.named_cluster()
        self.clients, self.gone = Clients(cluster), set()
        client, number = cluster_testing.Node(cluster.urls[0], 60.0), 0
        while self.clients.pushed < DATA:
            number += 1
            image = client.push_image('data/app', f'v{number}', seed=SEED, layers=LAYERS, layer_size=LAYER)
            self.clients.pushed_image('data/app', f'v{number}', image, LAYERS * LAYER)
        cluster.settled()
        self.pushers = [Pusher(n, self.clients) for n in range(PUSHERS)]
        self.pullers = [Puller(n, self.clients) for n in range(PULLERS)]
        for thread in self.pushers + self.pullers:
            thread.start()
        self.addCleanup(self.clients.stopping.set)

    def named_cluster(self):
        return super().cluster(kind=NamedCluster)

    def end_all(self):
        self.clients.stopping.set()
        for thread in self.pushers + self.pullers:
            thread.join(120)
            self.assertFalse(thread.is_alive(), 'a client hangs')
        self.cluster.settled(nodes=self.remaining())
        times = sorted((took, began) for p in self.pushers for began, took in p.times)
        blocked = [t for t in times if t[0] > BLOCKED]
        failed = [text for p in self.pullers for text in p.failed]
        print(
            f'{sum(p.count for p in self.pullers)} pulls, {sum(p.retried for p in self.pullers)} of them tried twice, '
            f'{len(failed)} failed, {sum(p.redirected for p in self.pullers)} blobs by redirect; {len(times)} pushes, '
            f'{sum(p.refused for p in self.pushers)} tries refused, the slowest took {times[-1][0]:.1f} s, '
            f'{len(blocked)} longer than {BLOCKED:.0f} s',
            flush=True,
        )
        self.assertEqual(failed, [])
        self.assertLessEqual(times[-1][0], LONGEST_BLOCK, [p.last_error for p in self.pushers])
        blocked_at = [began for _, began in sorted(blocked, key=lambda t: t[1])]
        self.assertTrue(
            not blocked_at or blocked_at[-1] - blocked_at[0] < LONGEST_BLOCK,
            f'pushes were blocked more than once: {blocked_at}',
        )
        self.check_all_replicated()

    def remaining(self):
        return [node for node in self.cluster.nodes if node.number not in self.gone]

    def check_all_replicated(self):
        nodes = self.remaining()
        self.assertEqual(len(nodes), 3)
        blobs = {blob for _, _, digest, parts in self.clients.images for blob in (digest, *parts)}
        self.assertTrue(all(cluster_testing.has_blob(node, blob) for node in nodes for blob in blobs))
        for node in nodes:
            client = cluster_testing.Node(node.url, 30.0)
            for repository, tag, digest, _ in self.clients.images:
                self.assertEqual(client.tag(repository, tag), (digest, False))
            client.close()

    # --- steps ---

    def step(self, name, action, members, transfers_data=False):
        """Runs a step, waits for full redundancy and checks the bytes transferred.

        The existing data may be transferred once if `transfers_data` is set, and otherwise not at all.
        """
        with self.clients.mutex:
            before = self.clients.pushed
        moved, began, nodes = self.moved(), time.monotonic(), self.live_count()
        action()
        self.assertEqual(len(self.cluster.settled(nodes=self.remaining(), seconds=300)['members']), members)
        took, fetched = time.monotonic() - began, self.moved() - moved
        with self.clients.mutex:
            fresh = self.clients.pushed - before
        # A blob pushed during the step has two replicas when it is acknowledged, and the other members fetch it.
        largest = max(members, nodes)
        for_load = fresh * (largest - 2)
        allowed = for_load + (before if transfers_data else 0)
        print(
            f'{name}: fully replicated after {took:.1f} s; members fetched {fetched / 1e6:.1f} MB, expected '
            f'{allowed / 1e6:.1f} MB ({before / 1e6:.1f} MB stored before, {fresh / 1e6:.1f} MB pushed since)',
            flush=True,
        )
        slack = PUSHERS * 2 * LOAD_LAYER * largest  # pushes in progress at the start and end of the step
        self.assertLessEqual(fetched, 1.1 * allowed + slack, name)

    def live_count(self):
        return len(self.cluster.nodes) - len(self.gone)

    def moved(self):
        """Returns the total bytes that nodes have fetched from peers. A departed node counts with its last value."""
        self.seen = getattr(self, 'seen', {})
        for node in self.cluster.nodes:
            if node.number not in self.gone:
                client = cluster_testing.Node(node.url, 10.0)
                self.seen[node.number] = client.metrics()['hansa_fetched_bytes_total']
                client.close()
        return sum(self.seen.values())

    def join(self):
        self.cluster.join(cluster_testing.NamedNode)
        self.clients.set_urls(node.url for node in self.cluster.nodes if node.number not in self.gone)

    def leave(self, node):
        self.gone.add(node.number)
        self.clients.set_urls(n.url for n in self.cluster.nodes if n.number not in self.gone)

    def lose(self, node):
        self.moved()
        identity = node.id
        self.cluster.kill(node.number, etcd=bool(node.etcd_pid))
        time.sleep(STALE_LIST)  # clients still try the dead node and must succeed on retry
        self.leave(node)
        config = self.cluster.nodes[0].config
        self.cluster.wait(
            lambda: self.cluster.hansa('cluster', 'forget', identity, config, check=False).returncode == 0,
            60,
            'the lost member is forgotten',
        )

    def drain(self, node):
        config = self.cluster.nodes[0].config
        self.cluster.hansa('cluster', 'drain', node.id, config)
        self.cluster.wait(
            lambda: all(m['id'] != node.id for m in self.cluster.nodes[0].members()), 180, 'the drained member is gone'
        )
        self.moved()
        self.leave(node)
        self.cluster.terminate(node.number)
