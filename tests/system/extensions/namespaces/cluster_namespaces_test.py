"""Tests roles, robots and the management of namespaces on one shared cluster of three nodes. Each test has its own
namespaces. The file lets every user read everything and lets `rich` do everything, which must not matter inside
them."""

import concurrent.futures
import contextlib
import json
import pathlib
import socket
import tempfile
import urllib.parse

import pytest

import cache_testing
import hansa_testing
import login_testing
import mirror_testing
import namespace_testing
from namespace_testing import NAMESPACES, ROOT, call, ok, password_of, refusal, rights

ROLES = {'reader': 'r', 'writer': 'rw', 'maintainer': 'rwd', 'owner': 'rwd'}
USERS = '/v2/_hansa/admin/users'
OWNER, RICH = password_of('owner'), password_of('rich')


class Cluster:
    kind = None

    @classmethod
    def setUpClass(cls):
        stack = cls.enterClassContext(contextlib.ExitStack())
        home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        hansa_testing.htpasswd(home / 'users', {name: f'{name}-secret' for name in (*ROLES, 'rich')})
        everywhere = {
            'defaultPolicy': ['read'],
            'policies': [{'users': ['rich'], 'actions': hansa_testing.ALL_ACTIONS}],
        }
        config = {
            'http': {
                'auth': {'localUsers': True, 'apikey': True, 'htpasswd': {'path': str(home / 'users')}},
                'accessControl': {'repositories': {'**': everywhere, 'claimed/**': everywhere}},
            },
            'extensions': {'search': {'enable': True}},
        }
        cls.registry = mirror_testing.Deployment(stack, home / 'registry', cls.kind, config)
        cls.urls = cls.registry.urls
        cls.url = cls.urls[0]
        namespace_testing.create_root(cls.registry.config_files[2])

    def team(self, name, **fields):
        return namespace_testing.create_namespace(self.url, name, {role: role for role in ROLES}, **fields)

    def expect(self, repository, credentials, wanted):
        for url in reversed(self.urls):
            self.assertEqual([rights(url, repository, one) for one in credentials], [wanted] * len(credentials), url)

    def test_a_change_holds_on_every_node_at_once_for_passwords_sessions_keys_and_tokens(self):
        ok(self.url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret', 'groups': ['Dev']})

        def credentials():
            password = password_of('ann')
            key = login_testing.create_key(self.url, 'ann', password)[1]
            tokens = [login_testing.fetch_token(self.url, one, 'repository:quick/app:*') for one in (password, key)]
            return [password, login_testing.start_session(self.url, password), key, *tokens]

        ann, members = credentials(), f'{NAMESPACES}/quick/members'
        self.expect('quick/app', ann, 'r')
        namespace_testing.create_namespace(self.url, 'quick')
        self.expect('quick/app', ann, '')
        ok(self.urls[1], 'PUT', members, {'group': 'dev', 'source': 'file', 'role': 'owner'})
        self.expect('quick/app', ann, '')
        ok(self.urls[2], 'PUT', members, {'group': 'dev', 'source': 'local', 'role': 'writer'})
        self.expect('quick/app', ann, 'rw')
        ok(self.url, 'PUT', members, {'user': 'ann', 'role': 'maintainer'})
        self.expect('quick/app', ann, 'rwd')
        ok(self.urls[1], 'DELETE', f'{members}?group=dev&source=local')
        ok(self.url, 'DELETE', f'{USERS}/ann')
        ok(self.url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret', 'groups': ['dev']})
        ann = credentials()
        shown = ok(self.url, 'GET', f'{NAMESPACES}/quick')
        self.assertEqual(shown['members'][1], {'user': 'ann', 'source': 'local', 'role': 'maintainer', 'stale': True})
        ok(self.url, 'PATCH', f'{NAMESPACES}/quick', {'members': shown['members'], 'version': shown['version']})
        self.expect('quick/app', ann, '')
        for visibility, wanted in (('public', 'r'), ('private', '')):
            ok(self.url, 'PATCH', f'{NAMESPACES}/quick', {'visibility': visibility})
            self.expect('quick/app', [*ann, {}], wanted)
        ok(self.url, 'DELETE', f'{NAMESPACES}/quick')
        self.expect('quick/app', ann, '')
        ok(self.url, 'DELETE', f'{NAMESPACES}/quick?purge=true')
        self.expect('quick/app', ann, 'r')

    def test_a_pending_member_gets_the_role_with_the_first_request_to_any_node(self):
        member = {'user': 'nina', 'source': 'local', 'role': 'writer'}
        namespace_testing.create_namespace(self.url, 'hire')
        ok(self.url, 'PUT', f'{NAMESPACES}/hire/members', member)
        ok(self.url, 'POST', USERS, {'name': 'nina', 'password': 'nina-secret'})
        self.expect('hire/app', [password_of('nina')], 'rw')
        self.assertEqual(ok(self.url, 'GET', f'{NAMESPACES}/hire')['members'], [member])

    def test_a_robot_ends_at_once_with_its_tokens(self):
        self.team('bots')
        path = f'{NAMESPACES}/bots/robots/ci'

        def with_token(login):
            return [login, login_testing.fetch_token(self.urls[1], login, 'repository:bots/app:*')]

        first = with_token(namespace_testing.create_robot(self.url, 'bots', 'ci', 'writer'))
        self.expect('bots/app', first, 'rw')
        for change, wanted in [({'role': 'reader'}, 'r'), ({'disabled': True}, ''), ({'disabled': False}, 'r')]:
            ok(self.url, 'PATCH', path, change, OWNER)
            self.expect('bots/app', first, wanted)
        second = with_token(namespace_testing.login_of(ok(self.url, 'POST', f'{path}/secret', None, OWNER)))
        self.expect('bots/app', first, '')
        self.expect('bots/app', second, 'r')
        self.assertNotIn('hrs_', json.dumps(ok(self.url, 'GET', f'{NAMESPACES}/bots/robots')))
        ok(self.url, 'DELETE', path, None, OWNER)
        namespace_testing.create_robot(self.url, 'bots', 'ci', 'writer')
        self.expect('bots/app', second, '')

    def test_an_old_secret_and_its_tokens_last_until_they_are_revoked(self):
        self.team('fleet')
        path, scope = f'{NAMESPACES}/fleet/robots/ci', 'repository:fleet/app:*'
        old = [namespace_testing.create_robot(self.url, 'fleet', 'ci', 'reader')]
        old.append(login_testing.fetch_token(self.urls[1], old[0], scope))
        new = [namespace_testing.login_of(ok(self.url, 'POST', f'{path}/secret', {'keepOldFor': '1h'}, OWNER))]
        for logins in (old, new):
            logins.append(login_testing.fetch_token(self.urls[1], logins[0], scope))
        for disabled, wanted in ((True, ''), (False, 'r')):
            ok(self.url, 'PATCH', path, {'disabled': disabled}, OWNER)
            self.expect('fleet/app', old + new, wanted)
        ok(self.urls[1], 'DELETE', f'{path}/old-secret', None, OWNER)
        self.expect('fleet/app', old, '')
        self.expect('fleet/app', new, 'r')

    def test_a_deletion_removes_everything_and_refuses_a_push_that_is_under_way(self):
        self.team('gone')
        robot = namespace_testing.create_robot(self.url, 'gone', 'ci', 'maintainer')
        digest = namespace_testing.push(self.url, 'gone/app', blob=b'{"private": 1}')
        ok(self.url, 'PUT', f'{NAMESPACES}/gone/repositories', {'repository': 'gone/app', 'description': 'old'})
        self.assertEqual(call(self.url, 'DELETE', f'{NAMESPACES}/gone').status, 409)
        namespace_testing.push(self.url, 'gone/app', 'v2', robot, b'{"private": 1}')
        ok(self.url, 'DELETE', f'/v2/gone/app/manifests/{digest}')

        # The node authorizes the request before it answers 100, and the index needs no blob.
        index = json.dumps({'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': []}).encode()
        address = urllib.parse.urlsplit(self.urls[1])
        late = self.enterContext(socket.create_connection((address.hostname, address.port), timeout=60))
        late.sendall(
            f'PUT /v2/gone/new/manifests/v1 HTTP/1.1\r\nHost: x\r\nAuthorization: {robot["Authorization"]}\r\n'
            f'Content-Type: {hansa_testing.OCI_INDEX}\r\nContent-Length: '
            f'{len(index)}\r\nExpect: 100-continue\r\n\r\n'.encode()
        )
        self.assertIn(b' 100 ', late.recv(4096))
        ok(self.url, 'DELETE', f'{NAMESPACES}/gone?purge=true')
        late.sendall(index)
        self.assertRegex(late.recv(4096), rb'^HTTP/1.1 40[13] ')  # 401 if the node has checked the robot's login again.

        blob = hansa_testing.sha256(b'{"private": 1}')
        self.assertEqual(call(self.urls[2], 'GET', f'/v2/gone/app/blobs/{blob}', None, RICH).status, 404)
        self.team('gone')
        self.assertNotIn('gone/app', json.dumps(ok(self.url, 'GET', '/v2/_hansa/activity?namespace=gone')))
        self.assertEqual(ok(self.url, 'GET', f'{NAMESPACES}/gone/robots'), {'robots': []})
        self.assertEqual(ok(self.url, 'GET', f'{NAMESPACES}/gone/repositories'), {'repositories': []})
        self.expect('gone/app', [robot], '')

    def test_concurrent_edits_do_not_overwrite_each_other(self):
        version = self.team('busy')['version']

        def describe(number):
            body = {'description': str(number), 'version': version}
            return call(self.urls[number], 'PATCH', f'{NAMESPACES}/busy', body, OWNER).status

        def add(number):
            body = {'group': f'g{number}', 'source': 'local', 'role': 'reader'}
            ok(self.urls[number % 3], 'PUT', f'{NAMESPACES}/busy/members', body, OWNER)

        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            self.assertEqual(sorted(pool.map(describe, range(3))), [200, 409, 409])
            list(pool.map(add, range(6)))
        self.assertEqual(len(ok(self.url, 'GET', f'{NAMESPACES}/busy')['members']), len(ROLES) + 6)


class Disks(Cluster, hansa_testing.TestCase):
    kind = 'disks'

    def test_every_role_against_every_action(self):
        self.team('matrix')
        namespace_testing.create_namespace(self.url, 'other')
        namespace_testing.push(self.url, 'matrix/app')
        users = {role: password_of(role) for role in ROLES}
        robots = {role: namespace_testing.create_robot(self.url, 'matrix', role, role) for role in list(ROLES)[:3]}
        for role, credential in [*users.items(), *robots.items()]:
            for repository in ('matrix', 'matrix/app', 'matrix/a/b'):
                self.assertEqual(rights(self.url, repository, credential), ROLES[role], (role, repository))
            self.assertEqual(rights(self.url, 'other/app', credential), '')
            self.assertEqual(rights(self.url, 'matrix-2/app', credential), 'r' if credential in users.values() else '')
            overwritten = namespace_testing.put_manifest(self.url, 'matrix/app', 'v1', credential).status
            self.assertEqual(overwritten, 403 if role == 'reader' else 201)
        self.assertEqual([rights(self.url, 'matrix/app', one) for one in (ROOT, RICH, {})], ['rwd', '', ''])

        scoped = login_testing.create_key(self.url, 'owner', OWNER, scopes=['repository:matrix/**:pull,push'])[1]
        token = login_testing.fetch_token(self.url, OWNER, 'repository:matrix/app:pull')
        self.assertEqual([rights(self.url, 'matrix/app', one) for one in (scoped, token)], ['rw', 'r'])
        callers = (
            users
            | {f'robot {role}': login for role, login in robots.items()}
            | {
                'scoped': scoped,
                'token': token,
                'rich': RICH,
                'anonymous': {},
                'root': ROOT,
                'admin scope': login_testing.create_key(self.url, 'root', ROOT, scopes=['admin'])[1],
            }
        )
        owners, here = {'owner', 'root'}, f'{NAMESPACES}/matrix'
        for method, path, body, admitted in [
            ('GET', here, None, set(callers) - {'scoped', 'token', 'rich', 'anonymous'}),
            ('GET', f'{here}/robots', None, owners | {'admin scope'}),
            (
                'PUT',
                f'{here}/repositories',
                {'repository': 'matrix/app', 'description': 'An app'},
                owners | {'maintainer', 'robot maintainer'},
            ),
            ('PATCH', here, {'history': {'keepContentFor': '100h'}}, owners),
            ('PUT', f'{here}/members', {'user': 'reader', 'role': 'reader'}, owners),
            ('PATCH', f'{here}/robots/reader', {'description': 'Pulls'}, owners),
            ('POST', '/v2/_hansa/apply', {'namespaces': [{'name': 'matrix'}], 'dryRun': True}, owners),
            ('POST', '/v2/_hansa/apply', {'namespaces': [{'name': 'new'}], 'dryRun': True}, {'root'}),
            ('PATCH', f'{NAMESPACES}/other', {'description': 'x'}, {'root'}),
            ('PATCH', here, {'quota': {'maxBytes': 10**9}}, {'root'}),
            ('PATCH', here, {'quota': None}, {'root'}),
            ('DELETE', f'{NAMESPACES}/other?purge=true', None, {'root'}),
            ('POST', NAMESPACES, {'name': 'other'}, {'root'}),
        ]:
            statuses = {name: call(self.url, method, path, body, one).status for name, one in callers.items()}
            self.assertEqual(
                {name for name, status in statuses.items() if status not in (401, 403, 404)},
                admitted,
                (method, path, body),
            )
            self.assertLess(statuses['root'], 300)
        shown = ok(self.url, 'GET', here, None, users['writer'])
        self.assertEqual(
            (shown['role'], {name for name, may in shown['may'].items() if may}), ('writer', {'pull', 'push'})
        )
        self.assertEqual(call(self.url, 'POST', '/zot/auth/apikey', {}, robots['maintainer']).status, 403)
        ping = login_testing.request('GET', f'{self.url}/v2/', robots['maintainer'] | {'X-ZOT-API-CLIENT': 'zot-ui'})
        self.assertEqual((ping.status, ping.headers.get('Set-Cookie')), (200, None))

    def test_an_outsider_learns_nothing_of_a_private_namespace(self):
        self.team('secret')
        blob = b'{"secret": 1}'
        digest = namespace_testing.push(self.url, 'secret/app', blob=blob)

        def names_seen_by(credential):
            query = urllib.parse.quote('{GlobalSearch(query: "secret") {Repos {Name}}}')
            found = ok(self.url, 'GET', f'/v2/_zot/ext/search?query={query}', None, credential)['data']['GlobalSearch']
            lists = [
                [one['Name'] for one in found['Repos']],
                ok(self.url, 'GET', '/v2/_catalog', None, credential)['repositories'],
                [one['name'] for one in ok(self.url, 'GET', NAMESPACES, None, credential)['namespaces']],
            ]
            return [any(name.startswith('secret') for name in names) for names in lists]

        self.registry.wait(lambda: names_seen_by(password_of('reader')) == [True] * 3, 'the search index')
        self.assertEqual(names_seen_by(RICH), [False] * 3)
        ok(self.urls[1], 'DELETE', f'{NAMESPACES}/secret/members?user=reader')
        self.assertEqual(names_seen_by(password_of('reader')), [False] * 3)
        for path in (f'referrers/{digest}', 'tags/list', f'blobs/{hansa_testing.sha256(blob)}'):
            self.assertEqual(call(self.url, 'GET', f'/v2/secret/app/{path}', None, RICH).status, 403)
        for source in ('&from=secret/app', ''):
            mount = f'/v2/loot/blobs/uploads/?mount={hansa_testing.sha256(blob)}{source}'
            self.assertEqual(call(self.url, 'POST', mount, None, RICH).status, 202)
        robot = namespace_testing.create_robot(
            self.url, namespace_testing.create_namespace(self.url, 'nosy')['name'], 'ci', 'maintainer'
        )
        for credential, path in [
            (RICH, f'{NAMESPACES}/{{}}'),
            (RICH, f'{NAMESPACES}/{{}}/repositories?repository=x'),
            (RICH, f'{NAMESPACES}/{{}}/robots'),
            (robot, '/v2/_hansa/can-i?action=pull&repository={}/app'),
        ]:
            answers = [call(self.url, 'GET', path.format(name), None, credential) for name in ('secret', 'absent')]
            self.assertEqual(answers[0].body.replace(b'secret', b'absent'), answers[1].body)

    def test_an_invalid_change_is_refused_whole_and_names_its_field(self):
        before = self.team('manifests')  # The routes of the distribution API have this word too.
        here = f'{NAMESPACES}/manifests'
        for field, change in [
            ('visibility', {'visibility': 'hidden'}),
            ('descripton', {'descripton': ''}),
            ('quota', {'quota': 5}),
            ('history.keepContentFor', {'history': {'keepContentFor': '14'}}),
            ('description', {'description': '\x1b[2J'}),
            (
                'members[1].user',
                {'members': [{'user': 'rich', 'role': 'reader'}, {'user': 'absent', 'role': 'reader'}]},
            ),
            ('members[1].user', {'members': [{'user': 'rich', 'role': 'reader'}] * 2}),
            ('members[0].source', {'members': [{'group': 'dev', 'role': 'reader'}]}),
            ('members[0].role', {'members': [{'user': 'rich', 'role': 'admin'}]}),
        ]:
            body = {'description': 'changed', 'version': before['version']} | change
            self.assertEqual(refusal(call(self.url, 'PATCH', here, body)), (400, field))
        self.assertEqual(refusal(call(self.url, 'PATCH', here, {'members': []})), (400, 'version'))
        for field, value in [('role', 'owner'), ('name', 'a/b'), ('expiresAt', '2001-01-01T00:00:00Z')]:
            body = {'name': 'ci', 'role': 'reader', field: value}
            self.assertEqual(refusal(call(self.url, 'POST', f'{here}/robots', body)), (400, field))
        for name, status in [('Team', 400), ('a/b', 400), ('hansa__internal', 400), ('manifests', 409)]:
            self.assertEqual(refusal(call(self.url, 'POST', NAMESPACES, {'name': name})), (status, 'name'))
        self.assertEqual((ok(self.url, 'GET', here), ok(self.url, 'GET', f'{here}/robots')), (before, {'robots': []}))

    def test_the_history_keeps_content_and_only_owners_purge_it_or_see_changes_of_members(self):
        self.team('past')
        robot, maintainer = namespace_testing.create_robot(self.url, 'past', 'ci', 'writer'), password_of('maintainer')
        first = namespace_testing.push(self.url, 'past/app', credential=robot)
        namespace_testing.push(self.url, 'past/app', credential=robot, blob=b'{"wrong": 1}')
        ok(self.url, 'DELETE', f'/v2/past/app/manifests/{first}', None, maintainer)

        def log(credential):
            entries = ok(self.urls[1], 'GET', '/v2/_hansa/activity?namespace=past', None, credential)['entries']
            return {(entry['action'], entry['user'], entry['method']) for entry in entries}

        self.assertEqual(log(maintainer), {('push', 'robot/past/ci', 'robot'), ('delete', 'maintainer', 'htpasswd')})
        self.assertEqual(
            {action for action, *_ in log(OWNER) - log(maintainer)},
            {'namespace_created', 'member_added', 'robot_created'},
        )
        self.assertEqual(
            call(self.url, 'GET', '/v2/_hansa/activity?namespace=past', None, RICH).json.get('entries', []), []
        )
        restored = ok(
            self.url, 'POST', '/v2/_hansa/restores', {'repository': 'past/app', 'tag': 'v1'}, password_of('writer')
        )
        self.assertEqual([(item['to'], item['outcome']) for item in restored['items']], [(first, 'restored')])
        ok(self.url, 'PATCH', f'{NAMESPACES}/past', {'history': {'keepContentFor': '0s'}})  # No minimum time remains.
        purges = [
            call(self.url, 'POST', '/v2/_hansa/purges', {'repository': 'past/app', 'all': True}, one).status
            for one in (maintainer, robot, RICH, OWNER)
        ]
        self.assertEqual(purges, [403, 403, 403, 200])

    def test_roles_and_robots_decide_during_an_outage_of_the_metadata_store(self):
        self.team('away')
        robot = namespace_testing.create_robot(self.url, 'away', 'ci', 'reader')
        namespace_testing.push(self.url, 'away/app')
        cluster = self.registry.cluster

        def pulls():
            return [
                call(self.url, 'GET', '/v2/away/app/manifests/v1', None, one).status for one in (OWNER, robot, RICH)
            ]

        self.assertEqual(pulls(), [200, 200, 403])
        self.addCleanup(cluster.settled)
        with cluster.paused(*(node.etcd_pid for node in cluster.nodes[1:])):
            self.assertEqual(call(self.url, 'GET', f'{NAMESPACES}/away', None, OWNER).status, 503)
            self.assertEqual(pulls(), [200, 200, 403])

    def test_a_namespace_that_covers_something_needs_confirmation(self):
        namespace_testing.push(self.url, 'claimed/app', credential=RICH)
        refused = call(self.url, 'POST', NAMESPACES, {'name': 'claimed'})
        self.assertEqual(refusal(refused), (409, 'confirm'))
        self.assertIn('the repositories claimed/app; the accessControl patterns claimed/**.', refused.body.decode())
        self.expect('claimed/app', [RICH], 'rwd')
        namespace_testing.create_namespace(self.url, 'claimed', confirm=True)
        self.expect('claimed/app', [RICH], '')


class Barriers(hansa_testing.TestCase):
    def test_a_pull_passes_one_barrier_for_its_login_its_namespace_and_its_lookup(self):
        hansa_testing.htpasswd(self.directory / 'users', {'root': 'root-secret'})
        config = {
            'cluster': {'readLease': '0s'},
            'http': {
                'auth': {'htpasswd': {'path': str(self.directory / 'users')}},
                'accessControl': {'adminPolicy': {'users': ['root']}, 'metrics': {'users': ['root']}},
            },
        }
        url = mirror_testing.Deployment(
            self.enterContext(contextlib.ExitStack()), self.directory / 'one', 'disks', config, nodes=1
        ).urls[0]
        namespace_testing.create_namespace(url, 'team')
        digest, pulls = namespace_testing.push(url, 'team/app'), 50

        def barriers():
            return cache_testing.sample(
                login_testing.request('GET', f'{url}/metrics', ROOT), 'hansa_metadata_barriers_total'
            )

        for credential in (ROOT, namespace_testing.create_robot(url, 'team', 'ci', 'reader')):
            for path in ('manifests/v1', f'blobs/{hansa_testing.sha256(b"{}")}', f'referrers/{digest}'):
                before = barriers()
                for _ in range(pulls):
                    ok(url, 'GET', f'/v2/team/app/{path}', None, credential)
                self.assertEqual((barriers() - before) // pulls, 1, path)  # Background work adds a few.


@pytest.mark.slow
class Bucket(Cluster, hansa_testing.TestCase):
    kind = 'bucket'
