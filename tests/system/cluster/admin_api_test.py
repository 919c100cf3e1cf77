"""Tests who may see the cluster's status and run its operations over HTTP."""

import base64
import json

import cluster_testing
import hansa_testing

STATUS = '/v2/_hansa/cluster'
USERS = {name: 'secret' for name in ('root', 'watcher', 'bob')}
RULES = {
    'repositories': {'**': {'anonymousPolicy': ['read'], 'defaultPolicy': hansa_testing.ALL_ACTIONS}},
    'adminPolicy': {'users': ['root']},
    'metrics': {'users': ['watcher']},
}


def login(user):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{user}:secret'.encode()).decode()} if user else {}


class AdminApi(cluster_testing.TestCase):
    def test_only_an_administrator_runs_operations(self):
        hansa_testing.htpasswd(self.directory / 'htpasswd', USERS)
        cluster = self.cluster(
            nodes=2,
            extra={'http': {'auth': {'htpasswd': {'path': str(self.directory / 'htpasswd')}}, 'accessControl': RULES}},
        )
        node, other = cluster.clients(60.0)[0], cluster.nodes[1].name
        for user, status, operation in ((None, 401, 401), ('bob', 403, 403), ('watcher', 200, 403)):
            node.expect(status, 'GET', STATUS, None, login(user))
            node.expect(operation, 'POST', f'{STATUS}/drain?member={other}', None, login(user))
        root = login('root')
        node.expect(403, 'POST', f'{STATUS}/clear-alarm', None, root | {'Origin': 'https://other.example'})
        node.expect(404, 'POST', f'{STATUS}/token', None, root)
        node.expect(400, 'POST', f'{STATUS}/drain', None, root)
        self.assertIn(
            'cleared', json.loads(node.expect(200, 'POST', f'{STATUS}/clear-alarm', None, root).body)['message']
        )
        self.assertIn(
            'may_stop', json.loads(node.expect(200, 'POST', f'{STATUS}/may-stop?member={other}', None, root).body)
        )
        members = json.loads(node.expect(200, 'GET', STATUS, None, root).body)['members']
        self.assertEqual([member['state'] for member in members], ['active'] * 2)
        node.expect(400, 'POST', f'{STATUS}/replicas', None, root)
        node.expect(400, 'POST', f'{STATUS}/replicas?count=2&member={other}', None, root)
        node.expect(400, 'POST', f'{STATUS}/clear-alarm?count=2', None, root)
        node.expect(412, 'POST', f'{STATUS}/replicas?count=3', None, root)
        node.expect(200, 'POST', f'{STATUS}/replicas?count=2', None, root)
        self.assertEqual(json.loads(node.expect(200, 'GET', STATUS, None, root).body)['layout']['replicas'], 2)
        hansa_testing.run(hansa_testing.BINARY, 'login', cluster.nodes[0].url, '--username', 'root', stdin='secret')
        for words in (['cluster', 'clear-alarm'], ['client-config', 'podman']):
            self.assertEqual(
                hansa_testing.run(hansa_testing.BINARY, *words).stdout,
                cluster.hansa(*words, cluster.nodes[0].config).stdout,
            )
        self.assertIn(
            f'{other} is alive', hansa_testing.run(hansa_testing.BINARY, 'cluster', 'forget', other, check=False).stderr
        )

    def test_there_is_no_administrator_without_access_control(self):
        for name, users, user in (('open', None, None), ('closed', USERS, 'root')):
            server = self.server(name, users=users)
            self.assertEqual(server.request('GET', STATUS, user=user).status, 200)
            self.assertEqual(server.request('POST', f'{STATUS}/clear-alarm', user=user).status, 403)
