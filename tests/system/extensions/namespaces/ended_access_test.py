"""Tests that access which has ended, or will end, stays so, and that the commands and the audit log say it."""

import http.client
import json
import signal
import time

import bucket_testing
import hansa_testing
import login_testing
import namespace_testing
import push_mirror_testing
import store_proxy
import tokens
import trust_testing
from namespace_testing import NAMESPACES, ROOT, call, ok, refusal, rights

USERS = '/v2/_hansa/admin/users'
ROBOTS = f'{NAMESPACES}/team/robots'
ANN = namespace_testing.password_of('ann')


class Case:
    def start(self, config=None, **options):
        settings = {'http': {'auth': {'localUsers': True, 'apikey': True}}}
        hansa_testing.merge(settings, config or {})
        self.node = self.server(config=settings, **options)
        namespace_testing.create_root(self.node.config_file)
        return f'http://127.0.0.1:{self.node.port}'

    def hansa(self, *words, **options):
        return hansa_testing.run(hansa_testing.BINARY, *words, self.node.config_file, **options)

    def connect(self):
        connection = http.client.HTTPConnection('127.0.0.1', self.node.port, timeout=60)
        self.addCleanup(connection.close)
        return connection


class OneNode(Case, hansa_testing.TestCase):
    def test_can_i_says_no_for_those_who_cannot_log_in(self):
        url = self.start()
        ok(url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret'})
        namespace_testing.create_namespace(url, 'team', {'ann': 'reader'})
        robot = namespace_testing.create_robot(url, 'team', 'ci', 'reader')
        for command, name, credential in (('users', 'ann', ANN), ('robots', 'robot/team/ci', robot)):
            for verb, allowed in (('disable', False), ('enable', True)):
                self.hansa(command, verb, name)
                answer = ok(url, 'GET', f'/v2/_hansa/can-i?action=pull&repository=team/app&as={name}')
                self.assertEqual((answer['allowed'], rights(url, 'team/app', credential) == 'r'), (allowed, allowed))

    def test_the_removal_of_a_line_revives_no_password_that_the_file_had_ended(self):
        url = self.start(users={name: f'{name}-secret' for name in ('ann', 'bob', 'cy')})
        file, following = self.node.directory / 'htpasswd', self.directory / 'next'
        self.hansa('users', 'import', file)

        def status(credential):
            return call(url, 'GET', '/v2/', None, credential).status

        changed = hansa_testing.run('htpasswd', '-nbB', '-C', '4', 'ann', 'new-secret').stdout
        following.write_text(file.read_text().replace('bob:', 'bob:!') + changed)
        following.replace(file)
        hansa_testing.wait_for(lambda: status(namespace_testing.password_of('bob')) == 401, 60, 'the lock is in force')
        # The removal would replace a new password that is still pending.
        hansa_testing.wait_for(lambda: 'gave an imported user the new' in self.node.log(), 60, 'the password is stored')
        hansa_testing.htpasswd(following, {'dan': 'dan-secret'})
        following.replace(file)
        hansa_testing.wait_for(lambda: status(namespace_testing.password_of('dan')) == 200, 60, 'the lines are removed')
        credentials = [
            ANN,
            namespace_testing.password_of('bob'),
            login_testing.basic('ann', 'new-secret'),
            namespace_testing.password_of('cy'),
        ]
        self.assertEqual(list(map(status, credentials)), [401] * 4)
        for name in ('ann', 'cy'):
            hansa_testing.wait_for(lambda: ok(url, 'GET', f'{USERS}/{name}')['disabled'], 60, 'the removal is stored')
            self.hansa('users', 'enable', name)
        hansa_testing.wait_for(
            lambda: list(map(status, credentials)) == [401, 401, 200, 200], 20, 'only the current passwords work'
        )

    def test_a_credential_that_expires_obtains_none_that_outlives_it(self):
        issuer = self.enterContext(tokens.WorkloadIssuer())
        url = self.start(
            {'http': {'auth': {'bearer': {'oidc': [issuer.config(claimMapping={'username': 'claims.sub'})]}}}}
        )
        members = [{'user': 'job', 'source': 'workload', 'role': 'owner'}]
        ok(url, 'POST', NAMESPACES, {'name': 'team', 'members': members})
        namespace_testing.create_robot(url, 'team', 'lasting', 'reader')
        key = login_testing.create_key(url, 'root', ROOT, expirationDate=trust_testing.moment(3600))[1]

        def application(robot):
            return {'namespaces': [{'name': 'team', 'members': members, 'robots': [{'name': robot, 'role': 'reader'}]}]}

        for caller in (tokens.bearer(issuer.token('job', exp=int(time.time()) + 3600)), key):
            ok(
                url,
                'POST',
                ROBOTS,
                {'name': 'short', 'role': 'reader', 'expiresAt': trust_testing.moment(1800)},
                caller,
            )
            ok(url, 'POST', f'{ROBOTS}/short/secret', {}, caller)
            ok(url, 'PATCH', f'{ROBOTS}/lasting', {'disabled': True}, caller)
            for request in [
                ('POST', ROBOTS, {'name': 'new', 'role': 'reader'}),
                ('POST', f'{ROBOTS}/lasting/secret', {}),
                ('PATCH', f'{ROBOTS}/short', {'expiresAt': trust_testing.moment(7200)}),
                ('PATCH', f'{ROBOTS}/short', {'expiresAt': None}),
                ('PATCH', f'{ROBOTS}/lasting', {'disabled': False}),
                ('POST', '/v2/_hansa/apply', application('new')),
            ]:
                response = call(url, *request, caller)
                self.assertEqual((response.status, b'would outlive' in response.body), (403, True), request)
            ok(url, 'POST', '/v2/_hansa/apply', application('lasting') | {'deleteRobots': True}, caller)
        self.assertEqual(
            refusal(call(url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret'}, key)), (403, 'password')
        )
        self.assertEqual(
            refusal(call(url, 'PATCH', f'{USERS}/root', {'password': 'new-secret'}, key)), (403, 'password')
        )

    def test_every_route_checks_the_login_when_the_body_has_arrived(self):
        config = push_mirror_testing.config(push_mirror_testing.rule(f'http://127.0.0.1:{hansa_testing.free_port()}'))
        config['extensions'] |= {'search': {}, 'trust': {'cosign': True}}
        url = self.start(config)
        ok(url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret', 'admin': True})
        bodies = {
            '/v2/_hansa/admin/push-mirrors/confirm-deletes': b'{"mirror": "west", "count": 0}',
            '/v2/_zot/ext/search': b'{"query": "{__typename}"}',
            trust_testing.COSIGN: trust_testing.public_pem(trust_testing.new_key()),
            NAMESPACES: b'{"name": "late"}',
            USERS: b'{"name": "late", "password": "late-secret"}',
            '/zot/auth/apikey': b'{}',
        }
        pending = {path: self.connect() for path in bodies}
        for path, connection in pending.items():
            connection.request(
                'POST',
                path,
                None,
                ANN
                | {
                    'Content-Type': 'application/json',
                    'Content-Length': str(len(bodies[path])),
                    'Expect': '100-continue',
                },
            )
            self.assertIn(b' 100 ', connection.sock.recv(100))
        ok(url, 'PATCH', f'{USERS}/ann', {'disabled': True})
        for path, connection in pending.items():
            connection.send(bodies[path])
            self.assertEqual(connection.getresponse().status, 401, path)

    def test_commands_say_if_a_new_secret_cannot_be_used(self):
        url = self.start()
        namespace_testing.create_namespace(url, 'team')
        namespace_testing.create_robot(url, 'team', 'ci', 'reader')
        self.assertNotIn('warning', self.hansa('robots', 'rotate', 'team/ci').stdout)
        hansa_testing.wait_for(
            lambda: (
                call(url, 'PATCH', f'{ROBOTS}/ci', {'disabled': True, 'expiresAt': trust_testing.moment(2)}).status
                == 200
            ),
            60,
            'the expiry is set',
        )
        hansa_testing.wait_for(lambda: ok(url, 'GET', ROBOTS)['robots'][0]['expired'], 60, 'the robot expires')
        self.assertRegex(self.hansa('robots', 'rotate', 'team/ci').stdout, 'expired at .*--expires.*\n.*is disabled')
        self.assertIn('expired at', self.hansa('robots', 'enable', 'robot/team/ci').stdout)
        ok(url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret'})
        self.hansa('users', 'disable', 'ann')
        self.assertIn(
            '`hansa users enable ann`', self.hansa('users', 'reset-password', 'ann', stdin='new-secret\n').stdout
        )


class SlowCommits(Case, bucket_testing.TestCase):
    def test_a_locked_line_disables_its_user_despite_an_outage_and_a_crash(self):
        proxy = self.proxy()
        url = self.start(self.store.config(proxy.url), users={name: f'{name}-secret' for name in ('ann', 'bob')})
        file, following = self.node.directory / 'htpasswd', self.directory / 'next'
        self.hansa('users', 'import', file)
        with proxy.failing(store_proxy.only(lambda request: request.kind == 'PUT', store_proxy.error(503, 'SlowDown'))):
            following.write_text(file.read_text().replace('ann:', 'ann:!'))
            following.replace(file)
            hansa_testing.wait_for(
                lambda: call(url, 'GET', '/v2/', None, ANN).status == 401, 60, 'the lock is in force'
            )
            self.node.stop(signal.SIGKILL)
        del self.node.config['http']['auth']['htpasswd']
        self.node.start()
        self.assertEqual(
            [call(url, 'GET', '/v2/', None, who).status for who in (ANN, namespace_testing.password_of('bob'))],
            [401, 200],
        )
        hansa_testing.wait_for(lambda: ok(url, 'GET', f'{USERS}/ann')['disabled'], 60, 'the lock is stored')

    def test_a_lock_that_is_not_stored_yet_ends_every_credential_after_its_line_is_gone(self):
        proxy = self.proxy()
        url = self.start(self.store.config(proxy.url), users={'bob': 'bob-secret'})
        ok(url, 'POST', USERS, {'name': 'ann', 'password': 'ann-secret'})
        logins = [ANN, login_testing.start_session(url, ANN), login_testing.create_key(url, 'ann', ANN)[1]]
        logins += [login_testing.fetch_token(url, login, 'repository:app:pull') for login in logins]
        file, following = self.node.directory / 'htpasswd', self.directory / 'next'
        line = file.read_text()

        def statuses(*callers):
            return [login_testing.request('GET', f'{url}/v2/', caller).status for caller in callers]

        self.assertEqual(statuses(*logins), [200] * 6)
        with proxy.failing(store_proxy.only(lambda request: request.kind == 'PUT', store_proxy.error(503, 'SlowDown'))):
            for marker, lock in (('cy', 'ann:!\n'), ('dan', '')):
                following.write_text(lock + line.replace('bob:', f'{marker}:'))
                following.replace(file)
                hansa_testing.wait_for(
                    lambda: statuses(login_testing.basic(marker, 'bob-secret')) == [200], 60, 'the file is reloaded'
                )
            self.assertEqual(statuses(ROOT, *logins), [200] + [401] * 6)

    def test_a_change_is_audited_although_its_client_has_left(self):
        proxy, audit = self.proxy(), self.directory / 'audit.log'
        url = self.start(
            self.store.config(proxy.url) | {'log': {'audit': str(audit)}, 'extensions': {'trust': {'cosign': True}}}
        )
        namespace_testing.create_namespace(url, 'team')
        changes = {
            'robot_created': (ROBOTS, json.dumps({'name': 'ci', 'role': 'reader'})),
            'api_key_created': ('/zot/auth/apikey', '{}'),
            'trust_key_added': (trust_testing.COSIGN, trust_testing.public_pem(trust_testing.new_key())),
        }
        for action, (path, body) in changes.items():
            connection = self.connect()
            with proxy.failing(store_proxy.only(lambda request: request.kind == 'PUT', store_proxy.hang)):
                first = len(proxy.requests)
                connection.request('POST', path, body, ROOT)
                hansa_testing.wait_for(
                    lambda: any(request.kind == 'PUT' for request in proxy.requests[first:]), 60, 'the commit is sent'
                )
                connection.close()
                time.sleep(3.5)  # The server cancels a request 1 s after its client has left.
            hansa_testing.wait_for(lambda: action in audit.read_text(), 20, f'the audit log has {action}')
