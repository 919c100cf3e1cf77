"""Tests that changes to users, permissions and configuration apply without a restart, and that invalid ones do not."""

import itertools
import json
import os
import shutil
import signal
import threading
import time
import uuid

import pytest

import hansa_testing


@pytest.mark.fast
class Reload(hansa_testing.TestCase):
    def until(self, condition, seconds=20):
        """Polls until `condition` returns true."""
        end = time.monotonic() + seconds
        while not condition():
            self.assertLess(time.monotonic(), end, 'timed out waiting for the condition')
            time.sleep(0.02)

    def status(self, server, user, path='/v2/'):
        return server.request('GET', path, user=user).status

    def test_changed_password_file_is_reloaded(self):
        server = self.server(users={'alice': 'old', 'bob': 'word'})
        self.assertEqual(self.status(server, 'alice:old'), 200)
        users = server.directory / 'htpasswd'
        hansa_testing.htpasswd(server.directory / 'new', {'alice': 'fresh'})
        os.replace(server.directory / 'new', users)
        self.until(lambda: self.status(server, 'alice:fresh') == 200)
        # Passwords cached from the old file are no longer accepted.
        self.assertEqual(self.status(server, 'alice:old'), 401)
        self.assertEqual(self.status(server, 'bob:word'), 401)

    def test_password_file_behind_a_symlink_is_reloaded(self):
        server = self.server(users={'alice': 'old'})
        users, elsewhere = server.directory / 'htpasswd', server.directory / 'elsewhere/users'
        elsewhere.parent.mkdir()
        hansa_testing.htpasswd(elsewhere, {'alice': 'linked'})
        (server.directory / 'link').symlink_to(elsewhere)
        os.replace(server.directory / 'link', users)
        self.until(lambda: self.status(server, 'alice:linked') == 200)
        hansa_testing.htpasswd(elsewhere, {'alice': 'written'})
        self.until(lambda: self.status(server, 'alice:written') == 200)
        hansa_testing.htpasswd(elsewhere.parent / 'new', {'alice': 'replaced'})
        os.replace(elsewhere.parent / 'new', elsewhere)
        self.until(lambda: self.status(server, 'alice:replaced') == 200)

    def linked_server(self):
        """Starts a server whose password file is behind the symlink `current`. Only release 1 contains alice."""
        home = self.directory / 'site'
        for release, users in (('1', {'alice': 'a', 'bob': 'b'}), ('2', {'bob': 'b'})):
            (home / release).mkdir(parents=True)
            hansa_testing.htpasswd(home / release / 'htpasswd', users)
        (home / 'current').symlink_to('1')
        path = str(home / 'current/htpasswd')
        server = self.server(users={'alice': 'a', 'bob': 'b'}, config={'http': {'auth': {'htpasswd': {'path': path}}}})
        self.assertEqual(self.status(server, 'alice'), 200)
        return server, home

    def test_users_are_reloaded_when_a_parent_symlink_changes(self):
        server, home = self.linked_server()
        (home / 'next').symlink_to('2')
        os.replace(home / 'next', home / 'current')
        self.until(lambda: self.status(server, 'alice') == 401)
        self.assertEqual(self.status(server, 'bob'), 200)

    def test_users_are_reloaded_when_their_directory_is_recreated(self):
        server, home = self.linked_server()
        shutil.rmtree(home / '1')
        self.until(lambda: 'failed to reload the authentication settings' in server.log())
        for word in ('first', 'second'):
            (home / '1').mkdir(exist_ok=True)
            hansa_testing.htpasswd(home / '1/htpasswd', {'alice': word})
            self.until(lambda: self.status(server, f'alice:{word}') == 200)

    def test_users_are_reloaded_while_neighboring_files_change_constantly(self):
        server = self.server(users={'alice': 'old'})
        ended = threading.Event()

        def write():
            while not ended.wait(0.01):
                (server.directory / 'beside').write_text('x')

        writer = threading.Thread(target=write)
        writer.start()
        try:
            hansa_testing.htpasswd(server.directory / 'htpasswd', {'alice': 'fresh'})
            self.until(lambda: self.status(server, 'alice:fresh') == 200)
        finally:
            ended.set()
            writer.join()

    def test_missing_password_file_keeps_the_previous_users(self):
        server = self.server(users={'alice': 'old'})
        (server.directory / 'htpasswd').unlink()
        self.until(lambda: 'failed to reload the authentication settings' in server.log())
        self.assertEqual(self.status(server, 'alice:old'), 200)
        hansa_testing.htpasswd(server.directory / 'htpasswd', {'alice': 'fresh'})
        self.until(lambda: self.status(server, 'alice:fresh') == 200)

    def write_config(self, server, **access):
        server.config['http']['accessControl'] = access
        text = json.dumps(server.config)
        (server.directory / 'next').write_text(text)
        os.replace(server.directory / 'next', server.config_file)

    def test_changed_permissions_apply_without_a_restart(self):
        rights = {'repositories': {'**': {'policies': [{'users': ['alice'], 'actions': hansa_testing.ALL_ACTIONS}]}}}
        server = self.server(users={'alice': 'a', 'bob': 'b'}, config={'http': {'accessControl': rights}})
        server.push_image('team/app', 'v1', user='alice')
        path = '/v2/team/app/manifests/v1'
        self.assertEqual(self.status(server, 'bob', path), 403)
        self.assertEqual(server.request('GET', path).status, 401)
        self.write_config(server, repositories={'team/**': {'policies': [{'users': ['bob'], 'actions': ['read']}]}})
        self.until(lambda: self.status(server, 'bob', path) == 200)
        self.assertEqual(self.status(server, 'alice', path), 403)

    def test_invalid_configuration_is_logged_and_ignored(self):
        server = self.server()
        server.config_file.write_text('{"storage": {"rootDirectry": "x"}}')
        self.until(lambda: 'rootDirectry' in server.log())
        self.assertEqual(server.request('GET', '/v2/').status, 200)
        self.assertIsNone(server.process.poll())

    def test_switch_to_client_certificates_grants_no_access_before_a_restart(self):
        server = self.server(users={'alice': 'a'})
        certificates = hansa_testing.Certificates(server.directory / 'tls')
        del server.config['http']['auth']
        server.config['http']['tls'] = {
            'cert': str(certificates.cert),
            'key': str(certificates.key),
            'cacert': str(certificates.ca),
        }
        server.config_file.write_text(json.dumps(server.config))
        self.until(lambda: 'need a restart; keeping the previous users' in server.log())
        self.assertEqual(server.request('GET', '/v2/').status, 401)
        self.assertEqual(self.status(server, 'alice:a'), 200)

    def test_partly_written_configuration_grants_no_access(self):
        rights = {'repositories': {'**': {'anonymousPolicy': ['read']}}}
        server = self.server(config={'http': {'accessControl': rights}})

        def begin():
            return server.request('POST', '/v2/team/app/blobs/uploads/').status

        self.assertEqual(begin(), 403)
        del server.config['http']['accessControl']  # like a YAML file that is only partly written
        server.config_file.write_text(json.dumps(server.config))
        self.until(lambda: 'need a restart; keeping the previous users' in server.log())
        self.assertEqual(begin(), 403)

    def test_removed_access_control_stays_in_effect_until_a_restart(self):
        rights = {'repositories': {'**': {'defaultPolicy': ['read']}}}
        server = self.server(users={'alice': 'a'}, config={'http': {'accessControl': rights}})

        def begin():
            return server.request('POST', '/v2/team/app/blobs/uploads/', user='alice').status

        self.assertEqual(begin(), 403)
        del server.config['http']['accessControl']
        server.config_file.write_text(json.dumps(server.config))
        self.until(lambda: 'need a restart; keeping the previous users' in server.log())
        self.assertEqual(begin(), 403)

    def test_sighup_reports_changes_that_need_a_restart(self):
        server = self.server()
        server.config['http']['port'] = str(hansa_testing.free_port())
        server.config_file.write_text(json.dumps(server.config))
        server.process.send_signal(signal.SIGHUP)
        self.until(lambda: 'take effect only after a restart' in server.log())
        self.assertEqual(server.request('GET', '/v2/').status, 200)

    def reload_and_read(self, server, message, field):
        """Installs `server.config`, and returns a field of the log lines with this message from the reload."""

        def logged():
            return [
                json.loads(line) for line in server.log().splitlines() if line.startswith('{') and line.endswith('}')
            ]

        # A new warning marks the reload of this version, because one change can cause several reloads.
        version = server.config['distSpecVersion'] = f'0.{len(logged())}'
        (server.directory / 'next').write_text(json.dumps(server.config))
        os.replace(server.directory / 'next', server.config_file)

        def of_this_reload():
            return list(itertools.dropwhile(lambda line: f'"{version}"' not in line.get('warning', ''), logged()))

        self.until(lambda: any(line['message'] == 'loaded new configuration settings' for line in of_this_reload()), 60)
        return {line[field] for line in of_this_reload() if line['message'] == message}

    def test_each_reload_names_exactly_the_keys_that_wait_for_a_restart(self):
        server = self.server(users={'alice': 'a'}, config={'log': {'level': 'info'}})

        def waiting():
            return self.reload_and_read(server, 'some configuration changes take effect only after a restart', 'keys')

        server.config['http'] |= {'allowOrigin': 'https://ui.example', 'limits': {'uploads': 7}, 'realm': 'reloaded'}
        self.assertEqual(waiting(), {'http.allowOrigin, http.limits.uploads'})
        server.config['storage']['maxRepos'] = 5
        self.assertEqual(waiting(), {'http.allowOrigin, http.limits.uploads'})
        self.assertRegex(
            hansa_testing.run(hansa_testing.BINARY, 'verify', server.config_file).stderr,
            'http.limits.uploads: .* after a restart',
        )
        del server.config['http']['allowOrigin']
        server.config['http']['limits']['uploads'] = 1000  # the default
        self.assertEqual(waiting(), set())
        self.assertNotIn('restart', hansa_testing.run(hansa_testing.BINARY, 'verify', server.config_file).stderr)
        del server.config['http']['auth']  # A reload never removes the last login.
        self.assertEqual(waiting(), {'http.auth.htpasswd.path'})

    def test_a_reload_logs_the_warnings_of_verify(self):
        server = self.server(config={'log': {'level': 'info'}})
        server.config['extensions'] = server.config.get('extensions', {}) | {'lint': {}}
        logged = self.reload_and_read(server, 'configuration warning', 'warning')
        printed = hansa_testing.run(hansa_testing.BINARY, 'verify', server.config_file).stderr
        self.assertIn('extensions.lint: has no effect', printed)
        self.assertEqual(logged, {line.split(': warning: ')[1] for line in printed.splitlines()})

    def test_sighup_reopens_the_log_and_the_level_can_change(self):
        log = self.directory / 'own.log'
        server = self.server(config={'log': {'level': 'info', 'output': str(log)}})
        server.request('GET', '/v2/')
        self.until(lambda: 'HTTP API' in log.read_text())
        os.rename(log, self.directory / 'rotated.log')
        server.process.send_signal(signal.SIGHUP)
        self.until(lambda: log.exists() and 'loaded new configuration' in log.read_text())
        server.config['log']['level'] = 'error'
        server.config_file.write_text(json.dumps(server.config))
        self.until(lambda: self.quiet(server, log))

    def test_failed_reload_is_not_logged_as_successful(self):
        server = self.server()
        server.config_file.write_text('{')
        server.process.send_signal(signal.SIGHUP)
        self.until(lambda: 'failed to reload the configuration' in server.log())
        server.config_file.write_text(json.dumps(server.config))
        server.process.send_signal(signal.SIGHUP)
        self.until(lambda: 'loaded new configuration' in server.log())
        self.assertEqual(server.log().count('loaded new configuration'), 1)

    def test_changes_go_to_the_audit_log(self):
        audit = self.directory / 'audit.log'
        server = self.server(users={'alice': 'a'}, config={'log': {'audit': str(audit)}})
        server.push_blob('team/app', b'data', user='alice')
        self.assertEqual(server.request('GET', '/v2/', user='alice').status, 200)
        self.assertEqual(server.request('DELETE', '/v2/team/app/manifests/none', user='alice').status, 404)
        self.assertEqual(server.request('GET', '/v2/', user='alice:wrong').status, 401)
        lines = [json.loads(line) for line in audit.read_text().splitlines()]
        self.assertEqual(
            [(line['message'], line['subject'], line['action'], line.get('status')) for line in lines],
            [
                ('identity audit', 'alice', 'login', None),
                ('HTTP API Audit', 'alice', 'POST', 201),
                ('HTTP API Audit', 'alice', 'DELETE', 404),
                ('identity audit', 'alice', 'login_failed', None),
            ],
        )
        self.assertTrue(lines[1]['object'].startswith('/v2/team/app/blobs/uploads/'))
        self.assertEqual({line['clientIP'] for line in lines}, {'127.0.0.1'})
        self.assertEqual(audit.stat().st_mode & 0o777, 0o600)

    def quiet(self, server, log):
        marker, rotated = f'/{uuid.uuid4().hex}', self.directory / 'rotated.log'
        server.request('GET', marker)
        for path in (rotated, self.directory / 'next.log'):  # The second rotation follows the batch of the first.
            os.rename(log, path)
            server.process.send_signal(signal.SIGHUP)
            self.until(log.exists)
        return marker not in rotated.read_text()

    def test_permissions_decide_what_each_user_may_do(self):
        rights = {
            'groups': {'dev': {'users': ['bob']}},
            'repositories': {
                '**': {
                    'defaultPolicy': ['read'],
                    'anonymousPolicy': ['read'],
                    'policies': [{'users': ['alice'], 'actions': ['read', 'create']}],
                },
                'team/**': {'policies': [{'groups': ['dev'], 'actions': hansa_testing.ALL_ACTIONS}]},
            },
            'adminPolicy': {'users': ['root'], 'actions': hansa_testing.ALL_ACTIONS},
        }
        users = {name: name for name in ('alice', 'bob', 'root')}
        server = self.server(users=users, config={'http': {'accessControl': rights}})
        server.push_image('lib/app', 'v1', seed=1, user='alice')
        server.push_image('team/app', 'v1', seed=2, user='bob')
        manifest = server.request('GET', '/v2/lib/app/manifests/v1').body

        def put(user, tag):
            return server.request(
                'PUT', f'/v2/lib/app/manifests/{tag}', manifest, {'Content-Type': hansa_testing.OCI_MANIFEST}, user
            ).status

        self.assertEqual(put('alice', 'v2'), 201)  # create: a new tag
        other = json.dumps(dict(json.loads(manifest), annotations={'a': 'b'})).encode()
        moved = server.request(
            'PUT', '/v2/lib/app/manifests/v1', other, {'Content-Type': hansa_testing.OCI_MANIFEST}, 'alice'
        )
        self.assertEqual(moved.status, 403)  # moving a tag needs the update permission
        self.assertEqual(put('bob', 'v3'), 403)
        self.assertEqual(put(None, 'v3'), 401)
        self.assertEqual(put('root', 'v3'), 201)
        self.assertEqual(server.request('GET', '/v2/team/app/manifests/v1').status, 401)
        self.assertEqual(self.status(server, 'alice', '/v2/team/app/manifests/v1'), 403)
        self.assertEqual(server.request('DELETE', '/v2/lib/app/manifests/v1', user='alice').status, 403)
        self.assertEqual(server.request('DELETE', '/v2/lib/app/manifests/v1', user='root').status, 202)

        def names(user):
            return json.loads(server.request('GET', '/v2/_catalog', user=user).body)['repositories']

        self.assertEqual(names('alice'), ['lib/app'])
        self.assertEqual(names('bob'), ['lib/app', 'team/app'])
        self.assertEqual(names(None), ['lib/app'])

    def test_denied_request_gets_403_if_no_login_is_configured(self):
        rights = {'repositories': {'**': {'anonymousPolicy': ['read', 'create']}}}
        server = self.server(config={'http': {'accessControl': rights}})
        manifest = server.push_image('team/app', 'v1')
        other = dict(json.loads(server.request('GET', '/v2/team/app/manifests/v1').body), annotations={'a': 'b'})
        moved = server.request(
            'PUT', '/v2/team/app/manifests/v1', json.dumps(other).encode(), {'Content-Type': hansa_testing.OCI_MANIFEST}
        )
        self.assertEqual((moved.status, json.loads(moved.body)['errors'][0]['code']), (403, 'DENIED'), manifest)
