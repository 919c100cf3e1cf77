"""Tests that a cluster tolerates wall-clock jumps, such as corrections by a time server (P10)."""

import contextlib
import functools
import json
import os
import signal
import subprocess
import time

import pytest

import cluster_testing
import hansa_testing
import login_testing
from fake_clock import LIBRARY, FakeClock

pytestmark = pytest.mark.release_only  # ThreadSanitizer builds hang under libfaketime

RECOVERY_SECONDS = 20.0  # seconds until every node must accept a push again; covers an etcd election and reconnecting


class OneWrongClock(cluster_testing.TestCase):
    def start(self, members):
        if not LIBRARY:
            hansa_testing.missing_tool('libfaketime is not installed; apt-get install faketime')
        hansa_testing.htpasswd(self.directory / 'htpasswd', {'ann': 'word'})
        self.login, self.clock = login_testing.basic('ann', 'word'), FakeClock(self.directory / 'clock')
        self.nodes = cluster_testing.DisposableCluster(self.directory / 'cluster')
        self.addCleanup(self.nodes.stop)
        self.nodes.tool.prepare(
            members,
            {'http': {'auth': {'htpasswd': {'path': str(self.directory / 'htpasswd')}}}},
            cluster_testing.NamedNode,
        )
        self.wrong = self.nodes.nodes[-1]
        self.wrong.environment = self.clock.environment()
        self.nodes.tool.up()
        self.layer = os.urandom(1024 * 1024)
        pushed = login_testing.request(
            'POST',
            f'{self.wrong.url}/v2/app/blobs/uploads/?digest={hansa_testing.sha256(self.layer)}',
            self.login,
            self.layer,
        )
        self.assertEqual(pushed.status, 201)

    def clock_problems(self, node):
        return [line for line in cluster_testing.status_of(node)['degraded'] if 'clock' in line]

    def set_clock(self, seconds):
        self.clock.set(f'{seconds:+}')
        for node in self.nodes.nodes:
            self.nodes.wait(
                lambda n=node: (
                    [f' {abs(seconds)} s ' in line for line in self.clock_problems(n)] == [True] * bool(seconds)
                ),
                60,
                f'node {node.number} reports the clock',
            )

    def check_pulls(self):
        """Uses a token of each member at each member, until each member has redirected to each other one."""
        urls, redirects = self.nodes.urls, set()
        tokens = [login_testing.fetch_token(url, self.login, 'repository:app:pull') for url in urls]

        def pull_everywhere():
            for url in urls:
                for token in tokens:
                    response = login_testing.request(
                        'GET', f'{url}/v2/app/blobs/{hansa_testing.sha256(self.layer)}', token
                    )
                    if response.status == 307:
                        redirects.add((url, response.headers['Location'].partition('/v2/')[0]))
                        response = login_testing.request('GET', response.headers['Location'], {})
                    self.assertTrue(response.body == self.layer, response.body[:300])
            return len(redirects) == len(urls) * (len(urls) - 1)

        hansa_testing.wait_for(pull_everywhere, 120, 'each member has redirected to each other one')

    def test_one_of_three_clocks_fails_no_pull_and_no_session_and_is_named(self):
        self.start(3)
        first = self.nodes.nodes[0]
        session = login_testing.start_session(first.url, self.login)
        for seconds in (150, -200, 660, 3 * 3600):
            self.set_clock(seconds)
            self.check_pulls()
            self.assertEqual(login_testing.request('GET', f'{self.wrong.url}/v2/app/tags/list', session).status, 200)
            self.assertIn(f':{self.wrong.ports["http"]} is ', self.clock_problems(first)[0])
        self.assertRegex(
            login_testing.request('GET', f'{self.wrong.url}/metrics', self.login).body,
            rb'hansa_clock_error_seconds 10\d{3}\n',
        )
        self.set_clock(0)

    @pytest.mark.nightly
    def test_two_clocks_that_differ_after_a_crash_fail_no_pull(self):
        self.start(2)
        self.nodes.crash([self.wrong])
        self.clock.set('-7200')
        self.nodes.start(2)
        for seconds in (-7200, 660):
            self.set_clock(seconds)
            self.check_pulls()
            self.assertIn('no majority', self.clock_problems(self.wrong)[0])


class WrongClockAtBoot(cluster_testing.TestCase):
    """A machine with an empty clock battery starts its services before NTP has answered."""

    def start(self):
        if not LIBRARY:
            hansa_testing.missing_tool('libfaketime is not installed; apt-get install faketime')
        self.clock = FakeClock(self.directory / 'clock')
        self.nodes = self.cluster(kind=cluster_testing.DisposableCluster)
        self.node = self.nodes.nodes[-1]
        self.node.environment = self.clock.environment()
        self.certificate = self.node.data / 'cluster/node.crt'
        saved = self.node.data / 'cluster/cluster.json'
        self.nodes.wait(lambda: len(json.loads(saved.read_text())['endpoints']) == 3, 60, 'it has saved all voters')

    def boot(self, days):
        self.nodes.crash([self.node])
        self.clock.set(f'{days:+}d')
        self.nodes.start(self.node.number, wait=False)

    def await_explanation(self, days):
        cause = f'clock is {abs(days)} days {"ahead of" if days > 0 else "behind"} the clock of 127.0.0.1:'
        self.nodes.wait(lambda: cause in self.node.get('/readyz')[1].decode(), 60, 'readiness names the clock')
        self.assertIn(cause, self.nodes.hansa('cluster', 'status', self.node.config, check=False).stdout)
        self.nodes.wait(lambda: cause in self.node.log.read_text(), 10, 'the log names the clock')

    def set_clock_and_push(self, tag):
        self.clock.set('+0')
        self.nodes.wait(self.node.is_ready, 60, 'the member has joined')
        with contextlib.closing(cluster_testing.Node(self.node.url, 30.0)) as client:
            self.nodes.wait(lambda: client.push_image('clock/app', tag), 30, 'a push through the member')
        self.assertNotIn('cluster recover', self.node.log.read_text())

    def test_the_member_keeps_its_certificate_names_the_clock_and_joins_once_it_is_right(self):
        self.start()
        before = self.certificate.read_bytes()
        for days in (-3000, 400, 70):
            self.boot(days)
            if days == 70:  # The renewal seems due, but all certificates are valid.
                self.nodes.wait(self.node.is_ready, 60, 'the member has joined')
            else:
                self.await_explanation(days)
            self.set_clock_and_push(f'v{days}')
            self.assertEqual(self.certificate.read_bytes(), before)

    @pytest.mark.nightly
    def test_a_member_that_boots_before_the_others_stays_acceptable_to_them(self):
        self.start()
        for days in (-3000, 400):
            self.nodes.crash()
            self.boot(days)
            self.nodes.wait(lambda: self.node.etcd_pid, 60, 'it has started etcd')
            for other in self.nodes.nodes[:-1]:
                self.nodes.start(other.number, wait=False)
            self.await_explanation(days)
            self.set_clock_and_push(f'v{days}')

    @pytest.mark.nightly
    def test_a_certificate_that_turns_out_to_have_expired_is_renewed_during_the_start(self):
        """The machine was off for months, and boots with the time of its shutdown."""
        self.start()
        self.nodes.crash([self.node])
        directory, request = self.certificate.parent, self.directory / 'request'
        past = os.environ | FakeClock(self.directory / 'past').environment() | {'FAKETIME': '-200d'}
        openssl = functools.partial(subprocess.run, check=True, capture_output=True, cwd=directory, env=past)
        openssl(f'openssl x509 -x509toreq -in node.crt -key node.key -copy_extensions copy -out {request}'.split())
        issue = f'openssl x509 -req -in {request} -CA ca.crt -CAkey ca.key -copy_extensions copy -days 90 -out node.crt'
        openssl(issue.split())
        expired = self.certificate.read_bytes()
        self.boot(-190)
        self.nodes.wait(lambda: 'waiting for the metadata' in self.node.log_tail(5), 60, 'the others refuse it')
        self.assertEqual(self.certificate.read_bytes(), expired)
        self.set_clock_and_push('v1')


class WallClock(cluster_testing.TestCase):
    @pytest.mark.nightly
    def test_nodes_reconnect_to_etcd_promptly_after_the_clock_jumps_back(self):
        """A reconnect timer based on the wall clock would be delayed by the forty minutes of the jump."""
        if not LIBRARY:
            hansa_testing.missing_tool('libfaketime is not installed; apt-get install faketime')
        clock = FakeClock(self.directory / 'clock')
        clock.set('+40m')
        for name, value in clock.environment().items():
            self.addCleanup(os.environ.pop, name)
            os.environ[name] = value  # inherited by the nodes
        cluster = self.cluster()
        for number, client in enumerate(cluster.clients()):
            client.push_image('clock/app', f'before{number}')
            client.close()
        # Every etcd is down when the clock jumps back. Each node then restarts its own.
        for pid in [node.etcd_pid for node in cluster.nodes]:
            cluster_testing.tool.send(pid, signal.SIGKILL)
        clock.set('+0')
        began = time.monotonic()
        for number, node in enumerate(cluster.nodes):
            self.wait_for_push(cluster, node, f'after{number}', began)
        for client in cluster.clients():
            self.assertIsNotNone(client.tag('clock/app', 'after0')[0])
            client.close()

    def wait_for_push(self, cluster, node, tag, began):
        client = cluster_testing.Node(node.url, 5.0)

        def push():
            client.push_image('clock/app', tag)
            return True

        cluster.wait(push, RECOVERY_SECONDS, f'node {node.number} accepts a push')
        client.close()
        print(
            f'node {node.number} accepted a push {time.monotonic() - began:.1f} s after the clock jumped back',
            flush=True,
        )
