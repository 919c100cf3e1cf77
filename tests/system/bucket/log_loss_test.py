"""Deletes items of the commit log, and follows the advice of each message. No tag may be lost without a flag."""

import json
import shutil
import signal

import pytest

import bucket_testing
import cluster_testing
import hansa_testing
import store_servers

TAGS = 6
RESTORE = ('metadata', 'restore-log', 'latest')


def status_of(server):
    return json.loads(bucket_testing.hansa(server, 'cluster', 'status', '--json', check=False).stdout)


class LogInBucket(bucket_testing.TestCase):
    def config(self):
        return self.store.config()

    def items(self, series):
        """Returns the keys of the entries or the trim points, oldest first."""
        return sorted(key for key in self.store.own('log') if f'/log/{series}/' in key)

    def delete(self, keys):
        for key in keys:
            self.store.delete(key)

    def node(self):
        return self.server(bucket_testing.new_directory(), config=self.config())

    def setUp(self):
        super().setUp()
        self.first = self.node()
        self.images = {f'v{n}': bucket_testing.client(self.first).push_image('app', f'v{n}') for n in range(TAGS)}

    def assert_new_node_has_all_tags(self):
        client = bucket_testing.client(self.node())
        for tag, image in self.images.items():
            bucket_testing.pull(client, 'app', tag, image)
        client.push_image('app', 'later')

    def restore_elsewhere(self, *flags):
        """Runs the restore on a machine that has no view."""
        machine = hansa_testing.Server(
            self.directory / bucket_testing.new_directory(), config=self.config(), ready=False
        )
        machine.config_file.write_text(json.dumps(machine.config))
        return bucket_testing.hansa(machine, *RESTORE, *flags, check=False)

    def test_new_node_names_the_checkpoint_command_which_repairs_a_gap(self):
        cluster_testing.freeze(self.first.process.pid)  # It must not repair the log before the new node has seen it.
        self.addCleanup(self.first.process.send_signal, signal.SIGCONT)
        self.delete(self.items('entry')[8:9])
        output = self.refused_start(self.config())
        self.assertIn('hansa cluster checkpoint', output)
        self.assertNotIn('etcd', output)
        self.first.process.send_signal(signal.SIGCONT)
        hansa_testing.wait_for(
            lambda: bucket_testing.hansa(self.first, 'cluster', 'checkpoint', check=False).returncode == 0,
            60,
            'a checkpoint',
        )
        self.first.stop(signal.SIGKILL)
        self.assert_new_node_has_all_tags()

    def test_restore_refuses_to_discard_and_names_the_node_that_repairs_the_log(self):
        self.first.stop(signal.SIGKILL)
        self.delete(self.items('entry')[:-3])
        refusal = self.restore_elsewhere()
        self.assertEqual(refusal.returncode, 1, refusal.stdout)
        self.assertRegex(refusal.stderr, r'at least \d+ log entries with at least \d+ tag.*start it.*--discard-newer')
        self.first.start()
        self.first.stop()
        self.assert_new_node_has_all_tags()

    @pytest.mark.nightly  # tests/system/recovery/views_test.py covers the list in CI.
    def test_node_lists_the_changes_that_a_restore_has_discarded(self):
        self.first.stop(signal.SIGKILL)
        self.delete(self.items('entry')[8:9])
        restored = self.restore_elsewhere('--discard-newer', '--credentials', 'keep')
        self.assertEqual(restored.returncode, 0, restored.stderr)
        self.first.start()
        [report] = self.first.root.rglob('lost-changes-1.txt')
        self.assertIn(f'lost  tag/app:v{TAGS - 1} was sha256:', report.read_text())

    def test_read_only_node_saves_its_view_for_the_restore_that_it_names(self):
        def loses_its_end():
            """If the node appends an entry meanwhile, the log has an end again, and the node repairs it."""
            self.delete(self.items('entry') + self.items('trim'))
            done = bucket_testing.hansa(self.first, 'cluster', 'checkpoint', check=False)
            if done.returncode == 0:  # The end of a repaired log is in its checkpoint, so begin with a new registry.
                self.first.stop()
                del self.store
                self.setUp()
                return False
            self.assertIn('hansa metadata restore-log latest', done.stderr)
            return True

        hansa_testing.wait_for(loses_its_end, 120, 'a read-only node')
        self.assertIn('has saved its view', json.dumps(status_of(self.first)))
        self.assertNotEqual(status_of(self.first)['health'], 'healthy')
        bucket_testing.client(self.first).expect(503, 'DELETE', '/v2/app/manifests/v1')
        hansa_testing.wait_for(
            lambda: self.first.request('GET', '/v2/app/manifests/v0').status == 200, 30, 'a stale pull'
        )
        self.first.stop(signal.SIGKILL)
        shutil.rmtree(self.first.root)
        restored = self.restore_elsewhere()
        self.assertEqual(restored.returncode, 0, restored.stderr)
        self.assertEqual('cannot be listed' in restored.stdout, isinstance(self, LogInTable), restored.stdout)
        self.assert_new_node_has_all_tags()


class LogInTable(LogInBucket):
    def config(self):
        return self.store.config(cacheDriver=store_servers.dynamodb_driver(bucket_testing.server_url('dynamodb')))

    def call(self, operation, **arguments):
        """The test server checks only the form of a signature."""
        headers = {
            'X-Amz-Target': f'DynamoDB_20120810.{operation}',
            'Content-Type': 'application/x-amz-json-1.0',
            'X-Amz-Date': '20260101T000000Z',
            'Authorization': 'AWS4-HMAC-SHA256 Credential=test/20260101/us-east-1/dynamodb/aws4_request, '
            'SignedHeaders=host, Signature=0',
        }
        body = json.dumps({'TableName': 'HansaLog', **arguments})
        return json.loads(store_servers.request(bucket_testing.server_url('dynamodb'), 'POST', '/', body, headers))

    def items(self, series):
        cluster = json.loads(self.store.get('_hansa/cluster.json'))['cluster']
        name = self.call('DescribeTable')['Table']['KeySchema'][0]['AttributeName']
        keys, page = [], {}
        while True:
            page = self.call('Scan', **({'ExclusiveStartKey': page['LastEvaluatedKey']} if page else {}))
            keys += [item[name]['S'] for item in page['Items']]
            if 'LastEvaluatedKey' not in page:
                return [{name: {'S': key}} for key in sorted(keys) if key.startswith(f'_hansa/{cluster}/{series}/')]

    def delete(self, keys):
        for key in keys:
            self.call('DeleteItem', Key=key)


@pytest.mark.slow
class IdleNodes(bucket_testing.TestCase):
    @pytest.mark.nightly
    def test_gap_is_repaired_without_any_command(self):
        """Lasts as long as the interval between two inspections, which is a minute."""
        server = self.server(config=self.store.config())
        images = {f'v{n}': bucket_testing.client(server).push_image('app', f'v{n}') for n in range(TAGS)}
        self.store.delete(sorted(key for key in self.store.own('log') if '/entry/' in key)[8])
        hansa_testing.wait_for(lambda: 'repaired the commit log' in server.log(), 180, 'the repair')
        server.stop(signal.SIGKILL)
        client = bucket_testing.client(self.server('new', config=self.store.config()))
        for tag, image in images.items():
            bucket_testing.pull(client, 'app', tag, image)


class LastEntry(bucket_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.first = self.server(config=self.store.config())
        self.image = bucket_testing.client(self.first).push_image('app', 'v1')

    def delete_last_entry(self):
        self.store.delete(max(key for key in self.store.own('log') if '/entry/' in key))

    def test_new_node_learns_of_it_from_a_running_one(self):
        self.delete_last_entry()
        second = self.server('second', config=self.store.config())
        hansa_testing.wait_for(lambda: second.request('GET', '/v2/app/manifests/v1').status == 200, 60, 'the tag')
        bucket_testing.hansa(self.first, 'cluster', 'checkpoint')

    def test_restore_uses_the_view_on_its_machine(self):
        self.first.stop(signal.SIGKILL)
        self.delete_last_entry()
        bucket_testing.hansa(self.first, *RESTORE)
        bucket_testing.pull(
            bucket_testing.client(self.server('new', config=self.store.config())), 'app', 'v1', self.image
        )

    def test_discard_newer_says_what_it_has_discarded(self):
        bucket_testing.client(self.first).push_image('app', 'v2')
        bucket_testing.client(self.first).push_image('app', 'v3')
        self.first.stop(signal.SIGKILL)
        shutil.rmtree(self.first.root)
        self.store.delete(sorted(key for key in self.store.own('log') if '/entry/' in key)[-2])
        self.assertIn('--discard-newer', bucket_testing.hansa(self.first, *RESTORE, check=False).stderr)
        self.assertIn(
            '--credentials', bucket_testing.hansa(self.first, *RESTORE, '--discard-newer', check=False).stderr
        )
        restored = bucket_testing.hansa(self.first, *RESTORE, '--discard-newer', '--credentials', 'keep')
        self.assertIn('Discarded at least 2 log entries', restored.stdout)
        self.first.start()
        bucket_testing.pull(bucket_testing.client(self.first), 'app', 'v1', self.image)


class LostRevocation(bucket_testing.TestCase):
    def test_no_node_starts_until_an_unfinished_restore_is_repeated(self):
        server = self.server(config=self.store.config())
        bucket_testing.client(server).push_image('app', 'v1')
        server.stop()
        mistaken = ('metadata', 'restore-log', 'absent', '--credentials', 'suspend')
        self.assertIn('no checkpoint', bucket_testing.hansa(server, *mistaken, check=False).stderr)
        server.start()  # A refusal leaves no marker.
        server.stop()
        cluster = json.loads(self.store.get('_hansa/cluster.json'))['cluster']
        self.store.put(f'_hansa/{cluster}/unfinished-restore', b'left by a killed restore')
        self.assertIn('no checkpoint', bucket_testing.hansa(server, *mistaken, check=False).stderr)
        self.assertIn('--credentials', bucket_testing.hansa(server, *RESTORE, check=False).stderr)
        self.assertIn('run `hansa metadata restore-log` again', self.refused_start(self.store.config()))
        bucket_testing.hansa(server, *RESTORE, '--credentials', 'suspend')
        server.start()

    def test_restore_can_suspend_the_key_that_it_brings_back(self):
        config = self.store.config() | {'http': {'auth': {'apikey': True}}}
        server = self.server(users={'ann': 'secret'}, config=config)
        key = json.loads(server.request('POST', '/zot/auth/apikey', '{}', user='ann').body)
        before = set(self.store.own('log'))
        self.assertEqual(server.request('DELETE', f'/zot/auth/apikey?id={key["uuid"]}', user='ann').status, 200)
        server.stop(signal.SIGKILL)
        shutil.rmtree(server.root)
        for name in set(self.store.own('log')) - before:
            self.store.delete(name)
        bucket_testing.hansa(server, *RESTORE, '--discard-newer', '--credentials', 'suspend')
        server.start()
        self.assertEqual(server.request('GET', '/v2/', user=f'ann:{key["apiKey"]}').status, 401)
        self.assertTrue(
            json.loads(bucket_testing.hansa(server, 'auth', 'keys', '--json').stdout)['apiKeys'][0]['suspended']
        )
