"""Deployments in which each machine runs a node, and a worker that pulls one image through that node. Requires root.

`./dev bench rollout chains` and the tests use them. As in rollout_testing.py, the calling thread must have its own
mount namespace. The nodes are on the machines 1 to N, and a registry, bucket or upstream is on the machine N + 1.
"""

import concurrent.futures
import copy
import dataclasses
import http.client
import json
import math
import signal

import cache_testing
import cluster_testing
import fleet
import hansa_testing
import mirror_testing
import net_cluster
import rollout_testing

PORT = 5000
PIECES = 16  # of the largest layer
SLOW_SHARE = 0.25  # of the rate of the other links


@dataclasses.dataclass(frozen=True)
class Scenario:
    kind: str  # a key of DEPLOYMENTS
    machines: int
    layers: tuple  # bytes
    rate: float  # Mbit/s of each link
    in_pieces: bool = False
    fault: str = None  # 'killed' or 'slow', which affects two cache nodes
    at_owner: bool = False  # whether one of the two is the owner of the largest layer
    limit: float = None  # multiple of the link's time at which the remaining pulls are ended


@dataclasses.dataclass
class Result:
    """What a run measured. All fields can be stored as JSON. Amounts of bytes are multiples of the image."""

    workers: list  # of each machine, as fleet.pull() returns them; the group is the machine's fault, or 'healthy'
    link_time: float  # seconds that one link needs for the image
    origin_sent: float  # by the registry, the bucket or the upstream, or by the members with a replica together
    sent: list  # by each node

    @property
    def errors(self):
        """Counts the failed pulls by their error, except for unfinished ones and those of killed machines."""
        return fleet.errors(
            worker for worker in self.workers if worker['group'] != 'killed' and worker['error'] != fleet.UNFINISHED
        )

    @property
    def unfinished(self):
        return sum(worker['error'] == fleet.UNFINISHED for worker in self.workers)

    @property
    def ends(self):
        """When each healthy machine had its image, as sorted multiples of the link's time. Infinite if it never had."""
        healthy = [worker for worker in self.workers if worker['group'] == 'healthy']
        return sorted(math.inf if worker['error'] else worker['finished'] / self.link_time for worker in healthy)


class OnMachine:
    """Lets a hansa_testing.Server run on the machine `number`. Its request() does not cross the link."""

    def __init__(self, number, *arguments, **options):
        super().__init__(*arguments, port=PORT, ready=False, **options)
        self.number, self.name = number, f'{net_cluster.address(number)}:{PORT}'
        self.url, self.config['http']['address'] = f'http://{self.name}', net_cluster.address(number)

    def start(self):
        with rollout_testing.on_machine(self.number):
            super().start()

    def connect(self, timeout=60, certificate=None):
        connection = http.client.HTTPConnection(self.name, timeout=timeout)
        with rollout_testing.on_machine(self.number):
            connection.connect()
        return connection


class Registry(OnMachine, hansa_testing.Server):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.config = hansa_testing.opened(self.config)


class CacheNode(OnMachine, cache_testing.CacheNode):
    pass


def start(stack, servers):
    for server in servers:
        stack.callback(server.stop, signal.SIGKILL)
        server.start()
    for server in servers:
        server.wait_ready()
    return servers


def start_origin(stack, directory, number, image, program, config=None):
    """Starts a registry that has the image."""
    (origin,) = start(stack, [Registry(number, directory / 'origin', config=config, program=program)])
    fleet.push([image], lambda: cluster_testing.Node(origin.url, 60))
    return origin


# Each deployment returns its network, its nodes, and the numbers of the machines that have the image.


def cache_nodes(stack, directory, count, image, program):
    network = stack.enter_context(rollout_testing.switched_network(count + 1))
    origin = start_origin(stack, directory, count + 1, image, program)
    credential = cache_testing.create(origin.config_file, 'site', program=program)
    nodes = [CacheNode(n, directory / f'node{n}', credential, program=program) for n in range(1, count + 1)]
    cache_testing.await_site(start(stack, nodes))
    return network, nodes, [origin.number]


def nodes_on_bucket(stack, directory, count, image, program):
    network = stack.enter_context(rollout_testing.switched_network(count + 1))
    config = rollout_testing.start_bucket(stack, directory / 'bucket', count + 1)
    start_origin(stack, directory, count + 1, image, program, copy.deepcopy(config)).stop()
    nodes = [
        Registry(n, directory / f'node{n}', config=copy.deepcopy(config), program=program) for n in range(1, count + 1)
    ]
    start(stack, nodes)

    def sees_all(node):
        members = json.loads(node.request('GET', '/v2/_hansa/cluster').body)['members']
        return sum(member['alive'] for member in members) == count

    hansa_testing.wait_for(lambda: all(map(sees_all, nodes)), rollout_testing.WAIT_SECONDS, 'the nodes know each other')
    return network, nodes, [count + 1]


def mirror_members(stack, directory, count, image, program):
    upstream = f'http://{net_cluster.address(count + 1)}:{PORT}'
    config = mirror_testing.sync_config({'urls': [upstream], 'onDemand': True})
    members = rollout_testing.Cluster(stack, directory, count, config, program=program, spare=1)
    origin = start_origin(stack, directory, count + 1, image, program)
    return members.network, members.nodes, [origin.number]


def members_with_two_replicas(stack, directory, count, image, program):
    config = {'cluster': {'replicas': 2, 'route': 'proxy'}}
    members = rollout_testing.Cluster(stack, directory, count, config, program=program)
    members.push([image], allow_surplus=False)
    digest = largest_layer(image)
    origins = [node.number for node in members.nodes if cluster_testing.has_blob(node, digest)]
    return members.network, members.nodes, origins


DEPLOYMENTS = {
    'cache': cache_nodes,
    'bucket': nodes_on_bucket,
    'mirror': mirror_members,
    'replicas': members_with_two_replicas,
}


def largest_layer(image):
    return hansa_testing.sha256(max(image.contents(), key=len))


def faulty_nodes(scenario, nodes, image):
    """Returns the nodes that have the fault. The node that would succeed the owner is never among them."""
    if not scenario.fault:
        return []
    order = cache_testing.ranked(nodes, largest_layer(image))
    return [order[0 if scenario.at_owner else -1], order[-2]]


def run(stack, directory, scenario, program=hansa_testing.BINARY, check_digests=True, deploy=None):
    """Starts a deployment, which the ExitStack `stack` stops, lets all workers pull at once and returns the Result.

    `deploy` replaces the function of DEPLOYMENTS.
    """
    image, size = fleet.Image('fleet/model', scenario.layers), sum(scenario.layers)
    network, nodes, origins = (deploy or DEPLOYMENTS[scenario.kind])(
        stack, directory, scenario.machines, image, program
    )
    faults = {node.number: scenario.fault for node in faulty_nodes(scenario, nodes, image)}
    for number in range(1, network.nodes + 1):
        network.limit(number, scenario.rate * (SLOW_SHARE if faults.get(number) == 'slow' else 1))
    link_time, before = rollout_testing.links_time(size, 1, scenario.rate), network.payload_sent()

    def sent():
        return [(now - earlier) / size for earlier, now in zip(before, network.payload_sent())]

    def sum_of_origins(amounts):
        return sum(amounts[number - 1] for number in origins)

    piece_size = max(scenario.layers) // PIECES if scenario.in_pieces else 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pulls = pool.submit(
            fleet.pull,
            [fleet.Group(len(nodes), [image], piece_size=piece_size)],
            [node.name for node in nodes],
            check_digests=check_digests,
            namespaces=[rollout_testing.namespace_file(node.number) for node in nodes],
            timeout=scenario.limit * link_time if scenario.limit else fleet.TIMEOUT_SECONDS,
        )
        if scenario.fault == 'killed':
            # This is a third of the link's time, but it stays in the middle of the transfer on a busy machine too.
            hansa_testing.wait_for(
                lambda: pulls.done() or sum_of_origins(sent()) >= 1 / 3,
                fleet.TIMEOUT_SECONDS,
                'the origin has sent a third of the image',
            )
            for number in faults:
                nodes[number - 1].stop(signal.SIGKILL)
    workers = [worker | {'group': faults.get(node.number, 'healthy')} for node, worker in zip(nodes, pulls.result())]
    if scenario.kind == 'mirror' and not any(worker['error'] for worker in workers):
        # The second replica belongs to the rollout's traffic, and is made after the owner's pull.
        client, path = nodes[0].client(), f'/v2/{image.repository}/blobs/{largest_layer(image)}'
        stack.callback(client.close)
        hansa_testing.wait_for(
            lambda: mirror_testing.has_stored(client, path), fleet.TIMEOUT_SECONDS, 'the mirror has stored the layer'
        )
    amounts = sent()
    return Result(workers, link_time, sum_of_origins(amounts), amounts[: len(nodes)])
