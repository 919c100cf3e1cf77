"""Every full resource has a way out that works while it is full.

Each class is a row of the table. It fills one resource on real nodes and then does only what the messages say.
lib/full_resources.py checks that the health is true meanwhile, that pulls never stop, and that pushes work again within
five minutes plus the configured grace periods.
"""

import contextlib
import os
import re
import signal
import time

import pytest

import cluster_testing
import full_etcd
import full_resources
import hansa_testing
import login_testing
import namespace_testing
import small_disks

# --- disks ---


class Disk(full_resources.Row):
    """A single node on a small disk."""

    mib, grace_seconds = 24, 16
    settings = {'storage': {'gcDelay': '4s'}}

    def start(self):
        self.disks = [small_disks.tmpfs(self, self.directory / 'disk', self.mib)]
        return self.server(root=self.disks[0] / 'root', config=self.settings)

    def while_waiting(self, advice):
        advice.run('hansa gc')


class ClusterDisks(Disk):
    """Three members, each on a small disk, of which etcd's log takes half."""

    mib = 256

    def start(self):
        cluster = cluster_testing.TestCluster(self.directory / 'cluster')
        cluster.tool.prepare(3, self.settings)
        self.disks = [small_disks.tmpfs(self, node.data, self.mib) for node in cluster.nodes]
        self.addCleanup(cluster.stop)
        cluster.tool.up()
        return cluster

    def while_waiting(self, advice):
        advice.says('`hansa gc` on every member')
        for member in self.members:
            full_resources.Advice(advice.text, member.config).run('hansa gc')


class OfImages:
    def fill(self):
        for self.layer_size in (4_000_000, 500_000):
            with contextlib.suppress(full_resources.Refused):
                super().fill()
        self.layer_size = 50_000
        try:
            super().fill()
        finally:
            self.layer_size = 2_000_000
            self.wait_health(('down',))

    def follow(self, advice):
        advice.says('delete images')
        self.delete(self.pushed)


class OfKeptContent(OfImages):
    settings = Disk.settings | {'extensions': {'history': {'keepContentFor': '336h'}}}

    def fill(self):
        with contextlib.suppress(full_resources.Refused):
            super().fill()
        self.delete(self.pushed)
        full_resources.Row.fill(self)

    def follow(self, advice):
        advice.run('hansa history purge')


class OfOneUpload:
    """The client of a layer that is larger than the disk gives up. The operator need not act."""

    health_when_full, layer_size = 'healthy', 2 * small_disks.MIB
    settings = {}  # A short gcDelay would let the upload expire.

    def fill(self):
        response = small_disks.upload_zeros(self.members[0].url, 'other/huge', self.mib)
        hansa_testing.wait_for(
            lambda: not any(list(disk.glob('**/staging/*sha256*')) for disk in self.disks), 20, 'the upload is gone'
        )
        self.wait_health(('healthy',))
        raise full_resources.Refused(response)

    def follow(self, advice):
        advice.says('this upload did not fit and was discarded')


class DiskFullOfImages(OfImages, Disk, hansa_testing.TestCase):
    pass


class DiskFullOfKeptContent(OfKeptContent, Disk, hansa_testing.TestCase):
    pass


class DiskFullOfOneUpload(OfOneUpload, Disk, hansa_testing.TestCase):
    pass


@pytest.mark.nightly
class ClusterFullOfImages(OfImages, ClusterDisks, cluster_testing.TestCase):
    pass


@pytest.mark.nightly
class ClusterFullOfKeptContent(OfKeptContent, ClusterDisks, cluster_testing.TestCase):
    pass


class ClusterFullOfOneUpload(OfOneUpload, ClusterDisks, cluster_testing.TestCase):
    pass


@pytest.mark.slow
@pytest.mark.nightly
class ClusterFilledByAnotherProgram(ClusterDisks, cluster_testing.TestCase):
    def take_all_space(self):
        for disk in self.disks:
            small_disks.take_blocks(disk)

    def fill(self):
        with self.client() as client:
            self.pushed = [self.push(client, next(self.numbers)) for _ in range(2)]
        self.deployment.wait(
            lambda: all((disk / 'etcd/reserve').exists() for disk in self.disks), 30, 'etcd has its reserve'
        )
        self.take_all_space()
        self.wait_health(('down',))
        super().fill()

    def while_full(self):
        """All machines restart twice, and the other program takes whatever that frees."""
        cluster = self.deployment
        for digest in self.pushed:
            with self.restarting():
                cluster.stop()
                self.take_all_space()
                for node in cluster.nodes:
                    cluster.start(node.number, wait=False)
            path = f'/v2/{self.repository}/manifests/{digest}'
            with contextlib.closing(cluster_testing.Node(cluster.urls[0], 30.0)) as client:
                cluster.wait(
                    lambda: client.request('DELETE', path).status in (202, 404),
                    60,
                    'a delete works',
                    full_resources.RETRY_PAUSE,
                )

    def follow(self, advice):
        advice.says('other files')
        for disk in self.disks:
            small_disks.give_back(disk)


# --- quotas ---


class QuotaRow(full_resources.Row):
    """The grace period is an hour, so the way out cannot rely on a collection."""

    status, health_when_full, credential, layer_size = 413, 'healthy', namespace_testing.ROOT, 400_000

    def start(self):
        server = self.server(config={'http': {'auth': {'localUsers': True}}})
        namespace_testing.create_root(server.config_file)
        namespace_testing.create_namespace(
            full_resources.members_of(server)[0].url, 'team', quota={'maxBytes': 1 << 20}
        )
        return server


class QuotaOfTaggedImages(QuotaRow, hansa_testing.TestCase):
    def follow(self, advice):
        advice.says('tagged images take .*: delete images')
        self.delete(self.pushed)


class QuotaOfReplacedImages(QuotaRow, hansa_testing.TestCase):
    def push(self, client, number):
        return client.push_image(self.repository, 'latest', seed=number, layers=1, layer_size=self.layer_size)[0]

    def follow(self, advice):
        advice.run('hansa space prune')


class QuotaOfBlobsWithoutAManifest(QuotaRow, hansa_testing.TestCase):
    def fill(self):
        with self.client() as client:
            for number in range(10):
                client.push_blob(self.repository, bytes([number]) * self.layer_size)

    def follow(self, advice):
        advice.run('hansa space prune')


# --- the history ---


class HistoryBytes(full_resources.Row, hansa_testing.TestCase):
    status, health_when_full, credential, layer_size = 413, 'healthy', namespace_testing.ROOT, 50_000
    history, namespace = {}, {'quota': {'maxBytes': 200_000}}

    def start(self):
        server = self.server(
            users={'root': 'root-secret'},
            config={
                'http': {'accessControl': {'adminPolicy': {'users': ['root'], 'actions': hansa_testing.ALL_ACTIONS}}},
                'extensions': {'history': self.history},
            },
        )
        namespace_testing.create_namespace(f'http://127.0.0.1:{server.port}', 'team', **self.namespace)
        return server

    def push(self, client, number):
        self.delete([super().push(client, number)])

    def follow(self, advice):
        advice.run('hansa history purge').says(r'purged \d+ manifests')


class HistoryChanges(HistoryBytes):
    status, history, namespace = 429, {'maxKeptChanges': 10}, {}


# --- etcd ---


@pytest.mark.slow
@pytest.mark.nightly
class ManagedEtcd(full_etcd.Row, cluster_testing.TestCase):
    def while_full(self):
        self.restart_all(lambda: self.exhaust(b'other/replaced'))
        self.wait_registered()
        self.assertEqual(self.cluster_status()['health'], 'down')

    def follow(self, advice):
        self.credential = self.patiently(
            lambda: login_testing.start_session(self.members[0].url, namespace_testing.ROOT)
        )
        advice.says('delete images')
        try:
            self.delete(self.pushed[1:])
        except (
            full_resources.Refused
        ) as refusal:  # The tombstones have used up the space for deletes, so these must go first.
            advice = full_resources.Advice(refusal.message, self.members[0].config)
        self.patiently(lambda: self.purge(advice))

    def while_waiting(self, advice):
        self.assertEqual(self.cluster_status()['metadata']['alarm'], '')
        if '`hansa gc`' in advice.text:
            self.patiently(lambda: advice.run('hansa gc'))

    def patiently(self, step):
        """Repeats a step while its error says to wait."""
        for _ in range(60):
            try:
                return step()
            except AssertionError as error:
                self.assertRegex(str(error), full_etcd.TRANSIENT)
            time.sleep(full_resources.RETRY_PAUSE)
        self.fail('waiting does not help')


@pytest.mark.nightly
class ManagedEtcdOfSmallImages(ManagedEtcd):
    """Images alone fill etcd. Their records share its pages, so a compaction frees few of those."""

    nodes, layers = 1, full_etcd.Row.layers[:8]
    fill, while_full = full_resources.Row.fill, full_resources.Row.while_full

    def push(self, client, number):
        self.layers = [*self.layers[:8], b'build %d' % number]
        client.push_blob(self.repository, self.layers[-1])
        return super().push(client, number)


@pytest.mark.nightly
class ManagedEtcdWithNothingToFree(full_etcd.Row, cluster_testing.TestCase):
    nodes, layers = 1, []

    def fill(self):
        self.occupy(62)
        self.deployment.wait(lambda: self.problem().says('will be refused at 80%'), 60, 'a warning', 0.5)
        with self.client() as client:
            self.pushed.append(self.push(client, next(self.numbers)))
            self.exhaust()
            self.push(client, next(self.numbers))

    def while_full(self):
        self.restart_all(self.exhaust_for_good)
        self.problem().says('NOSPACE')

    def exhaust_for_good(self):
        """Also fills the space that a defragmentation frees."""
        cluster = self.deployment
        for _ in range(3):
            for node in cluster.nodes:
                node.etcd_call('/v3/maintenance/defragment', {}, timeout=60.0)
            for alarm in cluster.etcd_any('/v3/maintenance/alarm', {}).get('alarms', []):
                cluster.etcd_any('/v3/maintenance/alarm', alarm | {'action': 'DEACTIVATE'})
            self.exhaust()

    def follow(self, advice):
        advice.says('raise cluster.metadata.managed.quota on all members and restart them in turn')
        for node in self.deployment.nodes:
            full_etcd.set_quota(node, 'managed', 2 * full_etcd.QUOTA)
            with self.restarting():
                self.deployment.terminate(node.number)
                self.deployment.start(node.number)


@pytest.mark.nightly
class ManagedEtcdOfThreeWithNothingToFree(ManagedEtcdWithNothingToFree):
    nodes = 3


@pytest.mark.slow
class ExternalEtcd(full_etcd.Row, cluster_testing.TestCase):
    kind, nodes, compacted = full_etcd.ExternalCluster, 1, None

    def while_full(self):
        self.restart_all(lambda: self.exhaust(b'other/replaced'))
        self.problem().says('NOSPACE')
        self.deployment.etcd_any('/v3/kv/range', {'key': 'AA==', 'revision': 1})  # Fails if Hansa has compacted etcd.

    def compact(self, advice):
        revision = advice.says(r'`etcdctl compact [^`]* (\d+)`')[1]
        if revision != self.compacted:
            for command in ('etcdctl compact', 'etcdctl defrag', 'etcdctl alarm'):
                advice.run(command, env=os.environ | {'ETCDCTL_ENDPOINTS': self.deployment.nodes[0].etcd_url('etcd')})
        self.compacted = revision

    def follow(self, advice):
        self.compact(self.problem())
        self.wait_registered()
        hansa_testing.wait_for(lambda: 'NOSPACE' not in str(self.cluster_status()), 60, 'the node sees the compaction')
        advice.says('delete images')
        for digest in self.pushed[1:]:
            self.with_compactions(lambda: self.delete([digest]))
        self.with_compactions(lambda: self.purge(advice))

    def with_compactions(self, removal):
        """Repeats a removal that was refused. Deletes must be refused before they have used up the quota."""
        for _ in range(20):
            try:
                return removal()
            except (full_resources.Refused, AssertionError) as error:
                self.assertFalse(isinstance(error, full_resources.Refused) and 'uses 100%' in error.message, error)
                if not re.search(full_etcd.TRANSIENT, str(error)):
                    self.compact(full_resources.Advice(str(error), self.members[0].config))
            time.sleep(full_resources.RETRY_PAUSE)
        self.fail('the compactions do not free enough')

    def while_waiting(self, advice):
        self.compact(advice)
        self.with_compactions(lambda: advice.run('hansa gc'))


# --- after a crash ---


class AfterCrash:
    """All processes are killed while the resource is full. The advice must work after the next start too."""

    pytestmark = [pytest.mark.nightly]

    def while_full(self):
        with self.restarting():
            if isinstance(self.deployment, hansa_testing.Server):
                self.deployment.config['http']['port'] = str(self.deployment.port)
                self.deployment.stop(signal.SIGKILL)
                self.deployment.start()
            else:
                self.deployment.crash()
                self.deployment.restart_etcds()
                for node in self.deployment.nodes:
                    self.deployment.start(node.number, wait=False)


class ClusterDisksAfterCrash(AfterCrash, ClusterFullOfImages):
    pass


class DiskAfterCrash(AfterCrash, DiskFullOfKeptContent):
    pass


class QuotaAfterCrash(AfterCrash, QuotaOfBlobsWithoutAManifest):
    pass


class HistoryAfterCrash(AfterCrash, HistoryBytes):
    pass


class ManagedEtcdAfterCrash(AfterCrash, ManagedEtcd):
    pass


class ExternalEtcdAfterCrash(AfterCrash, ExternalEtcd):
    pass
