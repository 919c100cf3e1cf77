"""Runs nodes on ext4, XFS and btrfs in image files, with power cuts, and on unfit file systems. Requires root."""

import concurrent.futures
import contextlib
import itertools
import os
import signal
import subprocess

import pytest

import cluster_testing
import hansa_testing
import store_servers
from isolation import MIB, isolated, run
from power_cuts import Disks

pytestmark = pytest.mark.nightly
FIT = ('ext4', 'xfs', 'btrfs')
CUTS = int(os.environ.get('HANSA_POWER_CUTS', 4))
WARNING = 'unfit file system'
TIMEOUT = 180  # Seconds.


class Workload:
    """Pushes and deletes images until the power fails, and remembers what was acknowledged."""

    def __init__(self, urls):
        self.urls, self.numbers, self.kept, self.deleted, self.powered = urls, itertools.count(), {}, [], True

    def work(self, url):
        client = cluster_testing.Node(url, TIMEOUT)
        while self.powered:
            number = next(self.numbers)
            try:
                image = client.push_image('app', f'v{number}', layer_size=(1000, 100_000, 1_200_000)[number % 3])
                if number % 4:
                    self.kept[f'v{number}'] = image
                else:
                    client.expect(202, 'DELETE', f'/v2/app/manifests/{image[0]}')
                    self.deleted.append(f'v{number}')
            except cluster_testing.TRANSIENT:
                client.close()

    def run_until_cut(self, disks, kill):
        wanted, self.powered = len(self.kept) + 6, True
        with concurrent.futures.ThreadPoolExecutor(len(self.urls)) as pool:
            done = pool.map(self.work, self.urls)
            try:
                hansa_testing.wait_for(lambda: len(self.kept) >= wanted, TIMEOUT, 'images were pushed')
                disks.cut_power()
            finally:
                self.powered = False
                kill()
            list(done)
        disks.restore_power()

    def check(self, url):
        with contextlib.closing(cluster_testing.Node(url, TIMEOUT)) as client:
            hansa_testing.wait_for(lambda: not client.tag('app', min(self.kept))[1], TIMEOUT, 'the view is current')
            for tag, (digest, blobs) in self.kept.items():
                assert client.tag('app', tag)[0] == digest, f'{tag} was lost'
                for blob in blobs:
                    client.blob('app', blob)
            assert not [tag for tag in self.deleted if client.tag('app', tag)[0]], 'a delete was lost'


def start_seaweedfs(stack, directory):
    store = store_servers.S3(directory, cluster_testing.tool.free_ports(store_servers.S3.port_count))
    if not store.program.exists():
        hansa_testing.missing_tool(f'{store.program} is not installed')
    stack.callback(store.stop)
    store.start()
    store.wait_ready()
    return store


class OnFitFileSystem:
    kind = ''

    def start(self, stack, **options):
        self.disks = Disks(stack, self.directory, {self.directory / 'mnt': self.kind})
        return stack.enter_context(
            hansa_testing.Server(self.directory / 'server', root=self.directory / 'mnt/root', **options)
        )

    def assert_blobs_take_their_size(self, server):
        sizes, client = (
            (3 * MIB, 5 * MIB, 9 * MIB, 18 * MIB),
            cluster_testing.Node(f'http://127.0.0.1:{server.port}', TIMEOUT),
        )
        for size in sizes:
            client.blob('app', client.push_blob('app', os.urandom(size)))
        files = [file.stat() for file in server.root.rglob('*') if len(file.name) >= 64]
        self.assertAlmostEqual(sum(file.st_blocks * 512 for file in files) / sum(sizes), 1, delta=0.02)

    @isolated
    def test_blobs_take_their_size_and_collection_returns_it(self, stack):
        server = self.start(stack)
        self.assert_blobs_take_their_size(server)
        server.stop()
        server.config['storage'] |= {'gcDelay': '2s', 'gcInterval': '1s'}
        server.start()
        hansa_testing.wait_for(
            lambda: not any(files for part in ('blobs', 'trash') for _, _, files in os.walk(server.root / part)),
            TIMEOUT,
            'the blobs are collected',
        )
        self.assertNotIn(WARNING, server.log())

    @isolated
    def test_power_cuts_lose_nothing_that_was_acknowledged(self, stack):
        server = self.start(stack)
        workload = Workload([f'http://127.0.0.1:{server.port}'] * 3)
        for _ in range(CUTS):
            workload.run_until_cut(self.disks, lambda: server.stop(signal.SIGKILL))
            server.start()
            workload.check(workload.urls[0])
        hansa_testing.run(hansa_testing.BINARY, 'scrub', server.config_file)


class Ext4(OnFitFileSystem, hansa_testing.TestCase):
    kind = 'ext4'


class Btrfs(OnFitFileSystem, hansa_testing.TestCase):
    kind = 'btrfs'


class Xfs(OnFitFileSystem, hansa_testing.TestCase):
    kind = 'xfs'

    @isolated
    def test_cached_blobs_take_their_size(self, stack):
        driver = store_servers.s3_driver(start_seaweedfs(stack, self.directory / 's3').url, '/registry')
        self.assert_blobs_take_their_size(
            self.start(
                stack,
                config={'storage': {'storageDriver': driver}},
                run_as={'env': os.environ | store_servers.AWS_CREDENTIALS},
            )
        )


class Cluster(cluster_testing.TestCase):
    @isolated
    def test_power_cuts_of_all_members_lose_nothing_that_was_acknowledged(self, stack):
        cluster = cluster_testing.DisposableCluster(self.directory / 'cluster')
        cluster.tool.prepare(len(FIT))
        disks = Disks(stack, self.directory, {node.data: kind for node, kind in zip(cluster.nodes, FIT)})
        stack.callback(cluster.stop)
        cluster.tool.up()
        workload = Workload(cluster.urls)
        for cut in range(CUTS):
            workload.run_until_cut(disks, cluster.crash)
            for node in cluster.nodes:
                cluster.start(node.number, wait=False)
            cluster.tool.wait_ready(TIMEOUT)
            workload.check(cluster.urls[cut % len(FIT)])
        cluster.wait(lambda: cluster.hansa('cluster', 'status', cluster.nodes[0].config), TIMEOUT, 'healthy', pause=2)
        for node in cluster.nodes:
            cluster.hansa('scrub', node.config)


class Unfit(hansa_testing.TestCase):
    def assert_restarts_and_warns(self, root, name):
        server = hansa_testing.Server(self.directory / 'server', root=root / 'root')
        with server:
            server.push_image('app', 'v1')
        with server:
            self.assertEqual(server.request('GET', '/v2/app/manifests/v1').status, 200)
        self.assertRegex(server.log_warnings(), f'{WARNING}.*"file_system":"{name}"')

    @isolated
    def test_tmpfs(self, stack):
        run('mount', '--mkdir', '-t', 'tmpfs', 'none', self.directory / 'mnt')
        stack.callback(run, 'umount', self.directory / 'mnt')
        self.assert_restarts_and_warns(self.directory / 'mnt', 'tmpfs')

    @isolated
    def test_fuse_that_keeps_a_lock_after_the_close(self, stack):
        store, mount = start_seaweedfs(stack, self.directory / 's3'), self.directory / 'mnt'
        mount.mkdir()
        daemon = stack.enter_context(
            subprocess.Popen(
                [
                    store.program,
                    'mount',
                    '-filer=127.0.0.1:{}.{}'.format(*store.ports[-2:]),
                    f'-dir={mount}',
                    f'-cacheDir={store.directory}',
                    f'-localSocket={store.directory}/mount.sock',
                ],
                cwd=store.directory,
            )
        )
        stack.callback(daemon.kill)
        hansa_testing.wait_for(mount.is_mount, TIMEOUT, 'the file system is mounted')
        stack.callback(run, 'umount', '-l', mount)
        self.assert_restarts_and_warns(mount, 'FUSE')
