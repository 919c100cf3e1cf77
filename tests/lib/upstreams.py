"""Real registries as upstreams of a mirror: docker-registry, zot and Hansa, each open or behind a login."""
import base64
import http.server
import json
import os
import pathlib
import shutil
import subprocess
import threading
import time
import urllib.parse
import uuid

import hansa_testing as ht

ZOT = pathlib.Path(os.environ.get('ZOT_BIN', ht.CLIENTS / 'zot'))
USER, PASSWORD = 'mirror', 'a secret: with "quotes"'
BASIC = base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()
SERVICE, ISSUER = 'test-registry', 'test-issuer'
TOKEN_SECONDS = 3600


class DockerRegistry(ht.Server):
    """Debian's docker-registry, the reference implementation. `config` may have its section `auth`."""

    def start(self):
        program = shutil.which('docker-registry') or ht.missing_tool('docker-registry is not installed')
        self.config_file.write_text(json.dumps({
            'version': '0.1', 'log': {'level': 'error', 'accesslog': {'disabled': True}},
            'storage': {'filesystem': {'rootdirectory': str(self.root)}}, 'http': {'addr': f'127.0.0.1:{self.port}'},
            **({'auth': self.config['auth']} if 'auth' in self.config else {})}))
        with open(self.log_file, 'ab') as log:
            self.process = subprocess.Popen([program, 'serve', self.config_file], stdout=log, stderr=log)
        ht.wait_for(self.answers, ht.START_SECONDS, 'docker-registry answers')

    def answers(self):
        try:
            return self.request('GET', '/v2/').status in (200, 401)
        except OSError:
            return False


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b'=')


class TokenHandler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        if self.headers.get('Authorization') != f'Basic {BASIC}':
            return self.send_error(401)
        scopes = ' '.join(urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query).get('scope', [])).split()
        body = json.dumps({'token': self.server.token(scopes), 'expires_in': TOKEN_SECONDS}).encode()
        self.send_response(200)
        self.send_header('Content-Type', 'application/json')
        self.send_header('Content-Length', len(body))
        self.end_headers()
        return self.wfile.write(body)

    def do_POST(self):
        self.send_error(404)  # Clients then fall back to GET.


class TokenServer(http.server.ThreadingHTTPServer):
    """Docker's token service. It grants USER exactly the scopes that were requested, and everyone else nothing."""

    def __init__(self, directory):
        super().__init__(('127.0.0.1', ht.free_port()), TokenHandler)
        directory.mkdir(parents=True, exist_ok=True)
        self.realm = f'http://localhost:{self.server_port}/token'
        self.key, self.certificate = directory / 'token.key', directory / 'token.crt'
        ht.run('openssl', 'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', self.key, '-out', self.certificate,
               '-days', '2', '-subj', f'/CN={ISSUER}')
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        self.shutdown()
        self.server_close()

    def token(self, scopes):
        access = [{'type': kind, 'name': name, 'actions': actions.split(',')}
                  for kind, name, actions in (scope.split(':') for scope in scopes)]
        now = int(time.time())
        header = {'typ': 'JWT', 'alg': 'RS256', 'x5c': [''.join(self.certificate.read_text().splitlines()[1:-1])]}
        claims = {'iss': ISSUER, 'sub': USER, 'aud': SERVICE, 'exp': now + TOKEN_SECONDS, 'nbf': now - 60, 'iat': now - 60,
                  'jti': uuid.uuid4().hex, 'access': access}
        signed = b'.'.join(base64url(json.dumps(part).encode()) for part in (header, claims))
        signature = subprocess.run(['openssl', 'dgst', '-sha256', '-sign', self.key], input=signed, capture_output=True,
                                   check=True).stdout
        return (signed + b'.' + base64url(signature)).decode()


def start(stack, directory, kind):
    """Starts an upstream and returns its ht.Server. `stack` is the contextlib.ExitStack that stops it.

    `kind` is distribution, zot or hansa. The suffix "-login" adds token authentication, or htpasswd for Hansa.
    """
    product, _, login = kind.partition('-')
    if product == 'hansa':
        return stack.enter_context(ht.Server(directory, users={USER: PASSWORD} if login else None))
    if product == 'zot' and not ZOT.exists():
        ht.missing_tool('zot was not found; build it with ./dev zot')
    config = {}
    if login:
        tokens = TokenServer(directory)
        stack.callback(tokens.stop)
        common = {'realm': tokens.realm, 'service': SERVICE}
        config = ({'http': {'auth': {'bearer': common | {'cert': str(tokens.certificate)}}}} if product == 'zot' else
                  {'auth': {'token': common | {'issuer': ISSUER, 'rootcertbundle': str(tokens.certificate)}}})
    if product == 'zot':
        return stack.enter_context(ht.Server(directory, program=ZOT, config=config | {'log': {'level': 'error'}}))
    return stack.enter_context(DockerRegistry(directory, config=config))


def write_credentials(file, *hosts, password=PASSWORD):
    """Writes an extensions.sync.credentialsFile atomically, and returns its path."""
    new = file.with_suffix('.new')
    new.write_text(json.dumps({host: {'username': USER, 'password': password} for host in hosts}))
    new.replace(file)
    return str(file)
