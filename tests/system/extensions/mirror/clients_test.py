"""Runs unmodified clients through a mirror of real registries.

Each class has one deployment that mirrors several upstreams, each below its own name. Every client pulls content that
the mirror has not seen yet. The default tier uses each deployment and each upstream but zot once. HANSA_FULL runs all
combinations.
"""

import atexit
import contextlib
import functools
import json
import pathlib
import shutil
import tempfile
import unittest

import pytest

import hansa_testing
import mirror_testing
import real_clients
import upstreams
from tool_testing import environment

pytestmark = [pytest.mark.release_only, pytest.mark.slow]

CRANE, ORAS, HELM, COSIGN = (hansa_testing.CLIENTS / name for name in ('crane', 'oras', 'helm', 'cosign/bin/cosign'))
KINDS = [product + login for product in ('distribution', 'hansa', 'zot') for login in ('', '-login')]
CHART, SBOM = '1.2.3+build', 'application/vnd.test.sbom'
COSIGN_FORMATS = {'bundle': [], 'legacy': ['--new-bundle-format=false']}


class Publisher:
    """An upstream, and the clients that push to it with its password."""

    def __init__(self, kind):
        self.kind, self.home = kind, pathlib.Path(tempfile.mkdtemp(prefix='hansa-upstream-'))
        stack = contextlib.ExitStack()
        atexit.register(stack.close)
        stack.callback(shutil.rmtree, self.home, ignore_errors=True)
        self.host = upstreams.start(stack, self.home / 'server', kind).name
        self.env = environment(self.home)
        logins = {self.host: {'auth': upstreams.BASIC}} if kind.endswith('-login') else {}
        (self.home / '.docker/config.json').write_text(json.dumps({'auths': logins}))

    def run(self, *words):
        return hansa_testing.run(*words, env=self.env, cwd=self.home).stdout

    def push_image(self, repository, tag='v1'):
        layout = pathlib.Path(tempfile.mkdtemp(dir=self.home))
        digest = hansa_testing.make_layout(layout, seed=f'{self.kind} {repository} {tag}')
        self.run(CRANE, 'push', '--insecure', layout, f'{self.host}/{repository}:{tag}')
        return digest


publisher = functools.cache(Publisher)  # Classes that run in one process share their upstreams.


class Clients:
    kind, default_upstreams = None, ()

    @classmethod
    def setUpClass(cls):
        real_clients.require()
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.publishers = [publisher(kind) for kind in (KINDS if hansa_testing.FULL else cls.default_upstreams)]
        entries = [
            {
                'urls': [f'http://{one.host}'],
                'onDemand': True,
                'content': [{'prefix': '**', 'destination': f'/{one.kind}'}],
            }
            for one in cls.publishers
        ]
        # containerd asks for the upstream's own names, and says in ?ns= which upstream it means.
        entries += [
            {
                'urls': [f'http://{one.host}'],
                'onDemand': True,
                'content': [{'prefix': '*/containerd'}],
                'namespaces': [f'{one.kind}.example'],
            }
            for one in cls.publishers
        ]
        entries = [entry | {'allowedHosts': upstreams.TOKEN_SERVICES} for entry in entries]
        secured = [one.host for one in cls.publishers if one.kind.endswith('-login')]
        credentials = upstreams.write_credentials(cls.directory / 'credentials.json', *secured)
        cls.mirror = mirror_testing.Deployment(
            stack, cls.directory / 'mirror', cls.kind, mirror_testing.sync_config(*entries, credentialsFile=credentials)
        )
        cls.hosts = [mirror_testing.host_of(url).replace('127.0.0.1', 'localhost') for url in cls.mirror.urls]

    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=self.directory))
        self.env = environment(self.home)
        self.repository = f'{self.kind}/{self._testMethodName.removeprefix("test_")}'
        self.addCleanup(lambda: print(self.mirror.warnings()))

    def run_tool(self, *words, check=True):
        return hansa_testing.run(*words, env=self.env, cwd=self.home, check=check)

    def mirrored(self, upstream, node=0):
        return f'{self.hosts[node % len(self.hosts)]}/{upstream.kind}/{self.repository}'

    def test_crane(self):
        for upstream in self.publishers:
            digest = upstream.push_image(self.repository)
            upstream.push_image(self.repository, 'a')
            self.assertEqual(
                self.run_tool(CRANE, 'ls', '--insecure', self.mirrored(upstream)).stdout.split(), ['a', 'v1']
            )
            self.run_tool(
                CRANE, 'pull', '--insecure', '--format', 'oci', f'{self.mirrored(upstream, 1)}:v1', upstream.kind
            )
            self.run_tool(CRANE, 'validate', '--insecure', '--remote', f'{self.mirrored(upstream, 2)}@{digest}')
            # This copy mounts blobs that the mirror may not have yet.
            self.run_tool(
                CRANE, 'copy', '--insecure', f'{self.mirrored(upstream)}:a', f'{self.hosts[0]}/local:{upstream.kind}'
            )
            mirror_testing.pull(self.mirror.urls[-1], 'local', upstream.kind)

    def test_skopeo(self):
        for upstream in self.publishers:
            digest = upstream.push_image(self.repository)
            self.run_tool(
                'skopeo',
                'copy',
                '--insecure-policy',
                '--src-tls-verify=false',
                f'docker://{self.mirrored(upstream)}:v1',
                f'dir:{upstream.kind}',
            )
            self.assertEqual(hansa_testing.sha256((self.home / upstream.kind / 'manifest.json').read_bytes()), digest)
            shown = self.run_tool(
                'skopeo', 'inspect', '--tls-verify=false', f'docker://{self.mirrored(upstream, 1)}:v1'
            )
            self.assertEqual(json.loads(shown.stdout)['Digest'], digest)

    def test_containerd(self):
        """All upstreams have the same repository and tag with different images."""
        digests = [upstream.push_image(self.repository) for upstream in self.publishers]
        with real_clients.containerd(self.home) as address:
            for upstream, digest in reversed(list(zip(self.publishers, digests))):
                hosts = self.home / 'hosts' / f'{upstream.kind}.example' / 'hosts.toml'
                hosts.parent.mkdir(parents=True)
                hosts.write_text(f'[host."{self.mirror.urls[-1]}"]\n  capabilities = ["pull", "resolve"]\n')
                ctr = ['ctr', '--address', address, '--namespace', upstream.kind]
                self.run_tool(
                    *ctr,
                    'content',
                    'fetch',
                    '--hosts-dir',
                    self.home / 'hosts',
                    f'{upstream.kind}.example/{self.repository}:v1',
                )
                self.assertIn(digest, self.run_tool(*ctr, 'content', 'ls', '-q').stdout)

    def test_oras(self):
        for upstream in self.publishers:
            source = f'{upstream.host}/{self.repository}:v1'
            (upstream.home / 'artifact.txt').write_text(source)
            (upstream.home / 'sbom.json').write_text(json.dumps({'of': source}))
            upstream.run(
                ORAS, 'push', '--plain-http', source, '--artifact-type', 'application/vnd.test', 'artifact.txt'
            )
            upstream.run(ORAS, 'attach', '--plain-http', source, '--artifact-type', SBOM, 'sbom.json')
            self.run_tool(ORAS, 'pull', '--plain-http', f'{self.mirrored(upstream)}:v1', '-o', upstream.kind)
            self.assertEqual((self.home / upstream.kind / 'artifact.txt').read_text(), source)
            found = self.run_tool(
                ORAS, 'discover', '--plain-http', '--format', 'json', f'{self.mirrored(upstream, 1)}:v1'
            )
            (referrer,) = json.loads(found.stdout)['referrers']
            self.assertEqual(referrer['artifactType'], SBOM)
            self.run_tool(
                ORAS, 'pull', '--plain-http', f'{self.mirrored(upstream, 2)}@{referrer["digest"]}', '-o', upstream.kind
            )
            self.assertEqual(json.loads((self.home / upstream.kind / 'sbom.json').read_text()), {'of': source})

    def test_helm(self):
        self.run_tool(HELM, 'create', 'helm')
        self.run_tool(HELM, 'package', 'helm', '--version', CHART)
        package = self.home / f'helm-{CHART}.tgz'
        for upstream in self.publishers:
            upstream.run(HELM, 'push', '--plain-http', package, f'oci://{upstream.host}/{self.kind}')
            (self.home / upstream.kind).mkdir()
            # A version range makes helm list the tags.
            self.run_tool(
                HELM,
                'pull',
                '--plain-http',
                f'oci://{self.mirrored(upstream)}',
                '--version',
                '^1.2',
                '-d',
                upstream.kind,
            )
            (pulled,) = (self.home / upstream.kind).iterdir()
            self.assertEqual(pulled.read_bytes(), package.read_bytes())

    def test_cosign(self):
        if not COSIGN.exists():
            self.skipTest('cosign was not found; ./dev test installs it')
        self.run_tool(COSIGN, 'generate-key-pair')
        for upstream in self.publishers:
            verify = [COSIGN, 'verify', '--key', 'cosign.pub', '--insecure-ignore-tlog=true']
            for name, options in COSIGN_FORMATS.items():
                digest = upstream.push_image(self.repository, name)
                upstream.run(
                    COSIGN,
                    'sign',
                    '--key',
                    self.home / 'cosign.key',
                    '--use-signing-config=false',
                    '--tlog-upload=false',
                    '--yes',
                    *options,
                    f'{upstream.host}/{self.repository}@{digest}',
                )
                self.assertIn(digest, self.run_tool(*verify, *options, f'{self.mirrored(upstream, 1)}:{name}').stdout)
            upstream.push_image(self.repository, 'unsigned')
            self.assertIn(
                'no signatures found', self.run_tool(*verify, f'{self.mirrored(upstream)}:unsigned', check=False).stderr
            )


class OneNode(Clients, unittest.TestCase):
    kind, default_upstreams = 'single', ('distribution-login', 'hansa')


@pytest.mark.nightly
class DiskCluster(Clients, unittest.TestCase):
    kind, default_upstreams = 'disks', ('hansa-login',)


@pytest.mark.nightly
class Bucket(Clients, unittest.TestCase):
    kind, default_upstreams = 'bucket', ('distribution',)
