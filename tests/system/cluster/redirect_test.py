"""Tests blob redirects: a client of one node gets layers from all nodes, authorized by tickets instead of
credentials."""

import base64
import contextlib
import functools
import gzip
import hashlib
import hmac
import io
import json
import os
import pathlib
import random
import shutil
import socket
import tarfile
import tempfile
import threading
import time

import pytest

import cluster_testing
import hansa_testing
import login_testing

MIB = 1024 * 1024
USER, PASSWORD = 'alice', 'secret'


class NamedCluster(cluster_testing.TestCluster):
    def begin(self):
        self.tool.prepare(self.count, self.extra, cluster_testing.NamedNode)
        self.tool.up()

    def push(self, repository, layers, headers=None):
        """Pushes an image of random layers through the first node and waits until every watermark covers it."""
        client = cluster_testing.Node(self.urls[0], 30.0)
        rng = random.Random(repository)
        plain = [archive_of(f'layer{number}', rng.randbytes(size)) for number, size in enumerate(layers)]
        config = json.dumps(
            {
                'architecture': 'amd64',
                'os': 'linux',
                'seed': repository,
                'config': {'Cmd': ['/bin/true']},
                'rootfs': {'type': 'layers', 'diff_ids': [hansa_testing.sha256(layer) for layer in plain]},
            }
        ).encode()
        blobs = [gzip.compress(layer, compresslevel=1, mtime=0) for layer in plain]
        for blob in [config, *blobs]:
            client.expect(
                201,
                'POST',
                f'/v2/{repository}/blobs/uploads/?digest={hansa_testing.sha256(blob)}',
                blob,
                {'Content-Type': 'application/octet-stream', **(headers or {})},
            )
        body = json.dumps(cluster_testing.manifest_of(config, blobs)).encode()
        client.expect(
            201,
            'PUT',
            f'/v2/{repository}/manifests/v1',
            body,
            {'Content-Type': hansa_testing.OCI_MANIFEST, **(headers or {})},
        )
        path = f'/v2/{repository}/blobs/{hansa_testing.sha256(blobs[0])}'
        clients = [cluster_testing.Node(url, 30.0) for url in self.urls]
        # A member redirects to the other two once it knows that they store the layer.
        for node in clients:
            seen = set()

            def all_chosen(node=node, seen=seen):
                response = node.request('GET', path, None, {'Range': f'bytes=0-{MIB - 1}', **(headers or {})})
                seen.add(response.headers.get('Location', '').split('/v2/')[0])
                return len(seen) == len(self.nodes)

            self.wait(all_chosen, 60, 'clients are redirected to every member')
        return blobs


def archive_of(name, data):
    """Returns a tar archive that contains one file."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode='w') as archive:
        entry = tarfile.TarInfo(name)
        entry.size, entry.mode = len(data), 0o644
        archive.addfile(entry, io.BytesIO(data))
    return out.getvalue()


def installed(commands):
    """Yields (name, program, arguments) for each client in {name: arguments} that is installed."""
    for name, words in commands.items():
        pinned = hansa_testing.CLIENTS / name
        program = str(pinned) if pinned.exists() else shutil.which(name)
        if program:
            yield name, program, words


def environment_of(home):
    """Returns the environment of a client that keeps all its files in the directory `home`."""
    return dict(
        os.environ,
        HOME=str(home),
        XDG_RUNTIME_DIR=str(home),
        REGISTRY_AUTH_FILE=str(home / 'auth.json'),
        DOCKER_CONFIG=str(home / '.docker'),
        XDG_DATA_HOME=str(home / '.local'),
        TMPDIR=str(home),
    )


def credentials():
    return {'Authorization': 'Basic ' + base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}


@pytest.mark.slow
class Redirects(cluster_testing.TestCase):
    def test_by_default_only_a_client_that_addresses_the_member_itself_is_redirected(self):
        cluster = cluster_testing.DisposableCluster(self.directory / 'cluster')
        self.addCleanup(cluster.stop)
        cluster.tool.prepare(2, hansa_testing.opened())
        for node in cluster.nodes:
            node.url = f'http://localhost:{node.ports["http"]}'
            node.write_config()
        cluster.tool.up()
        entry = cluster_testing.Node(cluster.urls[0], 30.0)
        path = f'/v2/app/blobs/{entry.push_blob("app", random.Random(1).randbytes(MIB))}'

        def statuses(headers):
            return {entry.request('GET', path, None, headers).status for _ in range(12)}

        cluster.wait(lambda: 307 in statuses({}), 60, 'a direct client is redirected')
        for sign in (
            {'Host': 'registry.example'},
            {'Host': 'localhost:443'},
            {'X-Forwarded-For': '192.0.2.7'},
            {'Via': '1.1 a'},
        ):
            self.assertEqual(statuses(sign), {200}, sign)
        self.assertIn(
            'set cluster.route to redirect',
            cluster.hansa('cluster', 'status', cluster.nodes[0].config, check=False).stdout,
        )

    def test_layers_are_served_by_all_nodes_including_to_unmodified_clients(self):
        cluster = self.cluster(kind=NamedCluster)
        blobs = cluster.push('team/app', [2 * MIB] * 6)
        entry = cluster_testing.Node(cluster.urls[0], 30.0)
        by_name = {
            f'http://localhost:{node.ports["http"]}': cluster_testing.Node(node.url, 30.0) for node in cluster.nodes
        }

        def spread():
            chosen = {name: 0 for name in by_name}
            for blob in blobs * 5:
                response = entry.expect((200, 307), 'GET', f'/v2/team/app/blobs/{hansa_testing.sha256(blob)}')
                name, _, path = response.headers.get('Location', '').partition('/v2/')
                chosen[name or f'http://localhost:{cluster.nodes[0].ports["http"]}'] += 1
                if name:
                    response = by_name[name].expect(200, 'GET', '/v2/' + path)
                self.assertEqual(response.body, blob)
            return min(chosen.values()) >= 7

        # For a few seconds, the first node's load includes what it sent while it had the only replica.
        cluster.wait(spread, 60, 'each node sends at least 7 of 30 layers')
        self.clients(cluster, blobs)
        for blob in blobs * 2:  # A browser would name its download after the other node's URL.
            entry.expect(
                200, 'GET', f'/v2/team/app/blobs/{hansa_testing.sha256(blob)}', None, {'User-Agent': 'Mozilla/5.0'}
            )
        stargz = {'User-Agent': 'Go-http-client/1.1', 'Accept-Encoding': 'identity', 'Range': 'bytes=1-'}
        for blob in blobs * 2:
            entry.expect(206, 'GET', f'/v2/team/app/blobs/{hansa_testing.sha256(blob)}', None, stargz)
        # No request that arrives after a fault is redirected to the failed node, not even the first.
        third = f'http://localhost:{cluster.nodes[2].ports["http"]}'

        def targets():
            paths = [f'/v2/team/app/blobs/{hansa_testing.sha256(blob)}' for blob in blobs * 2]
            responses = [entry.expect((200, 307), 'GET', path) for path in paths]
            return {response.headers.get('Location', '').partition('/v2/')[0] for response in responses}

        cluster.wait(lambda: third in targets(), 60, 'clients are redirected to node 3')
        with cluster.paused(cluster.nodes[2].pid):
            self.assertNotIn(third, targets())
        cluster.wait(lambda: third in targets(), 60, 'clients are redirected to node 3 again')
        cluster.kill(3)
        self.assertNotIn(third, targets())

    def clients(self, cluster, blobs):
        """Verifies that each installed client pulls the image through one address and follows redirects."""
        image = f'localhost:{cluster.nodes[0].ports["http"]}/team/app:v1'
        entry = cluster_testing.Node(cluster.urls[0], 30.0)
        commands = {
            'skopeo': f'copy --insecure-policy --src-tls-verify=false docker://{image} dir:HOME/skopeo',
            'podman': f'--storage-driver vfs --root HOME/graph --runroot HOME/run pull -q --tls-verify=false {image}',
            'crane': f'pull --insecure --format oci {image} HOME/crane',
            'oras': f'copy --from-plain-http --to-oci-layout {image} HOME/oras:v1',
        }

        def is_redirected(program, line):
            home = pathlib.Path(tempfile.mkdtemp(prefix='home-', dir=self.directory))
            env = environment_of(home)
            (home / 'auth.json').write_text('{}')
            before = entry.metrics()['hansa_redirects_total']
            hansa_testing.run(program, *(word.replace('HOME', str(home)) for word in line.split()), env=env)
            return entry.metrics()['hansa_redirects_total'] > before

        clients = list(installed(commands))
        self.assertTrue(clients, 'no client is installed')
        # A member serves a whole pull itself if the others have more load, or if they answer its probes late.
        for name, program, line in clients:
            hansa_testing.wait_for(functools.partial(is_redirected, program, line), 60, f'{name} is redirected')
        for blob in blobs:
            hexadecimal = hansa_testing.sha256(blob).split(':')[1]
            files = [path for path in self.directory.glob(f'home-*/**/{hexadecimal}') if path.is_file()]
            self.assertTrue(files)
            for file in files:
                self.assertEqual(hansa_testing.sha256(file.read_bytes()).split(':')[1], hexadecimal)


class Recorder(threading.Thread):
    """A proxy in front of a node's HTTP port that records the request heads."""

    def __init__(self, port, target):
        super().__init__(daemon=True)
        self.target, self.heads, self.listener = target, [], socket.create_server(('127.0.0.1', port))

    def run(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.forward, args=(client,), daemon=True).start()

    def forward(self, client):
        """Forwards one request, adding `Connection: close` so that the node ends the connection."""
        with client, contextlib.suppress(ConnectionError), socket.create_connection(('127.0.0.1', self.target)) as node:
            head = b''
            while b'\r\n\r\n' not in head:
                got = client.recv(65536)
                if not got:
                    return
                head += got
            if not head.startswith(b'HEAD /readyz '):  # a member's probe
                self.heads.append(head.decode(errors='replace'))
            node.sendall(head.replace(b'\r\n\r\n', b'\r\nConnection: close\r\n\r\n', 1))
            while got := node.recv(65536):
                client.sendall(got)

    def close(self):
        self.listener.close()


class BehindRecorders(cluster_testing.tool.Node):
    """A node that advertises its Recorder by host name. Direct clients use the node's IP address instead."""

    def write_config(self):
        self.recorder_port = cluster_testing.tool.free_ports(1)[0]
        self.extra = json.loads(json.dumps(self.extra))
        cluster_testing.tool.merge(
            self.extra, {'cluster': {'node': {'url': f'http://localhost:{self.recorder_port}'}, 'route': 'redirect'}}
        )
        super().write_config()


class RecordedCluster(NamedCluster):
    def begin(self):
        self.tool.prepare(self.count, self.extra, BehindRecorders)
        self.recorders = [Recorder(node.recorder_port, node.ports['http']) for node in self.nodes]
        for recorder in self.recorders:
            recorder.start()
        self.tool.up()

    def stop(self):
        for recorder in self.recorders:
            recorder.close()
        super().stop()


class PrivateCluster(RecordedCluster):
    """A cluster with two users, a private repository for each, and a public repository."""

    def __init__(self, directory):
        every, file = ['read', 'create', 'update', 'delete'], directory.parent / 'htpasswd'
        hansa_testing.htpasswd(file, {USER: PASSWORD, 'bob': 'word'})
        super().__init__(
            directory,
            extra={
                'http': {
                    'auth': {'htpasswd': {'path': str(file)}},
                    'publicBlobLifetime': '1h',
                    'accessControl': {
                        'repositories': {
                            'team/**': {'policies': [{'users': [USER], 'actions': every}]},
                            'bobs/**': {'policies': [{'users': ['bob'], 'actions': every}]},
                            'open/**': {
                                'anonymousPolicy': ['read'],
                                'policies': [{'users': ['bob'], 'actions': every}],
                            },
                        }
                    },
                }
            },
        )


class Private(cluster_testing.SharedCluster):
    """Tests that one user cannot get another user's content through any node."""

    kind = PrivateCluster

    def test_knowing_the_digest_gives_no_access_to_a_private_blob(self):
        cluster = self.cluster
        (secret,) = cluster.push('team/secret', [2 * MIB], credentials())
        digest, bob = hansa_testing.sha256(secret), {'Authorization': 'Basic ' + base64.b64encode(b'bob:word').decode()}
        client = cluster_testing.Node(cluster.urls[0], 30.0)
        client.expect(
            201, 'POST', f'/v2/open/app/blobs/uploads/?digest={hansa_testing.sha256(b"known")}', b'known', bob
        )
        for node in cluster.clients(30.0):
            for method in ('GET', 'HEAD'):
                node.expect(401, method, f'/v2/team/secret/blobs/{digest}')
                node.expect(403, method, f'/v2/team/secret/blobs/{digest}', None, bob)
                node.expect(404, method, f'/v2/open/app/blobs/{digest}')  # a public repository
                node.expect(404, method, f'/v2/open/app/blobs/{digest}', None, bob)
                node.expect((401, 404), method, f'/v2/bobs/app/blobs/{digest}')
            # A mount, with or without a source repository, falls back to an upload.
            for source in ('&from=team/secret', ''):
                node.expect(202, 'POST', f'/v2/bobs/app/blobs/uploads/?mount={digest}{source}', None, bob)
            # A manifest that references the blob is rejected.
            manifest = {
                'schemaVersion': 2,
                'mediaType': hansa_testing.OCI_MANIFEST,
                'config': hansa_testing.descriptor(hansa_testing.OCI_CONFIG, b'known'),
                'layers': [hansa_testing.descriptor(hansa_testing.OCI_LAYER, secret)],
            }
            node.expect(
                (400, 404),
                'PUT',
                '/v2/open/app/manifests/v1',
                json.dumps(manifest).encode(),
                {'Content-Type': hansa_testing.OCI_MANIFEST, **bob},
            )
            node.expect(404, 'GET', f'/v2/bobs/app/blobs/{digest}', None, bob)

    def test_ticket_grants_access_to_one_private_blob_only(self):
        cluster = self.cluster
        first, second = cluster.push('team/ticket', [2 * MIB] * 2, credentials())
        cluster.push('team/other', [2 * MIB], credentials())
        entry = cluster_testing.Node(cluster.urls[0], 30.0)
        by_name = {
            f'http://localhost:{node.recorder_port}': cluster_testing.Node(node.url, 30.0) for node in cluster.nodes
        }

        locations = []

        def is_redirected():
            response = entry.request('GET', f'/v2/team/ticket/blobs/{hansa_testing.sha256(first)}', None, credentials())
            locations.append(response.headers.get('Location'))
            return response.status == 307

        hansa_testing.wait_for(is_redirected, 60, 'a request is redirected')
        name, prefix, path = locations[-1].partition('/v2/')
        node, path = by_name[name], prefix + path
        self.assertEqual(node.expect(200, 'GET', path).body, first)
        self.assertEqual(node.expect(200, 'GET', path, None, {'Authorization': 'Bearer nonsense'}).body, first)
        part = node.expect(206, 'GET', path, None, {'Range': 'bytes=10-19'})
        self.assertEqual(part.body, first[10:20])
        # A ticket is invalid for another digest, repository or method. A 403 has no challenge, because a password would
        # not help.
        for wrong in (
            path.replace(hansa_testing.sha256(first), hansa_testing.sha256(second)),
            path.replace('team/ticket', 'team/other'),
            path[:-1] + ('0' if path[-1] != '0' else '1'),
        ):
            self.assertNotIn('WWW-Authenticate', node.expect(403, 'GET', wrong).headers)
        node.expect(401, 'GET', path.split('?')[0])
        node.expect(401, 'DELETE', path)
        node.expect(401, 'GET', f'/v2/team/ticket/manifests/v1?{path.split("?")[1]}')
        # A ticket replaces credentials, but does not give access to a deleted blob.
        manifest = entry.expect(
            200, 'GET', '/v2/team/ticket/manifests/v1', None, {'Accept': hansa_testing.OCI_MANIFEST, **credentials()}
        )
        digest = manifest.headers['Docker-Content-Digest']
        entry.expect(202, 'DELETE', f'/v2/team/ticket/manifests/{digest}', None, credentials())
        entry.expect(202, 'DELETE', f'/v2/team/ticket/blobs/{hansa_testing.sha256(first)}', None, credentials())
        node.expect(404, 'GET', path)

    def test_token_from_one_member_is_accepted_by_all(self):
        """Behind a load balancer, each of Docker's requests can reach a different member."""
        members = self.cluster.clients(30.0)
        for login in (credentials(), {}):
            response = members[0].expect(200, 'GET', '/v2/_hansa/token?scope=repository:team/none:pull', None, login)
            bearer = {'Authorization': f'Bearer {json.loads(response.body)["token"]}'}
            for node in members:
                node.expect(404 if login else 401, 'GET', '/v2/team/none/manifests/v1', None, bearer)
                node.expect(200, 'GET', '/v2/', None, bearer)

    def test_no_cache_may_store_a_redirect_or_the_answer_to_a_ticket(self):
        (blob,) = self.cluster.push('open/cached', [2 * MIB], login_testing.basic('bob', 'word'))
        digest, node = hansa_testing.sha256(blob), self.cluster.clients(30.0)[0]
        path = f'/v2/open/cached/blobs/{digest}'
        key = json.loads((self.cluster.nodes[0].data / 'cluster/cluster.json').read_text())['secret']
        answer = node.expect(200, 'GET', f'{path}?ticket={ticket(key, "open/cached", digest, int(time.time()) + 60)}')
        self.assertEqual(answer.headers['Cache-Control'], 'no-store')
        for _ in range(10):
            answer = node.request('GET', path)
            expected = {200: 'public, max-age=3600', 307: 'no-store'}[answer.status]
            self.assertEqual(answer.headers['Cache-Control'], expected)

    def test_expired_or_forged_ticket_is_rejected(self):
        cluster = self.cluster
        (secret,) = cluster.push('team/timed', [2 * MIB], credentials())
        digest, now = hansa_testing.sha256(secret), int(time.time())
        key = json.loads((cluster.nodes[0].data / 'cluster/cluster.json').read_text())['secret']
        for node in cluster.clients(30.0):
            fetch = lambda status, until, n=node: n.expect(  # noqa: E731
                status, 'GET', f'/v2/team/timed/blobs/{digest}?ticket={ticket(key, "team/timed", digest, until)}'
            )
            self.assertEqual(fetch(200, now + 60).body, secret)
            self.assertIn(b'expired', fetch(403, now - 1).body)
            fetch(403, now + 3600)  # as if issued by a node whose clock is far ahead
        forged = ticket('0' * len(key), 'team/timed', digest, now + 60)
        node.expect(403, 'GET', f'/v2/team/timed/blobs/{digest}?ticket={forged}')

    def test_unmodified_clients_send_no_credentials_to_redirect_targets(self):
        cluster = self.cluster
        cluster.push('team/app', [2 * MIB] * 6, credentials())
        # a different host name from the redirect targets
        image = f'127.0.0.1:{cluster.nodes[0].ports["http"]}/team/app:v1'
        home = pathlib.Path(tempfile.mkdtemp(prefix='home-', dir=self.directory))
        env = environment_of(home)
        auth = json.dumps(
            {'auths': {image.split('/')[0]: {'auth': base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}}}
        )
        (home / 'auth.json').write_text(auth)
        (home / '.docker').mkdir()
        (home / '.docker/config.json').write_text(auth)
        commands = {
            'skopeo': ['copy', '--insecure-policy', '--src-tls-verify=false', f'docker://{image}', 'dir:OUT'],
            'crane': ['pull', '--insecure', '--format', 'oci', image, 'OUT'],
            'oras': ['copy', '--from-plain-http', '--to-oci-layout', image, 'OUT:v1'],
        }
        ran = 0
        for name, program, words in installed(commands):
            for recorder in cluster.recorders:
                recorder.heads.clear()
            heads = []

            def redirected(name=name, words=words, program=program, heads=heads):
                # If the other nodes are busy, the first node serves every layer itself.
                out = tempfile.mkdtemp(prefix=f'{name}-', dir=home)
                hansa_testing.run(program, *[word.replace('OUT', f'{out}/image') for word in words], env=env)
                heads[:] = [head for recorder in cluster.recorders for head in recorder.heads]
                return heads

            cluster.wait(redirected, 60, f'{name} is redirected to another node')
            for head in heads:
                self.assertNotIn('authorization:', head.lower(), name)
                self.assertIn('?ticket=', head.split('\r\n')[0], name)
            ran += 1
        self.assertGreaterEqual(ran, 1, 'no client is installed')


def ticket(key, repository, digest, until):
    """Returns a ticket in the format that members issue (src/registry/ticket.h)."""
    expiry = f'{until:x}'
    mac = hmac.new(key.encode(), f'hansa ticket\n{repository}\n{digest}\n{expiry}'.encode(), hashlib.sha256).hexdigest()
    return f'{expiry}.{mac}'
