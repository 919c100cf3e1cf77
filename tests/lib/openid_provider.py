"""A real OpenID provider (oidc-provider from npm), and a client that keeps cookies and logs in there.

    port = hansa_testing.free_port()
    url = f'http://localhost:{port}'
    with Provider(directory, [url]) as provider, hansa_testing.Server(directory, port=port,
    config=provider.config(url)):
        Visitor().log_in(url, 'alice')

By default the provider runs on 127.0.0.1, so a registry on localhost is another site for a browser. Its login page has
the field input[name=login] and the buttons #sign-in and #cancel. Its logout page has button[name=logout].
"""

import http.client
import http.cookies
import json
import pathlib
import re
import shutil
import subprocess
import urllib.parse

import cluster
import hansa_testing
import verdicts

PACKAGES = hansa_testing.CLIENTS / 'openid-provider'
SECRET = 'a secret: with+signs/that%need&escaping'
SCOPES = ['openid', 'profile', 'email', 'groups']
UI = {'X-ZOT-API-CLIENT': 'zot-ui'}  # the header with which a page uses its session
FORM = {'Content-Type': 'application/x-www-form-urlencoded'}
MAX_REDIRECTS = 10


def person(name, **claims):
    return {'email': f'{name}@example.org', 'email_verified': True, 'preferred_username': name, **claims}


PEOPLE = {'alice': person('alice', groups=['developers']), 'bob': person('bob')}


class Provider:
    """A provider with which the `registries`, given by their URLs, are registered. Can be used as a context manager.

    `people` maps each login name to its claims. tests/tools/openid-provider/provider.mjs lists the clients.
    """

    def __init__(self, directory, registries, people=PEOPLE, host='127.0.0.1'):
        if not shutil.which('node') or not (PACKAGES / 'node_modules/oidc-provider').is_dir():
            hansa_testing.missing_tool('oidc-provider is not installed; ./dev test installs it')
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.port, self.process = hansa_testing.free_port(), None
        self.issuer = f'http://{host}:{self.port}'
        self.client_key = hansa_testing.run('openssl', 'genrsa', '2048').stdout
        self.options = {
            'host': host,
            'port': self.port,
            'registries': registries,
            'people': people,
            'secret': SECRET,
            'clientKey': self.client_key,
        }

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        log_file = self.directory / 'provider.log'
        with open(log_file, 'ab') as log:
            self.process = subprocess.Popen(
                [
                    'node',
                    hansa_testing.ROOT / 'tests/tools/openid-provider/provider.mjs',
                    PACKAGES,
                    json.dumps(self.options),
                ],
                stdout=log,
                stderr=log,
            )

        def answers():
            assert self.process.poll() is None, log_file.read_text()
            return cluster.get(f'{self.issuer}/.well-known/openid-configuration')[0] == 200

        hansa_testing.wait_for(answers, 2 * hansa_testing.START_SECONDS, 'the OpenID provider answers')

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def change(self, **people):
        """Adds or replaces people. None removes a person."""
        assert Visitor().request('POST', f'{self.issuer}/people', json.dumps(people)).status == 204

    def log_out(self, visitor):
        """Ends the visitor's session at the provider, which tells the first registry."""
        page = visitor.request('GET', f'{self.issuer}/session/end').body.decode()
        form = f'logout=yes&xsrf={re.search(r"name=.xsrf. value=.([0-9a-zA-Z_-]+)", page)[1]}'
        response = visitor.request('POST', f'{self.issuer}/session/end/confirm', form, FORM)
        assert response.status == 303, (response.status, response.body)

    def section(self, key='oidc', **more):
        """Returns the settings for http.auth.openid.providers.KEY."""
        return {'issuer': self.issuer, 'clientid': key, 'clientsecret': SECRET, 'scopes': SCOPES, **more}

    def config(self, url, **more):
        """Returns the configuration of a registry at `url` that has this provider under the key "oidc"."""
        return {'http': {'externalUrl': url, 'auth': {'openid': {'providers': {'oidc': self.section(**more)}}}}}


class Visitor:
    """An HTTP client that keeps cookies by host name, as a browser does, and follows no redirect by itself."""

    def __init__(self):
        self.jars = {}

    def cookies(self, url):
        """Returns the cookies for the host of `url` as {name: Morsel}."""
        return self.jars.setdefault(urllib.parse.urlsplit(url).hostname, {})

    def connect(self, host):
        return http.client.HTTPConnection(host, timeout=60)

    def request(self, method, url, body=None, headers=None):
        """Returns the response, which has .status, .headers, .body and the absolute .location or None."""
        parts, jar = urllib.parse.urlsplit(url), self.cookies(url)
        sent = '; '.join(f'{name}={c.coded_value}' for name, c in jar.items() if parts.path.startswith(c['path']))
        connection = self.connect(parts.netloc)
        try:
            connection.request(
                method,
                parts._replace(scheme='', netloc='').geturl(),
                body,
                ({'Cookie': sent} if sent else {}) | (headers or {}),
            )
            response = connection.getresponse()
            response.body = verdicts.read_body(response, method, url)
        finally:
            connection.close()
        for field in response.headers.get_all('Set-Cookie', []):
            for name, cookie in http.cookies.SimpleCookie(field).items():
                jar[name] = cookie
                if not cookie.value:
                    del jar[name]
        location = response.headers['Location']
        response.location = location and urllib.parse.urljoin(url, location)
        return response

    def start_login(self, registry, provider='oidc', **query):
        """Returns the provider's URL to which the registry sends this visitor."""
        query = urllib.parse.urlencode({'provider': provider, **query}, quote_via=urllib.parse.quote)
        response = self.request('GET', f'{registry}/zot/auth/login?{query}')
        verdicts.require_ready(response.status == 302, (response.status, response.body))
        return response.location

    def authorize(self, url, name):
        """Signs in at the provider, or cancels if `name` is None. Returns the callback URL without visiting it."""
        for cookie in [cookie for cookie in self.cookies(url) if cookie.startswith('_session')]:
            del self.cookies(url)[cookie]  # The provider would remember the previous person.
        for _ in range(MAX_REDIRECTS):
            if '/zot/auth/callback/' in urllib.parse.urlsplit(url).path:
                return url
            response = (
                self.request('POST', url, f'login={name}' if name else 'cancel=yes')
                if '/interaction/' in url
                else self.request('GET', url)
            )
            assert response.location, (url, response.status, response.body)
            url = response.location
        raise AssertionError(f'the provider does not return to the registry: {url}')

    def log_in(self, registry, name, provider='oidc', headers=None, **query):
        """Runs a whole login and returns the response of the registry's callback."""
        return self.request('GET', self.authorize(self.start_login(registry, provider, **query), name), None, headers)
