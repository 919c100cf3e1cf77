"""Checks that this version reads the samples of format 1, and still writes the same input in the same way.

tests/data/format-1/README.md says what to do if a test fails. HANSA_RECORD_SAMPLES=1 writes the samples that are
missing.
"""

import contextlib
import hmac
import io
import json
import os
import random
import re
import sqlite3
import tarfile
import urllib.parse

import backup_testing
import bucket_testing
import cluster_testing
import external_etcd
import hansa_testing
import login_testing
import namespace_testing
import packed_values
import store_servers
import stored_formats
import zot_databases

SAMPLES = hansa_testing.ROOT / 'tests/data/format-1'
# names.txt lists each field with its C++ struct, whose name is not part of any format.
FORMER_STRUCT_NAMES = {
    'KindChangeTotals': 'ChangeTotals',
    'KindExplanation': 'Explanation',
    'SiteDifference': 'Difference',
    'SyncRound': 'RoundSummary',
    'Upstream': 'UpstreamStatus',
}
SETTINGS = {'storage': {'gc': False}, 'http': {'auth': {'localUsers': True, 'apikey': True}}}
# Nothing listens on the port of the upstream.
UPSTREAM = {'urls': ['http://127.0.0.1:1'], 'onDemand': True, 'maxRetries': 0, 'content': [{'prefix': 'hub/**'}]}
EXTENSIONS_WITH_VERBS = {'extensions': {'search': {'enable': True}, 'sync': {'registries': [UPSTREAM]}}}
# Matches a verb where the sources name it as a constant, in a request or in a registration of its handler.
PEER_VERB = re.compile(r'(?:_verb = |\.verb = |dispatch\.on\(|serve_always\(|UploadVerb::\w+: return )"([\w.]+)"')
# Optional hints in messages, which 0.1.0 does without. Their names must not get another meaning.
NO_LONGER_SENT = {'field SiteView disconnected'}
CONFIG = b'{"architecture":"amd64","os":"linux"}'
LAYER = random.Random(1).randbytes(700) * 100  # It is large enough to get a file of checksums.
IMAGE, DELETED = (json.dumps(cluster_testing.manifest_of(CONFIG, layers)).encode() for layers in ([LAYER], []))
SIGNATURE = json.dumps(
    cluster_testing.manifest_of(
        CONFIG, [], subject=hansa_testing.descriptor(hansa_testing.OCI_MANIFEST, IMAGE), artifactType='text/plain'
    )
).encode()


def files_in(directory):
    return {str(file.relative_to(directory)): file.read_bytes() for file in directory.rglob('*') if file.is_file()}


def sample(name, recording):
    """Returns the bytes of a sample. `recording` is a function that returns those of this run."""
    file = SAMPLES / name
    if os.environ.get('HANSA_RECORD_SAMPLES') and not file.exists():
        file.write_bytes(recording())
    return file.read_bytes()


def sample_files(name, files):
    """Like sample(), for {name: bytes}."""

    def pack():
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode='w:xz') as archive:
            for path, content in sorted(files.items()):
                entry = tarfile.TarInfo(path)
                entry.size = len(content)
                archive.addfile(entry, io.BytesIO(content))
        return packed.getvalue()

    with tarfile.open(fileobj=io.BytesIO(sample(f'{name}.tar.xz', pack))) as archive:
        return {entry.name: archive.extractfile(entry).read() for entry in archive}


def write_files(files, directory):
    for name, content in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)


def url_of(server):
    return f'http://127.0.0.1:{server.port}'


def fill(url, config_file):
    """The input of all samples."""
    namespace_testing.create_root(config_file)
    namespace_testing.create_namespace(
        url, 'team', {'root': 'owner'}, visibility='internal', description='The team', quota={'maxBytes': 10**6}
    )
    namespace_testing.create_robot(url, 'team', 'ci', 'writer')
    login_testing.create_key(url, 'root', namespace_testing.ROOT, label='laptop')
    with contextlib.closing(namespace_testing.Client(url)) as client:
        for blob in (CONFIG, LAYER):
            client.push_blob('team/app', blob)
        for reference, manifest in (('old', DELETED), ('v1', IMAGE), (hansa_testing.sha256(SIGNATURE), SIGNATURE)):
            client.push_manifest('team/app', reference, manifest)
        client.expect(202, 'DELETE', f'/v2/team/app/manifests/{hansa_testing.sha256(DELETED)}')


class Peer:
    """Calls a node as a peer of format 1 does. A body is a string with one character for each byte."""

    def __init__(self, node_id, address, secret):
        self.node_id, self.address, self.secret, self.boot = node_id, address, secret.hex().encode(), ''

    def mac(self, *parts):
        return hmac.digest(self.secret, ''.join(f'{len(part)}:{part}' for part in parts).encode(), 'sha256').hex()

    def call(self, verb, arguments, body=None):
        """Returns the status, the result or error, and the body."""
        fields = {
            'Arguments': json.dumps(arguments, separators=(',', ':')),
            'From': self.node_id,
            'To': self.node_id,
            'Boot': self.boot,
            'Nonce': os.urandom(16).hex(),
        }
        fields['Mac'] = self.mac('hansa peer call', 'POST', verb, *fields.values(), '0' if body is None else 'chunked')
        headers = {f'Hansa-{name}': urllib.parse.quote(value) for name, value in fields.items()}
        with contextlib.closing(cluster_testing.Node(f'http://{self.address}', 60.0)) as client:
            reply = client.request('POST', f'/v2/_hansa/peer/{verb}', body and iter([body.encode('latin-1')]), headers)
        text = urllib.parse.unquote(
            reply.headers[{200: 'Hansa-Result', 409: 'Hansa-Boot'}.get(reply.status, 'Hansa-Error')]
        )
        has_body = 'body' if 'Hansa-Body' in reply.headers else 'none'
        assert reply.headers['Hansa-Mac'] == self.mac(
            'hansa peer answer', fields['Nonce'], str(reply.status), text, has_body
        ), text
        if reply.status == 409 and not self.boot:
            self.boot = text
            return self.call(verb, arguments, body)
        return reply.status, json.loads(text), reply.body.decode('latin-1')


def describe_reply(verb, status, result, body):
    """Omits the parts of a peer's reply that depend on the moment."""
    if status != 200:
        del result['message']
    elif verb == 'ping':
        result = {name: result[name] for name in ('node', 'boot', 'leaving')}
    elif verb == 'address.probe':
        result['errors'] = list(map(bool, result['errors']))
    elif verb == 'view.part':
        result['sums'] = {prefix: '*' for prefix in result['sums'] if prefix.startswith('tag')}
    elif verb == 'view.copy':
        body = bool(body)  # It is encrypted.
    elif verb == 'search.copy':
        result, body = dict.fromkeys(result), body[: len('SQLite format 3')]
    elif verb.startswith('mirror.') and 'error' in result:
        result['error'] = '*'
    elif verb.startswith('log.') and body:
        with stored_formats.Fields(body.encode('latin-1')) as fields:
            fields.take('8s' if verb == 'log.position' else '')
            body = sorted({f'frame {stored_formats.read_frame(entry)[0]}' for (entry,) in fields.each('s')})
    return stored_formats.line(f'{verb} {status}', [result, body])


def requests_in(name):
    """Returns the lines of a file of requests, each as [verb, arguments] or [verb, arguments, body]."""
    return [json.loads(line) for line in (SAMPLES / f'{name}-requests.jsonl').read_text().splitlines()]


class FrozenFormat(hansa_testing.TestCase):
    maxDiff = None

    def check_description(self, name, lines):
        text = ''.join(f'{line}\n' for line in lines)
        self.assertEqual(sample(f'{name}.txt', text.encode).decode(), text)

    def check_replies(self, name, peer):
        replies = [describe_reply(verb, *peer.call(verb, *message)) for verb, *message in requests_in(name)]
        self.check_description(f'{name}-replies', replies)

    def check_content(self, url):
        """Checks that a registry serves the result of fill(), and takes a further push."""
        with contextlib.closing(namespace_testing.Client(url)) as client:
            bucket_testing.pull(
                client,
                'team/app',
                'v1',
                (hansa_testing.sha256(IMAGE), [hansa_testing.sha256(CONFIG), hansa_testing.sha256(LAYER)]),
            )
            client.expect(404, 'GET', f'/v2/team/app/manifests/{hansa_testing.sha256(DELETED)}')
            client.push_image('team/app', 'v2')
        for path, expected in (
            (f'/v2/team/app/referrers/{hansa_testing.sha256(IMAGE)}', hansa_testing.sha256(SIGNATURE)),
            (f'{namespace_testing.NAMESPACES}/team', '"visibility": "internal"'),
            (f'{namespace_testing.NAMESPACES}/team/robots', 'team/ci'),
            ('/zot/auth/apikey', 'laptop'),
            ('/v2/_hansa/activity', hansa_testing.sha256(DELETED)),
        ):
            self.assertIn(expected, json.dumps(namespace_testing.ok(url, 'GET', path)), path)


class OneNode(FrozenFormat):
    def filled_server(self):
        server = self.server(config=SETTINGS)
        fill(url_of(server), server.config_file)
        server.stop()
        return server

    def test_data_directory(self):
        root = self.filled_server().root
        files = {name: content for name, content in files_in(root).items() if 'reserve' not in name}
        with contextlib.closing(sqlite3.connect(root / 'hansa.db')) as database:
            # The tables of the catalog are derived from the records, and any version may rebuild them.
            schema = [
                ' '.join(sql.split())
                for (sql,) in database.execute(
                    "SELECT sql FROM sqlite_master WHERE sql NOT NULL AND tbl_name NOT LIKE 'catalog%' ORDER BY name"
                )
            ]
        self.check_description(
            'data-directory',
            [
                stored_formats.line('disk.json', json.loads(files['disk.json'])),
                *schema,
                *stored_formats.describe_files(
                    {name: content for name, content in files.items() if name.startswith('blobs/')}
                ),
                *stored_formats.describe_records(
                    {key: row[0] for key, row in cluster_testing.read_view(root / 'hansa.db').items()}
                ),
            ],
        )

        write_files(sample_files('data-directory', files), self.directory / 'sample/root')
        server = self.server('sample', config=SETTINGS)
        self.check_content(url_of(server))
        bucket_testing.hansa(server, 'scrub')

    def test_backup(self):
        bucket_testing.hansa(self.filled_server(), 'backup', self.directory / 'written')
        files = files_in(self.directory / 'written')
        self.check_description('backup', stored_formats.describe_backup(files))

        write_files(sample_files('backup', files), self.directory / 'sample')
        server = backup_testing.prepared_server(self, config=SETTINGS)
        bucket_testing.hansa(server, 'restore', '--credentials', 'keep', self.directory / 'sample')
        server.start()
        self.check_content(url_of(server))

    def test_no_key_or_field_was_renamed(self):
        """Also covers the kinds of records and messages that the other samples lack. New names are allowed."""
        names = {
            f'key {key}'
            for key in re.findall(r' = "(.+)";', (hansa_testing.ROOT / 'src/store/meta/key_names.h').read_text())
        }
        for source in (hansa_testing.ROOT / 'src').rglob('*.[ch]*'):
            if not source.stem.endswith('_test'):
                for kind, body in re.findall(
                    r'(?s)void for_fields\([\w:]*Is<([\w:]+)>(.*?)(?:\{\}|\n\})\n', source.read_text()
                ):
                    struct = FORMER_STRUCT_NAMES.get(kind, kind)
                    names.update(f'field {struct} {name}' for name in re.findall(r'\bfield(?:\.\w+)?\("(.+?)"', body))
        frozen = sample('names.txt', ''.join(f'{name}\n' for name in sorted(names)).encode).decode().splitlines()
        self.assertEqual(set(frozen) - names, NO_LONGER_SENT)

    def test_every_kind_of_record_has_a_sample(self):
        kinds = re.findall(r' = "(.+)";', (hansa_testing.ROOT / 'src/store/meta/key_names.h').read_text())
        keys = [json.loads(line)[0] for line in (SAMPLES / 'records.jsonl').read_text().splitlines()]
        missing = [
            kind for kind in kinds if not any(key.startswith(kind) if kind[-1] == '/' else key == kind for key in keys)
        ]
        self.assertEqual(missing, [], 'append a record of each new kind to records.jsonl')

    def test_every_peer_verb_has_a_sample(self):
        verbs = set()
        for source in (hansa_testing.ROOT / 'src').rglob('*.[ch]*'):
            if not source.stem.endswith('_test') and 'testing' not in source.parts:
                verbs.update(PEER_VERB.findall(source.read_text()))
        sampled = {verb for name in ('peer', 'bucket-peer') for verb, *_ in requests_in(name)}
        self.assertEqual(verbs, sampled - {'from.the.future'})


class Bucket(FrozenFormat):
    def node(self, name, store):
        config = SETTINGS | store.config(**SETTINGS['storage'])
        if name == 'sample':
            del config['cluster']['secretFile']  # The sample has none, which only a new registry needs.
        return self.server(name, config=config)

    def test_bucket(self):
        written, copy = bucket_testing.Store(), bucket_testing.Store()
        server = self.node('writer', written)
        fill(url_of(server), server.config_file)
        bucket_testing.hansa(server, 'cluster', 'checkpoint')
        namespace_testing.push(url_of(server), 'team/later')
        server.stop()
        objects = {key: written.get(key) for key in written.sizes()}
        self.check_description('bucket', stored_formats.describe_bucket(objects))

        for key, content in sample_files('bucket', objects).items():
            copy.put(key, content)
        url = url_of(self.node('sample', copy))
        self.check_content(url)
        self.assertEqual(namespace_testing.ok(url, 'GET', '/v2/team/later/tags/list')['tags'], ['v1'])

        lasting = [key for key in copy.sizes() if not key.startswith('_hansa/access-check-')]
        records = stored_formats.records_in_log({key: copy.get(key) for key in lasting})
        nodes = (json.loads(value) for key, value in records.items() if key.startswith(b'node/'))
        node = next(one for one in nodes if one['addresses']['client'] == url)
        stored_secret = json.loads(records[b'bucket-cluster'])['secret'].encode()
        secret = hmac.digest(stored_secret, b'hansa cluster secret\n', 'sha256')
        self.check_replies('bucket-peer', Peer(node['boot'], node['addresses']['peer'], secret))


class Table(FrozenFormat):
    """The commit log is in DynamoDB, and the blobs and checkpoints are in a bucket. The sample has a secretFile."""

    def node(self, name, store, table):
        driver = store_servers.dynamodb_driver(bucket_testing.server_url('dynamodb')) | {'versionTablename': table.name}
        return self.server(name, config=SETTINGS | store.config(cacheDriver=driver, **SETTINGS['storage']))

    def test_table_in_dynamodb(self):
        store, table = bucket_testing.Store(), zot_databases.Table()
        server = self.node('writer', store, table)
        fill(url_of(server), server.config_file)
        bucket_testing.hansa(server, 'cluster', 'checkpoint')
        namespace_testing.push(url_of(server), 'team/later')
        server.stop()
        written = {f'bucket/{key}': store.get(key) for key in store.sizes()}
        written['items.json'] = json.dumps(table.call('Scan')['Items']).encode()

        files = sample_files('table', written)
        table_name = json.loads(files['bucket/_hansa/cluster.json'])['metadata']['name']
        store, table = bucket_testing.Store(), zot_databases.Table(name=table_name)
        self.addCleanup(table.call, 'DeleteTable')
        for item in json.loads(files.pop('items.json')):
            table.call('PutItem', Item=item)
        for name, content in files.items():
            store.put(name.removeprefix('bucket/'), content)
        url = url_of(self.node('sample', store, table))
        self.check_content(url)
        self.assertEqual(namespace_testing.ok(url, 'GET', '/v2/team/later/tags/list')['tags'], ['v1'])


class Member(FrozenFormat):
    def member(self, name, files, config=SETTINGS):
        cluster = external_etcd.ExternalEtcdCluster(self.directory / name, 1, config)
        self.addCleanup(cluster.stop)
        start_etcds = cluster.restart_etcds

        def start_on_files():
            write_files(files, cluster.nodes[0].directory)
            start_etcds()

        cluster.restart_etcds = start_on_files
        cluster.begin()
        return cluster, cluster.nodes[0]

    def test_records_in_etcd_and_messages_of_peers(self):
        cluster, node = self.member('writer', {})
        fill(node.url, node.config)
        cluster.terminate(node.number)
        packed = {
            stored_formats.mask_text(row[0].decode())
            for row in cluster.etcd_range(cluster_testing.PREFIX + b'tag/', keys_only=False)
            if row[-1].startswith(packed_values.MARK)
        }
        self.check_description(
            'etcd',
            [
                *stored_formats.describe_files({'dictionary': packed_values.read_dictionary()}),
                *(f'packed {key}' for key in sorted(packed)),
                *stored_formats.describe_records({key: row[0] for key, row in cluster.etcd_records().items()}),
            ],
        )
        cluster.stop()

        # The sample has no view, so the member must read every record from etcd. etcd fills its log with 64 MB of
        # zeros.
        files = {
            name: content[: 1 << 20]
            for name, content in files_in(node.directory).items()
            if re.search(r'/blobs/|/disk\.json$|/snap/db$|\.wal$', name)
        }
        _, node = self.member('sample', sample_files('etcd', files), SETTINGS | EXTENSIONS_WITH_VERBS)
        self.check_content(node.url)
        namespace_testing.ok(node.url, 'GET', '/v2/_zot/ext/search?query={RepoListWithNewestImage{Results{Name}}}')

        secret = hmac.digest(external_etcd.HASH_KEY.encode(), b'hansa cluster secret', 'sha256')
        self.check_replies('peer', Peer(node.id, f'127.0.0.1:{node.ports["peer"]}', secret))
