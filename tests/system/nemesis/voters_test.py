"""Tests the loss of etcd data: a voter is wiped while another is down (H3), or all voters are rolled back while the
views keep their state (H2d)."""

import json
import shutil
import time

import pytest

import cluster_testing

pytestmark = pytest.mark.nightly

TAGS = 30


class WipedVoter(cluster_testing.TestCase):
    def test_voter_wiped_while_another_is_down_loses_no_commit_and_rejoins(self):
        cluster = self.cluster()
        one, two, three = cluster.nodes
        members = {m['ID'] for m in cluster.tool.voters()}
        client = cluster.clients(30.0)[0]
        # Call the nodes A, B and C. Kill B and its etcd, so that only A and C store the following commits.
        cluster.kill(2, etcd=True)
        digests = {}

        def push(number):
            digests[f'v{number}'] = client.push_image('wiped/app', f'v{number}', seed=number)[0]
            return True

        cluster.wait(lambda: push(0), 30, 'a push with two voters of three')
        for number in range(1, TAGS):
            push(number)
        cluster.wipe_voter(3)
        cluster.start(3, wait=False)
        # A alone is not a quorum, and the wiped voter C must not help to form one.
        with cluster.paused(one.etcd_pid):
            cluster.start(2, wait=False)
            time.sleep(5)  # long enough for B and a wiped C to elect a leader, if they could
            self.assertIsNone(cluster.etcd_leader(), 'a wiped voter formed a quorum')
        cluster.wait(lambda: cluster.etcd_leader() is not None, 60, 'A and B elect a leader')
        # Node B starts listening once its view is confirmed, which is some time after etcd has a leader.
        cluster.wait(lambda: one.is_ready() and two.is_ready(), 60, 'the nodes of A and B are ready')
        for number in (1, 2):
            reader = cluster_testing.Node(cluster.urls[number - 1], 30.0)
            for tag, digest in digests.items():
                self.assertEqual(reader.tag('wiped/app', tag), (digest, False))
        now = set()

        def three_again():
            now.clear()
            now.update(m['ID'] for m in cluster.tool.voters())
            return len(now) == 3 and now != members  # the old member stays listed until it is removed

        cluster.wait(three_again, 120, 'the wiped voter rejoins without operator action')
        self.assertEqual(len(now & members), 2, 'the wiped voter must come back under another member id')
        cluster.wait_ready(60)
        reader = cluster_testing.Node(cluster.urls[2], 30.0)
        for tag, digest in digests.items():
            self.assertEqual(reader.tag('wiped/app', tag), (digest, False))
        reader.push_image('wiped/app', 'after')


class EtcdRollback(cluster_testing.TestCase):
    def test_etcd_rollback_raises_an_alarm_and_no_wrong_tag_is_served(self):
        cluster = self.cluster()
        clients = cluster.clients(30.0)
        old = {f'v{n}': clients[0].push_image('back/app', f'v{n}', seed=n)[0] for n in range(5)}
        copies = self.copy_or_restore_etcd(cluster, None)
        cluster.wait(lambda: clients[1].check_tag('back/app', 'v0', old['v0']), 60, 'reads succeed again')
        new = {}

        def move(n):
            new[f'v{n}'] = clients[1].push_image('back/app', f'v{n}', seed=100 + n)[0]
            return True

        for number in range(8):
            cluster.wait(lambda n=number: move(n), 30, 'a push')
        for client in clients:
            self.assertEqual(client.tag('back/app', 'v1'), (new['v1'], False))
        self.copy_or_restore_etcd(cluster, copies)
        # Every response must either be marked stale or match the rolled-back store.
        wrong, recovered, end = [], set(), time.monotonic() + 60
        while len(recovered) < len(clients) and time.monotonic() < end:
            for client in clients:
                for tag in ('v1', 'v7'):
                    try:
                        digest, stale = client.tag('back/app', tag)
                    except cluster_testing.TRANSIENT:
                        continue
                    if not stale and digest != old.get(tag):
                        wrong.append((client.url, tag, digest))
                    elif not stale:
                        recovered.add(client.url)
        self.assertEqual(wrong, [], 'responses came from the discarded history')
        self.assertEqual(len(recovered), 3, f'only these nodes recovered: {recovered}\n{cluster.log()}')
        text = cluster.hansa('cluster', 'status', cluster.nodes[0].config, check=False)
        self.assertIn('rewound', (text.stdout + text.stderr).lower() + cluster.log().lower())
        alarms = [json.dumps(tool_status(node)) for node in cluster.nodes]
        self.assertTrue(any('"alarm": "rewound"' in text for text in alarms), alarms)

    def copy_or_restore_etcd(self, cluster, copies):
        """Pauses all nodes, stops all etcds, saves or restores etcd's data, and resumes the nodes.

        If `copies` is None, saves the data and returns the copies. Otherwise restores `copies`. The views are not
        changed.
        """
        directories = [node.data / 'etcd' / 'member' for node in cluster.nodes]
        nodes = [node.pid for node in cluster.nodes]
        for pid in nodes:  # keep the nodes from restarting etcd meanwhile
            cluster.pause(pid)
        for node in cluster.nodes:
            pid = node.etcd_pid
            cluster_testing.tool.send(pid, 15)
            self.assertTrue(node.wait_end(pid, 30) or not cluster_testing.tool.command_line(pid))
        made = []
        for number, directory in enumerate(directories):
            if copies is None:
                made.append(self.directory / f'copy{number}')
                shutil.copytree(directory, made[-1])
            else:
                shutil.rmtree(directory)
                shutil.copytree(copies[number], directory)
        time.sleep(cluster_testing.LEASE_WAIT)  # a real restore takes longer than a read lease lasts
        for pid in nodes:
            cluster.resume(pid)
        cluster.wait(lambda: cluster.etcd_leader() is not None, 60, 'etcd is back')
        return made


def tool_status(node):
    status, body = cluster_testing.tool.get(node.url + '/v2/_hansa/cluster')
    return json.loads(body) if status == 200 else {}
