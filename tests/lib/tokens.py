"""Servers that issue signed tokens: Docker's token service, and an OpenID issuer of workload tokens. PyJWT signs."""

import base64
import collections
import datetime
import http.server
import json
import ssl
import threading
import time
import urllib.parse
import uuid

import jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

import hansa_testing

SERVICE, ISSUER = 'test-registry', 'test-issuer'
TOKEN_SECONDS = 3600
CURVES = {'ES256': ec.SECP256R1, 'ES384': ec.SECP384R1, 'ES512': ec.SECP521R1}
Request = collections.namedtuple('Request', 'method path query headers body')


def bearer(token):
    return {'Authorization': f'Bearer {token}'}


class SigningKey:
    """A new key pair for one algorithm of JWS."""

    def __init__(self, algorithm='ES256', key_id=None):
        self.algorithm, self.id = algorithm, key_id or uuid.uuid4().hex
        if algorithm in CURVES:
            self.private = ec.generate_private_key(CURVES[algorithm]())
        elif algorithm == 'EdDSA':
            self.private = ed25519.Ed25519PrivateKey.generate()
        else:
            self.private = rsa.generate_private_key(65537, 2048)

    def sign(self, claims, algorithm=None, **header):
        """Returns a token. Claims and header fields whose value is None are omitted."""
        claims, header = (
            {name: value for name, value in part.items() if value is not None}
            for part in (claims, {'kid': self.id} | header)
        )
        algorithm = algorithm or self.algorithm
        return jwt.encode(claims, jwt.Key.load(self.private, algorithm), algorithm, header)

    def jwk(self):
        public = self.private.public_key()
        fields = json.loads(jwt.algorithms.get_default_algorithms()[self.algorithm].to_jwk(public))
        if self.algorithm in CURVES:  # PyJWT 2.6 drops the leading zeros that RFC 7518 requires.
            for name in 'xy':
                value = getattr(public.public_numbers(), name).to_bytes((public.curve.key_size + 7) // 8, 'big')
                fields[name] = jwt.utils.base64url_encode(value).decode()
        return fields | {'kid': self.id, 'use': 'sig'}

    def pem(self, form=serialization.PublicFormat.SubjectPublicKeyInfo):
        return self.private.public_key().public_bytes(serialization.Encoding.PEM, form).decode()

    def certificate(self):
        """Returns a self-signed certificate in PEM."""
        name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, ISSUER)])
        now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
        builder = x509.CertificateBuilder(name, name, self.private.public_key(), 1, now - day, now + 2 * day)
        signed = builder.add_extension(x509.BasicConstraints(True, None), True).sign(
            self.private, None if self.algorithm == 'EdDSA' else hashes.SHA256()
        )
        return signed.public_bytes(serialization.Encoding.PEM).decode()


class JsonHandler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        request = Request(
            self.command,
            url.path,
            urllib.parse.parse_qs(url.query),
            self.headers,
            self.rfile.read(int(self.headers.get('Content-Length', 0))).decode(),
        )
        self.server.requests.append(request)
        self.server.answering.wait()
        status, document, *headers = self.server.answer(request)
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header('Content-Type', 'application/json')
        self.send_header('Content-Length', len(body))
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


class JsonServer(http.server.ThreadingHTTPServer):
    """A running server that records its `requests`. A subclass defines answer(request), which returns (status, JSON).

    Headers may follow as (name, value). `tls` is an hansa_testing.Certificates. While the event `answering` is cleared,
    requests hang. It is a context manager.
    """

    def __init__(self, tls=None):
        super().__init__(('127.0.0.1', hansa_testing.free_port()), JsonHandler)
        self.url = f'{"https" if tls else "http"}://localhost:{self.server_port}'
        self.requests, self.answering = [], threading.Event()
        self.answering.set()
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.cert, tls.key)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, *_):
        pass  # Tests make clients give up on purpose.

    def stop(self):
        self.answering.set()
        self.shutdown()
        self.server_close()

    def __exit__(self, *_):
        self.stop()


class TokenServer(JsonServer):
    """Docker's token service, for GET with Basic credentials.

    `users` maps names to passwords. `permits(user, repository, action)` selects what a token grants of the requested
    scopes, and `user` is '' for an anonymous client. By default users get everything and anonymous clients a 401.
    """

    def __init__(self, directory, users, permits=None, algorithm='RS256', tls=None):
        self.users, self.permits, self.key = users, permits, SigningKey(algorithm)
        directory.mkdir(parents=True, exist_ok=True)
        self.certificate = directory / 'token.crt'
        self.certificate.write_text(self.key.certificate())
        super().__init__(tls)
        self.realm = f'{self.url}/token'

    def config(self):
        """Returns http.auth.bearer for Hansa and zot."""
        return {'realm': self.realm, 'service': SERVICE, 'cert': str(self.certificate)}

    def token(self, *scopes, **claims):
        """Returns a token for scopes such as 'repository:a/b:pull,push'. `claims` replace the default ones."""
        access = [
            {'type': kind, 'name': name, 'actions': actions.split(',')}
            for kind, name, actions in (scope.split(':') for scope in scopes)
        ]
        now = int(time.time())
        defaults = {
            'iss': ISSUER,
            'sub': 'someone',
            'aud': SERVICE,
            'exp': now + TOKEN_SECONDS,
            'nbf': now - 60,
            'iat': now - 60,
            'jti': uuid.uuid4().hex,
            'access': access,
        }
        return self.key.sign(
            defaults | claims, kid=None, x5c=[''.join(self.certificate.read_text().splitlines()[1:-1])]
        )

    def answer(self, request):
        if request.method != 'GET':
            return 404, {}  # Clients then fall back to GET.
        pair = base64.b64decode(request.headers.get('Authorization', '').removeprefix('Basic ')).decode()
        user, _, password = pair.partition(':')
        if not (self.users.get(user) == password if user else self.permits):
            return 401, {'errors': [{'code': 'UNAUTHORIZED', 'message': 'the token service refuses this login'}]}
        scopes = []
        for kind, name, actions in (scope.split(':') for scope in ' '.join(request.query.get('scope', [])).split()):
            granted = [action for action in actions.split(',') if not self.permits or self.permits(user, name, action)]
            scopes.append(f'{kind}:{name}:{",".join(granted)}')
        return 200, {'token': self.token(*scopes, sub=user), 'expires_in': TOKEN_SECONDS}


class WorkloadIssuer(JsonServer):
    """The discovery document and the `keys` of a Kubernetes API server or a CI system. The first key signs."""

    AUDIENCE = 'registry'

    def __init__(self, tls=None, algorithm='ES256'):
        self.keys = [SigningKey(algorithm)]
        super().__init__(tls)

    def config(self, **more):
        """Returns an element of http.auth.bearer.oidc, in which the subject is the user name."""
        return {'issuer': self.url, 'audiences': [self.AUDIENCE], 'claimMapping': {'username': 'claims.sub'}} | more

    def claims(self, subject, **claims):
        now = int(time.time())
        return {
            'iss': self.url,
            'sub': subject,
            'aud': [self.AUDIENCE],
            'exp': now + TOKEN_SECONDS,
            'iat': now,
        } | claims

    def token(self, subject, **claims):
        return self.keys[0].sign(self.claims(subject, **claims))

    def answer(self, request):
        if request.path == '/openid/v1/jwks':
            return 200, {'keys': [key.jwk() for key in self.keys]}
        if request.path == '/.well-known/openid-configuration':
            return 200, {
                'issuer': self.url,
                'jwks_uri': f'{self.url}/openid/v1/jwks',
                'response_types_supported': ['id_token'],
                'subject_types_supported': ['public'],
                'id_token_signing_alg_values_supported': sorted({key.algorithm for key in self.keys}),
            }
        return 404, {}
