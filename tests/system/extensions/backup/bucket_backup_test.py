"""Tests `hansa backup` and `hansa restore` with buckets as the registry's storage and as the destination."""
import json
import os
import signal
import unittest.mock

import backup_testing as bk
import bucket_testing as bt
import cluster_testing as ct
import external_etcd
import hansa_testing as ht
import store_proxy
import store_servers
from backup_testing import hansa, refusal


def with_sub_path(store, team, **storage):
    return store.config(subPaths={'/team': {'rootDirectory': '/unused', 'storageDriver': team.driver()}}, **storage)


class Backup(bt.TestCase):
    def prepared(self, config, nodes=1):
        cluster = bt.Cluster(self.directory / bt.new_directory())
        self.addCleanup(cluster.stop)
        cluster.tool.prepare(nodes, config)
        return cluster

    def blocked(self, proxy, condition, *words):
        """Starts a command, and returns it once it has sent a request for which `condition` is true."""
        first = len(proxy.requests)
        command = bk.background(self, *words)
        ht.wait_for(lambda: any(map(condition, proxy.requests[first:])) or command.poll() is not None, bk.SECONDS,
                    'the request')
        self.assertIsNone(command.poll(), command.output.read_text())
        return command

    def test_backup_under_load_is_restored_into_empty_buckets_with_every_acknowledged_image(self):
        backup = bk.url_of(bt.Store())
        old = self.cluster(with_sub_path(self.store, bt.Store(), **bk.FAST_GC), nodes=2)
        client = old.clients(60.0)[0]
        large = client.push_image('team/large', 'v1', layers=1, layer_size=9 * bt.MIB)  # Needs two parts.
        shared = client.push_blob('team/large', b's' * 4321)
        client.push_blob('other', b's' * 4321)
        client.push_manifest('other', 'shared', ct.manifest_of(b's' * 4321, []))
        client.push_manifest('team/large', 'shared', ct.manifest_of(b's' * 4321, []))
        images = bk.back_up_under_load(old, ['team/app', 'other'], backup, old.nodes[0].config)
        old.stop()

        default, team = bt.Store(), bt.Store()
        dynamodb = store_servers.dynamodb_driver(bt.server_url('dynamodb'))
        new = self.prepared(with_sub_path(default, team, cacheDriver=dynamodb), nodes=2)
        hansa('restore', backup, new.nodes[0].config)
        new.tool.up()
        bk.pull_all(new.urls, images | {('team/large', 'v1'): large})
        new.clients(60.0)[1].blob('other', shared)
        self.assertEqual([len(store.keys_of_size(9 * bt.MIB)) for store in (default, team)], [0, 1])
        self.assertEqual([len(store.keys_of_size(4321)) for store in (default, team)], [1, 1])
        self.assertIn('not empty', refusal('restore', backup, new.nodes[0].config))

    def test_interrupted_backup_is_continued_and_interrupted_restore_is_not_served(self):
        source = self.server()
        images = {('app', tag): bt.client(source).push_image('app', tag) for tag in ('v1', 'v2')}
        destination, proxy = bt.Store(), self.proxy()
        backup = bk.url_of(destination, proxy.url)
        last = bk.file_of(images['app', 'v2'][0])

        def is_last(request):
            return request.kind == 'PUT' and request.path.endswith(last)
        with proxy.failing(store_proxy.only(is_last, lambda handler, _: handler.server.healthy.wait())):
            command = self.blocked(proxy, is_last, 'backup', backup, source.config_file)
            ht.wait_for(lambda: len(destination.sizes('blobs/')) == 7, bk.SECONDS, 'the other blobs are copied')
            command.send_signal(signal.SIGTERM)
            self.assertEqual(command.wait(bk.SECONDS), 1)
        self.assertEqual(destination.sizes('locks/'), {})
        self.assertIn('no finished backup', refusal('backup', '--verify', backup))
        self.assertIn('copied 1 new blob ', hansa('backup', '--keep', '1', backup, source.config_file).stdout)

        def is_object(request):
            return request.kind == 'PUT' and '/objects/' in request.path
        new = self.prepared(self.store.config(proxy.url))
        with proxy.failing(store_proxy.only(is_object, store_proxy.hang)):
            command = self.blocked(proxy, is_object, 'restore', backup, new.nodes[0].config)
            command.kill()
            command.wait()
        self.assertIn('has not finished', self.refused_start(self.store.config()))
        hansa('restore', backup, new.nodes[0].config)
        new.tool.up()
        bk.pull_all(new.urls, images)

    def test_objects_stay_while_a_backup_runs(self):
        server = self.server(config=self.store.config(**bk.FAST_GC))
        client = bt.client(server)
        image = client.push_image('app', 'v1', layers=24)
        proxy = self.proxy()
        backup = bk.url_of(bt.Store(), proxy.url)

        def is_blob(request):
            return '/blobs/' in request.path

        def delay(handler, request):  # Shorter than the time limit of a request, so the backup is only slow.
            handler.server.healthy.wait(10)
            handler.relay(request)
        with proxy.failing(store_proxy.only(is_blob, delay)):
            command = self.blocked(proxy, is_blob, 'backup', backup, server.config_file)
            client.expect(202, 'DELETE', f'/v2/app/manifests/{image[0]}')

            def is_unreferenced():
                lines = bt.hansa(server, 'gc', '--dry-run', check=False).stdout
                return command.poll() is not None or all(f'nothing references {blob}' in lines for blob in image[1])
            self.assertTrue(ct.tool.wait_until(is_unreferenced, bk.SECONDS, pause=0.5))
            ht.wait_for(lambda: bt.hansa(server, 'gc', check=False).returncode == 0, bk.SECONDS, 'a collection')
        self.assertEqual(command.wait(bk.SECONDS), 0, command.output.read_text())
        restored = bk.prepared_server(self)
        hansa('restore', backup, restored.config_file)
        restored.start()
        bt.pull(bt.client(restored), 'app', 'v1', image)

    def test_bucket_directory_without_a_registry_is_not_backed_up(self):
        config = bk.prepared_server(self, config=self.store.config()).config_file
        backup = self.directory / 'backup'
        self.assertIn('holds no registry', refusal('backup', '--keep', '1', backup, config))
        self.assertFalse(backup.exists())
        self.assertEqual(self.store.sizes('_hansa/cluster.json'), {})

    def test_restore_waits_until_the_nodes_of_an_empty_registry_have_stopped(self):
        source = self.server('source')
        image = bt.client(source).push_image('app', 'v1')
        place = self.directory / 'place.json'
        place.write_text(json.dumps({'storage': {'rootDirectory': '/unused', 'storageDriver': bt.Store().driver()}}))
        bt.hansa(source, 'backup', place)
        server = self.server(config=self.store.config())
        command = bk.background(self, 'restore', place, server.config_file)
        ht.wait_for(lambda: 'stop all nodes' in command.output.read_text(), bk.SECONDS, 'the restore waits')
        server.stop()
        self.assertEqual(command.wait(bk.SECONDS), 0, command.output.read_text())
        server.start()
        bt.pull(bt.client(server), 'app', 'v1', image)

    def check_destination(self, place, config=None):
        """Backs up twice with a prune in between, and restores with `config`, which defaults to local disk."""
        source = self.server('source')
        bt.client(source).push_image('app', 'v1')
        bt.hansa(source, 'backup', place)
        image = bt.client(source).push_image('app', 'v2', layers=1, layer_size=9 * bt.MIB)
        self.assertIn('removed 1 generation and 1 file', bt.hansa(source, 'backup', '--keep', '1', place).stdout)
        restored = bk.prepared_server(self, config=config)
        bt.hansa(restored, 'restore', place)
        restored.start()
        bt.pull(bt.client(restored), 'app', 'v2', image)
        return restored

    def test_gcs_as_the_destination(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, STORAGE_EMULATOR_HOST=bt.server_url('gcs')))
        self.check_destination(f'gs://{store_servers.BUCKET}/{bt.new_directory()}')

    def test_azure_as_the_destination(self):
        place = self.directory / 'place.json'
        place.write_text(json.dumps({'storage': {'rootDirectory': '/unused', 'storageDriver': {
            'name': 'azure', 'container': store_servers.BUCKET, 'rootdirectory': bt.new_directory(),
            'accountname': store_servers.AZURE_ACCOUNT, 'accountkey': store_servers.AZURE_KEY,
            'serviceurl': f'{bt.server_url("azure")}/{store_servers.AZURE_ACCOUNT}'}}}))
        self.check_destination(place)

    def test_bucket_with_its_metadata_in_etcd(self):
        ct.TestCase.setUpClass()
        etcd = external_etcd.ExternalEtcdCluster(self.directory / 'etcd', nodes=1)
        self.addCleanup(etcd.stop)
        etcd.start_etcds()
        metadata = {'metadata': {'etcd': {'endpoints': [etcd.nodes[0].etcd_url('etcd')]}}, 'stopDelay': '0s'}
        restored = self.check_destination(self.directory / 'first', self.store.config() | {'cluster': metadata})
        self.assertIn('2 tags', bt.hansa(restored, 'backup', self.directory / 'second').stdout)
