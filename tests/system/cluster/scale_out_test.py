"""Counts the connections and calls between members that have three replicas, client TLS, logins and search."""
import contextlib
import pathlib
import tempfile

import pytest

import ci_clusters
import cluster_testing as ct
import hansa_testing as ht

pytestmark = [pytest.mark.nightly, pytest.mark.release_only, pytest.mark.exclusive]
IMAGES_PER_SECOND = 4  # Nine members on two cores keep up with this rate.


@contextlib.contextmanager
def warm_cluster(members, clients):
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = ci_clusters.Cluster(stack, directory, ht.BINARY, clients, members, replicas=3)
        cluster.pull(cluster.push(2))
        cluster.settle()
        yield cluster


class ScaleOut(ct.TestCase):
    def test_a_thousand_pushes_and_cold_pulls_on_six_members_open_no_connection(self):
        def connections():
            return sum(client.metrics()['hansa_peer_connections_total'] for client in cluster.monitors)
        # A pool grows whenever more calls overlap than before. Warm means that the cluster has had a higher peak.
        with warm_cluster(6, clients=96) as cluster:
            before = connections()
            for _ in range(8):  # In one round, the clients that pull would be idle until the members disconnect them.
                cluster.pull(cluster.push(21, clients=6))
                cluster.settle()
                self.assertEqual(connections() - before, 0, f'after {cluster.images} images')

    def test_calls_of_a_member_per_image_do_not_grow_from_six_members_to_nine(self):
        """Both clusters get the same rate. Batches follow the time, so a load that runs as fast as one shared machine
        allows would charge the larger cluster for being slower there."""
        def calls_per_image(members, clients=18, each=7):
            with warm_cluster(members, clients) as cluster:
                before = cluster.peer_calls()
                cluster.push(each, per_second=IMAGES_PER_SECOND)
                cluster.settle()
                calls = cluster.peer_calls() - before
            shares = {verb: round(count / members / (clients * each), 2) for verb, count in calls.items()}
            print(f'{members} members: {shares}')
            return ci_clusters.without_heartbeats(shares)
        self.assertLessEqual(calls_per_image(9), calls_per_image(6))
