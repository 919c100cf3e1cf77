"""Tests that a rolling restart fails no pull of containerd, although the downloads outlast http.shutdownTimeout.

containerd resumes a download that ends early, but not one whose connection is reset. HAProxy turns a member's reset
into an early end, whereas a network balancer passes it on.
"""

import concurrent.futures
import re
import shutil

import pytest

import cluster_testing
import fleet
import hansa_testing
import isolation
import net_cluster
import proxies
import real_clients
import rollout_testing

pytestmark = [pytest.mark.slow, pytest.mark.release_only]
CONFIG = {'http': {'shutdownTimeout': '500ms'}, 'cluster': {'stopDelay': '1s'}}
# With its configuration, the image has two blobs for each member, so a balancer gives each member a layer.
IMAGE = fleet.Image('team/app', (4_000_000,) * 5)
RESTART_RATE, FINAL_RATE = 8, 10_000  # Mbit/s of the clients' link


def is_sending_layer(node):
    """Returns whether a connection of the member has sent the beginning of a layer, and has more to send."""
    sockets = hansa_testing.run(*node.within('ss', '-HOtin', 'state', 'established', 'sport', '5000')).stdout
    return any(10_000 < int(sent) < IMAGE.layers[0] / 2 for sent in re.findall(r'bytes_acked:(\d+).*notsent', sockets))


def restart(cluster, node):
    """Restarts a member with SIGTERM. Only HAProxy notices that by itself."""
    must_be_told = isinstance(cluster.balancer, rollout_testing.NetworkBalancer)
    if must_be_told:
        cluster.balancer.avoid(node.number)
    cluster.terminate(node.number)
    cluster.start(node.number)
    if must_be_told:
        cluster.balancer.avoid(None)


class RollingRestart(cluster_testing.TestCase):
    def setUp(self):
        super().setUp()
        rollout_testing.require()
        if not shutil.which('containerd'):
            hansa_testing.missing_tool('containerd is not installed; run ./dev test --integration')

    def check(self, stack, balancer, tls):
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(3))
        cluster = rollout_testing.Cluster(stack, self.directory, 3, CONFIG, balancer, tls)
        cluster.push([IMAGE])
        clients = stack.enter_context(real_clients.Clients(self.directory))
        fetch = [
            'content',
            'fetch',
            *(['--tlscacert', cluster.tls.ca] if tls else ['--plain-http']),
            f'{cluster.balancer_host}/{IMAGE.repository}:{fleet.TAG}',
        ]
        cluster.network.shape(net_cluster.CLIENT, 'client', RESTART_RATE)
        pulls, seconds = [], rollout_testing.WAIT_SECONDS
        for node in cluster.nodes:
            cluster.wait(lambda: {member['may_stop'] for member in node.members()} == {True}, seconds, 'all may stop')
            pulls.append(pool.submit(hansa_testing.run, *clients.ctr(), *fetch, check=False))
            cluster.wait(lambda: is_sending_layer(node) or pulls[-1].done(), seconds, f'{node.name} sends a layer')
            restart(cluster, node)
        cluster.network.shape(net_cluster.CLIENT, 'client', FINAL_RATE)
        self.assertFalse([pull.result().stderr for pull in pulls if pull.result().returncode])
        cluster.wait(
            lambda: any('"statusCode":206' in node.log.read_text() for node in cluster.nodes),
            hansa_testing.START_SECONDS,
            'the access log shows a resumed download',
        )

    @pytest.mark.nightly
    @isolation.isolated
    def test_pulls_resume_behind_a_network_balancer(self, stack):
        self.check(stack, rollout_testing.NetworkBalancer, tls=False)

    @isolation.isolated
    def test_pulls_resume_behind_a_network_balancer_over_tls(self, stack):
        self.check(stack, rollout_testing.NetworkBalancer, tls=True)

    @pytest.mark.nightly
    @isolation.isolated
    def test_pulls_resume_behind_haproxy(self, stack):
        self.check(stack, proxies.HAProxy, tls=False)

    @pytest.mark.nightly
    @isolation.isolated
    def test_pulls_resume_behind_haproxy_over_tls(self, stack):
        self.check(stack, proxies.HAProxy, tls=True)
