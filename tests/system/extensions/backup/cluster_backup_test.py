"""Tests `hansa backup` and `hansa restore` on clusters on their own disks."""

import base64
import json
import re

import backup_testing
import bucket_testing
import cache_testing
import cluster_testing
import external_etcd
import hansa_testing
from backup_testing import hansa, refusal


class Backup(cluster_testing.TestCase):
    def test_backup_under_load_is_restored_on_empty_machines_with_every_acknowledged_image(self):
        backup = self.directory / 'backup'
        old = self.cluster('old', cluster_testing.DisposableCluster, extra={'storage': backup_testing.FAST_GC})
        member = old.nodes[2]
        lacking = old.clients(60.0)[0].push_image('base', 'v1')
        old.wait(
            lambda: all(cluster_testing.has_blob(node, lacking[1][1]) for node in old.nodes),
            backup_testing.SECONDS,
            'the blob is replicated',
        )
        (member.data / backup_testing.file_of(lacking[1][1])).unlink()
        images = backup_testing.back_up_under_load(old, ['team/app', 'other'], backup, member.config) | {
            ('base', 'v1'): lacking
        }
        old.stop()
        self.assertIn('not empty', refusal('restore', backup, member.config))

        new = cluster_testing.DisposableCluster(self.directory / 'new')
        self.addCleanup(new.stop)
        new.tool.prepare(3)
        output = hansa('restore', backup, new.nodes[0].config).stdout
        new.tool.join_url = re.search(r'hansa serve --join (hansa://\S+)', output)[1]
        new.tool.up()
        backup_testing.pull_all(new.urls, images)
        new.settled()  # No member of the old cluster is waited for.
        new.clients(60.0)[1].push_image('team/app', 'after')

    def test_number_of_replicas_that_a_command_has_set_is_restored(self):
        backup = self.directory / 'backup'
        old = self.cluster('old', nodes=2)
        old.wait(
            lambda: old.hansa('cluster', 'replicas', '2', old.nodes[0].config),
            backup_testing.SECONDS,
            'both members count',
        )
        hansa('backup', backup, old.nodes[0].config)
        old.stop()
        new = cluster_testing.TestCluster(self.directory / 'new', nodes=1)
        self.addCleanup(new.stop)
        new.tool.prepare(1)
        self.assertIn('2 replicas', hansa('restore', backup, new.nodes[0].config).stdout)
        new.start(1)
        status = hansa('cluster', 'status', '--json', new.nodes[0].config, check=False).stdout
        self.assertRegex(status, r'"replicas": ?"?2')

    def test_snapshot_is_restored_only_with_consent_and_ends_the_logins(self):
        cluster = self.cluster(nodes=1)
        node, client, snapshot = cluster.nodes[0], cluster.clients(30.0)[0], self.directory / 'snapshot'
        client.push_image('app', 'old')
        cache_testing.create(node.config, 'site')
        # This path leads elsewhere for the server, as /tmp does under the systemd unit.
        hansa_testing.run(
            'env',
            '-C',
            self.directory,
            hansa_testing.BINARY,
            'metadata',
            'snapshot',
            '/proc/self/cwd/snapshot',
            node.config,
        )
        self.assertTrue(snapshot.exists())
        for tag in ('a', 'b'):
            client.push_image('app', tag)
        client.close()
        cluster.stop()
        self.assertRegex(refusal('cluster', 'recover', node.config), r'up to revision \d+(.|\n)*--discard-newer')
        for name in ('cluster', 'etcd'):
            (node.data / name).rename(self.directory / f'old-{name}')
        for flags in ([], ['--discard-newer'], ['--credentials', 'keep']):
            self.assertRegex(
                refusal('metadata', 'restore-snapshot', *flags, snapshot, node.config),
                '2 tags pushed since(.|\n)*hansa cluster recover',
            )
        hansa('metadata', 'restore-snapshot', '--discard-newer', '--credentials', 'suspend', snapshot, node.config)
        cluster.tool.up(bootstrap=False)
        self.assertTrue(json.loads(hansa('cache', 'list', '--json', node.config).stdout)['credentials'][0]['suspended'])

    def test_restore_into_an_external_etcd_replaces_only_an_unfinished_restore(self):
        backup = self.directory / 'backup'
        source = self.server()
        images = {('app', 'v1'): bucket_testing.client(source).push_image('app', 'v1')}
        bucket_testing.hansa(source, 'backup', backup)
        new = external_etcd.ExternalEtcdCluster(self.directory / 'new', nodes=2)
        self.addCleanup(new.stop)
        new.start_etcds()
        first, second = new.nodes

        def put(key, value):
            encoded = {'key': cluster_testing.PREFIX + key, 'value': value}
            new.etcd_any('/v3/kv/put', {name: base64.b64encode(data).decode() for name, data in encoded.items()})

        put(b'repository/partial', b'{"f":1}')
        self.assertIn("another registry's records", refusal('restore', backup, first.config))
        put(b'restore', b'{"f":1}')
        self.assertIn('has not finished', refusal('serve', second.config))

        hansa('restore', backup, first.config)
        self.assertNotIn(b'repository/partial', new.etcd_records())
        for node in new.nodes:
            new.start(node.number)
        backup_testing.pull_all(new.urls, images)
        self.assertIn('copied 0 new blobs', hansa('backup', backup, second.config).stdout)
