"""Tests the history of tags, restores, purges and the activity log, on one node, on three with disks and on a bucket."""
import base64
import concurrent.futures
import contextlib
import datetime
import json
import os
import time
import urllib.parse

import pytest

import backup_testing as kt
import cluster_testing as ct
import hansa_testing as ht
import login_testing as lt
import mirror_testing as mt
import signers
import tool_testing

SECONDS = 120
USERS = dict.fromkeys(('admin', 'dev', 'ci', 'reader'), 'secret')
INDEX = 'application/vnd.oci.image.index.v1+json'
ACCESS = {'adminPolicy': {'users': ['admin'], 'actions': ht.ALL_ACTIONS}, 'repositories': {
    'team/**': {'anonymousPolicy': ['read'], 'policies': [{'users': ['dev', 'ci'], 'actions': ht.ALL_ACTIONS},
                                                          {'users': ['reader'], 'actions': ['read']}]}}}


def config(storage=None, **history):
    return {'http': {'auth': {'apikey': True}, 'accessControl': ACCESS}, 'storage': dict(storage or {}),
            'extensions': {'history': history}}


class Client(tool_testing.Client):
    def call(self, operation, status=200, **fields):
        if operation in ('restores', 'purges'):
            response = self.expect(status, 'POST', f'/v2/_hansa/{operation}', json.dumps(fields))
        else:
            response = self.expect(status, 'GET', f'/v2/_hansa/{operation}?{urllib.parse.urlencode(fields)}')
        return json.loads(response.body)

    def changes(self, **query):
        """Returns (action, user, tags, from, to) for each change of a tag, the oldest first."""
        return [(entry['action'], entry['user'], change['tags'], change['from'], change['to'])
                for entry in self.call('activity', **query)['entries'][::-1] for change in entry['changes']]

    def now(self):
        """Returns a time that separates the changes so far from all later ones."""
        text = self.call('activity', n=1)['entries'][0]['time']
        ht.wait_for(lambda: time.time() > datetime.datetime.fromisoformat(text).timestamp() + 0.002, SECONDS, 'a later time')
        return text

    def restore(self, **fields):
        return {item['tag'] or item['to']: item['outcome'] for item in self.call('restores', **fields)['items']}

    def delete(self, repository, reference, kind='manifests', status=202):
        self.expect(status, 'DELETE', f'/v2/{repository}/{kind}/{reference}')

    def body(self, repository, reference):
        return self.expect(200, 'GET', f'/v2/{repository}/manifests/{reference}').body

    def set_tags(self, repository, digest, tags, status=201):
        query = '&'.join(f'tag={tag}' for tag in tags)
        self.expect(status, 'PUT', f'/v2/{repository}/manifests/{digest}?{query}', self.body(repository, digest),
                    {'Content-Type': ht.OCI_MANIFEST})

    def push_index(self, repository, tag, children):
        body = json.dumps({'schemaVersion': 2, 'mediaType': INDEX, 'manifests': [
            ht.descriptor(ht.OCI_MANIFEST, self.body(repository, child)) for child in children]}).encode()
        self.expect(201, 'PUT', f'/v2/{repository}/manifests/{tag}', body, {'Content-Type': INDEX})
        return ht.sha256(body)

    def push_untagged(self, repository, text, subject=None):
        """Returns the digests of the manifest and of its only blob."""
        self.push_blob(repository, text)
        more = {'subject': ht.descriptor(ht.OCI_MANIFEST, self.body(repository, subject))} if subject else {}
        body = json.dumps(ct.manifest_of(text, [], **more)).encode()
        return self.push_manifest(repository, ht.sha256(body), body), ht.sha256(text)


def has_file(server, digest):
    return any((server.root / 'blobs').rglob(digest[7:]))


class OneNode(ht.TestCase):
    def start(self, settings):
        self.node = self.server(users=USERS, config=settings)
        self.url = f'http://127.0.0.1:{self.node.port}'
        return [Client(self.url, f'{user}:secret') for user in USERS]

    def history(self, *words, check=True):
        return ht.run(ht.BINARY, 'history', *words, self.node.config_file, check=check)

    def await_collection(self, client):
        """Waits until an image that is deleted now, and that nothing keeps, has left the disk."""
        digest, blob = client.push_untagged('team/marker', os.urandom(8).hex().encode())
        ht.wait_for(lambda: not has_file(self.node, blob) and not has_file(self.node, digest), SECONDS, 'a collection')

    def test_each_change_names_its_user_credential_and_digests(self):
        audit = self.directory / 'audit.log'
        settings = config() | {'log': {'audit': str(audit)}}
        settings['extensions']['search'] = {'enable': True}
        admin, dev, _, reader = self.start(settings)
        key, _ = lt.create_key(self.url, 'ci', lt.basic('ci', 'secret'))
        robot = Client(self.url, f'ci:{key["apiKey"]}')
        first, _ = robot.push_image('team/web', 'v1')
        robot.push_image('team/web', 'v1')
        dev.set_tags('team/web', first, ['prod', 'v1'])
        query = '{ExpandedRepoInfo(repo: "team/web") {Images {Tag PushedBy TaggedBy}}}'
        found = json.loads(dev.expect(200, 'GET', '/v2/_zot/ext/search?' + urllib.parse.urlencode({'query': query})).body)
        self.assertIn({'Tag': 'prod', 'PushedBy': 'ci', 'TaggedBy': 'dev'}, found['data']['ExpandedRepoInfo']['Images'])
        second, _ = robot.push_image('team/web', 'prod')
        dev.delete('team/web', 'prod')
        dev.delete('team/web', first)
        self.assertEqual(reader.changes(repository='team/web'), [
            ('push', 'ci', ['v1'], None, first), ('push', 'dev', ['prod'], None, first),
            ('push', 'ci', ['prod'], first, second), ('delete', 'dev', ['prod'], second, None),
            ('delete', 'dev', ['v1'], first, None)])
        self.assertEqual([len(dev.changes(**query)) for query in (
            {'user': 'ci'}, {'action': 'delete'}, {'tag': 'prod'}, {'digest': second}, {'namespace': 'team'},
            {'namespace': 'tea'}, {'since': '2999-01-01T00:00:00Z'}, {'until': '2001-01-01T00:00:00Z'})],
            [2, 2, 3, 2, 5, 0, 0, 0])
        page = dev.call('activity', n=3)
        self.assertEqual(page['entries'] + dev.call('activity', last=page['next'])['entries'], dev.call('activity')['entries'])
        self.assertEqual([client.call('activity', user='ci')['entries'][0]['credential'] for client in (admin, robot, dev)],
                         [key['uuid'], key['uuid'], ''])
        self.assertEqual([(image['digest'], image['pullable']) for image in dev.call('untagged', repository='team/web')['images']],
                         [(second, True)])
        self.assertRegex(self.history('log', '--tag', 'prod').stdout, rf'ci +{key["uuid"]} +push +team/web +prod +{first} ->')
        # Nothing is kept by default, so only an image that still exists can come back.
        self.assertEqual(dev.restore(repository='team/web', tag='prod'), {'prod': 'restored'})
        self.assertIn('the image is gone', self.history('restore', 'team/web:v1', check=False).stdout)
        self.node.stop()
        lines = [json.loads(line) for line in audit.read_text().splitlines()]
        self.assertIn(('ci', key['uuid'], 'prod', first, second), [
            tuple(line[name] for name in ('subject', 'credential', 'tag', 'from', 'to'))
            for line in lines if line['message'] == 'tag audit'])

    def test_callers_see_and_do_only_what_they_may(self):
        settings = config(keepContentFor='1h')
        settings['http']['auth']['localUsers'] = True
        settings['http']['accessControl'] = ACCESS | {'repositories': ACCESS['repositories'] | {'team/guarded': {'policies': [
            {'users': ['dev'], 'actions': ['read']},
            {'users': ['dev'], 'actions': ht.ALL_ACTIONS, 'conditions': [{'expression': 'req.tag != "prod"'}]}]}}}
        settings['extensions']['policy'] = {'rules': [{'repositories': ['team/fixed'], 'immutableTags': ['^v1$']}]}
        admin, dev, _, reader = self.start(settings)
        ht.run(ht.BINARY, 'users', 'create', 'ann', self.node.config_file, stdin='ann-secret\n')
        admin.push_image('secret/app', 'v1')
        old, _ = admin.push_image('team/fixed', 'old')
        for repository, tag in (('secret/app', 'v1'), ('team/guarded', 'prod'), ('team/guarded', 'test'), ('team/fixed', 'v1')):
            admin.push_image(repository, tag)
        before = admin.now()
        for repository, tag in (('secret/app', 'v1'), ('team/guarded', 'prod'), ('team/guarded', 'test')):
            admin.delete(repository, tag)
        self.assertEqual([(entry['method'], entry['object']) for entry in admin.call('activity', action='user_created')['entries']],
                         [('command_line', 'ann')])
        self.assertEqual({entry['scope'] for entry in dev.call('activity')['entries']}, {'team/guarded', 'team/fixed'})
        self.assertEqual(Client(self.url).call('activity')['entries'], [])
        Client(self.url).call('untagged', 401, repository='team/guarded')
        dev.call('activity', 403, repository='secret/app')
        dev.call('purges', 403, repository='team/guarded', all=True)
        self.assertEqual(dev.restore(namespace='secret', to=before), {})
        self.assertEqual(reader.restore(namespace='team', to=before), {})  # The reader may not read team/guarded.
        self.assertEqual(reader.restore(repository='team/fixed', tag='x', digest=old), {'x': 'failed'})
        self.assertEqual(dev.restore(namespace='team', to=before), {'prod': 'failed', 'test': 'restored'})
        self.assertIn('immutable', dev.call('restores', repository='team/fixed', tag='v1', digest=old)['items'][0]['reason'])
        for field, fields in (('dryrun', {'dryrun': True}), ('tag', {'tag': ''}), ('to', {'to': 'yesterday'})):
            refusal = dev.call('restores', 400, **{'repository': 'team/fixed', 'to': before} | fields)
            self.assertEqual(refusal['errors'][0]['detail']['field'], field)

    def test_kept_content_is_hidden_survives_a_backup_and_goes_with_a_purge(self):
        admin, dev, _, _ = self.start(config(kt.FAST_GC, keepContentFor='1h'))
        (amd, amd_blob), (arm, arm_blob) = (dev.push_untagged('team/web', text) for text in (b'amd', b'arm'))
        index = dev.push_index('team/web', 'prod', [amd, arm])
        sbom, sbom_blob = dev.push_untagged('team/web', b'sbom', subject=arm)
        withdrawn, _ = dev.push_untagged('team/web', b'withdrawn', subject=amd)
        dev.delete('team/web', withdrawn)
        leaked, (_, secret, shared) = dev.push_image('team/web', 'leaked')
        dev.expect(201, 'POST', f'/v2/team/other/blobs/uploads/?mount={shared}&from=team/web')
        layer = dev.blob('team/other', shared).body
        other = dev.push_manifest('team/other', 'v1', ct.manifest_of(layer, []))
        before, amd_body = dev.now(), dev.body('team/web', amd)
        for reference in (index, amd, 'leaked'):
            dev.delete('team/web', reference)
        dev.delete('team/web', amd_blob, 'blobs')
        purged = self.history('purge', f'team/web@{leaked}').stdout
        self.assertIn(f'team/other@{other} (tag v1)', purged)
        self.assertIn('backups', purged)
        self.await_collection(dev)
        ht.wait_for(lambda: not has_file(self.node, secret), SECONDS, 'the purged layer is gone')
        self.assertEqual([has_file(self.node, blob) for blob in (amd_blob, arm_blob, sbom_blob, shared)], [True] * 4)

        kt.hansa('backup', self.directory / 'backup', self.node.config_file)
        copy = kt.prepared_server(self, users=USERS, config=config(keepContentFor='1h'))
        kt.hansa('restore', self.directory / 'backup', copy.config_file)
        copy.start()
        for client in (dev, Client(f'http://127.0.0.1:{copy.port}', 'dev:secret')):
            for digest in (index, amd, arm, amd_blob, arm_blob):
                client.expect(404, 'GET', f'/v2/team/web/blobs/{digest}')
            client.expect(202, 'POST', f'/v2/team/other/blobs/uploads/?mount={arm_blob}&from=team/web')
            for body in (amd_body, json.dumps(ct.manifest_of(b'arm', [])) + ' '):
                client.expect((400, 404), 'PUT', '/v2/team/web/manifests/x', body, {'Content-Type': ht.OCI_MANIFEST})
            expected = {'prod': 'restored', 'leaked': 'failed'}
            self.assertLessEqual(expected.items(), client.restore(repository='team/web', to=before, dryRun=True).items())
            client.expect(404, 'GET', '/v2/team/web/manifests/prod')
            self.assertLessEqual(expected.items(), client.restore(repository='team/web', to=before).items())
            for digest in (index, amd, arm, sbom, amd_blob, arm_blob, sbom_blob):
                client.blob('team/web', digest)
            client.expect(404, 'GET', f'/v2/team/web/manifests/{withdrawn}')
            self.assertEqual(client.changes(action='restore'), [('restore', 'dev', ['prod'], None, index)])
        self.assertEqual(admin.call('activity', action='purge')['entries'][0]['object'], leaked)

    def test_limits_refuse_changes_rather_than_drop_kept_content(self):
        settings = config({'gcInterval': '1s'}, keepContentFor='1h', maxChanges=2, maxKeptChanges=150)
        admin, dev, _, _ = self.start(settings)
        tags = [f't{number}' for number in range(150)]  # More than the deletion of their manifest removes.
        digest, _ = dev.push_image('team/web', 'first')
        dev.set_tags('team/web', digest, tags[:75])
        dev.set_tags('team/web', digest, tags[75:])
        dev.push_image('team/web', 'last')
        before = dev.now()
        dev.delete('team/web', digest)
        dev.delete('team/web', 'last', status=429)
        ht.wait_for(lambda: len(dev.changes()) == 2, SECONDS, 'the surplus entries are dropped')
        self.assertIn('151 restored', self.history('restore', 'team/web', '--to', before).stdout)
        dev.delete('team/web', 'last', status=429)
        self.node.stop()
        self.node.config['extensions']['history']['keepContentFor'] = '0s'
        self.node.start()
        dev.delete('team/web', 'last')
        ht.wait_for(lambda: 'incompleteUntil' in admin.call('restores', namespace='team', to=before, dryRun=True), SECONDS,
                    'the shorter time has ended the hold')

    def test_retention_is_in_the_history_and_the_audit_log(self):
        audit = self.directory / 'audit.log'
        policy = {'repositories': ['**'], 'keepTags': [{'patterns': ['^release']}]}
        _, dev, _, _ = self.start(config({'retention': {'policies': [policy]}}) | {'log': {'audit': str(audit)}})
        digest, _ = dev.push_image('team/web', 'build')
        ht.wait_for(lambda: kt.hansa('gc', self.node.config_file, check=False).returncode == 0, SECONDS, 'a collection')
        kt.hansa('gc', '--undo', self.node.config_file)
        self.assertEqual(dev.changes()[1:], [('retention', '', ['build'], digest, None), ('gc_undo', '', ['build'], None, digest)])
        self.node.stop()
        self.assertRegex(audit.read_text(), f'"action":"retention".*"from":"{digest}"')


@pytest.mark.slow
class StolenKey(ht.TestCase):
    def test_on_disks(self):
        self.check('disks')

    def test_on_a_bucket(self):
        self.check('bucket')

    def check(self, kind):
        """A key overwrites or deletes 1,000 tags and their signatures. After a collection, one command undoes it."""
        ht.htpasswd(self.directory / 'users', USERS)
        settings = config(kt.FAST_GC, keepContentFor='336h')
        settings['http']['auth']['htpasswd'] = {'path': str(self.directory / 'users')}
        cluster = mt.Deployment(self.enterContext(contextlib.ExitStack()), self.directory / kind, kind, settings)
        hosts = [mt.host_of(url) for url in cluster.urls]
        dev, reader = Client(cluster.urls[0], 'dev:secret'), Client(cluster.urls[2], 'reader:secret')
        cosign = signers.Cosign(self.directory / 'cosign', 'dev:secret')
        images = []
        for number in range(10):
            repository, tags = f'team/app{number % 2}', [f'v{number}-{i}' for i in range(100)]
            digest, blobs = dev.push_image(repository, tags[0])
            dev.set_tags(repository, digest, tags)
            images.append((repository, digest, blobs, tags))
        for number, (repository, digest, _, _) in enumerate(images[:2]):
            cosign.sign(f'{hosts[0]}/{repository}@{digest}', legacy=number == 1)
        # A referrer has no tag, so its push is not in the log.
        dev.push_image('team/marker', 'v1')
        before = dev.now()

        key, _ = lt.create_key(cluster.urls[1], 'ci', lt.basic('ci', 'secret'))
        thief = Client(cluster.urls[1], f'ci:{key["apiKey"]}')
        for repository, digest, blobs, tags in images:
            junk, _ = thief.push_image(repository, 'junk', seed=digest)
            thief.set_tags(repository, junk, tags[:50])
            for referrer in json.loads(thief.expect(200, 'GET', f'/v2/{repository}/referrers/{digest}').body)['manifests']:
                thief.delete(repository, referrer['digest'])
            if signature := thief.tag(repository, digest.replace(':', '-') + '.sig')[0]:
                thief.delete(repository, signature)
            thief.delete(repository, digest)
            thief.delete(repository, blobs[1], 'blobs', (202, 404))
        # This image is deleted last and purged. Once it is gone, all others would be too if they were not kept.
        purged, (*_, layer) = thief.push_image('team/marker', 'leak', layer_size=4321)
        thief.delete('team/marker', purged)
        Client(cluster.urls[0], 'admin:secret').call('purges', repository='team/marker', digest=purged)
        cluster.wait(lambda: not self.is_stored(cluster, kind, layer, 4321), 'the purged layer is collected')

        docker = self.directory / 'docker'
        docker.mkdir()
        (docker / 'config.json').write_text(json.dumps({'auths': {hosts[2]: {'auth': base64.b64encode(b'dev:secret').decode()}}}))
        done = ht.run(ht.BINARY, 'history', 'restore', 'team', '--namespace', '--to', before, '--remove-newer',
                      '--registry', cluster.urls[2], env=os.environ | {'DOCKER_CONFIG': str(docker)})
        self.assertIn('1001 restored, 2 removed, 0 newer left in place, 0 failed', done.stdout)
        for repository, digest, blobs, tags in images:
            with concurrent.futures.ThreadPoolExecutor(3) as pool:
                found = pool.map(lambda tag: Client(cluster.urls[1]).tag(repository, tag)[0], tags)
                self.assertEqual(set(found), {digest})
            for blob in blobs:
                self.assertEqual(ht.sha256(mt.content(reader.url, f'/v2/{repository}/blobs/{blob}')), blob)
        for number, (repository, _, _, tags) in enumerate(images[:2]):
            self.assertTrue(cosign.verify(f'{hosts[1]}/{repository}:{tags[0]}', legacy=number == 1))

    @staticmethod
    def is_stored(cluster, kind, digest, size):
        if kind == 'bucket':
            return bool(cluster.store.keys_of_size(size))
        return any(ct.has_blob(node, digest) for node in cluster.cluster.nodes)
