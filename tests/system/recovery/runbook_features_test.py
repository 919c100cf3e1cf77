"""Follows the entries of docs/how-to/runbook.md on extensions, standbys and cache nodes, after a crash."""

import datetime
import json
import os
import signal
import urllib.parse

import pytest

import backup_testing
import cache_testing
import cluster_testing
import event_sinks
import hansa_testing
import isolation
import mirror_testing
import namespace_testing
import push_mirror_testing
import recovery_testing
import scan_testing
import site_testing
import verdicts
from recovery_testing import REPOSITORY, SECONDS
from runbook_testing import AS_ROOT, METRICS, RUNBOOK, Alerts, crash_under_load, restart

pytestmark = pytest.mark.nightly


class Extensions(cluster_testing.SharedCluster):
    kind = recovery_testing.Cluster

    def setUp(self):
        super().setUp()
        self.node, self.ledger = self.cluster.nodes[0], self.cluster.ledger
        self.alerts = Alerts(self, self.cluster.urls)

    def tearDown(self):
        self.cluster.go_on()

    def crash_and_start(self, config):
        self.cluster.crash_under_load()
        for node in self.cluster.nodes:
            node.extra = config
        self.cluster.write_configs()
        self.cluster.start_all()

    def hansa(self, command):
        done = backup_testing.hansa(*RUNBOOK.words(command, self.node.config), check=False)
        return done.stdout + done.stderr

    def await_output(self, command, text):
        def says():
            output = self.hansa(command)
            verdicts.require_ready(text in output, output)
            return True

        self.cluster.wait(says, SECONDS, f'{command} says: {text}', 0.5)

    def test_delayed_events_arrive_and_refused_ones_are_reported(self):
        receiver = self.enterContext(event_sinks.HttpReceiver())
        config = event_sinks.config(receiver.sink())
        self.crash_and_start(config)
        earlier = set(self.ledger.tags)
        self.crash_and_start(config)
        with self.alerts.resolved('HansaEventsDelayed'):
            self.cluster.wait(
                lambda: any(
                    cluster_testing.Node(node.url).metrics()['hansa_events_leader']
                    and 'failed to deliver an event' in node.log_tail(500)
                    for node in self.cluster.nodes
                ),
                SECONDS,
                'the leader logs the error',
                0.5,
            )
            receiver.start()
        hansa_testing.wait_for(
            lambda: set(self.ledger.tags) - earlier <= {tag for _, tag in receiver.changes(REPOSITORY)},
            SECONDS,
            'all events',
        )
        receiver.answer = lambda event: 400
        cluster_testing.Node(self.node.url).push_image(REPOSITORY, 'refused')
        with self.alerts.resolved('HansaEventsDropped'):
            receiver.answer = lambda event: 204

    def test_push_mirror_catches_up_with_a_target_that_crashed_too(self):
        target = self.server('target')
        config = push_mirror_testing.config(push_mirror_testing.rule(push_mirror_testing.url_of(target)))
        self.crash_and_start(config)
        with self.ledger.load(self.cluster.urls):
            target.stop(signal.SIGKILL)
        self.crash_and_start(config)
        with self.alerts.resolved('HansaPushMirrorBehind'):
            self.await_output('hansa push-mirrors status', 'the target is unreachable')
            target.start()
        self.assertEqual(push_mirror_testing.settle(self.node.config), {})
        for tag, image in self.ledger.tags.items():
            if image:
                self.assertEqual(push_mirror_testing.value(target, REPOSITORY, tag), image[0])

    def test_upstream_accepts_a_corrected_login(self):
        upstream = self.server('upstream', users={'ann': 'secret'})
        url, file = push_mirror_testing.url_of(upstream), self.directory / 'credentials.json'
        stored = upstream.push_image('base', 'v1', user='ann')
        config = mirror_testing.sync_config(
            {'urls': [url], 'pollInterval': '2s', 'content': [{'prefix': 'base'}]},
            credentialsFile=push_mirror_testing.write_credentials(file, url, 'ann', 'secret'),
        )
        self.crash_and_start(config)
        self.cluster.wait(
            lambda: push_mirror_testing.value(cluster_testing.Node(self.node.url), 'base', 'v1'),
            SECONDS,
            'the first copy',
            0.5,
        )
        push_mirror_testing.write_credentials(file, url, 'ann', 'expired')
        self.crash_and_start(config)
        later, client = upstream.push_image('base', 'v2', seed=2, user='ann'), cluster_testing.Node(self.node.url)
        with self.alerts.resolved('HansaUpstreamFailing'):
            self.await_output('hansa sync status', 'has refused the configured login')
            self.assertEqual(push_mirror_testing.value(client, 'base', 'v1'), stored)
            push_mirror_testing.write_credentials(file, url, 'ann', 'secret')
            self.hansa('hansa sync run')
        self.cluster.wait(
            lambda: push_mirror_testing.value(client, 'base', 'v2') == later, SECONDS, 'the next copy', 0.5
        )

    def test_scanner_is_installed_updated_and_retried(self):
        config = scan_testing.config(path=str(self.directory / 'bin/trivy'))
        hansa_testing.merge(config, {'extensions': {'search': {'cve': {'maxAttempts': 1}}}})
        self.crash_and_start(config)
        with self.alerts.resolved('HansaScannerMissing'):
            trivy = scan_testing.Wrapper(self.directory / 'bin')
            trivy.behave(trivy.CLEAN)
            self.cluster.terminate(self.node.number)
            self.cluster.start(self.node.number)
        client = cluster_testing.Node(self.node.url, SECONDS)
        scan_testing.push_databases(client, updated='2020-01-01T00:00:00Z')
        with self.alerts.resolved('HansaVulnerabilityDatabaseOld'):
            scan_testing.push_database(client, b'no archive')
            self.hansa('hansa scan update')
            self.await_output('hansa scan status', 'failed')
            scan_testing.push_databases(client, updated=f'{datetime.datetime.now(datetime.UTC):%FT%TZ}')
            RUNBOOK.run('hansa scan update', self.node.config)
        trivy.behave('echo out of memory >&2; exit 1')
        digest = scan_testing.push_image(client, 'scanned', 'v1')
        self.crash_and_start(config)
        with self.alerts.resolved('HansaScansFailing'):
            self.await_output('hansa scan status', 'out of memory')
            scan_testing.wait_state(cluster_testing.Node(self.node.url), 'scanned', digest, 'failed')
            trivy.behave(trivy.CLEAN)
            RUNBOOK.run('hansa scan retry', self.node.config)
        scan_testing.wait_scanned(cluster_testing.Node(self.node.url), 'scanned', digest)

    def test_search_index_is_rebuilt_once_its_file_can_be_written(self):
        self.crash_and_start({'extensions': {'search': {'enable': True}}})
        self.cluster.crash_under_load([self.node])
        recovery_testing.move_away(self.node, 'search.db*')
        (self.node.data / 'search.db/obstacle').mkdir(parents=True)
        self.cluster.start(self.node.number)
        with self.alerts.resolved('HansaSearchIndexNotReady'):
            self.cluster.wait(
                lambda: 'failed to update the search index' in self.node.log_tail(5000), SECONDS, 'the log', 0.5
            )
            self.ledger.push(self.node.url)
            recovery_testing.move_away(self.node, 'search.db')
        query = urllib.parse.quote(f'{{ImageList(repo: "{REPOSITORY}") {{Results {{Tag}}}}}}')
        found = json.loads(mirror_testing.content(self.node.url, f'/v2/_zot/ext/search?query={query}'))['data'][
            'ImageList'
        ]['Results']
        self.assertLessEqual({tag for tag, image in self.ledger.tags.items() if image}, {one['Tag'] for one in found})


class Standby(site_testing.Sites, hansa_testing.TestCase):
    def test_status_names_a_crashed_standby_which_then_catches_up(self):
        east, west = self.paired(config=METRICS)
        alerts, ledger = (
            Alerts(self, [east.direct, west.direct], **AS_ROOT),
            recovery_testing.Ledger(namespace_testing.Client),
        )
        with ledger.load([east.direct]):
            west.server.stop(signal.SIGKILL)
        crash_under_load(east.server, ledger)
        east.server.start()
        with alerts.resolved('HansaStandbyUnhealthy'):
            self.assertIn('west', east.hansa(*RUNBOOK.words('hansa sites status'), code=1))
            west.server.start()
        site_testing.settle(west)
        ledger.check(west.direct)


class ReadOnly(site_testing.Sites, hansa_testing.TestCase):
    def test_a_forgotten_switch_survives_a_crash_until_it_is_turned_off(self):
        site = self.paired(['east'], METRICS)[0]
        site.hansa('read-only', 'on', '--reason', 'maintenance')
        site.server.stop(signal.SIGKILL)
        site.server.start()
        with Alerts(self, [site.direct], **AS_ROOT).resolved('HansaReadOnly'):
            self.assertIn('maintenance', site.hansa(*RUNBOOK.words('hansa read-only status')))
            site.hansa(*RUNBOOK.words('hansa read-only off'))
        site.push('1')


class CacheNodes(hansa_testing.TestCase):
    def crash_site(self, stack, *configs):
        """Starts a registry and a cache node for each of `configs`, and kills and starts all of them."""
        self.store, self.ledger = (
            stack.enter_context(hansa_testing.Server(self.directory / 'store')),
            recovery_testing.Ledger(),
        )
        self.url, self.credential = (
            push_mirror_testing.url_of(self.store),
            cache_testing.create(self.store.config_file, 'edge'),
        )
        nodes = [
            stack.enter_context(cache_testing.CacheNode(self.directory / f'cache{number}', self.credential, config))
            for number, config in enumerate(configs)
        ]
        self.ledger.push(self.url)
        with self.ledger.load([self.url]):
            cluster_testing.Node(nodes[0].url).blob(REPOSITORY, self.ledger.tags['v0'][1][1])
            for server in (*nodes, self.store):
                server.stop(signal.SIGKILL)
        for server in (self.store, *nodes):
            server.start()
        self.alerts = Alerts(self, [node.url for node in nodes])
        return nodes

    def pull_new_blob(self, node):
        cluster_testing.Node(node.url).blob('app', self.store.push_blob('app', os.urandom(2 * cache_testing.MIB)))

    @isolation.isolated
    def test_node_serves_again_with_its_registry_and_with_a_new_credential(self, stack):
        (node,) = self.crash_site(stack, {})
        crash_under_load(self.store, self.ledger)
        with self.alerts.resolved(
            'HansaCacheNodeErrors', 'HansaCacheNodeNotReady', traffic=lambda: self.ledger.check(node.url)
        ):
            hansa_testing.wait_for(lambda: 'failed to report to the store nodes' in node.log(), SECONDS, 'the log')
            self.store.start()
        cache_testing.revoke(self.store.config_file, self.credential)
        with self.alerts.resolved('HansaCacheNodeNotReady'):
            hansa_testing.wait_for(lambda: 'revoked' in node.log(), SECONDS, 'the log')
            restart(node, {'cache': {'join': cache_testing.create(self.store.config_file, 'edge')['join']}})
        self.ledger.check(node.url)

    @isolation.isolated
    def test_wrong_url_of_a_peer_is_corrected(self, stack):
        good, wrong = self.crash_site(stack, {}, {'cache': {'url': 'http://127.0.0.1:9'}})
        with self.alerts.resolved('HansaCachePeersFailing', traffic=lambda: self.pull_new_blob(good)):
            self.ledger.check(good.url)
            restart(wrong, {'cache': {'url': wrong.url}})
        self.ledger.check(wrong.url)

    @isolation.isolated
    def test_broken_disk_is_replaced_and_the_cache_is_fitted_to_the_images_in_use(self, stack):
        disk = isolation.Disk(self, stack, self.directory / 'cache0/root', 64 * cache_testing.MIB)
        (node,) = self.crash_site(stack, {})
        with disk.read_only(), self.alerts.resolved('HansaCacheDiskErrors', traffic=lambda: self.pull_new_blob(node)):
            hansa_testing.wait_for(lambda: 'failed to use the cache directory' in node.log(), SECONDS, 'the log')
            self.pull_new_blob(node)
            restart(node, {'storage': {'rootDirectory': str(self.directory / 'new'), 'cacheSize': '16MiB'}})
        in_use = [self.store.push_blob('app', os.urandom(2 * cache_testing.MIB)) for _ in range(12)]
        with self.alerts.resolved(
            'HansaCacheTooSmall', traffic=lambda: [cluster_testing.Node(node.url).blob('app', one) for one in in_use]
        ):
            restart(node, {'storage': {'cacheSize': '40MiB'}})
        self.ledger.check(node.url)
