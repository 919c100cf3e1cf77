"""Tests what belongs to an image (ADR 105), with the recorded pushes of BuildKit, and old images without links."""

import contextlib
import io
import json
import tarfile

import hansa_testing
import mirror_testing
import namespace_testing
import policy_testing
import push_mirror_testing
import recorded_pushes
import trust_testing
import upstreams

RELEASE, REBUILD = recorded_pushes.load('buildkit-release'), recorded_pushes.load('buildkit-rebuild')
ATTESTATIONS = RELEASE.attestations + REBUILD.attestations
PLATFORM = RELEASE.descriptor(RELEASE.platforms[0])
REFERRERS_TAG = PLATFORM['digest'].replace(':', '-')
ATTESTATION = 'application/vnd.docker.attestation.manifest.v1+json'
WITHOUT_INDEX = slice(-1)
IMMUTABLE = [{'immutableTags': ['^v']}]
TRUST = {'extensions': {'trust': {'enable': True, 'cosign': True}}}
SHORT_GC = {'storage': {'gcDelay': '4s', 'gcInterval': '1s'}}


def present(registry, repository, digests, kind='manifests'):
    return [one for one in digests if registry.request('GET', f'/v2/{repository}/{kind}/{one}').status == 200]


def referrers(registry, repository):
    """Returns those of both platforms. Unlike a pull, this renews nothing."""
    lists = [json.loads(registry.request('GET', f'/v2/{repository}/referrers/{one}').body) for one in RELEASE.platforms]
    return {entry['digest'] for one in lists for entry in one.get('manifests', [])}


def push_both(registry, repository):
    RELEASE.replay(registry, repository, 'v1')
    REBUILD.replay(registry, repository, 'trial')


class WithTeam(hansa_testing.TestCase):
    def start(self, config=None, **fields):
        self.node = self.server(config={'http': {'auth': {'localUsers': True}}, **(config or {})})
        namespace_testing.create_root(self.node.config_file)
        self.url = push_mirror_testing.url_of(self.node)
        namespace_testing.create_namespace(self.url, 'web', **fields)
        self.client = self.enterContext(contextlib.closing(namespace_testing.Client(self.url)))
        return self.client

    def command(self, line, check=True):
        return hansa_testing.run(hansa_testing.BINARY, *line.split(), self.node.config_file, check=check)

    def hansa(self, line):
        return json.loads(self.command(line + ' --json').stdout)


class Attestations(WithTeam):
    def test_every_recording_is_accepted(self):
        server = self.server()
        for file in recorded_pushes.DIRECTORY.glob('*.json'):
            push = recorded_pushes.load(file.stem).replay(server, file.stem, 'latest')
            self.assertEqual(push_mirror_testing.value(server, file.stem, 'latest'), push.digest)

    def test_they_are_deleted_restored_and_purged_with_their_build(self):
        client = self.start(rules=IMMUTABLE)
        push_both(client, 'web/app')
        self.assertEqual(self.hansa('images delete web/app:trial --confirm')['manifests'], 3)
        self.assertEqual(referrers(client, 'web/app'), {*RELEASE.attestations})
        self.command('history restore web/app:trial')
        self.assertEqual(referrers(client, 'web/app'), {*ATTESTATIONS})
        self.command('images delete web/app:trial --confirm')
        purged = self.hansa(f'history purge web/app@{REBUILD.digest}')
        self.assertCountEqual(purged['parts'], REBUILD.attestations)
        self.assertFalse({one['digest'] for one in purged['images']} & {*ATTESTATIONS})

    def test_the_deletion_of_an_index_replaces_that_of_a_part_only_if_it_takes_the_part(self):
        push_both(self.start(), 'web/app')
        for digest, advice in (
            (REBUILD.attestations[0], f'{REBUILD.digest}; delete that instead'),
            (PLATFORM['digest'], 'is also used elsewhere; delete that index first, and then repeat'),
        ):
            self.assertIn(advice, self.command(f'images delete web/app@{digest}', check=False).stderr)

    def test_a_restore_brings_back_only_those_of_its_build(self):
        client = self.start()
        push_both(client, 'web/app')
        for tag in ('v1', 'trial'):
            self.command(f'images delete web/app:{tag} --confirm')
        self.command('history restore web/app:v1')
        self.assertEqual(referrers(client, 'web/app'), {*RELEASE.attestations})

    def test_an_immutable_tag_protects_only_those_of_its_build(self):
        client = self.start(rules=IMMUTABLE)
        push_both(client, 'web/app')
        push_mirror_testing.delete(client, 'web/app', REBUILD.digest)
        push_mirror_testing.delete(client, 'web/app', REBUILD.attestations[0])
        self.assertIn(client.request('DELETE', f'/v2/web/app/manifests/{RELEASE.attestations[0]}').status, (403, 405))

    def test_the_deletion_of_their_index_does_not_exempt_them_from_pull_rules(self):
        client = self.start(TRUST, rules=[{'requireSignature': True, 'readBack': '0s'}])
        REBUILD.replay(client, 'web/app', 'trial')
        push_mirror_testing.delete(client, 'web/app', REBUILD.digest)
        client.expect(403, 'GET', f'/v2/web/app/manifests/{REBUILD.attestations[0]}')

    def test_retention_takes_them_with_their_index_but_never_a_listed_signature_or_sbom(self):
        client = self.start(SHORT_GC, rules=IMMUTABLE, retention=[{'keepTags': [{'patterns': ['^v']}]}])
        RELEASE.replay(client, 'web/app', 'v1')
        attached = [
            push_mirror_testing.push(client, 'web/app', None, subject=PLATFORM, artifactType=kind)
            for kind in (push_mirror_testing.SBOM, 'application/vnd.cncf.notary.signature')
        ]
        trap = policy_testing.index_of(*attached)
        trap['manifests'] += [PLATFORM, RELEASE.descriptor(RELEASE.attestations[0])]
        push_mirror_testing.put(client, 'web/app', None, trap)
        self.assertEqual(
            self.hansa(f'images delete web/app@{push_mirror_testing.digest(trap)} --confirm')['manifests'], 1
        )
        self.assertEqual(self.hansa(f'history purge web/app@{push_mirror_testing.digest(trap)}')['parts'], [])
        for one in attached:
            client.expect(403, 'DELETE', f'/v2/web/app/manifests/{push_mirror_testing.digest(one)}')
        push_mirror_testing.put(client, 'web/app', None, trap)
        REBUILD.replay(client, 'web/app', 'trial')
        hansa_testing.wait_for(lambda: not referrers(client, 'web/app') & {*REBUILD.attestations}, 40, 'the collection')
        self.assertEqual(
            referrers(client, 'web/app'), {*RELEASE.attestations, *map(push_mirror_testing.digest, attached)}
        )

    def test_a_promotion_takes_only_those_that_its_index_lists(self):
        client = self.start()
        RELEASE.replay(client, 'web/app', 'v1')
        for target, steps in (('prod/during', WITHOUT_INDEX), ('prod/after', slice(None))):
            REBUILD.replay(client, 'web/app', 'trial', steps)
            self.command(f'images promote web/app:v1 {target}')
            self.assertEqual(referrers(client, target), {*RELEASE.attestations})

    def test_a_promotion_drops_those_of_other_builds_from_an_index_of_referrers(self):
        client = self.start()
        push_both(client, 'web/app')
        sbom = push_mirror_testing.push(
            client, 'web/app', None, subject=PLATFORM, artifactType=push_mirror_testing.SBOM
        )
        entries = [policy_testing.describe(sbom), *(one.descriptor(one.attestations[0]) for one in (RELEASE, REBUILD))]
        push_mirror_testing.put(client, 'web/app', REFERRERS_TAG, policy_testing.index_of() | {'manifests': entries})
        self.command('images promote web/app:v1 prod/app')
        self.assertEqual(referrers(client, 'prod/app'), {*RELEASE.attestations, push_mirror_testing.digest(sbom)})
        self.assertEqual(
            namespace_testing.ok(self.url, 'GET', f'/v2/prod/app/manifests/{REFERRERS_TAG}')['manifests'], entries[:2]
        )

    def test_one_that_no_index_has_listed_is_deleted_but_not_promoted_with_its_subject(self):
        client = self.start()
        RELEASE.replay(client, 'web/app', 'v1', WITHOUT_INDEX)
        self.assertEqual(self.hansa(f'images promote web/app@{PLATFORM["digest"]} prod/app')['attachments'], 0)
        self.assertEqual(self.hansa(f'images delete web/app@{PLATFORM["digest"]} --confirm')['manifests'], 2)

    def test_those_of_an_aborted_build_can_be_removed_despite_an_immutable_tag(self):
        client = self.start(rules=IMMUTABLE)
        RELEASE.replay(client, 'web/app', 'v1')
        REBUILD.replay(client, 'web/app', 'trial', WITHOUT_INDEX)
        push_mirror_testing.delete(client, 'web/app', REBUILD.attestations[0])
        self.command(f'images delete web/app@{REBUILD.attestations[1]} --confirm')
        self.command(f'history purge web/app@{REBUILD.attestations[1]}')
        self.assertEqual(referrers(client, 'web/app'), {*RELEASE.attestations})
        self.assertCountEqual(present(client, 'web/app', RELEASE.manifests), RELEASE.manifests)

    def test_an_index_takes_any_number_of_them_with_any_number_of_tags(self):
        client = self.start()
        RELEASE.replay(client, 'web/app', 'v1')
        for count, tags in ((130, 1), (20, 90)):
            index = policy_testing.index_of(
                *(
                    push_mirror_testing.push(client, 'web/app', None, subject=PLATFORM, artifactType=ATTESTATION)
                    for _ in range(count)
                )
            )
            index['manifests'].append(PLATFORM)
            push_mirror_testing.put(
                client,
                'web/app',
                push_mirror_testing.digest(index) + '?' + '&'.join(f'tag=t{one}' for one in range(tags)),
                index,
            )
            self.command(f'images delete web/app@{push_mirror_testing.digest(index)} --confirm')
            self.assertEqual(referrers(client, 'web/app'), {*RELEASE.attestations})

    def test_search_shows_those_of_each_build(self):
        server = self.server(config={'extensions': {'search': {'enable': True}}})
        push_both(server, 'app')
        for tag, push in (('trial', REBUILD), ('v1', RELEASE)):
            query = json.dumps({'query': f'{{Image(image: "app:{tag}") {{Manifests {{Referrers {{Digest}}}}}}}}'})
            found = json.loads(
                server.request('POST', '/v2/_zot/ext/search', query, {'Content-Type': 'application/json'}).body
            )
            self.assertCountEqual(
                [one['Digest'] for child in found['data']['Image']['Manifests'] for one in child['Referrers']],
                push.attestations,
            )

    def test_a_push_mirror_sends_only_those_of_the_selected_tags(self):
        target = self.server('target')
        source = self.server(
            config=push_mirror_testing.config(
                push_mirror_testing.rule(
                    push_mirror_testing.url_of(target), content=[{'prefix': '**', 'tags': {'regex': '^v'}}]
                )
            )
        )
        RELEASE.replay(source, 'app', 'v1')
        for tag, steps in (('v2', WITHOUT_INDEX), ('v3', slice(None))):
            REBUILD.replay(source, 'app', 'trial', steps)
            RELEASE.replay(source, 'app', tag)
            hansa_testing.wait_for(lambda: push_mirror_testing.value(target, 'app', tag), 60, 'the tag')
            self.assertEqual(push_mirror_testing.settle(source.config_file), {})
            self.assertEqual(referrers(target, 'app'), {*RELEASE.attestations})

    def test_a_push_mirror_adds_none_to_the_referrers_tag_of_a_target(self):
        target = self.enterContext(upstreams.DockerRegistry(self.directory / 'target'))
        source = self.server(
            config=push_mirror_testing.config(
                push_mirror_testing.rule(
                    push_mirror_testing.url_of(target), content=[{'prefix': '**', 'tags': {'regex': '^v'}}]
                )
            )
        )
        RELEASE.replay(source, 'app', 'v1')
        hansa_testing.wait_for(lambda: push_mirror_testing.value(target, 'app', 'v1'), 60, 'the tag')
        self.assertEqual(
            [push_mirror_testing.value(target, 'app', one) for one in (REFERRERS_TAG, *RELEASE.attestations)],
            [None, *RELEASE.attestations],
        )

    def test_sync_copies_only_those_of_the_selected_tags(self):
        upstream = self.server('upstream')
        push_both(upstream, 'app')
        self.node = self.server(
            config=mirror_testing.sync_config(
                {
                    'urls': [push_mirror_testing.url_of(upstream)],
                    'pollInterval': '1h',
                    'content': [{'prefix': 'app', 'tags': {'regex': '^v'}}],
                }
            )
        )
        self.command('sync run')
        self.assertEqual(referrers(self.node, 'app'), {*RELEASE.attestations})

    def test_an_export_omits_those_that_have_lost_their_index(self):
        self.node = self.server()
        push_both(self.node, 'app')
        push_mirror_testing.delete(self.node, 'app', REBUILD.digest)
        self.command(f'export {self.directory}/layouts')
        index = json.loads((self.directory / 'layouts/app/index.json').read_text())
        self.assertCountEqual([one['digest'] for one in index['manifests']], RELEASE.manifests)

    def test_a_purge_names_no_image_that_shares_only_an_empty_blob(self):
        client = self.start()
        empty = [
            b'',
            bytes(1024),
            bytes.fromhex('1f8b08000000000000ff621805a360148c5800080000ffff2eafb5ef00040000'),
            bytes.fromhex('1f8b080000096e8800ff621805a360148c5800080000ffff2eafb5ef00040000'),
        ]
        leaked, *_ = (
            push_mirror_testing.put(client, name, '1', policy_testing.stage(client, name, *empty, layer))
            for name, layer in (('web/app', b'secret'), ('web/copy', b'secret'), ('web/model', b'weights'))
        )
        push_mirror_testing.delete(client, 'web/app', push_mirror_testing.digest(leaked))
        self.assertEqual(
            [
                one['repository']
                for one in self.hansa(f'history purge web/app@{push_mirror_testing.digest(leaked)}')['images']
            ],
            ['web/copy'],
        )


class RefusedAttachments(WithTeam):
    def expect_skipped(self, attachments):
        refusal = self.command('images promote web/app:1 prod/app', check=False).stderr
        self.assertRegex(
            refusal,
            f'attachment {push_mirror_testing.digest(attachments[0])} of type '
            'application/x-reports(?s:.*)--skip-refused',
        )
        self.assertIsNone(push_mirror_testing.value(self.client, 'prod/app', '1'))
        promoted = self.hansa('images promote web/app:1 prod/app --skip-refused')
        digests = list(map(push_mirror_testing.digest, attachments))
        self.assertCountEqual([one['digest'] for one in promoted['skipped']], digests)
        self.assertEqual(
            (push_mirror_testing.value(self.client, 'prod/app', '1'), present(self.client, 'prod/app', digests)),
            (promoted['digest'], []),
        )
        return promoted

    def test_one_that_the_source_refuses_is_named_and_can_be_skipped(self):
        client = self.start(TRUST, rules=[{'requireSignature': True}])
        image, archive = push_mirror_testing.push(client, 'web/app', '1'), io.BytesIO()
        key = trust_testing.new_key()
        client.expect(200, 'POST', '/v2/_zot/ext/cosign', trust_testing.public_pem(key))
        trust_testing.attach(
            client, 'web/app', policy_testing.describe(image), trust_testing.bundle(key, policy_testing.describe(image))
        )
        with tarfile.open(fileobj=archive, mode='w:gz') as reports:
            reports.addfile(tarfile.TarInfo('reports/unit.xml'))
        refused = [
            push_mirror_testing.push(
                client,
                'web/app',
                None,
                archive.getvalue(),
                subject=policy_testing.describe(image),
                artifactType='application/x-reports',
            ),
            push_mirror_testing.push(
                client, 'web/app', push_mirror_testing.signature_tag(image, '.att'), archive.getvalue()
            ),
        ]
        self.assertEqual(self.expect_skipped(refused)['attachments'], 1)

    def test_one_that_the_target_refuses_is_skipped_with_its_referrers(self):
        client, owner = self.start(), {'annotations': {'owner': 'web'}}
        image = push_mirror_testing.push(client, 'web/app', '1', **owner)
        reports = push_mirror_testing.push(
            client, 'web/app', None, subject=policy_testing.describe(image), artifactType='application/x-reports'
        )
        note = push_mirror_testing.push(client, 'web/app', None, subject=policy_testing.describe(reports), **owner)
        policy_testing.reload(self.node, {'extensions': {'lint': {'mandatoryAnnotations': ['owner']}}})
        self.assertEqual(self.expect_skipped([reports, note])['attachments'], 0)


class OldImages(WithTeam):
    def test_they_are_copied_and_deleted_like_new_ones(self):
        # The long delay keeps the tombstones, so that only a deletion can make a layer absent.
        client = self.start({'storage': SHORT_GC['storage'] | {'retention': {'delay': '1h'}}})
        for name in ('closed', 'purged'):
            namespace_testing.create_namespace(self.url, name)
        names = (
            'app',
            'emptied',
            'web/app',
            'web/leak',
            'web/source',
            'closed/app',
            'closed/emptied',
            'purged/emptied',
        )
        images = {name: push_mirror_testing.push(client, name, 'old') for name in names}
        blobs = {name: [one['digest'] for one in (image['config'], *image['layers'])] for name, image in images.items()}
        for link in (f'link/{name}@{blob}' for name in names for blob in blobs[name]):
            hansa_testing.wait_for(
                lambda: self.command(f'metadata show {link}', check=False).returncode, 60, f'the removal of {link}'
            )

        self.command(f'export {self.directory}/layouts')
        self.assertEqual(len(list(self.directory.glob('layouts/**/blobs/sha256/*'))), 3 * len(names))
        client.expect(201, 'POST', f'/v2/web/mounted/blobs/uploads/?mount={blobs["web/source"][0]}')
        self.command('images promote web/source:old web/target')
        self.assertEqual(present(client, 'web/target', blobs['web/source'], 'blobs'), blobs['web/source'])

        blobs['web/app'].append(push_mirror_testing.push(client, 'web/app', 'new')['layers'][0]['digest'])
        for name in ('emptied', 'web/leak', 'closed/emptied', 'purged/emptied'):
            push_mirror_testing.delete(client, name, push_mirror_testing.digest(images[name]))
        for line in (
            'repositories delete app --confirm',
            'repositories delete web/app --confirm',
            'repositories delete emptied --confirm',
            f'history purge web/leak@{push_mirror_testing.digest(images["web/leak"])}',
            'namespaces delete closed --with-repositories --confirm',
            'namespaces delete purged --purge',
        ):
            self.command(line)
        self.assertEqual([name for name in names if present(client, name, blobs[name], 'blobs')], ['web/source'])
        self.assertEqual(policy_testing.put(client, 'app', 'again', images['app']).status, 400)
        self.command('history restore web/app:old')
        self.assertEqual(present(client, 'web/app', blobs['web/app'], 'blobs'), blobs['web/app'][:2])
