"""Imports are hosted and never go into a cache. The takeover of zot's storage asks which repositories are caches."""

import contextlib
import json
import os
import shutil
from unittest import mock

import bucket_testing
import hansa_testing
import namespace_testing
import policy_testing
import site_testing
import upstreams
from kind_testing import PublicUpstream, advised, hansa, is_cache, polling, pull, push, stored
from mirror_testing import SECONDS, sync_config
from push_mirror_testing import value


def zot_caches(patterns):
    return mock.patch.dict(os.environ, HANSA_ZOT_CACHES=patterns)


class Imports(PublicUpstream):
    def docker_registry(self):
        """Returns the storage of a docker-registry with acme/app:v1, and that image's digest."""
        with contextlib.ExitStack() as stack:
            old = upstreams.start(stack, self.directory / 'old', 'distribution')
            return old.root, push(old, 'acme/app')

    def archive(self, *names):
        """Returns an archive with the tag v1 in each repository, and the digests."""
        digests = [hansa_testing.make_layout(self.directory / 'bundle' / name, seed=name) for name in names]
        return shutil.make_archive(self.directory / 'bundle', 'tar', self.directory / 'bundle'), digests

    def test_an_upstream_that_is_added_later_leaves_an_immutable_tag_in_a_namespace_alone(self):
        source, ours = self.docker_registry()
        push(self.public, 'acme/app')
        immutable = policy_testing.rules({'repositories': ['**'], 'immutableTags': ['^v']})
        site = site_testing.start_site(self, 'registry', immutable)
        namespace_testing.create_root(site.config_file)
        namespace_testing.create_namespace(site.url, 'acme')
        site.server.stop()
        hansa(site, 'import', source)
        hansa_testing.merge(site.server.config, sync_config(self.on_demand()))
        site.server.start()
        self.assertEqual(site.value('v1', 'acme/app'), ours)
        self.assert_never_asked('acme/app')

    def test_an_import_into_a_running_registry_wins_over_the_upstreams_tag(self):
        source, ours = self.docker_registry()
        push(self.public, 'acme/app')
        registry = self.registry(self.on_demand())
        hansa(registry, 'import', source)
        self.assertEqual(pull(registry, 'acme/app'), ours)
        self.assert_never_asked('acme/app')

    def test_an_import_into_a_stopped_registry_wins_over_a_polling_rule(self):
        archive, (ours,) = self.archive('vendor/api')
        registry = self.registry(polling(self.public, 'vendor/**', onDemand=True))
        registry.stop()
        push(self.public, 'vendor/api')
        hansa(registry, 'import', archive)
        registry.start()
        hansa(registry, 'sync', 'run')
        self.assertEqual(pull(registry, 'vendor/api'), ours)

    def check_refusal_and_remedy(self, registry, cache, stopped):
        archive, (_, ours) = self.archive('acme/first', cache)

        def run_import(code):
            if stopped:
                registry.stop()
            output = hansa(registry, 'import', archive, code=code)
            if stopped:
                registry.start()
            return output

        refusal = run_import(code=1)
        self.assertIn('0 manifests, 0 tags, 0 blobs imported; 1 problem', refusal)
        self.assertIsNone(stored(registry, 'acme/first'))
        hansa(registry, *advised(refusal, 'sync set-kind'), '--confirm')
        run_import(code=0)
        self.assertEqual(pull(registry, cache), ours)
        self.assertIsNone(value(registry, cache, 'v2'))

    def filled_cache(self):
        for tag in ('v1', 'v2'):
            push(self.public, 'vendor/api', tag)
        registry = self.registry(self.on_demand())
        pull(registry, 'vendor/api', 'v2')
        return registry

    def test_a_stopped_registry_refuses_an_import_into_a_filled_cache(self):
        self.check_refusal_and_remedy(self.filled_cache(), 'vendor/api', stopped=True)

    def test_a_running_registry_refuses_an_import_into_a_filled_cache(self):
        self.check_refusal_and_remedy(self.filled_cache(), 'vendor/api', stopped=False)

    def test_a_stopped_registry_refuses_an_import_below_a_destination(self):
        self.check_refusal_and_remedy(self.registry(self.on_demand('/hub')), 'hub/api', stopped=True)

    def test_a_running_registry_refuses_an_import_below_a_destination(self):
        self.check_refusal_and_remedy(self.registry(self.on_demand('/hub')), 'hub/api', stopped=False)

    def test_a_restore_keeps_both_kinds_and_an_emptied_hosted_name(self):
        registry = self.filled_cache()
        hansa_testing.wait_for(lambda: stored(registry, 'vendor/api', 'v2'), SECONDS, 'the image is cached')
        ours = push(registry, 'acme/app')
        hansa(registry, 'images', 'delete', f'acme/empty@{push(registry, "acme/empty")}', '--confirm')
        hansa(registry, 'backup', self.directory / 'backup')
        registry.stop()
        shutil.rmtree(registry.root)
        hansa(registry, 'restore', self.directory / 'backup')
        registry.start()
        self.assertTrue(is_cache(registry, 'vendor/api'))
        self.assertEqual([value(registry, name, 'v1') for name in ('acme/app', 'acme/empty')], [ours, None])
        self.assert_never_asked('acme')


class Takeover:
    """zot has acme/app and library/alpine, and the upstream has other images under both names."""

    names = ('acme/app', 'library/alpine')

    def setUp(self):
        super().setUp()
        self.zot = self.directory / 'zot'
        self.old = [hansa_testing.make_layout(self.zot / name, seed=name, layers=1) for name in self.names]
        self.new = [push(self.public, name) for name in self.names]
        self.node = self.make_node(sync_config(self.on_demand()))
        self.addCleanup(self.node.stop)

    def test_the_start_stops_until_the_operator_names_the_caches(self):
        with self.assertRaisesRegex(AssertionError, 'acme/app, library/alpine.*HANSA_ZOT_CACHES'):
            self.node.start()
        self.assertNotIn('imported a repository', self.node.log())
        with zot_caches('library/**, bitnami/*'):
            self.node.start()
        self.assertEqual([stored(self.node, name) for name in self.names], self.old)
        self.assertEqual([is_cache(self.node, name) for name in self.names], [False, True])
        self.node.stop()
        self.node.start()  # The answer is needed only once.
        self.assertEqual([pull(self.node, name) for name in self.names], [self.old[0], self.new[1]])
        self.assert_never_asked('acme/app')


class TakeoverOfABucket(Takeover, PublicUpstream):
    def make_node(self, config):
        store = self.store = bucket_testing.Store()
        for file in self.zot.rglob('*'):
            if file.is_file():
                store.put(f'{store.prefix}{file.relative_to(self.zot)}', file.read_bytes())
        hansa_testing.merge(config, store.config())
        return hansa_testing.Server(self.directory / 'node', config=config)

    def test_another_adoption_leaves_a_purged_image_out(self):
        self.node.config['extensions']['history'] = {'keepContentFor': '1h'}
        with zot_caches('none'):
            self.node.start()
        image = f'acme/app@{self.old[0]}'
        hansa(self.node, 'images', 'delete', image, '--confirm')
        hansa(self.node, 'history', 'purge', image)
        index = (self.zot / 'acme/app/index.json').read_bytes()
        self.store.put(f'{self.store.prefix}acme/app/index.json', index.replace(b'"v1"', b'"v2"'))
        done = hansa_testing.run(hansa_testing.BINARY, 'import', self.node.config_file, check=False)
        self.assertIsNone(stored(self.node, 'acme/app', self.old[0]))
        self.assertIn('was purged', done.stdout + done.stderr + self.node.log())


class TakeoverOfADisk(Takeover, PublicUpstream):
    def make_node(self, config):
        return hansa_testing.Server(self.directory / 'node', root=self.zot, config=config)

    def test_none_makes_all_repositories_hosted(self):
        with zot_caches('none'):
            self.node.start()
        self.assertEqual([pull(self.node, name) for name in self.names], self.old)

    def test_a_pattern_that_can_match_nothing_is_refused(self):
        with zot_caches('Library/**'), self.assertRaisesRegex(AssertionError, 'HANSA_ZOT_CACHES: '):
            self.node.start()

    def test_patterns_that_lack_the_destination_are_refused(self):
        (self.zot / 'docker').mkdir()
        (self.zot / 'library').rename(self.zot / 'docker/library')
        hansa_testing.make_layout(self.zot / 'docker/own')
        hansa_testing.merge(self.node.config, sync_config(self.on_demand('/docker')))
        with self.assertRaisesRegex(AssertionError, r"HANSA_ZOT_CACHES='docker/library/\*\*"):
            self.node.start()
        with (
            zot_caches('library/**'),
            self.assertRaisesRegex(AssertionError, 'matches none of .*docker/library/alpine'),
        ):
            self.node.start()
        with zot_caches('docker/library/**'):
            self.node.start()
        self.assertEqual(pull(self.node, 'docker/library/alpine'), self.new[1])
        self.assertRegex(self.node.log(), '"caches":1,"hosted":2')
        self.assertRegex(hansa(self.node, 'sync', 'status'), 'but are hosted, .*: docker/own;')

    def test_a_rule_that_reaches_no_repository_asks_nothing(self):
        hansa_testing.merge(self.node.config, sync_config(self.on_demand('/hub')))
        self.node.start()
        self.assertEqual([pull(self.node, name) for name in self.names], self.old)

    def test_the_command_asks_too_and_a_later_answer_changes_no_kind(self):
        (self.zot / 'cache.db').touch()
        self.node.config['storage']['rootDirectory'] = str(self.directory / 'separate')
        self.node.config_file.write_text(json.dumps(self.node.config))
        self.assertIn('HANSA_ZOT_CACHES', hansa(self.node, 'import', self.zot, code=1))
        for patterns, code in (('library/**', 0), ('none', 1), ('**', 0)):
            with zot_caches(patterns):
                hansa(self.node, 'import', self.zot, code=code)
        self.node.start()
        self.assertEqual([is_cache(self.node, name) for name in self.names], [False, True])
