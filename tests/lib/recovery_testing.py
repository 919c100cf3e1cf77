"""What the tests of tests/system/recovery share.

Each of them crashes a registry under pushes, follows a guide with the commands that the guide has, and then goes on: it
moves etcd's leadership to each voter, pushes, and checks a ledger of the acknowledged changes.
"""

import base64
import contextlib
import itertools
import json
import random
import re
import threading
import uuid

import backup_testing
import cluster_testing
import continuous_pushes
import hansa_testing

SECONDS = 180
REPOSITORY = 'team/app'
DATABASE = 'etcd/member/member/snap/db'
RECOVER = 'hansa cluster recover --discard-newer --credentials suspend CONFIG'


class Guide:
    """A page of docs/how-to."""

    def __init__(self, name):
        self.name = name
        self.text = ' '.join((hansa_testing.ROOT / 'docs/how-to' / name).read_text().replace('\\\n', '').split())

    def words(self, command, *more, **values):
        """Returns the arguments of a command that the page must contain. `values` replace words such as CONFIG."""
        assert command in self.text, f'{self.name} does not have `{command}`'
        return [*(values.get(word, word) for word in command.split()[1:]), *more]

    def run(self, command, *more, **values):
        return backup_testing.hansa(*self.words(command, *more, **values))

    def refusal(self, command, *more, **values):
        return backup_testing.refusal(*self.words(command, *more, **values))


RECOVERY, OPERATION = Guide('recover-a-cluster.md'), Guide('operate-a-cluster.md')


class Ledger:
    """The acknowledged changes. `tags` maps a tag to (digest, blobs), or to None after a delete."""

    def __init__(self, client=lambda url: cluster_testing.Node(url, 60.0)):
        self.client = client
        self.tags, self.through, self.numbers = {}, {}, itertools.count()

    def push(self, url):
        """Pushes an image through one node. Every fifth one is deleted again."""
        number = next(self.numbers)
        tag = f'v{number}'
        with contextlib.closing(self.client(url)) as client:
            image = client.push_image(REPOSITORY, tag, layers=1)
            if number % 5 == 4:
                client.expect(202, 'DELETE', f'/v2/{REPOSITORY}/manifests/{image[0]}')
                image = None
        self.through[tag], self.tags[tag] = url, image
        return True

    @contextlib.contextmanager
    def load(self, urls, pause=0.0):
        """Pushes through each node during the block, which begins after a random number of pushes."""
        stopping = threading.Event()

        def work(url):
            while not stopping.wait(pause):
                try:
                    self.push(url)
                except cluster_testing.TRANSIENT:
                    stopping.wait(0.1)

        threads = [threading.Thread(target=work, args=(url,)) for url in urls]
        for thread in threads:
            thread.start()
        try:
            self.await_more(random.randint(5, 15))
            yield
        finally:
            stopping.set()
            for thread in threads:
                thread.join()

    def await_more(self, count):
        wanted = len(self.tags) + count
        hansa_testing.wait_for(lambda: len(self.tags) >= wanted, SECONDS, f'{count} more pushes')

    def keep_only(self, tags):
        """Drops the other changes, whose loss a command has announced."""
        self.tags = {tag: self.tags[tag] for tag in tags}

    def check(self, url):
        with contextlib.closing(self.client(url)) as client:
            for tag, image in self.tags.items():
                client.check_tag(REPOSITORY, tag, image and image[0])
                for blob in image[1] if image else []:
                    client.blob(REPOSITORY, blob)


def etcd_of(minor):
    """Returns the etcd program of a version such as '3.5'."""
    installed = (hansa_testing.CLIENTS / f'etcd-{minor}/etcd', hansa_testing.CLIENTS / 'etcd')
    for program in (cluster_testing.tool.binaries()[1], *installed):
        if program.exists() and f'etcd Version: {minor}.' in hansa_testing.run(program, '--version').stdout:
            return str(program)
    return hansa_testing.missing_tool(f'etcd {minor} is not installed; run ./dev test --nightly=recovery')


def move_away(node, *names):
    for name in names:
        for path in node.data.glob(name):
            path.rename(node.data / f'_moved-{uuid.uuid4().hex}')


class Cluster(cluster_testing.DisposableCluster):
    """A cluster with a ledger, and with the steps that several procedures have."""

    def __init__(self, directory, nodes=3, extra=None, etcd=None, secret=None):
        """With a `secret`, the nodes find each other by cluster.discovery."""
        super().__init__(directory, nodes, extra)
        self.ledger, self.secret = Ledger(), secret
        self.tool.prepare(nodes, extra)
        for node in self.nodes:
            node.etcd_binary = etcd or node.etcd_binary
        self.write_configs()

    def write_configs(self):
        peers = [f'127.0.0.1:{node.ports["peer"]}' for node in self.nodes]
        for node in self.nodes:
            if self.secret:
                cluster_testing.tool.merge(
                    node.extra, {'cluster': {'discovery': {'nodes': peers, 'secret': self.secret}}}
                )
            node.write_config()

    def begin(self):
        self.tool.up(bootstrap=not self.secret)

    def voters(self):
        names = {voter['name'] for voter in self.tool.voters()}
        return [node for node in self.nodes if node.id in names]

    def crash_under_load(self, nodes=None):
        with self.ledger.load(self.urls):
            self.crash(nodes)

    def start_all(self, nodes=None):
        for node in self.nodes if nodes is None else nodes:
            self.start(node.number, wait=False)
        self.tool.wait_ready(SECONDS)

    def recover(self, survivors):
        """Follows "etcd has no quorum" up to the start of the chosen voter, and returns that voter."""

        def end_of_log(node):
            said = RECOVERY.refusal('hansa cluster recover CONFIG', CONFIG=node.config)
            return tuple(map(int, re.search(r'term (\d+), entry (\d+)', said).groups()))

        chosen = max(survivors, key=end_of_log) if len(survivors) > 1 else survivors[0]
        self.progress = RECOVERY.run(RECOVER, CONFIG=chosen.config).stderr
        self.start(chosen.number, wait=False)
        return chosen

    def rejoin(self, first):
        """Follows "After a restore or recovery" for all other nodes."""

        def has_url():
            self.tool.join_url = RECOVERY.run('hansa cluster token CONFIG', CONFIG=first.config).stdout.strip()
            return True

        if not self.secret:
            self.wait(has_url, SECONDS, 'the first member has started', pause=0.25)
        others = [node for node in self.nodes if node is not first]
        for node in others:
            move_away(node, 'cluster', 'etcd')
        self.start_all(others)

    def forget(self, name, *more):
        command = 'hansa cluster forget NAME CONFIG'
        self.wait(
            lambda: RECOVERY.run(command, *more, NAME=name, CONFIG=self.nodes[0].config), SECONDS, command, pause=0.5
        )

    def status(self):
        return continuous_pushes.status(self, self.nodes[0])

    def clear_alarm(self):
        RECOVERY.run('hansa cluster clear-alarm CONFIG', CONFIG=self.nodes[0].config)

    def lead(self, node):
        def leads():
            leader = self.etcd_leader()
            if leader not in (None, node):
                target = {'targetID': self.etcd_status(node)['header']['member_id']}
                leader.etcd_call('/v3/maintenance/transfer-leadership', target)
            return self.etcd_leader() is node

        self.wait(leads, SECONDS, f'node {node.number} leads etcd', pause=0.25)

    def assert_equal_voters(self):
        everything = base64.b64encode(b'\0').decode()
        request = {'key': everything, 'range_end': everything, 'revision': self.etcd_revision()}
        copies = {json.dumps(node.etcd_call('/v3/kv/range', request, 30.0)['kvs']) for node in self.voters()}
        assert len(copies) == 1, 'the voters have different data'

    def go_on(self):
        """Checks that the cluster is healthy, and that it loses nothing, whichever voter leads."""
        self.wait(lambda: len(self.voters()) == min(3, len(self.nodes)), SECONDS, 'all voters vote', pause=0.25)
        for voter in self.voters():
            self.lead(voter)
            for url in self.urls:
                self.wait(lambda: self.ledger.push(url), SECONDS, f'a push through {url}', pause=0.25)
            self.ledger.check(voter.url)
        self.assert_equal_voters()
        self.settled()
        assert self.status()['metadata']['alarm'] == '', self.log()


class TestCase(cluster_testing.TestCase):
    def cluster(self, name='cluster', kind=Cluster, **options):
        return super().cluster(name, kind, **options)
