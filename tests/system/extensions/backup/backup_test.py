"""Tests `hansa backup` and `hansa restore` on a single node, with a directory as the destination."""

import contextlib
import json
import os
import shutil
import stat

import pytest

import admin_socket
import backup_testing
import bucket_testing
import cache_testing
import hansa_testing
import scan_testing
from backup_testing import hansa, refusal

UI = {'X-ZOT-API-CLIENT': 'zot-ui'}


class Case(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.backup = self.directory / 'backup'

    def prepared(self, name='restored', **options):
        return backup_testing.prepared_server(self, name, **options)

    def restored(self, *flags, **options):
        server = self.prepared(**options)
        hansa('restore', *flags, self.backup, server.config_file)
        server.start()
        return server


class Generations(Case):
    def test_later_backups_copy_only_new_blobs_and_prune_frees_the_old_ones(self):
        server = self.server(config={'extensions': {'history': {'keepContentFor': '0s'}}})  # Backups have kept images.
        client = bucket_testing.client(server)
        old = client.push_image('team/app', 'old', layer_size=700_000)
        both = client.push_image('team/app', 'both')
        self.assertRegex(
            bucket_testing.hansa(server, 'backup', self.backup).stdout, 'generation 1 .* 2 tags, .* 8 new blobs'
        )
        self.assertIn('copied 0 new blobs', bucket_testing.hansa(server, 'backup', self.backup).stdout)
        client.expect(202, 'DELETE', f'/v2/team/app/manifests/{old[0]}')
        for blob in old[1]:
            client.expect(202, 'DELETE', f'/v2/team/app/blobs/{blob}')
        new = client.push_image('other', 'new')
        server.stop()  # A single node need not run.
        self.assertIn('copied 4 new blobs', bucket_testing.hansa(server, 'backup', self.backup).stdout)
        self.assertRegex(hansa('backup', '--list', self.backup).stdout, '^GENERATION .*\n1 .* complete\n2 .*\n3 ')

        first = bucket_testing.client(self.restored('--generation', '1', name='first'))
        bucket_testing.pull(first, 'team/app', 'old', old)
        self.assertIsNone(first.tag('other', 'new')[0])

        self.assertIn(
            'removed 3 generations', bucket_testing.hansa(server, 'backup', '--keep', '1', self.backup).stdout
        )
        self.assertFalse(any((self.backup / backup_testing.file_of(digest)).exists() for digest in (old[0], *old[1])))
        self.assertIn('verified generation 4', hansa('backup', '--verify', self.backup).stdout)
        last = bucket_testing.client(self.restored())
        backup_testing.pull_all([last.url], {('team/app', 'both'): both, ('other', 'new'): new})
        self.assertIsNone(last.tag('team/app', 'old')[0])
        for path in (self.backup, *self.backup.rglob('*')):
            self.assertEqual(stat.S_IMODE(path.stat().st_mode) & 0o077, 0, path)

    def test_each_command_reports_in_json(self):
        server = self.server()
        bucket_testing.client(server).push_image('app', 'v1')

        def report(*words):
            return json.loads(hansa(*words, '--json').stdout)

        written = report('backup', '--keep', '1', self.backup, server.config_file)
        self.assertEqual((written['generation'], written['copiedBlobs'], written['removedGenerations']), (1, 4, 0))
        self.assertEqual([one['tags'] for one in report('backup', '--list', self.backup)['generations']], [1])
        layouts = self.directory / 'layouts'
        for words in (
            ('backup', '--verify', self.backup),
            ('restore', self.backup, self.prepared().config_file),
            ('export', layouts, server.config_file),
            ('import', '--copy', layouts, self.prepared('imported').config_file),
        ):
            self.assertEqual(report(*words)['tags'], 1, words)

    def test_blobs_are_kept_until_the_connection_of_a_backup_closes(self):
        server = self.server(config={'storage': {'gcDelay': '1s', 'gcInterval': '1s'}})
        with contextlib.closing(admin_socket.Connection(server.root)) as connection:
            connection.request('GET', '/v2/_hansa/local/backup/hold')
            hold = connection.getresponse()
            self.assertEqual(hold.status, 200)
            digest = hansa_testing.sha256(b'unused')
            self.assertEqual(
                server.request(
                    'POST', f'/v2/app/blobs/uploads/?digest={digest}', b'unused', hansa_testing.OCTETS
                ).status,
                201,
            )

            def is_listed():
                return (
                    digest.encode() in admin_socket.request(server.root, 'GET', '/v2/_hansa/local/backup/snapshot').body
                )

            hansa_testing.wait_for(lambda: not is_listed(), backup_testing.SECONDS, "the blob's record is collected")
            hansa_testing.wait_for(
                lambda: bucket_testing.hansa(server, 'gc', check=False).returncode == 0,
                backup_testing.SECONDS,
                'a collection',
            )
            file = server.root / backup_testing.file_of(digest)
            self.assertTrue(file.exists())
        hansa_testing.wait_for(lambda: not file.exists(), backup_testing.SECONDS, 'the blob is swept')
        hansa_testing.wait_for(
            lambda: 'local/backup/snapshot' in server.log(),
            backup_testing.SECONDS,
            'the log names the read of all secrets',
        )

    def test_copy_of_a_data_directory_is_restored_as_the_refusal_says(self):
        server = self.server()
        image = bucket_testing.client(server).push_image('app', 'v1')
        server.stop()
        target = self.prepared()
        self.assertIn('copy it to storage.rootDirectory', refusal('restore', server.root, target.config_file))
        shutil.copytree(server.root, target.root)
        target.start()
        bucket_testing.pull(bucket_testing.client(target), 'app', 'v1', image)

    def test_keys_stars_and_download_counts_are_restored_and_sessions_are_not(self):
        options = {
            'users': {'ann': 'secret'},
            'config': {
                'http': {'auth': {'apikey': True}},
                'extensions': {'search': {'enable': True}, 'ui': {'enable': True}},
            },
        }
        server = self.server(**options)
        server.push_image('app', 'v1', user='ann')
        key = json.loads(server.request('POST', '/zot/auth/apikey', '{}', user='ann').body)['apiKey']
        session = UI | {
            'Cookie': server.request('GET', '/v2/', headers=UI, user='ann').headers['Set-Cookie'].split(';')[0]
        }
        self.assertEqual(server.request('GET', '/v2/app/manifests/v1', headers=session).status, 200)
        server.request('PUT', '/v2/_zot/ext/userprefs?repo=app&action=toggleStar', user='ann')

        def summary(of):
            query = '{ExpandedRepoInfo(repo:"app"){Summary{DownloadCount IsStarred StarCount LastUpdated}}}'
            answer = of.request(
                'POST',
                '/v2/_zot/ext/search',
                json.dumps({'query': query}),
                {'Content-Type': 'application/json'},
                user='ann:' + key,
            )
            self.assertEqual(answer.status, 200)
            found = (json.loads(answer.body).get('data') or {}).get('ExpandedRepoInfo')
            return found and found['Summary']

        server.stop()  # Stores the download count.
        server.start()
        hansa_testing.wait_for(
            lambda: (summary(server) or {}).get('DownloadCount') == 1, backup_testing.SECONDS, 'the download is counted'
        )
        before = summary(server)
        self.assertTrue(before['IsStarred'])
        bucket_testing.hansa(server, 'backup', self.backup)

        restored = self.restored('--credentials', 'keep', **options)
        hansa_testing.wait_for(
            lambda: summary(restored) == before, backup_testing.SECONDS, f'the repository is shown as {before}'
        )
        self.assertEqual(restored.request('GET', '/v2/app/manifests/v1', headers=session).status, 401)
        self.assertIn('Set-Cookie', restored.request('GET', '/v2/', headers=UI, user='ann').headers)

    def test_credentials_need_a_choice_and_suspended_ones_work_again_once_enabled(self):
        options = {'users': {'ann': 'secret', 'bob': 'secret'}, 'config': {'http': {'auth': {'apikey': True}}}}
        server = self.server(**options)
        keys = {
            user: json.loads(server.request('POST', '/zot/auth/apikey', '{}', user=user).body)
            for user in ('ann', 'bob')
        }
        credential = cache_testing.create(server.config_file, 'site', '--trust-clients')
        bucket_testing.hansa(server, 'backup', self.backup)
        target = self.prepared()
        self.assertRegex(
            refusal('restore', self.backup, target.config_file), '3 grants of access(.|\n)*--credentials suspend'
        )
        self.assertFalse(target.root.exists())

        restored = self.restored('--credentials', 'suspend', **options)

        def admitted():
            relayed = {
                'Hansa-Cache': credential['join'].split('#')[1],
                'Hansa-Client': cache_testing.field(address='127.0.0.1'),
            }
            answers = {
                user: restored.request('GET', '/v2/', user=f'{user}:{key["apiKey"]}') for user, key in keys.items()
            }
            answers['cache'] = restored.request('GET', '/v2/', headers=relayed, user='ann')
            answers['password'] = restored.request('GET', '/v2/', user='bob')
            return {name for name, answer in answers.items() if answer.status == 200}

        self.assertEqual(admitted(), {'password'})
        self.assertTrue(
            json.loads(bucket_testing.hansa(restored, 'auth', 'keys', '--json').stdout)['apiKeys'][0]['suspended']
        )
        self.assertIn('no suspended', refusal('auth', 'enable', '--user', 'eve', restored.config_file))
        bucket_testing.hansa(restored, 'auth', 'enable', '--key', keys['ann']['uuid'])
        self.assertEqual(admitted(), {'password', 'ann'})
        bucket_testing.hansa(restored, 'cache', 'enable', '--id', credential['id'])
        self.assertIn('enabled 1 API key', bucket_testing.hansa(restored, 'auth', 'enable', '--all').stdout)
        self.assertEqual(admitted(), {'password', 'ann', 'bob', 'cache'})

    def test_wrong_size_for_a_layer_without_a_link_is_refused(self):
        server = self.server()
        client = bucket_testing.client(server)
        image = client.push_image('pub/app', 'v1')
        body = server.request('GET', '/v2/pub/app/manifests/v1').body
        for blob in image[1]:
            client.expect(201, 'POST', f'/v2/dev/x/blobs/uploads/?mount={blob}&from=pub/app')

        def put(content):
            path = f'/v2/dev/x/manifests/{hansa_testing.sha256(content)}'
            return server.request('PUT', path, content, {'Content-Type': hansa_testing.OCI_MANIFEST}).status

        def with_layer(size):
            layer = {'mediaType': 'application/octet-stream', 'digest': image[0], 'size': size}
            return json.dumps(json.loads(body) | {'layers': [layer]}).encode()

        self.assertEqual([put(body), put(with_layer(len(body)))], [201, 201])
        # First a live manifest keeps the layer, and then only a tombstone.
        for deleted in (body, with_layer(len(body))):
            client.expect(202, 'DELETE', f'/v2/dev/x/manifests/{hansa_testing.sha256(deleted)}')
            self.assertEqual(put(with_layer(len(body) + 1)), 400)
        self.assertEqual(put(with_layer(len(body))), 201)
        bucket_testing.hansa(server, 'backup', self.backup)
        bucket_testing.pull(bucket_testing.client(self.restored()), 'pub/app', 'v1', image)

    def test_scan_results_and_trusted_keys_are_restored(self):
        config = scan_testing.config()
        config['extensions']['trust'] = {'enable': True, 'cosign': True}
        server = self.server(config=config)
        key = self.directory / 'cosign.pub'
        key.write_text(
            hansa_testing.run(
                'openssl', 'pkey', '-pubout', '-in', hansa_testing.Certificates(self.directory / 'tls').key
            ).stdout
        )
        bucket_testing.hansa(server, 'trust', 'add', '--cosign', key, '--name', 'release')
        scan_testing.push_databases(server)
        scan_testing.push_image(server, 'app', 'v1')
        before = scan_testing.wait_scanned(server, 'app', 'v1')
        bucket_testing.hansa(server, 'backup', self.backup)

        restored = self.restored('--credentials', 'keep', config=config)
        self.assertEqual(scan_testing.wait_scanned(restored, 'app', 'v1'), before)  # Including the time of the scan.
        self.assertIn('release', bucket_testing.hansa(restored, 'trust', 'list').stdout)


class BadInput(Case):
    def setUp(self):
        super().setUp()
        self.source = self.server()
        self.image = bucket_testing.client(self.source).push_image('app', 'v1')
        bucket_testing.hansa(self.source, 'backup', self.backup)

    def test_incomplete_damaged_or_newer_backup_is_refused_before_anything_is_written(self):
        generation = 'generations/000001.json'
        blob = backup_testing.file_of(self.image[1][1])
        segment = backup_testing.file_of(json.loads((self.backup / generation).read_text())['segments'][0])

        def flip(path):
            data = bytearray(path.read_bytes())
            data[len(data) // 2] ^= 1
            path.write_bytes(data)

        def truncate(path):
            os.truncate(path, path.stat().st_size // 2)

        def replace(old, new):
            return lambda path: path.write_text(path.read_text().replace(old, new))

        cases = [
            (blob, os.remove, 'is missing'),
            (blob, flip, 'is damaged'),
            (blob, truncate, 'is damaged'),
            (segment, os.remove, 'is missing'),
            (segment, flip, 'is damaged'),
            (generation, os.remove, 'no finished backup'),
            (generation, truncate, 'is damaged'),
            (generation, replace('"tags": 1', '"tags": 2'), 'is damaged'),
            (generation, replace('format": 1', 'format": 2'), 'has format 2'),
            ('hansa-backup.json', replace('1', '2'), 'has format 2'),
            ('hansa-backup.json', os.remove, 'holds no backups'),
        ]
        target = self.prepared()
        for number, (key, damage, message) in enumerate(cases):
            copy = shutil.copytree(self.backup, self.directory / f'copy{number}')
            damage(copy / key)
            self.assertIn(message, refusal('backup', '--verify', copy), number)
            self.assertIn(message, refusal('restore', copy, target.config_file), number)
            self.assertFalse(target.root.exists(), number)

    def test_rest_of_a_damaged_backup_is_restored_on_request(self):
        (self.backup / backup_testing.file_of(self.image[1][1])).write_bytes(b'wrong')
        client = bucket_testing.client(self.restored('--allow-missing'))
        client.blob('app', self.image[1][2])
        client.expect(404, 'HEAD', f'/v2/app/blobs/{self.image[1][1]}')
        bucket_testing.pull(client, 'app', 'v1', client.push_image('app', 'v1'))

    def test_registry_with_content_is_refused(self):
        later = bucket_testing.client(self.source).push_image('app', 'v1', seed=2)
        self.assertRegex(
            refusal('restore', self.backup, self.source.config_file), 'stop it first, or use another directory\n'
        )
        self.source.stop()
        self.assertIn('not empty', refusal('restore', self.backup, self.source.config_file))
        self.source.start()
        bucket_testing.pull(bucket_testing.client(self.source), 'app', 'v1', later)

    def test_machine_with_an_unfinished_restore_does_not_join_another_cluster(self):
        # The first node of the list would create an empty cluster, whose collector would delete the restored blobs.
        cluster = {
            'node': {'url': 'http://127.0.0.1:1', 'peer': f'127.0.0.1:{hansa_testing.free_port()}'},
            'metadata': {'managed': {'binary': str(self.directory / 'absent')}},
        }
        cluster['discovery'] = {'nodes': ['127.0.0.1:2', cluster['node']['peer']], 'secret': 32 * 's'}
        target = self.prepared(config={'cluster': cluster})
        self.assertIn('The content is restored', refusal('restore', self.backup, target.config_file))
        self.assertIn('has not finished', refusal('serve', target.config_file))

    def test_backup_of_a_lost_blob_fails_and_is_listed_as_incomplete(self):
        _, blobs = bucket_testing.client(self.source).push_image('app', 'v2')
        self.source.stop()
        (self.source.root / backup_testing.file_of(blobs[1])).unlink()
        self.source.start()
        self.assertIn(f'{blobs[1]} in app', refusal('backup', '--keep', '1', self.backup, self.source.config_file))
        self.assertRegex(hansa('backup', '--list', self.backup).stdout, '^GENERATION .*\n1 .*\n2 .*INCOMPLETE')

    def test_damage_in_the_middle_of_a_blob_does_not_end_the_backup(self):
        _, blobs = bucket_testing.client(self.source).push_image('app', 'v2', layer_size=3_000_000)
        self.source.stop()
        file = self.source.root / backup_testing.file_of(blobs[1])
        content = bytearray(file.read_bytes())
        content[-100] ^= 1
        file.chmod(0o600)
        file.write_bytes(content)
        self.source.start()
        self.assertRegex(
            refusal('backup', self.backup, self.source.config_file), f'{blobs[1]} in app.*\n.*is incomplete'
        )
        self.assertEqual([(self.backup / backup_testing.file_of(blob)).exists() for blob in blobs], [True, False, True])

    def test_destination_inside_the_data_directory_is_refused(self):
        root, link = self.source.root, self.directory / 'link'
        link.symlink_to(root)
        for command in ('backup', 'export'):
            for place in (root, root / 'copies/new', link / 'copies'):
                self.assertIn('inside the data directory', refusal(command, place, self.source.config_file))
            hansa(command, f'{root}-{command}', self.source.config_file)
        self.assertFalse((root / 'copies').exists())

    def test_restore_warns_of_the_keys_that_come_back(self):
        restored = hansa('restore', '--credentials', 'keep', self.backup, self.prepared().config_file)
        self.assertIn('trusted keys that were revoked since are valid again', restored.stdout)

    def test_unsuitable_places_are_refused(self):
        config = self.source.config_file
        self.assertIn('not empty', refusal('backup', self.source.directory, config))
        self.assertIn('no server is running', refusal('backup', self.backup, self.prepared().config_file))
        self.assertIn('s3://', refusal('backup', 'ftp://host/backup', config))
        self.assertNotIn('hunter2', refusal('backup', 's3://bucket/backup?accesskey=a&secretkey=hunter2', config))


@pytest.mark.nightly
@pytest.mark.release_only
class Scale(Case):
    TAGS = 1_000_000
    MEMORY = 300 * bucket_testing.MIB

    def add_tags(self, digest):
        """Appends tags to the first generation, because pushing them would take too long."""
        path = self.backup / 'generations/000001.json'
        generation = json.loads(path.read_text())
        value = json.dumps({'f': 1, 'op': 'test', 'd': digest, 'mt': hansa_testing.OCI_MANIFEST})
        for first in range(0, self.TAGS, 10_000):
            keys = (f'tag/app:t{number:07}' for number in range(first, first + 10_000))
            segment = ''.join(f'r 9 {len(key)} {len(value)}\n{key}{value}\n' for key in keys).encode()
            file = self.backup / backup_testing.file_of(hansa_testing.sha256(segment))
            file.parent.mkdir(exist_ok=True)
            file.write_bytes(segment)
            generation['segments'].append(hansa_testing.sha256(segment))
        del generation['checksum']
        checksum = hansa_testing.sha256(json.dumps(generation, sort_keys=True, separators=(',', ':')).encode())
        path.write_text(json.dumps(generation | {'checksum': checksum}))

    def assert_bounded(self, *words):
        done = hansa_testing.run_measured(hansa_testing.BINARY, *words)
        self.assertTrue(done.peak_bytes < self.MEMORY or hansa_testing.is_sanitized(), done.peak_bytes)
        return done.stdout + done.stderr

    def test_memory_does_not_grow_with_the_tags_and_a_second_backup_adds_little(self):
        source = self.server()
        digest = source.push_image('app', 'a')
        bucket_testing.hansa(source, 'backup', self.backup)
        self.add_tags(digest)
        server = self.prepared()
        self.assert_bounded('restore', self.backup, server.config_file)
        server.start()
        again = self.directory / 'again'
        self.assertIn(f'{self.TAGS + 1} tags', self.assert_bounded('backup', again, server.config_file))
        self.assertTrue(
            hansa_testing.resident(server.process.pid, 'VmHWM') < self.MEMORY or hansa_testing.is_sanitized()
        )
        files = set(again.glob('blobs/*/*/*'))
        server.push_manifest('app', 't0005000x', server.request('GET', '/v2/app/manifests/a').body)
        self.assert_bounded('backup', '--keep', '1', again, server.config_file)
        self.assertLess(len(set(again.glob('blobs/*/*/*')) - files), 5)
