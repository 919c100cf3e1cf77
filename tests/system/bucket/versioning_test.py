"""Switches on versioning under running nodes, on a store that then ignores the condition of a write."""

import concurrent.futures
import functools
import json
import signal
import threading

import bucket_testing
import ceph
import cluster_testing
import hansa_testing
import store_models
import store_proxy
import tcp_link

SECONDS = 60
CONFIG = b'{}'
MANIFEST = cluster_testing.manifest_of(CONFIG, [])


def put_tag(server, tag):
    body, headers = json.dumps(MANIFEST).encode(), {'Content-Type': hansa_testing.OCI_MANIFEST}
    return server.request('PUT', f'/v2/app/manifests/{tag}', body, headers)


def tags_of(server):
    return set(json.loads(server.request('GET', '/v2/app/tags/list').body)['tags'])


class CephModel(store_models.S3):
    """Also names the version in a read, and keeps the object from before versioning as the version `null`."""

    def __init__(self):
        self.unversioned, self.current = {}, {}
        self.denies_versions = False
        super().__init__()

    def ask(self, call, handler):
        if 'versionId' in handler.query:
            if self.denies_versions:
                return store_models.xml_error(403, 'AccessDenied', '')
            if handler.query['versionId'] == 'null' and call.key in self.unversioned:
                return store_models.Answer(200, {}, self.unversioned[call.key])
            return store_models.xml_error(404, 'NoSuchKey', '')
        with self.state:  # The object and its version change together.
            answer = super().ask(call, handler)
            version = answer.headers.get('x-amz-version-id')
            if answer.status == 200 and call.operation in store_models.STORING:
                self.current[call.key] = version
                if not version:
                    self.unversioned[call.key] = handler.body
            elif answer.status == 200 and call.operation == 'get' and self.current.get(call.key):
                answer.headers['x-amz-version-id'] = self.current[call.key]
        return answer

    def set_versioning(self, enabled):
        with self.state:
            self.versioning = 'ceph16' if enabled else None

    def config(self, url=None):
        return self.store.config(url or self.url)


class Scenarios:
    def node(self, name, url=None):
        """Starts a node that its peers reach through `node.link`."""
        link = self.enterContext(tcp_link.Link(None))
        link.target_host, link.target = '127.0.0.2', link.port
        config = self.store.config(url)
        config['cluster'] |= {'node': {'peer': link.name, 'listen': link.target_host}, 'readLease': '0s'}
        node = self.server(name, config=config)
        node.link = link
        return node

    def pair(self, url_of_second=None):
        """Returns two nodes whose link is cut. The repository has the tag `before`."""
        nodes = self.node('a'), self.node('b', url_of_second)
        nodes[0].push_blob('app', CONFIG)
        self.assertEqual(put_tag(nodes[1], 'before').status, 201)
        for node in nodes:
            node.link.down = True
        return nodes

    def test_cut_off_nodes_lose_no_acknowledged_tag_and_resume(self):
        nodes, acknowledged = self.pair(), {'before'}

        def push_until_refused(node):
            for number in range(100):
                if put_tag(node, tag := f'{node.port}-{number}').status != 201:
                    return
                acknowledged.add(tag)
                if len(acknowledged) >= 6:
                    self.store.set_versioning(True)
            self.fail('the node keeps accepting pushes')

        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(push_until_refused, nodes))
        for node in nodes:
            node.await_problem('suspend versioning')
            hansa_testing.wait_for(lambda node=node: 'conditions_ignored' in node.log(), SECONDS, 'the problem')
            refused = put_tag(node, 'refused')
            self.assertEqual(refused.status, 503)
            self.assertIn(b'versioning', refused.body)
            self.assertEqual(tags_of(node), acknowledged)

        self.store.set_versioning(False)
        for node in nodes:
            hansa_testing.wait_for(lambda node=node: put_tag(node, node.port).status == 201, SECONDS, 'a push')
        for node in nodes:
            self.assertLessEqual(acknowledged | {str(one.port) for one in nodes}, tags_of(node))

    def replace_an_acknowledged_entry(self):
        """Returns the node whose late write has replaced the entry of the tag `acknowledged`. The other is dead."""
        proxy, held = self.proxy(), threading.Event()
        first, second = self.pair(proxy.url)

        def hold(handler, request):
            held.set()
            store_proxy.hang(handler, request)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            with proxy.failing(store_proxy.only(lambda one: one.kind == 'PUT' and '/log/entry/' in one.path, hold)):
                late = pool.submit(put_tag, second, 'late')
                self.assertTrue(held.wait(SECONDS))
                self.assertEqual(put_tag(first, 'acknowledged').status, 201)
                first.stop(signal.SIGKILL)
                self.store.set_versioning(True)
            self.assertEqual(late.result().status, 503)
        return second

    def test_tag_survives_a_late_write_of_its_entry_and_the_loss_of_its_node(self):
        second = self.replace_an_acknowledged_entry()
        self.assertEqual(tags_of(second), {'before', 'acknowledged'})
        second.stop(signal.SIGKILL)
        self.store.set_versioning(False)
        self.assertLessEqual({'before', 'acknowledged'}, tags_of(self.node('c')))

    def test_starts_backups_and_restores_of_the_log_work_meanwhile(self):
        node = self.node('a')
        image = bucket_testing.client(node).push_image('app', 'v1')
        node.stop()
        self.store.set_versioning(True)
        self.assertIn('1 tag', bucket_testing.hansa(node, 'backup', self.directory / 'backup').stdout)
        bucket_testing.hansa(node, 'metadata', 'restore-log', 'latest', '--credentials', 'keep')
        new = self.node('b')
        bucket_testing.pull(bucket_testing.client(new), 'app', 'v1', image)
        new.await_problem('suspend versioning')
        self.store.set_versioning(False)
        hansa_testing.wait_for(
            lambda: new.request('DELETE', '/v2/app/manifests/v1').status == 202, SECONDS, 'writes resume'
        )

    def test_new_registry_is_refused(self):
        self.store.set_versioning(True)
        self.assertIn('suspend versioning', self.refused_start(self.store.config()))


class OnTheModel(Scenarios, bucket_testing.TestCase):
    @functools.cached_property
    def store(self):
        return self.enterContext(CephModel())

    def test_node_that_may_not_read_versions_names_the_permission_and_loses_nothing(self):
        self.store.denies_versions = True
        second = self.replace_an_acknowledged_entry()
        self.store.set_versioning(False)

        def is_safe():
            """The node may have read the original entry just before its own write replaced it."""
            listed = second.request('GET', '/v2/app/tags/list')
            if listed.status == 200 and b'acknowledged' in listed.body:
                return True
            self.assertEqual(put_tag(second, 'refused').status, 503)
            return b's3:GetObjectVersion' in second.request('GET', '/v2/_hansa/cluster').body

        hansa_testing.wait_for(is_safe, SECONDS, 'the node has the tag or names the permission')
        self.store.denies_versions = False
        hansa_testing.wait_for(lambda: put_tag(second, 'after').status == 201, SECONDS, 'a push')
        for node in (second, self.node('c')):
            self.assertLessEqual({'before', 'acknowledged', 'after'}, tags_of(node))


class OnCeph(Scenarios, ceph.TestCase):
    pass


class OnAmazon(bucket_testing.TestCase):
    def test_versioning_refuses_no_push_and_no_key_collects_versions(self):
        model = self.enterContext(store_models.S3())
        node = self.server(config=model.config())
        model.versioning = 'amazon'
        node.push_image('app', 'v1')
        node.await_problem(None)
        self.assertEqual(set(model.versions.values()), {1})
