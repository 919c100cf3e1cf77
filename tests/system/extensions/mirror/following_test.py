"""A tag that came from an upstream follows it or is named by the status, and a purged image stays away."""

import json
import os
import time

import hansa_testing
import mirror_testing
import policy_testing
import push_mirror_testing
import store_proxy
from kind_testing import PublicUpstream, advised, hansa, polling, pull, push, stored
from mirror_testing import SECONDS, host_of, sync_config
from push_mirror_testing import digest, url_of, value


def status_of(registry):
    done = hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', registry.config_file, check=False)
    return done.stdout


class Following(PublicUpstream):
    def assert_named(self, registry, pattern):
        status = status_of(registry)
        self.assertRegex(status, '^degraded')
        self.assertRegex(status, pattern)
        return status

    def assert_healthy(self, registry):
        self.assertRegex(status_of(registry), '^healthy')

    def cached(self, registry, name, tag='v1'):
        image = pull(registry, name, tag)
        hansa_testing.wait_for(lambda: stored(registry, name, tag) == image, SECONDS, 'the image is stored')
        return image


class Takeovers(Following):
    def take_over(self, tags, config=None, **settings):
        """zot has polled these tags of team/app. Returns the registry, which is not started, and their digests."""
        digests = {tag: push(self.public, 'team/app', tag) for tag in tags}
        zot = self.directory / 'zot'
        (zot / 'team').mkdir(parents=True)
        for tag in tags:
            source = f'docker://{self.public.name}/team/app:{tag}'
            options = ('--insecure-policy', '--src-tls-verify=false', '--preserve-digests')
            hansa_testing.run('skopeo', 'copy', *options, source, f'oci:{zot}/team/app:{tag}')
        config = config or {}
        hansa_testing.merge(config, sync_config(polling(self.public, 'team/**', **settings)))
        registry = hansa_testing.Server(self.directory / 'node', root=zot, config=config)
        self.addCleanup(registry.stop)
        return registry, digests

    def test_a_tag_that_zot_has_polled_keeps_following(self):
        registry, _ = self.take_over(['latest', 'edge'], onDemand=True)
        registry.start()
        hansa(registry, 'sync', 'run')
        self.assertEqual(push(self.public, 'team/app', 'edge'), pull(registry, 'team/app', 'edge'))
        moved = push(self.public, 'team/app', 'latest')
        hansa(registry, 'sync', 'run')
        self.assertEqual(stored(registry, 'team/app', 'latest'), moved)
        self.assert_healthy(registry)

    def test_a_tag_with_another_image_is_a_conflict_until_the_operator_decides(self):
        registry, old = self.take_over(['latest', 'patched', 'own'], followDeletions=True)
        new = {tag: push(self.public, 'team/app', tag) for tag in ('latest', 'patched')}
        push_mirror_testing.delete(self.public, 'team/app', 'own')
        registry.start()
        hansa(registry, 'sync', 'run')
        self.assert_named(registry, r'team/app has tags that are not updated \(latest, patched\): they were imported')
        self.assertIn('2 tags would change', hansa(registry, 'sync', 'resolve', 'team/**', 'upstream'))
        hansa(registry, 'sync', 'resolve', 'team/**:lat*', 'upstream', '--confirm')
        status = self.assert_named(registry, r'\(patched\)')
        hansa(registry, *advised(status[status.index('to keep') :], 'sync resolve'), '--confirm')
        hansa(registry, 'sync', 'run')
        self.assertEqual({tag: stored(registry, 'team/app', tag) for tag in old}, old | {'latest': new['latest']})
        self.assert_healthy(registry)

    def test_pushed_and_immutable_tags_are_not_adopted(self):
        immutable = policy_testing.rules({'repositories': ['**'], 'immutableTags': ['^v']})
        registry, old = self.take_over(['v1', 'pushed'], immutable)
        registry.start()
        manifest = registry.request('GET', '/v2/team/app/manifests/pushed').body
        headers = {'Content-Type': hansa_testing.OCI_MANIFEST}
        self.assertEqual(registry.request('PUT', '/v2/team/app/manifests/pushed', manifest, headers).status, 201)
        for _ in range(2):
            hansa(registry, 'sync', 'run')
            for tag in old:
                push(self.public, 'team/app', tag)
        self.assertEqual({tag: stored(registry, 'team/app', tag) for tag in old}, old)
        self.assert_healthy(registry)

    def test_a_tag_from_an_import_of_the_upstream_follows_it(self):
        push(self.public, 'team/app')
        registry = self.server()
        hansa(registry, 'import', url_of(self.public))
        policy_testing.reload(registry, sync_config(polling(self.public, 'team/**')))
        hansa(registry, 'sync', 'run')
        moved = push(self.public, 'team/app')
        hansa(registry, 'sync', 'run')
        self.assertEqual(stored(registry, 'team/app'), moved)


class ChangedRules(Following):
    def test_another_first_address_changes_nothing(self):
        push(self.public, 'app')
        registry = self.registry(self.on_demand())
        self.cached(registry, 'app')
        policy_testing.reload(registry, sync_config(self.on_demand(urls=[url_of(self.public), self.link.url])))
        self.assert_healthy(registry)
        (upstream,) = json.loads(hansa(registry, 'sync', 'status', '--json'))['upstreams']
        self.assertGreater(upstream['usage']['bytes'], 0)
        self.assertEqual(upstream['usage']['keptBytes'], 0)
        self.assertEqual(push(self.public, 'app'), pull(registry, 'app'))

    def test_a_cache_whose_rule_begins_to_poll_is_named_with_a_remedy_that_works(self):
        push(self.public, 'team/app')
        rule = polling(self.public, 'team/**', onDemand=True)
        registry = self.registry(rule | {'pollInterval': '0s'})
        self.cached(registry, 'team/app')
        policy_testing.reload(registry, sync_config(rule))
        new = {tag: push(self.public, 'team/app', tag) for tag in ('v1', 'v2')}
        self.assertIn(b'hansa sync explain team/app', registry.request('GET', '/v2/team/app/manifests/v2').body)
        status = self.assert_named(registry, 'team/app has tags .* the repository is a cache')
        self.assertIn('polling rule then updates', hansa(registry, *advised(status, 'sync set-kind'), '--confirm'))
        self.assertEqual({tag: pull(registry, 'team/app', tag) for tag in new}, new)
        self.assert_healthy(registry)

    def test_a_replaced_upstream_a_narrower_filter_and_a_removed_rule_are_named(self):
        for tag in ('v1', 'edge'):
            push(self.public, 'app', tag)
        registry = self.registry(polling(self.public, 'app', urls=[self.link.url]))
        hansa(registry, 'sync', 'run')
        policy_testing.reload(registry, sync_config(polling(self.public, 'app')))
        status = self.assert_named(registry, rf'\(edge, v1\): they came from {host_of(self.link.url)}')
        hansa(registry, *advised(status, 'sync resolve'), '--confirm')
        moved = push(self.public, 'app')
        hansa(registry, 'sync', 'run')
        self.assertEqual(stored(registry, 'app'), moved)

        narrower = polling(self.public, 'app', content=[{'prefix': 'app', 'tags': {'regex': '^v'}}])
        policy_testing.reload(registry, sync_config(narrower))
        self.assert_named(registry, r'\(edge\).* does not select them')
        self.assertIn('no rule would update it', hansa(registry, 'sync', 'resolve', 'app', 'upstream', code=1))

        policy_testing.reload(registry, sync_config())
        self.assert_named(registry, r'\(edge, v1\).* no rule for that upstream')
        hansa(registry, 'sync', 'resolve', '**', 'keep', '--confirm')
        self.assert_healthy(registry)
        policy_testing.reload(registry, sync_config(narrower))
        moved = push(self.public, 'app')
        hansa(registry, 'sync', 'run')
        self.assertEqual(stored(registry, 'app'), moved)

    def test_keeping_a_cache_as_hosted_needs_no_second_decision(self):
        push(self.public, 'app')
        registry = self.registry(self.on_demand())
        self.cached(registry, 'app')
        hansa(registry, 'sync', 'set-kind', 'app', 'hosted', '--confirm')
        self.assert_healthy(registry)

    def test_the_advice_for_a_filtered_tag_is_on_demand(self):
        edge = push(self.public, 'library/alpine', 'edge')
        content = [{'prefix': 'library/alpine', 'tags': {'regex': '^3'}}]
        rule = polling(self.public, '', content=content, urls=[self.link.url])
        registry = self.registry(rule, self.on_demand())
        self.assertIn(b'hansa sync explain', registry.request('GET', '/v2/library/alpine/manifests/edge').body)
        for words in (('sync', 'status'), ('sync', 'explain', 'library/alpine'), ('verify',)):
            said = hansa(registry, *words)
            self.assertRegex(said, 'needs? onDemand|add "onDemand"')
            self.assertNotRegex(said, 'rule first')
        policy_testing.reload(registry, sync_config(rule | {'onDemand': True}, self.on_demand()))
        self.assertEqual(pull(registry, 'library/alpine', 'edge'), edge)


class Purges(Following):
    def registry(self, rule):
        config = sync_config(rule)
        config['extensions']['history'] = {'keepContentFor': '1h'}
        return self.server(config=config)

    def purge(self, registry, image, purged):
        hansa(registry, 'images', 'delete', f'team/app@{image}', '--confirm')
        return hansa(registry, 'history', 'purge', f'team/app@{purged}')

    def test_only_a_push_brings_back_a_purged_index(self):
        platforms = [push_mirror_testing.push(self.public, 'team/app', None) for _ in range(2)]
        index = push_mirror_testing.put(self.public, 'team/app', 'v1', policy_testing.index_of(*platforms))
        registry = self.registry(polling(self.public, 'team/**', onDemand=True, urls=[self.link.url]))
        hansa(registry, 'sync', 'run')
        said = self.purge(registry, digest(index), digest(index))
        self.assertIn(f'the upstream {host_of(self.link.url)}/team/app', said)
        requests = self.link.record(lambda: self.assertIn('was purged', hansa(registry, 'sync', 'run')))
        self.assertEqual([request.path for request in requests if digest(platforms[0]) in request.path], [])
        for reference in ('v1', digest(index)):
            answer = registry.request('GET', f'/v2/team/app/manifests/{reference}')
            self.assertEqual((answer.status, b'was purged' in answer.body), (404, True))
        hansa_testing.run(
            hansa_testing.CLIENTS / 'crane', 'copy', f'{self.public.name}/team/app:v1', f'{registry.name}/team/app:v1'
        )
        self.assertEqual(pull(registry, 'team/app'), digest(index))

    def test_no_image_with_a_purged_layer_arrives(self):
        secret = os.urandom(100)
        image, layer = push(self.public, 'team/app', 'v1', secret), hansa_testing.sha256(secret)
        registry = self.registry(polling(self.public, 'team/**', onDemand=True))
        hansa(registry, 'sync', 'run')
        self.purge(registry, image, layer)
        self.assertEqual(registry.request('DELETE', f'/v2/team/app/blobs/{layer}').status, 202)
        push(self.public, 'team/app', 'v2', secret)
        clean = push(self.public, 'team/app', 'v3')
        hansa(registry, 'sync', 'run')
        self.assertEqual([value(registry, 'team/app', tag) for tag in ('v1', 'v2', 'v3')], [None, None, clean])
        self.assertEqual(registry.request('GET', f'/v2/team/app/blobs/{layer}').status, 404)

    def test_a_layer_that_is_purged_after_its_image_stays_away(self):
        secret = os.urandom(100)
        image, layer = push(self.public, 'team/app', 'v1', secret), hansa_testing.sha256(secret)
        registry = self.registry(polling(self.public, 'team/**', onDemand=True))
        hansa(registry, 'sync', 'run')
        self.purge(registry, image, image)
        self.assertIn('no upstream brings that digest back', hansa(registry, 'history', 'purge', f'team/app@{layer}'))
        self.assertEqual(registry.request('DELETE', f'/v2/team/app/blobs/{layer}').status, 202)
        self.assertEqual(registry.request('GET', f'/v2/team/app/blobs/{layer}').status, 404)


class ReadOnly(Following):
    def test_a_missing_image_is_served_and_nothing_changes(self):
        old = push(self.public, 'app')
        registry = self.registry(polling(self.public, 'app', onDemand=True))
        hansa(registry, 'sync', 'run')
        hansa(registry, 'read-only', 'on', '--reason', 'moving')
        push(self.public, 'app')
        platforms = [push_mirror_testing.push(self.public, 'app', None) for _ in range(2)]
        index = digest(push_mirror_testing.put(self.public, 'app', 'v2', policy_testing.index_of(*platforms)))
        self.assertEqual([pull(registry, 'app', name) for name in ('v1', 'v2', index)], [old, index, index])
        self.assertEqual(value(registry, 'app', index), index)
        self.assertEqual([stored(registry, 'app', name) for name in ('v2', index, digest(platforms[0]))], [None] * 3)
        self.assertIn('is not polled while the mode of this site is read-only', hansa(registry, 'sync', 'status'))
        hansa(registry, 'read-only', 'off')
        self.assertEqual(self.cached(registry, 'app', 'v2'), index)

    def test_an_image_that_must_be_stored_first_gets_the_reason(self):
        registry = self.registry(polling(self.public, 'app', onDemand=True, onlySigned=True))
        push(self.public, 'app', 'unsigned')
        hansa(registry, 'sync', 'run')
        hansa(registry, 'read-only', 'on', '--reason', 'moving')
        image = push_mirror_testing.push(self.public, 'app', 'v1')
        push(self.public, 'app', push_mirror_testing.signature_tag(image))
        answer = registry.request('GET', '/v2/app/manifests/v1')
        self.assertEqual((answer.status, b'read-only: moving' in answer.body), (503, True))


class Versions(Following):
    def test_charts_with_build_metadata_are_versions(self):
        tags = ('1.2.0', '1.9.0_up1.9', '1.10.0_up1.10', '20270105_1200')
        for tag in tags:
            push(self.public, 'chart', tag)
        registry = self.registry(polling(self.public, '', content=[{'prefix': 'chart', 'tags': {'newest': 2}}]))
        hansa(registry, 'sync', 'run')
        self.assertEqual([tag for tag in tags if stored(registry, 'chart', tag)], ['1.9.0_up1.9', '1.10.0_up1.10'])


class MetadataOutage(mirror_testing.SharedMirror):
    kind = 'disks'

    def test_a_download_outlasts_a_frozen_etcd(self):
        self.mirror.configure(self.entry())
        layer = os.urandom(300_000)
        push(self.upstream, self.repository, 'v1', layer)
        is_layer, half = mirror_testing.is_download(hansa_testing.sha256(layer)), mirror_testing.HalfWay()
        cluster = self.mirror.cluster
        with self.proxy.failing(store_proxy.only(is_layer, half)):
            mirror_testing.content(self.one.url, self.manifest_path('v1'))
            self.assertTrue(half.reached.wait(SECONDS))
            with cluster.paused(*(node.etcd_pid for node in cluster.nodes)):
                half.release.set()
                time.sleep(8)  # The length of the outage, in which the commit of the link gives up.
            cluster.settled()
            # Just after an outage, a member may not count the blob's owner as alive, and download for its own client.
            self.wait_complete('v1')
            mirror_testing.pull(self.one.url, self.repository, 'v1')
        self.assertEqual(self.downloads(hansa_testing.sha256(layer)), 1)
