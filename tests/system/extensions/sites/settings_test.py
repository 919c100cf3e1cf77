"""Tests the comparison of the settings that decide who may read and what is kept (docs/design/sites.md#settings)."""

import hansa_testing
import login_testing
import namespace_testing
import site_testing
from site_testing import ALLOW_DIFFERENT, command, invite, pair, start_site, status

RETENTION = {
    'storage': {'retention': {'policies': [{'repositories': ['**'], 'keepTags': [{'mostRecentlyPushedCount': 1}]}]}}
}
ONLY_ANN = {
    'http': {'accessControl': {'repositories': {'**': {'policies': [{'users': ['ann'], 'actions': ['read']}]}}}}
}
UNREACHABLE = 'https://127.0.0.1:1'


class Settings(hansa_testing.TestCase):
    def sites(self, east=None, west=None):
        return start_site(self, 'east', east), start_site(self, 'west', west)

    def test_a_site_with_laxer_rules_joins_only_on_request(self):
        east, west = self.sites(east=ONLY_ANN)
        join = ('join', invite(east, 'west'), '--url', west.url)
        self.assertRegex(command(west, *join, code=1), f'differ in http.accessControl.*{ALLOW_DIFFERENT}')
        self.assertEqual((status(west)['role'], status(east)['sites']), ('unpaired', []))
        command(west, *join, ALLOW_DIFFERENT)

    def test_a_site_that_lists_its_own_url_issues_the_tokens_for_that_name(self):
        def token_service(site):
            refusal = login_testing.request('GET', site.url + '/v2/', {'User-Agent': 'docker/27.0.0'})
            return refusal.headers['WWW-Authenticate'].split('"')[1]

        common = 'http://registry.invalid'
        east, west = self.sites(*[{'http': {'externalUrl': common}}] * 2)
        namespace_testing.create_root(east.config_file)
        namespace_testing.create_namespace(east.url, 'library', visibility='public')
        invited = command(east, 'invite', 'west', '--name', 'east', '--url', east.url)
        joined = command(west, 'join', invited.split()[0], '--url', west.url)
        for site, output in ((east, invited), (west, joined)):
            self.assertIn(f'fail to log in at {site.url}, because http.externalUrl lacks it', output)
        for site in (east, west):
            site.server.stop()
            site.server.config['http']['externalUrl'] = [common, site.url]
            site.server.start()
        site_testing.settle(west)
        self.assertTrue(token_service(west).startswith(west.url + '/'))
        token = login_testing.fetch_token(west.url, namespace_testing.ROOT, 'repository:library/app:pull')
        self.assertEqual(west.admits(token), [True])
        self.assertNotIn('warning', command(east, 'invite', 'north', '--url', east.url))
        self.assertNotIn('externalUrl', command(west, 'compare'))

    def test_the_refusal_names_each_setting_that_differs(self):
        east, west = self.sites(
            west={
                'storage': {'gcDelay': '5m'},
                'extensions': {
                    'history': {'keepContentAtLeast': '1h'},
                    'trust': {'cosign': True},
                    'policy': {'rules': [{'repositories': ['**'], 'immutableTags': ['^v']}]},
                    'sync': {
                        'registries': [{'urls': [UNREACHABLE], 'pollInterval': '1h', 'content': [{'prefix': 'base'}]}]
                    },
                    'pushMirrors': {
                        'registries': [{'name': 'far', 'url': UNREACHABLE, 'content': [{'prefix': 'app'}]}]
                    },
                },
            }
        )
        self.assertIn(
            'extensions.pushMirrors, extensions.sync, extensions.trust.cosign, history, policies, storage.gcDelay',
            command(west, 'join', invite(east, 'west'), '--url', west.url, code=1),
        )

    def test_schedules_networks_and_caches_may_differ(self):
        east, west = self.sites(
            west={
                'storage': {'gcInterval': '5h'},
                'http': {'trustedProxies': ['10.1.0.0/16']},
                'extensions': {'sync': {'registries': [{'urls': [UNREACHABLE], 'onDemand': True}]}},
            }
        )
        pair(east, west)
        command(east, 'compare')

    def test_a_site_that_has_already_polled_joins_as_the_guide_says(self):
        upstream = self.server('upstream')
        upstream.push_image('base', '1')
        polling = {
            'extensions': {
                'sync': {
                    'registries': [
                        {
                            'urls': [f'http://127.0.0.1:{upstream.port}'],
                            'tlsVerify': False,
                            'pollInterval': '1h',
                            'content': [{'prefix': 'base'}],
                        }
                    ]
                }
            }
        }
        east, west = (site_testing.site_of(name, self.server(name, config=polling)) for name in ('east', 'west'))
        hansa_testing.wait_for(
            lambda: all(site.value('1', 'base') for site in (east, west)),
            site_testing.SECONDS,
            'both sites have polled',
        )
        command(west, 'join', invite(east, 'west'), '--url', west.url, '--replace')
        command(west, 'rejoin', self.directory / 'polled')
        site_testing.settle(west)
        command(west, 'compare')

    def test_retention_that_is_added_later_is_reported_and_stops_a_planned_switch(self):
        east, west = self.sites(east={'extensions': {'metrics': {'enable': True}}})
        namespace_testing.create_root(east.config_file)
        pair(east, west)
        west.server.stop()
        hansa_testing.merge(west.server.config, RETENTION)
        west.server.start()
        for verb in ('status', 'compare', 'promote'):
            self.assertIn('storage.retention', command(west, verb, code=1))
        self.assertEqual(status(east)['role'], 'primary')
        metrics = login_testing.request('GET', east.url + '/metrics', namespace_testing.ROOT)
        self.assertIn(b'hansa_sites_healthy 0', metrics.body)
        self.assertIn('west: primary', command(west, 'promote', ALLOW_DIFFERENT))

    def test_a_difference_stops_the_rejoin_but_not_the_forced_promotion(self):
        east, west = self.sites(west=ONLY_ANN)
        pair(east, west, ALLOW_DIFFERENT)
        self.assertIn('west: primary', command(west, 'promote', '--force'))
        self.assertIn('http.accessControl', command(east, 'rejoin', self.directory / 'unsent', code=1))
        command(east, 'rejoin', ALLOW_DIFFERENT, self.directory / 'unsent')
        site_testing.settle(east)
