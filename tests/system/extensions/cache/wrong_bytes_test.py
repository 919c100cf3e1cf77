"""Tests that the source of wrong bytes checks its copy, and that a copy in use outlives idle ones."""

import contextlib
import itertools
import os
import pathlib
import shutil
import tempfile
import types

import pytest

import cache_testing
import cluster_testing
import hansa_testing
import mirror_testing
import verdicts

MIB = cache_testing.MIB


def flip(path):
    with open(path, 'r+b') as file:
        file.seek(MIB - 100)
        byte = file.read(1)[0]
        file.seek(MIB - 100)
        file.write(bytes([byte ^ 1]))


def read(path):
    with contextlib.suppress(FileNotFoundError):
        return path.read_bytes()


def replica(root, content):
    name = hansa_testing.sha256(content).removeprefix('sha256:')
    return root / 'blobs/sha256' / name[:2] / name


def cached_file(directory, content):
    name = hansa_testing.sha256(content).removeprefix('sha256:')
    return next(directory.rglob(f'*-sha256-{name}'), None)


def path_of(content):
    return f'/v2/app/blobs/{hansa_testing.sha256(content)}'


def pull(node, content):
    """Returns whether one attempt succeeds. A complete response with wrong bytes fails the test."""
    with contextlib.closing(cluster_testing.Node(node.url, cache_testing.SECONDS)) as client:
        try:
            response = client.request('GET', path_of(content))
        except cluster_testing.NO_ANSWER:
            return False
    verdicts.require_intact(response.status != 200 or response.body == content, 'a client got wrong bytes')
    return response.status == 200


def wait_for(condition, what):
    hansa_testing.wait_for(condition, cache_testing.SECONDS, what)


class Stores(hansa_testing.TestCase):
    kind, members = None, 3

    @classmethod
    def setUpClass(cls):
        stack = cls.enterClassContext(contextlib.ExitStack())
        directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        cls.stores = mirror_testing.Deployment(stack, directory / 'stores', cls.kind, nodes=cls.members)
        cluster = cls.stores.cluster
        cls.roots = [node.data for node in cluster.nodes] if cluster else [cls.stores.server.root]

    def setUp(self):
        super().setUp()
        self.numbers = itertools.count()

    def create(self, member=0):
        """Returns the credential of a new site, whose join URL names one member."""
        config_file = self.stores.config_files[member]
        credential = cache_testing.create(config_file, os.urandom(4).hex(), '--url', self.stores.urls[member])
        self.addCleanup(cache_testing.revoke, config_file, credential, check=False)
        return credential

    def start_node(self, credential, size='1GiB', discovers=False):
        config = {'cache': {'discoverStores': discovers}, 'storage': {'cacheSize': size}}
        return self.enterContext(
            cache_testing.CacheNode(self.directory / f'cache{next(self.numbers)}', credential, config)
        )

    def push(self, content=None):
        content = content or os.urandom(MIB)
        with contextlib.closing(cluster_testing.Node(self.stores.urls[0], cache_testing.SECONDS)) as client:
            client.push_blob('app', content)
        return content

    def trust(self, member, content):
        """Makes the member verify its copy, which it then does not do again for a day."""
        with contextlib.closing(cluster_testing.Node(self.stores.urls[member], cache_testing.SECONDS)) as client:
            client.blob('app', hansa_testing.sha256(content))

    def damage(self, member, content):
        file = replica(self.roots[member], content)
        wait_for(file.exists, 'the member has its replica')
        self.trust(member, content)
        flip(file)
        return file

    def call(self, member, credential, method, path, headers):
        with contextlib.closing(cluster_testing.Node(self.stores.urls[member], cache_testing.SECONDS)) as client:
            return client.request(method, path, None, headers | {'Hansa-Cache': credential['join'].split('#')[1]})

    def grant(self, credential, content):
        client = {'Hansa-Client': cache_testing.field(address='127.0.0.1', host='localhost'), 'Hansa-Blob': 'check'}
        return {'Hansa-Grant': self.call(0, credential, 'GET', path_of(content), client).headers['Hansa-Grant']}

    def report(self, member, credential, headers):
        return self.call(member, credential, 'POST', '/v2/_hansa/cache/check', headers).status


class SingleNode(Stores):
    kind = 'single'

    def start_pair(self, **options):
        credential = self.create()
        nodes = [self.start_node(credential, **options) for _ in range(2)]
        cache_testing.await_site(nodes)
        return nodes

    def test_a_damaged_layer_is_reported_as_lost_until_it_is_pushed_again(self):
        def problems():
            return cache_testing.status(self.stores.config_files[0])['degraded']

        content, node = self.push(), self.start_node(self.create())
        self.damage(0, content)
        self.assertFalse(pull(node, content))
        wait_for(lambda: 'lost or cannot read 1 blob' in str(problems()), 'the status reports the loss')
        self.push(content)
        wait_for(lambda: pull(node, content), 'the layer is served again')
        wait_for(lambda: not problems(), 'the status is healthy')

    def test_false_reports_cost_one_check_and_remove_nothing(self):
        def checks():
            lines = self.stores.log_files[0].read_text().splitlines()
            return sum('found no damage' in line and hansa_testing.sha256(content) in line for line in lines)

        content, credential = self.push(), self.create()
        grant = self.grant(credential, content)
        self.assertEqual(self.report(0, credential, {'Hansa-Grant': 'forged'}), 403)
        self.assertEqual(self.report(0, self.create(), grant), 403)
        self.assertEqual(self.report(0, credential, grant | {'Hansa-Sender': 'unknown'}), 202)
        self.assertEqual(self.report(0, credential, grant), 202)
        wait_for(checks, 'the node has checked its file')
        self.assertEqual({self.report(0, credential, grant) for _ in range(20)}, {202})
        self.assertTrue(pull(self.start_node(credential), content))
        self.assertEqual(checks(), 1)

    def test_an_owner_that_a_peer_names_removes_its_damaged_file(self):
        content = self.push()
        owner, other = cache_testing.ranked(self.start_pair(), hansa_testing.sha256(content))
        self.assertTrue(pull(owner, content))
        wait_for(lambda: owner.has(hansa_testing.sha256(content)), 'the owner has stored the layer')
        self.assertTrue(pull(owner, content))
        flip(cached_file(owner.root / '_cache-node', content))
        self.assertTrue(any(pull(other, content) for _ in range(2)))
        wait_for(lambda: owner.metric('disk_errors_total') == 1, 'the owner has found the damage')
        self.assertTrue(pull(owner, content))

    def test_layers_that_are_read_in_ranges_replace_idle_ones_of_the_owner(self):
        def push_for(owner, count):
            blobs = (os.urandom(3 * MIB) for _ in itertools.count())
            owned = (one for one in blobs if cache_testing.ranked(nodes, hansa_testing.sha256(one))[0] is owner)
            return [self.push(content) for content in itertools.islice(owned, count)]

        node, other = nodes = self.start_pair(size='16MiB')
        for content in push_for(node, 5):
            self.assertTrue(pull(node, content))
        for content in push_for(other, 2) * 6:
            response = node.request('GET', path_of(content), headers={'Range': 'bytes=100-199'})
            self.assertEqual((response.status, response.body), (206, content[100:200]))
        self.assertEqual(node.metric('fetched_bytes_total{source="peer"}'), 6 * MIB)


class Shares(Stores):
    kind = 'shares'

    def push_replicated(self, suits=lambda content, assigned: True):
        """Returns a new blob, the two members that keep it, and the one that does not."""
        config = self.push(b'{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[]}}')
        while True:  # The member that takes a push may keep a third replica for a while.
            layers = [self.push() for _ in range(4)]
            with contextlib.closing(cluster_testing.Node(self.stores.urls[0], cache_testing.SECONDS)) as client:
                client.push_manifest('app', os.urandom(4).hex(), cluster_testing.manifest_of(config, layers))
            self.stores.cluster.settled()
            for content in layers:
                assigned = [member for member, root in enumerate(self.roots) if replica(root, content).exists()]
                if len(assigned) == 2 and suits(content, assigned):
                    return content, assigned, 3 - sum(assigned)


@pytest.mark.slow
class OnDisks(Shares):
    def test_a_member_that_cannot_help_is_asked_last(self):
        def preferred(content):
            members = [types.SimpleNamespace(url=url.partition('//')[2], n=n) for n, url in enumerate(self.stores.urls)]
            return [member.n for member in cache_testing.ranked(members, hansa_testing.sha256(content))]

        content, _, _ = self.push_replicated(lambda content, assigned: preferred(content)[2] not in assigned)
        member, credential = preferred(content)[0], self.create()
        node = self.start_node(credential, discovers=True)
        # A node that cannot store the blob makes only one attempt for each pull.
        (node.root / '_cache-node/tmp').rename(self.directory / 'tmp')
        (node.root / '_cache-node/tmp').touch()
        wait_for(lambda: node.metric('store_nodes') == 3, 'the node has found all members')
        # The member then ignores reports for a minute, as an older one always does.
        self.report(member, credential, self.grant(credential, content))
        file = self.damage(member, content)
        self.assertEqual([pull(node, content) for _ in range(3)][1:], [True, True])
        file.write_bytes(content)

    def test_the_member_that_is_named_repairs_its_replica(self):
        content, (member, _), _ = self.push_replicated()
        file, node = self.damage(member, content), self.start_node(self.create(member))
        pull(node, content)
        wait_for(lambda: read(file) == content, 'the replica is repaired')
        self.assertTrue(pull(node, content))

    def test_a_report_that_reaches_another_member_is_passed_on(self):
        content, (member, other), _ = self.push_replicated()
        file, credential = self.damage(member, content), self.create()
        grant = self.grant(credential, content)
        sender = self.call(member, credential, 'GET', '/v2/_hansa/cache/blob', grant).headers['Hansa-Sender']
        self.assertEqual(self.report(other, credential, grant | {'Hansa-Sender': sender}), 202)
        wait_for(lambda: read(file) == content, 'the replica is repaired')

    def test_a_member_removes_its_damaged_extra_copy(self):
        content, _, member = self.push_replicated()
        copies = self.roots[member] / '_copies'
        for _ in range(2):  # The second read verifies the file.
            self.assertTrue(pull(self.start_node(self.create(member)), content))
            wait_for(lambda: cached_file(copies, content), 'the member has an extra copy')
        file, node = cached_file(copies, content), self.start_node(self.create(member))
        flip(file)
        pull(node, content)
        wait_for(lambda: not file.exists(), 'the copy is removed')
        self.assertTrue(pull(node, content))


@pytest.mark.slow
class LostOnDisks(Shares):
    """The cluster stays degraded."""

    def test_replicas_that_send_wrong_bytes_to_a_member_are_checked_too(self):
        content, assigned, member = self.push_replicated()
        files = [self.damage(one, content) for one in assigned]
        credential = self.create()
        # The response is not read, because a download that has begun may wait for a replica to return.
        connection = cluster_testing.Node(self.stores.urls[member]).new_connection()
        self.addCleanup(connection.close)
        headers = self.grant(credential, content) | {'Hansa-Cache': credential['join'].split('#')[1]}
        connection.request('GET', '/v2/_hansa/cache/blob', headers=headers)
        wait_for(lambda: not any(file.exists() for file in files), 'both replicas are quarantined')
        wait_for(lambda: cache_testing.status(self.stores.config_files[0])['health'] != 'healthy', 'the loss is shown')


@pytest.mark.slow
class OnABucket(Stores):
    kind, members = 'bucket', 1

    def test_a_node_removes_its_damaged_cached_copy(self):
        content, cache = self.push(), self.roots[0]
        self.trust(0, content)
        wait_for(lambda: cached_file(cache, content), 'the node has cached the layer')
        file, node = cached_file(cache, content), self.start_node(self.create())
        flip(file)
        pull(node, content)
        wait_for(lambda: not file.exists(), 'the copy is removed')
        self.assertTrue(pull(node, content))
