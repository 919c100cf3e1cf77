"""Fixtures for tests of mirrors: the three deployments behind one interface, and faults of an upstream."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import tempfile
import threading
import urllib.parse

import bucket_testing
import cluster_testing
import hansa_testing
import store_proxy
import verdicts

SECONDS = 60
ACCEPT = {'Accept': f'{hansa_testing.OCI_MANIFEST}, {hansa_testing.OCI_INDEX}'}
METRICS = {'extensions': {'metrics': {'enable': True}}}


class Deployment:
    """Running nodes. `kind` is 'single', 'disks', 'shares' (disks with two replicas of each blob) or 'bucket', and
    `stack` is the contextlib.ExitStack that stops them."""

    def __init__(self, stack, directory, kind, config=None, nodes=3):
        config = json.loads(json.dumps(config or {}))
        if 'sync' in config.get('extensions', {}):  # A rule's login, and pushes beside a rule, need that consent.
            config = hansa_testing.opened(config)
        if kind == 'single':
            hansa_testing.merge(config, METRICS)
            self.cluster, self.server = None, stack.enter_context(hansa_testing.Server(directory, config=config))
            self.urls = [f'http://127.0.0.1:{self.server.port}']
            self.config_files, self.log_files = [self.server.config_file], [self.server.log_file]
            return
        if kind == 'bucket':
            self.store = bucket_testing.Store()
            hansa_testing.merge(config, self.store.config())
            self.cluster = bucket_testing.Cluster(directory, nodes, config)
        else:
            cluster_testing.TestCase.setUpClass()
            if kind == 'shares':
                hansa_testing.merge(config, {'cluster': {'replicas': 2}})
            self.cluster = cluster_testing.DisposableCluster(directory, nodes, config)
        stack.callback(self.cluster.stop)
        self.cluster.begin()
        self.urls = self.cluster.urls
        self.config_files = [node.config for node in self.cluster.nodes]
        self.log_files = [node.log for node in self.cluster.nodes]

    def clients(self):
        """Returns three clients, which are of different nodes if there are three."""
        return [cluster_testing.Node(self.urls[number % len(self.urls)], SECONDS) for number in range(3)]

    def rewrite(self, changes, only=None, message='loaded new configuration settings'):
        """Changes the configuration of all nodes or of the listed ones, and waits until they have logged `message`."""
        numbers = range(len(self.urls)) if only is None else only
        before = {number: self.log_files[number].read_text().count(message) for number in numbers}
        for number in numbers:
            file = self.config_files[number]
            config = json.loads(file.read_text())
            if 'sync' in changes.get('extensions', {}):
                config['extensions'].pop('sync', None)
            hansa_testing.merge(config, changes)
            file.with_suffix('.new').write_text(json.dumps(config))
            file.with_suffix('.new').replace(file)
        self.wait(lambda: all(self.log_files[n].read_text().count(message) > before[n] for n in numbers), message)

    def configure(self, *registries, **sync):
        self.rewrite(sync_config(*registries, **sync))

    def metric(self, name, **labels):
        """Returns the sum over all nodes of the samples that have these labels."""
        return sum(
            value
            for url in self.urls
            for sample, value in cluster_testing.Node(url).metrics().items()
            if sample.partition('{')[0] == name and all(f'{key}="{text}"' in sample for key, text in labels.items())
        )

    def wait(self, condition, what):
        assert cluster_testing.tool.wait_until(condition, SECONDS), f'timed out waiting for: {what}\n{self.warnings()}'

    def warnings(self):
        routine = re.compile(r'"level":"(info|debug)"')
        return '\n'.join(
            f'{file.parent.name}: {line}'
            for file in self.log_files
            for line in [text for text in file.read_text().splitlines() if not routine.search(text)][-5:]
        )

    def node_at(self, port):
        """Returns the cluster node that owns the outgoing connection with this local port."""
        pids = re.findall(r'pid=(\d+)', hansa_testing.run('ss', '-Htnp', f'sport = :{port}').stdout)
        return next(node for node in self.cluster.nodes if str(node.pid) in pids)


def sync_config(*registries, **sync):
    return {'extensions': {'sync': {'registries': list(registries), **sync}}}


def host_of(url):
    return urllib.parse.urlsplit(url).netloc


def get(url, path, headers=None):
    """Sends a GET on a new connection and follows redirects."""
    while True:
        with contextlib.closing(cluster_testing.Node(url, SECONDS)) as node:
            response = node.request('GET', path, None, ACCEPT | (headers or {}))
        if response.status != 307:
            return response
        target = urllib.parse.urlsplit(urllib.parse.urljoin(url, response.headers['Location']))
        url, path = f'http://{target.netloc}', target._replace(scheme='', netloc='').geturl()


def content(url, path):
    response = get(url, path)
    verdicts.require_ready(response.status == 200, f'GET {url}{path}: {response.status} {response.body[:500]}')
    return response.body


def pull(url, repository, reference, query=''):
    """Pulls and verifies an image, for the first platform if it is an index. Returns the digest of `reference`."""
    body = content(url, f'/v2/{repository}/manifests/{reference}{query}')
    manifest = json.loads(body)
    if 'manifests' in manifest:
        pull(url, repository, manifest['manifests'][0]['digest'], query)
        return hansa_testing.sha256(body)
    for blob in [manifest['config'], *manifest['layers']]:
        content(url, f'/v2/{repository}/blobs/{blob["digest"]}{query}')
    return hansa_testing.sha256(body)


def has_stored(node, path):
    """Returns whether a mirror has committed the blob at `path`. A plain HEAD does not show that: a cache answers 200
    before the download, and a repository without a manifest answers 404 after it, in case the caller pushes."""
    return node.request('HEAD', path, headers={'Hansa-Via': 'stored'}).status == 200


def together(function, arguments):
    """Calls `function` for all arguments at the same time, and returns the results."""
    with concurrent.futures.ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(function, arguments))


def push_index(node, repository, tag, architectures=('amd64', 'arm64'), **shape):
    """Pushes an index. Returns (its digest, {architecture: (manifest digest, blob digests)})."""
    images, entries = {}, []
    for architecture in architectures:
        config = json.dumps({'architecture': architecture, 'os': 'linux', 'seed': os.urandom(8).hex()}).encode()
        layers = [os.urandom(shape.get('layer_size', 1000)) for _ in range(shape.get('layers', 2))]
        blobs = [node.push_blob(repository, blob) for blob in [config, *layers]]
        body = json.dumps(cluster_testing.manifest_of(config, layers)).encode()
        images[architecture] = node.push_manifest(repository, hansa_testing.sha256(body), body), blobs
        entries.append(
            hansa_testing.descriptor(hansa_testing.OCI_MANIFEST, body)
            | {'platform': {'os': 'linux', 'architecture': architecture}}
        )
    index = json.dumps({'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': entries}).encode()
    node.expect(201, 'PUT', f'/v2/{repository}/manifests/{tag}', index, {'Content-Type': hansa_testing.OCI_INDEX})
    return hansa_testing.sha256(index), images


# Faults for store_proxy.Proxy.failing().


def respond(status, body=b'', **headers):
    fields = [(name.replace('_', '-'), value) for name, value in headers.items()] + [('Content-Length', len(body))]
    return lambda handler, _: handler.answer(status, fields, body)


def is_download(digest):
    return lambda request: request.method == 'GET' and request.path.endswith(f'/blobs/{digest}')


def change_body(change):
    def fault(handler, _):
        status, headers, body = handler.forward()
        handler.answer(status, headers, change(body))

    return fault


class HalfWay:
    """A fault that sends half of the first body and waits for `release`. It then sends the rest, unless `cut` is set.

    `port` is the client's port of that connection.
    """

    def __init__(self, cut=False):
        self.cut, self.first, self.port = cut, threading.Lock(), None
        self.reached, self.release = threading.Event(), threading.Event()

    def __call__(self, handler, request):
        if not self.first.acquire(blocking=False):
            return handler.relay(request)
        status, headers, body = handler.forward()
        handler.answer(status, headers, body[: len(body) // 2])
        self.port = handler.client_address[1]
        self.reached.set()
        self.release.wait(SECONDS)
        handler.close_connection = self.cut
        return None if self.cut else handler.wfile.write(body[len(body) // 2 :])


class SharedMirror(hansa_testing.TestCase):
    """The tests of a class share one deployment, which starts without sync, and one Hansa as the upstream.

    Each test has its own repository name, and its own proxy in front of the upstream.
    """

    kind, config = 'single', None

    @classmethod
    def setUpClass(cls):
        cls.stack = contextlib.ExitStack()
        cls.addClassCleanup(cls.stack.close)
        cls.shared_directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        cls.stack.callback(shutil.rmtree, cls.shared_directory, ignore_errors=True)
        cls.upstream = cls.stack.enter_context(hansa_testing.Server(cls.shared_directory / 'upstream'))
        cls.mirror = Deployment(cls.stack, cls.shared_directory / 'mirror', cls.kind, hansa_testing.opened(cls.config))

    def setUp(self):
        super().setUp()
        self.repository = self._testMethodName.removeprefix('test_')
        self.origin, self.proxy = bucket_testing.client(self.upstream), self.new_proxy()
        self.nodes = self.mirror.clients()
        self.one, self.two, self.three = self.nodes
        for node in [self.origin, *self.nodes]:
            self.addCleanup(node.close)
        # Shown if the test fails.
        self.addCleanup(lambda: print(self.mirror.warnings(), *self.proxy.requests[-40:], sep='\n'))

    def new_proxy(self, server=None):
        proxy = store_proxy.Proxy(f'http://127.0.0.1:{(server or self.upstream).port}')
        self.addCleanup(proxy.stop)
        return proxy

    def entry(self, **settings):
        """Returns an entry of `registries` that mirrors the proxy on demand."""
        return {'urls': [self.proxy.url], 'onDemand': True, 'maxRetries': 1, 'retryDelay': '10ms'} | settings

    def hosting_entry(self, **settings):
        """Returns an entry that fetches into the test's repository on demand, and polls it so that it is hosted."""
        return self.entry(pollInterval='24h', content=[{'prefix': self.repository}], **settings)

    def configure_hosting(self, **settings):
        """Applies hosting_entry(), and waits for its round. Later images of the upstream arrive only on demand."""
        self.mirror.configure(self.hosting_entry(**settings))
        self.mirror.wait(lambda: self.metric('hansa_sync_last_round_timestamp_seconds') > 0, 'the round has ended')

    def downloads(self, digest):
        return sum(map(is_download(digest), self.proxy.requests))

    def manifest_path(self, reference):
        return f'/v2/{self.repository}/manifests/{reference}'

    def blob_path(self, digest):
        return f'/v2/{self.repository}/blobs/{digest}'

    def wait_complete(self, tag):
        """Waits until the image is stored, which happens shortly after a client has received its last byte."""

        def is_listed():
            with self.proxy.failing(store_proxy.only(lambda request: '/tags/list' in request.path, respond(404))):
                response = get(self.one.url, f'/v2/{self.repository}/tags/list')
            return response.status == 200 and tag in (json.loads(response.body)['tags'] or [])

        self.mirror.wait(is_listed, f'{tag} is complete')

    def metric(self, name, **labels):
        return self.mirror.metric(name, upstream=host_of(self.proxy.url), **labels)
