"""Pushes generated images, and pulls them with a fleet of workers that run containerd's code (tests/tools/fleet)."""

import collections
import concurrent.futures
import contextlib
import dataclasses
import ipaddress
import json
import random
import re
import subprocess

import cluster_testing
import hansa_testing

PROGRAM = hansa_testing.CLIENTS / 'fleet'
TYPICAL_LAYERS = (3_600_000, 1_000, 20_000, 4_200_000, 300_000, 1_500_000, 2_000, 700_000)  # bytes
TAG = 'v1'
TIMEOUT_SECONDS = 600
UNFINISHED = 'unfinished at the time limit'  # the error of a pull that the timeout has ended
CONCURRENT_PUSHES = 4


@dataclasses.dataclass(frozen=True)
class Image:
    """An image whose random layers have the sizes `layers`. Different repositories share no blob."""

    repository: str
    layers: tuple

    def scaled(self, scale):
        return Image(self.repository, tuple(max(16, round(size * scale)) for size in self.layers))

    def contents(self):
        source = random.Random(self.repository)
        return [source.randbytes(size) for size in self.layers]

    def push(self, client):
        """Pushes the image with a cluster_testing.Node, and returns the digests of its layers."""
        layers = self.contents()
        digests = [client.push_blob(self.repository, layer) for layer in layers]
        config = json.dumps(
            {'architecture': 'amd64', 'os': 'linux', 'rootfs': {'type': 'layers', 'diff_ids': digests}}
        ).encode()
        client.push_blob(self.repository, config)
        client.push_manifest(self.repository, TAG, cluster_testing.manifest_of(config, layers))
        return digests


def images(count=1, layers=TYPICAL_LAYERS, scale=1.0, name='app'):
    return [Image(f'fleet/{name}{number}', tuple(layers)).scaled(scale) for number in range(count)]


@dataclasses.dataclass
class Group:
    """Workers that start within a second after `delay` seconds, and take the `images` in turn."""

    workers: int
    images: list
    name: str = 'all'
    read_rate: float = 0  # bytes per second of each worker; 0 means no limit
    delay: float = 0
    shared_address: bool = False
    piece_size: int = 0  # containerd's concurrent_layer_fetch_buffer; 0 means one request for each layer
    hosts: list = None  # replaces the hosts of pull()


def images_of(groups):
    return list(dict.fromkeys(image for group in groups for image in group.images))


def stored_bytes(groups):
    """Returns the size of all distinct layers."""
    return sum(sum(image.layers) for image in images_of(groups))


def pulled_bytes(groups):
    """Returns the size of the layers that all workers together must receive."""
    return sum(
        sum(group.images[number % len(group.images)].layers) for group in groups for number in range(group.workers)
    )


def require():
    if not PROGRAM.exists():
        hansa_testing.missing_tool(f'{PROGRAM} is not installed; run ./dev clients')


def push(new_images, connect):
    """Pushes images with clients that `connect()` returns. Returns the digests of all layers."""

    def push_one(image):
        with contextlib.closing(connect()) as client:
            return image.push(client)

    with concurrent.futures.ThreadPoolExecutor(CONCURRENT_PUSHES) as pool:
        return [digest for digests in pool.map(push_one, new_images) for digest in digests]


def pull(
    groups,
    hosts,
    subnet='127.78.0.0/16',
    tls=None,
    check_digests=True,
    on_start=None,
    namespaces=(),
    timeout=TIMEOUT_SECONDS,
    login=('', ''),
):
    """Runs the workers, which take `hosts` in turn and have addresses in `subnet`.

    Returns {group, started, finished, bytes, error} for each worker, with times in seconds since the fleet's start.
    `on_start` receives the id of the fleet's process before the first pull. With `namespaces`, which has the file of a
    network namespace for each host, a worker connects from there and has no address of its own.
    """
    addresses = map(str, ipaddress.ip_network(subnet).hosts())

    def sources_of(group):
        return [next(addresses) for _ in range(1 if group.shared_address else group.workers)]

    plan = {
        'ca': str(tls.ca) if tls else '',
        'user': login[0],
        'password': login[1],
        'skip_digests': not check_digests,
        'timeout': timeout,
        'groups': [
            {
                'name': group.name,
                'workers': group.workers,
                'hosts': group.hosts or hosts,
                'images': [f'{image.repository}:{TAG}' for image in group.images],
                'sources': [] if namespaces else sources_of(group),
                'namespaces': namespaces,
                'piece_size': group.piece_size,
                'read_rate': group.read_rate,
                'delay': group.delay,
            }
            for group in groups
        ],
    }
    pipes = dict.fromkeys(('stdin', 'stdout', 'stderr'), subprocess.PIPE)
    with subprocess.Popen([PROGRAM], text=True, start_new_session=True, **pipes) as process:
        try:
            if on_start:
                on_start(process.pid)
            output, messages = process.communicate(json.dumps(plan))
        finally:
            process.kill()
    assert process.returncode == 0, f'{PROGRAM} failed: {messages[-2000:]}'
    return json.loads(output)


def errors(workers):
    """Counts the failed pulls by their error, without its URLs, digests and addresses."""
    details = re.compile(r'https?://[^\s"]+|sha256:\w+|\d+(\.\d+){3}:\d+')
    return dict(collections.Counter(details.sub('...', worker['error']) for worker in workers if worker['error']))
