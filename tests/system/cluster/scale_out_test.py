"""Counts the connections and calls between members that have three replicas, client TLS, logins and search."""
import contextlib
import pathlib
import tempfile

import pytest

import ci_clusters
import cluster_testing as ct
import hansa_testing as ht
import namespace_testing as nt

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


def fill_pools(cluster):
    """Sends each member a burst of cold reads, so that each of its event loops has overlapping calls to each peer.

    Ordinary clients do not achieve that. 96 of them left about three connections in each pool, and a pool opens one more
    whenever a heartbeat, a lease and two transfers happen to overlap.
    """
    paths = [f'/v2/{ci_clusters.repository_of(number)}/blobs/{blob.digest}'
             for number, images in enumerate(cluster.push(6)) for image in images for blob in image.blobs]
    cluster.settle()
    for node in cluster.nodes:
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(contextlib.closing(cluster.client(node).new_connection())) for _ in paths]
            for connection in connections:
                connection.connect()
            with cluster.fixture.paused(node.pid):
                for connection, path in zip(connections, paths):
                    connection.request('GET', path, headers=nt.ROOT)
            for connection in connections:
                connection.getresponse().read()


class ScaleOut(ct.TestCase):
    def test_a_thousand_pushes_and_cold_pulls_on_six_members_open_no_connection(self):
        def connections():
            return sum(client.metrics()['hansa_peer_connections_total'] for client in cluster.monitors)
        # A pool grows whenever more calls overlap than before. Warm means that the cluster has had a higher peak.
        with warm_cluster(6, clients=24) as cluster:
            fill_pools(cluster)
            before = connections()
            for _ in range(7):  # In one round, the clients that pull would be idle until the members disconnect them.
                cluster.pull(cluster.push(6))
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
