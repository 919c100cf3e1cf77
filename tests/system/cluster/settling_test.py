"""Tests TestCluster.settled(), on which other tests rely."""

import concurrent.futures
import contextlib
import sqlite3
import threading

import pytest

import cluster_testing
import live_database
import replica_testing
import settling


class Settled(cluster_testing.TestCase):
    def test_it_waits_for_a_member_and_for_its_replicas_and_view(self):
        cluster = self.cluster(kind=cluster_testing.DisposableCluster)
        absent, client = cluster.nodes[2], cluster_testing.Node(cluster.urls[0], 60.0)
        cluster.kill(absent.number)
        blobs = replica_testing.random_blobs(1, 20, 300_000)
        digests = set()
        for blob in blobs:
            cluster.wait(lambda blob=blob: digests.add(client.push_blob('app', blob)) is None, 60, 'a push')
        with pytest.raises(AssertionError, match='the members are'):
            cluster.settled(nodes=cluster.nodes[:2], seconds=0)
        revision = cluster_testing.status_of(cluster.nodes[0])['revision']
        cluster.start(absent.number, wait=False)
        cluster.settled(seconds=60)
        self.assertEqual(digests - replica_testing.stored(absent), set())
        self.assertGreaterEqual(cluster_testing.status_of(absent)['revision'], revision)
        self.assertGreater(settling.goal_of(absent, cluster_testing.status_of(absent)).watermark, len(blobs))

    def test_it_reads_a_whole_state_of_a_database_whose_writer_takes_no_locks(self):
        file, done = self.directory / 'view.db', threading.Event()
        writer = sqlite3.connect(f'file:{file}?vfs=unix-none', uri=True, check_same_thread=False, autocommit=True)
        self.enterContext(contextlib.closing(writer))
        writer.executescript(
            'PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF; '
            'PRAGMA wal_autocheckpoint=300; CREATE TABLE kv(version, padding); '
            'WITH n(i) AS (VALUES(1) UNION SELECT i + 1 FROM n WHERE i < 100) '
            'INSERT INTO kv SELECT 0, zeroblob(3000) FROM n'
        )

        def write():
            while not done.wait(0.001):
                writer.execute('UPDATE kv SET version = version + 1')

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writing = pool.submit(write)
            try:
                states = [live_database.query(file, 'SELECT DISTINCT version FROM kv') for _ in range(150)]
            finally:
                done.set()
            writing.result()
        self.assertEqual([state for state in states if len(state) != 1], [])
        self.assertGreater(states[-1], states[0])
