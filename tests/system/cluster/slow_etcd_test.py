"""Tests a cluster whose etcd has slow or frozen disks."""

import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import unittest.mock

import pytest

import cluster_testing
import hansa_testing
import slow_machines
import verdicts

SECONDS = 180
NUMBERS = itertools.count()


def status(node):
    return json.loads(cluster_testing.tool.get(node.url + '/v2/_hansa/cluster', SECONDS)[1])


def leaders(node):
    return [voter['node'] for voter in status(node)['voters']['members'] if voter['leader']]


def push_and_pull(nodes, size=1000):
    """Pushes through all the nodes at once, and pulls each image from another one. No request is repeated."""

    def one(source, target):
        tag = f'v{next(NUMBERS)}'
        with contextlib.closing(cluster_testing.Node(source.url, SECONDS)) as client:
            digest, blobs = client.push_image('app', tag, layers=1, layer_size=size)
        with contextlib.closing(cluster_testing.Node(target.url, SECONDS)) as client:
            verdicts.require_ready(client.check_tag('app', tag, digest), 'the answer is stale')
            for blob in blobs:
                client.blob('app', blob)
        verdicts.require_ready('no quorum' not in str(status(source)['degraded']), 'etcd has no quorum')

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(one, nodes, nodes[1:] + nodes[:1]))


class OneSlowDiskTest(cluster_testing.SharedCluster):
    kind = slow_machines.SlowCluster

    def roles(self):
        leader = self.cluster.wait_leader()
        return leader, [node for node in self.cluster.nodes if node is not leader]

    def test_a_slow_leader_fails_no_push_and_loses_the_leadership(self):
        slow, others = self.roles()

        def has_moved():
            push_and_pull(others)
            return leaders(others[0]) in ([node.id] for node in others)

        with slow.machine.slow_disk(0.5):
            hansa_testing.wait_for(has_moved, SECONDS, 'another member leads')
            push_and_pull(others)

    def test_the_status_has_one_leader_while_the_disk_of_the_former_one_is_frozen(self):
        frozen, others = self.roles()
        with frozen.machine.frozen_disk():
            with contextlib.suppress(OSError):  # A write makes the leader wait for its disk.
                frozen.etcd_call('/v3/maintenance/alarm', {}, timeout=0.5)
            self.cluster.wait(lambda: set(leaders(others[0])) - {frozen.id}, SECONDS, 'another member leads')
            assert frozen.id not in leaders(others[0])


@pytest.mark.nightly
class FrozenDisksTest(cluster_testing.TestCase):
    def test_pulls_are_stale_before_stretched_deadlines_end(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster)
        for before, count in ((0, 3), (0, 2), (0.5, 3)):
            cluster.delay_syncs(before)
            cluster.wait(lambda: push_and_pull(cluster.nodes) is None, SECONDS, 'pushes work', pause=1)
            with contextlib.ExitStack() as stack:
                client = stack.enter_context(contextlib.closing(cluster_testing.Node(cluster.urls[-1], SECONDS)))
                digest, _ = client.push_image('app', 'kept', layers=1)
                for node in cluster.nodes[:count]:
                    stack.enter_context(node.machine.frozen_disk())
                with contextlib.suppress(OSError):  # A write makes the voters wait for their disks.
                    cluster.nodes[0].etcd_call('/v3/maintenance/alarm', {}, timeout=0.5)
                hansa_testing.wait_for(lambda: not client.check_tag('app', 'kept', digest), SECONDS, 'pulls are stale')
                # The reason shows that the disks have ended the wait, and no deadline.
                assert b'its disks do not respond' in client.expect(503, 'GET', '/v2/app/manifests/absent').body


@pytest.mark.nightly
@pytest.mark.timeout(2000)
class AllDisksSlowTest(cluster_testing.TestCase):
    def test_disks_that_slow_down_together_fail_nothing_on_the_current_etcd(self):
        if not (hansa_testing.CLIENTS / 'etcd').exists():
            hansa_testing.missing_tool('the current etcd is not installed; ./dev clients builds it')
        with unittest.mock.patch.dict(os.environ, HANSA_ETCD=str(hansa_testing.CLIENTS / 'etcd')):
            self.test_disks_that_slow_down_together_fail_nothing()

    def test_disks_that_slow_down_together_fail_nothing(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster)
        leader = cluster.wait_leader()
        term = cluster.etcd_status(leader)['raftTerm']
        for seconds in (0, 2):
            cluster.delay_syncs(seconds)
            push_and_pull(cluster.nodes)
        assert leader.etcd_call('/v3/maintenance/status', {}, timeout=SECONDS)['raftTerm'] == term
        cluster.delay_syncs(0)
        push_and_pull(cluster.nodes)

    def test_restart_outwaits_a_lease_that_slow_disks_have_lengthened(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster)
        leader = cluster.wait_leader()
        followers = [node for node in cluster.nodes if node is not leader]

        def lease_of(node):
            key = base64.b64encode(f'hansa/liveness/{node.id}'.encode()).decode()
            found = leader.etcd_call('/v3/kv/range', {'key': key, 'serializable': True}, timeout=SECONDS)
            return {'ID': found['kvs'][0]['lease'] if 'kvs' in found else 0}

        def has_long_lease(node):
            return int(leader.etcd_call('/v3/lease/timetolive', lease_of(node), timeout=SECONDS).get('TTL', 0)) > 17

        for node, etcd in zip(followers, (False, True)):
            cluster.delay_syncs(2)
            cluster.wait(lambda: has_long_lease(node), SECONDS, 'the lease is long', pause=0.5)
            cluster.kill(node.number, etcd=etcd)
            cluster.delay_syncs(0)
            cluster.start(node.number)

    def test_running_cluster_adapts_its_elections_to_two_seconds_per_fsync(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster)
        leader = cluster.wait_leader()
        others = [node for node in cluster.nodes if node is not leader]
        cluster.delay_syncs(2)
        cluster.kill(leader.number, etcd=True)
        cluster.wait(lambda: push_and_pull(others) is None, 2 * SECONDS, 'pushes work again', pause=1)
        push_and_pull(others)
        cluster.hansa('cluster', 'forget', leader.id, others[0].config)

    def test_slow_voters_replace_a_leader_whose_disk_is_frozen(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster)
        leader = cluster.wait_leader()
        others = [node for node in cluster.nodes if node is not leader]
        cluster.delay_syncs(2)
        with leader.machine.frozen_disk():
            cluster.wait(lambda: push_and_pull(others) is None, SECONDS, 'pushes work again', pause=1)

    def test_cluster_forms_serves_and_restarts_with_two_seconds_per_fsync(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster, sync_delay=2)
        push_and_pull(cluster.nodes, 3_000_000)
        for node in cluster.nodes:
            seen = status(node)
            assert node.is_ready() and all(member['alive'] and not member['slow'] for member in seen['members']), seen
            assert 'etcd has a quorum but is slow' in str(seen['degraded'])
        follower = next(node for node in cluster.nodes if node.id not in leaders(node))
        cluster.kill(follower.number, etcd=True)
        cluster.start(follower.number, wait=False)
        push_and_pull([node for node in cluster.nodes if node is not follower])
        cluster.tool.wait_ready()
        push_and_pull(cluster.nodes)
