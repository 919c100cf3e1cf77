"""Runs a cluster on disks or on a bucket whose starts and commands may take an hour. Its administrator is
namespace_testing.ROOT."""

import contextlib
import json
import re
import shutil
import subprocess
import sys

import bucket_testing
import bulk_load
import ci_images
import cluster_testing
import hansa_testing
import namespace_testing
import progress
import store_proxy
import store_servers
from peers import cpu_seconds

STORES = DISKS, BUCKET = 'disks', 'bucket'


def client(node):
    return contextlib.closing(namespace_testing.Client(node.url))


def pusher(node):
    return ci_images.Pusher(node.ports['http'], namespace_testing.ROOT)


def wait_ready(node):
    progress.wait(lambda: not node.is_ready() and f'node {node.number} is not ready')


def wait_search(url, manifests):
    def obstacle():
        with contextlib.closing(namespace_testing.Client(url)) as connection:
            metrics = connection.metrics()
        done = metrics['hansa_search_index_manifests'] - metrics['hansa_search_index_incomplete_manifests']
        complete = metrics['hansa_search_index_ready'] and done >= manifests
        return not complete and f'the search index of {url} is not ready, with {done:,.0f} of {manifests:,} manifests'

    progress.wait(obstacle)


def command(*words):
    """Runs a command that shows its own progress."""
    subprocess.run(
        [str(word) for word in words],
        stdin=subprocess.DEVNULL,
        stdout=sys.stderr,
        check=True,
        timeout=progress.MAX_WAIT_SECONDS,
    )


def restore(program, directory, config_file, synced=False):
    command(*([] if synced else ['eatmydata']), program, 'restore', '--credentials', 'keep', directory, config_file)


class Cluster(contextlib.ExitStack):
    """`nodes` lists the members. Closing the cluster kills its processes and deletes its files and its bucket."""

    def __init__(self, directory, store, config=None, program=hansa_testing.BINARY):
        super().__init__()
        self.directory, self.on_disks, self.program = directory, store == DISKS, program
        self.config, self.nodes, self.bucket = bulk_load.login_config(directory), [], None
        hansa_testing.merge(self.config, json.loads(json.dumps(config or {})))
        self.callback(shutil.rmtree, directory, ignore_errors=True)
        self.fixture = (cluster_testing.TestCluster if self.on_disks else bucket_testing.Cluster)(directory)
        self.tool = self.fixture.tool
        self.tool.program = program
        if not self.on_disks:
            server = store_servers.S3(directory / 's3', cluster_testing.tool.free_ports(store_servers.S3.port_count))
            self.callback(server.stop)
            server.start()
            server.wait_ready()
            self.bucket = store_servers.Bucket(server.url, 'registry/')
            self.use_endpoint(server.url)

    def use_endpoint(self, url):
        hansa_testing.merge(self.config, {'storage': {'storageDriver': store_servers.s3_driver(url, '/registry')}})

    def delay_bucket(self):
        """Gives the bucket the latency of a cloud for the nodes that are added from now on."""
        proxy = store_proxy.Proxy(self.bucket.url, store_proxy.DISTANT)
        self.callback(proxy.stop)
        self.use_endpoint(proxy.url)

    def add(self):
        """Configures a node without starting it."""
        node = self.tool.add(extra=self.config)
        self.nodes.append(node)
        self.callback(self.kill, node)
        return node

    def start(self, node):
        joins = self.on_disks and node is not self.nodes[0]
        url = (
            hansa_testing.run(self.program, 'cluster', 'token', self.nodes[0].config).stdout.strip() if joins else None
        )
        node.start(self.program, url)
        wait_ready(node)

    def begin(self, count=3, backup=None, searched=0):
        """Starts the nodes, with the content of a bulk_load.Backup if one is given.

        The first node indexes `searched` manifests before the others start, so that they can copy its search index.
        """
        for number in range(count):
            node = self.add()
            with backup.linking(node.data) if backup and self.on_disks else contextlib.nullcontext():
                if number == 0 and backup:
                    restore(self.program, backup.directory, node.config)
                elif number == 0 and self.on_disks:
                    self.tool.init_cluster()
                self.start(node)
            if searched:
                wait_search(node.url, searched)
        self.wait_redundant()

    def kill(self, node):
        while node.pid or node.etcd_pid:
            self.tool.kill(str(node.number), etcd=True)

    def lose(self, node):
        """Kills a member, deletes its disk and removes it from the cluster."""
        member = node.id
        self.kill(node)
        self.nodes.remove(node)
        shutil.rmtree(node.data)

        def refusal():
            done = hansa_testing.run(self.program, 'cluster', 'forget', member, self.nodes[0].config, check=False)
            return done.returncode and any(one['id'] == member for one in self.status()['members']) and done.stderr

        if self.on_disks:
            progress.wait(
                lambda: (
                    any(one['id'] == member and one['alive'] for one in self.status()['members'])
                    and 'the killed member counts as alive'
                )
            )
            progress.wait(refusal)

    def status(self):
        with client(self.nodes[0]) as connection:
            return json.loads(connection.expect(200, 'GET', '/v2/_hansa/cluster').body)

    def wait_redundant(self):
        """Waits until every member is ready and, on disks, has all blobs, and etcd has its voters."""

        def obstacle():
            if not all(node.is_ready() for node in self.nodes):
                return 'a node is not ready'
            if not self.on_disks:
                return None
            members = self.status()['members']
            full = [
                one
                for one in members
                if one['alive']
                and one['in_layout']
                and one['watermark']
                and one['watermark']['full']
                and not one['watermark']['exceptions']
            ]
            if len(full) < len(self.nodes):
                return f'{len(full)} members have all blobs; pending: {[one["repair"]["pending"] for one in members]}'
            voters = {url for voter in self.tool.voters() for url in voter['peerURLs']}
            voting = sum(url.endswith(f':{node.ports["etcd_peer"]}') for node in self.nodes for url in voters)
            return voting < min(cluster_testing.tool.VOTERS, len(self.nodes)) and f'etcd has {voting} live voters'

        progress.wait(obstacle)

    def wait_search(self, manifests):
        for node in self.nodes:
            wait_search(node.url, manifests)

    def cpu(self):
        """Returns the CPU seconds of the nodes and their etcds so far."""
        return cpu_seconds([pid for _, pid in self.tool.processes()])

    def checkpoint_bytes(self):
        """Writes a checkpoint and returns its size."""
        listing = self.bucket.request('GET', query={'list-type': '2', 'prefix': 'registry/_hansa/', 'delimiter': '/'})
        prefix = re.search(r'_hansa/[^/<]+/', listing.decode())[0] + 'checkpoints/'
        command(self.program, 'cluster', 'checkpoint', self.nodes[0].config)
        sizes = self.bucket.sizes(prefix)
        # A checkpoint's directory is named "<trim point>-<entry>-<random>".
        names = [key.split('/')[-2] for key in sizes if key.endswith('/manifest')]
        newest = max(names, key=lambda name: int(name.split('-')[1]))
        return sum(size for key, size in sizes.items() if key.startswith(f'{prefix}{newest}/'))
