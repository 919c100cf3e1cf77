"""Checks what a mirror does with good and bad upstreams, on one node, on a disk cluster and on a bucket."""

import contextlib
import hashlib
import http.client
import json
import os
import threading
import time

import pytest

import cluster_testing
import hansa_testing
import mirror_testing
import store_proxy
import upstreams

EVERYONE = {'anonymousPolicy': hansa_testing.ALL_ACTIONS}
OPEN = {'http': {'accessControl': {'repositories': {'**': EVERYONE}, 'metrics': {'anonymousPolicy': ['read']}}}}
LAYER_SIZE = 900_000  # Spans several chunks, and is below the size from which a cluster redirects.


def try_to_get(url, path):
    """Returns the body of a complete response with status 200, or else None."""
    try:
        response = mirror_testing.get(url, path)
    except cluster_testing.NO_ANSWER:
        return None
    return response.body if response.status == 200 else None


class OnDemand:
    def test_only_the_requested_platform_is_fetched_and_only_once(self):
        digest, images = mirror_testing.push_index(self.origin, self.repository, 'v1', layer_size=LAYER_SIZE)
        self.mirror.configure(self.entry())
        pulled = mirror_testing.together(
            lambda n: mirror_testing.pull(self.nodes[n % 3].url, self.repository, 'v1'), range(8)
        )
        self.assertEqual(pulled, [digest] * 8)
        self.assertEqual([self.downloads(blob) for blob in images['amd64'][1]], [1, 1, 1])
        self.assertEqual([self.downloads(blob) for blob in images['arm64'][1]], [0, 0, 0])
        mirror_testing.pull(self.two.url, self.repository, images['arm64'][0])

    def test_tags_come_from_the_last_list_while_the_next_is_fetched(self):
        for tag in 'v1', 'v2':
            self.origin.push_image(self.repository, tag)
        self.mirror.configure(self.entry())
        mirror_testing.pull(self.one.url, self.repository, 'v1')

        def tags():
            response = self.one.expect(200, 'GET', f'/v2/{self.repository}/tags/list')
            return json.loads(response.body)['tags'], 'Warning' in response.headers

        self.assertEqual(tags(), (['v1', 'v2'], False))
        self.origin.push_image(self.repository, 'v3')
        pause = mirror_testing.HalfWay()
        self.addCleanup(pause.release.set)
        with self.proxy.failing(store_proxy.only(lambda request: '/tags/list' in request.path, pause)):
            self.assertEqual(tags(), (['v1', 'v2'], False))
        pause.release.set()
        self.mirror.wait(lambda: tags() == (['v1', 'v2', 'v3'], False), 'the next list')
        with self.proxy.failing(mirror_testing.respond(503)):
            self.mirror.wait(lambda: tags() == (['v1', 'v2', 'v3'], True), 'the last list with a warning')

    def test_a_permanent_error_of_the_upstream_is_final(self):
        self.mirror.configure(self.entry())
        manifest, blob = self.manifest_path('v1'), self.blob_path(hansa_testing.sha256(b'any'))
        schema_1 = 'application/vnd.docker.distribution.manifest.v1+prettyjws'
        for path, fault, reason in [
            (
                manifest,
                mirror_testing.respond(200, b'{"schemaVersion":1,"fsLayers":[]}', Content_Type=schema_1),
                'schema 2',
            ),
            (
                manifest,
                mirror_testing.respond(200, b'{"schemaVersion":2}', Content_Type=hansa_testing.OCI_MANIFEST),
                'config',
            ),
            (
                manifest,
                mirror_testing.respond(200, b' ' * 5_000_000, Content_Type=hansa_testing.OCI_MANIFEST),
                'cannot be mirrored',
            ),
            (manifest, mirror_testing.respond(400), 'HTTP 400'),
            (blob, mirror_testing.respond(451), 'HTTP 451'),
            (f'/v2/{self.repository}/tags/list', mirror_testing.respond(405), 'HTTP 405'),
        ]:
            with self.proxy.failing(fault):
                for node in self.nodes:
                    self.assertIn(reason, node.expect(400, 'GET', path).body.decode())

    def test_a_blob_is_streamed_before_it_has_arrived(self):
        # The server sends a blob in pieces of 512 KiB.
        _, (_, layer) = self.origin.push_image(self.repository, 'v1', layers=1, layer_size=4 * LAYER_SIZE)
        self.mirror.configure(self.entry())
        pause = mirror_testing.HalfWay()
        with (
            self.proxy.failing(store_proxy.only(mirror_testing.is_download(layer), pause)),
            contextlib.ExitStack() as stack,
        ):
            stack.callback(pause.release.set)
            self.one.tag(self.repository, 'v1')
            responses = []
            for node in self.nodes:
                connection = stack.enter_context(
                    contextlib.closing(http.client.HTTPConnection(node.host, node.port, timeout=20))
                )
                connection.request('GET', self.blob_path(layer))
                responses.append(connection.getresponse())
            beginnings = [response.read(LAYER_SIZE // 8) for response in responses]
            pause.release.set()
            for beginning, response in zip(beginnings, responses):
                self.assertEqual(hansa_testing.sha256(beginning + response.read()), layer)
        self.assertEqual(self.downloads(layer), 1)

    def test_an_unchanged_tag_costs_one_head_and_a_moved_tag_is_followed(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry())
        mirror_testing.pull(self.one.url, self.repository, 'v1')
        for node in self.nodes:
            # The image may still be completed in the background, which can make requests of its own.
            self.mirror.wait(
                lambda url=node.url: (
                    [
                        (r.method, r.path)
                        for r in self.proxy.record(lambda: mirror_testing.pull(url, self.repository, 'v1'))
                    ]
                    == [('HEAD', self.manifest_path('v1'))]
                ),
                'one HEAD',
            )
        self.assertEqual(self.proxy.record(lambda: mirror_testing.pull(self.two.url, self.repository, digest)), [])
        moved, _ = self.origin.push_image(self.repository, 'v1', seed=2)
        self.assertEqual(mirror_testing.pull(self.three.url, self.repository, 'v1'), moved)

    def test_a_pushed_tag_is_never_replaced(self):
        self.configure_hosting()
        self.origin.push_image(self.repository, 'v1')
        mirror_testing.pull(self.one.url, self.repository, 'v1')
        pushed, _ = self.two.push_image(self.repository, 'v1', seed=2)
        self.origin.push_image(self.repository, 'v1', seed=3)
        self.assertEqual(mirror_testing.pull(self.three.url, self.repository, 'v1'), pushed)

    def test_the_tag_list_has_local_and_upstream_tags_in_pages(self):
        self.configure_hosting()
        for tag in 'ace':
            self.origin.push_image(self.repository, tag)
        for tag in 'bc':
            self.one.push_image(self.repository, tag, seed=2)

        def tags(query):
            return json.loads(mirror_testing.content(self.two.url, f'/v2/{self.repository}/tags/list{query}'))['tags']

        self.assertEqual(tags(''), list('abce'))
        self.assertEqual(tags('?n=2&last=a'), list('bc'))

    def test_ns_selects_the_upstream(self):
        other = self.server('other')
        first, _ = self.origin.push_image(self.repository, 'v1')
        second = other.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry(), self.entry(urls=[f'http://{other.name}'], namespaces=['other.example']))
        for name, digest in [
            ('other.example', second),
            (mirror_testing.host_of(self.proxy.url), first),
            (other.name, second),
        ]:
            self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1', f'?ns={name}'), digest, name)

    def test_ns_works_together_with_a_destination(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry(namespaces=['quay.io'], content=[{'prefix': '**', 'destination': '/quay'}]))
        for name in (self.repository, f'quay/{self.repository}'):
            self.assertEqual(mirror_testing.pull(self.one.url, name, 'v1', '?ns=quay.io'), digest)

    def test_a_broken_download_is_resumed(self):
        digest, (_, layer) = self.origin.push_image(self.repository, 'v1', layers=1, layer_size=LAYER_SIZE)
        self.mirror.configure(self.entry())
        cut, ranges = mirror_testing.HalfWay(cut=True), []
        cut.release.set()

        def fault(handler, request):
            ranges.append(handler.headers['Range'])
            cut(handler, request)

        with self.proxy.failing(store_proxy.only(mirror_testing.is_download(layer), fault)):
            self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1'), digest)
        self.assertEqual(len(ranges), 2)
        self.assertRegex(ranges[1], r'^bytes=[1-9]\d*-')

    def test_a_throttled_request_is_repeated(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry())
        first = threading.Lock()
        with self.proxy.failing(
            store_proxy.only(lambda _: first.acquire(blocking=False), mirror_testing.respond(429, Retry_After='1'))
        ):
            self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1'), digest)

    def test_the_next_url_is_used_while_the_first_is_away(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry(urls=[f'http://127.0.0.1:{hansa_testing.free_port()}', self.proxy.url]))
        self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1'), digest)

    def test_background_mode_answers_404_and_then_has_the_image(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry(onDemandInBackground=True))
        self.one.expect(404, 'GET', self.manifest_path('v1'))
        self.mirror.wait(lambda: self.two.tag(self.repository, 'v1')[0] == digest, 'the image arrives')
        mirror_testing.pull(self.three.url, self.repository, 'v1')

    def test_metrics_count_hits_misses_and_saved_bytes(self):
        self.origin.push_image(self.repository, 'v1', layers=1, layer_size=LAYER_SIZE)
        self.mirror.configure(self.entry())
        mirror_testing.pull(self.one.url, self.repository, 'v1')
        # Until the blob is stored, the first client of each node counts as a cause of the download.
        self.wait_complete('v1')
        for node in self.nodes[1:]:
            mirror_testing.pull(node.url, self.repository, 'v1')
        self.assertGreaterEqual(self.metric('hansa_mirror_misses_total', kind='manifest'), 1)
        self.assertGreaterEqual(self.metric('hansa_mirror_hits_total', kind='manifest'), 2)
        self.assertGreaterEqual(self.metric('hansa_mirror_hits_total', kind='blob'), 1)
        self.assertAlmostEqual(self.metric('hansa_mirror_upstream_bytes_total'), LAYER_SIZE, delta=2000)
        self.assertGreaterEqual(self.metric('hansa_mirror_saved_bytes_total'), 2 * LAYER_SIZE)
        self.mirror.wait(
            lambda: self.metric('hansa_mirror_upstream_requests_total') == len(self.proxy.requests),
            'all requests are counted',
        )
        reference = (hansa_testing.ROOT / 'docs/reference/metrics.md').read_text()
        for line in mirror_testing.content(self.one.url, '/metrics').decode().splitlines():
            if line.startswith(('# TYPE hansa_mirror', '# TYPE hansa_sync')):
                self.assertIn('| `{}` | {} |'.format(*line.split()[2:]), reference)


class BadInput:
    def test_cached_content_is_served_while_the_upstream_is_away(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.origin.push_image(self.repository, 'v2')
        self.mirror.configure(self.entry())
        mirror_testing.pull(self.one.url, self.repository, 'v1')
        self.wait_complete('v1')
        self.one.expect(404, 'GET', self.manifest_path('absent'))
        for fault in (store_proxy.disconnect, mirror_testing.respond(502)):
            with self.proxy.failing(fault):
                for node in self.nodes:
                    self.assertEqual(mirror_testing.pull(node.url, self.repository, 'v1'), digest)
                    self.assertIn(
                        mirror_testing.host_of(self.proxy.url),
                        node.expect(503, 'GET', self.manifest_path('v2')).body.decode(),
                    )
        self.mirror.wait(
            lambda: mirror_testing.get(self.one.url, self.manifest_path('v2')).status == 200,
            'the upstream is used again',
        )

    def test_a_hung_upstream_delays_a_cached_tag_by_seconds_at_most(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry(responseHeaderTimeout='10m'))
        mirror_testing.pull(self.one.url, self.repository, 'v1')
        self.wait_complete('v1')

        def timed_pull(url):
            started = time.monotonic()
            return mirror_testing.pull(url, self.repository, 'v1'), time.monotonic() - started

        with self.proxy.failing(store_proxy.hang):
            digests, seconds = zip(*mirror_testing.together(timed_pull, [n.url for n in self.nodes]))
        self.assertEqual(digests, (digest,) * 3)
        # A node waits five seconds for the check of a tag. The lower bound shows that a check did hang.
        self.assertGreater(max(seconds), 4)
        self.assertLess(max(seconds), 10)

    def test_wrong_blob_bytes_are_neither_stored_nor_delivered_completely(self):
        self.mirror.configure(self.entry())
        changes = {
            'last': lambda body: body[:-1] + bytes([body[-1] ^ 1]),
            'first': lambda body: bytes([body[0] ^ 1]) + body[1:],
        }
        for (tag, change), size in zip(changes.items(), (LAYER_SIZE, 100)):
            _, (_, layer) = self.origin.push_image(self.repository, tag, layers=1, layer_size=size)
            with self.proxy.failing(
                store_proxy.only(mirror_testing.is_download(layer), mirror_testing.change_body(change))
            ):
                self.one.tag(self.repository, tag)
                for node in self.nodes:
                    self.assertIsNone(try_to_get(node.url, self.blob_path(layer)), tag)
            for node in self.nodes:
                # noqa: B023
                self.mirror.wait(lambda url=node.url: try_to_get(url, self.blob_path(layer)), 'the blob is served')
                self.assertEqual(hansa_testing.sha256(mirror_testing.content(node.url, self.blob_path(layer))), layer)

    def test_a_wrong_manifest_is_not_served(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry())
        with self.proxy.failing(mirror_testing.change_body(lambda body: body.replace(b': 2,', b':2 ,', 1))):
            self.assertIsNone(try_to_get(self.one.url, self.manifest_path(digest)))
        self.assertEqual(mirror_testing.pull(self.one.url, self.repository, digest), digest)

    def test_a_manifest_cannot_expose_the_blob_of_another_repository(self):
        """The upstream knows the digests and sizes of two private blobs, and claims to have them."""
        config, pushed, mirrored = b'{}', os.urandom(5000), os.urandom(5001)
        trusted = self.server('trusted')
        for node, repository, layer in [(self.one, 'private/pushed', pushed), (trusted, 'mirrored', mirrored)]:
            node.push_blob(repository, config)
            node.push_blob(repository, layer)
            node.push_manifest(repository, 'v1', cluster_testing.manifest_of(config, [layer]))
        self.mirror.configure(
            self.entry(urls=[f'http://{trusted.name}'], content=[{'prefix': '**', 'destination': '/private'}]),
            self.entry(content=[{'prefix': self.repository}]),
        )
        mirror_testing.pull(self.one.url, 'private/mirrored', 'v1')
        self.mirror.rewrite(
            {'http': {'accessControl': {'repositories': {'private/**': {'anonymousPolicy': ['delete']}}}}}
        )
        self.one.expect(403, 'GET', f'/v2/private/pushed/blobs/{hansa_testing.sha256(pushed)}')
        manifest = json.dumps(cluster_testing.manifest_of(config, [pushed, mirrored])).encode()
        sizes = {hansa_testing.sha256(blob): len(blob) for blob in (config, pushed, mirrored)}

        def lie(handler, request):
            size = sizes.get(request.path.rsplit('/', 1)[1])
            if '/manifests/v1' in request.path or request.path.endswith(hansa_testing.sha256(manifest)):
                return mirror_testing.respond(
                    200,
                    manifest,
                    Content_Type=hansa_testing.OCI_MANIFEST,
                    Docker_Content_Digest=hansa_testing.sha256(manifest),
                )(handler, request)
            return (
                mirror_testing.respond(200, config if size == len(config) else bytes(size))(handler, request)
                if size
                else handler.relay(request)
            )

        with self.proxy.failing(lie):
            self.assertEqual(self.one.tag(self.repository, 'v1')[0], hansa_testing.sha256(manifest))
            for node in self.nodes:
                for secret in (pushed, mirrored):
                    self.assertIsNone(try_to_get(node.url, self.blob_path(hansa_testing.sha256(secret))))
                    node.expect(
                        202,
                        'POST',
                        f'/v2/thief/blobs/uploads/?mount={hansa_testing.sha256(secret)}&from={self.repository}',
                    )
        for secret in (pushed, mirrored):
            self.two.expect(404, 'GET', self.blob_path(hansa_testing.sha256(secret)))

    def test_a_push_cannot_rely_on_a_blob_that_has_not_arrived(self):
        self.configure_hosting()
        digest, blobs = self.origin.push_image(self.repository, 'v1', layers=1)
        layer = blobs[1]
        headers = {'Content-Type': hansa_testing.OCI_MANIFEST}
        with self.proxy.failing(store_proxy.only(mirror_testing.is_download(layer), mirror_testing.respond(503))):
            manifest = mirror_testing.content(self.one.url, self.manifest_path('v1'))
            index = json.dumps(
                {'schemaVersion': 2, 'manifests': [hansa_testing.descriptor(hansa_testing.OCI_MANIFEST, manifest)]}
            )
            for node in self.nodes:
                node.expect((404, 503), 'HEAD', self.blob_path(layer))
                node.expect(202, 'POST', f'/v2/copy/blobs/uploads/?mount={layer}&from={self.repository}')
                for body in (manifest, manifest + b' '):
                    self.assertIn(
                        b'BLOB_UNKNOWN', node.expect(400, 'PUT', self.manifest_path('mine'), body, headers).body
                    )
            # An index may be sparse, so this push may succeed. It must not make the child pushable.
            self.one.request('PUT', self.manifest_path('index'), index, {'Content-Type': hansa_testing.OCI_INDEX})
            self.two.expect(400, 'PUT', self.manifest_path(digest), manifest, headers)
        self.mirror.wait(lambda: try_to_get(self.one.url, self.blob_path(layer)), 'the blob arrives')
        for blob in blobs:
            self.three.expect(200, 'HEAD', self.blob_path(blob))
        self.three.expect(201, 'PUT', self.manifest_path('mine'), manifest, headers)

    def test_credentials_do_not_follow_a_redirect(self):
        """The CDN has the same host name as the registry, and differs only in its port."""
        digest, blobs = self.origin.push_image(self.repository, 'v1')
        cdn, seen = self.new_proxy(), []
        credentials = upstreams.write_credentials(
            self.directory / 'credentials.json', mirror_testing.host_of(self.proxy.url)
        )
        self.mirror.configure(self.entry(allowedHosts=[mirror_testing.host_of(cdn.url)]), credentialsFile=credentials)

        def registry(handler, request):
            if handler.headers['Authorization'] != f'Basic {upstreams.BASIC}':
                return mirror_testing.respond(401, WWW_Authenticate='Basic realm="test"')(handler, request)
            if '/blobs/' in request.path:
                return mirror_testing.respond(307, Location=cdn.url + request.path)(handler, request)
            return handler.relay(request)

        def record(handler, request):
            seen.append(handler.headers['Authorization'])
            handler.relay(request)

        def challenge(handler, request):
            seen.append(handler.headers['Authorization'])
            mirror_testing.respond(401, WWW_Authenticate=f'Bearer realm="{cdn.url}/token"')(handler, request)

        with self.proxy.failing(registry):
            with cdn.failing(record):
                self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1'), digest)
            self.assertGreaterEqual(len(seen), len(blobs))
            _, (_, layer) = self.origin.push_image(self.repository, 'v2', layers=1)
            with cdn.failing(challenge):
                self.one.tag(self.repository, 'v2')
                self.assertIsNone(try_to_get(self.one.url, self.blob_path(layer)))
        self.assertEqual(set(seen), {None})

    def test_an_upstream_cannot_direct_requests_to_an_internal_server(self):
        internal = self.new_proxy()
        credentials = upstreams.write_credentials(
            self.directory / 'credentials.json', mirror_testing.host_of(self.proxy.url)
        )
        self.mirror.configure(self.entry(), credentialsFile=credentials)
        port = mirror_testing.host_of(internal.url).partition(':')[2]
        for number, host in enumerate(('127.0.0.1', 'localhost', '[::ffff:127.0.0.1]')):
            target = f'http://{host}:{port}'
            self.origin.push_image(self.repository, f'v{number}')
            for fault in (
                mirror_testing.respond(307, Location=target + self.manifest_path(f'v{number}')),
                mirror_testing.respond(401, WWW_Authenticate=f'Bearer realm="{target}/token"'),
            ):
                with self.proxy.failing(fault):
                    self.assertGreaterEqual(self.one.request('GET', self.manifest_path(f'v{number}')).status, 400)
        self.assertEqual(internal.requests, [])
        self.assertRegex(''.join(file.read_text() for file in self.mirror.log_files), f'127.0.0.1:{port}.*allowedHosts')

    def test_two_registries_that_mirror_each_other_do_not_loop(self):
        other = self.server('other', config=mirror_testing.sync_config(self.hosting_entry(urls=[self.three.url])))
        self.proxy = self.new_proxy(other)
        self.configure_hosting()
        url, unknown = f'http://{other.name}', 'sha256:' + hashlib.sha256(b'unknown').hexdigest()
        here, _ = self.one.push_image(self.repository, 'here')
        there = other.push_image(self.repository, 'there')
        for _ in range(2):
            self.assertEqual(mirror_testing.pull(url, self.repository, 'here'), here)
            self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'there'), there)
        # Blob requests that cross each other wait 15 seconds before they look for a loop.
        paths = [self.manifest_path('absent'), self.manifest_path(unknown)] + [
            self.blob_path(unknown)
        ] * hansa_testing.FULL
        for start in (url, self.one.url):
            self.assertEqual(mirror_testing.get(start, self.blob_path(unknown)).status, 404)
        for path in paths:
            statuses = mirror_testing.together(
                lambda start: mirror_testing.get(start, path).status, [url, self.one.url] * 2
            )  # noqa: B023
            self.assertEqual(statuses, [404] * 4, path)
        for start in (url, self.one.url):
            self.assertEqual(
                json.loads(mirror_testing.content(start, f'/v2/{self.repository}/tags/list'))['tags'], ['here', 'there']
            )
            mirror_testing.content(start, f'/v2/{self.repository}/referrers/{here}')
        self.assertLess(len(self.proxy.requests), 60)


class Background:
    def test_periodic_sync_copies_the_selected_tags_and_platforms(self):
        source, local = f'{self.repository}/app', f'copies/{self.repository}/app'
        digest, images = mirror_testing.push_index(self.origin, source, '1.0.0')
        for tag in ('latest', '1.1.0-rc1'):
            self.origin.push_image(source, tag)
        content = {
            'prefix': f'{self.repository}/**',
            'destination': '/copies',
            'tags': {'semver': True, 'excludeRegex': '-rc'},
        }
        self.mirror.configure(
            self.entry(onDemand=False, pollInterval='1s', platforms=['linux/amd64'], content=[content])
        )
        self.mirror.wait(lambda: self.two.tag(local, '1.0.0')[0] == digest, 'the first tag is copied')
        later, _ = self.origin.push_image(source, '2.0.0')
        self.mirror.wait(lambda: self.two.tag(local, '2.0.0')[0] == later, 'a new tag is copied')
        self.mirror.wait(lambda: self.metric('hansa_sync_last_round_timestamp_seconds') > 0, 'a round has ended')
        self.assertGreaterEqual(self.metric('hansa_sync_tags_total', result='copied'), 1)
        with self.proxy.failing(store_proxy.disconnect):
            self.assertEqual(mirror_testing.pull(self.three.url, local, '1.0.0'), digest)
            self.assertEqual(
                json.loads(mirror_testing.content(self.one.url, f'/v2/{local}/tags/list'))['tags'], ['1.0.0', '2.0.0']
            )
            self.one.expect(404, 'GET', f'/v2/{local}/manifests/{images["arm64"][0]}')
        self.assertEqual([self.downloads(blob) for blob in images['amd64'][1] + images['arm64'][1]], [1, 1, 1, 0, 0, 0])

    def test_sync_run_copies_an_image_and_sync_status_names_the_upstream(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry())
        file = self.mirror.config_files[0]
        hansa_testing.run(hansa_testing.BINARY, 'sync', 'run', f'{self.repository}:v1', file)
        self.assertIn(
            mirror_testing.host_of(self.proxy.url),
            hansa_testing.run(hansa_testing.BINARY, 'sync', 'status', file).stdout,
        )
        with self.proxy.failing(store_proxy.disconnect):
            self.assertEqual(mirror_testing.pull(self.two.url, self.repository, 'v1'), digest)

    def test_the_size_limit_evicts_mirrored_images_but_not_pushed_ones(self):
        tags = ['a', 'b', 'c']
        images = [self.origin.push_image(self.repository, tag, layers=1, layer_size=100_000)[0] for tag in tags]
        self.mirror.configure(self.entry())
        hosted = f'{self.repository}/hosted'
        pushed, _ = self.one.push_image(hosted, 'pushed', layers=1, layer_size=300_000)
        for tag in tags:
            mirror_testing.pull(self.one.url, self.repository, tag)
            self.wait_complete(tag)
        self.mirror.configure(self.entry(maxSize='250KB'))
        self.mirror.wait(lambda: self.metric('hansa_mirror_evicted_manifests_total') > 0, 'an image is evicted')
        with self.proxy.failing(store_proxy.disconnect):
            self.assertEqual(
                [mirror_testing.get(self.two.url, self.manifest_path(tag)).status for tag in tags], [503, 200, 200]
            )
            self.assertEqual(mirror_testing.pull(self.two.url, hosted, 'pushed'), pushed)
        self.mirror.wait(
            lambda: mirror_testing.get(self.two.url, self.manifest_path('a')).status == 200,
            'the upstream is used again',
        )
        self.assertEqual(mirror_testing.pull(self.two.url, self.repository, 'a'), images[0])


class Reload:
    def test_sync_is_switched_off_and_on(self):
        cached, _ = self.origin.push_image(self.repository, 'cached')
        other, _ = self.origin.push_image(self.repository, 'other')
        self.mirror.configure(self.entry())
        mirror_testing.pull(self.one.url, self.repository, 'cached')
        self.wait_complete('cached')
        self.mirror.configure(self.entry(), enable=False)
        self.assertEqual(self.two.tag(self.repository, 'other')[0], None)
        self.assertEqual(mirror_testing.pull(self.two.url, self.repository, 'cached'), cached)
        self.mirror.configure(self.entry())
        self.assertEqual(mirror_testing.pull(self.two.url, self.repository, 'other'), other)

    def test_unusable_settings_keep_the_previous_ones(self):
        digest, _ = self.origin.push_image(self.repository, 'v1')
        self.mirror.configure(self.entry())
        (self.directory / 'without-key.cert').touch()
        broken = mirror_testing.sync_config(self.entry(urls=['https://localhost:1'], certDir=str(self.directory)))
        self.mirror.rewrite(broken, message='failed to reload the sync settings')
        self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1'), digest)

    def test_changed_credentials_are_used_without_a_signal(self):
        secured = self.server('secured', users={upstreams.USER: upstreams.PASSWORD})
        digest = secured.push_image(self.repository, 'v1', user=upstreams.USER)
        file = self.directory / 'credentials.json'
        self.mirror.configure(
            self.entry(urls=[f'http://{secured.name}']),
            credentialsFile=upstreams.write_credentials(file, secured.name, password='expired-password'),
        )
        self.one.expect(503, 'GET', self.manifest_path('v1'))
        upstreams.write_credentials(file, secured.name)
        self.mirror.wait(
            lambda: mirror_testing.get(self.one.url, self.manifest_path('v1')).status == 200, 'the password is used'
        )
        self.assertEqual(mirror_testing.pull(self.one.url, self.repository, 'v1'), digest)
        for log in self.mirror.log_files:
            self.assertNotRegex(log.read_text(), 'expired-password|a secret')


class Cluster:
    def test_different_settings_are_drift(self):
        def drift():
            return [
                entry['rule']
                for entry in json.loads(mirror_testing.content(self.three.url, '/v2/_hansa/cluster'))['drift']
            ]

        self.mirror.configure(self.entry())
        self.mirror.wait(lambda: drift() == [], 'the members agree')
        self.mirror.rewrite(mirror_testing.sync_config(self.entry(onlySigned=True)), only=[0])
        self.mirror.wait(lambda: drift() == ['extensions.sync'], 'the status reports the difference')
        self.mirror.rewrite(mirror_testing.sync_config(self.entry(reqPerSec=100)), only=[0])
        self.mirror.wait(lambda: drift() == [], 'a rate limit may differ')

    def test_an_owner_that_lacks_one_upstream_remains_the_owner_of_other_blobs(self):
        """Members have different upstreams during a reload."""
        self.origin.push_image(self.repository, 'v1', layers=12)
        _, blobs = self.origin.push_image(self.repository, 'v2', layers=12)
        self.mirror.configure(self.entry())
        self.mirror.rewrite(mirror_testing.sync_config(self.entry(urls=[self.new_proxy().url])), only=[0])
        mirror_testing.pull(self.one.url, self.repository, 'v1')
        self.mirror.configure(self.entry())
        mirror_testing.together(lambda node: mirror_testing.pull(node.url, self.repository, 'v2'), self.nodes)
        self.assertEqual([self.downloads(blob) for blob in blobs], [1] * len(blobs))

    def test_wrong_bytes_of_an_upstream_do_not_make_members_avoid_each_other(self):
        _, (_, *damaged) = self.origin.push_image(self.repository, 'v1', layers=12, layer_size=1000)
        _, blobs = self.origin.push_image(self.repository, 'v2', layers=12)
        self.mirror.configure(self.entry())
        flip = mirror_testing.change_body(lambda body: bytes([body[0] ^ 1]) + body[1:])
        with self.proxy.failing(store_proxy.only(lambda request: '/blobs/' in request.path, flip)):
            self.one.tag(self.repository, 'v1')
            for layer in damaged:
                answers = mirror_testing.together(
                    lambda node, one=layer: try_to_get(node.url, self.blob_path(one)), self.nodes
                )
                self.assertEqual(answers, [None] * 3)
        mirror_testing.together(lambda node: mirror_testing.pull(node.url, self.repository, 'v1'), self.nodes)
        mirror_testing.together(lambda node: mirror_testing.pull(node.url, self.repository, 'v2'), self.nodes)
        self.assertEqual([self.downloads(blob) for blob in blobs[1:]], [1] * 12)


class KilledNode:
    """Needs its own cluster. The others avoid a failed tracker for up to 30 s, and may then each download a blob."""

    def restart_later(self, node):
        self.addCleanup(self.mirror.cluster.tool.wait_ready)
        self.addCleanup(self.mirror.cluster.start, node.number)

    def test_clients_finish_after_one_retry_if_the_fetching_node_is_killed(self):
        digest, (_, layer) = self.origin.push_image(self.repository, 'v1', layers=1, layer_size=LAYER_SIZE)
        self.mirror.configure(self.entry())
        pause = mirror_testing.HalfWay(cut=True)
        self.addCleanup(pause.release.set)
        with self.proxy.failing(store_proxy.only(mirror_testing.is_download(layer), pause)):
            self.one.tag(self.repository, 'v1')
            connections = [
                http.client.HTTPConnection(node.host, node.port, timeout=mirror_testing.SECONDS) for node in self.nodes
            ]
            for connection in connections:
                self.addCleanup(connection.close)
                connection.request('GET', self.blob_path(layer))
            responses = [connection.getresponse() for connection in connections]
            self.assertTrue(pause.reached.wait(mirror_testing.SECONDS))
            victim = self.mirror.node_at(pause.port)
            self.mirror.cluster.kill(victim.number)
            self.restart_later(victim)
            survivors = [url for url in self.mirror.urls if url != victim.url]

            def finish(number):
                with contextlib.suppress(*cluster_testing.NO_ANSWER):
                    self.assertEqual(hansa_testing.sha256(responses[number].read()), layer)
                    return digest
                return mirror_testing.pull(survivors[number % 2], self.repository, 'v1')

            self.assertEqual(mirror_testing.together(finish, range(3)), [digest] * 3)
        self.assertIn(self.downloads(layer), (2, 3))

    def test_periodic_sync_survives_the_loss_of_the_copying_node(self):
        digest, (_, layer) = self.origin.push_image(self.repository, 'v1', layers=1, layer_size=LAYER_SIZE)
        pause, ports = threading.Event(), []
        self.addCleanup(pause.set)

        def hold_first(handler, request):
            ports.append(handler.client_address[1])
            if len(ports) == 1:
                pause.wait(mirror_testing.SECONDS)
            handler.relay(request)

        with self.proxy.failing(store_proxy.only(lambda request: request.path == self.manifest_path('v1'), hold_first)):
            self.mirror.configure(self.entry(onDemand=False, pollInterval='24h', content=[{'prefix': self.repository}]))
            self.mirror.wait(lambda: ports, 'the copy begins')
            victim = self.mirror.node_at(ports[0])
            self.mirror.cluster.kill(victim.number)
            self.restart_later(victim)
            survivor = next(node for node in self.nodes if node.url != victim.url)
            self.mirror.wait(
                lambda: mirror_testing.get(survivor.url, self.manifest_path('v1')).status == 200, 'another node copies'
            )
        self.assertEqual(mirror_testing.pull(survivor.url, self.repository, 'v1'), digest)
        self.assertIn(self.downloads(layer), (1, 2))


class OneNode(OnDemand, BadInput, Background, Reload, mirror_testing.SharedMirror):
    kind, config = 'single', OPEN


@pytest.mark.slow
class DiskCluster(OnDemand, BadInput, Background, Reload, Cluster, mirror_testing.SharedMirror):
    kind, config = 'disks', OPEN


@pytest.mark.nightly
class ClusterWithShares(OnDemand, Background, mirror_testing.SharedMirror):
    kind, config = 'shares', OPEN


@pytest.mark.slow
class Bucket(OnDemand, BadInput, Background, Reload, Cluster, mirror_testing.SharedMirror):
    kind, config = 'bucket', OPEN


@pytest.mark.slow
class KilledOnDisks(KilledNode, mirror_testing.SharedMirror):
    kind, config = 'disks', OPEN


@pytest.mark.slow
class KilledOnBucket(KilledNode, mirror_testing.SharedMirror):
    kind, config = 'bucket', OPEN
