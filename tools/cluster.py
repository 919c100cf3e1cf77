#!/usr/bin/env python3
"""Runs a local Hansa cluster on its own disks or on a bucket: ./dev cluster up | down | status | kill ID | start ID.

All state is in one directory. cluster.json lists the nodes and their ports, and node1/, node2/, ... contain each node's
configuration, log and data. ID is a node id or a node number (1, 2, ...). HANSA_BINARY and HANSA_ETCD override the
programs to run. A managed etcd keeps running when its node exits, so `down` stops both.

With `up --store s3`, the nodes are stateless and share a bucket of a local SeaweedFS, whose data is in s3/. With
`--metadata dynamodb`, their commit log is in a local dynalite, whose data is in dynamodb/.
"""

import argparse
import functools
import http.client
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.parse

import store_servers

ROOT = pathlib.Path(__file__).resolve().parent.parent
START_SECONDS = 120  # for all nodes to be ready and join; allows for slow fsyncs on a busy machine
STOP_SECONDS = 60
MAX_POLL_PAUSE_SECONDS = 0.5
PAUSE_PER_CPU_SECOND = 5
VOTERS = 3
# `up` serves search and the web interface, as `hansa serve` does without a configuration.
WEB_UI = {'extensions': {'search': {'enable': True}, 'ui': {'enable': True}}}
# The default range is below the ports of outgoing connections, so the ports of a stopped node stay free.
# HANSA_PORT_RANGE=FIRST-LAST overrides it; each test worker has its own range (tests/conftest.py).
DEFAULT_PORT_RANGE = '15000-30999'


class ClusterError(Exception):
    """An error that the user can fix. The message explains how."""


def default_directory():
    state = os.environ.get('XDG_STATE_HOME') or pathlib.Path.home() / '.local/state'
    return pathlib.Path(state) / 'hansa' / 'dev-cluster'


def hansa_binary():
    hansa = pathlib.Path(os.environ.get('HANSA_BINARY') or ROOT / 'build/quick/hansa')
    if not os.access(hansa, os.X_OK):
        raise ClusterError(f'{hansa} not found; run ./dev build or set HANSA_BINARY')
    return hansa.resolve()


def binaries():
    hansa = hansa_binary()
    etcd = os.environ.get('HANSA_ETCD') or shutil.which('etcd', path=f'{os.environ.get("PATH", "")}:/usr/bin')
    if not etcd or not os.access(etcd, os.X_OK):
        raise ClusterError(f'{etcd or "etcd"} not found; run apt-get install etcd-server or set HANSA_ETCD')
    # Do not resolve an etcd symlink: tests remove it to keep etcd from restarting.
    return hansa, pathlib.Path(etcd).absolute()


@functools.cache
def port_candidates(port_range):
    """Returns an endless iterator over every second port of the range, so that port + 1 is never handed out."""
    first, last = map(int, port_range.split('-'))
    ports = list(range(first, last, 2))
    random.SystemRandom().shuffle(ports)
    return itertools.cycle(ports)


def free_ports(count):
    """Returns unused ports. A process gets the same port again only after it has gone through the whole range."""
    port_range, ports = os.environ.get('HANSA_PORT_RANGE') or DEFAULT_PORT_RANGE, set()
    for port in itertools.islice(port_candidates(port_range), 10_000):
        try:
            with socket.socket() as probe:
                probe.bind(('127.0.0.1', port))
            ports.add(port)
        except OSError:
            continue
        if len(ports) == count:
            return list(ports)
    raise ClusterError(f'fewer than {count} ports are free in the range {port_range}')


def command_line(pid):
    """Returns the arguments of a process, or [] if it has exited or is a zombie."""
    try:
        with open(f'/proc/{pid}/cmdline', 'rb', buffering=0) as file:  # That of a zombie is empty.
            words = file.read().decode(errors='replace').split('\0')
    except OSError:
        return []
    return [word for word in words if word]


def running_processes():
    for entry in os.listdir('/proc'):
        if entry.isdigit() and (words := command_line(entry)):
            yield int(entry), words


def wait_until(condition, seconds, pause=0.05):
    """Polls `condition`, and returns False if it is still false after `seconds`.

    The pause grows with the wait, and with the CPU time that the condition's processes took from the servers.
    """
    began = time.monotonic()
    while True:
        asked, before = time.monotonic(), children_seconds()
        if condition():
            return True
        now = time.monotonic()
        if now - began > seconds:
            return False
        cost = min(children_seconds() - before, now - asked)  # Other threads may have run processes too.
        time.sleep(max(pause, min(max((now - began) / 10, cost * PAUSE_PER_CPU_SECOND), MAX_POLL_PAUSE_SECONDS)))


def children_seconds():
    """Returns the CPU time of the child processes that have ended."""
    times = os.times()
    return times.children_user + times.children_system


def get(url, timeout=5.0):
    """Sends a GET and returns (status, body), or (0, error text) if there is no response."""
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.hostname, parts.port, timeout=timeout)
    try:
        connection.request('GET', parts.path)
        response = connection.getresponse()
        return response.status, response.read()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error).encode()
    finally:
        connection.close()


class Node:
    """The directory, ports and processes of one node."""

    environment = {}  # additional variables of the process

    def __init__(self, directory, number, ports, etcd, extra=None):
        self.number, self.directory = number, directory / f'node{number}'
        self.ports, self.etcd_binary, self.extra = dict(ports), str(etcd), extra or {}
        self.data, self.config, self.log = (
            self.directory / 'data',
            self.directory / 'hansa.json',
            self.directory / 'hansa.log',
        )
        self.url, self.child = f'http://127.0.0.1:{self.ports["http"]}', None
        self.etcd_host = '127.0.0.1'

    def as_state(self):
        return {
            'number': self.number,
            'id': self.id,
            'url': self.url,
            'pid': self.pid,
            'data': str(self.data),
            'ports': self.ports,
            'etcd': self.etcd_binary,
        }

    @property
    def id(self):
        try:
            return json.loads((self.data / 'disk.json').read_text())['node']
        except OSError, ValueError, KeyError:
            return f'node{self.number}'

    @property
    def name(self):
        """The member's name in a cluster whose nodes share a host."""
        return urllib.parse.urlsplit(self.url).netloc

    def base_config(self):
        return {
            'distSpecVersion': '1.1.1',
            'storage': {'rootDirectory': str(self.data)},
            'http': {'address': '127.0.0.1', 'port': str(self.ports['http'])},
            'log': {'level': 'info'},
            'extensions': {'metrics': {'enable': True, 'prometheus': {'path': '/metrics'}}},
            'cluster': {
                'node': {'url': self.url, 'peer': f'127.0.0.1:{self.ports["peer"]}'},
                'stopDelay': '0s',
                'metadata': {
                    'managed': {
                        'binary': self.etcd_binary,
                        'clientPort': self.ports['etcd'],
                        'peerPort': self.ports['etcd_peer'],
                    }
                },
            },
        }

    def write_config(self):
        config = self.base_config()
        merge(config, self.extra)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.config.write_text(json.dumps(config, indent=1) + '\n')

    # --- processes (found by command line, because a saved pid may have been reused) ---

    @property
    def pid(self):
        """The pid of the node's `hansa serve`, or None if it is not running."""
        if self.child and self.child.poll() is None:
            return self.child.pid
        return next((pid for pid, words in running_processes() if 'serve' in words and str(self.config) in words), None)

    @property
    def etcd_pid(self):
        """The pid of the node's managed etcd, or None if it is not running."""
        for pid, words in running_processes():
            if os.path.basename(words[0]).startswith('etcd') and any(self.is_inside(word) for word in words[1:]):
                return pid
        return None

    def is_inside(self, word):
        path = word.split('=', 1)[-1]
        return path.startswith('/') and pathlib.Path(path).is_relative_to(self.data)

    def start(self, hansa, join=None):
        if self.pid:
            raise ClusterError(f'node {self.id} is already running as process {self.pid}')
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(('127.0.0.1', self.ports['http']))
            except OSError as error:
                raise ClusterError(
                    f'node {self.id} needs port {self.ports["http"]}: {error.strerror}; '
                    f'run ss -ltnp to find the process that uses it'
                ) from None
        is_member = (self.data / 'cluster' / 'cluster.json').exists()
        joining = ['--join', join] if join and not is_member else []
        with open(self.log, 'ab') as log:
            self.child = subprocess.Popen(
                [str(hansa), 'serve', *joining, str(self.config)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                env=os.environ | self.environment,
            )

    def get(self, path):
        return get(self.url + path)

    def is_ready(self):
        if self.child and self.child.poll() is not None:
            raise ClusterError(f'node {self.id} exited with status {self.child.returncode}:\n{self.log_tail()}')
        return self.get('/readyz')[0] == 200

    def members(self):
        """Returns the members in the node's cluster status, or [] if the request fails."""
        status, body = self.get('/v2/_hansa/cluster')
        if status == 401:  # The status needs a login over HTTP, but not on the admin socket.
            command = [f'/proc/{self.pid}/exe', 'cluster', 'status', '--json', str(self.config)]
            body = subprocess.run(command, capture_output=True, check=False).stdout
        return json.loads(body).get('members', []) if status in (200, 401) and body else []

    def log_tail(self, lines=15):
        text = self.log.read_text(errors='replace') if self.log.exists() else ''
        return '\n'.join(text.splitlines()[-lines:])

    def wait_end(self, pid, seconds):
        """Waits for the process to exit and returns whether it did. Reaps it if it is a child process."""

        def ended():
            if self.child and self.child.pid == pid:
                return self.child.poll() is not None
            return not command_line(pid)

        return wait_until(ended, seconds)

    def etcd_request(self, method, path, body=None, timeout=5.0):
        """Sends a request to the node's etcd with the node's certificate. Raises OSError unless the status is 200."""
        directory = self.data / 'cluster'
        context = ssl.create_default_context(cafile=str(directory / 'ca.crt'))
        context.check_hostname = False
        context.load_cert_chain(directory / 'node.crt', directory / 'node.key')
        connection = http.client.HTTPSConnection(self.etcd_host, self.ports['etcd'], timeout=timeout, context=context)
        return etcd_response(connection, method, path, body)

    def etcd_call(self, path, request, timeout=5.0):
        """Calls etcd's JSON gateway and returns the decoded response."""
        return json.loads(self.etcd_request('POST', path, json.dumps(request), timeout))

    def etcd_metrics(self):
        return self.etcd_request('GET', '/metrics').decode()


class BucketNode(Node):
    """A stateless node. `extra` names its bucket. It has a new id after each start, so it goes by its number."""

    environment = store_servers.AWS_CREDENTIALS
    etcd_pid = None

    def base_config(self):
        return super().base_config() | {'cluster': {'stopDelay': '0s'}}


def etcd_response(connection, method, path, body):
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read()
    except http.client.HTTPException as error:
        raise OSError(f'incomplete response from etcd for {path}: {error}') from error
    finally:
        connection.close()
    if response.status != 200:
        raise OSError(f'etcd returned {response.status} for {path}: {text[:300]!r}')
    return text


def terminate(processes):
    """Stops a list of (node, pid) together. Returns a message for each process that ignored SIGTERM and was killed."""
    stuck = []
    for _, pid in processes:
        send(pid, signal.SIGCONT)
        send(pid, signal.SIGTERM)
    for node, pid in processes:
        if not node.wait_end(pid, STOP_SECONDS):
            stuck.append(f'process {pid} of node {node.number} did not exit within {STOP_SECONDS} s of SIGTERM')
            send(pid, signal.SIGKILL)
            node.wait_end(pid, STOP_SECONDS)
    return stuck


def merge(base, extra):
    for key, value in extra.items():
        if isinstance(value, dict) and isinstance(base.get(key), dict):
            merge(base[key], value)
        else:
            base[key] = value


class Cluster:
    """The nodes in one directory. Their state is saved in cluster.json for later commands."""

    node_class = Node
    servers = ()  # the store servers that the cluster runs
    program = None  # another binary of Hansa for the nodes that start from now on

    def __init__(self, directory, report=lambda text: None):
        self.directory, self.report = pathlib.Path(directory).absolute(), report
        self.state, self.nodes, self.join_url = self.directory / 'cluster.json', [], None

    @classmethod
    def load(cls, directory, report=lambda text: None):
        cluster = cls(directory, report)
        try:
            state = json.loads(cluster.state.read_text())
        except FileNotFoundError:
            raise ClusterError(
                f'no cluster in {cluster.directory}; run ./dev cluster up --dir {cluster.directory}'
            ) from None
        except ValueError as error:
            raise ClusterError(
                f'{cluster.state} is corrupt ({error}); stop the nodes and remove {cluster.directory}'
            ) from None
        if 'servers' in state:
            cluster = BucketCluster(directory, report, state['servers'])
        cluster.join_url = state['join']
        cluster.nodes = [
            cluster.node_class(cluster.directory, n['number'], n['ports'], n['etcd']) for n in state['nodes']
        ]
        return cluster

    def as_state(self):
        return {'join': self.join_url, 'nodes': [node.as_state() for node in self.nodes]}

    def save(self):
        new = self.state.with_suffix('.new')
        new.write_text(json.dumps(self.as_state(), indent=1) + '\n')
        new.replace(self.state)

    def node(self, name):
        for node in self.nodes:
            if name in (node.id, str(node.number), f'node{node.number}'):
                return node
        raise ClusterError(f'no node {name}; the nodes are {", ".join(f"{n.number} ({n.id})" for n in self.nodes)}')

    # --- up ---

    def binaries(self):
        hansa, etcd = binaries()
        return self.program or hansa, etcd

    def prepare(self, count, extra=None, node_class=None):
        """Creates the directory and the configuration files without starting any process."""
        self.binaries()
        if not 1 <= count <= 9:
            raise ClusterError(f'--nodes must be between 1 and 9, not {count}')
        if self.directory.exists() and any(self.directory.iterdir()):
            raise ClusterError(
                f'{self.directory} is not empty and contains no cluster; remove it or choose another --dir'
            )
        self.directory.mkdir(parents=True, exist_ok=True)
        for _ in range(count):
            self.add(node_class, extra)

    def add(self, node_class=None, extra=None):
        """Configures one more node without starting it."""
        number = len(self.nodes) + 1
        taken = {port for node in self.nodes for port in node.ports.values()}  # may not be bound yet
        free = [port for port in free_ports(4 + len(taken)) if port not in taken]
        names = dict(zip(('http', 'peer', 'etcd', 'etcd_peer'), free))
        node = (node_class or self.node_class)(self.directory, number, names, self.binaries()[1], extra)
        node.write_config()
        self.nodes.append(node)
        return node

    def init_cluster(self):
        """Runs `hansa cluster init` on the first node and records the join URL."""
        hansa, _ = self.binaries()
        node = self.nodes[0]
        done = subprocess.run(
            [str(hansa), 'cluster', 'init', str(node.config)],
            capture_output=True,
            text=True,
            timeout=START_SECONDS,
            stdin=subprocess.DEVNULL,
        )
        words = done.stdout.split()
        self.join_url = next((word for word in words if word.startswith('hansa://')), None)
        if done.returncode or not self.join_url:
            raise ClusterError(f'hansa cluster init failed:\n{done.stdout}{done.stderr}')

    def up(self, bootstrap=True):
        """Starts the prepared nodes and waits until all are ready and have joined.

        With `bootstrap`, first initializes the cluster unless it already has a join URL.
        """
        hansa, _ = self.binaries()
        if bootstrap and not self.join_url:
            self.report(f'bootstrapping a cluster in {self.directory}')
            self.init_cluster()
        self.save()
        for node in self.nodes:
            self.report(f'starting node {node.number} at {node.url}')
            node.start(hansa, None if node.number == 1 else self.join_url)
        self.wait_ready()
        self.save()

    def wait_ready(self, seconds=START_SECONDS):
        end = time.monotonic() + seconds
        for node in self.nodes:
            if not wait_until(node.is_ready, max(0.0, end - time.monotonic())):
                raise ClusterError(f'node {node.number} was not ready within {seconds} s:\n{node.log_tail()}')
        for node in self.nodes:
            if not wait_until(lambda n=node: self.sees_all(n), max(0.0, end - time.monotonic())):
                raise ClusterError(
                    f'node {node.number} did not see {len(self.nodes)} live members within {seconds} s; it sees '
                    f'{json.dumps(node.members())}:\n{node.log_tail()}'
                )
        if not wait_until(self.has_voters, max(0.0, end - time.monotonic()), 0.2):
            raise ClusterError(
                f'etcd does not have {min(VOTERS, len(self.nodes))} voters within {seconds} s:\n'
                + '\n'.join(node.log_tail() for node in self.nodes)
            )

    def sees_all(self, node):
        good = [m for m in node.members() if m.get('alive') and m.get('state') == 'active' and m.get('in_layout')]
        return len(good) == len(self.nodes)

    def has_voters(self):
        return len(self.voters()) >= min(VOTERS, len(self.nodes))

    def voters(self):
        """Returns the etcd voters that have started, as listed by the first member that responds."""
        for node in self.nodes:
            try:
                members = node.etcd_call('/v3/cluster/member/list', {})['members']
                return [m for m in members if not m.get('isLearner') and m.get('name')]
            except OSError, ValueError, KeyError:
                continue
        return []

    # --- down ---

    def processes(self):
        """Returns [(description, pid)] for the running processes of this cluster."""
        found = []
        for node in self.nodes:
            found += [(f'hansa of node {node.number}', node.pid)] if node.pid else []
            found += [(f'etcd of node {node.number}', node.etcd_pid)] if node.etcd_pid else []
        return found

    def down(self):
        """Stops the nodes, then their etcds. If a process ignores SIGTERM, kills it and raises ClusterError."""
        stuck = terminate([(node, pid) for node in self.nodes if (pid := node.pid)])
        etcds = [(node, pid) for node in self.nodes if (pid := node.etcd_pid)]
        for _, pid in etcds:
            send(pid, signal.SIGCONT)
        # One at a time, or the leader would try for seven seconds to hand over to a member that is stopping.
        for etcd in etcds:
            stuck += terminate([etcd])
        left = self.processes()
        if stuck or left:
            raise ClusterError('\n'.join(stuck + [f'{what} is still running as process {pid}' for what, pid in left]))

    def kill(self, name, etcd=False):
        """Sends SIGKILL to a node and, with `etcd`, to its etcd. Returns the pids."""
        node = self.node(name)
        pids = [pid for pid in (node.pid, node.etcd_pid if etcd else None) if pid]
        if not pids:
            raise ClusterError(f'node {node.id} is not running')
        for pid in pids:
            send(pid, signal.SIGKILL)
        for pid in pids:
            if not node.wait_end(pid, STOP_SECONDS):
                raise ClusterError(f'process {pid} of node {node.number} is still running after SIGKILL')
        return pids

    def start(self, name, wait=True):
        node = self.node(name)
        node.start(self.binaries()[0], self.join_url)
        if wait and not wait_until(node.is_ready, START_SECONDS):
            raise ClusterError(f'node {node.number} was not ready within {START_SECONDS} s:\n{node.log_tail()}')
        self.save()
        return node


class BucketCluster(Cluster):
    """Stateless nodes on a bucket. `servers` is {name: ports} of the store servers that run with the cluster."""

    node_class = BucketNode

    def __init__(self, directory, report=lambda text: None, servers=None):
        super().__init__(directory, report)
        self.servers = [
            store_servers.KINDS[name](self.directory / name, ports) for name, ports in (servers or {}).items()
        ]

    @classmethod
    def create(cls, directory, count, dynamodb, report, extra):
        kinds = [store_servers.S3] + [store_servers.DynamoDb] * dynamodb
        for kind in kinds:
            kind.require()
        cluster = cls(directory, report, {kind.name: free_ports(kind.port_count) for kind in kinds})
        storage = {'storageDriver': store_servers.s3_driver(cluster.servers[0].url, '/registry')}
        if dynamodb:
            storage['cacheDriver'] = store_servers.dynamodb_driver(cluster.servers[1].url)
        cluster.prepare(count, {'storage': storage, **extra})
        return cluster

    def binaries(self):
        return self.program or hansa_binary(), ''

    def as_state(self):
        return super().as_state() | {'servers': {server.name: server.ports for server in self.servers}}

    def server_pid(self, server):
        return next((pid for pid, words in running_processes() if server.is_own_command(words)), None)

    def up(self, bootstrap=False):
        self.save()
        stopped = [server for server in self.servers if not self.server_pid(server)]
        for server in stopped:
            self.report(f'starting {server.program.name} at {server.url}')
            server.start(detached=True)
        for server in stopped:
            server.wait_ready()
        super().up(bootstrap=False)

    def sees_all(self, node):
        """A killed node stays a member until its lease expires, so its successor may share its URL."""
        seen = {urllib.parse.urlsplit(m['url']).port for m in node.members() if m.get('alive')}
        return seen >= {other.ports['http'] for other in self.nodes}

    def has_voters(self):
        return True

    def down(self):
        """Stops the nodes, then the servers. SeaweedFS is killed, because it needs half a minute for SIGTERM."""
        try:
            super().down()
        finally:
            for server in self.servers:
                if pid := self.server_pid(server):
                    send(pid, signal.SIGKILL)
                    wait_until(lambda: not command_line(pid), STOP_SECONDS)
                server.remove_sockets()


def send(pid, number):
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        pass


# --- commands ---


def report(text):
    print(f'dev: {text}', file=sys.stderr, flush=True)


def as_json(cluster):
    return json.dumps({'nodes': [{'id': n.id, 'url': n.url, 'pid': n.pid, 'data': str(n.data)} for n in cluster.nodes]})


def explain(cluster):
    first, last = cluster.nodes[0], cluster.nodes[-1]
    host = [urllib.parse.urlsplit(n.url).netloc for n in (first, last)]
    lines = [f'{len(cluster.nodes)} nodes:'] + [
        f'  {n.number}  {n.url}  process {n.pid}  id {n.id}' for n in cluster.nodes
    ]
    lines += [
        'push to one:        skopeo copy --dest-tls-verify=false docker://docker.io/library/alpine:3 '
        f'docker://{host[0]}/alpine:3',
        f'pull from another:  skopeo inspect --tls-verify=false docker://{host[1]}/alpine:3',
        f'stop them:          ./dev cluster down --dir {cluster.directory}',
    ]
    return '\n'.join(lines)


def up_command(options):
    if options.metadata and not options.store:
        raise ClusterError('--metadata needs --store s3')
    hansa_binary()
    if (options.dir / 'cluster.json').exists():
        cluster = Cluster.load(options.dir, report)
        running = cluster.processes()
        if any(what.startswith('hansa') for what, _ in running):
            raise ClusterError(
                f'the cluster in {cluster.directory} is already running: '
                + ', '.join(f'{what} (process {pid})' for what, pid in running)
                + f'; stop it with ./dev cluster down --dir {cluster.directory}'
            )
        if options.nodes not in (None, len(cluster.nodes)):
            raise ClusterError(
                f'{cluster.directory} has a stopped cluster of {len(cluster.nodes)} nodes, not {options.nodes}; '
                f'remove it with ./dev cluster down --wipe --dir {cluster.directory}'
            )
        wanted = [options.store] + ['dynamodb'] * (options.metadata == 'dynamodb')
        if options.store and wanted != [server.name for server in cluster.servers]:
            raise ClusterError(
                f'{cluster.directory} has a stopped cluster with another store; '
                f'remove it with ./dev cluster down --wipe --dir {cluster.directory}'
            )
        report(f'restarting the cluster in {cluster.directory} with its existing data')
    elif options.store:
        cluster = BucketCluster.create(options.dir, options.nodes or 3, options.metadata == 'dynamodb', report, WEB_UI)
    else:
        cluster = Cluster(options.dir, report)
        cluster.prepare(options.nodes or 3, WEB_UI)
    try:
        cluster.up()
    except ClusterError, store_servers.ServerError, KeyboardInterrupt, subprocess.TimeoutExpired:
        try:
            cluster.down()
        except ClusterError as error:
            report(str(error))
        raise
    print(as_json(cluster) if options.json else explain(cluster))


def down_command(options):
    cluster = Cluster.load(options.dir, report)
    cluster.down()
    if options.wipe:
        shutil.rmtree(cluster.directory)
    report(
        'stopped the cluster and ' + ('removed its data' if options.wipe else f'kept its data in {cluster.directory}')
    )


def status_command(options):
    cluster = Cluster.load(options.dir)
    if options.json:
        print(as_json(cluster))
        return
    print(f'{"":2} {"id":24} {"url":26} {"hansa":>9} {"etcd":>9}  state')
    for node in cluster.nodes:
        ready = 'ready' if get(node.url + '/readyz')[0] == 200 else 'not ready' if node.pid else 'stopped'
        alive = sum(1 for m in node.members() if m.get('alive'))
        seen = f', sees {alive} live members' if ready == 'ready' else ''
        print(
            f'{node.number:2} {node.id:24} {node.url:26} {node.pid or "-":>9} {node.etcd_pid or "-":>9}  {ready}{seen}'
        )
    for server in cluster.servers:
        print(
            f'{"":2} {server.program.name:24} {server.url:26} {"":19}  '
            f'{"running" if cluster.server_pid(server) else "stopped"}'
        )


def kill_command(options):
    cluster = Cluster.load(options.dir)
    pids = cluster.kill(options.id, options.etcd)
    report(
        f'killed process{"es" if len(pids) > 1 else ""} {", ".join(map(str, pids))}; '
        f'restart the node with ./dev cluster start {options.id} --dir {cluster.directory}'
    )


def start_command(options):
    node = Cluster.load(options.dir, report).start(options.id)
    report(f'node {node.id} is ready at {node.url}, process {node.pid}')


def main():
    parser = argparse.ArgumentParser(
        prog='./dev cluster', description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    commands = parser.add_subparsers(dest='command', required=True)
    for name, function, text in [
        ('up', up_command, 'start N nodes and wait until they are ready'),
        ('down', down_command, 'stop all nodes and their etcds or store servers'),
        ('status', status_command, 'show the state of each node'),
        ('kill', kill_command, 'kill a node with SIGKILL'),
        ('start', start_command, 'start a stopped node'),
    ]:
        command = commands.add_parser(name, help=text)
        command.set_defaults(run=function)
        command.add_argument(
            '--dir', type=pathlib.Path, default=default_directory(), help='cluster directory (default: %(default)s)'
        )
        if name in ('up', 'status'):
            command.add_argument(
                '--json', action='store_true', help='print JSON: {"nodes":[{"id","url","pid","data"}]}'
            )
        if name in ('kill', 'start'):
            command.add_argument('id', help='node id or number')
    commands.choices['up'].add_argument('--nodes', type=int, help='number of nodes (default: 3)')
    commands.choices['up'].add_argument(
        '--store', choices=['s3'], help='keep the content in a bucket (default: on the nodes)'
    )
    commands.choices['up'].add_argument(
        '--metadata', choices=['bucket', 'dynamodb'], help='where the commit log of --store is (default: bucket)'
    )
    commands.choices['down'].add_argument('--wipe', action='store_true', help='also remove the cluster directory')
    commands.choices['kill'].add_argument('--etcd', action='store_true', help="also kill the node's etcd")
    options = parser.parse_args()
    options.dir = options.dir.absolute()
    try:
        options.run(options)
    except (ClusterError, store_servers.ServerError) as problem:
        print(f'dev: {problem}', file=sys.stderr)
        sys.exit(1)


if __name__ == '__main__':
    main()
