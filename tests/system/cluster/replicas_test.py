"""Tests a number of replicas on real nodes: pulls through any node, the other readers of blobs, and changes of it."""

import json
import random

import pytest

import backup_testing
import cluster_testing
import continuous_pushes
import hansa_testing
import mirror_testing
import replica_testing
import search_catalog

MIB = 1024 * 1024


def blob_path(repository, blob):
    return f'/v2/{repository}/blobs/{hansa_testing.sha256(blob)}'


@pytest.mark.slow
class TwoOfFour(cluster_testing.SharedCluster):
    """The first node redirects. The last one serves all requests itself, and has little space for extra copies."""

    kind = replica_testing.ReplicaCluster
    options = {
        'own': [{}, {}, {}, {'route': 'proxy', 'extraCopies': {'size': '5MiB', 'idleTime': '4s'}}],
        'extra': {'cluster': {'replicas': 2}, 'extensions': {'search': {'enable': True}}},
    }

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cluster = cls.cluster
        cluster.settled(replicas=2)
        cls.proxy, client = cluster.nodes[3], cluster_testing.Node(cluster.urls[0], 60.0)
        # One wait serves all tests. Half of the blobs are stored elsewhere than on any given node.
        cls.layers = replica_testing.random_blobs(1, 40, MIB + 1)
        for layer in cls.layers:
            client.push_blob('layers', layer)
        cls.images = {('app', f'v{n}'): client.push_image('app', f'v{n}', seed=n) for n in range(8)}
        # The references of such a manifest are stored only in its body, which every node must read.
        cls.wide = cluster_testing.manifest_of(cls.layers[0], [cls.layers[n % 40] for n in range(1500)])
        cls.wide_digest = client.push_manifest('layers', 'wide', cls.wide)
        cls.digests = [
            *map(hansa_testing.sha256, cls.layers),
            cls.wide_digest,
            *(digest for manifest, blobs in cls.images.values() for digest in (manifest, *blobs)),
        ]
        cluster.wait_status(
            lambda status: (
                sum(m['share']['blobs'] for m in status['members'] if m['share']) == 2 * len(cls.digests)
                and all(
                    m['share']['blobs'] == len(replica_testing.stored(cluster.tool.node(m['id'])))
                    for m in status['members']
                )
            ),
            'every member has exactly its share',
        )
        cls.placed = cluster.wait_replicas(cls.digests, 2)

    def tearDown(self):
        for node, own in self.placed.items():
            self.assertEqual(
                replica_testing.stored(node) & set(self.digests), own, 'reads must not change the blob store'
            )

    def elsewhere(self, node):
        return [layer for layer in self.layers if hansa_testing.sha256(layer) not in self.placed[node]]

    def test_every_node_serves_every_image(self):
        backup_testing.pull_all(self.cluster.urls, self.images)
        for url in self.cluster.urls:
            self.assertEqual(json.loads(mirror_testing.content(url, '/v2/layers/manifests/wide')), self.wide)
            for layer in self.layers[:8]:
                self.assertTrue(mirror_testing.content(url, blob_path('layers', layer)) == layer)

    def test_proxy_streams_blobs_and_ranges_and_its_copies_are_bounded_and_expire(self):
        client = cluster_testing.Node(self.proxy.url, 60.0)
        for layer in self.elsewhere(self.proxy):
            path = blob_path('layers', layer)
            self.assertEqual(
                client.expect(206, 'GET', path, None, {'Range': 'bytes=70000-70009'}).body, layer[70000:70010]
            )
            self.assertEqual(client.expect(206, 'GET', path, None, {'Range': 'bytes=-5'}).body, layer[-5:])
            parts = client.expect(206, 'GET', path, None, {'Range': 'bytes=900000-900099,100-199'}).body
            self.assertTrue(layer[900000:900100] in parts and layer[100:200] in parts)
            client.expect(416, 'GET', path, None, {'Range': f'bytes={2 * MIB}-'})
            client.blob('layers', hansa_testing.sha256(layer))
            self.assertLessEqual(client.metrics()['hansa_extra_copy_bytes'], 5 * MIB)
        self.assertGreater(client.metrics()['hansa_remote_read_bytes_total'], len(self.elsewhere(self.proxy)) * MIB)
        self.cluster.wait(
            lambda: not list(self.proxy.data.glob('_copies/*/*')), replica_testing.SECONDS, 'the copies expire'
        )

    def test_hot_blob_is_served_by_every_member(self):
        entry = self.cluster.nodes[0]
        layer, servers = self.elsewhere(entry)[-1], set()
        client = cluster_testing.Node(entry.url, 60.0)

        def all_serve():
            """The load spreads only among requests that arrive between two heartbeats, so they come in a burst."""
            for response in [client.expect((200, 307), 'GET', blob_path('layers', layer)) for _ in range(30)]:
                server, prefix, path = response.headers.get('Location', '').partition('/v2/')
                if server not in servers:
                    body = mirror_testing.get(server, prefix + path).body if server else response.body
                    self.assertTrue(body == layer)
                    servers.add(server)
            return len(servers) == len(self.cluster.nodes)

        self.cluster.wait(all_serve, replica_testing.SECONDS, 'every member has served the blob', pause=0.01)
        self.cluster.wait(
            lambda: list(entry.data.glob(f'_copies/blobs/*{hansa_testing.sha256(layer)[7:]}')),
            replica_testing.SECONDS,
            'a copy',
        )

    def test_head_and_mount_find_a_blob_on_other_members(self):
        client = cluster_testing.Node(self.proxy.url, 60.0)
        layer = self.elsewhere(self.proxy)[0]
        client.expect(200, 'HEAD', blob_path('layers', layer))
        client.expect(201, 'POST', f'/v2/mounted/blobs/uploads/?mount={hansa_testing.sha256(layer)}&from=layers')

    def test_every_node_knows_the_references_of_a_large_manifest(self):
        for client in self.cluster.clients(60.0):
            client.expect(405, 'DELETE', blob_path('layers', self.layers[7]))

    def test_every_node_indexes_every_image(self):
        query = json.dumps({'query': '{GlobalSearch(query: "app:v", filter: {Arch: ["amd64"]}) {Images {Tag}}}'})
        for client in self.cluster.clients(60.0):

            def found(client=client):
                answer = client.expect(200, 'POST', search_catalog.PATH, query, {'Content-Type': 'application/json'})
                return len(json.loads(answer.body)['data']['GlobalSearch']['Images']) == len(self.images)

            self.cluster.wait(found, replica_testing.SECONDS, 'the configurations are indexed')

    def test_scrub_misses_nothing_and_the_cluster_stays_healthy(self):
        self.cluster.hansa('scrub', self.proxy.config)
        self.cluster.settled(replicas=2)
        self.assertEqual(self.cluster.total('hansa_missing_blobs'), 0)

    def test_backup_and_export_through_one_member_are_complete(self):
        backup, export = self.directory / 'backup', self.directory / 'export'
        self.cluster.hansa('backup', backup, self.proxy.config)
        self.cluster.hansa('export', export, self.proxy.config)
        for directory in (backup, export):
            names = {f'sha256:{file.name}' for file in directory.rglob('*')}
            self.assertLessEqual(set(self.digests), names, directory.name)

    def test_command_is_refused_while_the_configuration_decides(self):
        self.assertIn('change it there', backup_testing.refusal('cluster', 'replicas', '3', self.proxy.config))


@pytest.mark.slow
class Changes(cluster_testing.TestCase):
    def test_number_changes_while_the_cluster_serves(self):
        cluster = self.cluster(kind=replica_testing.ReplicaCluster, own=[{}] * 3)
        cluster.settled(replicas='all')
        first, client = cluster.nodes[0], cluster_testing.Node(cluster.urls[1], 60.0)
        for count, message in (('1', 'from 2 to 16'), ('many', 'from 2 to 16'), ('4', 'add members first')):
            self.assertIn(message, backup_testing.refusal('cluster', 'replicas', count, first.config))
        digests = [client.push_blob('old', blob) for blob in replica_testing.random_blobs(1, 30, 1000)]
        pusher = continuous_pushes.Pusher('new', cluster, layer=1000, pause=0.5)
        pusher.start()
        self.addCleanup(pusher.end)

        cluster.hansa('cluster', 'replicas', '2', first.config)
        self.wait_while_pulling(cluster, digests, 2)
        cluster.hansa('cluster', 'replicas', '3', cluster.nodes[1].config)
        self.wait_while_pulling(cluster, digests, 3)
        self.assertIn('too few active members', backup_testing.refusal('cluster', 'drain', first.id, first.config))

        cluster.configure(first, {'replicas': 4})
        status = cluster.wait_status(lambda status: status['drift'], 'the files differ')
        self.assertEqual((status['drift'][0]['rule'], status['layout']['replicas']), ('cluster.replicas', 3))
        self.assertIn(
            'has cluster.replicas: 4 in its configuration',
            backup_testing.refusal('cluster', 'replicas', '2', first.config),
        )
        for node in cluster.nodes[1:]:
            cluster.configure(node, {'replicas': 4})
        cluster.wait_status(
            lambda status: any('should have 4 replicas' in line for line in status['degraded']), 'the reason'
        )
        for node in cluster.nodes:
            cluster.configure(node, {'replicas': 'all'})
        cluster.settled(replicas='all')
        pusher.end()
        self.assertGreater(len(pusher.done), pusher.refused)  # A busy machine may delay etcd enough for a 503.
        continuous_pushes.check_all(self, cluster, [pusher], 'after the changes')

    def wait_while_pulling(self, cluster, digests, replicas):
        clients = cluster.clients(60.0)

        def is_rebalanced():
            for digest in random.sample(digests, 5):
                random.choice(clients).blob('old', digest)
            return all(
                sum(cluster_testing.has_blob(node, digest) for node in cluster.nodes) == replicas for digest in digests
            )

        self.assertTrue(cluster_testing.tool.wait_until(is_rebalanced, replica_testing.SECONDS, 0.25), cluster.log())
        cluster.settled(replicas=replicas)

    def test_full_member_takes_no_replicas_and_fails_no_push(self):
        cluster = self.cluster(
            kind=replica_testing.ReplicaCluster,
            own=[{}, {}, {'minFreeSpace': '1000TiB'}],
            extra={'cluster': {'replicas': 2}},
        )
        full = cluster.nodes[2]
        for node in cluster.nodes:
            cluster.wait_status(
                lambda status: any(f'{cluster.name_of(full)} is full' in line for line in status['degraded']),
                'the full member is reported',
                node,
            )
        clients, digests = cluster.clients(60.0), []
        for number, blob in enumerate(replica_testing.random_blobs(1, 18, 300_000)):
            client = clients[number % 3]
            location = client.expect(202, 'POST', '/v2/app/blobs/uploads/').headers['Location']
            client.expect(
                201,
                'PUT',
                f'{location}{"&" if "?" in location else "?"}digest={hansa_testing.sha256(blob)}',
                blob,
                hansa_testing.OCTETS,
            )
            digests.append(clients[2].blob('app', hansa_testing.sha256(blob)).headers['Docker-Content-Digest'])
        cluster.wait_replicas(digests, 1, cluster.nodes[:1])
        cluster.wait_replicas(digests, 1, cluster.nodes[1:2])
        self.assertEqual(replica_testing.stored(full), set())
        self.assertEqual(
            [clients[2].metrics()[name] for name in ('hansa_member_full', 'hansa_extra_copy_bytes')], [1, 0]
        )

    def test_member_is_not_forgotten_by_accident_while_blobs_exist_only_on_members_that_are_down(self):
        cluster = self.cluster(kind=replica_testing.ReplicaCluster, own=[{}] * 5, extra={'cluster': {'replicas': 2}})
        voters = {voter['node'] for voter in cluster.settled(replicas=2)['voters']['members']}
        kept, *_ = (node for node in cluster.nodes if node.id in voters)
        lost = {node.id: node for node in cluster.nodes if node.id not in voters}
        client = cluster_testing.Node(kept.url, 60.0)
        for blob in replica_testing.random_blobs(1, 120, 100):  # A tenth of them is assigned to the two.
            client.push_blob('app', blob)
        for node in lost.values():
            cluster.kill(node.number)
        cluster.wait_status(lambda status: status['unavailable_blobs'] > 0, 'the blobs are counted', kept)
        first = min(lost)
        self.assertRegex(
            backup_testing.refusal('cluster', 'forget', first, kept.config), r'have \d+ blobs(.|\n)*--discard-blobs'
        )
        cluster.wait(
            lambda: cluster.hansa('cluster', 'forget', '--discard-blobs', first, kept.config), 60, 'the lease ends'
        )

    @pytest.mark.nightly
    def test_recovery_of_etcd_finds_the_shares_on_the_former_members(self):
        cluster = self.cluster(kind=replica_testing.ReplicaCluster, own=[{}] * 4, extra={'cluster': {'replicas': 2}})
        cluster.settled(replicas=2)
        client = cluster_testing.Node(cluster.urls[0], 60.0)
        digests = [client.push_blob('app', blob) for blob in replica_testing.random_blobs(1, 30, 1000)]
        cluster.wait_replicas(digests, 2)
        old_id = cluster.nodes[0].id
        cluster.stop()
        first = cluster.nodes[0]
        cluster.hansa('cluster', 'recover', '--discard-newer', first.config)
        cluster.start(first.number)
        cluster.tool.join_url = cluster.hansa('cluster', 'token', first.config).stdout.strip()
        for node in cluster.nodes[1:]:
            for name in ('cluster', 'etcd'):
                if (node.data / name).exists():
                    (node.data / name).rename(node.directory / f'old-{name}')
            cluster.start(node.number)
        if first.id != old_id:
            cluster.wait(
                lambda: cluster.hansa('cluster', 'forget', old_id, first.config),
                replica_testing.SECONDS,
                'the old id is gone',
            )
        for client in cluster.clients(60.0):
            for digest in digests:
                client.blob('app', digest)
        cluster.wait_replicas(digests, 2)


class Mistakes(hansa_testing.TestCase):
    def test_single_node_refuses_the_command(self):
        self.assertIn(
            'not part of a cluster', backup_testing.refusal('cluster', 'replicas', '2', self.server().config_file)
        )

    def test_bad_settings_are_explained(self):
        bucket = {'storageDriver': {'name': 's3', 'bucket': 'images', 'region': 'us-east-1'}}
        for cluster, storage, message in [
            ({'replicas': 1}, {}, 'cluster.replicas.*all or a number from 2 to 16'),
            ({'node': {'zone': 'a b'}}, {}, 'cluster.node.zone.*letters'),
            ({'node': {'weight': 0}}, {}, 'cluster.node.weight.*drain it'),
            ({'extraCopies': {'size': 'big'}}, {}, 'cluster.extraCopies.size.*10GiB'),
            ({'replicas': 3}, bucket, 'cluster.replicas.*only to a cluster on disks'),
        ]:
            file = self.directory / 'config.json'
            file.write_text(
                json.dumps({'storage': {'rootDirectory': str(self.directory / 'data'), **storage}, 'cluster': cluster})
            )
            self.assertRegex(backup_testing.refusal('verify', file), message)
