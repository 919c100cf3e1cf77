"""Tests rare operational events: address changes, certificate expiry, drains and restores from a backup."""

import datetime
import json
import ssl

import pytest

import cluster_testing
import hansa_testing

OTHER = '127.0.0.2'  # another address of this machine
RENEWAL_CHECK_SECONDS = 5  # how often a member checks whether to renew its certificate


def move(node):
    """Gives a stopped node a new address and new ports, and keeps its data."""
    node.ports = dict(zip(node.ports, cluster_testing.tool.free_ports(len(node.ports))))
    node.url = f'http://{OTHER}:{node.ports["http"]}'
    config = json.loads(node.config.read_text())
    config['http'].update(address=OTHER, port=str(node.ports['http']))
    config['cluster']['node'] = {'url': node.url, 'peer': f'{OTHER}:{node.ports["peer"]}'}
    config['cluster']['metadata']['managed'].update(clientPort=node.ports['etcd'], peerPort=node.ports['etcd_peer'])
    node.config.write_text(json.dumps(config))


SNAPSHOT = ('restore-snapshot', '--discard-newer', '--credentials', 'keep')


class AnotherAddress(cluster_testing.TestCase):
    def test_member_keeps_its_node_id_and_voter_after_an_address_change(self):
        cluster = self.cluster()
        one, two, three = cluster.nodes
        digest, blobs = cluster_testing.Node(one.url, 30.0).push_image('move/app', 'v1')
        before = {m['ID']: m['name'] for m in cluster.tool.voters()}
        identity = three.id
        cluster.terminate(3)  # its etcd keeps running at the old address
        move(three)
        cluster.start(3)
        self.assertEqual(three.id, identity)

        def known_to_all():
            for node in cluster.nodes:
                urls = {m['id']: m['url'] for m in node.members() if m['alive']}
                if urls != {n.id: n.url for n in cluster.nodes}:
                    return False
            return True

        cluster.wait(known_to_all, 30, 'every member knows the new address and there is no fourth member')

        def voters_moved():
            now = {m['ID']: m['peerURLs'] for m in cluster.tool.voters()}
            own = [now[key] for key, name in before.items() if name == identity]
            return now.keys() == before.keys() and own == [[f'https://{OTHER}:{three.ports["etcd_peer"]}']]

        cluster.wait(voters_moved, 60, 'the same three voters exist, one at the new address')

        # Without the first node, the other two must reach each other to form a quorum and store two replicas.
        cluster.kill(1, etcd=True)
        for node in (two, three):
            client = cluster_testing.Node(node.url, 30.0)
            cluster.wait(lambda c=client: c.push_image('move/app', f'by-{c.port}') is not None, 60, 'a push succeeds')
            self.assertEqual(client.tag('move/app', 'v1'), (digest, False))
            for blob in blobs:
                client.blob('move/app', blob)


def served_serial(host, port):
    """Returns the serial number of a server's certificate, as openssl prints it."""
    pem = ssl.get_server_certificate((host, port), timeout=5)
    return hansa_testing.run('openssl', 'x509', '-noout', '-serial', stdin=pem).stdout.strip()


# Imitates an etcd that cannot reach its peers on its first start: it creates a database file and exits.
FAIL_ONCE_SCRIPT = """#!/bin/sh
case "$*" in *--version*) exec {etcd} "$@";; esac
if [ ! -e {marker} ]; then
  mkdir -p {data}/etcd/member/member/snap && : > {data}/etcd/member/member/snap/db && touch {marker}
  echo 'cannot fetch cluster info from peer urls' >&2
  exit 1
fi
exec {etcd} "$@"
"""


class FailingEtcdCluster(cluster_testing.TestCluster):
    """A cluster in which the last node's etcd fails on its first start."""

    __test__ = False

    def begin(self):
        self.tool.prepare(self.count, self.extra)
        last = self.nodes[-1]
        script = last.directory / 'etcd-fail-once'
        script.write_text(
            FAIL_ONCE_SCRIPT.format(etcd=last.etcd_binary, marker=last.directory / 'started', data=last.data)
        )
        script.chmod(0o755)
        last.etcd_binary = str(script)
        last.write_config()
        self.tool.up()


class FirstStart(cluster_testing.TestCase):
    @pytest.mark.nightly
    def test_voter_whose_first_start_fails_joins_instead_of_bootstrapping(self):
        cluster = self.cluster(kind=FailingEtcdCluster)
        self.assertIn('etcd exited immediately after starting', cluster.nodes[-1].log.read_text(errors='replace'))
        ids = {node.etcd_call('/v3/cluster/member/list', {})['header']['cluster_id'] for node in cluster.nodes}
        self.assertEqual(len(ids), 1, 'an etcd bootstrapped a separate cluster')
        self.assertEqual(len(cluster.tool.voters()), 3)
        pusher, other = (cluster_testing.Node(cluster.urls[n], 30.0) for n in (2, 0))
        digest, _ = pusher.push_image('first/app', 'v1')
        self.assertEqual(other.tag('first/app', 'v1'), (digest, False))
        pusher.close()
        other.close()


class Certificates(cluster_testing.TestCase):
    def short_certificate(self, node):
        """Returns a certificate for the node's key, signed by the cluster CA, that expires in one hour."""
        directory, work = node.data / 'cluster', self.directory / 'ca'
        work.mkdir()
        (work / 'index').touch()
        (work / 'serial').write_text('77\n')
        (work / 'ca.conf').write_text(f"""[ca]
default_ca = short
[short]
database = {work}/index
serial = {work}/serial
new_certs_dir = {work}
default_md = sha256
policy = any
unique_subject = no
x509_extensions = names
[any]
commonName = supplied
[names]
basicConstraints = critical,CA:FALSE
extendedKeyUsage = serverAuth,clientAuth
subjectAltName = DNS:{node.id}.node.hansa,DNS:localhost,IP:127.0.0.1
""")
        now = datetime.datetime.now(datetime.UTC)
        at = '%Y%m%d%H%M%SZ'
        hansa_testing.run(
            'openssl', 'req', '-new', '-key', directory / 'node.key', '-subj', f'/CN={node.id}', '-out', work / 'csr'
        )
        hansa_testing.run(
            'openssl',
            'ca',
            '-batch',
            '-config',
            work / 'ca.conf',
            '-cert',
            directory / 'ca.crt',
            '-keyfile',
            directory / 'ca.key',
            '-in',
            work / 'csr',
            '-out',
            work / 'node.crt',
            '-notext',
            '-startdate',
            (now - datetime.timedelta(days=80)).strftime(at),
            '-enddate',
            (now + datetime.timedelta(hours=1)).strftime(at),
        )
        return (work / 'node.crt').read_text() + (directory / 'ca.crt').read_text()

    def test_expiring_certificate_is_renewed_during_pushes_and_pulls(self):
        cluster = self.cluster()
        node = cluster.nodes[1]
        file = node.data / 'cluster/node.crt'
        first = served_serial('127.0.0.1', node.ports['peer'])
        file.write_text(self.short_certificate(node))
        clients = cluster.clients(30.0)
        count = 0

        def renewed():
            nonlocal count
            count += 1
            digest, blobs = clients[count % 3].push_image('renew/app', f'v{count}')
            self.assertEqual(clients[(count + 1) % 3].tag('renew/app', f'v{count}'), (digest, False))
            clients[(count + 1) % 3].blob('renew/app', blobs[0])
            return served_serial('127.0.0.1', node.ports['peer']) not in (first, 'serial=77')

        self.assertTrue(
            cluster_testing.tool.wait_until(renewed, RENEWAL_CHECK_SECONDS + 30, 1.0), f'not renewed\n{cluster.log()}'
        )
        serial = hansa_testing.run('openssl', 'x509', '-noout', '-serial', '-in', file).stdout.strip()
        self.assertEqual(served_serial('127.0.0.1', node.ports['peer']), serial)
        self.assertEqual(served_serial('127.0.0.1', node.ports['etcd']), serial)
        left = hansa_testing.run(
            'openssl', 'x509', '-noout', '-checkend', str(80 * 24 * 3600), '-in', file, check=False
        )
        self.assertEqual(left.returncode, 0, 'the new certificate must be valid for about three months')
        # New connections in both directions must work with the renewed certificate.
        cluster.terminate(2)
        cluster.start(2)
        for client in cluster.clients(30.0):
            client.push_image('renew/app', f'after-{client.port}')


class SameMachine(cluster_testing.TestCase):
    def test_backup_older_than_the_last_start_is_restored_on_the_same_machine(self):
        cluster = self.cluster(nodes=1)
        node, client = cluster.nodes[0], cluster.clients(30.0)[0]
        digest, blobs = client.push_image('same/app', 'v1')
        cluster.hansa('metadata', 'snapshot', self.directory / 'backup', node.config)
        cluster.terminate(1)
        cluster.start(1)
        former = node.id
        client.close()
        cluster.stop()
        aside = self.directory / 'aside'
        aside.mkdir()
        for name in ('cluster', 'etcd'):  # `restore` requires these directories to be moved away
            (node.data / name).rename(aside / name)
        restored = cluster.hansa('metadata', *SNAPSHOT, self.directory / 'backup', node.config)
        self.assertIn(f'hansa cluster forget {former}', restored.stdout + restored.stderr)
        cluster.tool.up(bootstrap=False)
        cluster.wait(
            lambda: cluster.hansa('cluster', 'forget', former, node.config), 30, "the node's former id is forgotten"
        )
        cluster.wait(lambda: client.push_image('same/app', 'v2'), 60, 'a push')
        client.close()
        cluster.terminate(1)
        cluster.start(1)
        client.push_image('same/app', 'v3')
        self.assertEqual(client.tag('same/app', 'v1'), (digest, False))
        for blob in blobs:
            client.blob('same/app', blob)
        client.close()


class Drain(cluster_testing.TestCase):
    def test_drain_waits_for_members_that_are_down_and_can_be_undone(self):
        cluster = self.cluster()
        one, two, three = cluster.nodes

        def command(verb):
            return cluster.hansa('cluster', verb, two.id, one.config, check=False)

        def member(node):
            return next(m for m in cluster_testing.status_of(one)['members'] if m['id'] == node.id)

        cluster.kill(3)
        cluster.wait(lambda: not member(three)['alive'], 30, 'the third member is reported as down')
        refused = command('drain')
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn(three.name, refused.stderr)
        cluster.start(3)

        def drain_started():  # the drain must start before the paused member's liveness lease expires
            cluster.pause(three.pid)
            if command('drain').returncode == 0:
                return True
            cluster.resume(three.pid)
            return False

        cluster.wait(drain_started, 60, 'the drain starts while all members are alive')
        self.assertEqual(member(two)['state'], 'draining')
        self.assertEqual(command('undrain').returncode, 0)
        cluster.wait(
            lambda: member(two)['state'] == 'active' and member(two)['in_layout'], 30, 'the member is active again'
        )
        for node in (one, two):
            client = cluster_testing.Node(node.url, 30.0)
            cluster.wait(
                lambda c=client: c.push_image('back/app', 'v1') is not None, 60, 'a push with one of three down'
            )
            client.close()


class AllMachinesLost(cluster_testing.TestCase):
    def test_scheduled_snapshot_is_restored_on_a_new_machine_and_pushes_restore_the_blobs(self):
        interval = {'cluster': {'metadata': {'managed': {'snapshotInterval': '1s'}}}}
        cluster = self.cluster(extra=interval)
        client = cluster.clients(30.0)[0]
        digest, blobs = client.push_image('lost/app', 'v1', seed=4)
        client.push_image('lost/gone', 'v1', seed=5)
        client.expect(202, 'DELETE', '/v2/lost/gone/manifests/v1')
        snapshots = cluster.nodes[0].data / 'cluster/snapshots'
        seen = set(snapshots.glob('*.snapshot'))
        fresh = []

        def two_more():  # the first one may have started before the push finished
            fresh[:] = sorted(set(snapshots.glob('*.snapshot.json')) - {f.with_name(f.name + '.json') for f in seen})
            return len(fresh) >= 2

        cluster.wait(two_more, 30, 'two more snapshots')
        cluster.stop()
        chosen = fresh[-1].with_suffix('')
        copy = self.directory / chosen.name
        copy.write_bytes(chosen.read_bytes())
        copy.with_name(copy.name + '.json').write_bytes(fresh[-1].read_bytes())

        again = cluster_testing.TestCluster(self.directory / 'again', nodes=1)
        self.addCleanup(again.stop)
        again.tool.prepare(1)
        again.hansa('metadata', *SNAPSHOT, copy, again.nodes[0].config)
        again.start(1)  # the restored liveness leases of the former members have not expired yet
        again.wait(
            lambda: any(m['alive'] for m in again.nodes[0].members()), 30, 'a ready node also registers as alive'
        )
        members = cluster_testing.status_of(again.nodes[0])['members']
        self.assertEqual([m['id'] for m in members if m['alive']], [again.nodes[0].id])
        client = again.clients(30.0)[0]
        self.assertEqual(json.loads(client.expect(200, 'GET', '/v2/lost/app/tags/list').body)['tags'], ['v1'])
        self.assertEqual(client.tag('lost/gone', 'v1'), (None, False))
        for path in (f'blobs/{blobs[1]}', 'manifests/v1'):  # unavailable content gives 503, not 404
            client.expect(503, 'GET', f'/v2/lost/app/{path}')
        # The former members count until they are forgotten, because their disks may come back.
        first = again.nodes[0]
        for lost in [m['id'] for m in members if m['id'] != first.id]:
            again.hansa('cluster', 'forget', '--discard-blobs', lost, first.config)
        again.wait(lambda: client.push_image('lost/app', 'v1', seed=4)[0] == digest, 60, 'a push to the only member')
        self.assertEqual(client.tag('lost/app', 'v1'), (digest, False))
        for blob in blobs:
            client.blob('lost/app', blob)
