"""Tests six real nodes with three replicas in three zones: their shares, a join and the loss of a zone."""

import concurrent.futures

import pytest

import cluster_testing
import replica_testing

# The node ids are random. With this many blobs, chance exceeds the limits below in about one run of 100,000.
BLOBS, SIZE = 1100, 2000


@pytest.mark.slow
class Zones(cluster_testing.TestCase):
    @pytest.mark.nightly
    def test_shares_are_even_a_join_moves_little_and_a_lost_zone_loses_nothing(self):
        self.zones = list('aabbcc')
        self.nodes = self.cluster(
            kind=replica_testing.ReplicaCluster,
            own=[{'node': {'zone': zone}} for zone in self.zones],
            extra={'cluster': {'replicas': 3}, 'log': {'level': 'warn'}},
        )
        self.nodes.settled(replicas=3)
        self.digests = self.push_through_all()
        self.check_shares()
        self.check_join()
        self.check_loss_of_zone()

    def zone_of(self, node):
        return self.zones[node.number - 1]

    def push_through_all(self):
        blobs, clients = replica_testing.random_blobs(1, BLOBS, SIZE), self.nodes.clients(60.0)

        def push(number):
            return [clients[number].push_blob('app', blob) for blob in blobs[number :: len(clients)]]

        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            return [digest for pushed in pool.map(push, range(len(clients))) for digest in pushed]

    def wait_one_replica_per_zone(self):
        found = {}
        for zone in set(self.zones):
            found |= self.nodes.wait_replicas(self.digests, 1, [n for n in self.nodes.nodes if self.zone_of(n) == zone])
        return found

    def check_shares(self):
        # Until the members have their shares, the replicas of the pushes alone could pass for the final ones.
        self.nodes.wait_status(
            lambda status: (
                all(
                    m['share']
                    and m['share']['blobs'] == len(replica_testing.stored(self.nodes.tool.node(m['id'])))
                    and m['share']['bytes'] == m['share']['blobs'] * SIZE
                    for m in status['members']
                )
                and sum(m['share']['blobs'] for m in status['members']) == 3 * BLOBS
            ),
            'the status shows what the disks store',
        )
        shares = [len(own) / (BLOBS / 2) for own in self.wait_one_replica_per_zone().values()]
        print(f'shares relative to the fair one: {min(shares):.3f} to {max(shares):.3f}')
        self.assertLess(max(abs(share - 1) for share in shares), 0.15)
        text = self.nodes.hansa('cluster', 'status', self.nodes.nodes[0].config, check=False).stdout
        self.assertIn('replicas: 3 of each blob, in 3 zones', text)
        self.assertRegex(text, rf'{self.nodes.name_of(self.nodes.nodes[2])} +b +100 +[\d.]+ \w+ in \d+ blobs')

    def check_join(self):
        before = self.nodes.total('hansa_fetched_bytes_total')
        self.zones.append('c')
        new = self.nodes.add({'node': {'zone': 'c'}})
        self.nodes.start(new.number)
        self.nodes.settled(replicas=3)
        share = len(self.wait_one_replica_per_zone()[new]) * SIZE
        moved, ideal = self.nodes.total('hansa_fetched_bytes_total') - before, BLOBS * SIZE / 3
        print(f'the join moved {moved / ideal:.3f} of the ideal bytes')
        self.assertGreater(share, 0.8 * ideal)
        self.assertGreaterEqual(moved, share)
        self.assertLessEqual(moved, 1.2 * ideal)

    def check_loss_of_zone(self):
        def one_voter_per_zone(status):
            voters = [self.zone_of(self.nodes.tool.node(voter['node'])) for voter in status['voters']['members']]
            return sorted(voters) == ['a', 'b', 'c'] and status['health'] == 'healthy'

        self.nodes.wait_status(one_voter_per_zone, 'each zone has one voter')
        lost, (survivor, *others) = self.nodes.nodes[:2], self.nodes.nodes[2:]
        image = cluster_testing.Node(lost[0].url, 60.0).push_image('app', 'last', layer_size=300_000)
        for node in lost:
            self.nodes.kill(node.number, etcd=True)
        clients = [cluster_testing.Node(node.url, 60.0) for node in (survivor, *others)]
        # While etcd elects a leader, a node may answer from a view that lacks the last push, and says so.
        self.nodes.wait(
            lambda: all(client.check_tag('app', 'last', image[0]) for client in clients),
            replica_testing.SECONDS,
            'every survivor resolves the tag',
        )
        self.assertLessEqual(set(self.digests), set().union(*map(replica_testing.stored, self.nodes.nodes[2:])))
        for number, digest in enumerate(image[1] + self.digests[:50]):
            clients[number % len(clients)].blob('app', digest)
        status = self.nodes.wait_status(
            lambda status: status['under_replicated_blobs'] >= BLOBS and status['health'] == 'degraded',
            'the loss is reported',
            survivor,
        )
        self.assertEqual(status['unavailable_blobs'], 0)
        self.nodes.wait(lambda: clients[0].push_image('app', 'after'), replica_testing.SECONDS, 'a push succeeds')
        self.assertFalse(next(m for m in status['members'] if m['id'] == others[-1].id)['may_stop'])
