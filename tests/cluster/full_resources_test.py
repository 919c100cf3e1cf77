"""Every full resource has a way out that works while it is full.

Each class is a row of the table. It fills one resource on real nodes and then does only what the messages say.
lib/full_resources.py checks that the health is true meanwhile, that pulls never stop, and that pushes work again within
five minutes plus the configured grace periods.
"""
import cluster_testing as ct
import full_resources as fr
import hansa_testing as ht
import namespace_testing as nt

# --- disks ---


# --- quotas ---

class QuotaRow(fr.Row):
    """The grace period is an hour, so the way out cannot rely on a collection."""
    status, health_when_full, credential, layer_size = 413, 'healthy', nt.ROOT, 400_000

    def start(self):
        server = self.server(config={'http': {'auth': {'localUsers': True}}})
        nt.create_root(server.config_file)
        nt.create_namespace(fr.members_of(server)[0].url, 'team', quota={'maxBytes': 1 << 20})
        return server


class QuotaOfTaggedImages(QuotaRow, ht.TestCase):
    def follow(self, advice):
        advice.says('tagged images take .*: delete images')
        self.delete(self.pushed)


class QuotaOfReplacedImages(QuotaRow, ht.TestCase):
    def push(self, client, number):
        return client.push_image(self.repository, 'latest', seed=number, layers=1, layer_size=self.layer_size)[0]

    def follow(self, advice):
        advice.run('hansa space prune')


class QuotaOfBlobsWithoutAManifest(QuotaRow, ht.TestCase):
    def fill(self):
        with self.client() as client:
            for number in range(10):
                client.push_blob(self.repository, bytes([number]) * self.layer_size)

    def follow(self, advice):
        advice.run('hansa space prune')


# --- the history ---

class HistoryBytes(fr.Row, ht.TestCase):
    status, health_when_full, credential, layer_size = 413, 'healthy', nt.ROOT, 50_000
    history, namespace = {}, {'quota': {'maxBytes': 200_000}}

    def start(self):
        server = self.server(users={'root': 'root-secret'}, config={
            'http': {'accessControl': {'adminPolicy': {'users': ['root'], 'actions': ht.ALL_ACTIONS}}},
            'extensions': {'history': self.history}})
        nt.create_namespace(f'http://127.0.0.1:{server.port}', 'team', **self.namespace)
        return server

    def push(self, client, number):
        self.delete([super().push(client, number)])

    def follow(self, advice):
        advice.run('hansa history purge').says(r'purged \d+ manifests')


class HistoryChanges(HistoryBytes):
    status, history, namespace = 429, {'maxKeptChanges': 10}, {}


# --- etcd ---
