"""Counts the connections and calls between members that have three replicas, client TLS, logins and search."""

import contextlib
import pathlib
import tempfile

import pytest

import bucket_testing
import ci_clusters
import cluster_testing
import hansa_testing
import namespace_testing

pytestmark = [pytest.mark.nightly, pytest.mark.release_only, pytest.mark.exclusive]
IMAGES_PER_SECOND = 4  # Nine members on two cores keep up with this rate.
UPLOADS_PER_PEER = 24


@contextlib.contextmanager
def warm_cluster(members, clients):
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = ci_clusters.Cluster(stack, directory, hansa_testing.BINARY, clients, members, replicas=3)
        cluster.pull(cluster.push(2))
        cluster.settle()
        yield cluster


def fill_pools(cluster):
    """Makes each member forward many slow uploads to each peer at once, as it does behind a load balancer.

    Quick pushes and pulls do not fill the pools, because their calls are batched. 96 such clients left about three
    connections in each pool, which then opened another whenever four calls happened to overlap.
    """

    def forwarded():
        return cluster.peer_calls()['upload.append']

    for node, monitor in zip(cluster.nodes, cluster.monitors):
        uploads = [
            (owner, bucket_testing.begin_upload(owner, 'slow'))
            for owner in cluster.monitors
            if owner is not monitor
            for _ in range(UPLOADS_PER_PEER)
        ]
        goal = forwarded() + len(uploads)
        with contextlib.ExitStack() as stack:
            connections = [
                stack.enter_context(contextlib.closing(cluster.client(node).new_connection())) for _ in uploads
            ]
            for connection, (_, path) in zip(connections, uploads):
                connection.request(
                    'PATCH', path, b'a', namespace_testing.ROOT | hansa_testing.OCTETS | {'Content-Length': '2'}
                )
            hansa_testing.wait_for(lambda: forwarded() >= goal, 60, 'all uploads are being forwarded')
            for connection, (owner, path) in zip(connections, uploads):
                connection.send(b'b')
                assert connection.getresponse().status == 202
                owner.expect(204, 'DELETE', path)
        cluster.pull(cluster.push(1))  # Otherwise the members would disconnect the idle clients.


class ScaleOut(cluster_testing.TestCase):
    def test_a_thousand_pushes_and_cold_pulls_on_six_members_open_no_connection(self):
        def connections():
            return sum(client.metrics()['hansa_peer_connections_total'] for client in cluster.monitors)

        # A pool grows whenever more calls overlap than before. Warm means that the cluster has had a higher peak.
        with warm_cluster(6, clients=12) as cluster:
            fill_pools(cluster)
            before = connections()
            for _ in range(7):  # In one round, the clients that pull would be idle until the members disconnect them.
                cluster.pull(cluster.push(12))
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

        # Batches vary a little between runs. Calls that grew with the members would rise by half.
        self.assertLess(calls_per_image(9), 1.1 * calls_per_image(6))
