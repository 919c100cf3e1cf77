"""Tests docs/how-to/upgrade.md: a rolling upgrade and a roll-back fail no request, and a newer format is refused.

HANSA_PREVIOUS_BINARY: the version to upgrade from and to go back to. Without it, each node restarts once as it is.
"""
import concurrent.futures
import json
import os
import pathlib
import shutil

import pytest

import bucket_testing as bt
import cluster_testing as ct
import hansa_testing as ht
import namespace_testing as nt
import trust_testing as tt
from rolling_client import Client

CURRENT = ht.BINARY.resolve()
PREVIOUS = pathlib.Path(os.environ.get('HANSA_PREVIOUS_BINARY') or CURRENT).resolve()
# The delay is two health checks of the load balancer.
SETTINGS = {'cluster': {'stopDelay': '3s'}, 'extensions': {'search': {'enable': True}}}


def version_of(program):
    return ht.run(program, 'version').stdout.split()[1]


def is_folded(cluster):
    return not cluster.etcd_range(ct.PREFIX + b'pulls/')


@pytest.mark.slow
class RollingUpgrade(ct.TestCase):
    def test_cluster_on_disks_fails_no_request(self):
        self.upgrade(ct.DisposableCluster(self.directory / 'cluster', extra=SETTINGS))

    def test_cluster_on_a_bucket_fails_no_request(self):
        self.upgrade(bt.Cluster(self.directory / 'cluster', extra=bt.Store().config() | SETTINGS))

    def upgrade(self, cluster):
        self.addCleanup(cluster.stop)
        cluster.tool.program = PREVIOUS
        cluster.begin()
        with ct.Balancer(self.directory, cluster.urls, health_checks=True) as balancer:
            # The uploads of the slow clients take longer than a node goes on serving after SIGTERM.
            clients = [Client(0, balancer.port, pause=0.05),
                       *(Client(number, balancer.port, pause=0.4, part=25_000) for number in (1, 2, 3))]
            for client in clients:
                client.start()
            try:
                for program in dict.fromkeys([CURRENT, PREVIOUS]):
                    for node in cluster.nodes:
                        self.replace(cluster, node, program)
                        self.await_images(cluster, clients)
                    self.check_status(cluster, program)
            finally:
                for client in clients:
                    client.stopping.set()
                for client in clients:
                    client.join(90)
        self.check_images(cluster, clients)
        if PREVIOUS == CURRENT:
            self.assertIn('format', cluster.hansa('cluster', 'raise-format', cluster.nodes[0].config).stdout)

    def replace(self, cluster, node, program):
        installed = pathlib.Path(f'/proc/{node.pid}/exe').resolve()  # The guide asks before it installs a version.
        cluster.wait(lambda: ht.run(installed, 'cluster', 'may-stop', node.config, check=False).returncode == 0, 90,
                     f'node {node.number} may stop', pause=0.25)
        cluster.terminate(node.number)
        cluster.tool.program = program
        cluster.start(node.number)
        self.assertEqual(pathlib.Path(f'/proc/{node.pid}/exe').resolve(), program)

    def await_images(self, cluster, clients):
        """Waits until each client has pushed and pulled an image with this mixture of versions."""
        goals = [client.done + 1 for client in clients]
        cluster.wait(lambda: all(client.error or client.done >= goal for client, goal in zip(clients, goals)), 120,
                     'the clients make progress')
        for client in clients:
            self.assertIsNone(client.error, cluster.log())

    def check_status(self, cluster, program):
        def is_finished():
            status = json.loads(ht.run(program, 'cluster', 'status', '--json', cluster.nodes[0].config).stdout)
            return [member['version'] for member in status['members']] == [version_of(program)] * len(cluster.nodes)
        cluster.wait(is_finished, 120, 'the cluster is healthy, and all members have the version', pause=0.25)

    def check_images(self, cluster, clients):
        """Checks that the final version serves what each mixture of versions has acknowledged."""
        readers = cluster.clients(30.0)
        for client in clients:
            self.assertIsNone(client.error, cluster.log())
            for number in range(client.done):
                reader, path = readers[number % len(readers)], f'/v2/{client.repository}/manifests/v{number}'
                for layer in json.loads(reader.expect(200, 'GET', path, None, {'Accept': ht.OCI_MANIFEST}).body)['layers']:
                    reader.blob(client.repository, layer['digest'])
        for reader in readers:
            reader.close()
        print(f'{sum(client.done for client in clients)} images, the slowest request took '
              f'{max(client.slowest for client in clients):.1f} s')


@pytest.mark.slow
class PulledImages(ct.TestCase):
    """Format 2 records only some of these pulls. The rule keeps just what was pulled in the last 70 minutes."""
    __test__ = PREVIOUS != CURRENT  # Only ./dev upgrade-test has an earlier version.
    used = sorted(f'used{number}' for number in range(2000))
    settings = {'storage': {'gc': False, 'gcDelay': '16s',
                            'retention': {'policies': [{'repositories': ['**'], 'keepTags': [{'pulledWithin': '1ms'}]}]}},
                'extensions': {'search': {'enable': True}}}
    replace = RollingUpgrade.replace

    def test_none_is_removed_by_an_upgrade_a_roll_back_or_a_restore(self):
        cluster = ct.DisposableCluster(self.directory / 'cluster', extra=self.settings | {'cluster': {'stopDelay': '0s'}})
        self.addCleanup(cluster.stop)
        cluster.tool.program = PREVIOUS
        cluster.begin()
        first = cluster.nodes[0]
        client = cluster.clients(60.0)[0]
        self.addCleanup(client.close)
        pushers = [ct.Node(first.url, 60.0) for _ in range(8)]
        with concurrent.futures.ThreadPoolExecutor(len(pushers)) as pool:
            list(pool.map(self.push, pushers, [self.used[start::len(pushers)] for start in range(len(pushers))]))
        for pusher in pushers:
            pusher.close()
        self.pull(client)
        self.replace(cluster, first, PREVIOUS)  # It commits its pulls as it stops.
        cluster.wait(lambda: is_folded(cluster), 300, 'the previous version folds the pulls', pause=1)
        ht.run(PREVIOUS, 'backup', self.directory / 'backup', first.config)
        for node, program in [(first, CURRENT), (first, PREVIOUS), *((node, CURRENT) for node in cluster.nodes)]:
            self.replace(cluster, node, program)
            client.close()
            self.assertEqual(self.collect(client, node.config, program), self.used)
        cluster.hansa('cluster', 'raise-format', first.config)
        self.check_retention(client, first.config)
        before = self.downloads(client)
        self.pull(client)
        cluster.wait(lambda: self.downloads(client) == before + len(self.used) and is_folded(cluster), 300,
                     'every pull is folded', pause=1)
        self.assertEqual(self.downloads(client), before + len(self.used))

        restored = ht.Server(self.directory / 'restored', config=self.settings)
        restored.config_file.write_text(json.dumps(restored.config))
        bt.hansa(restored, 'restore', self.directory / 'backup')
        with restored:
            self.check_retention(restored, restored.config_file)

    def push(self, client, tags):
        client.push_blob('app', b'{}')
        for tag in tags:
            client.push_manifest('app', tag, ct.manifest_of(b'{}', [], annotations={'tag': tag}))

    def pull(self, client):
        for tag in self.used:
            self.assertIsNotNone(client.tag('app', tag)[0])

    def downloads(self, client):
        return tt.query(client, 'Repository(name: "app") {DownloadCount}')['DownloadCount']

    def collect(self, client, config, program=CURRENT):
        ht.run(program, 'gc', config)
        return json.loads(client.request('GET', '/v2/app/tags/list').body)['tags']

    def check_retention(self, client, config):
        self.push(client, ['idle'])
        ht.wait_for(lambda: 'idle' not in self.collect(client, config), 120, 'the removal of a tag that was never pulled')
        self.assertEqual(self.collect(client, config), self.used)


class SharedNamespaces(ht.TestCase):
    __test__ = PREVIOUS != CURRENT

    def test_no_version_that_would_show_them_as_private_can_open_them(self):
        server = self.server(program=PREVIOUS, config={'http': {'auth': {'localUsers': True}}})
        server.stop()
        server.program = CURRENT
        server.start()
        if 'format: 4' in bt.hansa(server, 'cluster', 'status').stdout:
            self.skipTest('the previous version has format 4')
        url = f'http://127.0.0.1:{server.port}'
        nt.create_root(server.config_file)
        nt.create_namespace(url, 'web')
        nt.create_robot(url, 'web', 'ci', 'reader')
        shared = [{'name': 'a', 'visibility': 'internal'}, {'name': 'b', 'members': [{'user': 'robot/web/ci', 'role': 'reader'}]},
                  {'name': 'c', 'retention': [{'keepTags': [{'kinds': ['chart'], 'mostRecentlyPushedCount': 1}]}]}]
        for one in shared:
            self.assertIn(b'`hansa cluster raise-format`', nt.call(url, 'POST', nt.NAMESPACES, one).body)
        bt.hansa(server, 'cluster', 'raise-format')
        for one in shared:
            nt.ok(url, 'POST', nt.NAMESPACES, one)
        bt.hansa(server, 'backup', self.directory / 'backup')
        server.stop()
        self.assertIn('has format 4', ht.run(PREVIOUS, 'serve', server.config_file, check=False).stderr)
        shutil.rmtree(server.root)
        self.assertIn('has format 4', ht.run(PREVIOUS, 'restore', '--credentials', 'keep', self.directory / 'backup',
                                             server.config_file, check=False).stderr)


class Formats(ht.TestCase):
    def test_data_directory_of_a_newer_format_is_refused_and_not_changed(self):
        server = self.server()
        server.push_image('app', 'v1')
        self.assertIn('format: 4\n', bt.hansa(server, 'cluster', 'status').stdout)
        self.assertIn('already has format 4', bt.hansa(server, 'cluster', 'raise-format').stdout)
        server.stop()
        identity = server.root / 'disk.json'
        identity.write_text(json.dumps(json.loads(identity.read_text()) | {'format': 5}))

        def content():
            return {file: ht.sha256(file.read_bytes()) for file in server.root.rglob('*')
                    if file.is_file() and file.name != '.lock'}
        before = content()
        for command in ('serve', 'scrub'):
            refused = bt.hansa(server, command, check=False)
            self.assertEqual(refused.returncode, 1)
            self.assertIn('disk.json has format 5, but this version supports formats up to 4; upgrade Hansa', refused.stderr)
            self.assertEqual(content(), before)
