"""Runs a fleet against registries whose links are limited, for `./dev bench rollout` and the tests. Requires root.

The calling thread must have its own mount namespace (see isolation.py), because it gets the clients' hosts file.
"""

import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import math
import os
import pathlib
import shutil
import signal
import ssl
import statistics
import threading
import time
import unittest.mock

import cluster
import cluster_testing
import containers
import fleet
import hansa_testing
import isolation
import net_cluster
import proxies
import store_servers
import verdicts

WORKER_SUBNET = '10.78.0.0/16'
BALANCER_NAME = 'registry.hansa.test'  # ctr 1.6 does not use TLS for localhost.
HEADER_BYTES = 66  # of Ethernet, IP and TCP with timestamps
WAIT_SECONDS = 180
PROBE_PAUSE_SECONDS, STATUS_PAUSE_SECONDS = 0.5, 1.0
SMALL_PUSH_BYTES = 8192
PROXY_NICENESS, FLEET_NICENESS = -7, -2  # About 5 and 1.5 times the share of a member.


def require():
    """Skips the test unless it can run a rollout."""
    fleet.require()
    if reason := net_cluster.unsupported_reason():
        hansa_testing.missing_tool(reason)


def namespace_file(number):
    return f'/run/netns/{net_cluster.namespace(number)}'


def on_machine(number):
    """Returns a context in which new sockets and processes belong to the namespace of a node."""
    return containers.network_namespace(namespace_file(number))


def cpu_seconds(pid):
    fields = pathlib.Path(f'/proc/{pid}/stat').read_text().rsplit(')', 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')


def give_priority(pid, niceness):
    """Gives a process a share of the processors that matches its work.

    A proxy encrypts the bytes of all members twice, and the fleet decrypts them for hundreds of workers. With the same
    share of two cores as one member, handshakes wait for seconds, and a worker times out on a header that has long
    been in its socket. With a much larger share, the members and their etcd stand still for seconds.
    """
    for thread in os.listdir(f'/proc/{pid}/task'):
        os.setpriority(os.PRIO_PROCESS, int(thread), niceness)
    with contextlib.suppress(FileNotFoundError):  # Where it exists, it decides between sessions.
        pathlib.Path(f'/proc/{pid}/autogroup').write_text(str(niceness))


class SwitchedNetwork(net_cluster.Network):
    """A network whose links drop packets in the switch, on a further veth pair. The links start without a limit.

    If the full queue were on a node's own interface, that node's kernel would abort connections by itself.
    """

    def __init__(self, nodes):
        super().__init__(nodes, None)

    def plug(self, name, port, ip, rate):
        self.configure(
            net_cluster.SWITCH,
            f'link add {port}-cable type veth peer name eth0 netns {name}',
            f'link add {port}-queue type veth peer name {port}',
            f'link add {port}-bridge up type bridge',
            f'link set {port}-cable master {port}-bridge up',
            f'link set {port}-queue master {port}-bridge up',
            f'link set {port} master br0 up',
        )
        workers = (
            f'local {WORKER_SUBNET} dev lo'
            if name == net_cluster.CLIENT
            else f'{WORKER_SUBNET} via {containers.CLIENT_ADDRESS}'
        )
        # The routes select cubic, because the host may forbid it as the default of a namespace.
        self.configure(
            name,
            f'address add {ip}/24 dev eth0 noprefixroute',
            'link set eth0 up',
            'route add 10.77.0.0/24 dev eth0 congctl cubic',
            f'route add {workers} congctl cubic',
        )

    @staticmethod
    def configure(name, *commands):
        hansa_testing.run('ip', '-n', name, '-batch', '-', stdin='\n'.join(commands) + '\n')

    def queues(self, name, port):
        return (net_cluster.SWITCH, f'{port}-queue'), (net_cluster.SWITCH, port)

    def payload_sent(self):
        """Returns the bytes that each node has sent so far, without dropped packets and without headers."""
        devices = json.loads(net_cluster.run('ip', '-n', net_cluster.SWITCH, '-json', '-stats', 'link').stdout)
        received = {device['ifname']: device['stats64']['rx'] for device in devices}
        ports = [received[f'n{number}'] for number in range(1, self.nodes + 1)]
        return [port['bytes'] - HEADER_BYTES * port['packets'] for port in ports]

    def limit(self, number, rate):
        """Limits both directions of a node's link to `rate` Mbit/s."""
        self.shape(net_cluster.namespace(number), f'n{number}', rate)

    def limit_clients(self, number, rate):
        """Puts the clients of a node behind a shared link of `rate` Mbit/s. Call it for one node only."""
        commands = (
            'qdisc replace dev client root handle 1: htb',
            f'class add dev client parent 1: classid 1:1 htb rate {rate}mbit',
            'qdisc add dev client parent 1:1 bfifo limit 64k',
            f'filter add dev client parent 1: protocol ip u32 match ip src {net_cluster.address(number)} flowid 1:1',
        )
        hansa_testing.run('tc', '-n', net_cluster.SWITCH, '-batch', '-', stdin='\n'.join(commands) + '\n')


def default_tls_settings():
    """Returns a context in which new processes use OpenSSL's own defaults, so that all hosts run the same rollout.

    A host's openssl.cnf may prefer the curve P-384. In OpenSSL 3.0, that key exchange costs about 25 times as much as
    X25519, and the handshakes of a fleet then take more of two cores than its downloads.
    """
    return unittest.mock.patch.dict(os.environ, OPENSSL_CONF=os.devnull)


@contextlib.contextmanager
def switched_network(nodes):
    """Yields a SwitchedNetwork, in which this thread is a client. Other mount namespaces do not see its names."""
    with contextlib.ExitStack() as stack:

        def mount(*words):
            isolation.run('mount', *words)
            stack.callback(isolation.run, 'umount', '--lazy', words[-1])

        for directory in ('/run/netns', '/etc/netns'):
            os.makedirs(directory, exist_ok=True)
            mount('-t', 'tmpfs', 'tmpfs', directory)
        stack.enter_context(default_tls_settings())
        network = stack.enter_context(SwitchedNetwork(nodes))
        hosts = pathlib.Path('/etc/netns', net_cluster.CLIENT, 'hosts')
        hosts.write_text(f'{hosts.read_text()}127.0.0.1 {BALANCER_NAME}\n')
        mount('--bind', hosts, '/etc/hosts')
        stack.enter_context(containers.client_namespace())
        yield network


class RemoteBucket(store_servers.S3):
    """SeaweedFS at the address of a machine."""

    def __init__(self, directory, number):
        super().__init__(directory, cluster.free_ports(self.port_count))
        self.address = net_cluster.address(number)
        self.url = f'http://{self.address}:{self.ports[0]}'

    def arguments(self):
        return [word.replace('127.0.0.1', self.address) for word in super().arguments()]


def start_bucket(stack, directory, number):
    """Starts a bucket on a machine, and returns the configuration of a node that uses it."""
    bucket = RemoteBucket(directory, number)
    stack.callback(bucket.stop)
    with on_machine(number):
        bucket.start()
    bucket.wait_ready()
    os.environ.update(store_servers.AWS_CREDENTIALS)
    return {
        'storage': {'storageDriver': store_servers.s3_driver(bucket.url, '/registry')},
        'cluster': {'stopDelay': '0s'},
    }


class Client(cluster_testing.Node):
    """A client that uses TLS if it has the file of an `authority`."""

    def __init__(self, url, authority=None):
        super().__init__(url, 60.0)
        self.authority = authority

    def new_connection(self):
        if not self.authority:
            return super().new_connection()
        context = ssl.create_default_context(cafile=self.authority)
        return http.client.HTTPSConnection(self.host, self.port, timeout=self.timeout, context=context)


class Member(net_cluster.NetNode):
    """A member that may use TLS, and whose status is read without crossing its link."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.authority = None
        if tls := self.extra.get('http', {}).get('tls'):
            self.url = self.url.replace('http:', 'https:')
            self.authority = pathlib.Path(tls['cert']).with_name('ca.crt')

    def client(self):
        return Client(self.url, self.authority)

    def get(self, path):
        try:
            with on_machine(self.number), contextlib.closing(self.client()) as client:
                response = client.request('GET', path)
                return response.status, response.body
        except cluster_testing.NO_ANSWER as error:
            return 0, str(error).encode()

    def status(self):
        code, body = self.get('/v2/_hansa/cluster')
        verdicts.require_ready(code == 200, f'{self.name} has no status: {code} {body[:300]}')
        return json.loads(body)


@dataclasses.dataclass
class Result:
    """What a rollout measured. All fields can be stored as JSON, and all times are in seconds."""

    workers: list  # as fleet.pull() returns them
    links_time: float  # the bytes to deliver, divided by the payload rate of all links
    sent: list  # bytes of payload that have passed the link of each node
    cpu: list  # of each registry process, without etcd
    pushes: list  # durations of the small pushes beside the fleet, including failed ones
    lookups: list  # the same for the lookups of a tag
    probe_errors: list  # of those pushes and lookups, and of requests for the status
    verdicts: list  # each health that a member reported
    reasons: list  # each reason that a member gave for it
    slow: list  # "NAME: RESOURCE" for each member that was called slow
    dead: list  # the names of the members that were called dead
    bucket_ratio: float = None  # bytes that a bucket sent, divided by the size of the images

    @property
    def errors(self):
        return fleet.errors(self.workers)

    @property
    def failed(self):
        return sum(self.errors.values())

    @property
    def last(self):
        """The end of the last pull, as a multiple of the links' time."""
        return max(worker['finished'] for worker in self.workers) / self.links_time

    @property
    def median(self):
        """When half of the workers had their image, as a multiple of the links' time. Infinite if more have failed."""
        ends = [math.inf if worker['error'] else worker['finished'] for worker in self.workers]
        return statistics.median_low(ends) / self.links_time


class Probes:
    """A context manager that repeats requests in the background, each kind on its own thread."""

    def __init__(self):
        self.pool, self.stopping = concurrent.futures.ThreadPoolExecutor(16), threading.Event()
        self.loops, self.errors = [], []

    def __enter__(self):
        return self

    def repeat(self, action, pause):
        """Calls `action` after each `pause`. Returns the list that receives the durations."""
        durations = []

        def loop():
            while not self.stopping.wait(pause):
                began = time.monotonic()
                try:
                    action()
                except (*cluster_testing.NO_ANSWER, AssertionError) as error:
                    self.errors.append(str(error))
                durations.append(time.monotonic() - began)

        self.loops.append(self.pool.submit(loop))
        return durations

    def __exit__(self, *_):
        self.stopping.set()
        self.pool.shutdown()
        for loop in self.loops:
            loop.result()


def links_time(size, links, rate):
    """Returns the seconds that `links` links of `rate` Mbit/s need for `size` bytes."""
    return size * 8 / (links * rate * 1e6 * net_cluster.PAYLOAD_SHARE)


def measure(network, groups, hosts, ideal_seconds, pids, members=(), tls=None, check_digests=True):
    """Runs a fleet and returns its Result. Meanwhile it pushes to the first host, and asks `members` for the status."""
    url = f'{"https" if tls else "http"}://{hosts[0]}'
    pusher, reader, statuses = Client(url, tls and tls.ca), Client(url, tls and tls.ca), []
    sent, cpu = network.payload_sent(), [cpu_seconds(pid) for pid in pids]

    def push():
        pusher.push_image('probe/small', fleet.TAG, seed=time.time_ns(), layers=1, layer_size=SMALL_PUSH_BYTES)

    with contextlib.closing(pusher), contextlib.closing(reader), Probes() as probes:
        pushes = probes.repeat(push, PROBE_PAUSE_SECONDS)
        lookups = probes.repeat(lambda: reader.tag(groups[0].images[0].repository, fleet.TAG), PROBE_PAUSE_SECONDS)
        for member in members:
            pause = STATUS_PAUSE_SECONDS * (1 + member.number / len(members))  # Different pauses leave shorter gaps.
            probes.repeat(lambda member=member: statuses.append(member.status()), pause)
        on_start = (lambda pid: give_priority(pid, FLEET_NICENESS)) if tls else None
        workers = fleet.pull(groups, hosts, WORKER_SUBNET, tls, check_digests, on_start)
    statuses += [member.status() for member in members]
    seen = [member for status in statuses for member in status['members']]
    return Result(
        workers,
        ideal_seconds,
        sent=[after - before for before, after in zip(sent, network.payload_sent())],
        cpu=[cpu_seconds(pid) - before for pid, before in zip(pids, cpu)],
        pushes=pushes,
        lookups=lookups,
        probe_errors=probes.errors,
        verdicts=sorted({status['health'] for status in statuses}),
        reasons=sorted({reason for status in statuses for reason in status['degraded']}),
        slow=sorted({f'{member["name"]}: {resource}' for member in seen for resource in member['slow']}),
        dead=sorted({member['name'] for member in seen if not member['alive']}),
    )


def keep_logs(directory, target):
    """Copies the log of each registry and proxy in `directory` to the directory `target`."""
    pathlib.Path(target).mkdir(parents=True, exist_ok=True)
    for log in [*directory.glob('*/hansa.log'), *directory.glob('*/*/hansa.log'), *directory.glob('proxy-*/log')]:
        shutil.copy(log, pathlib.Path(target, f'{log.parent.name}.log'))


class NetworkBalancer:
    """Spreads connections by translating their address, as a Service of Kubernetes does. Use it like a proxies.Proxy.

    Unlike a proxy, it lets the client see how a member ends a connection.
    """

    def __init__(self, _directory, urls, _tls, port):
        self.numbers, self.port = range(1, len(urls) + 1), port

    def __enter__(self):
        pathlib.Path('/proc/sys/net/ipv4/conf/all/route_localnet').write_text('1')
        isolation.run(
            'nft',
            'add table balancer; add chain balancer spread { type nat hook output priority -100; }; '
            'add chain balancer source { type nat hook postrouting priority 100; '
            'ct status dnat masquerade; }',
        )
        self.avoid(None)
        return self

    def avoid(self, avoided):
        """Sends new connections to all members but the one with this number."""
        targets = [net_cluster.address(number) for number in self.numbers if number != avoided]
        choices = ', '.join(f'{index}: {address}' for index, address in enumerate(targets))
        isolation.run(
            'nft',
            f'flush chain balancer spread; add rule balancer spread tcp dport {self.port} '
            f'dnat to numgen inc mod {len(targets)} map {{ {choices} }} : 5000',
        )

    def __exit__(self, *_):
        isolation.run('nft', 'delete table balancer')


class Cluster(cluster_testing.TestCluster):
    """Running members in a SwitchedNetwork, which the ExitStack `stack` stops.

    With `balancer`, which is proxies.HAProxy or NetworkBalancer, the clients know only that. `program` selects another
    binary. The network has `spare` machines after those of the members. If HANSA_ROLLOUT_LOGS names a directory, the
    logs are copied there at the end.
    """

    def __init__(self, stack, directory, members, config=None, balancer=None, tls=False, program=None, spare=0):
        super().__init__(directory, members)
        self.tool = net_cluster.NetCluster(directory / 'cluster')
        self.tool.program, self.tls, self.extra = program, None, {'http': {}, 'cluster': {}}
        self.network = stack.enter_context(switched_network(members + spare))
        port = hansa_testing.free_port()
        self.balancer_host = f'{BALANCER_NAME}:{port}' if balancer else None
        if tls:
            names = [f'n{number}.hansa.test' for number in range(1, members + 1)]
            self.tls = hansa_testing.Certificates(directory, hosts=[BALANCER_NAME, *names])
            self.extra['http']['tls'] = {'cert': str(self.tls.cert), 'key': str(self.tls.key)}
        if balancer:
            self.extra['http']['externalUrl'] = f'{"https" if tls else "http"}://{self.balancer_host}'
        if balancer is proxies.HAProxy:
            self.extra['http']['trustedProxies'] = [containers.CLIENT_ADDRESS]
        hansa_testing.merge(self.extra, config or {})
        if logs := os.environ.get('HANSA_ROLLOUT_LOGS'):
            stack.callback(keep_logs, directory, logs)
        stack.callback(self.stop)
        self.tool.prepare(members, self.extra, Member)
        self.tool.up()
        self.balancer = stack.enter_context(balancer(directory, self.urls, self.tls, port)) if balancer else None
        if balancer is proxies.HAProxy:
            give_priority(self.balancer.process.pid, PROXY_NICENESS)

    def stop(self):
        """Gives the members a moment to write their logs, and kills what remains."""
        for node in self.nodes:
            if pid := node.pid:
                cluster.send(pid, signal.SIGINT)
        cluster.wait_until(lambda: not any(node.pid for node in self.nodes), 1)
        self.crash()

    def push(self, images, allow_surplus=True):
        """Pushes images and waits for their replicas, without requesting a layer, so that all caches stay empty."""
        digests = fleet.push(images, self.nodes[0].client)
        wanted = self.extra['cluster'].get('replicas', self.count)

        def has_no_surplus():
            return all(sum(cluster_testing.has_blob(node, one) for node in self.nodes) == wanted for one in digests)

        self.settled(seconds=WAIT_SECONDS)
        if not allow_surplus:
            self.wait(has_no_surplus, WAIT_SECONDS, f'each layer has {wanted} replicas', pause=0.25)

    def roll_out(self, groups, rate, spread=False, check_digests=True, idle=0, idle_rate=None):
        """Limits the links to `rate` Mbit/s, runs the fleet and returns its Result.

        Without a balancer, the workers know only the first member, unless they are `spread` over all but the
        last `idle` members. The links of those members have `idle_rate`, if it is given.
        """
        for node in self.nodes:
            self.network.limit(node.number, idle_rate if idle_rate and node.number > self.count - idle else rate)
        entries = self.nodes[: self.count - idle] if spread else self.nodes[:1]
        hosts = [self.balancer_host] if self.balancer_host else [node.name for node in entries]
        return measure(
            self.network,
            groups,
            hosts,
            links_time(fleet.pulled_bytes(groups), self.count, rate),
            [node.pid for node in self.nodes],
            self.nodes,
            self.tls,
            check_digests,
        )


def pacing(rate):
    """Returns the configuration that tells a node that its link has `rate` Mbit/s."""
    return {'http': {'limits': {'bandwidth': f'{rate}Mbit/s'}}}
