"""The registries that `./dev bench scale-out` loads with CI images, and the meter of their costs."""

import collections
import concurrent.futures
import contextlib
import http.client
import json
import math
import pathlib
import ssl
import time

import bucket_testing
import bulk_load
import ci_images
import cluster_testing
import hansa_testing
import namespace_testing
import progress
from peers import cpu_seconds

ALL = 'all'  # The value of cluster.replicas with which each member stores every blob.
POLL_SECONDS = (
    0.4  # Longer than a member takes to notice a missing blob. Each poll costs the members a little CPU time.
)


class TlsClient(cluster_testing.Node):
    """Sends the administrator's password with each request."""

    def __init__(self, port, context):
        super().__init__(f'https://localhost:{port}', ci_images.RESPONSE_SECONDS)
        self.context = context

    def new_connection(self):
        return http.client.HTTPSConnection('127.0.0.1', self.port, timeout=self.timeout, context=self.context)

    def request(self, method, path, body=None, headers=None):
        return super().request(method, path, body, namespace_testing.ROOT | (headers or {}))


class TlsMember(cluster_testing.tool.Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.url = f'https://localhost:{self.ports["http"]}'
        authority = str(pathlib.Path(self.extra['http']['tls']['cert']).with_name('ca.crt'))
        self.context = ssl.create_default_context(cafile=authority)

    def get(self, path):
        with (
            contextlib.suppress(*cluster_testing.NO_ANSWER),
            contextlib.closing(TlsClient(self.ports['http'], self.context)) as client,
        ):
            response = client.request('GET', path)
            return response.status, response.body
        return 0, b''


def client_of(port, context):
    return (
        TlsClient(port, context)
        if context
        else cluster_testing.Node(f'http://127.0.0.1:{port}', hansa_testing.CLIENT_SECONDS)
    )


def in_parallel(count, work):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))


def repository_of(client):
    return f'team/app-{client:06}'


def without_heartbeats(calls):
    """Adds up calls by verb. Pings and probes of the link are omitted, because they follow the time and not the
    load."""
    return sum(count for verb, count in calls.items() if verb not in ('ping', 'echo'))


def opened_connections():
    """Returns how many TCP connections all programs of this network namespace have opened."""
    names, values = (
        line.split() for line in pathlib.Path('/proc/net/snmp').read_text().splitlines() if line[:4] == 'Tcp:'
    )
    return int(values[names.index('ActiveOpens')])


class Registry:
    """Servers with clients that keep their connections. Each client has a server and a repository of its own."""

    def __init__(self, stack, ports, clients, context=None):
        headers = namespace_testing.ROOT if context else None
        self.pushers = [
            stack.enter_context(ci_images.Pusher(ports[number % len(ports)], headers, context))
            for number in range(clients)
        ]
        self.readers = [
            stack.enter_context(contextlib.closing(client_of(ports[(number + 1) % len(ports)], context)))
            for number in range(clients)
        ]
        self.images = 0

    def push(self, each, clients=None, first_repository=0, per_second=math.inf):
        """Pushes `each` new images from each client, and at most `per_second` in all. Returns the images by client."""
        images = [[ci_images.new_image() for _ in range(each)] for _ in self.pushers[:clients]]
        began = time.monotonic()

        def push(number):
            for turn, image in enumerate(images[number]):
                if (early := began + (turn * len(images) + number) / per_second - time.monotonic()) > 0:
                    time.sleep(early)
                self.pushers[number].push(repository_of(first_repository + number), image)

        in_parallel(len(images), push)
        self.images += each * len(images)
        return images

    def pull(self, images):
        """Pulls the result of push(). Each client uses the server after the one that it has pushed to."""

        def pull(number):
            for image in images[number]:
                wanted = image.manifest.digest, [blob.digest for blob in image.blobs]
                bucket_testing.pull(self.readers[number], repository_of(number), image.tag, wanted)

        in_parallel(len(images), pull)

    def settle(self):
        """Waits until the servers have done all that the pushes have caused."""


def single_server(stack, directory, program, clients):
    return Registry(stack, [stack.enter_context(hansa_testing.Server(directory, program=program)).port], clients)


class Cluster(Registry):
    """With `features`, the members have client TLS, logins and search."""

    def __init__(self, stack, directory, program, clients, members, replicas=ALL, features=True, config=None):
        self.stack, self.features, self.config = stack, features, {'cluster': {'replicas': replicas}} | (config or {})
        if features:
            tls = hansa_testing.Certificates(directory / 'secrets')
            self.config |= bulk_load.login_config(directory / 'secrets') | {'extensions': {'search': {'enable': True}}}
            self.config['http']['tls'] = {'cert': str(tls.cert), 'key': str(tls.key)}
        self.fixture = cluster_testing.DisposableCluster(directory / 'members')
        self.tool, self.nodes = self.fixture.tool, self.fixture.nodes
        self.tool.program = program
        stack.callback(self.fixture.stop)
        self.tool.prepare(members, self.config, TlsMember if features else None)
        self.tool.up()
        self.monitors = [self.client(node) for node in self.nodes]
        if members > 1:  # A lone member never has enough replicas or voters.
            self.await_health()
        super().__init__(
            stack, [node.ports['http'] for node in self.nodes], clients, features and self.nodes[0].context
        )

    def client(self, node):
        client = client_of(node.ports['http'], self.features and node.context)
        return self.stack.enter_context(contextlib.closing(client))

    def grow(self):
        """Adds a member. It is ready once it has its share of the blobs."""
        node = self.tool.add(type(self.nodes[0]), self.config)
        node.start(self.tool.program, self.tool.join_url)
        progress.wait(lambda: not node.is_ready() and 'the new member is not ready')

    def await_health(self):
        def obstacle():
            status = json.loads(self.monitors[0].expect(200, 'GET', '/v2/_hansa/cluster').body)
            return status['health'] != 'healthy' and f'the cluster is not healthy: {status.get("degraded")}'

        progress.wait(obstacle)

    def is_behind(self, metrics):
        indexed = metrics.get('hansa_search_index_manifests', 0) - metrics.get(
            'hansa_search_index_incomplete_manifests', 0
        )
        return metrics['hansa_missing_blobs'] > 0 or (self.features and indexed < self.images)

    def settle(self):
        def obstacle():
            time.sleep(POLL_SECONDS)
            return any(self.is_behind(client.metrics()) for client in self.monitors) and 'a member is still catching up'

        progress.wait(obstacle)

    def peer_calls(self):
        """Returns the calls of all members by verb. It is empty if the version under test does not count them."""
        counts = collections.Counter()
        for client in self.monitors:
            counts.update(
                {
                    name.split('"')[1]: calls
                    for name, calls in client.metrics().items()
                    if name.startswith('hansa_peer_calls_total{')
                }
            )
        return counts

    def costs(self, operations, work):
        """Runs `work`, and returns what each of its operations has cost."""
        groups = {
            'member': [node.pid for node in self.nodes],
            'etcd': [pid for node in self.nodes if (pid := node.etcd_pid)],
        }
        calls = self.peer_calls()
        connections, before = (
            opened_connections(),
            {pid: cpu_seconds([pid]) for pids in groups.values() for pid in pids},
        )
        work()
        totals = {name: max(cpu_seconds([pid]) - before[pid] for pid in pids) * 1e3 for name, pids in groups.items()}
        totals['handshakes'] = opened_connections() - connections
        if calls:
            totals['calls'] = without_heartbeats(self.peer_calls() - calls) / len(self.nodes)
        return {name: total / operations for name, total in totals.items()}
