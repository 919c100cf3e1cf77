"""Tests docs/how-to/upgrade.md: a rolling upgrade and a roll-back fail no request, and a newer format is refused.

HANSA_PREVIOUS_BINARY: the version to upgrade from and to go back to. Without it, the upgrade goes from this version to
hansa_next, which has a second format (tests/tools/next_format.cc). Only one node then goes back, and the format is
raised.
"""

import json
import os
import pathlib
import signal

import pytest

import bucket_testing
import cluster_testing
import hansa_testing
import login_testing
import namespace_testing
import tokens
from rolling_client import Client

NEXT = hansa_testing.BINARY.resolve().with_name('hansa_next')
PREVIOUS = pathlib.Path(os.environ.get('HANSA_PREVIOUS_BINARY') or hansa_testing.BINARY).resolve()
CURRENT = hansa_testing.BINARY.resolve() if os.environ.get('HANSA_PREVIOUS_BINARY') else NEXT
# The delay is two health checks of the load balancer.
SETTINGS = hansa_testing.opened({'cluster': {'stopDelay': '3s'}, 'extensions': {'search': {'enable': True}}})


def version_of(program):
    return hansa_testing.run(program, 'version').stdout.split()[1]


@pytest.mark.slow
class RollingUpgrade(cluster_testing.TestCase):
    def test_cluster_on_disks_fails_no_request(self):
        self.upgrade(cluster_testing.DisposableCluster(self.directory / 'cluster', extra=SETTINGS))

    @pytest.mark.nightly
    def test_cluster_on_a_bucket_fails_no_request(self):
        self.upgrade(
            bucket_testing.Cluster(self.directory / 'cluster', extra=bucket_testing.Store().config() | SETTINGS)
        )

    @pytest.mark.nightly
    def test_users_and_workloads_keep_their_rights_on_disks(self):
        self.keep_rights(lambda extra: cluster_testing.DisposableCluster(self.directory / 'cluster', extra=extra))

    @pytest.mark.nightly
    def test_users_and_workloads_keep_their_rights_on_a_bucket(self):
        storage = bucket_testing.Store().config()
        self.keep_rights(lambda extra: bucket_testing.Cluster(self.directory / 'cluster', extra=storage | extra))

    def keep_rights(self, make_cluster):
        """Checks every caller's rights at every node, in each mixture of versions up to the upgrade and back."""
        issuer = self.enterContext(tokens.WorkloadIssuer())
        hansa_testing.htpasswd(self.directory / 'htpasswd', {'alice': 'alice-secret', 'bob': 'bob-secret'})
        ours = [{'expression': "claims.sub.startsWith('acme/')", 'message': 'not ours'}]
        mapping = {'username': 'claims.sub', 'groups': 'claims.groups', 'validations': ours}
        logins = {
            'localUsers': True,
            'apikey': True,
            'htpasswd': {'path': str(self.directory / 'htpasswd')},
            'bearer': {'oidc': [issuer.config(claimMapping=mapping)]},
        }
        cluster = make_cluster({'http': {'auth': logins}})
        self.addCleanup(cluster.stop)
        cluster.tool.program = PREVIOUS
        cluster.begin()
        url = cluster.urls[0]
        hansa_testing.run(
            PREVIOUS, 'users', 'create', 'root', '--admin', cluster.nodes[0].config, stdin='root-secret\n'
        )
        members = [
            {'user': 'alice', 'source': 'htpasswd', 'role': 'maintainer'},
            {'user': 'acme/shop', 'source': 'workload', 'role': 'writer'},
            {'group': 'deploy', 'source': 'workload', 'role': 'reader'},
        ]
        namespace_testing.ok(url, 'POST', namespace_testing.NAMESPACES, {'name': 'web', 'members': members})
        namespace_testing.create_namespace(url, 'base', visibility='internal')
        alice = login_testing.basic('alice', 'alice-secret')
        key = login_testing.create_key(url, 'alice', alice)[1]
        robot = namespace_testing.create_robot(url, 'web', 'ci', 'writer')
        # Each caller has its rights in a private namespace, in an internal one, and outside namespaces.
        callers = [
            (namespace_testing.ROOT, ['rwd', 'rwd', 'rwd']),
            (alice, ['rwd', 'r', 'rwd']),
            (key, ['rwd', 'r', 'rwd']),
            (login_testing.basic('bob', 'bob-secret'), ['', 'r', 'rwd']),
            (robot, ['rw', 'r', '']),
            (tokens.bearer(issuer.token('acme/shop', groups=[])), ['rw', 'r', 'rwd']),
            (tokens.bearer(issuer.token('acme/cd', groups=['deploy'])), ['r', 'r', 'rwd']),
            (tokens.bearer(issuer.token('stranger/tool', groups=['deploy'])), ['', '', '']),
            ({}, ['', '', '']),
        ]

        def check_rights():
            for one in cluster.urls:
                found = [
                    [namespace_testing.rights(one, name, login) for name in ('web/app', 'base/os', 'other/app')]
                    for login, _ in callers
                ]
                self.assertEqual(found, [expected for _, expected in callers], one)

        check_rights()
        for program in (CURRENT, PREVIOUS):
            for node in cluster.nodes:
                self.replace(cluster, node, program)
                check_rights()
                self.await_health(cluster)

    def await_health(self, cluster):
        """Waits until no member reports a problem, such as a difference between the settings of two versions."""
        path = '/v2/_hansa/cluster'
        cluster.wait(
            lambda: all(namespace_testing.ok(url, 'GET', path)['health'] == 'healthy' for url in cluster.urls),
            120,
            'all members are healthy',
            pause=0.25,
        )

    def upgrade(self, cluster):
        self.addCleanup(cluster.stop)
        cluster.tool.program = PREVIOUS
        cluster.begin()
        with cluster_testing.Balancer(self.directory, cluster.urls, health_checks=True) as balancer:
            # The uploads of the slow clients take longer than a node goes on serving after SIGTERM.
            clients = [
                Client(0, balancer.port, pause=0.05),
                *(Client(number, balancer.port, pause=0.4, part=25_000) for number in (1, 2, 3)),
            ]
            for client in clients:
                client.start()
            try:
                first = cluster.nodes[0]
                if CURRENT == NEXT:
                    self.roll(cluster, clients, CURRENT, [first])
                    refused = hansa_testing.run(NEXT, 'cluster', 'raise-format', first.config, check=False)
                    self.assertIn('these members do not support format 2', refused.stderr)
                    self.roll(cluster, clients, PREVIOUS, [first])
                self.roll(cluster, clients, CURRENT, cluster.nodes)
                if CURRENT == NEXT:
                    self.assertIn(
                        'raised the format to 2',
                        hansa_testing.run(NEXT, 'cluster', 'raise-format', first.config).stdout,
                    )
                    self.await_images(cluster, clients)
                else:
                    self.roll(cluster, clients, PREVIOUS, cluster.nodes)
            finally:
                for client in clients:
                    client.stopping.set()
                for client in clients:
                    client.join(90)
        self.check_images(cluster, clients)
        if CURRENT == NEXT:
            last = cluster.nodes[-1]
            cluster.terminate(last.number)
            refused = hansa_testing.run(PREVIOUS, 'serve', last.config, check=False)
            self.assertIn('supports formats up to 1', refused.stdout + refused.stderr)
            cluster.start(last.number)

    def roll(self, cluster, clients, program, nodes):
        for node in nodes:
            self.replace(cluster, node, program)
            self.await_images(cluster, clients)
        if nodes == cluster.nodes:
            self.check_status(cluster, program)

    def replace(self, cluster, node, program):
        installed = pathlib.Path(f'/proc/{node.pid}/exe').resolve()  # The guide asks before it installs a version.
        cluster.wait(
            lambda: hansa_testing.run(installed, 'cluster', 'may-stop', node.config, check=False).returncode == 0,
            90,
            f'node {node.number} may stop',
            pause=0.25,
        )
        cluster.terminate(node.number)
        cluster.tool.program = program
        cluster.start(node.number)
        self.assertEqual(pathlib.Path(f'/proc/{node.pid}/exe').resolve(), program)

    def await_images(self, cluster, clients):
        """Waits until each client has pushed and pulled an image with this mixture of versions."""
        goals = [client.done + 1 for client in clients]
        cluster.wait(
            lambda: all(client.error or client.done >= goal for client, goal in zip(clients, goals)),
            120,
            'the clients make progress',
        )
        for client in clients:
            self.assertIsNone(client.error, cluster.log())

    def check_status(self, cluster, program):
        def is_finished():
            status = json.loads(
                hansa_testing.run(program, 'cluster', 'status', '--json', cluster.nodes[0].config).stdout
            )
            return [member['version'] for member in status['members']] == [version_of(program)] * len(cluster.nodes)

        cluster.wait(is_finished, 120, 'the cluster is healthy, and all members have the version', pause=0.25)

    def check_images(self, cluster, clients):
        """Checks that the final version serves what each mixture of versions has acknowledged."""
        readers = cluster.clients(30.0)
        for client in clients:
            self.assertIsNone(client.error, cluster.log())
            for number in range(client.done):
                reader, path = readers[number % len(readers)], f'/v2/{client.repository}/manifests/v{number}'
                for layer in json.loads(
                    reader.expect(200, 'GET', path, None, {'Accept': hansa_testing.OCI_MANIFEST}).body
                )['layers']:
                    reader.blob(client.repository, layer['digest'])
        for reader in readers:
            reader.close()
        print(
            f'{sum(client.done for client in clients)} images, the slowest request took '
            f'{max(client.slowest for client in clients):.1f} s'
        )


class Formats(hansa_testing.TestCase):
    def test_single_node_can_go_back_until_its_format_is_raised(self):
        server = self.server()
        for number, program in enumerate([NEXT, hansa_testing.BINARY, NEXT]):
            server.stop()
            server.program = program
            server.start()
            server.push_image('app', f'v{number}')
        self.assertIn(
            'raised the format to 2', hansa_testing.run(NEXT, 'cluster', 'raise-format', server.config_file).stdout
        )
        server.stop(signal.SIGKILL)
        refused = bucket_testing.hansa(server, 'serve', check=False)
        self.assertIn('has format 2, but this version supports formats up to 1', refused.stderr)
        server.start()
        self.assertEqual(json.loads(server.request('GET', '/v2/app/tags/list').body)['tags'], ['v0', 'v1', 'v2'])

    def test_data_directory_of_a_newer_or_unknown_format_is_refused_and_not_changed(self):
        server = self.server()
        server.push_image('app', 'v1')
        self.assertIn('format: 1\n', bucket_testing.hansa(server, 'cluster', 'status').stdout)
        self.assertIn('already has format 1', bucket_testing.hansa(server, 'cluster', 'raise-format').stdout)
        server.stop()
        identity = server.root / 'disk.json'
        fields = json.loads(identity.read_text())
        del fields['released_format']

        def content():
            return {
                file: hansa_testing.sha256(file.read_bytes())
                for file in server.root.rglob('*')
                if file.is_file() and file.name != '.lock'
            }

        for marker, message in (
            ({'released_format': 2}, 'has format 2, but this version supports formats up to 1; upgrade Hansa'),
            ({'format': 4}, 'has no format number'),
        ):
            identity.write_text(json.dumps(fields | marker))
            before = content()
            for command in ('serve', 'scrub'):
                refused = bucket_testing.hansa(server, command, check=False)
                self.assertEqual(refused.returncode, 1)
                self.assertIn(f'disk.json {message}', refused.stderr)
                self.assertEqual(content(), before)
