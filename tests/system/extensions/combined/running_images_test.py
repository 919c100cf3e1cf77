"""Tests that no default removes an image that a host may be running, and that the operator sees what this keeps."""

import contextlib
import json
import os
import signal

import cluster_testing
import hansa_testing
import mirror_testing
import namespace_testing
import policy_testing
import site_testing
import small_disks

SECONDS = 120
MIB = 1024 * 1024
LAYER = 100_000
# Only the grace period and the interval differ from the defaults. See hansa_testing.collecting().
QUICK = {'storage': {'gcDelay': '4s', 'gcInterval': '1s'}, 'extensions': {'history': {'keepContentFor': '336h'}}}
CONTAINERD = {
    'User-Agent': 'containerd/v2.1.4',
    'Accept': f'{hansa_testing.OCI_MANIFEST}, {hansa_testing.OCI_INDEX}, */*',
}
LOGINS = {'http': {'auth': {'localUsers': True}}}
POLICY = 'a retention policy with deleteUntagged'


def settings(*changes):
    config = json.loads(json.dumps(QUICK))
    for change in changes:
        hansa_testing.merge(config, json.loads(json.dumps(change)))
    return config


def push(client, repository, tag=None, size=LAYER, **more):
    """Pushes a new image, by its digest if it has no tag. Returns its descriptor."""
    layer = os.urandom(size)
    for blob in (b'{}', layer):
        client.push_blob(repository, blob)
    return put(client, repository, tag, cluster_testing.manifest_of(b'{}', [layer]) | more)


def put(client, repository, tag, manifest):
    body = json.dumps(manifest).encode()
    descriptor = hansa_testing.descriptor(manifest['mediaType'], body)
    path = f'/v2/{repository}/manifests/{tag or descriptor["digest"]}'
    client.expect(201, 'PUT', path, body, {'Content-Type': manifest['mediaType']})
    return descriptor


def push_index(client, repository, tag):
    """Returns the descriptors of a new index and of its two platforms."""
    platforms = [push(client, repository), push(client, repository)]
    index = {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': platforms}
    return put(client, repository, tag, index), *platforms


def pull(client, repository, image, method='GET', headers=None):
    return client.expect(200, method, f'/v2/{repository}/manifests/{image["digest"]}', None, headers)


def pull_layers(client, repository, image):
    for layer in json.loads(pull(client, repository, image).body)['layers']:
        client.blob(repository, layer['digest'])


def exists(client, repository, image):
    """Asks for the manifest as a blob, which does not count as a pull."""
    return client.expect((200, 404), 'GET', f'/v2/{repository}/blobs/{image["digest"]}').status == 200


def await_removal(client, repository, *images):
    hansa_testing.wait_for(
        lambda: not any(exists(client, repository, image) for image in images), SECONDS, 'the images are collected'
    )


def await_collection(client, repository):
    """Waits until an image that loses its tag now is collected, so that every earlier one has had its turn."""
    control = push(client, repository, 'control')
    push(client, repository, 'control', size=1)
    await_removal(client, repository, control)


def await_committed_pulls(*clients):
    """Waits for two rounds of commit-pulls on each node, because the first may have begun before the last pull."""
    rounds = {client: set() for client in clients}

    def have_ended():
        for client, seen in rounds.items():
            seen.add(client.metrics().get('hansa_job_last_success_timestamp_seconds{name="commit-pulls"}'))
        return all(len(seen) > 2 for seen in rounds.values())

    hansa_testing.wait_for(have_ended, SECONDS, 'the nodes have committed their pulls')


class Case(hansa_testing.TestCase):
    kind = 'single'

    def start(self, *changes):
        stack = self.enterContext(contextlib.ExitStack())
        self.registry = mirror_testing.Deployment(stack, self.directory / 'registry', self.kind, settings(*changes))
        return self.registry.clients()

    def hansa(self, *words):
        return hansa_testing.run(hansa_testing.BINARY, *words, self.registry.config_files[0]).stdout


class AnyDeployment:
    def test_an_image_that_was_pulled_by_digest_outlives_its_tag_and_others_can_be_restored(self):
        first, second, third = self.start()
        running = push(first, 'app', 'latest')
        pull(second, 'app', running)
        index, *platforms = push_index(first, 'app', 'multi')
        signature = push(first, 'app', subject=index, artifactType='application/example.signature')
        third.expect(200, 'HEAD', '/v2/app/manifests/multi', None, CONTAINERD)
        pull(third, 'app', index, headers=CONTAINERD)
        unused = push(first, 'app', 'unused')
        first.tag('app', 'unused')
        await_committed_pulls(second, third)
        for tag in ('latest', 'multi', 'unused'):
            push(first, 'app', tag, size=1)
        await_removal(first, 'app', unused)
        await_collection(first, 'app')

        pull(second, 'app', index)
        for image in (running, *platforms, signature):
            pull_layers(third, 'app', image)
        space = json.loads(self.hansa('space', '--json'))['pulledByDigest']
        self.assertEqual((space['images'], space['bytes'] // LAYER, space['complete']), (2, 4, True))
        self.assertIn('pulled them by digest: 2 with', self.hansa('space', '--namespace', 'app'))
        self.hansa('history', 'restore', 'app:unused')
        self.assertEqual(second.tag('app', 'unused')[0], unused['digest'])
        pull_layers(second, 'app', unused)


class OnDisks(AnyDeployment, Case):
    kind = 'disks'


class OnBucket(AnyDeployment, Case):
    kind = 'bucket'


class OneNode(AnyDeployment, Case):
    def test_by_default_a_collected_image_can_be_restored_outside_namespaces(self):
        server = self.server(config={'storage': {'gcInterval': '1s', 'retention': {'delay': '4s'}}})
        client = cluster_testing.Node(f'http://127.0.0.1:{server.port}', SECONDS)
        replaced = push(client, 'app', 'latest')
        push(client, 'app', 'latest')
        await_removal(client, 'app', replaced)
        hansa_testing.run(hansa_testing.BINARY, 'history', 'restore', 'app:latest', server.config_file)
        self.assertEqual(client.tag('app', 'latest')[0], replaced['digest'])

    def test_only_a_client_that_may_run_the_image_keeps_it(self):
        client, *_ = self.start()
        cache = {'config': hansa_testing.descriptor('application/vnd.buildkit.cacheconfig.v0', b'{}')}
        reads = {
            'runtime': ('HEAD', CONTAINERD, {}),
            'after-mirror': ('GET', {'Hansa-Via': 'stored'}, {}),
            'pusher': ('HEAD', {}, {}),
            'mirror': ('GET', {'Hansa-Via': '0123456789abcdef'}, {}),
            'browser': ('GET', {'User-Agent': 'Mozilla/5.0'}, {}),
            'cache': ('GET', {}, cache),
        }
        images = {tag: push(client, 'app', tag, **more) for tag, (_, _, more) in reads.items()}
        for tag, (method, headers, _) in reads.items():
            pull(client, 'app', images[tag], method, headers)
        pull(client, 'app', images['after-mirror'])
        images['promoted'] = push(client, 'app', 'promoted')
        self.hansa('images', 'promote', f'app@{images["promoted"]["digest"]}', 'released:v1')
        for tag in images:
            push(client, 'app', tag, size=1)
        kept = [images.pop('runtime'), images.pop('after-mirror')]
        await_removal(client, 'app', *images.values())
        await_collection(client, 'app')
        self.assertEqual([exists(client, 'app', image) for image in kept], [True, True])

    def test_a_read_back_under_a_pull_rule_does_not_count(self):
        rule = policy_testing.rules({'repositories': ['signed'], 'requireSignature': True})
        self.start(LOGINS, rule, {'extensions': {'trust': {'cosign': True}}})
        namespace_testing.create_root(self.registry.config_files[0])
        client = namespace_testing.Client(self.registry.urls[0])
        images = {repository: push(client, repository, 'v1') for repository in ('signed', 'plain')}
        for repository, image in images.items():
            pull(client, repository, image)
            push(client, repository, 'v1', size=1)
        await_removal(client, 'signed', images['signed'])
        await_collection(client, 'plain')
        self.assertTrue(exists(client, 'plain', images['plain']))

    def test_the_pull_survives_a_crash_and_a_restart(self):
        client, *_ = self.start()
        server, images = self.registry.server, []

        def journals_a_pull():
            """A commit may empty the journal before it is read, so each attempt pulls a new image."""
            images.append(push(client, 'app', f'v{len(images)}'))
            pull(client, 'app', images[-1])
            return cluster_testing.tool.wait_until(
                lambda: any(images[-1]['digest'] in file.read_text() for file in server.root.rglob('_pulled.*')), 5
            )

        for how in (signal.SIGKILL, signal.SIGTERM):
            hansa_testing.wait_for(journals_a_pull, SECONDS, 'the journal has the pull')
            client.close()
            server.stop(how)
            server.start()
        for number in range(len(images)):
            push(client, 'app', f'v{number}', size=1)
        # The pulls move from their batches to the pages of the repository.
        show = [hansa_testing.BINARY, 'metadata', 'show', 'stats/app', server.config_file]
        hansa_testing.wait_for(lambda: hansa_testing.run(*show, check=False).returncode == 0, SECONDS, 'a fold')
        await_collection(client, 'app')
        for image in images:
            pull_layers(client, 'app', image)

    def test_deletes_a_forced_prune_and_a_policy_remove_such_an_image(self):
        client, *_ = self.start(
            {'storage': {'retention': {'policies': [{'repositories': ['ci'], 'deleteUntagged': True}]}}}
        )
        index, *platforms = push_index(client, 'app', 'multi')
        pruned, built = push(client, 'app', 'latest'), push(client, 'ci', 'latest')
        for image in (index, *platforms, pruned):
            pull(client, 'app', image)
        pull(client, 'ci', built)
        for repository in ('app', 'ci'):
            push(client, repository, 'latest', size=1)
        client.expect(202, 'DELETE', f'/v2/app/manifests/{index["digest"]}')
        await_removal(client, 'app', *platforms)
        await_removal(client, 'ci', built)
        await_collection(client, 'app')
        self.assertIn(f'spared app@{pruned["digest"]}', self.hansa('space', 'prune', '--untagged'))
        self.assertTrue(exists(client, 'app', pruned))
        self.hansa('space', 'prune', '--untagged', '--force')
        self.assertFalse(exists(client, 'app', pruned))

    def test_the_status_warns_before_a_quota_fills_and_the_refusal_names_the_policy(self):
        self.start(LOGINS, {'storage': {'maxRepoBytes': MIB}})
        namespace_testing.create_root(self.registry.config_files[0])
        namespace_testing.create_namespace(self.registry.urls[0], 'team', quota={'maxBytes': MIB})
        client = namespace_testing.Client(self.registry.urls[0])
        for _ in range(3):
            self.assertNotIn('of a quota', self.hansa('cluster', 'status'))
            pull(client, 'team/app', push(client, 'team/app', 'latest', size=3 * LAYER))
        push(client, 'tools', 'v1', size=9 * LAYER)
        status = ''

        def warns():
            """A busy node omits the warnings about quotas."""
            nonlocal status
            status = self.hansa('cluster', 'status')
            return 'of a quota' in status

        hansa_testing.wait_for(warns, SECONDS, 'the status warns')
        self.assertIn('warning: 1 namespace uses at least 80% of a quota; see `hansa space`', status)
        self.assertIn('warning: 1 repository uses at least 80% of a quota; see `hansa space`', status)
        self.assertEqual(json.loads(self.hansa('cluster', 'status', '--json'))['health'], 'healthy')
        self.assertRegex(self.hansa('space'), 'namespace uses .*: team\n.*repository uses .*: tools\n')
        with self.assertRaisesRegex(AssertionError, '413 instead of 201') as refused:
            push(client, 'team/app', 'latest', size=3 * LAYER)
        self.assertIn(POLICY, str(refused.exception))


class SmallDisk(Case):
    def test_the_status_warns_before_the_disk_fills_and_the_refusal_names_the_policy(self):
        disk = small_disks.tmpfs(self, self.directory / 'disk', 64)
        server = self.server(root=disk / 'root', config=QUICK)
        client = cluster_testing.Node(f'http://127.0.0.1:{server.port}', SECONDS)
        warnings = []
        while True:
            status = json.loads(client.expect(200, 'GET', '/v2/_hansa/cluster').body)
            if status['health'] == 'healthy':
                warnings.append(' '.join(status['space'].get('warnings', [])))
            layer = os.urandom(2 * MIB)
            path = f'/v2/app/blobs/uploads/?digest={hansa_testing.sha256(layer)}'
            answer = client.expect((201, 507), 'POST', path, layer, hansa_testing.OCTETS)
            if answer.status == 507:
                break
            client.push_blob('app', b'{}')
            pull(client, 'app', put(client, 'app', 'latest', cluster_testing.manifest_of(b'{}', [layer])))
        self.assertEqual(warnings[0], '')
        self.assertRegex(' '.join(warnings), f'the disk of .* is nearly full.*{POLICY}')
        self.assertIn(POLICY, answer.body.decode())


class PairedSites(site_testing.Sites, hansa_testing.TestCase):
    def test_a_pull_at_the_standby_keeps_the_image_at_the_primary(self):
        east, west = self.paired(config=settings())
        running = push(east.client, 'app', 'latest')
        site_testing.settle(east)
        pull(west.client, 'app', running)
        push(east.client, 'app', 'latest', size=1)
        hansa_testing.wait_for(
            lambda: json.loads(east.hansa('space', '--json'))['pulledByDigest']['images'] == 1,
            SECONDS,
            'the primary knows of the pull',
        )
        await_collection(east.client, 'app')
        site_testing.settle(east)
        pull_layers(west.client, 'app', running)


class Files(hansa_testing.TestCase):
    def verify(self, storage, **more):
        file = self.directory / 'config.json'
        file.write_text(json.dumps({'storage': {'rootDirectory': str(self.directory / 'root'), **storage}, **more}))
        return hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False)

    def test_a_sub_path_must_state_what_protects_the_default_store(self):
        policies = [{'repositories': ['team/**'], 'keepTags': [{'patterns': ['v.*']}]}]
        cases = {
            'retention.dryRun': ({'retention': {'dryRun': True}}, {'retention': {'dryRun': False}}),
            'retention.delay': ({'retention': {'delay': '24h'}}, {'retention': {'delay': '1h'}}),
            'gcDelay': ({'gcDelay': '24h'}, {'gcDelay': '1h'}),
            'maxRepoBytes': ({'maxRepoBytes': MIB}, {'maxRepoBytes': 0}),
        }
        for key, (outer, own) in cases.items():
            with self.subTest(key):
                path = {'gc': True, 'retention': {'policies': policies}}
                refused = self.verify(outer | {'subPaths': {'/team': path}})
                self.assertEqual(refused.returncode, 1)
                self.assertIn(f'storage.subPaths./team.{key}: is not inherited from storage.{key}', refused.stderr)
                hansa_testing.merge(path, own)
                accepted = self.verify(outer | {'subPaths': {'/team': path}})
                self.assertEqual(accepted.returncode, 0, accepted.stderr)

    def test_a_sub_path_that_removes_nothing_earlier_is_accepted(self):
        for outer, path in (({'retention': {'dryRun': True}}, {'gc': False}), ({'gcDelay': '30m'}, {'gc': True})):
            self.assertEqual(self.verify(outer | {'subPaths': {'/team': path}}).returncode, 0)

    def test_notes_name_the_settings_for_the_removals_of_zot(self):
        keys = ('storage.retention.policies: ', 'extensions.history.keepContentFor: ')

        def notes(storage, **more):
            done = self.verify(storage, **more)
            self.assertEqual(done.returncode, 0, done.stderr)
            return [key in done.stdout for key in keys]

        self.assertEqual(notes({}, distSpecVersion='1.1.1'), [True, True])
        self.assertEqual(notes({'retention': {'policies': [{'repositories': ['ci/**']}]}}), [True, True])
        self.assertEqual(notes({}), [False, False])
        self.assertEqual(notes({'gc': False}), [False, False])
        everything = {'retention': {'policies': [{'repositories': ['**'], 'deleteUntagged': True}]}}
        self.assertEqual(notes(everything), [False, True])
        self.assertEqual(notes(everything, extensions={'history': {'keepContentFor': '0s'}}), [False, False])
