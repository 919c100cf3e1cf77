"""Tests what a cache node needs to run on every worker (docs/how-to/distribute-large-models.md)."""

import contextlib
import http.client
import json
import os
import shutil
import socket
import time
import tomllib

import pytest

import cache_testing
import cluster
import hansa_testing
import isolation
import mirror_testing
import real_clients
import small_disks
from cache_testing import MIB, SECONDS

NAME = 'registry.example'


class Case(hansa_testing.TestCase):
    def start_store(self, config=None):
        self.store = self.server(config=hansa_testing.opened(cache_testing.METRICS | (config or {})))
        self.credential = cache_testing.create(
            self.store.config_file, 'here', '--url', f'http://127.0.0.1:{self.store.port}'
        )

    def start_node(self, name='cache', config=None, **options):
        return self.enterContext(cache_testing.CacheNode(self.directory / name, self.credential, config, **options))

    def push(self, size):
        return f'/v2/app/blobs/{self.store.push_blob("app", os.urandom(size))}'

    def pull(self, node, path, **request):
        response = node.request('GET', path, **request)
        self.assertEqual(response.status, 200, response.body[:300])
        self.assertIn(hansa_testing.sha256(response.body), path)
        return response


class FreeSpace(Case):
    def test_the_cache_leaves_its_share_free_and_gives_way_to_other_files(self):
        self.start_store()
        for number, (setting, free) in enumerate([('40%', 40 * MIB), ('50MiB', 50 * MIB)]):
            disk = small_disks.tmpfs(self, self.directory / f'disk{number}', 100)
            config = {'cache': {'minFreeSpace': setting}}
            with cache_testing.CacheNode(self.directory / 'cache', self.credential, config, root=disk / 'a') as node:
                for _ in range(10):
                    self.pull(node, self.push(8 * MIB))
                self.assertGreaterEqual(shutil.disk_usage(disk).free, free)
                self.assertGreater(node.metric('bytes'), 30 * MIB)
                (disk / 'log').write_bytes(bytes(20 * MIB))
                hansa_testing.wait_for(lambda: shutil.disk_usage(disk).free >= free, 20, 'the cache shrinks')  # noqa: B023
                self.assertGreater(node.metric('bytes'), 0)

    def test_a_malformed_share_is_refused(self):
        file = self.directory / 'cache.json'
        for text in ('100%', '-1%', '2.5%', '%', 'much'):
            file.write_text(json.dumps({'role': 'cache', 'cache': {'minFreeSpace': text}}))
            refusal = hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False)
            self.assertRegex(refusal.stdout + refusal.stderr, 'cache.minFreeSpace.*share of the disk')


class PeerAuthority(Case):
    def test_the_nodes_have_another_authority_than_the_registry(self):
        of_store, of_site = (hansa_testing.Certificates(self.directory / name) for name in ('one', 'two'))
        self.store = self.server(tls=of_store)
        self.credential = cache_testing.create(self.store.config_file, 'here', '--url', f'https://{self.store.name}')
        config = {'cache': {'cacert': str(of_store.ca), 'peerCacert': str(of_site.ca), 'peerName': 'localhost'}}
        nodes, path = [self.start_node(name, config, tls=of_site) for name in 'ab'], self.push(MIB)
        cache_testing.await_site(nodes)
        for node in nodes:
            self.pull(node, path)
        self.assertEqual(sum(node.metric('fetched_bytes_total{source="peer"}') for node in nodes), MIB)


class OwnName(Case):
    """The upstream stands for quay.io alone, so a request for any other registry is not passed to it."""

    def start_mirror(self, **config):
        self.upstream = self.server('upstream')
        entry = {'urls': [f'http://{self.upstream.name}'], 'onDemand': True, 'namespaces': ['quay.io']}
        entry['content'] = [{'prefix': '**'}]
        extensions = cache_testing.METRICS['extensions'] | mirror_testing.sync_config(entry)['extensions']
        self.start_store({'extensions': extensions} | config)
        self.node = self.start_node()

    def check(self, mirrored, refused):
        for server in (self.store, self.node):
            for name in (*mirrored, *refused):
                with self.subTest(server=server.directory.name, name=name):
                    path = f'/v2/app/blobs/{self.upstream.push_blob("app", os.urandom(MIB))}?ns={name}'
                    if name in refused:
                        self.assertEqual(server.request('GET', path).status, 404)
                    else:
                        self.assertNotIn('Hansa-Blob-Registry', self.pull(server, path).headers)
        self.assertEqual(self.node.metric('reads_total{result="bypass"}'), 0, 'a grant has not worked')

    def test_ns_is_ignored_if_it_is_a_listed_host(self):
        self.start_mirror(http={'externalUrl': [f'https://{NAME}', 'http://old.example:5000/prefix']})
        self.check([NAME, 'Registry.Example:443', 'old.example:5000', 'quay.io'], ['old.example', 'other.example'])

    def test_without_a_list_ns_is_ignored_if_it_is_the_host_that_was_reached(self):
        self.start_mirror()
        self.check([f'127.0.0.1:{self.store.port}', 'quay.io'], [NAME])


class LocalClients(Case):
    RATE = 1_000_000  # Bytes per second.
    SLOW = {'http': {'address': '0.0.0.0', 'limits': {'bandwidth': '1MB/s'}}}

    def seconds_to_pull(self, server, path, **request):
        began = time.monotonic()
        self.pull(server, path, **request)
        return time.monotonic() - began

    def test_a_cache_node_paces_a_local_client_only_with_a_sign_of_a_proxy(self):
        self.start_store()
        node = self.start_node(config=self.SLOW)
        # Each of the first two pulls would take a minute if it were paced.
        path = self.push(60 * self.RATE)
        self.assertLess(self.seconds_to_pull(node, path), 30)
        self.assertLess(self.seconds_to_pull(node, path), 30)
        seconds = self.seconds_to_pull(node, self.push(2 * self.RATE), headers={'Via': '1.1 proxy'})
        self.assertTrue(1.5 < seconds < 30, seconds)

    def test_a_client_is_local_if_it_has_the_address_at_which_it_reaches_the_node(self):
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            if probe.connect_ex(('192.0.2.1', 1)) != 0:
                self.skipTest('this machine has no default route')
            address = probe.getsockname()[0]
        self.start_store()
        node = self.start_node(config=self.SLOW)
        node.connect = lambda **_: http.client.HTTPConnection(address, node.port)
        self.assertLess(self.seconds_to_pull(node, self.push(60 * self.RATE)), 30)
        node.connect = lambda **_: http.client.HTTPConnection('127.0.0.1', node.port, source_address=(address, 0))
        self.assertGreater(self.seconds_to_pull(node, self.push(2 * self.RATE)), 1.5)

    def test_a_store_node_paces_a_local_client(self):
        self.start_store(self.SLOW)
        self.assertGreater(self.seconds_to_pull(self.store, self.push(2 * self.RATE)), 1.5)


class Status(Case):
    def text(self):
        return hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', self.store.config_file).stdout

    def test_the_status_shows_what_a_site_took_from_the_registry_and_from_its_nodes(self):
        self.start_store()
        nodes, path = [self.start_node(name) for name in 'abc'], self.push(2 * MIB)
        cache_testing.await_site(nodes)
        for node in nodes:
            self.pull(node, path)

        def totals():
            listed = cache_testing.status(self.store.config_file)['cache_nodes']
            return [sum(node[name] for node in listed) for name in ('store_bytes', 'peer_bytes', 'unstored_size')]

        hansa_testing.wait_for(lambda: totals() == [2 * MIB, 4 * MIB, 0], SECONDS, 'the nodes have reported')
        self.assertRegex(self.text(), r'FROM THE REGISTRY +FROM ITS OWN NODES\nhere +3 +2(\.0)? MiB +4(\.0)? MiB')
        self.assertNotIn('too small', self.text())
        self.assertEqual(nodes[0].metric('unstored_blob_bytes'), 0)

    def test_the_status_names_a_node_that_reports_a_small_cache(self):
        self.start_store()
        report = cache_testing.field(url='http://10.0.0.7:5000', version='1', unstored_size=30 << 30)
        headers = {'Hansa-Cache': self.credential['join'].split('#')[1], 'Hansa-Report': report}
        self.assertEqual(self.store.request('GET', '/v2/_hansa/cache/heartbeat', headers=headers).status, 200)
        self.assertRegex(self.text(), r'10.0.0.7:5000 is too small.* 30(\.0)? GiB.\nRaise storage.cacheSize')

    @pytest.mark.slow
    def test_the_status_lists_a_node_that_fell_silent_and_the_peers_that_a_node_avoids(self):
        self.start_store()

        def report(url, **fields):
            headers = {
                'Hansa-Cache': self.credential['join'].split('#')[1],
                'Hansa-Report': cache_testing.field(url=url, version='1', **fields),
            }
            self.assertEqual(self.store.request('GET', '/v2/_hansa/cache/heartbeat', headers=headers).status, 200)

        def is_missing():
            # Nodes of 0.1.0 also send `disconnected`.
            report('http://127.0.0.7:5000', avoided={silent: ['failed_tracker']}, disconnected=[silent])
            return 'missingCacheNodes' in cache_testing.status(self.store.config_file)

        silent = 'http://127.0.0.8:5000'
        report(silent)
        self.assertTrue(cluster.wait_until(is_missing, SECONDS, 0.5))
        text = self.text()
        self.assertTrue(text.startswith('healthy'), text)
        self.assertRegex(text, rf'MISSING CACHE NODE +SITE +LAST REPORT\n{silent} +here +\d+ s ago')
        self.assertIn(f'avoided: {silent}, by http://127.0.0.7:5000, for chains: it has failed to answer', text)


class Problems(Case):
    def start_in(self, site, name, config=None, **options):
        credential = cache_testing.create(self.store.config_file, site, '--url', f'http://127.0.0.1:{self.store.port}')
        return self.enterContext(cache_testing.CacheNode(self.directory / name, credential, config, **options))

    def await_problems(self, expected, min_nodes=0):
        """Waits until the sites have exactly these problems on `min_nodes` or more. Returns the status's sentences."""
        status = {}

        def are_reported():
            status.update(cache_testing.status(self.store.config_file))
            affected = [node for node in status['cache_nodes'] if node.get('problems')]
            found = {(node['site'], name) for node in affected for name in node['problems']}
            return found == expected and len(affected) >= min_nodes

        self.assertTrue(cluster.wait_until(are_reported, 2 * SECONDS, 1), status)
        self.assertEqual(status['health'], 'degraded' if expected else 'healthy')
        return '\n'.join(status['degraded'])

    def has_metric(self, node, problem):
        return cache_testing.sample(node.request('GET', '/metrics'), f'hansa_problem{{problem="{problem}"}}') == 1

    @pytest.mark.slow
    def test_nodes_whose_tls_settings_differ_degrade_the_status_without_any_pull(self):
        self.start_store()
        own, foreign = (hansa_testing.Certificates(self.directory / name) for name in ('own', 'foreign'))
        trust = {'cache': {'peerCacert': str(own.ca), 'peerName': 'localhost'}}
        sites = {
            'mixed': [{}, {'config': trust, 'tls': own}],
            'untrusted': [{'config': trust, 'tls': own}, {'config': trust, 'tls': foreign}],
            'working': [{'config': trust, 'tls': own}] * 2,
        }
        nodes = {
            site: [self.start_in(site, f'{site}{number}', **options) for number, options in enumerate(pair)]
            for site, pair in sites.items()
        }

        # Each node probes and reports at its own times.
        text = self.await_problems({(site, 'cache_peer_unreachable') for site in ('mixed', 'untrusted')}, min_nodes=3)
        self.assertRegex(text, r'site mixed .*only one of them uses TLS.*\(2 nodes of the site have the problem')
        self.assertRegex(text, r'site untrusted .*certificate.*, so the site')
        self.assertTrue(self.has_metric(nodes['untrusted'][0], 'cache_peer_unreachable'))

        for site in ('mixed', 'untrusted'):
            nodes[site][1].stop()
        self.await_problems(set())

    @pytest.mark.slow
    @isolation.isolated
    def test_a_disk_that_fails_is_full_or_hangs_is_reported_until_it_recovers(self, stack):
        self.start_store()
        full, hung = (
            isolation.Disk(self, stack, self.directory / name / 'root', 32 * MIB) for name in ('full', 'hung')
        )
        nodes = {name: self.start_in(name, name) for name in ('broken', 'full', 'hung')}
        neighbour = self.start_in('hung', 'neighbour')
        for node in nodes.values():
            stack.callback(node.stop)
        cache_testing.await_site([nodes['hung'], neighbour])
        with contextlib.ExitStack() as faults:
            blobs = nodes['broken'].root / '_cache-node/blobs'
            blobs.rename(blobs.with_name('moved'))
            blobs.touch()
            faults.callback(blobs.unlink)
            faults.enter_context(full.full())
            isolation.run('fsfreeze', '--freeze', hung.path)
            faults.callback(isolation.run, 'fsfreeze', '--unfreeze', hung.path)

            text = self.await_problems({(name, 'cache_disk_failing') for name in nodes})
            self.assertRegex(text, 'site broken cannot write to its cache.*permissions')
            self.assertRegex(text, 'site full cannot write to its cache.*free space')
            self.assertRegex(text, 'site hung has a disk that does not respond')
            self.assertTrue(all(self.has_metric(node, 'cache_disk_failing') for node in nodes.values()))
            for path in [self.push(200_000) for _ in range(8)]:
                self.pull(nodes['hung'], path)
                self.pull(neighbour, path)
        self.await_problems(set())

    def test_a_certificate_shows_its_expiry_and_a_failed_renewal_is_reported(self):
        self.start_store()
        tls = hansa_testing.Certificates(self.directory / 'tls')
        node, good = self.start_node(tls=tls), tls.cert.read_bytes()
        expiry = 'hansa_certificate_expiry_timestamp_seconds{certificate="http"}'
        self.assertAlmostEqual(
            cache_testing.sample(node.request('GET', '/metrics'), expiry), time.time(), delta=3 * 86400
        )
        tls.cert.write_text('not a certificate')
        self.await_problems({('here', 'configuration_not_applied')})
        tls.cert.write_bytes(good)
        self.await_problems(set())

    def test_an_expired_certificate_is_reported_for_a_cache_node_and_for_a_store_node(self):
        tls = hansa_testing.Certificates(self.directory / 'tls')
        self.store = self.server(tls=tls)
        self.credential = cache_testing.create(self.store.config_file, 'here', '--url', f'https://{self.store.name}')
        own = hansa_testing.Certificates(self.directory / 'tls', 'cache')
        self.start_node(config={'cache': {'cacert': str(tls.ca)}}, tls=own)

        def renew(certificates, days):
            certificates.issue(tls.ca.parent, certificates.cert.stem, tls.ca.with_name('ca.key'), days)

        renew(own, 0)
        self.assertIn('http.tls.cert', self.await_problems({('here', 'certificate_expired')}))
        renew(own, 1)
        self.await_problems(set())
        renew(tls, 0)
        hansa_testing.wait_for(
            lambda: 'has an expired certificate' in str(cache_testing.status(self.store.config_file)['degraded']),
            SECONDS,
            'the status names the store node',
        )


class ClientConfig(Case):
    def client_config(self, *words, check=True):
        return hansa_testing.run(hansa_testing.BINARY, 'client-config', *words, check=check)

    def test_containerd_takes_only_content_from_the_cache_node_and_pulls_without_it(self):
        if not shutil.which('containerd'):
            hansa_testing.missing_tool('containerd is not installed')
        self.start_store()
        tls = hansa_testing.Certificates(self.directory / 'tls')
        node, hosts = self.start_node(tls=tls), self.directory / 'hosts' / NAME
        server, local = f'http://127.0.0.1:{self.store.port}', f'https://{node.name}'
        text = self.client_config('containerd', '--name', NAME, '--server', server, '--cache-node', local).stdout
        self.assertEqual(list(tomllib.loads(text)['host']), [local, server])
        hosts.mkdir(parents=True)
        (hosts / 'hosts.toml').write_text(text)
        shutil.copy(tls.ca, hosts / 'cache-node-ca.pem')
        for seed in (1, 2, 3):
            self.store.push_image('app', f'v{seed}', seed=seed, layers=1, layer_size=MIB)

        with real_clients.containerd(self.directory) as address:
            fetch = ['ctr', '--address', address, 'content', 'fetch', '--hosts-dir', hosts.parent]
            hansa_testing.run(*fetch, f'{NAME}/app:v1')
            self.assertGreater(node.metric('fetched_bytes_total{source="store"}'), MIB)
            node.stop()
            hansa_testing.run(*fetch, f'{NAME}/app:v2')
            other = hansa_testing.Certificates(self.directory / 'other')
            impostor = self.start_node('impostor', tls=other, port=node.port)
            hansa_testing.run(*fetch, f'{NAME}/app:v3')
        impostor.stop()
        self.assertNotIn('/v2/', impostor.log())
        self.assertIn('/v2/app/blobs/', node.log())
        self.assertNotIn('/manifests/v1', node.log())

    def test_bad_options_are_explained(self):
        server = ['--server', f'https://{NAME}']
        for words, message in [
            (['podman', *server, '--cache-node', 'https://localhost:5050'], 'only to the format containerd'),
            (['containerd', *server, '--cache-node', 'localhost:5050'], '--cache-node must be http(s)://host'),
            (['containerd', *server, '--cache-node', 'http://a"]'], '--cache-node must be http(s)://host'),
            (['containerd', '--server', f'https://{NAME}/v2'], '--server must be http(s)://host'),
        ]:
            self.assertIn(message, self.client_config(*words, check=False).stderr)
