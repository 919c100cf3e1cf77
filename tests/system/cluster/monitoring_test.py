"""Tests that the status, the metrics, the log and the health checks reflect failures of members and voters."""

import json
import re
import ssl
import time

import pytest

import cluster_testing
import hansa_testing
import verdicts

HEALTHY, DEGRADED, DOWN = 0, 3, 4  # exit codes of `hansa cluster status`
SECONDS = 60
# Every gauge is listed, so that a new count since startup cannot become a gauge unnoticed.
GAUGES = {'zot_up', 'zot_info', 'process_resident_memory_bytes'} | {
    'hansa_' + name
    for name in """
    problem probe_duration_seconds job_period_seconds job_last_success_timestamp_seconds
    space_bytes space_metadata_bytes namespace_limit_ratio clock_error_seconds
    info ready degraded down uploads repositories manifests seconds_since_scrub disk_total_bytes disk_available_bytes
    connections members members_alive missing_blobs missing_bytes watermark_exceptions under_replicated_blobs voters
    voters_responding voters_wanted metadata_reachable metadata_alarm metadata_size_bytes metadata_snapshot_age_seconds
    metadata_used_bytes metadata_limit_bytes downloads download_pending_bytes link_full short_of_cpu
    replicas unavailable_blobs assigned_bytes surplus_bytes member_full extra_copy_bytes read_lease_held
    read_lease_readers view_lag_revisions health_check_failing certificate_expiry_timestamp_seconds cluster_slow
    read_only robots_expiring sites_copy_age_seconds sites_epoch sites_healthy sites_primary""".split()
}


def expiry_of(file):
    return ssl.cert_time_to_seconds(
        hansa_testing.run('openssl', 'x509', '-noout', '-enddate', '-in', file).stdout.strip().split('=')[1]
    )


def expiry_metric(use):
    return f'hansa_certificate_expiry_timestamp_seconds{{certificate="{use}"}}'


def metrics_of(node):
    client = cluster_testing.Node(node.url)
    try:
        return client.metrics()
    finally:
        client.close()


@pytest.mark.slow
class Monitoring(cluster_testing.SharedCluster):
    options = {'extra': {'cluster': {'metadata': {'managed': {'snapshotInterval': '5s'}}}}}

    def setUp(self):
        super().setUp()
        self.one, self.two, self.three = self.cluster.nodes
        self.cluster.settled()

    def command(self, *words):
        return self.cluster.hansa('cluster', *words, self.one.config, check=False)

    def wait_status(self, code, pattern):
        """Waits until the first node's status exits with `code` and its start matches `pattern`. Returns the text."""
        found = []

        def matches():
            done = self.command('status')
            verdicts.require_ready(
                done.returncode == code and re.match(pattern, done.stdout),
                f'{done.returncode}: {done.stdout}{done.stderr}',
            )
            found.append(done.stdout)
            return True

        self.cluster.wait(matches, SECONDS, f'the status matches {pattern}', pause=0.25)
        return found[0]

    def wait_metrics(self, **wanted):
        def matches():
            metrics = metrics_of(self.one)
            found = {name: metrics[f'hansa_{name}'] for name in wanted}
            verdicts.require_ready(found == wanted, found)
            return True

        self.cluster.wait(matches, SECONDS, f'the metrics are {wanted}', pause=0.2)

    def events_of(self, member):
        """Returns what the first node has logged about the responsiveness of `member`."""
        lines = [json.loads(line) for line in self.one.log.read_text().split('\n')[:-1] if '"a member is ' in line]
        return [line['message'] for line in lines if line['member'] == member.name]

    def test_healthy_status_names_the_leader_and_is_not_logged(self):
        def names_the_leader():
            leader = self.cluster.etcd_leader()
            return leader and self.command('status').stdout.startswith(
                f'healthy: 3 of 3 members are alive; the etcd leader is {leader.name}\n'
            )

        self.cluster.wait(names_the_leader, SECONDS, 'the status names the leader', pause=0.25)
        self.wait_status(HEALTHY, 'healthy')
        self.assertNotIn('cluster status', self.one.log.read_text())
        self.wait_metrics(
            degraded=0,
            down=0,
            members_alive=3,
            voters=3,
            voters_responding=3,
            voters_wanted=3,
            under_replicated_blobs=0,
        )

    def test_counters_and_only_counters_end_in_total(self):
        types = {}

        def has_every_gauge():  # Some appear only after the first probe or job.
            text = cluster_testing.tool.get(self.one.url + '/metrics')[1].decode()
            types.update(re.findall(r'^# TYPE (\S+) (\S+)$', text, re.MULTILINE))
            verdicts.require_ready(GAUGES <= set(types), f'missing: {GAUGES - set(types)}')
            return True

        self.cluster.wait(has_every_gauge, SECONDS, 'every gauge is exported', pause=0.2)
        self.assertEqual({name for name in types if types[name] == 'gauge'}, GAUGES)
        reference = (hansa_testing.ROOT / 'docs/reference/metrics.md').read_text()
        for name, kind in types.items():
            self.assertEqual(kind == 'counter', name.endswith('_total'), name)
            self.assertIn(f'| `{name}` | {kind} |', reference)

    def test_metrics_have_the_expiry_of_certificates_and_the_age_of_the_snapshot(self):
        metrics, directory = metrics_of(self.one), self.one.data / 'cluster'
        self.assertEqual(metrics[expiry_metric('node')], expiry_of(directory / 'node.crt'))
        self.assertEqual(metrics[expiry_metric('cluster_ca')], expiry_of(directory / 'ca.crt'))

        def matches_a_snapshot():
            before = time.time()
            age = metrics_of(self.one)['hansa_metadata_snapshot_age_seconds']
            stamps = [int(re.search(r'\d+', file.name)[0]) for file in directory.glob('snapshots/*.snapshot.json')]
            return any(before - 1 <= stamp + age <= time.time() for stamp in stamps)

        self.cluster.wait(matches_a_snapshot, SECONDS, 'the age is that of a snapshot', pause=0.2)

    def test_commands_accept_names_and_reject_an_ambiguous_one(self):
        self.cluster.wait(lambda: self.command('may-stop', self.two.name).returncode == 0, SECONDS, 'a member may stop')
        self.assertIn(f'{self.two.name} is alive', self.command('forget', self.two.name).stderr)
        for verb in ('drain', 'undrain', 'forget', 'may-stop'):
            done = self.command(verb, '127.0.0.1')
            self.assertEqual(done.returncode, 1, verb)
            for text in ('matches several members', self.one.name, self.two.name, self.three.name):
                self.assertIn(text, done.stderr, verb)

    def test_the_join_url_is_also_printed_as_json(self):
        self.assertRegex(json.loads(self.command('token', '--json').stdout)['join'], '^hansa://')

    def test_frozen_voter_degrades_the_cluster(self):
        leader = self.cluster.wait_leader()
        frozen = self.two if leader is self.three else self.three
        with self.cluster.paused(frozen.etcd_pid):
            self.wait_metrics(degraded=1, voters=3, voters_responding=2)
            self.wait_status(DEGRADED, f'(?s)degraded.*the etcd voter on {frozen.name} is not responding')

    def test_dead_member_is_logged_and_leaves_every_blob_under_replicated(self):
        client = cluster_testing.Node(self.one.url, 30.0)
        self.addCleanup(client.close)
        self.cluster.wait(lambda: client.push_image('watch/app', 'v1'), SECONDS, 'a push')  # a manifest and three blobs
        self.cluster.wait(lambda: len(self.events_of(self.three)) % 2 == 0, SECONDS, 'earlier outages have ended')
        earlier = len(self.events_of(self.three))
        self.cluster.kill(3)
        try:
            self.wait_metrics(degraded=1, down=0, members_alive=2, under_replicated_blobs=4)
            text = self.wait_status(
                DEGRADED, f'(?s)degraded: 2 of 3 members are alive.*member {self.three.name} is down'
            )
            self.assertRegex(text, rf'{self.three.name} +{self.three.id} +active +no +yes +unknown +unknown')
            self.assertIn('see `hansa space`', text)
            self.assertNotIn('to free the space', text)
            member = next(m for m in cluster_testing.status_of(self.one)['members'] if m['id'] == self.three.id)
            self.assertFalse(member['watermark']['full'])
            self.cluster.wait(
                lambda: self.events_of(self.three)[earlier:] == ['a member is not responding'],
                SECONDS,
                'the loss is logged once',
            )
        finally:
            self.cluster.start(3)
        self.cluster.wait(
            lambda: self.events_of(self.three)[earlier + 1 : earlier + 2] == ['a member is responding again'],
            SECONDS,
            'the return is logged',
        )
        self.wait_metrics(degraded=0, members_alive=3, under_replicated_blobs=0)

    def test_without_a_quorum_the_cluster_is_down_and_a_starting_node_is_live(self):
        for number in (2, 3):
            self.cluster.kill(number, etcd=True)
        try:
            self.wait_metrics(down=1, degraded=1, members_alive=1, voters=3, voters_responding=1)
            self.wait_status(DOWN, 'down: 1 of 3 members are alive; no etcd leader responds')
            self.cluster.kill(1)
            (self.one.data / 'last-contact.json').unlink()  # Otherwise it would soon serve from its view.
            self.cluster.start(1, wait=False)
            self.wait_status(DOWN, 'down: this node is starting .*quorum')
            self.assertEqual(json.loads(self.command('status', '--json').stdout)['health'], 'down')
            client = cluster_testing.Node(self.one.url, 30.0)
            self.addCleanup(client.close)
            client.expect(200, 'HEAD', '/livez')
            client.expect(200, 'GET', '/livez')
            for path in ('/readyz', '/startupz', '/v2/'):
                response = client.expect(503, 'GET', path)
                self.assertIn(b'quorum', response.body)
                self.assertIn('Retry-After', response.headers)
        finally:
            for number in (2, 3):
                self.cluster.start(number, wait=False)
            self.cluster.wait_ready()
        client.expect(200, 'GET', '/v2/')


class SingleNode(hansa_testing.TestCase):
    def test_root_path_and_log_lead_to_the_cluster_page(self):
        server = self.server(users={'alice': 'secret'})
        self.assertEqual(server.request('GET', '/').status, 200)
        response = server.request('GET', '/', None, {'Accept': 'text/html,*/*'})
        self.assertEqual((response.status, response.headers['Location']), (302, '/cluster'))
        hansa_testing.wait_for(
            lambda: f'http://127.0.0.1:{server.port}/cluster' in server.log(), SECONDS, 'the log names the page'
        )

    def test_metrics_have_the_expiry_of_the_certificate_in_use(self):
        tls = hansa_testing.Certificates(self.directory / 'tls')
        server = self.server(tls=tls, config={'extensions': {'metrics': {'enable': True}}})

        def reported():
            return float(
                re.search(
                    re.escape(expiry_metric('http')) + r' (\S+)', server.request('GET', '/metrics').body.decode()
                )[1]
            )

        self.assertEqual(reported(), expiry_of(tls.cert))
        renewed = tls.cert.with_suffix('.new')
        hansa_testing.run(
            'openssl',
            'x509',
            '-req',
            '-in',
            tls.cert.with_suffix('.csr'),
            '-CA',
            tls.ca,
            '-CAkey',
            tls.ca.with_suffix('.key'),
            '-out',
            renewed,
            '-days',
            '30',
            '-extfile',
            tls.cert.with_suffix('.ext'),
        )
        expiry = expiry_of(renewed)
        renewed.replace(tls.cert)
        hansa_testing.wait_for(lambda: reported() == expiry, SECONDS, 'the metric follows the reload')

    def test_node_is_live_but_not_ready_during_an_import(self):
        layout, size = self.directory / 'zot/app', 256 << 30  # a hole that takes minutes to hash
        digest = hansa_testing.make_layout(layout, layers=1)
        manifest = json.loads((layout / 'blobs' / digest.replace(':', '/')).read_text())
        manifest['layers'][0]['size'] = size
        with open(layout / 'blobs' / manifest['layers'][0]['digest'].replace(':', '/'), 'wb') as hole:
            hole.truncate(size)
        body = json.dumps(manifest).encode()
        (layout / 'blobs' / hansa_testing.sha256(body).replace(':', '/')).write_bytes(body)
        (layout / 'index.json').write_text(
            json.dumps({'schemaVersion': 2, 'manifests': [hansa_testing.descriptor(hansa_testing.OCI_MANIFEST, body)]})
        )
        server = self.server(root=layout.parent, ready=False)
        url = f'http://127.0.0.1:{server.port}'
        hansa_testing.wait_for(
            lambda: b'importing' in cluster_testing.tool.get(url + '/readyz')[1],
            hansa_testing.START_SECONDS,
            'the import has begun',
        )
        self.assertEqual(
            [cluster_testing.tool.get(url + path)[0] for path in ('/', '/livez', '/readyz', '/startupz')],
            [200, 200, 503, 503],
        )
        status = hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', server.config_file, check=False)
        self.assertEqual(status.returncode, DOWN)
        self.assertRegex(status.stdout, '^down: .*importing')
