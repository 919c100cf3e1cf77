"""Walks the server's own table of routes with every kind of caller."""
import json
import re

import bucket_testing as bt
import cache_testing as cache
import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import openid_provider as op
import tokens

REPOSITORY = 'team/app'
EVERYONE = {'anonymous', 'reader', 'writer', 'scoped key', 'revoked key', 'cache node', 'administrator', 'robot'}
READERS = {'reader', 'writer', 'scoped key', 'administrator', 'robot'}
# The callers that pass each permission. A route that declares another one, or none, fails the test.
ADMITTED = {'nothing': EVERYONE, 'identity': READERS, 'user': READERS - {'scoped key', 'robot'}, 'read': READERS,
            'read_or_ticket': READERS, 'push': {'writer', 'administrator', 'robot'}, 'delete': {'administrator'},
            'metrics': {'administrator'}, 'status': {'administrator'}, 'admin': {'administrator'}}
# The only routes that may declare "nothing": pages, probes, logins, and those whose handler checks a secret.
OPEN = re.compile(r'/(livez|readyz|startupz|zot/auth/(login|logout|token|callback/.*|backchannel-logout/.*)|'
                  r'v2/_zot/ext/mgmt|v2/_hansa/(assets|cache)/.*|(?!v2|zot|metrics).*)')
PARAMETERS = {'name': REPOSITORY, 'digest': ht.sha256(b''), 'reference': 'absent', 'session': 'x-sha256-y',
              'operation': 'drain', 'provider': 'oidc'}


class Routes(ht.TestCase):
    def start(self):
        port = ht.free_port()
        self.url = f'http://localhost:{port}'
        config = self.enterContext(op.Provider(self.directory, [self.url])).config(self.url)
        policies = [{'users': ['reader'], 'actions': ['read']}, {'users': ['writer'], 'actions': ht.ALL_ACTIONS[:3]}]
        ht.merge(config, {
            'http': {'auth': {'apikey': True, 'localUsers': True, 'bearer': {
                'realm': f'{self.url}/zot/auth/token', 'service': 'hansa',
                'oidc': [self.enterContext(tokens.WorkloadIssuer()).config()]}},
                     'accessControl': {'repositories': {'team/**': {'policies': policies}},
                                       'metrics': {'users': ['admin']},
                                       'adminPolicy': {'users': ['admin'], 'actions': ht.ALL_ACTIONS}}},
            'extensions': {'metrics': {'enable': True}, 'search': {'enable': True}, 'ui': {'enable': True},
                           'trust': {'cosign': True, 'notation': True}}})
        return self.server(port=port, users=dict.fromkeys(('reader', 'writer', 'admin'), 'word'), config=config)

    def callers(self, server):
        admin = lt.basic('admin', 'word')
        _, scoped = lt.create_key(self.url, 'admin', admin, scopes=['repository:team/**:pull'])
        fields, revoked = lt.create_key(self.url, 'admin', admin)
        bt.hansa(server, 'auth', 'revoke', '--key', fields['uuid'])
        # A cache node has no rights of its own: it relays those of its client, who is anonymous here.
        secret = cache.create(server.config_file, 'site')['join'].split('#')[1]
        return {'anonymous': {}, 'reader': lt.basic('reader', 'word'), 'writer': lt.basic('writer', 'word'),
                'scoped key': scoped, 'revoked key': revoked, 'administrator': admin,
                'cache node': {'Hansa-Cache': secret, 'Hansa-Client': cache.field(address='127.0.0.1')}}

    def test_every_route_admits_exactly_the_callers_with_its_permission(self):
        server = self.start()
        callers = self.callers(server)
        self.walk(server, callers)
        # The same rights now come from roles, and the file's pattern no longer counts.
        team = {'name': 'team', 'members': [{'user': user, 'role': user} for user in ('reader', 'writer')],
                'robots': [{'name': 'ci', 'role': 'writer'}]}
        applied = nt.ok(self.url, 'POST', '/v2/_hansa/apply', {'namespaces': [team], 'confirm': True}, callers['administrator'])
        self.walk(server, callers | {'robot': nt.login_of(applied['namespaces'][0]['robots'][0])})

    def walk(self, server, callers):
        routes = json.loads(bt.hansa(server, 'auth', 'routes', '--json').stdout)['routes']
        self.assertGreater(len(routes), 40)
        mistakes = []
        for route in routes:
            method, needs = route['method'], route['needs']
            self.assertIn(needs, ADMITTED, route)
            if needs == 'nothing':
                self.assertTrue(OPEN.fullmatch(route['path']), route)
                continue
            path = re.sub(r'{(\w+)}', lambda found: PARAMETERS.get(found[1], 'x'), route['path'])
            for caller, credential in callers.items():
                status = lt.request(method, self.url + path, credential).status
                if (status not in (401, 403)) != (caller in ADMITTED[needs]):
                    mistakes.append(f'{method} {path} needs {needs}, and the {caller} got {status}')
        self.assertEqual(mistakes, [], '\n'.join(mistakes))
