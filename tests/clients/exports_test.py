"""Imports what real tools export."""
import json
import os
import shutil
import tarfile
import tempfile

import pytest

import hansa_testing as ht
import real_clients

pytestmark = pytest.mark.release_only


def tool(name):
    return shutil.which(name, path=f'{ht.CLIENTS}:{os.environ["PATH"]}') or ht.missing_tool(f'{name} is not installed')


class Exports(ht.TestCase):
    def setUp(self):
        super().setUp()
        self.image = ht.make_layout(self.directory / 'source', 'v1', layers=1, files=1)

    def run_tool(self, name, *words):
        return ht.run(tool(name), *words, cwd=self.directory).stdout.strip()

    def run_import(self, source):
        return ht.run(ht.BINARY, 'import', self.directory / source, '--root', self.directory / 'root', '--copy',
                      check=False)

    def check_tags(self, expected):
        """Imports each directory or archive in `expected`, and compares its tags. Returns the server."""
        for source in expected:
            done = self.run_import(source)
            self.assertEqual(done.returncode, 0, done.stderr)
        server = self.server(root=self.directory / 'root')
        for source, tags in expected.items():
            listed = server.request('GET', f'/v2/{source.split(".")[0]}/tags/list')
            self.assertEqual(json.loads(listed.body)['tags'], tags, source)
        return server

    def test_skopeo_and_oras(self):
        self.run_tool('skopeo', '--insecure-policy', 'copy', 'oci:source:v1', 'oci:named:example.com/app:1.0')
        self.run_tool('skopeo', '--insecure-policy', 'copy', 'oci:source:v1', 'oci:unnamed')
        self.run_tool('skopeo', '--insecure-policy', 'copy', 'oci:source:v1', 'dir:plain')
        self.assertIn('not an OCI layout', self.run_import('plain').stderr)
        self.run_tool('oras', 'cp', '--from-oci-layout', 'source:v1', '--to-oci-layout', 'oras:2.0')
        self.run_tool('oras', 'attach', '--oci-layout', '--artifact-type', 'a/b', '--annotation', 'c=d', 'oras:2.0')
        server = self.check_tags({'named': ['1.0'], 'unnamed': ['imported-' + self.image[7:19]], 'oras': ['2.0']})
        self.assertEqual(len(json.loads(server.request('GET', f'/v2/oras/referrers/{self.image}').body)['manifests']), 1)

    def test_only_the_layout_files_of_an_archive_are_unpacked(self):
        with tarfile.open(self.directory / 'packed.tar.gz', 'w:gz') as archive:
            archive.add(self.directory / 'source', '.')
            archive.addfile(tarfile.TarInfo('../unrelated'))
        whole = (self.directory / 'packed.tar.gz').read_bytes()
        (self.directory / 'cut.tar.gz').write_bytes(whole[:len(whole) // 2])
        self.assertIn('failed to read the tar archive', self.run_import('cut.tar.gz').stderr)
        server = self.check_tags({'packed.tar.gz': ['v1']})
        self.assertEqual(server.request('GET', '/v2/packed/manifests/v1').status, 200)
        self.assertFalse({'unrelated', '.import-archive'} & set(os.listdir(self.directory / 'root')))

    def test_podman_save(self):
        state = tempfile.mkdtemp(prefix='hansa-')  # podman limits the length of its runroot
        self.addCleanup(shutil.rmtree, state, ignore_errors=True)
        podman = ('podman', '--root', f'{state}/root', '--runroot', f'{state}/run', '--tmpdir', f'{state}/tmp',
                  '--storage-driver', 'vfs', '--events-backend', 'none')
        name = 'registry.example/team/app:1.0'
        self.run_tool(*podman, 'tag', self.run_tool(*podman, 'pull', '-q', 'oci:source:v1'), name)
        self.run_tool(*podman, 'save', '--format', 'oci-dir', '-o', 'saved', name)
        self.run_tool(*podman, 'save', '--format', 'oci-archive', '-o', 'oci.tar', name)
        self.run_tool(*podman, 'save', '-o', 'docker.tar', name)
        self.assertIn('--format oci-archive', self.run_import('docker.tar').stderr)
        self.check_tags({'saved': ['1.0'], 'oci.tar': ['1.0']})

    def test_containerd_export_of_one_platform(self):
        if os.geteuid() != 0:
            self.skipTest('containerd needs root')
        upstream = self.server('upstream')
        children = []
        for seed, architecture in enumerate(('amd64', 'arm64')):
            digest = upstream.push_image('app', architecture, seed=seed)
            children.append(ht.descriptor(ht.OCI_MANIFEST, upstream.request('GET', f'/v2/app/manifests/{digest}').body)
                            | {'platform': {'os': 'linux', 'architecture': architecture}})
        upstream.push_manifest('app', '1.0', {'schemaVersion': 2, 'mediaType': ht.OCI_INDEX, 'manifests': children},
                               ht.OCI_INDEX)
        (self.directory / 'containerd').mkdir()
        socket = self.enterContext(real_clients.containerd(self.directory / 'containerd'))
        name, platform = f'127.0.0.1:{upstream.port}/app:1.0', ('--platform', 'linux/amd64')
        self.run_tool('ctr', '--address', socket, 'content', 'fetch', '--plain-http', *platform, name)
        self.run_tool('ctr', '--address', socket, 'images', 'export', *platform, 'exported.tar', name)
        server = self.check_tags({'exported.tar': ['1.0']})
        self.assertEqual([server.request('GET', f'/v2/exported/manifests/{child["digest"]}').status for child in children],
                         [200, 404])
