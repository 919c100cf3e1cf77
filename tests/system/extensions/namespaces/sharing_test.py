"""Tests how teams share images: robots as members elsewhere, internal namespaces, and pushes only into namespaces."""

import json
import shutil
import urllib.parse

import pytest

import cache_testing
import hansa_testing
import login_testing
import namespace_testing
import push_mirror_testing
from namespace_testing import NAMESPACES, ROOT, call, ok, refusal, rights

BASE, WEB, CI = f'{NAMESPACES}/base', f'{NAMESPACES}/web', 'robot/web/ci'
FAY, GUS = namespace_testing.password_of('fay'), namespace_testing.password_of('gus')


class Sharing(hansa_testing.TestCase):
    def start(self, config=None):
        settings = {'http': {'auth': {'localUsers': True, 'apikey': True}}}
        hansa_testing.merge(settings, config or {})
        self.node = self.server(
            config=settings, port=hansa_testing.free_port(), users={'fay': 'fay-secret', 'gus': 'gus-secret'}
        )
        namespace_testing.create_root(self.node.config_file)
        return f'http://127.0.0.1:{self.node.port}'

    def hansa(self, *words, **options):
        return hansa_testing.run(hansa_testing.BINARY, *words, self.node.config_file, **options).stdout

    def test_a_robot_has_the_role_that_another_team_grants_and_its_successor_has_none(self):
        url = self.start()
        namespace_testing.create_namespace(url, 'base', {'fay': 'owner'})
        namespace_testing.create_namespace(url, 'web', {'gus': 'owner'})
        namespace_testing.push(url, 'base/os')
        robot, other = (namespace_testing.create_robot(url, 'web', name, 'maintainer') for name in ('ci', 'other'))

        def grant(by=FAY, to=BASE, **fields):
            return call(url, 'PUT', f'{to}/members', {'user': CI, 'role': 'reader'} | fields, by)

        def ask(name):
            return call(url, 'GET', f'/v2/_hansa/can-i?action=pull&repository=base/os&as={name}', None, FAY)

        self.assertEqual([grant(GUS).status, grant().status], [404, 200])
        self.assertEqual(
            [refusal(one) for one in (grant(role='owner'), grant(user='robot/web/no'), grant(GUS, WEB))],
            [(400, 'role'), (400, 'user'), (400, 'user')],
        )
        robot = namespace_testing.login_of(ok(url, 'POST', f'{WEB}/robots/ci/secret', {}))
        token = login_testing.fetch_token(url, robot, 'repository:base/os:*')
        self.assertEqual([rights(url, 'base/os', one) for one in (robot, token, other, GUS)], ['r', 'r', '', ''])
        self.assertEqual(
            [ok(url, 'GET', '/v2/_catalog', None, one)['repositories'] for one in (robot, other)], [['base/os'], []]
        )
        mount = f'/v2/web/app/blobs/uploads/?mount={hansa_testing.sha256(b"{}")}&from=base/os'
        self.assertEqual([call(url, 'POST', mount, None, one).status for one in (other, robot)], [202, 201])
        self.assertEqual((ask(CI).json['allowed'], ask('robot/web/other').body), (True, ask('robot/web/no').body))
        listed = ok(url, 'GET', f'{NAMESPACES}?member={CI}', None, GUS)['namespaces']
        self.assertEqual({one['name']: one['memberRole'] for one in listed}, {'base': 'reader', 'web': 'maintainer'})
        self.assertEqual(
            {call(url, 'GET', f'{NAMESPACES}?member={name}', None, FAY).status for name in (CI, 'gus')}, {403}
        )
        self.assertRegex(self.hansa('namespaces', 'list', '--member', 'fay'), r'^NAME.*\nbase +owner.*\n$')

        ok(url, 'DELETE', WEB)
        self.assertEqual(rights(url, 'base/os', robot), '')
        self.hansa('namespaces', 'restore', 'web')
        self.assertEqual(rights(url, 'base/os', robot), 'r')
        ok(url, 'DELETE', f'{WEB}/robots/ci')
        robot = namespace_testing.create_robot(url, 'web', 'ci', 'maintainer')
        self.assertEqual((grant().status, rights(url, 'base/os', robot)), (409, ''))
        ok(url, 'DELETE', f'{BASE}/members?user={CI}')
        self.assertEqual((grant(role='writer').status, rights(url, 'base/os', robot)), (200, 'rw'))
        ok(url, 'DELETE', f'{WEB}?purge=true')
        namespace_testing.create_namespace(url, 'web')
        self.assertEqual(rights(url, 'base/os', namespace_testing.create_robot(url, 'web', 'ci', 'maintainer')), '')

    @pytest.mark.nightly
    def test_one_file_shares_a_new_robot_and_a_restore_suspends_that(self):
        url, file = self.start(), self.directory / 'teams.yaml'
        file.write_text(
            json.dumps(
                {
                    'namespaces': [
                        {'name': 'base', 'visibility': 'internal', 'members': [{'user': CI, 'role': 'writer'}]},
                        {'name': 'web', 'robots': [{'name': 'ci', 'role': 'reader'}]},
                    ]
                }
            )
        )
        robot = namespace_testing.login_of(
            json.loads(self.hansa('apply', '--json', '--show-secrets', '-f', file))['namespaces'][1]['robots'][0]
        )

        def reapplied():
            file.write_text(self.hansa('namespaces', 'export'))
            self.assertEqual(self.hansa('apply', '-f', file), 'base: unchanged\nweb: unchanged\n')
            return [rights(url, 'base/os', one) for one in (robot, GUS)]

        def listed():
            return ok(url, 'GET', f'{WEB}/robots')['robots'][0]

        rights(url, 'web/app', login_testing.basic(CI, 'hrs_wrong'))
        unused = listed()
        self.assertNotIn('lastUsedAt', unused)
        self.assertEqual(reapplied(), ['rw', 'r'])
        self.node.stop()
        self.node.start()
        self.assertEqual(listed(), unused | {'lastUsedAt': listed()['lastUsedAt']})

        self.hansa('backup', self.directory / 'backup')
        self.node.stop()
        shutil.rmtree(self.node.root)
        self.hansa('restore', '--credentials', 'suspend', self.directory / 'backup')
        self.node.start()
        for kind, expected in [('user', ['', '']), ('robot', ['', '']), ('role', ['rw', '']), ('public', ['rw', 'r'])]:
            self.hansa('suspended', 'resume', '--kind', kind)
            self.assertEqual(reapplied(), expected, kind)
        self.hansa('robots', 'delete', 'web/ci')
        self.assertIn(f'{CI} is a stale member', self.hansa('apply', '-f', file))
        self.assertNotIn('lastUsedAt', listed())

    def test_an_internal_namespace_shows_nothing_without_a_login(self):
        target = self.server('target')
        anyone = {'anonymousPolicy': ['read', 'create'], 'defaultPolicy': ['read', 'create']}
        url = self.start(
            {
                'http': {'accessControl': {'repositories': {'**': anyone}}},
                'extensions': {'search': {'enable': True}}
                | push_mirror_testing.config(push_mirror_testing.rule(push_mirror_testing.url_of(target)))[
                    'extensions'
                ],
            }
        )
        self.hansa('namespaces', 'create', 'base', '--internal', '--confirm')
        namespace_testing.create_namespace(url, 'web', confirm=True)
        robot, blob = namespace_testing.create_robot(url, 'web', 'ci', 'reader'), hansa_testing.sha256(b'{}')
        namespace_testing.push(url, 'base/os')
        self.assertEqual(push_mirror_testing.settle(self.node.config_file), {'base/os:v1': 'failed'})
        self.assertEqual(target.request('HEAD', f'/v2/base/os/blobs/{blob}').status, 404)
        cache = self.enterContext(
            cache_testing.CacheNode(self.directory / 'cache', cache_testing.create(self.node.config_file, 'far'))
        )
        search = '/v2/_zot/ext/search?query=' + urllib.parse.quote('{GlobalSearch(query: "os") {Repos {Name}}}')

        def sees(who):
            pulls = [
                f'{host}/v2/base/os/{path}' for host in (url, cache.url) for path in ('manifests/v1', f'blobs/{blob}')
            ]
            lists = ('/v2/_catalog', search, NAMESPACES)
            return {
                login_testing.request('GET', one, who).status == 200
                for one in (*pulls, url + BASE, f'{url}{BASE}/repositories')
            } | {b'"base' in call(url, 'GET', path, None, who).body for path in lists}

        hansa_testing.wait_for(lambda: sees(GUS) == {True}, 60, 'the search index')
        self.assertEqual([sees(robot), sees({}), rights(url, 'base/os', GUS)], [{True}, {False}, 'r'])
        self.assertEqual((ok(url, 'GET', BASE)['members'], ok(url, 'GET', BASE, None, GUS).get('members')), ([], None))
        mounts = [({}, ''), ({}, '&from=base/os'), (GUS, '&from=base/os')]
        self.assertEqual(
            [
                call(url, 'POST', f'/v2/loot/blobs/uploads/?mount={blob}{source}', None, who).status == 201
                for who, source in mounts
            ],
            [False, False, True],
        )
        cache.url = url  # A cache node may remember a permission for a moment.
        ok(url, 'DELETE', WEB)
        self.assertEqual(sees(robot), {False})
        self.hansa('namespaces', 'update', 'base', '--private')
        self.assertEqual(sees(GUS), {False})

    def test_a_mistyped_or_freed_name_takes_no_push(self):
        url = self.start({'http': {'auth': {'pushOnlyToNamespaces': True}}})
        key = login_testing.create_key(url, 'gus', GUS)[1]
        self.assertEqual({rights(url, 'wbe/app', one) for one in (GUS, key, ROOT)}, {'rd'})
        free = namespace_testing.put_manifest(url, 'web/app', '1', GUS)
        self.assertIn('only into namespaces', json.loads(free.body)['errors'][0]['message'])
        self.assertIn('pushOnlyToNamespaces', self.hansa('can-i', 'push', 'wbe/app', '--as', 'gus', check=False))
        namespace_testing.create_namespace(url, 'web', {'fay': 'writer'})
        self.assertEqual(namespace_testing.put_manifest(url, 'web/app', '1', GUS).body, free.body)
        promotion = {'repository': 'web/app', 'reference': '1', 'toRepository': 'wbe/app'}
        self.assertIn(b'only into namespaces', call(url, 'POST', '/v2/_hansa/copies', promotion, FAY).body)
        ok(url, 'DELETE', f'/v2/web/app/manifests/{namespace_testing.push(url, "web/app", credential=FAY)}')
        ok(url, 'DELETE', f'{WEB}?purge=true')
        self.assertEqual(namespace_testing.put_manifest(url, 'web/app', '1', FAY).status, 403)

    def test_a_reader_who_pushes_is_told_about_the_role(self):
        url = self.start({'http': {'auth': {'pushOnlyToNamespaces': True}}})
        namespace_testing.create_namespace(url, 'web', {'gus': 'reader'})
        [error] = json.loads(namespace_testing.put_manifest(url, 'web/app', '1', GUS).body)['errors']
        self.assertIn('your role in the namespace web is reader; ask one of its owners', error['message'])
        self.assertNotIn('administrator', error['message'])

    def test_charts_do_not_displace_an_image(self):
        url = self.start()
        namespace_testing.create_namespace(url, 'web')
        namespace_testing.push(url, 'web/app', 'image')
        chart = 'application/vnd.cncf.helm.config.v1+json'
        for tag, kind in [('model', 'application/x.model'), *((f'c{i}', chart) for i in range(4))]:
            manifest = namespace_testing.manifest_for(b'{}').replace(hansa_testing.OCI_CONFIG, kind)
            headers = ROOT | {'Content-Type': hansa_testing.OCI_MANIFEST}
            self.assertEqual(
                login_testing.request('PUT', f'{url}/v2/web/app/manifests/{tag}', headers, manifest).status, 201
            )

        def removed(*entries):
            answer = call(url, 'POST', f'{WEB}/retention-preview', {'retention': [{'keepTags': entries}]})
            return {one['tag'] for one in answer.json['tags']} if answer.status == 200 else refusal(answer)

        three = {'mostRecentlyPushedCount': 3}
        each, charts = three | {'kinds': ['image', 'chart']}, three | {'kinds': ['chart']}
        self.assertEqual(
            [removed(three), removed(each), removed(charts), removed(charts, {'mostRecentlyPushedCount': 1})],
            [{'image', 'model', 'c0'}, {'c0'}, {'c0'}, {'c0', 'image'}],
        )
        self.assertEqual(
            [removed(each, charts), removed({'kinds': ['helm']})],
            [(400, 'retention[0].keepTags[1]'), (400, 'retention[0].keepTags[0].kinds')],
        )
        ok(url, 'PATCH', WEB, {'retention': [{'keepTags': [each]}], 'version': ok(url, 'GET', WEB)['version']})
        for tag, padding in [('cache', 1), ('large', 300_000)]:
            index = {
                'schemaVersion': 2,
                'mediaType': hansa_testing.OCI_INDEX,
                'annotations': {'padding': 'x' * padding},
                'manifests': [hansa_testing.descriptor('application/vnd.buildkit.cacheconfig.v0', b'{}')],
            }
            ok(url, 'PUT', f'/v2/web/app/manifests/{tag}', index, ROOT | {'Content-Type': hansa_testing.OCI_INDEX})
        self.assertEqual(removed({'kinds': ['image'], 'mostRecentlyPushedCount': 1}), set())
        self.hansa('gc')
        self.assertEqual(
            ok(url, 'GET', '/v2/web/app/tags/list')['tags'], ['c1', 'c2', 'c3', 'cache', 'image', 'large', 'model']
        )
        hansa_testing.wait_for(
            lambda: self.node.log().count('removed a tag under the retention policy') == 1, 60, 'the log line'
        )
