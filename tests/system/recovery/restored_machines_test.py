"""Follows "All machines were restored" in docs/how-to/recover-a-cluster.md.

The machines are copied one after another with pushes in between, so node 1 has the oldest copy and node 3 the newest.
"""

import json
import re
import shutil

import pytest

import cluster_testing
import recovery_testing
import verdicts
from recovery_testing import RECOVERY, SECONDS

RECOVER = 'hansa cluster recover --discard-newer --credentials keep CONFIG'


def disk_file(directory):
    return json.loads((directory / 'disk.json').read_text())


class RestoredCluster(recovery_testing.Cluster):
    def copy_of(self, node):
        return node.directory / 'copy'

    def restore_copies(self, ages=((1,), (2,), (3,)), recent=False):
        """Copies each group of nodes at one moment, and puts the copies in place. Unless they are `recent`, they are
        older than cluster.maxStaleness, so that no member starts from its view."""
        copied = []
        for group in ages:
            nodes = [self.nodes[number - 1] for number in group]

            def push_until_the_earlier_copies_are_outdated():
                self.ledger.push(nodes[0].url)
                # A member writes the number of a watermark before it publishes that watermark.
                return all(
                    disk_file(node.data)['watermark_number'] > disk_file(self.copy_of(node))['watermark_number'] + 1
                    for node in copied
                )

            self.wait(push_until_the_earlier_copies_are_outdated, SECONDS, 'newer watermarks', pause=0.5)
            self.ledger.check(nodes[0].url)
            with self.paused(*(pid for node in nodes for pid in (node.pid, node.etcd_pid))):
                for node in nodes:
                    shutil.copytree(node.data, self.copy_of(node), ignore=shutil.ignore_patterns('*.sock'))
            copied += nodes
        self.crash()
        for node in self.nodes:
            shutil.rmtree(node.data)
            self.copy_of(node).rename(node.data)
            node.log.unlink()
            if not recent:
                (node.data / 'last-contact.json').unlink(missing_ok=True)

    def start_in_turn(self, *groups):
        """Starts each group of nodes once the previous one has decided whether to run etcd."""
        for group in groups:
            nodes = [self.nodes[number - 1] for number in group]
            for node in nodes:
                self.start(node.number, wait=False)
            for node in nodes:
                self.wait(lambda: node.etcd_pid or 'old copy' in node.log.read_text(), SECONDS, 'the decision')

    def said(self, node):
        done = self.hansa('cluster', 'status', node.config, check=False)
        return ' '.join((done.stdout + done.stderr).split())

    def await_advice(self, newest, nodes=None, also=''):
        advice = f'run `hansa cluster recover CONFIG` on {newest.name}, which has the newest data'
        for node in nodes or self.nodes:
            self.wait(lambda: advice in (said := self.said(node)) and also in said, 60, 'the status advises', 0.25)
            self.wait(lambda: advice in node.log.read_text(), 10, 'the log advises')
        return advice

    def recover_on(self, chosen):
        self.crash()
        RECOVERY.run(RECOVER, CONFIG=chosen.config)
        self.start(chosen.number, wait=False)
        self.rejoin(chosen)

    def lost_tags(self):
        text = ''.join(file.read_text() for node in self.nodes for file in node.data.glob('lost-changes-*.txt'))
        return set(re.findall(rf'tag/{recovery_testing.REPOSITORY}:(\w+) ', text))

    def check_served_or_recorded(self):
        def accounted_for():
            lost = self.lost_tags()
            for tag, image in self.ledger.tags.items():
                # The restore has lost changes on purpose, and a node may record one after it has stopped serving it.
                known = tag in lost or client.tag(recovery_testing.REPOSITORY, tag)[0] == (image and image[0])
                verdicts.require_ready(known, tag)
            return lost

        client = cluster_testing.Node(self.urls[0], 30.0)
        self.wait(accounted_for, SECONDS, 'each tag is served or recorded as lost', pause=0.25)
        client.close()
        self.ledger.keep_only(set(self.ledger.tags) - self.lost_tags())
        self.wait(lambda: self.status()['metadata']['alarm'] == 'rewound', SECONDS, 'the alarm', pause=0.25)
        self.wait(
            lambda: len(self.voters()) == 3 and all(node.is_ready() for node in self.nodes), SECONDS, 'the voters'
        )
        self.clear_alarm()


class Restores(recovery_testing.TestCase):
    etcd = None  # The version of the system.

    def restored(self, **options):
        cluster = self.cluster(kind=RestoredCluster, etcd=self.etcd and recovery_testing.etcd_of(self.etcd))
        cluster.restore_copies(**options)
        self.disks = [disk_file(node.data)['disk'] for node in cluster.nodes]
        return cluster

    def check_waiting_and_recover(self, cluster):
        *older, newest = cluster.nodes
        advice = cluster.await_advice(newest, also='will not return by itself')
        for node in older:
            cluster.wait(lambda: advice in node.get('/readyz')[1].decode(), 60, 'readiness advises')
            self.assertIsNone(node.etcd_pid)
        self.assertEqual([disk_file(node.data)['disk'] for node in cluster.nodes], self.disks)
        self.assertEqual([list(node.data.glob('etcd/member.old-*')) for node in cluster.nodes], [[]] * 3)
        cluster.crash()
        for node in cluster.nodes:
            said = RECOVERY.refusal('hansa cluster recover CONFIG', CONFIG=node.config)
            self.assertEqual('known to be outdated' in said, node is not newest, said)
        cluster.recover_on(newest)
        cluster.go_on()


@pytest.mark.slow
class OlderMembersFirst(Restores):
    def test_the_members_wait_for_the_newest_copy_and_lose_none_of_its_tags(self):
        cluster = self.restored()
        cluster.start_in_turn([1], [2])
        _, second, newest = cluster.nodes
        cluster.await_advice(second, cluster.nodes[:2], also=f'First try to start {newest.name}')
        cluster.start_in_turn([3])
        self.check_waiting_and_recover(cluster)


@pytest.mark.nightly
class OtherOrders(Restores):
    etcd = '3.4'

    def start_and_recover(self, *groups, **options):
        cluster = self.restored(**options)
        cluster.start_in_turn(*groups)
        self.check_waiting_and_recover(cluster)

    def test_all_at_once(self):
        self.start_and_recover([1, 2, 3])

    def test_the_newest_first(self):
        self.start_and_recover([3], [2], [1])

    def test_the_oldest_last(self):
        self.start_and_recover([2], [3], [1])

    def test_members_that_serve_pulls_from_their_views(self):
        cluster = self.restored(recent=True)
        cluster.start_in_turn([1, 2, 3])
        for node in cluster.nodes:
            cluster.wait(lambda: node.get('/startupz')[0] == 200, SECONDS, 'the start from the view')
        self.check_waiting_and_recover(cluster)

    def test_an_outdated_voter_remembers_that_without_the_witness(self):
        cluster = self.restored(ages=((1, 2), (3,)))
        cluster.start_in_turn([3], [1, 2])
        cluster.crash()
        older = cluster.nodes[:2]
        for node in older:
            cluster.start(node.number, wait=False)
        for node in older:
            cluster.wait(lambda: 'will not return' in cluster.said(node), 60, 'the status', pause=0.25)
            self.assertIsNone(node.etcd_pid)
        cluster.start_in_turn([3])
        self.check_waiting_and_recover(cluster)

    def test_a_recovery_without_the_newest_copy_records_its_tags_as_lost(self):
        cluster = self.restored()
        cluster.start_in_turn([2], [1])
        cluster.await_advice(cluster.nodes[1], cluster.nodes[:2])
        cluster.recover_on(cluster.nodes[1])
        cluster.check_served_or_recorded()
        cluster.go_on()

    def test_a_majority_of_new_copies_needs_no_command(self):
        cluster = self.restored(ages=((1,), (2, 3)))
        cluster.start_in_turn([1], [2], [3])
        cluster.wait_ready(SECONDS)
        cluster.go_on()

    def test_a_majority_of_equally_old_copies_goes_on_and_the_newer_tags_are_recorded_as_lost(self):
        cluster = self.restored(ages=((1, 2), (3,)))
        cluster.start_in_turn([1, 2])
        cluster.wait(lambda: all(node.is_ready() for node in cluster.nodes[:2]), SECONDS, 'the older members serve')
        cluster.start(3, wait=False)
        cluster.check_served_or_recorded()
        cluster.wait(lambda: (cluster.nodes[2].data / 'etcd/member.old-1').exists(), SECONDS, 'the newer data is kept')
        cluster.wait_ready(SECONDS)
        cluster.clear_alarm()
        cluster.go_on()

    def test_members_that_learn_of_their_age_only_from_a_quorum_name_the_newest(self):
        """Without views, the members cannot compare their copies before etcd runs."""
        cluster = self.restored()
        for node in cluster.nodes:
            recovery_testing.move_away(node, 'view.db*')
        cluster.start_in_turn([1], [3])
        oldest, second, newest = cluster.nodes
        cluster.await_advice(newest, [oldest], also=f'First try to start {second.name}')
        cluster.recover_on(newest)
        cluster.go_on()


@pytest.mark.nightly
class OlderMembersFirstOnEtcd36(OlderMembersFirst):
    etcd = '3.6'


class OtherOrdersOnEtcd36(OtherOrders):
    etcd = '3.6'
