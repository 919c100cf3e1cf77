"""Checks the parts of a mirror that do not depend on the deployment: --mirror, TLS, signatures and a move from zot."""
import json
import os
import shutil
import subprocess

import pytest

import bucket_testing as bt
import cluster_testing as ct
import hansa_testing as ht
import mirror_testing as mt
import store_proxy

BUILT_IN_PORT = 5000


def url_of(server):
    return f'http://127.0.0.1:{server.port}'


class CommandLine(ht.TestCase):
    @pytest.mark.exclusive  # Another test uses the same fixed port.
    def test_mirror_option_needs_no_configuration(self):
        first, second = self.server('first'), self.server('second')
        images = {'one': first.push_image('one', 'v1', seed=1), 'two': second.push_image('two', 'v1', seed=2)}
        process = subprocess.Popen([ht.BINARY, 'serve', '--mirror', url_of(first), '--mirror', url_of(second)], text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   env=os.environ | {'XDG_STATE_HOME': str(self.directory)})
        self.addCleanup(process.communicate)
        self.addCleanup(process.terminate)
        line = process.stdout.readline()
        if 'in use' in line:
            self.skipTest(f'port {BUILT_IN_PORT} is in use')
        self.assertIn(f'cache of {url_of(first)}, {url_of(second)} at', line)
        for repository, digest in images.items():
            self.assertEqual(mt.pull(f'http://127.0.0.1:{BUILT_IN_PORT}', repository, 'v1'), digest)

    def test_mirror_option_is_checked(self):
        environment = os.environ | {'XDG_STATE_HOME': str(self.directory)}
        done = ht.run(ht.BINARY, 'serve', '--mirror', 'ftp://example.org', env=environment, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn('--mirror', done.stderr)
        self.assertEqual(ht.run(ht.BINARY, 'serve', '--mirror', 'docker.io', 'c.json', env=environment, check=False).returncode, 2)


class Upstream(ht.TestCase):
    def mirror(self, name, url, **settings):
        return self.server(name, config=mt.sync_config({'urls': [url], 'onDemand': True, 'maxRetries': 0} | settings))

    def test_a_private_authority_needs_cert_dir_or_no_verification(self):
        certificates = ht.Certificates(self.directory / 'certificates')
        upstream = self.server('upstream', tls=certificates)
        digest, url = upstream.push_image('app', 'v1'), f'https://{upstream.name}'
        refused = self.mirror('strict', url).request('GET', '/v2/app/manifests/v1')
        self.assertEqual(refused.status, 503)
        self.assertIn(b'certificate', refused.body)
        (self.directory / 'trusted').mkdir()
        shutil.copy(certificates.ca, self.directory / 'trusted')
        for name, settings in {'trusting': {'certDir': str(self.directory / 'trusted')}, 'lax': {'tlsVerify': False}}.items():
            self.assertEqual(mt.pull(url_of(self.mirror(name, url, **settings)), 'app', 'v1'), digest)

    def test_only_signed_images_are_mirrored(self):
        upstream = self.server('upstream')
        origin = bt.client(upstream)
        images = {tag: origin.push_image('app', tag)[0] for tag in ('unsigned', 'legacy', 'notation')}
        origin.push_image('app', images['legacy'].replace(':', '-') + '.sig')
        subject = ht.descriptor(ht.OCI_MANIFEST, mt.content(origin.url, '/v2/app/manifests/notation'))
        origin.push_blob('app', b'{}')
        signature = json.dumps(ct.manifest_of(b'{}', [b'{}'], subject=subject, artifactType='application/vnd.cncf.notary.signature'))
        origin.push_manifest('app', ht.sha256(signature.encode()), signature.encode())
        url = url_of(self.mirror('mirror', origin.url, onlySigned=True))
        self.assertEqual(mt.get(url, '/v2/app/manifests/unsigned').status, 404)
        for tag in ('legacy', 'notation'):
            self.assertEqual(mt.pull(url, 'app', tag), images[tag])

    def test_a_failed_fetch_of_signatures_is_repeated_without_a_request(self):
        upstream = self.server('upstream')
        tag = upstream.push_image('app', 'v1').replace(':', '-') + '.sig'
        signature = upstream.push_image('app', tag, seed=2)
        for mode in ('onDemand', 'onDemandInBackground'):
            proxy = store_proxy.Proxy(url_of(upstream))
            self.addCleanup(proxy.stop)
            mirror = self.mirror(mode, proxy.url, **{mode: True})
            with proxy.failing(store_proxy.only(lambda request: request.path.endswith(tag), mt.respond(503))):
                mirror.request('GET', '/v2/app/manifests/v1')
                ht.wait_for(lambda: '503' in mirror.log_file.read_text(), 20, 'the failure')
            with proxy.failing(store_proxy.only(lambda request: '/tags/list' in request.path, mt.respond(404))):
                ht.wait_for(lambda: tag.encode() in mirror.request('GET', '/v2/app/tags/list').body, 20, mode)
            with proxy.failing(mt.respond(503)):
                self.assertEqual(mt.pull(url_of(mirror), 'app', signature), signature)

    def test_a_tag_is_not_checked_again_within_the_interval(self):
        upstream = self.server('upstream')
        first = upstream.push_image('app', 'v1', seed=1)
        url = url_of(self.mirror('mirror', url_of(upstream), manifestCheckInterval='1h'))
        mt.pull(url, 'app', 'v1')
        upstream.push_image('app', 'v1', seed=2)
        self.assertEqual(mt.pull(url, 'app', 'v1'), first)

    def test_a_cache_that_zot_filled_is_imported_and_then_refreshed(self):
        upstream = self.server('upstream')
        fresh = upstream.push_image('app', 'v1')
        old = ht.make_layout(self.directory / 'root/app', 'v1')
        entry = {'urls': [url_of(upstream)], 'onDemand': True, 'pollInterval': '1h', 'content': [{'prefix': '**'}]}
        url = url_of(self.server('mirror', root=self.directory / 'root', config=mt.sync_config(entry)))
        self.assertEqual(mt.pull(url, 'app', old), old)
        self.assertEqual(mt.pull(url, 'app', 'v1'), fresh)

    def test_an_image_is_completed_after_a_restart(self):
        upstream = self.server('upstream')
        digest = upstream.push_image('app', 'v1')
        proxy = store_proxy.Proxy(url_of(upstream))
        self.addCleanup(proxy.stop)
        mirror = self.mirror('mirror', proxy.url)
        with proxy.failing(store_proxy.only(lambda request: '/blobs/' in request.path, store_proxy.hang)):
            mt.content(url_of(mirror), '/v2/app/manifests/v1')
            self.assertEqual(mirror.stop(), 0)
        mirror.start()
        self.assertEqual(mt.pull(url_of(mirror), 'app', 'v1'), digest)
