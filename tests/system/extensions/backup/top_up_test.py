"""Tests the repetition of a restore with a later backup, and docs/how-to/move-to-a-bucket.md."""

import json
import re

import pytest

import backup_testing
import bucket_testing
import cache_testing
import cluster_testing
import continuous_pushes
import external_etcd
import hansa_testing
import recovery_testing
import store_proxy
import store_servers
from backup_testing import SECONDS, file_of, hansa, refusal

RESTORE = ('restore', '--credentials', 'keep')
HISTORY = {'extensions': {'history': {'keepContentFor': '1h'}}}


def answer_of(*words):
    return json.loads(hansa(*words, '--json').stdout)


@pytest.mark.slow
class TopUp(bucket_testing.TestCase):
    def back_up_twice(self, place):
        """Makes two generations, between which each kind of change happens."""
        self.source = self.server('source', config=HISTORY)
        client, config = bucket_testing.client(self.source), self.source.config_file
        self.images = {
            (name, tag): client.push_image(name, tag)
            for name, tag in [
                ('app', 'kept'),
                ('app', 'moved'),
                ('app', 'untagged'),
                ('lib', 'kept'),
                ('lib', 'deleted'),
                ('lib', 'returned'),
                ('secret', 'v1'),
            ]
        }
        credential = cache_testing.create(config, 'leaked')
        hansa('backup', place, config)
        cache_testing.revoke(config, credential)
        self.deleted, self.purged = self.images.pop(('lib', 'deleted')), self.images.pop(('secret', 'v1'))
        del self.images['app', 'untagged']
        for name, reference in [
            ('app', 'untagged'),
            ('lib', self.deleted[0]),
            ('secret', self.purged[0]),
            ('lib', self.images['lib', 'returned'][0]),
        ]:
            client.expect(202, 'DELETE', f'/v2/{name}/manifests/{reference}')
        hansa('history', 'purge', 'secret', '--all', config)
        client.expect(202, 'DELETE', f'/v2/secret/blobs/{self.purged[1][1]}')  # Ends the grace period of its upload.
        client.push_image('lib', 'returned')
        self.images['app', 'moved'] = client.push_image('app', 'moved', seed=2)
        hansa('backup', place, config)

    def check_later_state(self, url, config):
        client = cluster_testing.Node(url, 60.0)
        backup_testing.pull_all([url], self.images)
        for path in ('_catalog', 'app/tags/list', 'lib/tags/list'):
            self.assertEqual(
                *(node.expect(200, 'GET', f'/v2/{path}').body for node in (client, bucket_testing.client(self.source)))
            )
        client.expect(404, 'GET', f'/v2/secret/manifests/{self.purged[0]}')
        client.expect(404, 'GET', f'/v2/secret/blobs/{self.purged[1][1]}')
        self.assertEqual(answer_of('cache', 'list', config)['credentials'], [])
        self.assertEqual(*(answer_of('history', 'log', one) for one in (config, self.source.config_file)))
        hansa('history', 'restore', 'lib:deleted', config)
        bucket_testing.pull(client, 'lib', 'deleted', self.deleted)

    def restore_and_top_up(self, config):
        """Returns the output of the top-up."""
        self.backup = self.directory / 'backup'
        self.back_up_twice(self.backup)
        hansa(*RESTORE, '--generation', 1, self.backup, config)
        (self.backup / file_of(self.images['app', 'kept'][1][1])).unlink()  # A top-up that reads it fails.
        output = hansa(*RESTORE, self.backup, config).stdout
        self.assertIn('copied 4 new blobs', output)
        self.assertIn('is older', refusal(*RESTORE, '--generation', 1, self.backup, config))
        return output

    def check_server(self, config):
        target = backup_testing.prepared_server(self, config=config | HISTORY)
        self.restore_and_top_up(target.config_file)
        target.start()
        target.stop()
        self.assertIn('has run', refusal(*RESTORE, self.backup, target.config_file))
        target.start()
        self.check_later_state(bucket_testing.client(target).url, target.config_file)
        return target

    def test_single_node(self):
        self.check_server({})

    def test_bucket(self):
        self.check_server(self.store.config())

    def test_bucket_with_dynamodb(self):
        table = store_servers.dynamodb_driver(bucket_testing.server_url('dynamodb'))
        self.check_server(self.store.config(cacheDriver=table))

    def managed_cluster(self, nodes):
        cluster_testing.TestCase.setUpClass()
        cluster = cluster_testing.DisposableCluster(self.directory / 'new', nodes)
        self.addCleanup(cluster.stop)
        cluster.tool.prepare(nodes, HISTORY)
        return cluster

    def external_cluster(self, nodes):
        cluster_testing.TestCase.setUpClass()
        cluster = external_etcd.ExternalEtcdCluster(self.directory / 'new', nodes, HISTORY)
        self.addCleanup(cluster.stop)
        cluster.start_etcds()
        return cluster

    def test_cluster_with_a_managed_etcd(self):
        new = self.managed_cluster(2)
        first, second = new.nodes
        new.tool.join_url = re.search(r'--join (hansa://\S+)', self.restore_and_top_up(first.config))[1]
        new.tool.up()
        self.check_later_state(second.url, second.config)
        new.stop()
        (first.data / 'view.db').unlink()
        self.assertIn('has run', refusal(*RESTORE, self.backup, first.config))

    def test_cluster_with_an_external_etcd(self):
        new = self.external_cluster(2)
        first, second = new.nodes
        self.restore_and_top_up(first.config)
        new.start(second.number)
        self.assertIn('a member has run', refusal(*RESTORE, self.backup, first.config))
        new.start(first.number)
        self.check_later_state(first.url, first.config)

    def interrupt_and_repeat(self, config):
        """Kills a top-up that has removed the outdated records, and has not yet written the new ones."""
        proxy = self.proxy()
        backup = backup_testing.url_of(bucket_testing.Store(), proxy.url)
        self.back_up_twice(backup)
        hansa(*RESTORE, '--generation', 1, backup, config)
        new_blob, commands = file_of(self.images['app', 'moved'][0]), []

        def is_copying():
            return any('restoring' in command.output.read_text() for command in commands)

        def is_held(request):
            return request.path.endswith(new_blob) and is_copying()

        with proxy.failing(store_proxy.only(is_held, store_proxy.hang)):
            commands.append(command := backup_testing.background(self, *RESTORE, backup, config))
            hansa_testing.wait_for(lambda: is_copying() or command.poll() is not None, SECONDS, 'the copy')
            self.assertIsNone(command.poll(), command.output.read_text())
            command.kill()
            command.wait()
        self.assertIn('has not finished', refusal('serve', config))
        hansa(*RESTORE, backup, config)

    def test_interrupted_top_up_of_a_bucket_is_not_served_and_can_be_repeated(self):
        target = backup_testing.prepared_server(self, config=self.store.config() | HISTORY)
        self.interrupt_and_repeat(target.config_file)
        target.start()
        self.check_later_state(bucket_testing.client(target).url, target.config_file)

    def check_interrupted_member(self, cluster):
        self.interrupt_and_repeat(cluster.nodes[0].config)
        cluster.start(1)
        self.check_later_state(cluster.nodes[0].url, cluster.nodes[0].config)

    def test_interrupted_top_up_of_a_managed_etcd_is_not_served_and_can_be_repeated(self):
        self.check_interrupted_member(self.managed_cluster(1))

    @pytest.mark.nightly
    def test_interrupted_top_up_of_an_external_etcd_is_not_served_and_can_be_repeated(self):
        self.check_interrupted_member(self.external_cluster(1))

    @pytest.mark.nightly
    def test_purged_blobs_of_the_first_restore_are_collected_from_a_disk(self):
        target = self.check_server({'storage': backup_testing.FAST_GC})
        hansa_testing.wait_for(lambda: not (target.root / file_of(self.purged[1][1])).exists(), SECONDS, 'a collection')

    def test_backup_of_another_registry_is_refused_even_if_that_is_a_restored_copy(self):
        target, copy = (backup_testing.prepared_server(self, name).config_file for name in ('target', 'copy'))
        backup = self.directory / 'backup'
        self.back_up_twice(backup)
        for config in (target, copy):
            hansa(*RESTORE, backup, config)
        hansa('backup', backup, copy)
        self.assertIn('a backup of another registry', refusal(*RESTORE, backup, target))

    def test_only_a_command_that_changes_the_registry_prevents_a_top_up(self):
        config = backup_testing.prepared_server(self).config_file
        self.restore_and_top_up(config)
        hansa('scrub', config)
        self.assertEqual(answer_of(*RESTORE, self.backup, config)['copiedBytes'], 0)
        bucket_testing.client(self.source).push_image('imported', 'v1')
        hansa('export', self.directory / 'layouts', self.source.config_file)
        hansa('import', self.directory / 'layouts', config)
        self.assertIn('was changed after its restore', refusal(*RESTORE, self.backup, config))

    def test_records_of_many_segments_are_compared(self):
        source, target = self.server('source'), backup_testing.prepared_server(self)
        client, backup = bucket_testing.client(source), self.directory / 'backup'
        client.push_blob('app', b'{}')
        tags = {f't{number}' for number in range(6000)}
        for first in range(0, len(tags), 100):
            query = '&'.join(f'tag=t{number}' for number in range(first, first + 100))
            body = json.dumps(cluster_testing.manifest_of(b'{}', [])).encode()
            client.expect(
                201,
                'PUT',
                f'/v2/app/manifests/{hansa_testing.sha256(body)}?{query}',
                body,
                {'Content-Type': hansa_testing.OCI_MANIFEST},
            )
        for removed in ([], sorted(tags, reverse=True)[::40]):
            for tag in removed:
                client.expect(202, 'DELETE', f'/v2/app/manifests/{tag}')
                tags.remove(tag)
            hansa('backup', backup, source.config_file)
            hansa('restore', backup, target.config_file)
        self.assertGreater(len(json.loads((backup / 'generations/000002.json').read_text())['segments']), 1)
        target.start()
        listed = json.loads(bucket_testing.client(target).expect(200, 'GET', '/v2/app/tags/list').body)
        self.assertEqual(set(listed['tags']), tags)


class Move(cluster_testing.TestCase):
    def test_move_from_disks_to_a_bucket_under_pushes_transfers_only_the_difference_while_read_only(self):
        guide = recovery_testing.Guide('move-to-a-bucket.md')
        backups, bucket = bucket_testing.Store(), bucket_testing.Store()
        to_backups, to_bucket = (store_proxy.Proxy(bucket.url) for _ in range(2))
        self.addCleanup(to_backups.stop)
        self.addCleanup(to_bucket.stop)
        old = self.cluster('old', cluster_testing.DisposableCluster)
        new = backup_testing.prepared_server(self, config=bucket.config(to_bucket.url))
        places = {
            '/mnt/backup': backup_testing.url_of(backups, to_backups.url),
            'old.json': old.nodes[0].config,
            'new.json': new.config_file,
        }

        def copy():
            guide.run('hansa backup /mnt/backup old.json', **places)
            guide.run('hansa restore --credentials keep /mnt/backup new.json', **places)

        def await_pushes():
            before = len(pusher.done)
            hansa_testing.wait_for(lambda: len(pusher.done) >= before + 3, SECONDS, 'more pushes')

        images = {('base', 'v1'): old.clients(60.0)[0].push_image('base', 'v1', layer_size=4 * bucket_testing.MIB)}
        credential = cache_testing.create(old.nodes[0].config, 'site')
        pusher = continuous_pushes.Pusher('app', old, layer=100_000, pause=0.2)
        pusher.start()
        self.addCleanup(pusher.end)
        await_pushes()
        copy()
        await_pushes()
        guide.run('hansa read-only on --reason moving old.json', **places)
        copied = backups.sizes('blobs/')
        counters = {
            'written to the backup': to_backups.received,
            'read from the backup': to_backups.sent,
            'written to the bucket': to_bucket.received,
            'read from the bucket': to_bucket.sent,
        }
        for counter in counters.values():
            counter.clear()
        copy()
        pusher.end()

        changed = sum(size for key, size in backups.sizes('blobs/').items() if key not in copied)
        totals = {name: counter.total() for name, counter in counters.items()}
        print(f'{sum(copied.values())} bytes were copied before, and {changed} have changed: {totals}')
        metadata = 50_000 + 15_000 * len(pusher.done)
        for (name, total), times in zip(totals.items(), (1, 2, 1, 0)):  # A restore verifies, and then copies.
            self.assertAlmostEqual(total, times * changed, delta=metadata, msg=name)
        new.start()
        client = bucket_testing.client(new)
        backup_testing.pull_all([client.url], images | {('app', tag): image for tag, image in pusher.done.items()})
        client.push_image('app', 'after')
        cache_testing.revoke(old.nodes[0].config, credential)
        revoked = guide.run('hansa backup --revoked-since 2 /mnt/backup old.json', **places)
        self.assertIn(credential['id'], revoked.stdout)
