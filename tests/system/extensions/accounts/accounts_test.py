"""Sessions, API keys and signing keys on one node: over HTTP and with `hansa auth`."""

import base64
import http.client
import http.cookies
import json
import signal
import socket

import hansa_testing

USERS = {'ann': 'first', 'bob': 'second', 'root': 'third'}
UI = {'X-ZOT-API-CLIENT': 'zot-ui'}
ALL = ['read', 'create', 'update', 'delete']
KEYS = '/zot/auth/apikey'
MANIFEST = '/v2/team/app/manifests/v1'
NEVER = '0001-01-01T00:00:00Z'


def cookies_of(response):
    return http.cookies.SimpleCookie('; '.join(response.headers.get_all('Set-Cookie', [])))


class AccountsCase(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.audit = self.directory / 'audit.log'
        access = {
            'repositories': {'**': {'policies': [{'groups': ['dev'], 'actions': ALL}]}},
            'groups': {'dev': {'users': ['ann']}},
            'metrics': {'users': ['ann']},
            'adminPolicy': {'users': ['root'], 'actions': ALL},
        }
        self.node = self.server(
            users=USERS,
            config={
                'http': {'auth': {'apikey': True}, 'accessControl': access},
                'log': {'audit': str(self.audit)},
                'extensions': {'metrics': {'enable': True}},
            },
        )
        self.node.push_image('team/app', 'v1', user='ann')

    def status(self, method, path, **options):
        return self.node.request(method, path, **options).status

    def get_json(self, path, method='GET', **options):
        response = self.node.request(method, path, **options)
        self.assertEqual(response.status, 200, response.body)
        return json.loads(response.body)

    def log_in(self, user):
        """Returns the headers of a browser that has logged in."""
        response = self.node.request('GET', '/v2/', headers=UI, user=user)
        self.assertEqual(response.status, 200, response.body)
        return UI | {'Cookie': 'session=' + cookies_of(response)['session'].value}

    def new_key(self, user='ann', headers=None, **fields):
        """Returns the key's description. Its member `login` is the value for `user=`."""
        response = self.node.request('POST', KEYS, json.dumps(fields), headers, user)
        self.assertEqual(response.status, 201, response.body)
        key = json.loads(response.body)
        return key | {'login': f'{key["user"]}:{key["apiKey"]}'}

    def token(self, user):
        answer = self.get_json('/v2/_hansa/token?scope=repository:team/app:pull', user=user)
        return {'Authorization': 'Bearer ' + answer['token']}

    def hansa(self, *words, check=True):
        return hansa_testing.run(hansa_testing.BINARY, 'auth', *words, self.node.config_file, check=check)

    def rewrite_htpasswd(self, users):
        hansa_testing.htpasswd(self.directory / 'next', users)
        (self.directory / 'next').replace(self.node.directory / 'htpasswd')
        self.node.process.send_signal(signal.SIGHUP)

    def audited(self, action):
        return [line for line in map(json.loads, self.audit.read_text().splitlines()) if line.get('action') == action]


class Sessions(AccountsCase):
    def test_only_a_password_from_the_web_interface_starts_a_session(self):
        cookies = cookies_of(self.node.request('GET', '/v2/', headers=UI, user='ann'))
        self.assertEqual(
            [cookies['session'][name] for name in ('httponly', 'samesite', 'max-age', 'secure')],
            [True, 'Lax', '7200', ''],
        )
        self.assertEqual((cookies['user'].value, cookies['user']['httponly']), ('ann', ''))
        proxied = self.node.request('GET', '/v2/', headers=UI | {'X-Forwarded-Proto': 'https'}, user='ann')
        self.assertTrue(cookies_of(proxied)['session']['secure'])
        for headers, user in (({}, 'ann'), (UI, 'ann:wrong'), (UI, self.new_key()['login'])):
            self.assertFalse(cookies_of(self.node.request('GET', '/v2/', headers=headers, user=user)))
        self.assertFalse(cookies_of(self.node.request('GET', MANIFEST, headers=self.log_in('ann'), user='ann')))

    def test_a_session_survives_a_restart_and_ends_with_the_logout(self):
        browser, other = self.log_in('ann'), self.log_in('ann')
        self.node.stop(signal.SIGKILL)
        self.node.start()
        self.assertEqual(self.status('GET', MANIFEST, headers=browser), 200)
        self.assertEqual(self.status('GET', MANIFEST, headers={'Cookie': browser['Cookie']}), 401)
        foreign = browser | {'Origin': 'https://other.example'}
        self.assertEqual(self.status('POST', '/zot/auth/logout', headers=foreign), 403)
        response = self.node.request('POST', '/zot/auth/logout', headers={'Cookie': browser['Cookie']})
        self.assertEqual((response.status, response.body), (200, b'{}'))
        self.assertEqual(
            {name: cookie['max-age'] for name, cookie in cookies_of(response).items()}, {'session': '0', 'user': '0'}
        )
        self.assertEqual([self.status('GET', MANIFEST, headers=each) for each in (browser, other)], [401, 200])
        self.assertEqual(self.status('POST', '/zot/auth/logout', headers=browser), 200)

    def test_a_new_password_ends_sessions_and_a_removed_user_also_loses_keys(self):
        browser, key = self.log_in('ann'), self.new_key()
        self.rewrite_htpasswd({'ann': 'changed'})
        hansa_testing.wait_for(lambda: self.status('GET', MANIFEST, headers=browser) == 401, 30, 'the session ends')
        self.assertEqual(self.status('GET', MANIFEST, user=key['login']), 200)
        self.rewrite_htpasswd({'bob': 'second'})
        hansa_testing.wait_for(lambda: self.status('GET', MANIFEST, user=key['login']) == 401, 30, 'the key is refused')

    def test_shared_caches_may_not_store_what_a_session_reads(self):
        response = self.node.request('GET', MANIFEST, headers=self.log_in('ann'))
        self.assertEqual(response.headers['Cache-Control'], 'no-store')

    def allow_origin(self, origin):
        self.node.stop()
        self.node.config['http']['allowOrigin'] = origin
        self.node.start()

    def test_only_a_named_origin_may_use_the_account_routes(self):
        origin = 'https://ui.example'
        browser = self.log_in('ann') | {'Origin': origin}
        self.allow_origin('*')
        self.assertEqual(self.status('POST', '/zot/auth/logout', headers=browser), 403)
        self.assertEqual(self.status('GET', KEYS, headers=browser), 401)
        self.allow_origin(origin)
        for method, path in (('GET', KEYS), ('POST', '/zot/auth/logout')):
            response = self.node.request(method, path, headers=browser)
            self.assertEqual((response.status, response.headers['Access-Control-Allow-Origin']), (200, origin), path)

    def test_users_see_and_revoke_only_their_own_sessions(self):
        browser, other, bob = self.log_in('ann'), self.log_in('ann'), self.log_in('bob')
        listed = self.get_json('/zot/auth/sessions', headers=browser)['sessions']
        self.assertEqual(sorted((each['user'], each['current']) for each in listed), [('ann', False), ('ann', True)])
        path = '/zot/auth/sessions?id=' + next(each['id'] for each in listed if not each['current'])
        self.assertEqual(self.get_json(path, 'DELETE', headers=bob), {'revoked': 0})
        self.assertEqual(self.get_json(path, 'DELETE', headers=browser), {'revoked': 1})
        self.assertEqual([self.status('GET', MANIFEST, headers=each) for each in (browser, other)], [200, 401])


class ApiKeys(AccountsCase):
    def test_a_key_and_its_tokens_work_until_it_is_revoked(self):
        key = self.new_key(None, self.log_in('ann'), label='ci')
        self.assertRegex(key['apiKey'], '^zak_[0-9a-f]{32}$')
        self.assertEqual((key['expirationDate'], key['lastUsed'], key['scopes']), (NEVER, NEVER, []))
        token = self.token(key['login'])
        self.assertEqual(self.status('GET', MANIFEST, user='root:' + key['apiKey']), 401)
        self.assertEqual(self.get_json(f'{KEYS}?id={key["uuid"]}', 'DELETE', user='bob'), {'revoked': 0})
        self.node.stop()
        self.node.start()
        [listed] = self.get_json(KEYS, user='ann')['apiKeys']
        self.assertNotEqual(listed['lastUsed'], NEVER)
        self.assertNotIn('apiKey', listed)
        self.assertEqual(self.status('GET', MANIFEST, user=key['login']), 200)
        self.assertEqual(self.status('GET', MANIFEST, headers=token), 200)
        self.assertEqual(self.status('POST', KEYS, body='{}', headers=token), 401)
        self.assertEqual(self.get_json(f'{KEYS}?id={key["uuid"]}', 'DELETE', user='ann'), {'revoked': 1})
        self.assertEqual(self.status('GET', MANIFEST, user=key['login']), 401)
        self.assertEqual(self.status('GET', MANIFEST, headers=token), 401)

    def test_scopes_restrict_a_key_and_add_nothing(self):
        self.node.push_image('other/app', 'v1', user='ann')
        requests = [
            ('GET', MANIFEST),
            ('GET', '/v2/other/app/manifests/v1'),
            ('POST', '/v2/team/app/blobs/uploads/'),
            ('DELETE', '/v2/team/app/manifests/absent'),
            ('GET', '/metrics'),
            ('GET', '/v2/_hansa/admin/apikeys'),
            ('GET', KEYS),
        ]
        for user, scopes, expected in (
            ('ann', [], [200, 200, 202, 404, 200, 403, 200]),
            ('ann', ['repository:team/**:pull'], [200, 403, 403, 403, 403, 403, 403]),
            ('ann', ['repository:team/*:push,delete', 'metrics', 'admin'], [403, 403, 202, 404, 200, 403, 403]),
            ('bob', ['repository:**:*', 'metrics'], [403] * 7),
            ('root', ['repository:**:*'], [200, 200, 202, 404, 403, 403, 403]),
            ('root', ['admin'], [403, 403, 403, 403, 403, 200, 403]),
        ):
            login = self.new_key(user, scopes=scopes)['login']
            self.assertEqual([self.status(*request, user=login) for request in requests], expected, (user, scopes))
        login = self.new_key(scopes=['repository:other/**:pull'])['login']
        self.assertEqual(self.get_json('/v2/_catalog', user=login)['repositories'], ['other/app'])
        self.assertEqual(self.status('GET', MANIFEST, headers=self.token(login)), 403)
        self.assertEqual(self.status('POST', KEYS, body='{}', user=login), 403)

    def test_a_refusal_blames_the_scopes_only_if_they_forbid_the_request(self):
        login = self.new_key('bob', scopes=['repository:team/**:pull'])['login']
        for method, path, text in (
            ('GET', MANIFEST, b'does not have permission'),
            ('DELETE', MANIFEST, b'the scopes of this API key'),
            ('GET', '/v2/other/app/tags/list', b'the scopes of this API key'),
            ('GET', KEYS, b'the scopes of this API key'),
        ):
            self.assertIn(text, self.node.request(method, path, user=login).body, (method, path))

    def test_only_the_log_explains_a_refused_login_and_it_names_only_known_users(self):
        key = self.new_key()['apiKey']
        bodies = {
            self.node.request('GET', '/v2/', user=login).body for login in ('ann:wrong', f'bob:{key}', f'{key}:x')
        }
        self.assertEqual(len(bodies), 1)
        self.node.stop()
        lines = [json.loads(line) for line in self.node.log().splitlines() if 'refused credentials' in line]
        self.assertEqual(
            [(line.get('user'), 'API key' in line['reason']) for line in lines],
            [('ann', False), ('bob', True), ('(not in htpasswd or accessControl.groups)', False)],
        )
        self.assertNotIn(key, self.node.log())

    def test_a_key_with_scopes_cannot_change_its_owners_stars(self):
        self.node.stop()
        self.node.config['extensions'] |= {'search': {'enable': True}, 'ui': {'enable': True}}
        self.node.start()
        login = self.new_key(scopes=['repository:**:*'])['login']
        self.assertEqual(self.status('PUT', '/v2/_zot/ext/userprefs?action=toggleStar&repo=team/app', user=login), 403)

    def test_a_password_that_changes_before_the_body_arrives_creates_no_key(self):
        login = base64.b64encode(b'ann:first').decode()
        with socket.create_connection(('127.0.0.1', self.node.port), 60) as connection:
            connection.sendall(
                f'POST {KEYS} HTTP/1.1\r\nHost: hub\r\nAuthorization: Basic {login}\r\n'
                'Expect: 100-continue\r\nContent-Length: 2\r\n\r\n'.encode()
            )
            answers = self.enterContext(connection.makefile('rb'))
            self.assertIn(b' 100 ', answers.readline())
            http.client.parse_headers(answers)
            self.rewrite_htpasswd({'ann': 'changed'})
            hansa_testing.wait_for(
                lambda: self.status('GET', '/v2/', user='ann:changed') == 200, 30, 'the new password works'
            )
            connection.sendall(b'{}')
            answers.readline()
        self.assertEqual(self.get_json(KEYS, user='ann:changed'), {'apiKeys': []})

    def test_bad_requests_create_no_key(self):
        for body in (
            '',
            '[]',
            '{"label": 1}',
            '{"scopes": ["read only"]}',
            '{"scope": ["admin"]}',
            '{"expirationDate": "soon"}',
            '{"expirationDate": "2020-01-01T00:00:00Z"}',
        ):
            self.assertEqual(self.status('POST', KEYS, body=body, user='ann'), 400, body)
        self.assertEqual(self.status('POST', KEYS, body=json.dumps({'label': 'x' * 9000}), user='ann'), 413)
        self.assertEqual(self.status('POST', KEYS, body='{}'), 401)
        for query in ('', '?id=', '?id=a&id=b'):
            self.assertEqual(self.status('DELETE', KEYS + query, user='ann'), 400, query)
        self.assertEqual(self.get_json(KEYS, user='ann'), {'apiKeys': []})

    def test_keys_are_refused_once_the_feature_is_off(self):
        key = self.new_key()
        token = self.token(key['login'])
        self.node.stop()
        self.node.config['http']['auth']['apikey'] = False
        self.node.start()
        self.assertEqual(self.status('GET', MANIFEST, user=key['login']), 401)
        self.assertEqual(self.status('GET', MANIFEST, headers=token), 401)
        self.assertEqual(self.status('GET', KEYS, user='ann'), 404)


class Administration(AccountsCase):
    def test_an_administrator_pages_through_keys_and_revokes_them(self):
        keys, path = [self.new_key(user) for user in ('ann', 'ann', 'bob')], '/v2/_hansa/admin/apikeys'
        first = self.get_json(path + '?n=2', user='root')
        second = self.get_json(f'{path}?n=2&last={first["next"]}', user='root')
        self.assertNotIn('next', second)
        self.assertEqual(
            [key['uuid'] for key in first['apiKeys'] + second['apiKeys']], sorted(key['uuid'] for key in keys)
        )
        for query, user, status in (('?user=bob', 'ann', 403), ('', 'root', 400), ('?id=unknown', 'root', 404)):
            self.assertEqual(self.status('DELETE', path + query, user=user), status, query)
        self.assertEqual(self.get_json(path + '?user=ann', 'DELETE', user='root'), {'revoked': 2})
        self.assertEqual([self.status('GET', '/v2/', user=key['login']) for key in keys], [401, 401, 200])

    def test_the_command_lists_and_revokes_and_the_audit_log_has_no_secret(self):
        browser, bob, key = self.log_in('ann'), self.log_in('bob'), self.new_key(label='a\x1b[2Jb')
        self.assertRegex(self.hansa('keys').stdout, rf'{key["uuid"]} +ann +never +never +- +a\\u001b\[2Jb')
        [session] = json.loads(self.hansa('sessions', '--user', 'bob', '--json').stdout)['sessions']
        self.assertEqual(self.hansa('revoke', check=False).returncode, 2)
        self.assertIn('no API key', self.hansa('revoke', '--key', 'unknown', check=False).stderr)
        self.assertRegex(
            self.hansa('revoke', '--user', 'Ann').stdout,
            '^revoked any tokens of "Ann", who has no sessions or API keys.* spelling',
        )
        self.assertEqual(self.hansa('revoke', '--user', 'ann').stdout, 'revoked 1 session\nrevoked 1 API key\n')
        self.assertEqual([self.status('GET', '/v2/', headers=each) for each in (browser, bob)], [401, 200])
        self.assertEqual(self.status('GET', '/v2/', user=key['login']), 401)
        self.hansa('revoke', '--session', session['id'])
        self.assertEqual(self.status('GET', '/v2/', headers=bob), 401)
        self.node.stop()
        for action, count in (('session_started', 2), ('session_revoked', 2), ('api_key_created', 1)):
            self.assertEqual(len(self.audited(action)), count, action)
        self.assertEqual(
            [(line['object'], line['method']) for line in self.audited('api_key_revoked')],
            [(key['uuid'], 'command_line')],
        )
        for secret in (key['apiKey'], browser['Cookie'].split('=')[1]):
            self.assertNotIn(secret, self.audit.read_text() + self.node.log())

    def test_an_administrator_revokes_a_stolen_key_from_another_machine(self):
        registry = f'http://{self.node.name}'

        def remotely(user, *words):
            hansa_testing.run(
                hansa_testing.BINARY, 'login', registry, '--username', user, '--password-stdin', stdin=USERS[user]
            )
            return hansa_testing.run(hansa_testing.BINARY, 'auth', *words, '--registry', registry, check=False)

        stolen, other = self.new_key(label='stolen'), self.new_key()
        token = self.token(stolen['login'])
        self.assertEqual(remotely('bob', 'revoke', '--key', stolen['uuid']).returncode, 1)
        self.assertEqual(self.status('GET', MANIFEST, headers=token), 200)

        [line] = [line for line in remotely('root', 'keys', '--user', 'ann').stdout.splitlines() if 'stolen' in line]
        self.assertEqual(remotely('root', 'revoke', '--key', line.split()[0]).stdout, 'revoked 1 API key\n')
        self.assertEqual([self.status('GET', MANIFEST, user=key['login']) for key in (stolen, other)], [401, 200])
        self.assertEqual(self.status('GET', MANIFEST, headers=token), 401)
        self.node.stop()
        self.assertEqual(
            [(event['subject'], event['object']) for event in self.audited('api_key_revoked')],
            [('root', stolen['uuid'])],
        )

    def test_tokens_outlive_a_rotation_unless_the_old_keys_are_revoked(self):
        before = self.token('ann')
        rotated = self.get_json('/v2/_hansa/admin/signing-keys', 'POST', user='root')['signingKeys']
        self.assertEqual([key['current'] for key in rotated], [False, True])
        after = self.token('ann')
        self.assertEqual([self.status('GET', MANIFEST, headers=each) for each in (before, after)], [200, 200])
        self.hansa('rotate', '--revoke-old')
        self.assertEqual(
            [self.status('GET', MANIFEST, headers=each) for each in (before, after, self.token('ann'))], [401, 401, 200]
        )
        self.assertEqual(len(json.loads(self.hansa('signing-keys', '--json').stdout)['signingKeys']), 1)
