"""Follows the guide's recipe for Keycloak, and removes people there."""

import json
import pathlib
import re
import shutil
import tempfile

import pytest

import hansa_testing
import keycloak
import login_testing
import policy_testing

pytestmark = [pytest.mark.nightly, pytest.mark.slow]
TAGS, ALL_KEYS = '/v2/app/tags/list', '/v2/_hansa/admin/apikeys'


class WithKeycloak(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        cls.addClassCleanup(shutil.rmtree, directory, ignore_errors=True)
        cls.port = hansa_testing.free_port()
        cls.url = f'http://localhost:{cls.port}'
        cls.keycloak = cls.enterClassContext(keycloak.Keycloak(directory, cls.url))

    def registry(self, **changes):
        guide = (hansa_testing.ROOT / 'docs/how-to/log-in-with-openid.md').read_text()
        http, permissions = (json.loads(block)['http'] for block in re.findall(r'```json\n(.*?)```', guide, re.DOTALL))
        hansa_testing.merge(http, permissions)
        credentials = self.directory / 'oidc.json'
        credentials.write_text(json.dumps({'clientid': 'hansa', 'clientsecret': keycloak.SECRET}))
        del http['auth']['openid']['providers']['github']
        provider = {'issuer': self.keycloak.issuer, 'credentialsFile': str(credentials)} | changes
        hansa_testing.merge(http, {'externalUrl': self.url, 'auth': {'openid': {'providers': {'oidc': provider}}}})
        return self.server(port=self.port, config={'http': http})

    def statuses(self, credentials, path=TAGS):
        return [login_testing.request('GET', self.url + path, credential).status for credential in credentials]

    def developer(self, name):
        """Returns the path of a new user, and the user's session and key."""
        user = self.keycloak.add_user(name, 'developers')
        session = login_testing.session_of(self.keycloak.log_in(name), self.url)
        credentials = [session, login_testing.create_key(self.url, f'{name}@example.org', session)[1]]
        self.assertEqual(self.statuses(credentials) + self.statuses(credentials, ALL_KEYS), [404, 404, 403, 403])
        return user, credentials

    def test_the_next_user_with_an_address_does_not_revive_old_credentials(self):
        self.registry()
        user, old = self.developer('ann')
        self.keycloak.admin('DELETE', user)
        self.keycloak.add_user('ann', 'admins')
        new = login_testing.session_of(self.keycloak.log_in('ann'), self.url)
        self.assertEqual(self.statuses([new, *old], ALL_KEYS), [200, 401, 401])

    def test_a_disabled_user_creates_no_key_and_loses_the_others(self):
        server = self.registry()
        (first, eager), (second, idle) = self.developer('bob'), self.developer('carl')
        for user in (first, second):
            self.keycloak.admin('POST', f'{user}/logout')
            self.keycloak.admin('PUT', user, {'enabled': False})
        self.assertIn(login_testing.request('POST', f'{self.url}/zot/auth/apikey', eager[0], '{}').status, (401, 403))
        policy_testing.reload(server, {'http': {'auth': {'recheckInterval': '2s'}}})
        hansa_testing.wait_for(lambda: self.statuses(eager + idle) == [401] * 4, 60, 'the sessions and keys have ended')

    def test_a_logout_ends_the_session_and_keeps_the_key(self):
        self.registry(scopes=['openid', 'email'])
        user, credentials = self.developer('dora')
        self.keycloak.admin('POST', f'{user}/logout')
        hansa_testing.wait_for(lambda: self.statuses(credentials) == [401, 404], 60, 'only the session has ended')

    def test_skopeo_deletes_with_the_token_service(self):
        self.keycloak.add_user('eve')
        keys = self.directory / 'keys.json'
        keys.write_bytes(login_testing.request('GET', f'{self.keycloak.issuer}/protocol/openid-connect/certs', {}).body)
        server = self.server(
            config={
                'http': {
                    'auth': {
                        'bearer': {
                            'realm': f'{self.keycloak.issuer}/protocol/docker-v2/auth',
                            'service': 'registry',
                            'cert': str(keys),
                        }
                    }
                }
            }
        )
        hansa_testing.make_layout(self.directory / 'layout')
        image, login = f'docker://{server.name}/app:v1', f'eve:{keycloak.PASSWORD}'
        hansa_testing.run(
            'skopeo',
            '--insecure-policy',
            'copy',
            '--dest-tls-verify=false',
            '--dest-creds',
            login,
            f'oci:{self.directory}/layout:v1',
            image,
        )
        hansa_testing.run('skopeo', 'delete', '--tls-verify=false', '--creds', login, image)
        self.assertNotEqual(
            hansa_testing.run(
                'skopeo', 'inspect', '--tls-verify=false', '--creds', login, image, check=False
            ).returncode,
            0,
        )
