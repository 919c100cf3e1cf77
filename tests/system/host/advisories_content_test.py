"""Replays security advisories of other registries about digests, manifests, repositories, uploads and imports.

Each test covers one advisory. docs/reference/advisories.md lists all advisories, including those tested elsewhere.
"""

import json
import os
import pathlib
import random
import socket
import subprocess

import hansa_testing

DOCKER_MANIFEST = 'application/vnd.docker.distribution.manifest.v2+json'
DOCKER_LIST = 'application/vnd.docker.distribution.manifest.list.v2+json'
FOREIGN_LAYER = 'application/vnd.oci.image.layer.nondistributable.v1.tar+gzip'


def image_of(config, layers, **more):
    return {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_MANIFEST, 'config': config, 'layers': layers, **more}


class Content(hansa_testing.TestCase):
    """Alice's repository is hidden from Bob, who owns another. Carol may only read and create in a third."""

    def setUp(self):
        super().setUp()
        policies = {
            'secret/**': {'policies': [{'users': ['alice'], 'actions': hansa_testing.ALL_ACTIONS}]},
            'bob/**': {'policies': [{'users': ['bob'], 'actions': hansa_testing.ALL_ACTIONS}]},
            'drop/**': {
                'policies': [
                    {'users': ['carol'], 'actions': ['read', 'create']},
                    {'users': ['alice'], 'actions': hansa_testing.ALL_ACTIONS},
                ]
            },
        }
        self.target = self.server(
            users={name: name for name in ('alice', 'bob', 'carol')},
            config={
                'log': {'level': 'warn'},
                'storage': {'gc': False},
                'http': {'accessControl': {'repositories': {'**': {'policies': []}, **policies}}},
            },
        )
        self.secret = self.target.push_image('secret/app', 'v1', user='alice')
        self.body = self.request_as('alice', 'GET', '/v2/secret/app/manifests/v1').body
        self.layer = json.loads(self.body)['layers'][0]
        self.config = hansa_testing.descriptor(hansa_testing.OCI_CONFIG, b'{}')
        self.target.push_blob('bob/app', b'{}', 'bob')

    def request_as(self, user, method, path, body=None, headers=None):
        return self.target.request(method, path, body, headers, user)

    def push(self, user, path, manifest, media_type=hansa_testing.OCI_MANIFEST):
        body = manifest if isinstance(manifest, bytes) else json.dumps(manifest).encode()
        return self.request_as(user, 'PUT', path, body, {'Content-Type': media_type})

    def cpu_seconds(self):
        """Returns the CPU time that the server has used, which does not depend on other load on the machine."""
        text = pathlib.Path(f'/proc/{self.target.process.pid}/stat').read_text()
        fields = text.rpartition(')')[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')

    def assert_hidden(self, digest):
        """Asserts that Bob cannot read the content through his own repository."""
        for method, kind in (('GET', 'blobs'), ('HEAD', 'blobs'), ('GET', 'manifests'), ('HEAD', 'manifests')):
            for fields in ({}, {'Range': 'bytes=0-3'}, {'If-None-Match': f'"{digest}"'}):
                answer = self.request_as('bob', method, f'/v2/bob/app/{kind}/{digest}', None, fields)
                self.assertEqual(answer.status, 404, f'{method} {kind} {fields}')

    # ---- access by digest ------------------------------------------------------------------------------------------

    def test_cve_2024_39897_knowing_a_digest_grants_no_access_to_the_blob(self):
        """A read, a mount, an empty upload and a referencing manifest all fail to expose another user's blob."""
        digest = self.layer['digest']
        self.assert_hidden(digest)
        for query in (f'mount={digest}&from=secret/app', f'mount={digest}', f'mount={self.secret}&from=secret/app'):
            answer = self.request_as('bob', 'POST', f'/v2/bob/app/blobs/uploads/?{query}')
            self.assertEqual(answer.status, 202, query)  # as for an unknown blob, the client must upload it
            done = self.request_as(
                'bob', 'PUT', f'{answer.headers["Location"]}?digest={digest}', b'', hansa_testing.OCTETS
            )
            self.assertEqual(done.status, 400, query)
        whole = self.request_as('bob', 'POST', f'/v2/bob/app/blobs/uploads/?digest={digest}', b'', hansa_testing.OCTETS)
        self.assertEqual(whole.status, 400)
        pushed = self.push('bob', '/v2/bob/app/manifests/v1', image_of(self.config, [self.layer]))
        self.assertIn(pushed.status, (400, 404))
        pushed = self.push(
            'bob', '/v2/bob/app/manifests/v1', image_of({**self.layer, 'mediaType': hansa_testing.OCI_CONFIG}, [])
        )
        self.assertIn(pushed.status, (400, 404))
        self.assert_hidden(digest)
        self.assertEqual(self.request_as('alice', 'GET', f'/v2/secret/app/blobs/{digest}').status, 200)

    def test_gitea_cve_2026_28740_optional_references_grant_no_access(self):
        """A manifest may reference absent foreign layers, subjects and children. That must not expose any content."""
        digest = self.layer['digest']
        child = {'mediaType': hansa_testing.OCI_MANIFEST, 'digest': self.secret, 'size': len(self.body)}
        foreign = {**self.layer, 'mediaType': FOREIGN_LAYER}
        for tag, image in (('f', image_of(self.config, [foreign])), ('s', image_of(self.config, [], subject=child))):
            self.assertEqual(self.push('bob', f'/v2/bob/app/manifests/{tag}', image).status, 201)
        index = {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': [child]}
        self.assertEqual(self.push('bob', '/v2/bob/app/manifests/i', index, hansa_testing.OCI_INDEX).status, 201)
        self.assertEqual(self.request_as('bob', 'GET', f'/v2/bob/app/manifests/{self.secret}').status, 404)
        self.assert_hidden(digest)
        self.assert_hidden(self.secret)
        # Bob's manifest is not listed as a referrer in Alice's repository either.
        listed = json.loads(self.request_as('alice', 'GET', f'/v2/secret/app/referrers/{self.secret}').body)
        self.assertEqual(listed['manifests'], [])

    def test_cve_2022_31669_objects_of_another_repository_are_not_found(self):
        """Harbor looked up an object by id but authorized only the project in the URL."""
        digest = self.layer['digest']
        for path in (f'manifests/{self.secret}', f'blobs/{digest}', 'manifests/v1'):
            self.assertEqual(self.request_as('bob', 'DELETE', f'/v2/bob/app/{path}').status, 404, path)
        link = {'mediaType': hansa_testing.OCI_MANIFEST, 'digest': self.secret, 'size': len(self.body)}
        referrer = image_of(self.layer, [], subject=link)
        self.assertEqual(self.push('alice', '/v2/secret/app/manifests/note', referrer).status, 201)
        for user, name, count in (('alice', 'secret/app', 1), ('bob', 'bob/app', 0)):
            listed = json.loads(self.request_as(user, 'GET', f'/v2/{name}/referrers/{self.secret}').body)
            self.assertEqual(len(listed['manifests']), count, name)
        self.assertEqual(self.push('bob', f'/v2/bob/app/manifests/{self.secret}', b'{}').status, 400)
        self.assertEqual(self.request_as('alice', 'GET', '/v2/secret/app/manifests/v1').body, self.body)
        self.assertEqual(self.request_as('alice', 'GET', f'/v2/secret/app/blobs/{digest}').status, 200)

    def test_cve_2026_35172_deleted_blob_is_not_restored_by_another_repository(self):
        """A blob stays deleted in its repository while other repositories use it, even after a restart."""
        data = random.Random(5).randbytes(5000)
        digest = self.target.push_blob('secret/a', data, 'alice')
        mounted = self.request_as('alice', 'POST', f'/v2/secret/b/blobs/uploads/?mount={digest}&from=secret/a')
        self.assertEqual(mounted.status, 201)
        self.assertEqual(self.request_as('alice', 'DELETE', f'/v2/secret/a/blobs/{digest}').status, 202)
        for restart in (False, True):
            if restart:
                self.target.stop()
                self.target.start()
            self.assertEqual(self.request_as('alice', 'HEAD', f'/v2/secret/b/blobs/{digest}').status, 200)
            self.assertEqual(self.request_as('alice', 'GET', f'/v2/secret/b/blobs/{digest}').body, data)
            self.target.push_blob('secret/c', data, 'alice')
            for method in ('GET', 'HEAD', 'DELETE'):
                self.assertEqual(self.request_as('alice', method, f'/v2/secret/a/blobs/{digest}').status, 404, method)

    def test_ghsa_qv35_3gw6_8q4j_request_by_digest_returns_exactly_those_bytes(self):
        """No Accept header or query parameter changes the content that is returned for a digest."""
        other = self.target.push_image('secret/app', 'v2', seed=2, user='alice')
        for accept in (
            '*/*',
            DOCKER_MANIFEST,
            hansa_testing.OCI_INDEX,
            'text/html',
            'application/json;q=0.1',
            'nonsense',
            '',
        ):
            for query in ('', '?tag=v2', '?digest=sha256:' + '0' * 64, f'?digest={other}', '?ns=docker.io'):
                path = f'/v2/secret/app/manifests/{self.secret}{query}'
                answer = self.request_as('alice', 'GET', path, None, {'Accept': accept})
                self.assertEqual((answer.status, answer.body), (200, self.body), accept + query)
                self.assertEqual(answer.headers['Docker-Content-Digest'], self.secret)
                self.assertEqual(answer.headers['Content-Type'], hansa_testing.OCI_MANIFEST)

    # ---- manifest parsing ------------------------------------------------------------------------------------------

    def test_cve_2021_41190_manifest_type_is_unambiguous(self):
        """An image is never treated as an index or the reverse, whatever the Content-Type of the push."""
        child = {'mediaType': hansa_testing.OCI_MANIFEST, 'digest': self.secret, 'size': len(self.body)}
        image = {'schemaVersion': 2, 'config': self.layer, 'layers': []}
        index = {'schemaVersion': 2, 'manifests': [child]}
        both = {**image, 'manifests': []}
        types = {
            hansa_testing.OCI_MANIFEST: 'image',
            DOCKER_MANIFEST: 'image',
            hansa_testing.OCI_INDEX: 'index',
            DOCKER_LIST: 'index',
        }
        for kind, body in (
            ('image', image),
            ('index', index),
            ('both', both),
            ('both to Go', {**image, 'Manifests': [child]}),
            ('other layers to Go', {**image, 'Layers': [self.layer]}),
        ):
            for sent, sent_kind in types.items():
                for declared in (None, *types):
                    text = {**body, 'mediaType': declared} if declared else body
                    answer = self.push('alice', '/v2/secret/app/manifests/try', text, sent)
                    valid = kind == sent_kind and declared in (None, sent)
                    self.assertEqual(answer.status, 201 if valid else 400, (kind, sent, declared, answer.body))
                    if valid:
                        got = self.request_as('alice', 'GET', '/v2/secret/app/manifests/try', None, {'Accept': '*/*'})
                        self.assertEqual(types[got.headers['Content-Type']], kind)

    def test_gitea_cve_2026_56755_large_manifest_is_parsed_in_linear_time(self):
        """A manifest with tens of thousands of keys or layers takes linear time and is returned unchanged."""

        def keys(count):
            return image_of(self.layer, [], annotations={f'key{n}': 'value' * (450_000 // count) for n in range(count)})

        def foreign(count):
            return image_of(
                self.layer, [hansa_testing.descriptor(FOREIGN_LAYER, str(n).encode()) for n in range(count)]
            )

        images = {
            'keys': (keys, 45_000),
            'foreign': (foreign, 9_000),
            'layers': (lambda count: image_of(self.layer, [self.layer] * count), 9_000),
        }
        for name, (make, max_count) in images.items():
            spent = []
            for count in (max_count // 4, max_count):
                body = json.dumps(make(count), separators=(',', ':')).encode()
                before = self.cpu_seconds()
                answer = self.push('alice', f'/v2/secret/app/manifests/{name}', body)
                spent.append(self.cpu_seconds() - before)
                self.assertEqual(answer.status, 201, answer.body[:300])
                self.assertEqual(self.request_as('alice', 'GET', f'/v2/secret/app/manifests/{name}').body, body)
            self.assertGreater(len(body), 1_000_000)
            # Linear work grows by a factor of 4 and quadratic work by 16. The constant allows for coarse CPU timers.
            self.assertLess(spent[1], 8 * spent[0] + 0.3, f'{name}: {spent}')

    def test_cve_2026_10517_urls_in_a_manifest_are_never_fetched(self):
        """The "urls" of a layer are stored as text. The server neither connects to them nor redirects clients there."""
        with socket.create_server(('127.0.0.1', 0)) as trap:
            trap.settimeout(1)  # a fetch could happen after the responses
            url = f'http://127.0.0.1:{trap.getsockname()[1]}/layer'
            absent = {**hansa_testing.descriptor(FOREIGN_LAYER, b'not here'), 'urls': [url]}
            present = {**self.layer, 'urls': [url]}
            manifest = image_of({**self.layer, 'urls': [url]}, [absent, present])
            self.assertEqual(self.push('alice', '/v2/secret/app/manifests/f', manifest).status, 201)
            answer = self.request_as('alice', 'GET', f'/v2/secret/app/blobs/{absent["digest"]}')
            self.assertEqual((answer.status, answer.headers['Location']), (404, None))
            self.assertEqual(self.request_as('alice', 'GET', f'/v2/secret/app/blobs/{present["digest"]}').status, 200)
            self.assertEqual(self.request_as('alice', 'GET', '/v2/secret/app/manifests/f').status, 200)
            with self.assertRaises(TimeoutError):
                trap.accept()

    def test_cve_2025_32019_pushed_content_is_never_rendered_as_a_page(self):
        """A blob declared as HTML is served with headers that stop a browser from sniffing its type or running it."""
        page = b'<script>fetch("/v2/_catalog")</script>'
        digest = self.target.push_blob('bob/app', page, 'bob')
        manifest = image_of(self.config, [hansa_testing.descriptor('text/html', page)], annotations={'x': '<script>'})
        self.assertEqual(self.push('bob', '/v2/bob/app/manifests/page', manifest).status, 201)
        for fields in ({}, {'Range': 'bytes=0-20'}, {'Range': 'bytes=0-3,8-20'}):
            answer = self.request_as('bob', 'GET', f'/v2/bob/app/blobs/{digest}', None, fields)
            self.assertIn(answer.status, (200, 206))
            self.assertEqual(answer.headers['X-Content-Type-Options'], 'nosniff')
            self.assertIn('sandbox', answer.headers['Content-Security-Policy'])
            self.assertIn("default-src 'none'", answer.headers['Content-Security-Policy'])
        self.assertEqual(
            self.request_as('bob', 'GET', '/v2/bob/app/manifests/page').headers['Content-Type'],
            hansa_testing.OCI_MANIFEST,
        )
        for path in (
            '/v2/bob/app/manifests/%3Cscript%3E',
            '/v2/bob/app/blobs/%3Cscript%3E',
            '/v2/%3Cscript%3E/tags/list',
            '/%3Cscript%3E',
        ):
            answer = self.request_as('bob', 'GET', path)
            self.assertIn(answer.status, (400, 404), path)
            self.assertTrue(answer.headers['Content-Type'].startswith('application/json'), path)

    # ---- tags and uploads ------------------------------------------------------------------------------------------

    def test_cve_2026_31801_create_permission_cannot_move_a_tag(self):
        """Existing tags, including "latest", stay unchanged for every way of setting a tag."""
        old = self.target.push_image('drop/app', 'v1', seed=1, user='alice')
        image = json.loads(self.request_as('alice', 'GET', '/v2/drop/app/manifests/v1').body)
        tags = ['latest', 'v1', 'LATEST', 'main', '_', 'sha256-' + '0' * 64, 'a' * 128]
        for tag in tags:
            self.assertIn(self.push('alice', f'/v2/drop/app/manifests/{tag}', image).status, (200, 201))
        other = json.dumps({**image, 'annotations': {'a': 'b'}}).encode()
        digest = hansa_testing.sha256(other)
        for tag in tags:
            for path in (tag, f'{digest}?tag={tag}', f'{digest}?tag=new&tag={tag}', f'{digest}?tag=new,{tag}'):
                self.assertEqual(self.push('carol', f'/v2/drop/app/manifests/{path}', other).status, 403, path)
            conditional = {'Content-Type': hansa_testing.OCI_MANIFEST, 'If-Match': f'"{old}"'}
            answer = self.request_as('carol', 'PUT', f'/v2/drop/app/manifests/{tag}', other, conditional)
            self.assertEqual(answer.status, 403, tag)
            got = self.request_as('carol', 'HEAD', f'/v2/drop/app/manifests/{tag}')
            self.assertEqual(got.headers['Docker-Content-Digest'], old, tag)
        listed = json.loads(self.request_as('carol', 'GET', '/v2/drop/app/tags/list').body)['tags']
        self.assertEqual(listed, sorted(tags), 'a rejected push was partly applied')
        self.assertEqual(self.push('carol', '/v2/drop/app/manifests/fresh', other).status, 201)

    def test_projquay_10504_nothing_is_deleted_without_delete_permission(self):
        """Deletes by tag, by digest, of the manifest as a blob and of layers all fail. Also covers CVE-2026-41888."""
        digest = self.target.push_image('drop/app', 'v1', seed=3, user='alice')
        body = self.request_as('alice', 'GET', '/v2/drop/app/manifests/v1').body
        layer = json.loads(body)['layers'][0]['digest']
        for path in (
            'manifests/v1',
            f'manifests/{digest}',
            f'manifests/{digest}?tag=v1',
            f'blobs/{digest}',
            f'blobs/{layer}',
            'manifests/absent',
            f'blobs/{hansa_testing.sha256(b"absent")}',
        ):
            for fields in ({}, {'If-Match': f'"{digest}"'}, {'X-HTTP-Method-Override': 'GET'}):
                self.assertEqual(
                    self.request_as('carol', 'DELETE', f'/v2/drop/app/{path}', None, fields).status, 403, path
                )
            for method in ('GET', 'POST', 'PUT'):  # the override is ignored even for a user who may delete
                for user in ('carol', 'alice'):
                    self.request_as(user, method, f'/v2/drop/app/{path}', None, {'X-HTTP-Method-Override': 'DELETE'})
        self.assertEqual(self.request_as('carol', 'GET', '/v2/drop/app/manifests/v1').body, body)
        self.assertEqual(self.request_as('carol', 'GET', f'/v2/drop/app/blobs/{layer}').status, 200)

    def test_cve_2026_32589_upload_is_bound_to_its_user_and_repository(self):
        """The upload is not found by another user with all permissions, or by its owner in another repository."""
        location = self.request_as('carol', 'POST', '/v2/drop/app/blobs/uploads/').headers['Location']
        self.assertEqual(self.request_as('carol', 'PATCH', location, b'half', hansa_testing.OCTETS).status, 202)
        finish = f'{location}?digest={hansa_testing.sha256(b"half")}'
        elsewhere = location.replace('drop/app', 'drop/other')
        for user, path in (('alice', location), ('carol', elsewhere), ('alice', elsewhere)):
            self.assertEqual(self.request_as(user, 'GET', path).status, 404)
            self.assertEqual(self.request_as(user, 'PATCH', path, b'evil', hansa_testing.OCTETS).status, 404)
            self.assertEqual(
                self.request_as(
                    user, 'PUT', f'{path}?digest={hansa_testing.sha256(b"half")}', b'', hansa_testing.OCTETS
                ).status,
                404,
            )
            self.assertEqual(self.request_as(user, 'DELETE', path).status, 404)
        for user, expected in (('bob', 403), (None, 401)):
            self.assertEqual(self.request_as(user, 'DELETE', location).status, expected)
        self.assertEqual(self.request_as('carol', 'PUT', finish, b'', hansa_testing.OCTETS).status, 201)
        self.assertEqual(
            self.request_as('carol', 'GET', f'/v2/drop/app/blobs/{hansa_testing.sha256(b"half")}').body, b'half'
        )


class Imports(hansa_testing.TestCase):
    """Imports OCI layouts from an untrusted source."""

    def run_import(self, *options):
        command = [
            hansa_testing.BINARY,
            'import',
            self.directory / 'layouts',
            '--root',
            self.directory / 'root',
            *options,
        ]
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=30)
        return done.returncode, done.stdout + done.stderr

    def layout(self):
        """Creates a layout. Returns its path and the path of its largest layer."""
        hansa_testing.make_layout(self.directory / 'layouts/app', 'v1')
        blobs = self.directory / 'layouts/app/blobs/sha256'
        return self.directory / 'layouts/app', max(blobs.iterdir(), key=lambda path: path.stat().st_size)

    def test_oras_go_cve_2026_50162_symlink_in_a_layout_imports_no_outside_file(self):
        """The link is rejected even if the content matches, because the registry would depend on an outside file."""
        layout, layer = self.layout()
        manifest = json.loads((layout / 'index.json').read_text())['manifests'][0]['digest']
        outside = self.directory / 'outside'
        for link in (layer, layout / 'blobs' / manifest.replace(':', '/'), layout / 'index.json'):
            link.rename(outside)
            link.symlink_to(outside)
            for options in ([], ['--copy']):
                code, text = self.run_import(*options)
                self.assertEqual(code, 1, text)
                self.assertIn(str(link), text)
                self.assertEqual([str(path) for path in (self.directory / 'root').rglob(f'*{link.name}*')], [])
            outside.replace(link)

    def test_cve_2022_47747_pipe_or_device_in_a_layout_is_rejected_unread(self):
        """Kraken read any file that a request named. An import that opened a pipe would block forever."""
        layout, layer = self.layout()
        layer.unlink()
        os.mkfifo(layer)
        for options in ([], ['--copy']):
            code, text = self.run_import(*options)
            self.assertEqual(code, 1, text)
            self.assertIn(str(layer), text)
        manifest = json.loads((layout / 'index.json').read_text())['manifests'][0]['digest']
        path = layout / 'blobs' / manifest.replace(':', '/')
        path.unlink()
        path.symlink_to('/dev/zero')
        code, text = self.run_import('--copy')
        self.assertEqual(code, 1, text)
        self.assertIn(str(path), text)

    def test_cve_2021_21272_digest_in_a_layout_cannot_traverse_paths(self):
        """oras unpacked names that escaped their directory. The importer validates every digest before using it."""
        layout, layer = self.layout()
        (self.directory / 'canary').write_bytes(layer.read_bytes())
        index = json.loads((layout / 'index.json').read_text())
        rows = [
            {**index['manifests'][0], 'digest': digest}
            for digest in ('sha256:../../../../canary', '../../../canary', 'sha256:/etc/passwd', '..:' + 'a' * 64)
        ]
        (layout / 'index.json').write_text(json.dumps({**index, 'manifests': rows}))
        code, text = self.run_import()
        self.assertEqual(code, 1, text)
        self.assertIn('../../../../canary', text)
        self.assertEqual([path for path in (self.directory / 'root').rglob('*') if 'canary' in path.name], [])
        server = self.server(root=self.directory / 'root')
        self.assertEqual(json.loads(server.request('GET', '/v2/_catalog').body)['repositories'], [])

    def test_cve_2023_25153_huge_index_is_not_read_into_memory(self):
        """containerd's importer read files of any size. Here an index.json of 2 GiB is rejected at the size limit."""
        layout, _ = self.layout()
        os.truncate(layout / 'index.json', 2 * 1024 * 1024 * 1024)  # sparse, so it uses no disk space
        done = hansa_testing.run_measured(
            hansa_testing.BINARY, 'import', self.directory / 'layouts', '--root', self.directory / 'root', check=False
        )
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn('index.json: larger than', done.stdout + done.stderr)
        if not hansa_testing.is_sanitized():
            self.assertLess(done.peak_bytes, 1024 * 1024 * 1024)
