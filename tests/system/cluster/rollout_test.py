"""Tests that load makes the pulls of a fleet slower, and does not make them fail. `./dev bench rollout` has the times.

HANSA_ROLLOUT_LOGS: a directory that receives the logs of the members.
"""

import pytest

import cluster_testing
import fleet
import isolation
import proxies
import rollout_testing

pytestmark = pytest.mark.slow


class RolloutCase(cluster_testing.TestCase):
    def setUp(self):
        super().setUp()
        rollout_testing.require()


@pytest.mark.release_only
class ThroughOneMember(RolloutCase):
    """All layers are below 1 MiB, so an idle member would serve them itself."""

    # Members share small layers only while a link is full. At a higher rate, other tests would leave the workers too
    # little processor time to keep a link full.
    MEMBERS, RATE = 3, 15
    MAX_EXCESS = 1.4  # The most that a member may send, as a multiple of an even share.

    def check(self, stack, config):
        images = fleet.images(layers=range(100_000, 500_000, 50_000))
        cluster = rollout_testing.Cluster(stack, self.directory, self.MEMBERS, config)
        cluster.push(images)
        result = cluster.roll_out([fleet.Group(36, images)], self.RATE)
        self.assertEqual(result.errors, {}, cluster.log())
        self.assertLess(max(result.sent), self.MAX_EXCESS * sum(result.sent) / self.MEMBERS, result.sent)

    @isolation.isolated
    def test_members_share_the_bytes(self, stack):
        self.check(stack, {})

    @isolation.isolated
    def test_paced_members_share_the_bytes(self, stack):
        self.check(stack, rollout_testing.pacing(self.RATE))


class OneImageWithTwoReplicas(RolloutCase):
    """The members without a replica copy each layer in stripes while their own clients wait for the layer.

    It is small enough for the sanitizers.
    """

    MEMBERS, RATE = 4, 15

    @isolation.isolated
    def test_every_worker_gets_the_image(self, stack):
        images = fleet.images(layers=[1_500_000])
        cluster = rollout_testing.Cluster(stack, self.directory, self.MEMBERS, {'cluster': {'replicas': 2}}, tls=True)
        cluster.push(images)
        result = cluster.roll_out([fleet.Group(48, images)], self.RATE, spread=True)
        self.assertEqual(result.errors, {}, cluster.log())


@pytest.mark.release_only
class IdleMember(RolloutCase):
    """The probes of a member without clients wait in the queues of the other members' links."""

    MEMBERS, RATE = 3, 100

    def check(self, stack, workers, layer_size):
        images = fleet.images(layers=[layer_size])
        cluster = rollout_testing.Cluster(stack, self.directory, self.MEMBERS, {'cluster': {'route': 'proxy'}})
        cluster.push(images)
        result = cluster.roll_out([fleet.Group(workers, images)], self.RATE, spread=True, idle=1)
        self.assertFalse(result.errors, cluster.log())
        self.assertEqual([verdict for verdict in result.slow if verdict.endswith(': link')], [], result.reasons)

    @isolation.isolated
    def test_it_is_not_slow_while_many_downloads_fill_the_other_links(self, stack):
        self.check(stack, workers=60, layer_size=6_000_000)

    @isolation.isolated
    def test_it_is_not_slow_while_a_few_downloads_fill_the_other_links(self, stack):
        self.check(stack, workers=12, layer_size=30_000_000)


@pytest.mark.release_only
class ThinLink(RolloutCase):
    """A rollout fills the links of all members but the last, which sends only 5 Mbit/s to a few clients of its own."""

    RATE, THIN_RATE, FEW_BYTES = 50, 5, 14_000_000

    def check(self, stack, thin, members=3, clients=2):
        """`thin` says which link limits the last member: 'own' or 'clients'."""
        large, small = (
            fleet.Image('fleet/large', (6_000_000,)),
            fleet.Image('fleet/small', (self.FEW_BYTES // clients,)),
        )
        cluster = rollout_testing.Cluster(stack, self.directory, members, {'cluster': {'route': 'proxy'}})
        cluster.push([large, small])
        last = cluster.nodes[-1]
        if thin == 'clients':
            cluster.network.limit_clients(last.number, self.THIN_RATE)
        groups = [fleet.Group(30 * (members - 1), [large]), fleet.Group(clients, [small], 'few', hosts=[last.name])]
        result = cluster.roll_out(
            groups, self.RATE, spread=True, idle=1, idle_rate=self.THIN_RATE if thin == 'own' else None
        )
        self.assertFalse(result.errors, cluster.log())
        # A thin link may go unnamed while the other links are full.
        may_be_slow = {f'n{members}.hansa.test: link'} if thin == 'own' else set()
        self.assertLessEqual({one for one in result.slow if one.endswith(': link')}, may_be_slow, result.reasons)

    @isolation.isolated
    def test_a_member_whose_own_link_is_thin_fails_no_pull_and_makes_no_other_slow(self, stack):
        self.check(stack, 'own')

    @isolation.isolated
    def test_a_member_whose_clients_have_a_thin_link_is_not_slow(self, stack):
        self.check(stack, 'clients')

    @pytest.mark.nightly
    @isolation.isolated
    def test_one_of_two_members_whose_clients_have_a_thin_link_is_not_slow(self, stack):
        self.check(stack, 'clients', members=2)

    @pytest.mark.nightly
    @isolation.isolated
    def test_a_member_whose_clients_make_its_link_seem_full_is_not_slow(self, stack):
        self.check(stack, 'clients', clients=12)


@pytest.mark.release_only
class ManyImagesCase(RolloutCase):
    """With two replicas and no redirects, the members must fetch many layers from each other over their full links."""

    MEMBERS = RATE = GROUP = None

    def check(self, stack, paced=False, balancer=None, tls=False):
        config = {'cluster': {'replicas': 2, 'route': 'proxy'}} | (rollout_testing.pacing(self.RATE) if paced else {})
        cluster = rollout_testing.Cluster(stack, self.directory, self.MEMBERS, config, balancer, tls)
        cluster.push(self.GROUP.images)
        result = cluster.roll_out([self.GROUP], self.RATE, spread=True)
        self.assertFalse(result.errors, cluster.log())
        # Other tests share the processors and the disk, which may therefore really be slow.
        slow = [verdict for verdict in result.slow if verdict.endswith(': link')]
        self.assertEqual({'slow': slow, 'dead': result.dead}, {'slow': [], 'dead': []}, result.reasons)


class ManyImages(ManyImagesCase):
    MEMBERS, RATE, GROUP = 4, 40, fleet.Group(300, fleet.images(41, layers=[200_000] * 3))

    @isolation.isolated
    def test_load_is_no_fault(self, stack):
        self.check(stack)


@pytest.mark.nightly
@pytest.mark.exclusive
class StartOfKubernetesCluster(ManyImagesCase):
    """The workers, the members and their etcds fill two cores by themselves."""

    MEMBERS, RATE, GROUP = 6, 100, fleet.Group(240, fleet.images(41))

    @isolation.isolated
    def test_load_is_no_fault(self, stack):
        self.check(stack)

    @isolation.isolated
    def test_load_is_no_fault_with_pacing(self, stack):
        self.check(stack, paced=True)

    @isolation.isolated
    def test_load_is_no_fault_behind_haproxy(self, stack):
        self.check(stack, balancer=proxies.HAProxy)

    @isolation.isolated
    def test_load_is_no_fault_over_tls(self, stack):
        self.check(stack, tls=True)

    @isolation.isolated
    def test_load_is_no_fault_behind_haproxy_over_tls(self, stack):
        self.check(stack, balancer=proxies.HAProxy, tls=True)

    @isolation.isolated
    def test_load_is_no_fault_behind_haproxy_with_pacing(self, stack):
        self.check(stack, paced=True, balancer=proxies.HAProxy)
