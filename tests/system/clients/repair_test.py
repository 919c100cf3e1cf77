"""A push repairs an image whose files are gone or cut short (ADR 6)."""

import json
import os
import pathlib
import tempfile

import backup_testing
import cluster_testing
import hansa_testing
import real_clients
import replica_testing
import tool_testing

CRANE = {'User-Agent': 'crane/0.22.1 go-containerregistry/0.22.1'}
DAMAGES = {'gone': os.unlink, 'short': lambda file: os.truncate(file, 100)}


class SingleNode(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        real_clients.require()
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.source, cls.target = (cls.enterClassContext(hansa_testing.Server(directory / name)) for name in 'ab')
        cls.containerd = cls.enterClassContext(real_clients.Clients(directory))
        cls.tools, cls.client = (
            tool_testing.Tools(directory),
            tool_testing.Client(f'http://127.0.0.1:{cls.target.port}'),
        )
        for server in (cls.source, cls.target):
            cls.tools.run('regctl', 'registry', 'set', '--tls', 'disabled', f'127.0.0.1:{server.port}')

    def file(self, digest):
        return self.target.root / backup_testing.file_of(digest)

    def manifest(self, repository, reference):
        return json.loads(self.target.request('GET', f'/v2/{repository}/manifests/{reference}').body)

    def copied_index(self, repository):
        """Returns the image's names at both servers, and the files of the manifest and configuration for arm64."""
        source, target = (f'127.0.0.1:{server.port}/{repository}:v1' for server in (self.source, self.target))
        self.tools.push_image(source)
        self.tools.copy(source, target)
        child = self.manifest(repository, 'v1')['manifests'][1]['digest']
        return source, target, self.file(child), self.file(self.manifest(repository, child)['config']['digest'])

    def check_repairs(self, repository, copy):
        source, target, manifest, blob = self.copied_index(repository)
        for file, damage, is_scrubbed in ((blob, 'gone', True), (blob, 'short', False), (manifest, 'gone', False)):
            content = file.read_bytes()
            DAMAGES[damage](file)
            if is_scrubbed:
                said = backup_testing.hansa('scrub', self.target.config_file, check=False).stdout
                self.assertIn('push the images again', said)
            copy(source, target)
            self.assertEqual(file.read_bytes(), content)

    def test_crane_repairs(self):
        self.check_repairs('crane', lambda *images: self.tools.run('crane', 'copy', *images))

    def test_oras_repairs(self):
        self.check_repairs('oras', self.tools.copy)

    def test_regctl_repairs(self):
        self.check_repairs('regctl', lambda *images: self.tools.run('regctl', 'image', 'copy', *images))

    def test_skopeo_repairs(self):
        flags = (
            '--all',
            '--preserve-digests',
            '--insecure-policy',
            '--src-tls-verify=false',
            '--dest-tls-verify=false',
        )
        self.check_repairs(
            'skopeo',
            lambda source, target: self.tools.run('skopeo', 'copy', *flags, f'docker://{source}', f'docker://{target}'),
        )

    def test_containerd_repairs(self):
        def copy(source, target):
            ctr = self.containerd.ctr()
            self.tools.run(*ctr, 'content', 'fetch', '--all-platforms', '--plain-http', source)
            self.tools.run(*ctr, 'images', 'push', '--plain-http', target, source)

        self.check_repairs('containerd', copy)

    def test_podman_repairs(self):
        image = f'127.0.0.1:{self.target.port}/podman:v1'
        podman = (
            'podman',
            '--storage-driver=vfs',
            '--root',
            self.directory / 'graph',
            '--runroot',
            self.directory / 'run',
        )
        hansa_testing.make_layout(self.tools.home / 'layout', layers=1, files=1)
        local = self.tools.run(*podman, 'pull', '--quiet', 'oci:layout:v1')
        backup_testing.check_push_repairs(
            self.target, 'podman', 'v1', lambda: self.tools.run(*podman, 'push', '--tls-verify=false', local, image)
        )

    def test_intact_platform_of_a_damaged_image_can_be_pulled(self):
        _, image, _, blob = self.copied_index('platforms')
        blob.unlink()
        platform = ('--platform', 'linux/amd64')
        self.tools.run(*self.containerd.ctr(), 'content', 'fetch', '--plain-http', *platform, image)
        self.tools.run('crane', 'pull', *platform, image, 'crane.tar')
        self.tools.run('oras', 'pull', '--plain-http', *platform, image)
        self.tools.run('regctl', 'image', 'export', *platform, image, 'regctl.tar')

    def test_damaged_image_gets_no_further_tag(self):
        _, blobs = self.client.push_image('tagged', 'v1')
        body = self.target.request('GET', '/v2/tagged/manifests/v1').body
        self.file(blobs[-1]).unlink()
        answer = self.target.request(
            'PUT', '/v2/tagged/manifests/v2', body, {'Content-Type': hansa_testing.OCI_MANIFEST}
        )
        self.assertEqual(answer.status, 400)
        self.assertIn(f'{blobs[-1]} is lost', answer.body.decode())

    def test_head_and_mount_confirm_no_damaged_file(self):
        questions = ((404, 'HEAD', '/v2/app/blobs/{}'), (202, 'POST', '/v2/other/blobs/uploads/?from=app&mount={}'))
        for restarts in (False, True):
            cases = [
                (self.client.push_blob('app', os.urandom(size)), damage, question)
                for size in (1000, 200_000)
                for damage in DAMAGES.values()
                for question in questions
            ]
            if restarts:
                self.target.stop()
                self.target.start()
            for digest, damage, (status, method, path) in cases:
                damage(self.file(digest))
                self.client.expect(status, method, path.format(digest))

    def test_removed_file_that_is_still_open_is_served_after_a_pushers_head(self):
        digest = self.client.push_blob('open', os.urandom(1000))
        self.file(digest).unlink()
        self.client.expect(404, 'HEAD', f'/v2/open/blobs/{digest}')
        self.client.blob('open', digest)


class TwoReplicas(cluster_testing.TestCase):
    def test_each_member_knows_lost_data_from_data_on_a_member_that_is_down(self):
        cluster = self.cluster(kind=replica_testing.ReplicaCluster, own=[{'replicas': 2, 'route': 'local'}] * 3)
        cluster.settled(replicas=2)
        clients = cluster.clients(60.0)
        images = [clients[0].push_image('app', f'v{n}', seed=n, layer_size=1_100_000)[1] for n in range(3)]
        cluster.settled()
        for number, client in enumerate(clients):
            for digest, damage in zip(images[number][-2:], DAMAGES.values()):
                files = [node.data / backup_testing.file_of(digest) for node in cluster.nodes]
                for file in filter(pathlib.Path.exists, files):
                    damage(file)
                status = client.request('HEAD', f'/v2/app/blobs/{digest}').status
                # A member may have saved the blob from a file that a peer still had open.
                self.assertTrue(status == 404 or any(file.exists() and file.stat().st_size > 100 for file in files))
            client.expect(404, 'HEAD', f'/v2/app/manifests/v{number}', headers=CRANE)
        cluster.kill(3)
        clients[0].expect(200, 'HEAD', '/v2/app/manifests/v0', headers=CRANE)
