"""Tests OpenID logins, sessions and API keys on three nodes behind haproxy, with etcd and on a bucket."""

import contextlib
import itertools
import json
import pathlib
import shutil
import tempfile
import uuid

import pytest

import bucket_testing
import cluster_testing
import hansa_testing
import openid_provider
import store_proxy
from login_testing import basic

TAGS = '/v2/app/tags/list'
USER = 'alice@example.org'


ADMIN = basic('admin', 'password')


class AdminNode(cluster_testing.Node):
    def request(self, method, path, body=None, headers=None):
        return super().request(method, path, body, ADMIN | (headers or {}))


class Logins:
    """The tests for both kinds of cluster. Each of them leaves the cluster healthy."""

    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        cls.addClassCleanup(shutil.rmtree, directory, ignore_errors=True)
        port = hansa_testing.free_port()
        cls.url = f'http://127.0.0.1:{port}'
        config = cls.enterClassContext(openid_provider.Provider(directory, [cls.url])).config(cls.url)
        hansa_testing.htpasswd(directory / 'htpasswd', {'admin': 'password'})
        hansa_testing.merge(
            config['http'],
            {
                'auth': {'htpasswd': {'path': str(directory / 'htpasswd')}},
                'accessControl': {
                    'repositories': {'**': {'policies': [{'groups': ['developers'], 'actions': ['read']}]}},
                    'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS},
                    'metrics': {'users': ['admin']},
                },
            },
        )
        cls.cluster = cls.make_cluster(directory / 'cluster', config)
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.begin()
        cls.enterClassContext(cluster_testing.Balancer(directory, cls.cluster.urls, health_checks=True, port=port))
        with contextlib.closing(AdminNode(cls.cluster.urls[0], 60)) as client:
            client.push_image('app', 'v1')

    def setUp(self):
        super().setUp()
        self.visitor = openid_provider.Visitor()

    def log_in(self):
        """Logs in through the balancer, and returns the headers of a request with the session."""
        response = self.visitor.log_in(self.url, 'alice')
        self.assertEqual(response.status, 201, self.cluster.log())
        return openid_provider.UI | {'Cookie': 'session=' + self.visitor.cookies(self.url)['session'].value}

    def create_key(self, session, url):
        """Returns the id of a new API key, and the headers of a request with it."""
        response = openid_provider.Visitor().request('POST', f'{url}/zot/auth/apikey', '{"label": "robot"}', session)
        self.assertEqual(response.status, 201, response.body)
        key = json.loads(response.body)
        return key['uuid'], basic(USER, key['apiKey'])

    def token_for(self, key):
        response = openid_provider.Visitor().request(
            'GET', f'{self.url}/v2/_hansa/token?scope=repository:app:pull', None, key
        )
        return {'Authorization': 'Bearer ' + json.loads(response.body)['token']}

    def statuses(self, headers, urls=None):
        return [
            openid_provider.Visitor().request('GET', url + TAGS, None, headers).status
            for url in urls or self.cluster.urls
        ]

    def served(self, url):
        """Visits `url` through the balancer. Returns the response and the node that sent it."""
        marker = uuid.uuid4().hex
        response = self.visitor.request('GET', url, None, {'User-Agent': marker})

        def nodes():
            return [node for node in self.cluster.nodes if marker in node.log.read_text()]

        self.cluster.wait(nodes, 30, 'a node logs the request')
        return response, nodes()[-1]

    def metric(self, name):
        """Returns the sum over all nodes."""
        total = 0
        for url in self.cluster.urls:
            with contextlib.closing(AdminNode(url, 60)) as client:
                total += client.metrics()[name]
        return total

    def commits(self):
        return self.metric('hansa_metadata_commits_total')

    def start_password_session(self, url):
        return openid_provider.Visitor().request('GET', f'{url}/v2/', None, ADMIN | openid_provider.UI).status

    def recover(self):
        """Waits until every node stores sessions. After an outage, a node can read a moment before it can commit."""

        def accepts_logins():
            return all(self.start_password_session(url) == 200 for url in [*self.cluster.urls, self.url])

        self.cluster.wait(accepts_logins, 120, 'every node accepts logins again', pause=0.2)

    def test_a_login_ends_on_another_node_and_outlasts_the_first_one(self):
        for _ in range(10):  # A busy machine can fail the health checks of two nodes for a moment.
            departure, first = self.served(f'{self.url}/zot/auth/login?provider=oidc')
            response, second = self.served(self.visitor.authorize(departure.location, 'alice'))
            self.assertEqual(response.status, 201, self.cluster.log())
            if first is not second:
                break
        self.assertIsNot(first, second)
        unfinished = openid_provider.Visitor()
        callback = unfinished.authorize(unfinished.start_login(first.url), 'alice')

        self.cluster.kill(first.number, etcd=True)
        self.addCleanup(self.recover)
        self.addCleanup(self.cluster.start, first.number)
        session = openid_provider.UI | {'Cookie': 'session=' + self.visitor.cookies(self.url)['session'].value}
        self.assertEqual(self.statuses(session, [self.url] * 3), [200] * 3)
        self.cluster.wait(
            lambda: openid_provider.Visitor().start_login(second.url), 120, 'the other nodes have a leader'
        )
        self.assertEqual(unfinished.request('GET', callback.replace(self.url, second.url)).status, 201)

    def test_a_logout_holds_on_all_nodes_at_once(self):
        for url in self.cluster.urls:
            session = self.log_in()
            self.assertEqual(self.statuses(session), [200] * 3)
            response = self.visitor.request('POST', f'{url}/zot/auth/logout', None, session)
            self.assertEqual((response.status, self.statuses(session)), (200, [401] * 3))
            self.assertIn('endSessionUrl', json.loads(response.body))

    def test_a_revoked_key_and_its_token_fail_on_all_nodes_at_once(self):
        session = self.log_in()
        for creator, revoker in itertools.pairwise([*self.cluster.urls, self.url]):
            key_id, key = self.create_key(session, creator)
            token = self.token_for(key)
            self.assertEqual(self.statuses(key) + self.statuses(token), [200] * 6)
            response = self.visitor.request('DELETE', f'{revoker}/zot/auth/apikey?id={key_id}', None, session)
            self.assertEqual((response.status, self.statuses(token) + self.statuses(key)), (200, [401] * 6))

    def test_a_node_that_missed_a_logout_refuses_the_session(self):
        session, (first, _, last) = self.log_in(), self.cluster.nodes
        self.assertEqual(self.statuses(session), [200] * 3)
        self.addCleanup(self.recover)
        with self.cluster.paused(last.pid):
            self.assertEqual(self.visitor.request('POST', f'{first.url}/zot/auth/logout', None, session).status, 200)
        self.assertEqual(self.statuses(session, [last.url]), [401])

    def test_repeated_requests_and_begun_logins_cause_no_commit(self):
        session = self.log_in()
        _, key = self.create_key(session, self.url)
        token = self.token_for(key)

        def causes_no_commit():  # Background work commits now and then, so one quiet round suffices.
            before = self.commits()
            for headers in (session, key, token) * 3:
                self.assertEqual(self.statuses(headers), [200] * 3)
                self.visitor.start_login(self.url)
            return self.commits() == before

        causes_no_commit()
        self.assertTrue(any(causes_no_commit() for _ in range(10)))

    def test_without_a_quorum_sessions_keep_reading_and_logins_get_503(self):
        session = self.log_in()
        _, key = self.create_key(session, self.url)
        self.assertEqual(self.statuses(session) + self.statuses(key), [200] * 6)
        callback = self.visitor.authorize(self.visitor.start_login(self.url), 'alice')
        node = self.cluster.urls[0]
        self.addCleanup(self.recover)
        with self.outage():
            self.cluster.wait(lambda: self.metric('hansa_read_lease_held') == 0, 60, 'the read leases have ended')
            self.assertEqual(self.statuses(session) + self.statuses(key), [200] * 6)
            for url in (f'{node}/zot/auth/login?provider=oidc', callback.replace(self.url, node)):
                self.assertEqual(self.visitor.request('GET', url).status, 503, url)
            self.assertEqual(self.start_password_session(node), 503)
        self.recover()
        # The refused callback has not spent its code, so the browser or the balancer can repeat it.
        self.assertEqual(self.visitor.request('GET', callback).status, 201, self.cluster.log())


@pytest.mark.slow
class EtcdLoginsTest(Logins, hansa_testing.TestCase):
    @classmethod
    def make_cluster(cls, directory, config):
        cluster_testing.TestCase.setUpClass()
        return cluster_testing.DisposableCluster(directory, extra=config)

    def outage(self):
        return self.cluster.paused(*(node.etcd_pid for node in self.cluster.nodes[1:]))


@pytest.mark.slow
@pytest.mark.nightly
class BucketLoginsTest(Logins, hansa_testing.TestCase):
    @classmethod
    def make_cluster(cls, directory, config):
        store = bucket_testing.Store()
        cls.proxy = store_proxy.Proxy(store.url)
        cls.addClassCleanup(cls.proxy.stop)
        hansa_testing.merge(config, store.config(cls.proxy.url))
        return bucket_testing.Cluster(directory, extra=config)

    def outage(self):
        return self.proxy.failing(store_proxy.error(503, 'SlowDown'))
