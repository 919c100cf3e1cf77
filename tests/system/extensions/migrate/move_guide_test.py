"""Runs docs/how-to/migrate-from-another-registry.md from a real registry into three members."""

import contextlib
import json
import os
import ssl
import subprocess
import threading
import time

import pytest

import cluster_testing
import containers
import hansa_testing
import namespace_testing
import recovery_testing
import signers
import store_proxy
import tokens
import upstreams
import varied_content

pytestmark = pytest.mark.slow
GUIDE = recovery_testing.Guide('migrate-from-another-registry.md')
IMPORT = 'hansa import https://old.example.com'
REPOSITORIES = ('web/builds', 'web/charts/shop', 'web/shop', 'web/late')
BUILDS = ('e7', 'f1', 'a9', 'd4', 'b2', 'c8')  # The oldest first. The last one is pushed during the import.
BILL = 'application/spdx+json'


class Gateway(store_proxy.Proxy):
    """Stands before the source. It adds TLS, limits the rate of requests, and can hold the download of one blob."""

    REQUESTS_PER_SECOND = 30

    def __init__(self, target, tls):
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(tls.cert, tls.key)
        super().__init__(target)
        self.name, self.fault = f'localhost:{self.server_port}', self.admit
        self.allowance, self.refill_at, self.refusals = self.REQUESTS_PER_SECOND, None, 0
        self.held, self.reached, self.released = None, threading.Event(), threading.Event()

    def get_request(self):
        connection, address = super().get_request()
        return self.context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False), address

    def is_within_rate(self):
        """The second begins with the first refusal, so that a slow machine meets the limit too."""
        with self.lock:
            if self.refill_at and time.monotonic() >= self.refill_at:
                self.allowance, self.refill_at = self.REQUESTS_PER_SECOND, None
            self.allowance -= 1
            if self.allowance < 0:
                self.refusals += 1
                self.refill_at = self.refill_at or time.monotonic() + 1
            return self.allowance >= 0

    def admit(self, handler, request):
        if not self.is_within_rate():
            return handler.answer(429, [('Retry-After', 1), ('Content-Length', 0)], b'')
        if request.path.endswith(f'/blobs/{self.held}'):
            self.reached.set()
            self.released.wait()
        return handler.relay(request)

    @contextlib.contextmanager
    def holding(self, blob):
        self.held, self.reached, self.released = hansa_testing.sha256(blob), threading.Event(), threading.Event()
        try:
            yield
        finally:
            self.released.set()

    def blobs_read(self):
        """Returns the digests that were requested since the last call."""
        requests, self.requests = self.requests, []
        assert {request.method for request in requests} <= {'GET', 'HEAD'}
        return {one.path.rpartition('/')[2] for one in requests if one.method == 'GET' and '/blobs/' in one.path}


def tags_of(client, repository):
    return json.loads(client.request('GET', f'/v2/{repository}/tags/list').body).get('tags') or []


def pull(client, repository, reference):
    """Downloads an image with all its parts, and returns its digest."""
    body = client.expect(200, 'GET', f'/v2/{repository}/manifests/{reference}', None, varied_content.ACCEPT).body
    manifest = json.loads(body)
    for child in manifest.get('manifests', []):
        assert pull(client, repository, child['digest']) == child['digest']
    if 'config' in manifest:
        for blob in (manifest['config'], *manifest['layers']):
            client.blob(repository, blob['digest'])
    return hansa_testing.sha256(body)


def pull_all(client):
    return {f'{name}:{tag}': pull(client, name, tag) for name in REPOSITORIES for tag in tags_of(client, name)}


class Move(cluster_testing.TestCase):
    def test_from_debians_docker_registry(self):
        self.move(upstreams.DockerRegistry(self.directory / 'old'))

    @pytest.mark.nightly
    def test_from_distribution_3(self):
        self.move(upstreams.Distribution3(self.directory / 'old'))

    @pytest.mark.nightly
    def test_from_zot(self):
        if not upstreams.ZOT.exists():
            hansa_testing.missing_tool('zot was not found; build it with ./dev zot')
        self.move(hansa_testing.Server(self.directory / 'old', program=upstreams.ZOT))

    def move(self, source):
        self.source = self.enterContext(source)
        self.environment = dict(
            os.environ,
            HOME=str(self.directory),
            DOCKER_CONFIG=str(self.directory / 'docker'),
            HANSA_LOGINS_FILE=str(self.directory / 'logins.json'),
        )
        self.fill_source()
        self.protect_source()
        self.log_in_and_create_teams()
        self.check_dry_run()
        self.kill_an_import()
        self.import_during_pushes()
        self.import_from_read_only_source()
        self.check_content()
        self.check_retention()

    def tool(self, name, *words):
        if not (hansa_testing.CLIENTS / name).exists():
            hansa_testing.missing_tool(f'{name} is not installed')
        hansa_testing.run(hansa_testing.CLIENTS / name, *words, env=self.environment, cwd=self.directory)

    def start(self, command, *more, **values):
        """Starts a command of the guide."""
        values |= {'https://old.example.com': f'https://{self.gateway.name}', 'new.example.com': self.members[0].url}
        if command.startswith(IMPORT):
            more += ('--source-ca-file', self.tls.ca, '--allow-host', f'localhost:{self.service.server_port}')
        process = self.enterContext(
            subprocess.Popen(
                [hansa_testing.BINARY, *GUIDE.words(command, *more, **values)],
                env=self.environment,
                cwd=self.directory,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
        )
        self.addCleanup(process.kill)
        return process

    def finish(self, process, code=0, stdin=''):
        output = process.communicate(stdin, hansa_testing.CLIENT_SECONDS)[0]
        self.assertEqual(process.returncode, code, output)
        return output

    def hansa(self, command, **values):
        return self.finish(self.start(command, **values))

    def push_build(self, tag):
        self.content.push_image('web/builds', [tag], tag, created=f'2020-01-0{BUILDS.index(tag) + 1}T00:00:00Z')

    def fill_source(self):
        self.old = self.enterContext(contextlib.closing(namespace_testing.Client(f'http://{self.source.name}', {})))
        self.content = varied_content.Content(self.old)
        for tag in BUILDS[:-1]:
            self.push_build(tag)
        self.pinned = self.content.push_image('web/shop', [], 'pinned')['digest']
        self.signed = self.content.push_image('web/shop', ['v1', 'latest'], 'v1')['digest']
        self.platform = self.content.push_image('web/shop', [], 'platform')
        self.content.push_index('web/shop', hansa_testing.OCI_INDEX, self.platform)
        self.tool('helm', 'create', 'shop')
        self.tool('helm', 'package', 'shop')
        self.tool('helm', 'push', '--plain-http', 'shop-0.1.0.tgz', f'oci://{self.source.name}/web/charts')
        self.cosign = signers.Cosign(self.directory / 'cosign', login='ann:ann-secret')
        for legacy in (True, False):  # As a tag, and as a referrer.
            self.cosign.sign(f'{self.source.name}/web/shop@{self.signed}', legacy=legacy)
        self.tool(
            'oras',
            'attach',
            '--plain-http',
            '--artifact-type',
            BILL,
            f'{self.source.name}/web/shop@{self.platform["digest"]}',
            'shop/Chart.yaml',
        )

    def restart_source(self, changes):
        self.old.close()
        self.source.stop()
        hansa_testing.merge(self.source.config, changes)
        self.source.start()

    def protect_source(self):
        """Adds TLS, a limit and a token service, as Harbor and GitLab have them."""
        self.tls = hansa_testing.Certificates(self.directory / 'tls')
        self.service = self.enterContext(tokens.TokenServer(self.directory, {'mover': 'secret'}, tls=self.tls))
        self.restart_source(upstreams.token_login(self.service, is_zot=self.source.program == upstreams.ZOT))
        scopes = [f'repository:{name}:pull,push' for name in REPOSITORIES]
        self.old.credential = tokens.bearer(self.service.token(*scopes))
        self.gateway = Gateway(self.old.url, self.tls)
        self.addCleanup(self.gateway.stop)

    def log_in_and_create_teams(self):
        self.new = self.cluster(kind=cluster_testing.DisposableCluster, extra={'http': {'auth': {'localUsers': True}}})
        self.config = self.new.nodes[0].config
        namespace_testing.create_root(self.config)
        hansa_testing.run(hansa_testing.BINARY, 'users', 'create', 'ann', self.config, stdin='ann-secret\n')
        ann = namespace_testing.password_of('ann')
        self.members = [
            self.enterContext(contextlib.closing(namespace_testing.Client(url, ann))) for url in self.new.urls
        ]
        self.tool('crane', 'auth', 'login', self.gateway.name, '-u', 'mover', '-p', 'secret')  # Writes docker's file.
        self.finish(self.start('hansa login new.example.com', '-u', 'root'), stdin='root-secret')
        (self.directory / 'teams.yaml').write_text(containers.code_blocks(GUIDE.name, 'yaml')[0])
        self.hansa('hansa apply -f teams.yaml --show-secrets')

    def check_dry_run(self):
        self.assertIn(f'3 repositories with {len(pull_all(self.old))} tags', self.hansa(IMPORT + ' --dry-run'))
        self.assertEqual(pull_all(self.members[0]), {})

    def start_import_until_held(self):
        process = self.start(IMPORT)
        self.new.wait(lambda: self.gateway.reached.is_set() or process.poll() is not None, 120, 'the held download')
        if process.poll() is not None:
            self.fail(process.stdout.read())
        return process

    def kill_an_import(self):
        with self.gateway.holding(b'platform'):
            process = self.start_import_until_held()
            self.new.wait(lambda: BUILDS[0] in tags_of(self.members[0], 'web/builds'), 120, 'a build has arrived')
            process.kill()
            process.wait()
        self.assertIn(hansa_testing.sha256(BUILDS[0].encode()), self.gateway.blobs_read())

    def import_during_pushes(self):
        with self.gateway.holding(b'platform'):
            process = self.start_import_until_held()
            self.known = {digest for _, digest in self.content.blobs}
            self.push_build(BUILDS[-1])
            self.content.push_image('web/shop', ['latest'], 'v2')
            self.content.push_image('web/late', ['v1'], 'late')
        self.assertIn('web/shop:latest', self.finish(process, code=1))
        self.assertNotIn(hansa_testing.sha256(BUILDS[0].encode()), self.gateway.blobs_read())
        self.assertGreater(self.gateway.refusals, 0)

    def import_from_read_only_source(self):
        self.service.permits = lambda user, repository, action: user and action != 'push'
        if isinstance(self.source, upstreams.DockerRegistry):
            self.restart_source({'distribution': {'maintenance': {'readonly': {'enabled': True}}}})
        self.hansa(IMPORT)
        self.assertEqual(self.gateway.blobs_read(), {digest for _, digest in self.content.blobs} - self.known)
        names = containers.code_blocks(GUIDE.name, 'text')[0]
        (self.directory / 'names.txt').write_text(names.replace('sha256:HEX', self.pinned))
        self.hansa(IMPORT + ' --names names.txt')

    def check_content(self):
        expected = pull_all(self.old) | {f'web/shop:imported-{self.pinned[7:19]}': self.pinned}
        for member in self.members:
            member.close()  # The server may have closed an idle connection.
            self.assertEqual(pull_all(member), expected)
        member = self.members[2]
        referrers = member.expect(200, 'GET', f'/v2/web/shop/referrers/{self.platform["digest"]}')
        self.assertEqual([one['artifactType'] for one in json.loads(referrers.body)['manifests']], [BILL])
        for legacy in (True, False):
            self.assertTrue(self.cosign.verify(f'localhost:{member.port}/web/shop@{self.signed}', legacy))
        self.assertEqual(namespace_testing.call(member.url, 'GET', '/v2/web/shop/tags/list', credential={}).status, 401)

    def builds_after_collection(self):
        self.new.hansa('gc', self.config)
        return set(tags_of(self.members[1], 'web/builds'))

    def check_retention(self):
        code = self.hansa('hansa repositories order web/builds').split()[-1]
        self.assertEqual(self.builds_after_collection(), set(BUILDS))
        status = self.new.hansa('cluster', 'status', self.config, check=False)
        self.assertIn('retention waits in web/builds', status.stdout + status.stderr)
        self.hansa('hansa repositories order web/builds --confirm CODE', CODE=code)
        self.assertEqual(self.builds_after_collection(), set(BUILDS[-3:]))
