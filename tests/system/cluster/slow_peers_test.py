"""Tests that a slow member is noticed, named, avoided and taken back. The simulator checks the times."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import time
import urllib.parse

import pytest

import bucket_testing
import cluster_testing
import hansa_testing
import isolation
import slow_machines
from browser import Browser

SECONDS, MIB = 120, 1024 * 1024
MARKED = 'much slower than the other members'


def client_of(node):
    return contextlib.closing(cluster_testing.Node(node.url, SECONDS))


def metrics_of(node):
    with client_of(node) as client:
        return client.metrics()


def status_of(cluster, node):
    return json.loads(cluster.hansa('cluster', 'status', '--json', node.config, check=False).stdout)


def slow_members(cluster, node):
    return {member['id']: member['slow'] for member in status_of(cluster, node)['members'] if member.get('slow')}


def wait_slow(cluster, slow, resource):
    """Waits until each other node knows that only `slow` is slow, and only in `resource`."""
    for node in cluster.nodes:
        if node is not slow:
            cluster.wait(
                lambda: slow_members(cluster, node) == {slow.id: [resource]}, SECONDS, f'a slow {resource}', 0.5
            )


def good_and_slow(cluster):
    """Returns the leader of etcd and a follower."""
    leader = cluster.wait_leader()
    return leader, next(node for node in cluster.nodes if node is not leader)


def write_targets(cluster, node):
    """Pushes small, copied and relayed blobs through `node`. Returns the ids of the members whose receipts counted."""
    repository = f'team/{os.urandom(4).hex()}'
    with client_of(node) as client:
        for size in [100, 100_000, 400_000] * 3:
            client.push_blob(repository, os.urandom(size))
    links = ''.join(str(value) for key, value in cluster.etcd_records().items() if repository in str(key))
    return {member.id for member in cluster.nodes if member.id in links}


class RedirectingCluster(slow_machines.SlowCluster):
    class node_class(slow_machines.MachineNode, cluster_testing.NamedNode):
        """A node whose URL has a host name, without which no client is redirected to it."""


class OnDisks(cluster_testing.TestCase):
    def assert_avoided(self, cluster, good, slow):
        self.assertEqual(write_targets(cluster, good), {node.id for node in cluster.nodes} - {slow.id})

    def test_member_with_a_slow_disk_is_named_and_avoided(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster)
        cluster.wait_leases()
        good, slow = good_and_slow(cluster)
        with slow.machine.slow_disk(0.5):
            wait_slow(cluster, slow, 'disk_sync')
            cluster.wait(lambda: status_of(cluster, good)['health'] == 'degraded', SECONDS, 'a degraded cluster', 0.5)
            self.assertRegex(
                cluster.hansa('cluster', 'status', good.config, check=False).stdout,
                rf'member {slow.name}.* is slow: a sync of its disk takes \d+ ms',
            )
            self.assertRegex(
                cluster.hansa('cluster', 'status', good.config, check=False).stdout,
                rf'avoided: {slow.name}, by .*{good.name}.*, for all work: it is much slower',
            )
            self.assertEqual(
                [metrics_of(node)['hansa_cluster_slow{resource="disk_sync"}'] for node in (good, slow)], [0, 1]
            )
            self.assert_avoided(cluster, good, slow)
            cluster.wait(
                lambda: cluster.held_leases() == 2 and not metrics_of(slow)['hansa_read_lease_held'],
                SECONDS,
                'only the good members hold read leases',
            )

            def may_stop(node):
                return cluster.hansa('cluster', 'may-stop', node.id, good.config, check=False)

            cluster.wait(lambda: may_stop(slow).returncode == 0, SECONDS, 'the slow member may stop', 0.5)

            def may_stop_with_a_warning():
                answer = may_stop(good).stdout
                return answer.startswith('yes, but') and f'every push has to wait for member {slow.name}' in answer

            # A distant member is slow for ever, so a refusal would block every rolling upgrade.
            cluster.wait(may_stop_with_a_warning, SECONDS, 'a good member may stop', 0.5)

    @pytest.mark.nightly
    def test_member_with_little_cpu_gets_no_replicas_or_pulls_until_it_recovers(self):
        cluster = self.cluster(kind=RedirectingCluster)
        cluster.settled()
        slow, good, other = cluster.nodes
        with client_of(good) as client:
            digests = [client.push_blob('app', os.urandom(5 * MIB)) for _ in range(3)]

        def redirect_targets():
            with client_of(good) as client:
                answers = [client.request('GET', f'/v2/app/blobs/{digest}') for digest in digests * 6]
            return {
                urllib.parse.urlsplit(answer.headers['Location']).port for answer in answers if answer.status == 307
            }

        cluster.wait(lambda: slow.ports['http'] in redirect_targets(), SECONDS, 'a redirect to the member', 1)
        with slow.machine.little_cpu(0.1):
            wait_slow(cluster, slow, 'cpu')
            self.assert_avoided(cluster, good, slow)
            self.assertLessEqual(redirect_targets(), {other.ports['http']})
            browser = Browser()
            self.addCleanup(browser.stop)
            browser.start()
            browser.open(good.url + '/cluster')
            browser.wait(
                'return /alive, slow.*wait for the CPU/s.test(document.querySelector(arguments[0])?.innerText)',
                f'[data-member="{slow.id}"] .cell-state',
                what='the page names the cause',
                seconds=SECONDS,
            )
        cluster.settled()
        cluster.wait_leases()
        cluster.wait(lambda: slow.ports['http'] in redirect_targets(), SECONDS, 'a redirect to the member', 1)
        cluster.wait(lambda: slow.id in write_targets(cluster, good), SECONDS, 'a replica on the member')

    @pytest.mark.nightly
    @isolation.isolated
    def test_members_with_a_thin_link_or_a_frozen_disk_are_avoided(self, stack):
        cluster = slow_machines.LinkedCluster(self, stack)
        cluster.begin()
        cluster.settled()
        good, slow = good_and_slow(cluster)
        for fault, resource in ((slow.machine.thin_link, 'link'), (slow.machine.frozen_disk, 'disk_sync')):
            with fault():
                wait_slow(cluster, slow, resource)
                self.assert_avoided(cluster, good, slow)
            cluster.settled()

    @pytest.mark.nightly
    def test_load_on_one_member_and_a_slow_client_mark_no_member(self):
        cluster = self.cluster(kind=cluster_testing.DisposableCluster)
        end = time.monotonic() + 40

        def push(number):
            with client_of(cluster.nodes[0]) as client:
                for seed in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
                    client.push_image(f'load/{number}', 'latest', seed, layer_size=1000 * 3**number)

        def trickle(data):
            for offset in range(0, len(data), 4096):
                time.sleep(0.1)
                yield data[offset : offset + 4096]

        with concurrent.futures.ThreadPoolExecutor(7) as pool, client_of(cluster.nodes[1]) as client:
            pushes, data = pool.map(push, range(7)), os.urandom(MIB)
            client.expect(
                201,
                'POST',
                f'/v2/app/blobs/uploads/?digest={hansa_testing.sha256(data)}',
                trickle(data),
                hansa_testing.OCTETS,
            )
            list(pushes)
        for node in cluster.nodes:
            self.assertNotIn(MARKED, node.log.read_text())


class OnBucket(bucket_testing.TestCase):
    @pytest.mark.nightly
    def test_node_with_a_slow_path_to_the_bucket_is_named_and_writes_no_commits(self):
        proxies = [self.proxy() for _ in range(3)]
        cluster = bucket_testing.Cluster(self.directory / 'cluster', 3, self.store.config())
        self.addCleanup(cluster.stop)
        cluster.begin()
        for node, proxy in zip(cluster.nodes, proxies):
            cluster.terminate(node.number)
            node.config.write_text(node.config.read_text().replace(self.store.url, proxy.url))
            cluster.start(node.number)
        cluster.settled()
        writer = min(status_of(cluster, cluster.nodes[0])['members'], key=lambda member: member['id'])
        index = cluster.urls.index(writer['url'])
        good, proxy = cluster.nodes[index - 1], proxies[index]

        def delay(handler, request):
            time.sleep(1.5)
            handler.relay(request)

        with proxy.failing(delay), client_of(good) as client:
            for node in cluster.nodes:
                cluster.wait(
                    lambda: slow_members(cluster, node) == {writer['id']: ['bucket']}, SECONDS, 'a slow path', 0.5
                )
            requests = proxy.record(lambda: client.push_image('app', 'v1', layers=8))
            # The node may still write an entry of its own.
            self.assertLess(len([one for one in requests if one.kind == 'PUT' and '/log/' in one.path]), 3, requests)
        cluster.settled()
