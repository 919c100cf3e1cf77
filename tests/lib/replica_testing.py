"""Fixtures for clusters in which each blob is stored on only some members."""

import collections
import json
import random

import cluster_testing
import verdicts

SECONDS = 180  # for rebalancing on a busy machine; a member keeps a surplus replica for at least 10 s


class ReplicaCluster(cluster_testing.DisposableCluster):
    """A cluster whose node number i + 1 has the settings `own[i]` in addition to `extra`."""

    def __init__(self, directory, own, extra=None):
        super().__init__(directory, 0, extra)
        self.own = own

    def begin(self):
        self.tool.directory.mkdir(parents=True, exist_ok=True)
        for settings in self.own:
            self.add(settings)
        self.tool.up()

    def add(self, settings):
        extra = json.loads(json.dumps(self.extra or {}))
        cluster_testing.tool.merge(extra, {'cluster': settings})
        return self.tool.add(cluster_testing.NamedNode, extra)

    def configure(self, node, settings):
        """Changes the section "cluster" of a node's file, which the node then reloads. None removes a key."""
        config = json.loads(node.config.read_text())
        config['cluster'] = {key: value for key, value in (config['cluster'] | settings).items() if value is not None}
        node.config.with_suffix('.new').write_text(json.dumps(config))
        node.config.with_suffix('.new').replace(node.config)

    @staticmethod
    def name_of(node):
        return f'localhost:{node.ports["http"]}'

    def status(self, node=None):
        return json.loads(cluster_testing.tool.get((node or self.nodes[0]).url + '/v2/_hansa/cluster', 30.0)[1])

    def wait_status(self, condition, what, node=None):
        last = {}

        def satisfied():
            last.update(self.status(node))
            return condition(last)

        try:
            self.wait(satisfied, SECONDS, what, pause=0.25)
        except AssertionError as error:
            raise AssertionError(f'{last.get("degraded")}\n{error}') from None
        return last

    def wait_replicas(self, digests, count, nodes=None):
        """Waits until exactly `count` of the nodes have a file for each digest, and returns {node: its digests}."""
        found = {}

        def exact():
            found.update({node: stored(node) & set(digests) for node in nodes or self.nodes})
            copies = collections.Counter(digest for own in found.values() for digest in own)
            spread = collections.Counter(copies[digest] for digest in digests)
            verdicts.require_ready(set(spread) == {count}, f'blobs by their number of replicas: {dict(spread)}')
            return True

        self.wait(exact, SECONDS, f'each blob has {count} replicas', pause=0.5)
        return found

    def total(self, metric):
        return sum(client.metrics()[metric] for client in self.clients(30.0))


def stored(node):
    """Returns the digests in a node's blob store."""
    return {f'sha256:{file.name}' for file in node.data.glob('blobs/sha256/*/*') if not file.suffix}


def random_blobs(seed, count, size):
    source = random.Random(seed)
    return [source.randbytes(size) for _ in range(count)]
