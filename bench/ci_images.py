"""Builds and pushes CI images.

A CI image has eight base layers that its repository shares, two layers and a configuration of its own, one annotation
and a tag of 40 characters.
"""

import functools
import hashlib
import json
import os
import random
import socket
import typing

import hansa_testing
import peers

BASE_LAYERS, LAYER_BYTES = 8, 4096
RESPONSE_SECONDS = 120
REVISION = 'org.opencontainers.image.revision'


class Blob(typing.NamedTuple):
    digest: str
    data: bytes


class Image(typing.NamedTuple):
    tag: str
    manifest: Blob
    blobs: tuple  # The configuration is the first.


def blob(data):
    return Blob(hansa_testing.sha256(data), data)


def layer(seed):
    return blob(random.Random(seed).randbytes(LAYER_BYTES))


def configuration(seed):
    return blob(
        json.dumps(
            {
                'architecture': 'amd64',
                'os': 'linux',
                'created': '2026-01-01T00:00:00Z',
                'author': seed,
                'rootfs': {'type': 'layers', 'diff_ids': []},
            }
        ).encode()
    )


@functools.cache
def base(number):
    return tuple(layer(f'base {number} {position}') for position in range(BASE_LAYERS))


def image_of(seed, blobs):
    tag = hashlib.sha1(seed.encode()).hexdigest()
    config, *layers = (
        {'mediaType': hansa_testing.OCI_LAYER, 'digest': one.digest, 'size': len(one.data)} for one in blobs
    )
    manifest = {
        'schemaVersion': 2,
        'mediaType': hansa_testing.OCI_MANIFEST,
        'config': config | {'mediaType': hansa_testing.OCI_CONFIG},
        'layers': layers,
        'annotations': {REVISION: tag},
    }
    return Image(tag, blob(json.dumps(manifest, separators=(',', ':')).encode()), blobs)


def new_image(blobs=None):
    """Returns an image that no registry has. If `blobs` are given, only the manifest and the tag are new."""
    seed = os.urandom(16).hex()
    return image_of(seed, blobs or (configuration(seed), *base(0), layer(f'{seed} 1'), layer(f'{seed} 2')))


class Refused(OSError):
    def __init__(self, status, message):
        super().__init__(message)
        self.status = status


class Pusher:
    """One connection. It parses only what a push needs, because the clients share the processors with the servers."""

    def __init__(self, port, headers=None, tls_context=None):
        self.port, self.socket, self.tls_context = port, None, tls_context
        self.head = ''.join(f'{name}: {value}\r\n' for name, value in {'Host': 'localhost', **(headers or {})}.items())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self.socket:
            self.socket.close()
        self.socket = None

    def request(self, statuses, method, path, body=b'', media_type='application/octet-stream'):
        """Returns the status and the headers of a response without a body. Raises Refused for other `statuses`."""
        if not self.socket:
            self.socket = socket.create_connection(('127.0.0.1', self.port), RESPONSE_SECONDS)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.tls_context:
                self.socket = self.tls_context.wrap_socket(self.socket, server_hostname='localhost')
        self.socket.sendall(
            f'{method} {path} HTTP/1.1\r\n{self.head}Content-Type: {media_type}\r\n'
            f'Content-Length: {len(body)}\r\n\r\n'.encode()
            + body
        )
        got = b''
        while b'\r\n\r\n' not in got and (more := self.socket.recv(65536)):
            got += more
        status = int(got.split(maxsplit=2)[1]) if got else 0
        if status not in statuses:
            self.close()
            raise Refused(status, f'{method} {path} was answered with {got[:1000]}')
        headers = {
            name.lower(): value for name, _, value in (line.partition(': ') for line in got.decode().splitlines())
        }
        if headers.get('connection') == 'close':
            self.close()
        return status, headers

    def put_manifest(self, repository, image):
        self.request(
            [201], 'PUT', f'/v2/{repository}/manifests/{image.tag}', image.manifest.data, hansa_testing.OCI_MANIFEST
        )

    def push(self, repository, image):
        """Sends a HEAD for each blob, uploads the missing ones with POST and PUT, and then puts the manifest."""
        for digest, data in image.blobs:
            if self.request([200, 404], 'HEAD', f'/v2/{repository}/blobs/{digest}')[0] == 404:
                place = peers.path_of(self.request([202], 'POST', f'/v2/{repository}/blobs/uploads/')[1]['location'])
                self.request([201], 'PUT', f'{place}{"&" if "?" in place else "?"}digest={digest}', data)
        self.put_manifest(repository, image)
