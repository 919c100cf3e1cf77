"""Tests that no disable, lost group or unsent change is overlooked between paired sites."""
import base64
import json
import re

import pytest

import cluster_testing as ct
import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import openid_provider as op
import push_mirror_testing as pm
import site_testing as st
import store_proxy
from namespace_testing import ok, rights

WEB, FAY, ALICE = nt.NAMESPACES + '/web', nt.password_of('fay'), 'alice@example.org'


def logs_in(site, *credentials):
    return [{200: True, 401: False}[nt.call(site.url, 'GET', '/v2/', None, one).status] for one in credentials]


@pytest.mark.nightly
class Revocations(ct.TestCase):
    def paired(self):
        sites = [st.start_site(self, name, users={'fay': 'fay-secret'}) for name in ('east', 'west')]
        return self.pair(store_proxy.Proxy(sites[0].url), *sites)

    def pair(self, link, east, west):
        self.link = link
        self.addCleanup(link.stop)
        nt.create_root(east.config_file)
        nt.create_namespace(east.url, 'web')
        st.pair(st.Site('east', link.url, east.config_file), west)
        return east, west

    def test_a_promoted_site_shares_the_disable_of_a_locally_disabled_robot(self):
        east, west = self.paired()
        robot = nt.create_robot(east.url, 'web', 'ci', 'writer')
        st.settle(west)
        st.command(west, 'disable', 'robot', 'web/ci')
        st.command(west, 'promote')
        ok(west.url, 'PATCH', WEB + '/robots/ci', {'disabled': True})
        st.settle(west)
        self.assertEqual(logs_in(east, robot), [False])

    def test_a_local_disable_covers_descendant_keys_and_users_of_files(self):
        east, west = self.paired()
        fields, key = lt.create_key(east.url, 'fay', FAY)
        child = lt.create_key(east.url, 'fay', key)[1]
        st.settle(west)
        st.command(west, 'disable', 'key', fields['uuid'])
        every = (FAY, lt.start_session(west.url, FAY), key, child, lt.create_key(east.url, 'fay', child)[1])
        st.settle(west)
        self.assertEqual(logs_in(west, *every), [True, True, False, False, False])
        st.command(west, 'enable', 'key', fields['uuid'])
        st.command(west, 'disable', 'user', 'fay')
        self.assertEqual(logs_in(west, *every) + logs_in(east, child), [False] * 5 + [True])
        st.command(west, 'enable', 'user', 'fay')
        self.assertEqual(logs_in(west, *every), [True] * 5)
        self.assertIn('there is no user', st.command(west, 'disable', 'user', 'fya', code=None))

    def test_a_namespace_takes_over_repositories_of_a_secondary_only_if_confirmed(self):
        east, west = self.paired()
        for name in ('lab', 'old', 'own'):
            nt.push(west.url, f'{name}/app', credential=FAY)
        nt.create_namespace(east.url, 'old', visibility='public', confirm=True)
        st.settle(west)
        for verb, name, option in (('update', 'lab', '--confirm'), ('delete', 'own', '--purge')):
            ok(east.url, 'POST', nt.NAMESPACES, {'name': name, 'visibility': 'public'})
            way_out = f'namespaces {verb} {name} {option}'
            ht.wait_for(lambda text=way_out: text in ' '.join(st.status(east)['problems']), st.SECONDS, way_out)
            self.assertEqual(rights(west.url, f'{name}/app', {}), '')
            ht.run(ht.BINARY, *way_out.split(), east.config_file)
            st.settle(west)
        self.assertEqual([rights(west.url, f'{name}/app', {}) for name in ('lab', 'old', 'own')], ['r', 'r', ''])

    def test_joining_again_takes_over_repositories_only_with_replace(self):
        east, west = self.paired()
        primary = st.Site('east', self.link.url, east.config_file)
        nt.push(west.url, 'web/app')
        nt.push(west.url, 'lab/app', credential=FAY)

        # The namespace is created between the join and the first copy.
        def only_joins(handler, request):
            return handler.relay(request) if b'"join"' in handler.body else store_proxy.disconnect(handler, request)
        with self.link.failing(only_joins):
            st.command(west, 'join', st.invite(primary, 'west'), '--url', west.url)
            ok(east.url, 'POST', nt.NAMESPACES, {'name': 'lab', 'visibility': 'public'})
        ht.wait_for(lambda: rights(west.url, 'lab/app', {}) or 'would take over' in str(st.status(west)), st.SECONDS, 'the copy')
        self.assertIn('these namespaces: lab;', st.command(west, 'join', st.invite(primary, 'west'), '--url', west.url, code=1))
        self.assertEqual(rights(west.url, 'lab/app', {}), '')
        st.pair(primary, west, '--replace')
        self.assertEqual(rights(west.url, 'lab/app', {}), 'r')

    def test_a_busy_primary_is_not_lost(self):
        _, west = self.paired()
        body = b'{"errors": [{"code": "UNAVAILABLE"}]}'
        for status in (429, 503):
            with self.link.failing(lambda handler, _, code=status: handler.answer(code, [('Content-Length', len(body))], body)):
                self.assertIn('does not seem lost', st.command(west, 'promote', code=1))
        with self.link.failing(store_proxy.error(503, 'NoBackend')):
            st.command(west, 'promote')

    def test_the_joins_of_strangers_share_barriers(self):
        url = self.cluster('east', extra={'extensions': {'metrics': {'enable': True}}}).nodes[0].url

        def barriers():
            return int(re.search(rb'\nhansa_metadata_barriers_total (\d+)', lt.request('GET', url + '/metrics', {}).body)[1])
        join = {'verb': 'join', 'password': 'guess', 'member': {'name': 'west', 'url': url, 'key': 'none'}}
        before = barriers()
        self.assertEqual({nt.call(url, 'POST', st.SITES + '/exchange', join, {}).status for _ in range(100)}, {403})
        self.assertLess(barriers() - before, 100)

    def test_what_a_provider_tells_a_secondary_ends_keys_and_relayed_pushes_at_the_primary(self):
        ports = [ht.free_port(), ht.free_port()]
        urls = [f'http://127.0.0.1:{port}' for port in ports]
        provider, link = self.enterContext(op.Provider(self.directory / 'provider', urls)), store_proxy.Proxy(urls[0])
        config = provider.config(urls[1], scopes=[*op.SCOPES, 'offline_access']) | pm.config(pm.rule(link.url, name='east', site='east'))
        config['http']['auth']['recheckInterval'] = '2s'
        east, west = self.pair(link, st.start_site(self, 'east', provider.config(urls[0]), port=ports[0]),
                               st.start_site(self, 'west', config, port=ports[1]))
        ok(east.url, 'PUT', WEB + '/members', {'group': 'developers', 'source': 'openid:oidc', 'role': 'writer'})

        def session_at(site):
            visitor = op.Visitor()
            visitor.log_in(site.url, 'alice')
            return lt.session_of(visitor, site.url)
        key, relay = lt.create_key(east.url, ALICE, session_at(east))[1], {}
        st.settle(west)

        def overhear(handler, request):
            if request.path.endswith('/sites/admission'):
                relay['Authorization'] = handler.headers['Authorization']
            return handler.relay(request)
        with link.failing(overhear):
            nt.push(west.url, 'web/app', credential=session_at(west))
            ht.wait_for(lambda: relay, st.SECONDS, 'west logs in')
        actor = {'user': ALICE, 'method': 'session', 'source': 'openid:oidc', 'groups': ['developers']}
        relay['Hansa-Actor'] = base64.urlsafe_b64encode(json.dumps(actor).encode()).decode().rstrip('=')
        st.command(east, 'disable', 'user', ALICE)
        self.assertEqual((logs_in(east, key), nt.put_manifest(east.url, 'web/app', 'a', relay).status), ([False], 403))
        st.command(east, 'enable', 'user', ALICE)
        nt.push(east.url, 'web/app', 'a', relay)

        provider.change(alice=op.person('alice', groups=[]))
        session_at(west)
        st.settle(east)
        self.assertEqual((rights(east.url, 'web/app', key), nt.put_manifest(east.url, 'web/app', 'b', relay).status), ('', 403))
        self.assertEqual(logs_in(east, key), [True])
        provider.change(alice=None)
        ht.wait_for(lambda: logs_in(east, key) == [False], st.SECONDS, 'the withdrawal at the primary')
