"""Tests the commands that explain, list and change the kinds of repositories, and what else ends a cache."""

import json
import urllib.parse

import hansa_testing
import mirror_testing
import namespace_testing
import site_testing
import store_proxy

EVERYTHING = ['read', 'create', 'update', 'delete']


class Commands(mirror_testing.SharedMirror):
    config = {
        'extensions': {'search': {'enable': True}},
        'http': {
            'auth': {'localUsers': True},
            'accessControl': {'repositories': {'**': {'anonymousPolicy': EVERYTHING}}},
        },
    }

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        namespace_testing.create_root(cls.mirror.config_files[0])

    def setUp(self):
        super().setUp()
        self.hansa = site_testing.site_of('mirror', self.mirror.server).hansa
        self.host = mirror_testing.host_of(self.proxy.url)
        self.mirror.configure(self.entry())

    def cache(self, name=None):
        name = name or self.repository
        digest, _ = self.origin.push_image(name, 'v1')
        self.hansa('sync', 'run', f'{name}:v1')
        return digest

    def explain(self, name=None):
        return json.loads(self.hansa('sync', 'explain', name or self.repository, '--json'))

    def caches(self):
        return {one['name']: one for one in json.loads(self.hansa('sync', 'caches', '--json'))['caches']}

    def set_kind(self, *words, code=0):
        return self.hansa('sync', 'set-kind', self.repository, *words, '--confirm', code=code)

    def pull(self):
        return mirror_testing.pull(self.one.url, self.repository, 'v1')

    def status_of(self, reference):
        return mirror_testing.get(self.one.url, self.manifest_path(reference)).status

    def test_explain_gives_the_kind_and_the_asked_upstreams_of_any_name(self):
        self.mirror.configure(
            self.entry(onDemand=False, pollInterval='1h', content=[{'prefix': 'polled/app'}]),
            self.entry(content=[{'prefix': '**', 'destination': '/hub'}]),
            self.entry(),
        )
        self.cache('cached')
        self.one.push_image('pushed', 'v1')
        expected = {
            'polled/app': ('hosted', [0]),
            'hub/app': ('cache', [1]),
            'cached': ('cache', [2]),
            'pushed': ('hosted', []),
            'unused': ('free', [2]),
        }
        for name, wanted in expected.items():
            answer = self.explain(name)
            asked = [rule['index'] for rule in answer['rules'] if rule['onPull'] or rule['polled']]
            self.assertEqual((answer['kind'], asked), wanted, name)
        self.assertRegex(
            self.hansa('sync', 'explain', 'hub/app'),
            rf'(?s)a cache of {self.host}.* app +on pulls.*never +an earlier rule names',
        )
        self.assertFalse([request for request in self.proxy.requests if 'unused' in request.path])

    def test_nothing_changes_without_confirmation(self):
        self.cache()
        said = self.hansa('sync', 'set-kind', self.repository, 'free', '--drop')
        self.assertRegex(said, r'(?s)tags: 1, manifests: 1\) is deleted.*--confirm')
        listed = self.caches()[self.repository]
        self.assertEqual((listed['cacheOf'], listed['tags']), (self.host, 1))

    def test_a_cache_that_becomes_hosted_keeps_its_images_and_takes_pushes(self):
        digest = self.cache()
        self.set_kind('hosted')
        self.origin.push_image(self.repository, 'v1')
        self.one.push_image(self.repository, 'own')
        self.assertEqual(self.pull(), digest)

    def test_drop_discards_the_cache_and_keeps_the_upstream_out(self):
        digest = self.cache()
        self.set_kind('hosted', '--drop')
        self.one.push_image(self.repository, 'own')
        self.assertEqual([self.status_of('v1'), self.status_of(digest)], [404, 404])

    def test_an_image_that_lacks_platforms_is_named_with_a_remedy_that_works(self):
        _, images = mirror_testing.push_index(self.origin, self.repository, 'v1')
        self.pull()
        self.assertRegex(self.hansa('sync', 'set-kind', self.repository, 'hosted'), 'lack platforms.*: v1;')
        self.hansa('sync', 'run', f'{self.repository}:v1')
        self.assertNotIn('lack platforms', self.set_kind('hosted'))
        mirror_testing.pull(self.one.url, self.repository, images['arm64'][0])

    def test_an_incomplete_image_does_not_become_hosted(self):
        self.origin.push_image(self.repository, 'v1')
        blobs_fail = store_proxy.only(lambda request: '/blobs/' in request.path, mirror_testing.respond(404))
        with self.proxy.failing(blobs_fail):
            self.assertEqual(self.status_of('v1'), 200)
            self.assertIn('layers have not all arrived', self.set_kind('hosted'))
        self.assertEqual(self.status_of('v1'), 404)
        self.set_kind('free')  # A remaining record would prevent this.

    def test_a_scoped_tag_does_not_become_hosted(self):
        self.mirror.configure(self.entry(), self.entry(urls=[self.new_proxy().url], namespaces=['other.example']))
        self.cache()
        mirror_testing.pull(self.one.url, self.repository, 'v1', '?ns=other.example')
        self.assertIn("containerd's ns parameter", self.set_kind('hosted'))
        listed = json.loads(mirror_testing.content(self.one.url, f'/v2/{self.repository}/tags/list'))
        self.assertEqual(listed['tags'], ['v1'])

    def test_a_hosted_repository_that_becomes_a_cache_follows_the_upstream(self):
        self.one.push_image(self.repository, 'v1')
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.assertIn('may replace its tags', self.set_kind('cache'))
        self.assertEqual(self.pull(), digest)
        self.one.expect(403, 'POST', f'/v2/{self.repository}/blobs/uploads/')

    def test_a_name_that_no_rule_reaches_cannot_become_a_cache(self):
        self.hansa('namespaces', 'create', 'closed')
        self.repository = 'closed/app'
        self.assertIn('does not name the namespace closed', self.set_kind('cache', code=1))

    def test_an_unused_name_below_a_destination_can_become_hosted(self):
        self.mirror.configure(self.entry(content=[{'prefix': '**', 'destination': '/below'}]))
        self.repository = 'below/own'
        self.set_kind('hosted', '--drop')
        self.one.push_image(self.repository, 'v1')

    def test_freeing_by_pattern_never_deletes_hosted_images(self):
        digest, _ = self.one.push_image(self.repository, 'v1')
        self.cache(f'{self.repository}/a'), self.cache(f'{self.repository}/b'), self.cache(f'{self.repository}-other')
        free = ('sync', 'set-kind', f'{self.repository}/**', 'free', '--confirm')
        self.assertIn('0 repositories changed, 0 unchanged, 3 refused', self.hansa(*free, code=1))
        self.assertIn('2 repositories changed, 1 unchanged', self.hansa(*free, '--drop'))
        self.assertEqual([name for name in self.caches() if self.repository in name], [f'{self.repository}-other'])
        self.assertEqual(self.pull(), digest)

    def test_a_read_only_registry_only_drops_caches(self):
        self.cache()
        self.hansa('read-only', 'on', '--reason', 'moving')
        self.addCleanup(self.hansa, 'read-only', 'off')
        self.assertIn('read-only: moving', self.set_kind('hosted', '--drop', code=1))
        self.set_kind('free', '--drop')
        self.assertEqual(self.explain()['kind'], 'free')

    def test_deleting_a_repository_frees_only_the_name_of_a_cache(self):
        self.cache('deleted/cached')
        self.one.push_image('deleted/pushed', 'v1')
        for name, kind in (('deleted/cached', 'free'), ('deleted/pushed', 'hosted')):
            self.hansa('repositories', 'delete', name, '--confirm')
            self.assertEqual(self.explain(name)['kind'], kind)

    def test_a_new_namespace_removes_the_caches_whose_rules_do_not_name_it(self):
        self.mirror.configure(self.entry(content=[{'prefix': 'team/base'}]), self.entry())
        for name in ('team/app', 'team/base', 'teams/app'):
            self.cache(name)
        self.assertIn('which it would remove: team/app;', self.hansa('namespaces', 'create', 'team', code=1))
        self.hansa('namespaces', 'create', 'team', '--confirm')
        self.assertEqual([name for name in self.caches() if name.startswith('team')], ['team/base', 'teams/app'])
        self.assertRegex(self.hansa('namespaces', 'repositories', 'team'), rf'CACHE OF.*\nteam/base .* {self.host}')

    def test_search_follows_the_kind(self):
        def summary():
            query = f'{{Repository(name: "{self.repository}") {{CacheOf Permissions {{Create Delete}}}}}}'
            path = '/v2/_zot/ext/search?' + urllib.parse.urlencode({'query': query})
            return json.loads(mirror_testing.content(self.one.url, path))['data']

        self.cache()
        self.assertEqual(
            summary()['Repository'], {'CacheOf': self.host, 'Permissions': {'Create': False, 'Delete': True}}
        )
        self.set_kind('hosted')
        self.assertEqual(summary()['Repository'], {'CacheOf': None, 'Permissions': {'Create': True, 'Delete': True}})

    def test_the_status_names_what_each_rule_skips(self):
        self.cache('skipped/app')
        self.hansa('namespaces', 'create', 'private')
        self.mirror.configure(
            self.entry(onDemand=False, pollInterval='1h', content=[{'prefix': 'skipped/app'}]), self.entry()
        )
        self.hansa('sync', 'run')
        status = self.hansa('sync', 'status')
        self.assertRegex(status, 'skips:\n  skipped/app: .*set-kind skipped/app hosted`')
        self.assertRegex(status, 'the namespaces that its rule does not name: .*private')
        self.assertIn('what earlier rules poll: skipped/app;', status)
        self.assertIn('skipped/app has tags that are not updated (v1)', status)

    def test_tags_from_a_removed_upstream_are_reported_with_a_remedy_that_works(self):
        self.cache()
        self.mirror.configure(self.entry(urls=[self.new_proxy().url]))
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.assertIn(f'tags from {self.host}', self.caches()[self.repository]['problem'])
        self.set_kind('free', '--drop')
        self.assertEqual(self.pull(), digest)

    def tearDown(self):
        # The status lists only ten caches, and those of earlier tests have lost their upstream.
        self.hansa('sync', 'set-kind', '**', 'free', '--drop', '--confirm')


class Standby(site_testing.Sites, hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        upstream = self.server('upstream')
        upstream.push_image('team/app', 'v1')
        rule = {'urls': [f'http://127.0.0.1:{upstream.port}'], 'onDemand': True}
        polling = rule | {'pollInterval': '1h', 'content': [{'prefix': 'polled'}]}
        self.east, self.west = self.paired(config=mirror_testing.sync_config(polling, rule))
        self.assertTrue(self.west.value('v1', 'team/app'))
        self.assertTrue(self.is_cached())

    def is_cached(self):
        return 'team/app' in self.west.hansa('sync', 'caches')

    def test_it_removes_a_cache_when_the_primary_creates_its_namespace(self):
        self.east.hansa('namespaces', 'create', 'team')
        hansa_testing.wait_for(lambda: not self.is_cached(), site_testing.SECONDS, 'the removal of the cache')

    def test_it_drops_caches_but_changes_no_hosted_repository(self):
        self.assertIn('only at a writable primary', self.west.hansa('sync', 'explain', 'polled'))
        self.assertIn('standby', self.west.hansa('sync', 'set-kind', 'team/app', 'hosted', '--confirm', code=1))
        self.west.hansa('sync', 'set-kind', 'team/app', 'free', '--drop', '--confirm')
        self.assertFalse(self.is_cached())


class Audit(hansa_testing.TestCase):
    def test_only_a_confirmed_change_is_recorded(self):
        log = self.directory / 'audit.log'
        site = site_testing.start_site(self, 'registry', {'log': {'audit': str(log)}})
        site.hansa('sync', 'set-kind', 'previewed', 'hosted')
        site.hansa('sync', 'set-kind', 'confirmed', 'hosted', '--confirm')
        site.server.stop()
        events = [json.loads(line) for line in log.read_text().splitlines() if 'repository_kind_changed' in line]
        self.assertEqual([(event['object'], event['detail']) for event in events], [('confirmed', 'free to hosted')])


class Verify(hansa_testing.TestCase):
    def verify(self, *rules):
        file = self.directory / 'config.json'
        config = mirror_testing.sync_config(*({'urls': ['https://a.example'], 'onDemand': True} | one for one in rules))
        file.write_text(
            json.dumps(
                config
                | {
                    'storage': {'rootDirectory': str(self.directory / 'data')},
                    'http': {'address': '127.0.0.1', 'port': 5000},
                }
            )
        )
        done = hansa_testing.run(hansa_testing.BINARY, 'verify', file)
        return done.stdout + done.stderr

    def test_a_size_limit_needs_a_rule_that_fills_caches(self):
        rule = {'maxSize': '1GiB', 'content': [{'prefix': 'app'}]}
        self.assertRegex(self.verify(rule | {'pollInterval': '1h'}), 'maxSize.* has no effect')
        self.assertNotIn('maxSize', self.verify(rule))

    def test_content_that_an_earlier_rule_names_can_never_apply(self):
        cases = [
            ('acme/**', 'acme/app', True),
            ('acme/a*', 'acme/b*', True),
            ('acme/app', 'acme/**', False),
            ('**', 'acme/**', False),
            ('acme/**', '{acme/app,*}', False),
            ('acme/**', 'acme2/**', False),
        ]
        for first, second, warns in cases:
            said = self.verify({'content': [{'prefix': first}]}, {'content': [{'prefix': second}]})
            self.assertEqual('can never apply' in said, warns, (first, second))
