"""Follows the entries of docs/how-to/runbook.md that repair members, blobs or metadata, after a crash."""
import shutil
import signal

import pytest

import backup_testing as bk
import bucket_testing as bt
import cluster_testing as ct
import hansa_testing as ht
import recovery_testing as rt
from recovery_testing import OPERATION, SECONDS

pytestmark = pytest.mark.nightly
RUNBOOK = rt.Guide('runbook.md')


def damage_layers(root, ledger):
    """Corrupts the layer of one image and removes that of another. Returns {tag: layer}."""
    layers = dict([(tag, image[1][1]) for tag, image in ledger.tags.items()
                   if image and (root / bk.file_of(image[1][1])).exists()][:2])
    corrupt, missing = (root / bk.file_of(layer) for layer in layers.values())
    corrupt.chmod(0o600)
    corrupt.write_bytes(bytes(corrupt.stat().st_size))
    missing.unlink()
    return layers


class Members(rt.TestCase):
    def test_unreachable_node_is_replaced_at_its_address(self):
        cluster = self.cluster()
        first, _, lost = cluster.nodes
        cluster.lead(lost)
        name = lost.id
        cluster.crash_under_load([lost])
        cluster.wait(lambda: f'member {lost.name} is down' in str(cluster.status()['degraded']), SECONDS, 'the status', 0.25)
        RUNBOOK.refusal('hansa cluster may-stop', first.config)
        shutil.rmtree(lost.data)
        cluster.tool.join_url = OPERATION.run('hansa cluster token CONFIG', CONFIG=first.config).stdout.strip()
        cluster.start(lost.number)
        cluster.forget(name)
        cluster.go_on()

    def test_member_that_is_down_is_forgotten_and_another_is_drained(self):
        cluster = self.cluster(nodes=5, extra={'cluster': {'replicas': 2}})
        _, lost, drained = cluster.voters()
        cluster.crash_under_load([lost, drained])
        cluster.start(drained.number)
        cluster.nodes.remove(lost)
        cluster.forget(lost.id)
        cluster.go_on()
        OPERATION.run('hansa cluster drain NAME CONFIG', NAME=drained.id, CONFIG=drained.config)
        cluster.wait(lambda: len(cluster.nodes[0].members()) == 3 and drained not in cluster.voters(), SECONDS, 'it has left', 0.5)
        cluster.crash([drained])
        cluster.nodes.remove(drained)
        cluster.go_on()


class Blobs(rt.TestCase):
    def test_cluster_repairs_what_a_scrub_finds(self):
        cluster = self.cluster()
        node = cluster.nodes[0]
        cluster.go_on()
        cluster.crash_under_load()
        layers = damage_layers(node.data, cluster.ledger).values()
        cluster.start_all()
        bk.hansa(*RUNBOOK.words('hansa scrub', node.config), check=False)
        cluster.wait(lambda: all(ht.sha256((node.data / bk.file_of(layer)).read_bytes()) == layer for layer in layers),
                     SECONDS, 'the repair')
        cluster.go_on()

    def test_single_node_lists_the_damage_and_pushes_repair_it(self):
        server, ledger = self.server(port=ht.free_port()), rt.Ledger()
        url = f'http://127.0.0.1:{server.port}'
        with ledger.load([url] * 3):
            server.stop(signal.SIGKILL)
        layers = damage_layers(server.root, ledger)
        server.start()
        report = bk.hansa(*RUNBOOK.words('hansa scrub', server.config_file), check=False).stdout
        for tag, layer in layers.items():
            self.assertIn(layer, report)
            ct.Node(url).push_image(rt.REPOSITORY, tag, layers=1)
        RUNBOOK.run('hansa scrub', server.config_file)
        ledger.check(url)


class Bucket(bt.TestCase):
    def test_lost_commit_log_is_restored_from_a_view(self):
        guide, ledger = rt.Guide('run-on-a-bucket.md'), rt.Ledger()
        server = self.server(config=self.store.config(), port=ht.free_port())
        url, places = f'http://127.0.0.1:{server.port}', {'CONFIG': server.config_file}
        with ledger.load([url] * 3):
            server.stop(signal.SIGKILL)
        for key in self.store.own('log'):
            self.store.delete(key)
        guide.run('hansa metadata restore-log latest CONFIG', '--discard-newer', '--credentials', 'keep', **places)
        server.start()
        guide.run('hansa scrub CONFIG', **places)
        guide.run('hansa cluster clear-alarm CONFIG', **places)
        ledger.push(url)
        ledger.check(url)
