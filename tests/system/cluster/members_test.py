"""Tests membership: requests that span nodes, the operator commands, and draining, forgetting and joining members."""

import json
import random
import re
import socket

import pytest

import cluster_testing
import continuous_pushes
import hansa_testing


def path_of(location):
    return re.sub(r'^https?://[^/]+', '', location)


class ThreeMembers(cluster_testing.SharedCluster):
    def test_an_upload_session_is_continued_through_other_nodes(self):
        one, two, three = self.cluster.clients()
        parts = [random.Random(n).randbytes(300_000) for n in range(3)]
        data = b''.join(parts)
        at = path_of(one.expect(202, 'POST', '/v2/session/app/blobs/uploads/').headers['Location'])
        offset = 0
        for client, part in zip((two, three, one), parts):
            span = f'{offset}-{offset + len(part) - 1}'
            response = client.expect(202, 'PATCH', at, part, {**hansa_testing.OCTETS, 'Content-Range': span})
            at, offset = path_of(response.headers['Location']), offset + len(part)
        self.assertEqual(three.expect(204, 'GET', at).headers['Range'], f'0-{len(data) - 1}')
        wrong = two.expect(416, 'PATCH', at, b'x', {**hansa_testing.OCTETS, 'Content-Range': '5-5'})
        self.assertIn(b'BLOB_UPLOAD', wrong.body)
        separator = '&' if '?' in at else '?'
        three.expect(201, 'PUT', f'{at}{separator}digest={hansa_testing.sha256(data)}', b'', hansa_testing.OCTETS)
        for client in (one, two, three):
            self.assertEqual(client.blob('session/app', hansa_testing.sha256(data)).body, data)
        # A client that missed the response can repeat the request through another node.
        two.expect(201, 'PUT', f'{at}{separator}digest={hansa_testing.sha256(data)}', b'', hansa_testing.OCTETS)

    def test_a_session_is_cancelled_through_another_node(self):
        one, two, _ = self.cluster.clients()
        at = path_of(one.expect(202, 'POST', '/v2/session/app/blobs/uploads/').headers['Location'])
        two.expect(204, 'DELETE', at)
        one.expect(404, 'GET', at)

    def test_image_pushed_through_one_node_is_mounted_and_deleted_through_others(self):
        one, two, three = self.cluster.clients()
        digest, blobs = one.push_image('mount/from', 'v1')
        three.expect(201, 'POST', f'/v2/mount/to/blobs/uploads/?mount={blobs[1]}&from=mount/from')
        two.blob('mount/to', blobs[1])
        two.expect(202, 'DELETE', f'/v2/mount/from/manifests/{digest}')
        for client in (one, two, three):
            self.assertEqual(client.tag('mount/from', 'v1'), (None, False))
            client.expect(404, 'GET', f'/v2/mount/from/manifests/{digest}')

    def test_status_lists_the_members(self):
        for node in self.cluster.nodes:

            def sees_all(node=node):
                members = continuous_pushes.status(self.cluster, node)['members']
                self.assertEqual(sorted(m['id'] for m in members), sorted(n.id for n in self.cluster.nodes))
                return all(m['alive'] and m['state'] == 'active' and m['in_layout'] for m in members)

            self.cluster.wait(sees_all, 30, 'the node sees all members')
            text = self.cluster.hansa('cluster', 'status', node.config, check=False).stdout
            for other in self.cluster.nodes:
                self.assertIn(other.id, text)

    def test_members_report_the_same_cluster_and_a_differing_setting_as_drift(self):
        seen = [continuous_pushes.status(self.cluster, n) for n in self.cluster.nodes]
        self.assertEqual(len({status['cluster'] for status in seen}), 1)
        self.assertTrue(seen[0]['cluster'])
        self.assertEqual([status['drift'] for status in seen], [[], [], []])
        node = self.cluster.nodes[0]
        config = json.loads(node.config.read_text())
        before = json.dumps(config)
        config['storage']['gcDelay'] = '2h'
        try:
            self.restart_with(node, json.dumps(config))
            drift = continuous_pushes.status(self.cluster, node)['drift']
            self.assertEqual([rule['rule'] for rule in drift], ['storage.gcDelay'])
            done = self.cluster.hansa('cluster', 'status', node.config, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertRegex(done.stdout, f'drift: storage.gcDelay .*{node.name}')
        finally:
            self.restart_with(node, before)

    def restart_with(self, node, text):
        self.cluster.terminate(node.number)
        node.config.write_text(text)
        self.cluster.start(node.number)

    def test_an_unknown_member_is_a_clear_error(self):
        config = self.cluster.nodes[0].config
        for verb in ('drain', 'undrain', 'forget', 'may-stop'):
            done = self.cluster.hansa('cluster', verb, 'no-such-node', config, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn('no-such-node', done.stderr + done.stdout)

    def test_any_member_may_stop_when_all_are_fully_replicated(self):
        self.cluster.clients()[0].push_image('stop/app', 'v1')
        for node in self.cluster.nodes:
            self.cluster.wait(
                lambda n=node: (
                    self.cluster.hansa(
                        'cluster', 'may-stop', n.id, self.cluster.nodes[0].config, check=False
                    ).returncode
                    == 0
                ),
                60,
                f'{node.id} may stop',
            )


class Leaving(cluster_testing.TestCase):
    def test_drained_member_leaves_and_rejoins_only_after_undrain(self):
        cluster = self.cluster()
        one, two, three = cluster.nodes
        digest, blobs = cluster_testing.Node(three.url).push_image('leave/app', 'v1')
        cluster.hansa('cluster', 'drain', three.name, one.config)
        cluster.wait(
            lambda: all(m['id'] != three.id or m['state'] == 'gone' for m in cluster_testing.status_of(one)['members']),
            90,
            'the drained member is gone',
        )
        cluster.wait(
            lambda: cluster_testing.tool.get(three.url + '/readyz')[0] == 503,
            30,
            'the drained member fails its readiness check',
        )
        cluster.wait(lambda: cluster.hansa('cluster', 'may-stop', three.name, one.config), 60, 'the member may stop')
        cluster.kill(3, etcd=bool(three.etcd_pid))
        reader = cluster_testing.Node(two.url, 30.0)
        self.assertEqual(reader.tag('leave/app', 'v1'), (digest, False))
        for blob in blobs:
            reader.blob('leave/app', blob)
        reader.push_image('leave/app', 'v2')
        done = cluster.hansa('cluster', 'forget', two.id, one.config, check=False)
        self.assertNotEqual(done.returncode, 0, 'a live member must not be forgotten')
        with self.assertRaisesRegex(
            cluster_testing.tool.ClusterError, 'hansa cluster undrain', msg='a restart must not undo a drain'
        ):
            cluster.start(3)
        cluster.hansa('cluster', 'undrain', three.name, one.config)
        cluster.start(3)
        cluster.wait(lambda: sum(m['in_layout'] for m in one.members()) == 3, 60, 'the node is a member again')


class Moving(cluster_testing.TestCase):
    def test_member_refuses_the_join_url_of_another_cluster(self):
        one, other = self.cluster('one', nodes=1), self.cluster('other', nodes=1)
        url = one.hansa('cluster', 'token', one.nodes[0].config).stdout.strip()
        data = other.nodes[0].data
        other.wait(
            lambda: json.loads((data / 'disk.json').read_text())['watermark_number'], 60, 'the member has a watermark'
        )
        other.terminate(1)
        done = other.hansa('serve', '--join', url, other.nodes[0].config, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn('belongs to a different cluster', done.stderr + done.stdout)
        (data / 'cluster').rename(self.directory / 'moved')
        other.tool.join_url = url
        with self.assertRaisesRegex(cluster_testing.tool.ClusterError, 'which this cluster does not know'):
            other.start(1)
        (self.directory / 'moved').rename(data / 'cluster')
        other.start(1)

    @pytest.mark.nightly
    def test_unknown_member_joins_once_its_identity_is_moved_away(self):
        one, other = self.cluster('one', nodes=1), self.cluster('other', nodes=1)
        [node] = other.nodes
        other.clients()[0].push_image('app', 'v1')
        other.kill(1, etcd=True)
        for file in (node.data / 'cluster', node.data / 'etcd', node.data / 'disk.json', *node.data.glob('view.db*')):
            file.rename(self.directory / file.name)
        other.tool.join_url = one.hansa('cluster', 'token', one.nodes[0].config).stdout.strip()
        other.start(1)
        self.assertEqual(len(node.members()), 2)


def own_name():
    """Returns this machine's host name if it resolves only to local addresses, otherwise None."""
    name = socket.gethostname()
    try:
        for address in {info[4][0] for info in socket.getaddrinfo(name, None, socket.AF_INET)}:
            with socket.socket() as probe:
                probe.bind((address, 0))
    except OSError:
        return None
    return None if name == 'localhost' else name


class HostNode(cluster_testing.tool.Node):
    """A node that clients and members reach by the machine's host name."""

    def write_config(self):
        host = own_name()
        self.extra = {
            'http': hansa_testing.opened()['http'] | {'address': '0.0.0.0'},
            'cluster': {'node': {'url': f'http://{host}:{self.ports["http"]}', 'peer': f'{host}:{self.ports["peer"]}'}},
        }
        super().write_config()


class HostCluster(cluster_testing.TestCluster):
    __test__ = False

    def begin(self):
        self.tool.prepare(self.count, self.extra, HostNode)
        self.tool.up()


class ByName(cluster_testing.TestCase):
    def test_nodes_addressed_by_host_name_bootstrap_and_join_a_cluster(self):
        host = own_name()
        if not host:
            self.skipTest(f'the host name {socket.gethostname()} does not resolve to an address of this machine')
        cluster = self.cluster(kind=HostCluster, nodes=1)
        cluster.join(HostNode)
        cluster.wait(lambda: len(cluster.tool.voters()) == 2, 60, 'both nodes are voters')
        urls = {url for voter in cluster.tool.voters() for url in voter['peerURLs']}
        self.assertEqual(urls, {f'https://{host}:{node.ports["etcd_peer"]}' for node in cluster.nodes})
        one, two = cluster.clients(30.0)
        digest, blobs = one.push_image('named/app', 'v1')
        self.assertEqual(two.tag('named/app', 'v1'), (digest, False))
        two.blob('named/app', blobs[1])
        one.close()
        two.close()
