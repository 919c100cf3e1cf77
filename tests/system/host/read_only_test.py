"""Tests the read-only switch (docs/how-to/make-a-registry-read-only.md). modes_test.py covers each route and job."""

import concurrent.futures
import itertools
import json

import backup_testing
import cluster_testing
import hansa_testing
import login_testing
import namespace_testing
import push_mirror_testing
import site_testing
from site_testing import ANN, APP, EVE, SECONDS

REASON = 'moving until 18:00 UTC'
REFUSAL = f'this registry is read-only: {REASON}'
TURN_ON = ('read-only', 'on', '--reason', REASON)
SWITCH = '/v2/_hansa/admin/read-only'


class SingleNode(site_testing.Sites, hansa_testing.TestCase):
    def registry(self, config=None):
        return self.paired(['east'], config)[0]

    def test_members_and_robots_of_a_namespace_are_refused_until_the_switch_is_off(self):
        site = self.registry()
        digest = namespace_testing.push(site.direct, APP)
        site.hansa(*TURN_ON)
        for response in (
            namespace_testing.put_manifest(site.direct, APP, 'v2', self.robot),
            site.call('POST', f'/v2/{APP}/blobs/uploads/', None, ANN),
            site.call('DELETE', f'/v2/{APP}/manifests/{digest}', None, EVE),
        ):
            self.assertEqual((response.status, json.loads(response.body)['errors'][0]['message']), (403, REFUSAL))
        self.assertEqual(site.value('v1'), digest)
        self.assertIn(f'read-only: {REASON}', site.hansa('cluster', 'status'))
        site.hansa('read-only', 'off')
        site.push('v2', credential=self.robot)

    def test_can_i_gives_the_answer_of_a_push_and_a_metric_shows_the_switch(self):
        def ask(site, action, repository=APP, user='eve'):
            answer = site.ok('GET', f'/v2/_hansa/can-i?action={action}&repository={repository}&as={user}')
            return answer['allowed'] or (answer['rule'], answer['explanation'])

        def refusal_of_push(site, repository=APP):
            return json.loads(site.call('POST', f'/v2/{repository}/blobs/uploads/').body)['errors'][0]['message']

        def metrics():
            return login_testing.request('GET', east.direct + '/metrics', namespace_testing.ROOT).body

        rule = {'urls': ['http://127.0.0.1:1'], 'onDemand': True, 'content': [{'prefix': '**', 'destination': '/hub'}]}
        east, west = self.paired(config={'extensions': {'metrics': {'enable': True}, 'sync': {'registries': [rule]}}})
        self.assertIs(ask(east, 'push'), True)
        self.assertEqual(ask(east, 'push', 'hub/app', 'root'), ('cache', refusal_of_push(east, 'hub/app')))
        self.assertIs(ask(east, 'delete', 'hub/app', 'root'), True)
        self.assertIn(b'\nhansa_read_only 0\n', metrics())
        east.hansa(*TURN_ON)
        self.assertIn(b'\nhansa_read_only 1\n', metrics())
        for site in (east, west):
            self.assertIs(ask(site, 'pull'), True)
            for action in ('push', 'overwrite', 'delete'):
                self.assertEqual(ask(site, action), ('mode', refusal_of_push(site)))
        self.assertIn(f'no: {REFUSAL}', east.hansa('can-i', 'push', APP, '--as', 'eve', code=1))

    def test_a_reason_must_be_one_short_line(self):
        site = self.registry()
        for body in ({}, {'reason': ''}, {'reason': 'a\x1b[2J'}, {'reason': 'x' * 501}):
            self.assertEqual(namespace_testing.refusal(site.call('PUT', SWITCH, body)), (400, 'reason'))
        self.assertFalse(site.ok('GET', SWITCH)['readOnly'])

    def test_no_image_is_collected_until_the_switch_is_off_even_after_a_restart(self):
        site = self.registry({'storage': {'gc': False, 'gcDelay': '1s'}})
        site.push('old', 'app'), site.push('new', 'app')
        untagged = push_mirror_testing.digest(push_mirror_testing.push(site.client, 'app', None))
        push_mirror_testing.push_blob(site.client, 'other', b'garbage')
        garbage = site.server.root / backup_testing.file_of(hansa_testing.sha256(b'garbage'))
        site.hansa(*TURN_ON)
        site.server.stop()
        policy = {'repositories': ['app'], 'deleteUntagged': True, 'keepTags': [{'patterns': ['^new$']}]}
        site.server.config['storage'] |= {
            'gc': True,
            'gcInterval': '1s',
            'retention': {'delay': '1s', 'policies': [policy]},
        }
        site.server.start()
        hansa_testing.wait_for(lambda: not garbage.exists(), SECONDS, 'the collection of a younger blob')
        self.assertTrue(site.value('old', 'app') and site.value(untagged, 'app'))
        site.hansa('read-only', 'off')
        hansa_testing.wait_for(lambda: site.ok('GET', '/v2/app/tags/list')['tags'] == ['new'], SECONDS, 'retention')

    def test_an_import_without_a_server_is_refused(self):
        site = self.registry()
        site.push('v1', 'app')
        site.hansa('export', self.directory / 'layouts')
        site.ok('DELETE', '/v2/app/manifests/v1')
        site.hansa(*TURN_ON)
        site.server.stop()
        self.assertIn(REFUSAL, site.hansa('import', self.directory / 'layouts', code=1))

    def test_revocations_take_effect_and_are_listed_at_the_end_of_a_move(self):
        site, backup = self.registry(), self.directory / 'backup'
        kept = namespace_testing.create_robot(site.direct, 'web', 'kept', 'reader')
        site.hansa(*TURN_ON)
        site.hansa('backup', backup)
        site.hansa('users', 'disable', 'eve')
        site.hansa('robots', 'rotate', 'web/ci')
        self.assertEqual(site.admits(EVE, self.robot, ANN, kept), [False, False, True, True])
        done = backup_testing.hansa('backup', '--json', '--revoked-since', '1', backup, site.config_file)
        self.assertEqual(
            [(one['kind'], one['id'], one['change']) for one in json.loads(done.stdout)['revocations']],
            [('robot', 'web/ci', 'changed'), ('user', 'eve', 'removed')],
        )

    def test_a_promoted_standby_is_writable_and_the_former_primary_follows_it(self):
        east, west = self.paired()
        east.hansa(*TURN_ON)
        site_testing.command(west, 'promote')
        digest = west.push('v1')
        site_testing.settle(west)
        self.assertEqual(east.value('v1'), digest)


def push_until_refused(url, repository, acknowledged):
    """Returns the refusal. It sends only manifests, so that commits are in progress when the switch is turned on."""
    namespace_testing.push(url, repository, 'first', {})
    acknowledged.add('first')
    for tag in map(str, itertools.count()):
        response = namespace_testing.put_manifest(url, repository, tag, {})
        if response.status == 201:
            acknowledged.add(tag)
        elif response.status != 503:
            return response.status, json.loads(response.body)['errors'][0]['message']


class Cluster(cluster_testing.TestCase):
    def test_a_backup_after_the_switch_has_every_push_that_any_member_acknowledged(self):
        backup = self.directory / 'backup'
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(6))  # It ends after the cluster.
        cluster = self.cluster('old', cluster_testing.DisposableCluster)
        acknowledged = {f'app{number}': set() for number in range(6)}
        pushers = [
            pool.submit(push_until_refused, url, repository, tags)
            for url, (repository, tags) in zip(itertools.cycle(cluster.urls), acknowledged.items())
        ]
        hansa_testing.wait_for(lambda: all(len(tags) > 5 for tags in acknowledged.values()), SECONDS, 'some pushes')

        backup_testing.hansa(*TURN_ON, cluster.nodes[0].config)
        backup_testing.hansa('backup', backup, cluster.nodes[1].config)
        self.assertEqual({pusher.result(SECONDS) for pusher in pushers}, {(403, REFUSAL)})

        restored = backup_testing.prepared_server(self)
        backup_testing.hansa('restore', backup, restored.config_file)
        restored.start()
        for repository, tags in acknowledged.items():
            listed = json.loads(restored.request('GET', f'/v2/{repository}/tags/list').body)['tags']
            self.assertEqual(tags - set(listed), set(), repository)
        restored.push_image('app0', 'after')  # The switch was not restored.
