"""Follows the entries of docs/how-to/runbook.md on limits, disks, etcd's quota and certificates, after a crash."""

import base64
import contextlib
import json
import os
import shutil
import signal
import time

import pytest

import backup_testing
import bucket_testing
import cluster_testing
import external_etcd
import full_etcd
import hansa_testing
import isolation
import namespace_testing
import recovery_testing
import slow_machines
import small_disks
from isolation import MIB
from recovery_testing import RECOVERY, SECONDS
from runbook_testing import AS_ROOT, METRICS, RUNBOOK, Alerts, crash_under_load, restart

pytestmark = pytest.mark.nightly
PURGE = 'hansa history purge --namespace NAME'


class Limits(hansa_testing.TestCase):
    def start(self, config, **namespace):
        hansa_testing.merge(config, {'http': {'auth': {'localUsers': True}}} | METRICS)
        self.node, self.ledger = self.server(config=config), recovery_testing.Ledger(namespace_testing.Client)
        self.client = namespace_testing.Client(f'http://127.0.0.1:{self.node.port}')
        namespace_testing.create_root(self.node.config_file)
        namespace_testing.create_namespace(self.client.url, 'web', **namespace)
        self.alerts = Alerts(self, [self.client.url], **AS_ROOT)

    @contextlib.contextmanager
    def after_a_crash(self, *alerts, **options):
        url = crash_under_load(self.node, self.ledger)
        self.client.close()
        self.node.start()
        with self.alerts.resolved(*alerts, **options):
            yield
        self.client.close()
        self.ledger.push(url)
        self.ledger.check(url)

    def hansa(self, command, **values):
        return RUNBOOK.run(command, self.node.config_file, NAME='web', **values).stdout

    def push(self, size):
        return self.client.push_image('web/app', os.urandom(8).hex(), layers=1, layer_size=size)[0]

    def delete(self, digest):
        self.client.expect(202, 'DELETE', f'/v2/web/app/manifests/{digest}')

    def test_limits_of_a_namespace(self):
        self.start({}, quota={'maxBytes': MIB})
        for _ in range(2):
            self.client.push_blob('web/app', os.urandom(950_000))
        with self.after_a_crash('HansaUploadsNearLimit'):
            self.assertRaisesRegex(AssertionError, ': 413', self.push, 900_000)
            self.hansa('hansa space prune --blobs --namespace NAME')
        for _ in range(4):
            self.delete(self.push(900_000))
        with self.after_a_crash('HansaHistoryNearLimit'):
            self.hansa(PURGE)
        self.push(900_000)
        with self.after_a_crash('HansaQuotaNearlyUsed'):
            self.assertRaisesRegex(AssertionError, ': 413', self.push, 200_000)
            self.assertIn('1.0 MiB', self.hansa('hansa space --namespace NAME'))
            self.hansa('hansa namespaces update NAME --quota SIZE', SIZE='10MiB')
        self.push(200_000)

    def test_a_robot_is_renewed_before_it_expires(self):
        self.start({})
        robot = namespace_testing.create_robot(self.client.url, 'web', 'ci', 'reader')
        backup_testing.hansa('robots', 'update', 'web/ci', '--expires', '3d', self.node.config_file)
        with self.after_a_crash('HansaRobotExpiring'):
            self.assertIn('robot/web/ci expires', self.hansa('hansa robots list NAME'))
            self.hansa('hansa robots rotate ROBOT --keep-old 7d --expires 90d', ROBOT='web/ci')
        self.assertEqual(namespace_testing.rights(self.client.url, 'web/app', robot), 'r')

    def test_bandwidth_that_is_too_low_is_raised(self):
        self.start({'http': {'limits': {'bandwidth': '1MB/s'}}})
        blob = self.client.push_blob('web/app', os.urandom(6 * MIB))
        with self.after_a_crash('HansaLinkFull', traffic=lambda: self.client.blob('web/app', blob)):
            self.assertRegex(self.hansa('hansa cluster status'), '^healthy')
            restart(self.node, {'http': {'limits': {'bandwidth': '1000Gbit/s'}}})

    def test_cpu_limit_that_is_too_low_is_removed(self):
        self.start({})
        is_limited = True

        def throttle():
            for sent in (signal.SIGSTOP, signal.SIGCONT) * 3 if is_limited else ():
                self.node.process.send_signal(sent)
                time.sleep(0.3)  # The pauses are the fault, as under a CPU quota.

        with self.after_a_crash('HansaShortOfCpu', traffic=throttle):
            self.assertRegex(self.hansa('hansa cluster status'), '(?s)^healthy.*SHORT OF CPU')
            is_limited = False

    def test_downloads_are_cut_until_the_disk_stops_damaging_a_blob(self):
        self.start({'storage': {'verifyEvery': '0s'}})
        content, disk_is_faulty = os.urandom(8 * MIB), True

        def push_and_pull():
            blob = self.client.push_blob('web/app', content)
            if disk_is_faulty:
                file = self.node.root / backup_testing.file_of(blob)
                file.chmod(0o600)
                with open(file, 'r+b') as stored:  # The node finds damage at the end only after the header has left.
                    stored.seek(-16, os.SEEK_END)
                    stored.write(bytes(16))
            self.client.blob('web/app', blob)

        with self.after_a_crash('HansaDownloadsCut', traffic=push_and_pull):
            self.assertIn('wrong_content', self.node.log())
            disk_is_faulty = False
        push_and_pull()

    def test_the_disk_of_the_audit_log_is_freed(self):
        disk = small_disks.tmpfs(self, self.directory / 'audit', 1)
        self.start({'log': {'audit': str(disk / 'log')}})
        small_disks.take_blocks(disk)
        with self.after_a_crash('HansaProblem', 'HansaLogLinesLost', traffic=lambda: self.push(100)):
            status = backup_testing.hansa(*RUNBOOK.words('hansa cluster status', self.node.config_file), check=False)
            self.assertIn('log.audit', status.stdout)
            small_disks.give_back(disk)
        self.assertIn('failed to write earlier lines of this log', (disk / 'log').read_text())

    def test_an_overdue_backup_is_made_by_hand(self):
        self.start({})
        backup = ('backup', self.directory / 'backup', self.node.config_file)
        backup_testing.hansa(*backup)
        with self.after_a_crash('HansaBackupOld'):
            self.assertIn('(generation 1)', self.hansa('hansa cluster status'))
            backup_testing.hansa(*backup)

    def test_share_of_a_client_is_raised(self):
        self.start({'http': {'limits': {'uploadsPerClient': 4}}})
        with self.after_a_crash(
            'HansaClientsRefused', traffic=lambda: bucket_testing.begin_upload(self.client, 'web/app')
        ):
            self.assertGreater(self.client.metrics()['hansa_uploads_refused_per_client_total'], 0)
            restart(self.node, {'http': {'limits': {'uploadsPerClient': 0}}})

    @isolation.isolated
    def test_disk_is_freed_by_deletes_and_a_purge(self, stack):
        disk = isolation.Disk(self, stack, self.directory / 'server/root')
        self.start({'storage': {'gcDelay': '4s', 'gcInterval': '1s'}})
        with open(disk.path / 'lost+found/other', 'wb') as other:
            os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(disk.path).free - 150 * MIB)
        images = [self.push(10 * MIB) for _ in range(6)]
        self.alerts.expect('HansaDiskFillingUp')
        with self.after_a_crash('HansaDiskLow'):
            self.assertIn('web', self.hansa('hansa space'))
            for digest in images:
                self.delete(digest)
            self.hansa(PURGE)


class SlowDisks(cluster_testing.TestCase):
    def test_the_log_names_the_phase_until_the_disks_are_fast_again(self):
        cluster = self.cluster(kind=slow_machines.SlowCluster, extra=METRICS)
        alerts, client = Alerts(self, cluster.urls), cluster.clients(SECONDS)[0]
        client.push_image('app', 'v1')
        manifest = client.expect(200, 'GET', '/v2/app/manifests/v1').body

        def push_tag():
            path = f'/v2/app/manifests/{os.urandom(8).hex()}'
            client.expect(201, 'PUT', path, manifest, {'Content-Type': hansa_testing.OCI_MANIFEST})

        cluster.delay_syncs(0.6)
        with alerts.resolved('HansaRequestsSlow', traffic=push_tag):
            self.assertRegex(cluster.nodes[0].log.read_text(), r'/manifests/.*"(commit|disk_sync)_ms":\d{3}')
            cluster.delay_syncs(0)


class FullCluster(recovery_testing.TestCase):
    @isolation.isolated
    def test_member_that_returns_to_a_full_disk_catches_up_without_another_restart(self, stack):
        cluster = recovery_testing.Cluster(self.directory / 'cluster')
        good, _, full = cluster.nodes
        disk = isolation.Disk(self, stack, full.data)
        stack.callback(cluster.stop)
        cluster.begin()
        alerts = Alerts(self, cluster.urls)
        cluster.crash_under_load([full])
        cluster.wait(
            lambda: cluster_testing.Node(good.url, SECONDS).push_image('large', 'v1', layers=1, layer_size=20 * MIB),
            SECONDS,
            'a push',
        )
        with contextlib.ExitStack() as fault:
            fault.enter_context(disk.full())
            cluster.start(full.number, wait=False)
            with alerts.resolved('HansaHealthCheckFailing', 'HansaNodeNotReady', 'HansaReplicationStalled'):
                self.assertIn('disk is full', full.log_tail(5000))
                fault.close()
        cluster.go_on()

    def test_etcd_is_freed_by_removals_or_gets_a_larger_quota(self):
        cluster = self.cluster(extra=full_etcd.SETTINGS)
        first = cluster.nodes[0]
        cluster.ledger.client = namespace_testing.Client
        namespace_testing.create_root(first.config)
        namespace_testing.create_namespace(first.url, 'web')
        alerts = Alerts(self, cluster.urls, **AS_ROOT)

        def occupy(percent):
            """Writes other keys, which is much faster than pushes."""
            for _ in range(percent):
                pair = {'key': b'other/' + os.urandom(8), 'value': bytes(full_etcd.QUOTA // 100)}
                cluster.etcd_any('/v3/kv/put', {name: base64.b64encode(data).decode() for name, data in pair.items()})

        client = namespace_testing.Client(first.url)
        client.push_blob('web/app', b'{}')
        for number in range(70):  # About a tenth of the quota.
            noise = base64.b64encode(os.urandom(22_000)).decode()
            client.push_manifest(
                'web/app', f'v{number}', cluster_testing.manifest_of(b'{}', [], annotations={'noise': noise})
            )
        occupy(52)
        cluster.crash_under_load()
        cluster.start_all()
        with alerts.resolved('HansaMetadataNearlyFull', traffic=lambda: RECOVERY.run('hansa gc', first.config)):
            self.assertIn('hansa history purge', str(cluster.status()['degraded']))
            self.assertIn('web', RECOVERY.run('hansa space', first.config).stdout)
            cluster.wait(
                lambda: backup_testing.hansa('repositories', 'delete', 'web/app', '--confirm', first.config),
                SECONDS,
                'the deletes',
                1,
            )
            cluster.wait(lambda: RECOVERY.run(PURGE, first.config, NAME='web'), SECONDS, 'the purge', 1)
        occupy(10)
        with alerts.resolved('HansaMetadataNearlyFull'):
            for node in cluster.nodes:
                full_etcd.set_quota(node, 'managed', 4 * full_etcd.QUOTA)
                cluster.terminate(node.number)
                cluster.start(node.number)
        cluster.go_on()


def extend(certificate, authority):
    """Replaces a certificate with one that has the same key and lasts for 90 days."""
    key, new = authority.with_suffix('.key'), certificate.with_suffix('.new')
    source = (
        ['-in', authority, '-key', key]
        if certificate == authority
        else [
            '-req',
            '-in',
            certificate.with_suffix('.csr'),
            '-extfile',
            certificate.with_suffix('.ext'),
            '-CA',
            authority,
            '-CAkey',
            key,
        ]
    )
    hansa_testing.run('openssl', 'x509', *source, '-days', '90', '-out', new)
    new.replace(certificate)


class Certificates(cluster_testing.TestCase):
    def test_files_of_the_listener_are_replaced_without_a_restart(self):
        tls = hansa_testing.Certificates(self.directory / 'tls')
        server = self.server(tls=tls, config={'http': {'tls': {'cacert': str(tls.ca)}}} | METRICS, ready=False)

        class Client(cluster_testing.Node):
            def request(self, *request):
                return server.request(*request, certificate=(tls.cert, tls.key))

        ledger = recovery_testing.Ledger(Client)
        url = crash_under_load(server, ledger)
        server.start()
        alerts = Alerts(
            self,
            [url],
            scheme='https',
            tls_config={'ca_file': str(tls.ca), 'cert_file': str(tls.cert), 'key_file': str(tls.key)},
        )
        with alerts.resolved('HansaCertificateExpiring'):
            for file in (tls.ca, tls.cert):
                extend(file, tls.ca)
        ledger.push(url)
        ledger.check(url)

    def test_files_for_an_external_etcd_are_replaced(self):
        tls, ledger = hansa_testing.Certificates(self.directory / 'tls'), recovery_testing.Ledger()
        endpoint = f'https://127.0.0.1:{hansa_testing.free_port()}'
        cluster = external_etcd.ExternalEtcdCluster(self.directory / 'cluster', nodes=1)
        self.addCleanup(cluster.stop)

        class Node(external_etcd.ExternalEtcdNode):
            def write_config(self):
                super().write_config()
                config = json.loads(self.config.read_text())
                config['cluster']['metadata']['etcd'] = {
                    'endpoints': [endpoint],
                    'tls': {'cert': str(tls.cert), 'key': str(tls.key), 'cacert': str(tls.ca)},
                }
                self.config.write_text(json.dumps(config))
                self.etcd_arguments = [
                    f'--listen-client-urls={endpoint},{self.etcd_url("etcd")}',
                    '--client-cert-auth',
                    f'--cert-file={tls.cert}',
                    f'--key-file={tls.key}',
                    f'--trusted-ca-file={tls.ca}',
                ]

        cluster.node_kind = Node
        cluster.begin()
        (node,) = cluster.nodes
        with ledger.load(cluster.urls):
            cluster.crash()
        cluster.restart_etcds()
        cluster.start(node.number)
        with Alerts(self, cluster.urls).resolved('HansaCertificateExpiring'):
            for file in (tls.ca, tls.cert):
                extend(file, tls.ca)
        ledger.push(node.url)
        ledger.check(node.url)
