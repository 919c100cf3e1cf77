"""Tests logins against a real OpenLDAP server."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import socket
import ssl
import tempfile
import time
import warnings

import hansa_testing
import slapd

ALICE = 'alice:alice-password'
USERS = {'alice': 'alice-password', 'bob': 'bob-password', 'Jürgen': 'jürgen-password'}
MORE_ENTRIES = (
    slapd.unit('remote', slapd.PEOPLE)
    + slapd.person('nested', 'x', f'ou=remote,{slapd.PEOPLE}')
    + slapd.person('locked', 'x', extra='employeeType: locked')
    + ''.join(
        slapd.person(uid, 'x', cn=f'{uid}{n}') for uid, count in [('twin', 2), ('triplet', 3)] for n in range(count)
    )
)
POLICY = {
    'repositories': {
        'dev/**': {'policies': [{'groups': [slapd.group_dn('dev')], 'actions': ['read']}]},
        'bobs/**': {'policies': [{'users': ['bob'], 'actions': ['read']}]},
    }
}
ALLOWED = 404  # The repositories do not exist.


def status(server, user, repository=None):
    return server.request('GET', f'/v2/{repository}/tags/list' if repository else '/v2/', user=user).status


def registry_options(section):
    return {
        'users': {'local': 'local-password'},
        'config': {'http': {'auth': {'ldap': section}, 'accessControl': POLICY}},
    }


class Logins(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.ldap = cls.enterClassContext(slapd.Slapd(directory / 'ldap', USERS, {'dev': ['alice']}))
        cls.ldap.modify(MORE_ENTRIES)
        section = cls.ldap.config(userFilter='(!(employeeType=locked))')
        cls.registry = cls.enterClassContext(hansa_testing.Server(directory / 'registry', **registry_options(section)))

    def registry_with(self, name, **changes):
        return self.server(name, **registry_options(self.ldap.config(**changes)))

    def test_password_and_groups_come_from_the_directory(self):
        self.assertEqual(status(self.registry, ALICE, 'dev/app'), ALLOWED)
        self.assertEqual(status(self.registry, 'bob:bob-password', 'dev/app'), 403)
        self.assertEqual(status(self.registry, 'Jürgen:jürgen-password'), 200)
        self.assertEqual(status(self.registry, 'local'), 200)

    def test_refusals_look_the_same(self):
        """The server accepts a bind with an empty password, so only Hansa can refuse it."""
        hansa_testing.run(
            'ldapwhoami', '-x', '-H', f'ldap://127.0.0.1:{self.ldap.port}', '-D', f'cn=alice,{slapd.PEOPLE}', '-w', ''
        )
        expected = self.registry.request('GET', '/v2/', user='local:wrong').body
        for user in ['alice:wrong', 'alice:', 'alice:\0', 'unknown:x', 'locked:x', 'nested:x', 'twin:x', 'triplet:x']:
            with self.subTest(user):
                response = self.registry.request('GET', '/v2/', user=user)
                self.assertEqual((response.status, response.body), (401, expected))

    def test_filter_characters_in_a_name_are_literal(self):
        """The refusals alone prove little, because Hansa also compares the name with that of the entry."""
        # Without escaping, the asterisk would find two entries, the backslash none, and a parenthesis would be an
        # error.
        names = ['star*', 'star', 'back\\41', 'open(', 'close)']
        self.ldap.modify(''.join(slapd.person(name, 'x', cn=f'special{n}') for n, name in enumerate(names)))
        self.assertEqual({name: status(self.registry, f'{name}:x') for name in names}, dict.fromkeys(names, 200))
        for name in ['*', 'ali*', 'alice)(uid=*', 'alice)', '\\61lice', 'alice\0']:
            self.assertEqual(status(self.registry, f'{name}:alice-password'), 401, name)

    def test_user_has_the_name_that_the_directory_stores(self):
        self.assertEqual(status(self.registry, 'BOB:bob-password', 'bobs/app'), ALLOWED)
        for name in [' bob', 'bob ', 'ｂob']:
            self.assertEqual(status(self.registry, f'{name}:bob-password'), 401, name)

    def test_concurrent_logins_do_not_mix_up_their_users(self):
        self.ldap.modify(''.join(slapd.person(f'user{n}', f'password{n}') for n in range(24)))
        attempts = [f'user{n}:password{n - n % 2}' for n in range(24)]
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            self.assertEqual(list(pool.map(lambda user: status(self.registry, user), attempts)), [200, 401] * 12)

    def test_subtree_search_finds_nested_entries(self):
        self.assertEqual(status(self.registry_with('subtree', subtreeSearch=True), 'nested:x'), 200)

    def test_api_key_follows_its_owners_entry(self):
        self.ldap.modify(slapd.person('leaver', 'x'))
        options = registry_options(self.ldap.config())
        options['config']['http']['auth']['apikey'] = True
        server = self.server(**options)
        keys = {}
        for user in [ALICE, 'LEAVER:x']:
            created = server.request(
                'POST', '/zot/auth/apikey', '{"label": "ci"}', {'Content-Type': 'application/json'}, user
            )
            keys[user] = json.loads(created.body)['apiKey']
        self.assertEqual(status(server, f'leaver:{keys["LEAVER:x"]}'), 200)
        self.ldap.modify(f'dn: cn=leaver,{slapd.PEOPLE}\nchangetype: delete\n')
        server.stop()  # A node remembers the directory's answers for some time.
        server.start()
        self.assertEqual(status(server, f'alice:{keys[ALICE]}', 'dev/app'), ALLOWED)
        self.assertEqual(status(server, f'leaver:{keys["LEAVER:x"]}'), 401)

    def test_tls_verifies_the_server(self):
        stranger = hansa_testing.Certificates(self.directory / 'stranger').ca
        for mode, keys in {
            'ldaps': {'insecure': False, 'port': self.ldap.tls_port},
            'starttls': {'startTLS': True},
        }.items():
            cases = {
                'trusted': ({'caCert': str(self.ldap.tls.ca)}, 200),
                'untrusted': ({'caCert': str(stranger)}, 503),
                'other-name': ({'caCert': str(self.ldap.tls.ca), 'address': '127.0.0.2'}, 503),
                'unchecked': ({'caCert': str(stranger), 'skipVerify': True}, 200),
            }
            for name, (more, expected) in cases.items():
                with self.subTest(f'{mode} {name}'):
                    server = self.registry_with(f'{mode}-{name}', **keys, **more)
                    self.assertEqual(status(server, ALICE), expected, server.log_warnings())
                    if expected == 503:
                        hansa_testing.wait_for(
                            lambda: 'cannot start TLS' in server.log(), 30, 'the log names the cause'
                        )
                    server.stop()

    def test_credentials_file_is_reloaded_and_never_logged(self):
        file = self.directory / 'credentials.json'
        file.write_text(json.dumps({'bindDN': slapd.SEARCHER_DN, 'bindPassword': 'outdated-password'}))
        server = self.registry_with('reload', credentialsFile=str(file))
        response = server.request('GET', '/v2/', user=ALICE)
        self.assertEqual(response.status, 503)
        self.assertNotIn(b'bindDN', response.body)
        file.write_text(self.ldap.credentials_file.read_text())
        hansa_testing.wait_for(lambda: status(server, ALICE) == 200, 60, 'the new credentials are used')
        server.stop()
        self.assertIn('the server refuses bindDN', server.log())
        self.assertNotRegex(server.log(), '(outdated|searcher|alice)-password')

    def test_no_password_is_sent_over_an_outdated_version_of_tls(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.ldap.tls.cert, self.ldap.tls.key)
        context.set_ciphers('ALL:@SECLEVEL=0')
        with warnings.catch_warnings(action='ignore', category=DeprecationWarning):
            context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_1
        listener = self.enterContext(socket.create_server(('127.0.0.1', 0)))
        listener.settimeout(60)
        server = self.registry_with(
            'outdated', insecure=False, port=listener.getsockname()[1], caCert=str(self.ldap.tls.ca)
        )
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            login = pool.submit(status, server, ALICE)
            advice = 'TLS'  # The library of Debian 13 does not even offer that version, so the handshake fails.
            with (
                contextlib.suppress(ssl.SSLError),
                context.wrap_socket(listener.accept()[0], server_side=True) as connection,
            ):
                advice = 'enable TLS 1.2 or later'
                self.assertNotIn(b'password', connection.recv(4096))
            self.assertEqual(login.result(), 503)
        server.stop()
        self.assertIn(advice, server.log())

    def test_unusable_settings_prevent_the_start(self):
        missing = str(self.directory / 'missing')
        for key, changes in {
            'userFilter': {'userFilter': '(sn=x'},
            'credentialsFile': {'credentialsFile': missing},
            'caCert': {'startTLS': True, 'caCert': missing},
            'baseDN': {'baseDN': None},
            'address': {'address': 'ldap://example.org'},
            'userAttribute': {'userAttribute': 'uid=*)(sn'},
        }.items():
            with self.subTest(key):
                server = self.server(key, ready=False, **registry_options(self.ldap.config(**changes)))
                self.assertEqual(server.process.wait(60), 1)
                self.assertIn(f'http.auth.ldap.{key}: ', server.log())


class Outages(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.ldap = self.enterContext(slapd.Slapd(self.directory / 'ldap', USERS, anonymous_search=True))

    def test_dead_server_fails_only_its_own_logins_until_it_is_back(self):
        server = self.server(**registry_options(self.ldap.config(credentialsFile=None)))
        self.assertEqual(status(server, ALICE), 200)
        self.ldap.stop()
        self.ldap.start()
        self.assertEqual(status(server, 'Jürgen:jürgen-password'), 200, 'the closed connection was not replaced')
        self.ldap.stop()
        self.assertEqual([status(server, user) for user in ['bob:bob-password', 'local']], [503, 200])
        self.ldap.start()
        self.assertEqual(status(server, 'bob:bob-password'), 200)

    def test_silent_server_fails_only_its_own_logins_and_frees_the_threads(self):
        """The kernel accepts connections for the stopped process, so the logins wait in a bind or a TLS handshake."""
        trust = {'caCert': str(self.ldap.tls.ca)}
        modes = {
            'plain': {},
            'starttls': trust | {'startTLS': True},
            'ldaps': trust | {'insecure': False, 'port': self.ldap.tls_port},
        }
        servers = [self.server(name, **registry_options(self.ldap.config(**keys))) for name, keys in modes.items()]
        os.kill(self.ldap.process.pid, signal.SIGSTOP)
        os.waitpid(self.ldap.process.pid, os.WUNTRACED)
        started = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(30) as pool:
            logins = [pool.submit(status, server, f'user{n}:x') for server in servers for n in range(10)]
            self.assertEqual([status(server, 'local') for server in servers], [200] * 3)
            self.assertEqual([login.result() for login in logins], [503] * 30)
        self.assertLess(time.monotonic() - started, 25)  # The limit is 5 s. The rest allows for a loaded machine.
        # A server joins its threads when it stops, so this would time out if one of them still waited.
        self.assertEqual([server.stop() for server in servers], [0] * 3)
