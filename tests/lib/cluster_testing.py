"""Fixtures for cluster tests: start a cluster, send requests to one node, and inject faults into nodes and etcd.

tools/cluster.py starts each cluster in a temporary directory on loopback. The fixtures stop it when the test ends,
whether or not the test passed.
"""

import base64
import contextlib
import http.client
import json
import pathlib
import random
import re
import shutil
import signal
import tempfile
import urllib.parse

import admin_socket
import cluster as tool
import hansa_testing
import live_database
import packed_values
import proxies
import settling
import verdicts

NO_ANSWER = (OSError, http.client.HTTPException)  # raised when a node is down or does not respond
TRANSIENT = (verdicts.NotYet, *NO_ANSWER)  # the failures that a client may retry
LEASE_WAIT = 2.2  # seconds; how long a write waits for a silent reader with the default cluster.readLease
PREFIX = b'hansa/'
HEAD_KEY = PREFIX + b'head'


class Node:
    """An HTTP client for one node that reuses its connection. Not thread-safe."""

    def __init__(self, url, timeout=10.0):
        self.url, self.timeout, self.connection = url, timeout, None
        parts = urllib.parse.urlsplit(url)
        self.host, self.port = parts.hostname, parts.port

    def new_connection(self):
        return http.client.HTTPConnection(self.host, self.port, timeout=self.timeout)

    def request(self, method, path, body=None, headers=None):
        """Sends a request and returns the response, which has .status, .headers and .body.

        Raises one of NO_ANSWER if there is no response. `self.sent` then tells whether the request may have reached the
        node.
        """
        self.sent = False
        fresh = self.connection is None
        if fresh:
            self.connection = self.new_connection()
        try:
            if fresh:
                self.connection.connect()
            self.sent = True
            self.connection.request(method, path, body=body, headers=headers or {})
            response = self.connection.getresponse()
            response.body = verdicts.read_body(response, method, path)
            if response.will_close:
                self.close()
            return response
        except OSError, http.client.HTTPException:
            self.close()
            raise

    def close(self):
        if self.connection:
            self.connection.close()
            self.connection = None

    # Shortcuts for the distribution API. They raise NotYet on an unexpected status.

    def expect(self, status, method, path, body=None, headers=None):
        response = self.request(method, path, body, headers)
        wanted = status if isinstance(status, tuple) else (status,)
        if response.status not in wanted:
            raise verdicts.NotYet(
                f'{method} {self.url}{path}: {response.status} instead of {status}: {response.body[:500]}'
            )
        return response

    def push_blob(self, repository, data):
        self.expect(
            201,
            'POST',
            f'/v2/{repository}/blobs/uploads/?digest={hansa_testing.sha256(data)}',
            data,
            hansa_testing.OCTETS,
        )
        return hansa_testing.sha256(data)

    def push_manifest(self, repository, reference, manifest):
        body = manifest if isinstance(manifest, bytes) else json.dumps(manifest).encode()
        self.expect(
            201, 'PUT', f'/v2/{repository}/manifests/{reference}', body, {'Content-Type': hansa_testing.OCI_MANIFEST}
        )
        return hansa_testing.sha256(body)

    def push_image(self, repository, tag, seed=1, layers=2, layer_size=1000):
        """Pushes a small image of random bytes. Returns (manifest digest, blob digests)."""
        rng = random.Random(f'{repository} {tag} {seed}')
        config = json.dumps(
            {
                'architecture': 'amd64',
                'os': 'linux',
                'seed': f'{repository} {tag} {seed}',
                'rootfs': {'type': 'layers', 'diff_ids': []},
            }
        ).encode()
        parts = [rng.randbytes(layer_size) for _ in range(layers)]
        for blob in [config, *parts]:
            self.push_blob(repository, blob)
        digest = self.push_manifest(repository, tag, manifest_of(config, parts))
        return digest, [hansa_testing.sha256(blob) for blob in [config, *parts]]

    def tag(self, repository, tag):
        """Resolves a tag and verifies the manifest. Returns (digest or None, whether the response is marked stale)."""
        response = self.expect(
            (200, 404), 'GET', f'/v2/{repository}/manifests/{tag}', None, {'Accept': hansa_testing.OCI_MANIFEST}
        )
        stale = bool(response.headers.get('Warning'))
        if response.status == 404:
            return None, stale
        digest = hansa_testing.sha256(response.body)
        assert response.headers['Docker-Content-Digest'] == digest, (response.headers['Docker-Content-Digest'], digest)
        return digest, stale

    def check_tag(self, repository, tag, digest):
        """Verifies an acknowledged push, or with None a deletion. Returns whether the answer is current.

        Only an answer that is marked stale may differ, and it then raises NotYet.
        """
        found, stale = self.tag(repository, tag)
        require = verdicts.require_ready if stale else verdicts.require_intact
        require(found == digest, f'{self.url} serves {repository}:{tag} as {found} instead of {digest}')
        return not stale

    def blob(self, repository, digest):
        """Downloads and verifies a blob whose push was acknowledged."""
        response = self.expect((200, 404), 'GET', f'/v2/{repository}/blobs/{digest}')
        verdicts.require_found(response, f'{repository}@{digest} at {self.url}')
        return response

    def metrics(self):
        """Returns the samples of /metrics as {'name{labels}': value}."""
        lines = self.expect(200, 'GET', '/metrics').body.decode().splitlines()
        return {line.rsplit(' ', 1)[0]: float(line.rsplit(' ', 1)[1]) for line in lines if line and line[0] != '#'}

    def leased_reads(self):
        """Returns how many reads the node's process has answered under a read lease."""
        return int(self.metrics()['hansa_read_lease_reads_total'])


def manifest_of(config, layers, **more):
    return {
        'schemaVersion': 2,
        'mediaType': hansa_testing.OCI_MANIFEST,
        'config': hansa_testing.descriptor(hansa_testing.OCI_CONFIG, config),
        'layers': [hansa_testing.descriptor(hansa_testing.OCI_LAYER, layer) for layer in layers],
        **more,
    }


class NamedNode(tool.Node):
    """A node that advertises a host name, because clients refuse redirects to numeric loopback addresses.

    Unless the test sets cluster.route, the node also redirects the clients that address it by its number.
    """

    def write_config(self):
        node = {'cluster': {'node': {'url': f'http://localhost:{self.ports["http"]}'}}}
        self.extra = json.loads(json.dumps(self.extra))
        tool.merge(self.extra, node)
        self.extra['cluster'].setdefault('route', 'redirect')
        super().write_config()


class TestCluster:
    """A cluster in a directory. TestCase.cluster() or SharedCluster starts and stops it."""

    __test__ = False

    def __init__(self, directory, nodes=3, extra=None):
        self.tool = tool.Cluster(directory)
        self.count, self.extra, self.stopped = nodes, hansa_testing.collecting(extra), set()

    def begin(self):
        self.tool.prepare(self.count, self.extra)
        self.tool.up()

    def stop(self):
        for pid in list(self.stopped):
            self.resume(pid)
        self.tool.down()

    @property
    def nodes(self):
        return self.tool.nodes

    @property
    def urls(self):
        return [node.url for node in self.nodes]

    def clients(self, timeout=10.0):
        return [Node(url, timeout) for url in self.urls]

    def hansa(self, *words, check=True):
        return hansa_testing.run(hansa_testing.BINARY, *words, check=check)

    def log(self):
        """Returns the last lines of every node's log, without the access-log lines of successful requests."""
        successful = re.compile(r'"message":"HTTP API".*"statusCode":[23]')
        texts = []
        for node in self.nodes:
            lines = [line for line in node.log_tail(20_000).splitlines() if not successful.search(line)]
            texts.append(f'--- node {node.number}\n' + '\n'.join(lines[-40:]))
        return '\n'.join(texts)

    # --- fault injection ---

    def kill(self, number, etcd=False):
        return self.tool.kill(str(number), etcd)

    def crash(self, nodes=None):
        """Kills the given nodes, or all, and their etcds at the same moment."""
        # A node may just have restarted its etcd.
        while pids := [pid for node in nodes or self.nodes for pid in (node.etcd_pid, node.pid) if pid]:
            for pid in pids:
                tool.send(pid, signal.SIGKILL)

    def start(self, number, wait=True):
        return self.tool.start(str(number), wait)

    def join(self, node_class=tool.Node):
        """Adds a node to the running cluster, waits until it is ready and returns it."""
        node = self.tool.add(node_class)
        self.tool.join_url = self.hansa('cluster', 'token', self.nodes[0].config).stdout.strip()
        return self.start(node.number)

    def terminate(self, number):
        """Stops a node with SIGTERM. Its etcd keeps running."""
        node = self.tool.node(str(number))
        pid = node.pid
        tool.send(pid, signal.SIGTERM)
        assert node.wait_end(pid, tool.STOP_SECONDS), f'node {number} did not stop:\n{node.log_tail()}'

    def pause(self, pid):
        assert pid, 'the process is not running'
        self.stopped.add(pid)
        freeze(pid)

    def resume(self, pid):
        tool.send(pid, signal.SIGCONT)
        self.stopped.discard(pid)

    @contextlib.contextmanager
    def paused(self, *pids):
        for pid in pids:
            self.pause(pid)
        try:
            yield
        finally:
            for pid in pids:
                self.resume(pid)

    def wait(self, condition, seconds, what, pause=0.05):
        """Waits until `condition` is true. On a timeout, fails with `what`, the last error and the node logs.

        A refused or unanswered request counts as false, and so does an incomplete status. A failed assertion ends the
        wait (see verdicts.py).
        """
        last = ['']

        def satisfied():
            try:
                return condition()
            except (*TRANSIENT, ValueError, KeyError, IndexError) as error:
                last[0] = str(error)
                return False

        assert tool.wait_until(satisfied, seconds, pause), (
            f'timed out after {seconds} s waiting for: {what}; {last[0]}\n{self.log()}'
        )

    def settled(self, replicas=None, nodes=None, seconds=180):
        """Waits until the cluster has caught up with all earlier writes, and returns the first node's status.

        The `nodes`, by default all, are then the members. Each has those writes in its view and its replicas on its
        disk, and reports nothing degraded. With `replicas`, the layout has that number. Surplus replicas may remain.
        """
        nodes, statuses, goal = nodes or self.nodes, [], None

        def has_settled():
            nonlocal goal
            statuses[:] = map(status_of, nodes)
            newest, status = max(zip(nodes, statuses), key=lambda pair: pair[1]['revision'])
            latest = settling.goal_of(newest, status)
            if not goal or status['revision'] < goal.view:  # A restore lowers the revision.
                goal = latest
            elif latest.watermark > goal.watermark:
                goal = goal._replace(idle=False)
            reason = settling.obstacle(statuses, goal, replicas)
            verdicts.require_ready(not reason, reason)
            return True

        self.wait(has_settled, seconds, 'the cluster has settled', pause=0.25)
        return statuses[0]

    def wait_ready(self, seconds=60):
        self.wait(lambda: all(node.is_ready() for node in self.nodes), seconds, 'every node is ready')

    def held_leases(self):
        """Sends a read to each node, and returns how many of them hold a read lease."""
        leases = 0
        for client in self.clients():
            with contextlib.closing(client):
                client.request('GET', '/v2/lease/probe/tags/list')
                leases += int(client.metrics()['hansa_read_lease_held'])
        return leases

    def wait_leases(self, seconds=120):
        self.wait(lambda: self.held_leases() == len(self.nodes), seconds, 'every node holds a read lease')

    # --- etcd ---

    def restart_etcds(self):
        """Restarts etcd members that have exited. Does nothing here, because nodes restart their managed etcd."""

    def etcd_status(self, node):
        return node.etcd_call('/v3/maintenance/status', {}, timeout=2.0)

    def etcd_leader(self):
        """Returns the node whose etcd is the leader, or None if there is no leader."""
        for node in self.nodes:
            try:
                status = self.etcd_status(node)
                if status.get('leader') == status['header']['member_id']:
                    return node
            except OSError, ValueError, KeyError:
                continue
        return None

    def wait_leader(self, seconds=30):
        leader = None

        def has_leader():
            nonlocal leader
            leader = self.etcd_leader()
            return leader is not None

        self.wait(has_leader, seconds, 'etcd has a leader')
        return leader

    def etcd_any(self, path, request):
        """Sends a request to each etcd member in turn and returns the first response."""
        for node in self.nodes:
            try:
                return node.etcd_call(path, request)
            except OSError as error:
                last = error
        raise last

    def etcd_range(self, prefix, keys_only=True, page=1000):
        """Returns [(key, create, mod, version, value)] for all keys under the prefix, read at a single revision."""
        begin, end, found, revision = prefix, prefix[:-1] + bytes([prefix[-1] + 1]), [], 0
        while True:
            response = self.etcd_any(
                '/v3/kv/range',
                {
                    'key': base64.b64encode(begin).decode(),
                    'range_end': base64.b64encode(end).decode(),
                    'keys_only': keys_only,
                    'limit': page,
                    'revision': revision,
                },
            )
            found += [
                (
                    base64.b64decode(r['key']),
                    int(r['create_revision']),
                    int(r['mod_revision']),
                    int(r['version']),
                    base64.b64decode(r.get('value', '')),
                )
                for r in response.get('kvs', [])
            ]
            if not response.get('more'):
                return found
            revision, begin = revision or int(response['header']['revision']), found[-1][0] + b'\0'

    def etcd_revision(self):
        return int(self.etcd_any('/v3/kv/range', {'key': base64.b64encode(HEAD_KEY).decode()})['header']['revision'])

    def compact(self):
        """Compacts etcd's history up to the current revision."""
        request = {'revision': self.etcd_revision(), 'physical': True}
        for node in self.nodes:
            try:
                return node.etcd_call('/v3/kv/compaction', request, timeout=60.0)
            except OSError as error:
                if 'has been compacted' in str(error):  # an earlier attempt succeeded but timed out
                    return None
                last = error
        raise last

    def etcd_records(self):
        """Returns the records in etcd that every view must contain, as {key: (value, create, mod, version)}."""
        cut = len(PREFIX)
        with contextlib.closing(packed_values.Unpacker()) as values:
            return {
                k[cut:]: (values.unpack(v), c, m, n)
                for k, c, m, n, v in self.etcd_range(PREFIX, keys_only=False)
                if is_persistent(k[cut:])
            }

    def commits(self):
        """Returns the number of registry commits. Each commit writes the key `head` once."""
        rows = [row for row in self.etcd_range(HEAD_KEY) if row[0] == HEAD_KEY]
        return rows[0][3] if rows else 0

    def etcd_metric(self, node, pattern):
        """Returns the sum of the etcd metrics whose name and labels match the pattern."""
        text = node.etcd_metrics()
        return sum(float(line.rsplit(' ', 1)[1]) for line in text.splitlines() if re.match(pattern, line))

    def wipe_voter(self, number):
        """Kills a node and its etcd and deletes etcd's data directory, as a disk loss would. Returns its path."""
        node = self.tool.node(str(number))
        self.tool.kill(str(number), etcd=bool(node.etcd_pid))
        if node.etcd_pid:
            tool.send(node.etcd_pid, signal.SIGKILL)
        directory = node.data / 'etcd'
        assert directory.is_dir(), f'no etcd data in {directory}'
        shutil.rmtree(directory)
        return directory

    # --- views ---

    def view_rows(self, number):
        """Returns the persistent records in a node's view as {key: (value, create, mod, version)}."""
        return read_view(self.tool.node(str(number)).data / 'view.db')


class DisposableCluster(TestCluster):
    """A cluster that stops quickly: its nodes skip cluster.stopDelay, and its etcds do not hand over the leadership."""

    def stop(self):
        for pid in list(self.stopped):
            self.resume(pid)
        for node in self.nodes:
            if pid := node.pid:
                tool.send(pid, signal.SIGINT)
                node.wait_end(pid, tool.STOP_SECONDS)
        for node in self.nodes:
            if pid := node.etcd_pid:
                tool.send(pid, signal.SIGKILL)
        super().stop()


def freeze(pid):
    """Sends SIGSTOP and waits until all threads of the process have stopped or the process has exited.

    On a busy machine, some threads keep running for a while after the signal.
    """

    def is_stopped(thread):
        try:
            return (thread / 'stat').read_text().rsplit(')', 1)[1].split()[0] in 'TZX'
        except OSError, IndexError:
            return True

    def all_stopped():
        try:
            return all(map(is_stopped, pathlib.Path(f'/proc/{pid}/task').iterdir()))
        except OSError:
            return True

    tool.send(pid, signal.SIGSTOP)
    hansa_testing.wait_for(all_stopped, tool.STOP_SECONDS, f'process {pid} has stopped')


def copy_frozen(node, copy):
    """Copies the files of a node and its etcd while both are paused, like a snapshot of a virtual machine's disk."""
    processes = [pid for pid in (node.pid, node.etcd_pid) if pid]
    try:
        for pid in processes:
            freeze(pid)
        shutil.copytree(node.data, copy, ignore=shutil.ignore_patterns('*.sock'))
    finally:
        for pid in processes:
            tool.send(pid, signal.SIGCONT)


def status_of(node):
    """Returns a node's status. Its socket needs no login, TLS or route, and a request costs less than a command."""
    response = admin_socket.request(node.data, 'GET', '/v2/_hansa/cluster')
    verdicts.require_ready(response.status == 200, f'node {node.number} has no status: {response.body}')
    return json.loads(response.body)


def has_blob(node, digest):
    """Returns whether the node's disk has a file for the blob."""
    digits = digest.removeprefix('sha256:')
    return (node.data / 'blobs/sha256' / digits[:2] / digits).exists()


def read_view(file):
    rows = live_database.query(file, 'SELECT k, v, c, m, n FROM kv')
    as_bytes = lambda x: x.encode() if isinstance(x, str) else bytes(x)  # noqa: E731
    return {as_bytes(k): (as_bytes(v), c, m, n) for k, v, c, m, n in rows if is_persistent(as_bytes(k))}


def is_persistent(key):
    """Returns false for lease and task keys, which can appear or disappear between two reads."""
    return not key.startswith((b'liveness/', b'task/'))


class TestCase(hansa_testing.TestCase):
    """A test case that has a temporary directory and can start clusters."""

    @classmethod
    def setUpClass(cls):
        try:
            tool.binaries()
        except tool.ClusterError as problem:
            hansa_testing.missing_tool(str(problem))

    def cluster(self, name='cluster', kind=TestCluster, **options):
        cluster = kind(self.directory / name, **options)
        self.addCleanup(cluster.stop)
        cluster.begin()
        return cluster


class SharedCluster(hansa_testing.TestCase):
    """A test class whose tests share one cluster (three nodes by default). Each test must leave it healthy."""

    kind, options = TestCluster, {}

    @classmethod
    def setUpClass(cls):
        TestCase.setUpClass()
        cls.shared_directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        cls.addClassCleanup(shutil.rmtree, cls.shared_directory, ignore_errors=True)
        cls.cluster = cls.kind(cls.shared_directory / 'cluster', **cls.options)
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.begin()


class Balancer(proxies.HAProxy):
    """Runs deploy/proxies/haproxy.cfg without TLS. It sends each request to the next node, even on one connection."""

    def __init__(self, directory, urls, health_checks=False, port=None):
        super().__init__(directory, urls, port=port, health_checks=health_checks)

    def __enter__(self):
        super().__enter__()
        ping = f'http://127.0.0.1:{self.port}/v2/'
        assert tool.wait_until(lambda: tool.get(ping)[0] in (200, 401), 10), 'haproxy is not up'
        return self
