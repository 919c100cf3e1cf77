"""Pushes and pulls a generated model with the real ollama, and checks the headers that only ollama receives."""

import os
import random
import socket
import struct
import subprocess
import unittest

import pytest

import cluster_testing
import hansa_testing

pytestmark = pytest.mark.release_only

OLLAMA = hansa_testing.CLIENTS / 'ollama/bin/ollama'
AGENT = {'User-Agent': 'ollama/0.24.0 (amd64 linux) Go/go1.26.0'}
# A cluster redirects requests for 1 MiB or more, and ollama splits a blob into parts of 100 MB.
WEIGHT_BYTES = (101 if hansa_testing.FULL else 2) * 1024 * 1024


def gguf(weights):
    """Returns a model file in the GGUF format with one tensor of 32-bit floats."""

    def text(value):
        return struct.pack('<Q', len(value)) + value

    version, string_type, float_type, alignment = 3, 8, 0, 32
    head = b'GGUF' + struct.pack('<IQQ', version, 1, 1)
    head += text(b'general.architecture') + struct.pack('<I', string_type) + text(b'llama')
    head += text(b'output.weight') + struct.pack('<IQIQ', 1, len(weights) // 4, float_type, 0)
    return head + bytes(-len(head) % alignment) + weights


def accepts_connections(port):
    with socket.socket() as probe:
        return probe.connect_ex(('127.0.0.1', port)) == 0


@unittest.skipUnless(OLLAMA.exists(), 'ollama was not found; ./dev test installs it')
class Ollama(cluster_testing.TestCase):
    def start_ollama(self, **environment):
        port = hansa_testing.free_port()
        self.env = {
            'PATH': os.environ['PATH'],
            'HOME': str(self.directory),
            'OLLAMA_HOST': f'127.0.0.1:{port}',
            'OLLAMA_NO_CLOUD': '1',
            **environment,
        }
        with open(self.directory / 'ollama.log', 'wb') as log:
            process = subprocess.Popen([OLLAMA, 'serve'], env=self.env, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        hansa_testing.wait_for(lambda: accepts_connections(port), hansa_testing.START_SECONDS, 'ollama listens')

    def ollama(self, *words):
        return hansa_testing.run(OLLAMA, *words, env=self.env, cwd=self.directory)

    def blobs(self):
        return {
            file.name: hansa_testing.sha256(file.read_bytes())
            for file in (self.directory / '.ollama/models/blobs').iterdir()
        }

    def round_trip(self, push_host, pull_host, *options):
        (self.directory / 'tiny.gguf').write_bytes(gguf(random.Random(1).randbytes(WEIGHT_BYTES)))
        (self.directory / 'Modelfile').write_text('FROM ./tiny.gguf\n')
        self.ollama('create', f'{push_host}/lib/tiny:1')
        pushed = self.blobs()
        self.assertEqual(len(pushed), 2)
        self.ollama('push', *options, f'{push_host}/lib/tiny:1')
        self.ollama('rm', f'{push_host}/lib/tiny:1')
        self.assertEqual(self.blobs(), {})
        self.ollama('pull', *options, f'{pull_host}/lib/tiny:1')
        self.assertEqual(self.blobs(), pushed)

    def test_push_and_pull_over_tls_need_no_configuration(self):
        certificates = hansa_testing.Certificates(self.directory / 'certs')
        server = self.server(tls=certificates)
        self.start_ollama(SSL_CERT_FILE=str(certificates.ca))
        self.round_trip(server.name, server.name)

    def test_push_and_pull_over_plain_http_need_no_configuration(self):
        server = self.server()
        self.start_ollama()
        self.round_trip(server.name, server.name, '--insecure')

    @pytest.mark.nightly
    def test_model_pushed_to_one_member_is_pulled_from_another(self):
        class NamedCluster(cluster_testing.TestCluster):
            def begin(self):
                self.tool.prepare(self.count, self.extra, cluster_testing.NamedNode)
                self.tool.up()

        self.start_ollama()
        first, second, _ = (url.removeprefix('http://') for url in self.cluster(kind=NamedCluster).urls)
        self.round_trip(first, second, '--insecure')


class Headers(hansa_testing.TestCase):
    def upload_url(self, server, fields):
        answer = server.request('POST', '/v2/lib/tiny/blobs/uploads/', None, {'Host': 'hub.example', **fields})
        path = answer.headers['Location']
        self.assertRegex(path, '^/v2/')
        url = answer.headers['Docker-Upload-Location']
        return url and url.removesuffix(path)

    def test_upload_url_is_for_ollama_only_and_never_guesses_plain_http(self):
        server = self.server(config=hansa_testing.opened())
        self.assertIsNone(self.upload_url(server, {}))
        self.assertEqual(self.upload_url(server, {**AGENT, 'X-Forwarded-Host': 'evil.example'}), '//hub.example')
        self.assertEqual(self.upload_url(server, {**AGENT, 'X-Forwarded-Proto': 'https'}), 'https://hub.example')

    def test_upload_url_prefers_the_external_url(self):
        server = self.server(config=hansa_testing.opened({'http': {'externalUrl': 'https://outside.example'}}))
        self.assertEqual(self.upload_url(server, AGENT), 'https://outside.example')

    def test_blob_has_its_own_location_for_ollama_only(self):
        server = self.server()
        path = f'/v2/lib/tiny/blobs/{server.push_blob("lib/tiny", b"weights")}'
        self.assertEqual(server.request('GET', path, None, AGENT).headers['Location'], path)
        self.assertIsNone(server.request('GET', path).headers['Location'])
