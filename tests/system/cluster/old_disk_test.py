"""Tests nodes whose data directory was restored from an old copy, or cloned and started twice.

A restored directory, in which some blobs are missing or corrupt, must get a new disk id. The node must hash each blob
before it trusts it, and no acknowledged image may be lost.

HANSA_OLD_DISKS: number of consecutive restores, and of clones (default 1; 2 with HANSA_FULL).
"""

import base64
import contextlib
import json
import os
import random
import re
import shutil
import signal
import subprocess
import threading

import pytest

import cluster_testing
import continuous_pushes
import hansa_testing

RESTORES = int(os.environ.get('HANSA_OLD_DISKS') or (2 if hansa_testing.FULL else 1))
IMAGES = 40  # images in the copy
PAUSE = 0.3  # seconds between a pusher's images


def blob_file(directory, digest):
    digits = digest.removeprefix('sha256:')
    return directory / 'blobs/sha256' / digits[:2] / digits


def disk_of(directory):
    return json.loads((directory / 'disk.json').read_text())['disk']


@pytest.mark.slow
class OldCopy(cluster_testing.TestCase):
    @pytest.mark.nightly
    def test_disk_restored_from_an_offline_copy_gets_a_new_id_and_is_repaired(self):
        self.restores(self.copy_at_rest)

    @pytest.mark.nightly
    def test_disk_restored_from_a_live_snapshot_gets_a_new_id_and_is_repaired(self):
        self.restores(self.copy_frozen)

    def restores(self, take_copy):
        cluster, rng = self.cluster(), random.Random(21)
        self.before = {}
        client = cluster_testing.Node(cluster.urls[0], 30.0)
        for number in range(IMAGES):
            self.before[f'v{number}'] = client.push_image('old/app', f'v{number}', seed=number, layer_size=100_000)
        for turn in range(RESTORES):
            self.restore(cluster, rng, turn, take_copy)

    def copy_at_rest(self, cluster, victim, copy):
        etcd = victim.etcd_pid
        cluster.terminate(victim.number)
        if etcd:  # the copy includes etcd's data
            cluster_testing.tool.send(etcd, signal.SIGTERM)
            cluster.wait(lambda: not cluster_testing.tool.command_line(etcd), 30, 'its etcd has exited')
        shutil.copytree(victim.data, copy)
        cluster.start(victim.number)

    def copy_frozen(self, _, victim, copy):
        cluster_testing.copy_frozen(victim, copy)

    def restore(self, cluster, rng, turn, take_copy):
        victim = cluster.nodes[rng.randrange(len(cluster.nodes))]
        blobs = sorted({blob for digest, parts in self.before.values() for blob in (digest, *parts)})
        cluster.wait(
            lambda: all(cluster_testing.has_blob(victim, blob) for blob in blobs),
            60,
            'the node stores every blob before the copy',
        )
        copy = self.directory / f'copy{turn}'
        take_copy(cluster, victim, copy)
        pushers = [continuous_pushes.Pusher(f'old/p{turn}-{n}', cluster, pause=PAUSE) for n in range(2)]
        for pusher in pushers:
            pusher.start()
        cluster.wait(lambda: all(len(p.done) > 8 for p in pushers), 60, 'pushes are in progress')
        voter = next(m['ID'] for m in cluster.tool.voters() if m['name'] == victim.id)
        threading.Event().wait(rng.random())  # fail at a random time
        cluster.kill(victim.number, etcd=bool(victim.etcd_pid))
        for pusher in pushers:
            pusher.unavailable = {victim.number}
        shutil.rmtree(victim.data)
        shutil.move(copy, victim.data)
        old_disk = disk_of(victim.data)
        lost, damaged = rng.sample(blobs, 20)[:10], rng.sample(blobs, 20)[10:]
        for blob in lost:
            blob_file(victim.data, blob).unlink(missing_ok=True)
        for blob in set(damaged) - set(lost):
            self.damage(blob_file(victim.data, blob), rng)
        cluster.start(victim.number)
        for pusher in pushers:
            pusher.unavailable = set()
        self.assertNotEqual(disk_of(victim.data), old_disk, 'a restored copy must get a new disk id')
        self.serves_nothing_wrong(victim, blobs)
        for pusher in pushers:
            pusher.end()
        cluster.wait(
            lambda: [m for m in cluster.tool.voters() if m['name'] == victim.id and m['ID'] != voter],
            120,
            'the rolled-back etcd is a voter again under a new member id',
        )
        continuous_pushes.check_all(self, cluster, pushers, f'after restore {turn + 1}', self.before)
        cluster.settled()

    def damage(self, file, rng):
        data = bytearray(file.read_bytes())
        data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        file.write_bytes(data)

    def serves_nothing_wrong(self, victim, blobs):
        """Verifies that the node never serves corrupt bytes, even right after it starts."""
        reader = cluster_testing.Node(victim.url, 30.0)
        for blob in blobs:
            try:
                response = reader.request('GET', f'/v2/old/app/blobs/{blob}')
            except cluster_testing.NO_ANSWER:
                continue  # the node aborted the response because the blob is corrupt
            if response.status == 200:
                self.assertEqual(hansa_testing.sha256(response.body), blob)
        reader.close()


@pytest.mark.nightly
class BriefRollback(cluster_testing.TestCase):
    def test_brief_disk_rollback_replaces_the_voter_but_keeps_the_node(self):
        """No watermark was written after the copy, so only etcd reveals the rollback. The leader knows which entries
        the voter had acknowledged."""
        cluster = self.cluster()
        client = cluster_testing.Node(cluster.urls[0], 30.0)
        image = client.push_image('old/app', 'v1')
        client.close()
        cluster.settled()
        leader = cluster.wait_leader()
        victim = next(node for node in cluster.nodes if node is not leader)
        voter = next(m['ID'] for m in cluster.tool.voters() if m['name'] == victim.id)
        copy = self.directory / 'copy'
        cluster_testing.copy_frozen(victim, copy)
        for number in range(20):  # writes that every voter acknowledges but no node watches
            key, value = (base64.b64encode(text.encode()).decode() for text in (f'elsewhere/{number}', 'text'))
            cluster.etcd_any('/v3/kv/put', {'key': key, 'value': value})
        cluster.kill(victim.number, etcd=True)
        shutil.rmtree(victim.data)
        shutil.move(copy, victim.data)
        cluster.start(victim.number)
        cluster.wait(
            lambda: [m for m in cluster.tool.voters() if m['name'] == victim.id and m['ID'] != voter],
            120,
            'the rolled-back etcd is a voter again under a new member id',
        )
        cluster.settled()
        for client in cluster.clients(30.0):
            self.assertEqual(client.tag('old/app', 'v1'), (image[0], False))
            client.close()


@pytest.mark.slow
class RollbackOfTheQuorum(cluster_testing.TestCase):
    """A restored voter elects one that was down, while the only voter with the newest commits is away. No node can know
    of the loss until that one returns."""

    @pytest.mark.nightly
    def test_a_voter_that_stalls_on_lost_entries_raises_the_alarm_and_is_replaced(self):
        self.lose_commits(reuse_term=False)

    def test_a_voter_that_follows_with_other_data_raises_the_alarm_and_is_replaced(self):
        """The restored voter has forgotten an election, so the next one normally has the same term. Raft then takes the
        different entries for equal."""
        self.lose_commits(reuse_term=True)

    def lose_commits(self, reuse_term):
        cluster = self.cluster()
        kept, _ = self.push(cluster, cluster.nodes[0], 'kept')
        cluster.settled()
        leader = cluster.wait_leader()
        restored, other = (node for node in cluster.nodes if node is not leader)
        behind, witness = (leader, other) if reuse_term else (other, leader)
        voter = next(m['ID'] for m in cluster.tool.voters() if m['name'] == witness.id)
        cluster_testing.copy_frozen(restored, self.directory / 'copy')
        cluster.kill(behind.number, etcd=True)
        self.push(cluster, witness, 'lost')
        for node in (witness, restored):
            cluster.kill(node.number, etcd=True)
        shutil.rmtree(restored.data)
        shutil.move(self.directory / 'copy', restored.data)
        cluster.start(behind.number, wait=False)
        cluster.start(restored.number)
        for number in range(5):
            self.push(cluster, restored, f'new{number}')
        cluster.compact()
        cluster.start(witness.number, wait=False)

        def alarms():
            return {continuous_pushes.status(cluster, node)['metadata']['alarm'] for node in cluster.nodes}

        cluster.wait(lambda: alarms() == {'rewound'}, 90, 'every node has the alarm', pause=0.25)
        cluster.wait(
            lambda: [m for m in cluster.tool.voters() if m['name'] == witness.id and m['ID'] != voter],
            120,
            'the etcd with the lost entries is replaced',
        )
        self.assertTrue((witness.data / 'etcd/member.old-1').is_dir(), 'the lost entries are archived')
        for node in cluster.nodes:  # An operator would remove the members that the log names.
            for names in re.findall(r'the data of etcd at (.*?) differs', node.log.read_text()):
                self.assertEqual(names, f'https://127.0.0.1:{witness.ports["etcd"]}')
        cluster.hansa('cluster', 'clear-alarm', behind.config)
        cluster.wait(lambda: alarms() == {''}, 30, 'one command has cleared the alarm on all nodes', pause=0.25)
        cluster.settled()
        for client in cluster.clients(30.0):
            self.assertEqual([client.tag('old/app', tag)[0] for tag in ('kept', 'lost')], [kept, None])
            client.close()

    def push(self, cluster, node, tag):
        pushed = []
        with contextlib.closing(cluster_testing.Node(node.url, 30.0)) as client:
            cluster.wait(lambda: not pushed.append(client.push_image('old/app', tag)), 60, f'{tag} is pushed')
        return pushed[0]


@pytest.mark.slow
@pytest.mark.nightly
class Clone(cluster_testing.TestCase):
    def test_a_second_node_on_a_copy_of_a_running_nodes_directory_is_refused(self):
        cluster, rng = self.cluster(), random.Random(22)
        for turn in range(RESTORES):
            original = cluster.nodes[rng.randrange(len(cluster.nodes))]
            pushers = [continuous_pushes.Pusher(f'clone/p{turn}-{n}', cluster, pause=PAUSE) for n in range(2)]
            for pusher in pushers:
                pusher.start()
            cluster.wait(lambda: all(len(p.done) > 3 for p in pushers), 60, 'pushes are in progress')
            clone = self.copy_of(original, turn)
            with open(clone.log, 'ab') as log:
                clone.child = subprocess.Popen(
                    [str(hansa_testing.BINARY), 'serve', str(clone.config)],
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                )
            self.addCleanup(self.end, clone)
            cluster.wait(lambda: clone.child.poll() is not None, 60, 'the clone has exited')
            self.assertNotEqual(clone.child.returncode, 0)
            self.assertIn('another process is alive', clone.log_tail())
            self.assertIsNone(clone.etcd_pid, 'the clone must not run an etcd')
            self.assertNotRegex(original.log.read_text(errors='replace'), 'another process|the other process')
            for pusher in pushers:
                pusher.end()
            continuous_pushes.check_all(self, cluster, pushers, f'after clone {turn + 1}')
            self.assertEqual(sum(p.refused for p in pushers), 0, 'pushes failed while the clone was running')
            cluster.settled()

    def copy_of(self, node, turn):
        """Copies a running node's directory and gives the copy its own ports, like a cloned machine."""
        ports = dict(zip(('http', 'peer', 'etcd', 'etcd_peer'), cluster_testing.tool.free_ports(4)))
        clone = cluster_testing.tool.Node(self.directory / f'twin{turn}', node.number, ports, node.etcd_binary)
        clone.write_config()
        # Ignore errors, because the running node creates and deletes files during the copy.
        subprocess.run(['cp', '-a', str(node.data), str(clone.data)], check=False, stderr=subprocess.DEVNULL)
        return clone

    def end(self, node):
        for pid in (node.child.pid if node.child.poll() is None else None, node.etcd_pid):
            if pid:
                cluster_testing.tool.send(pid, 9)
        node.child.wait(10)
