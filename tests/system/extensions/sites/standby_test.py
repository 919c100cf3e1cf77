"""Tests what a standby copies from its primary, and what it refuses (docs/design/sites.md)."""
import json
import os
import time

import pytest

import cluster_testing as ct
import full_etcd
import hansa_testing as ht
import login_testing as lt
import mirror_testing as mt
import namespace_testing as nt
import openid_provider as op
import policy_testing as pt
import push_mirror_testing as pm
import recorded_pushes as rp
import site_testing as st
import slapd
import store_proxy
from site_testing import ANN, APP, EVE, USERS, WEB


def is_blob(request):
    return request.path.endswith('/sites/blob')


class Standby(st.Sites, ht.TestCase):
    def test_every_change_is_refused_with_the_name_of_the_primary(self):
        east, west = self.paired()
        digest = east.push('1')
        key = lt.create_key(east.direct, 'ann', ANN)[0]
        st.settle(west)
        east.push('1'), st.settle(west)
        for method, path, body in (
                ('POST', f'/v2/{APP}/blobs/uploads/', None), ('DELETE', f'/v2/{APP}/manifests/{digest}', None),
                ('POST', '/v2/_hansa/copies', {'repository': APP, 'reference': '1', 'tag': '2'}),
                ('POST', '/v2/_hansa/deletions', {'repository': APP}), ('POST', '/v2/_hansa/restores', {'repository': APP, 'tag': '1'}),
                ('POST', '/v2/_hansa/purges', {'repository': APP, 'all': True}), ('POST', nt.NAMESPACES, {'name': 'new'}),
                ('POST', '/v2/_hansa/apply', {}), ('POST', '/v2/_hansa/admin/user-imports', {}),
                ('POST', '/v2/_hansa/admin/gc/undo', None),
                ('PATCH', WEB, {'description': 'new'}), ('DELETE', USERS + '/eve', None), ('POST', '/zot/auth/apikey', {}),
                ('DELETE', f'/v2/_hansa/admin/apikeys?id={key["uuid"]}', None)):
            response = west.call(method, path, body)
            self.assertIn(f'the primary east ({east.url})', response.body.decode(), path)
            self.assertEqual(response.status, 403, path)
        for words in (('users', 'disable', 'eve'), ('robots', 'disable', 'web/ci'), ('auth', 'revoke', '--user', 'eve')):
            self.assertIn('the primary east', west.hansa(*words, code=1))
        self.assertEqual(west.admits(EVE, self.robot), [True, True])
        st.command(east, 'compare')

    def test_a_revocation_ends_sessions_and_tokens_and_overtakes_images(self):
        east, west = self.paired()
        east.push('1')
        key = lt.create_key(east.direct, 'eve', EVE)[1]
        st.settle(west)
        scope = f'repository:{APP}:pull'
        ended = [key, lt.start_session(west.direct, EVE), lt.fetch_token(west.direct, EVE, scope),
                 self.robot, lt.fetch_token(west.direct, self.robot, scope)]
        kept = [EVE, lt.start_session(west.direct, ANN)]
        self.assertEqual(west.admits(*ended, *kept), [True] * 7)
        with east.link.failing(store_proxy.only(is_blob, store_proxy.hang)):
            east.push('2')
            ht.wait_for(lambda: st.status(west)['pending'], st.SECONDS, 'a backlog')
            east.hansa('auth', 'revoke', '--user', 'eve')
            east.hansa('robots', 'disable', 'web/ci')
            ht.wait_for(lambda: not any(west.admits(*ended)), st.REVOCATION_SECONDS, 'the revocations')
            self.assertEqual((west.admits(*kept), west.tags()), ([True, True], {'1'}))
            self.assertIn(f'tag {APP}:2', st.command(east, 'compare', code=1))
            st.command(east, 'wait', '--timeout', '1s', code=1)
        st.settle(east)
        st.command(west, 'compare')

    def test_deletes_and_purges_have_the_same_effect_and_a_delete_can_be_undone_after_a_promotion(self):
        east, west = self.paired()
        malicious, wrong, secret = (east.push(tag) for tag in ('malicious', 'wrong', 'secret'))
        child, untagged = pm.push(east.client, APP, None), pm.push(east.client, APP, None)
        index = pm.put(east.client, APP, 'index', {'schemaVersion': 2, 'mediaType': ht.OCI_INDEX, 'manifests': [pt.describe(child)]})
        attached = pm.attach(east.client, APP, index)
        layer = f'/v2/web/old/blobs/{pm.push(east.client, "web/old", "1")["layers"][0]["digest"]}'
        east.ok('PUT', WEB + '/repositories', {'repository': APP, 'description': 'The shop'})
        st.settle(west)
        self.assertTrue(all(map(west.value, (malicious, pm.digest(untagged), pm.digest(child)))))
        self.assertEqual(pm.referrers(west.client, APP, index), {pm.digest(attached)})
        self.assertIn('The shop', west.hansa('metadata', 'show', f'description/{APP}'))
        self.assertEqual(west.client.request('GET', layer).status, 200)

        with self.cut():
            for digest in (malicious, secret, pm.digest(index)):
                east.hansa('images', 'delete', f'{APP}@{digest}', '--confirm')
            east.ok('DELETE', f'/v2/{APP}/manifests/{wrong}', None, EVE)
            east.hansa('history', 'purge', f'{APP}@{secret}')
            east.hansa('repositories', 'delete', 'web/old', '--confirm')
            self.assertIn('failed to compare', st.command(east, 'compare', code=1))
            st.command(east, 'status', code=1)
        st.settle(east)
        self.assertEqual((west.value(malicious), west.tags(), west.client.request('GET', layer).status), (None, set(), 404))
        st.command(east, 'compare')
        self.assertRegex(west.hansa('history', 'log', '--tag', 'wrong'), r'eve .* delete .*at the site east')
        self.assertRegex(west.hansa('history', 'log', '--tag', 'malicious'), r'command_line .* delete .*at the site east')
        st.command(west, 'promote')
        for tag in ('wrong', 'secret'):
            west.call('POST', '/v2/_hansa/restores', {'repository': APP, 'tag': tag})
        st.settle(west)
        self.assertEqual((east.tags(), east.value('wrong')), ({'wrong'}, wrong))

    def test_moves_that_arrive_together_are_one_entry_of_the_history_and_all_their_images_arrive(self):
        east, west = self.paired()
        first = east.push('latest')
        st.settle(west)
        with self.cut():
            skipped = east.push('latest')
            east.push('latest', credential=EVE)
        st.command(west, 'promote')
        self.assertIn('eve', west.hansa('history', 'log', '--tag', 'latest'))
        west.ok('POST', '/v2/_hansa/restores', {'repository': APP, 'tag': 'latest'})
        self.assertEqual((west.value('latest'), west.value(skipped)), (first, skipped))

    def test_a_damaged_layer_is_refused_and_a_broken_transfer_continues(self):
        east, west = self.paired()
        data, offsets = os.urandom(3 << 20), []

        def damage(handler, _):
            status, headers, body = handler.forward()
            handler.answer(status, headers, body[::-1] if len(body) == len(data) else body)

        def break_off(handler, _):
            status, headers, body = handler.forward()
            offsets.append(int(handler.path.rpartition('=')[2]))
            handler.answer(status, headers, body[:2 << 20])
            handler.close_connection = True
        faults = [damage]
        with east.link.failing(store_proxy.only(is_blob, lambda *request: faults[-1](*request))):
            pm.push(east.client, APP, 'large', data)
            east.push('small')
            st.await_problem(east, 'digest')
            self.assertEqual(west.tags(), {'small'})
            faults.append(break_off)
            st.settle(east)
        self.assertGreater(max(offsets), 0)
        self.assertEqual(west.client.request('GET', f'/v2/{APP}/blobs/{ht.sha256(data)}').body, data)

    def test_attestations_and_build_caches_arrive_and_leave_as_at_the_primary(self):
        east, west = self.paired()
        pushes = []

        def served(site):
            parts = [f'{kind}/{one}' for push in pushes for kind in ('manifests', 'blobs') for one in getattr(push, kind)]
            return {part for part in parts if site.client.request('GET', f'/v2/{APP}/{part}').status == 200}
        for name, tag in (('release', 'v1'), ('rebuild', 'trial'), ('cache-index', 'cache'), ('cache-manifest', 'cache')):
            pushes.append(rp.load(f'buildkit-{name}').replay(east.client, APP, tag))
            st.settle(west)
        self.assertEqual(served(west), served(east))
        st.command(west, 'compare')
        st.command(west, 'promote')
        west.hansa('images', 'delete', f'{APP}:trial', '--confirm')
        st.settle(east)
        self.assertEqual(served(east), served(west))
        self.assertEqual(list(filter(east.value, pushes[0].attestations + pushes[1].attestations)), pushes[0].attestations)
        st.command(west, 'compare')

    @pytest.mark.nightly
    def test_the_first_blobs_of_an_image_stay_while_a_layer_takes_several_grace_periods(self):
        east, west = self.paired(config={'storage': {'gcDelay': '4s', 'gcInterval': '1s'}})
        layer, fetched = os.urandom(16), []

        def one_byte_per_second(handler, _):
            status, headers, body = handler.forward()
            fetched.append(body)
            handler.answer(status, headers, b'' if body == layer else body)
            for byte in layer if body == layer else b'':
                time.sleep(1)
                handler.wfile.write(bytes([byte]))
        with east.link.failing(store_proxy.only(is_blob, one_byte_per_second)):
            pm.push(east.client, APP, 'slow', layer)
            st.settle(west)
        self.assertCountEqual(fetched, set(fetched))
        self.assertEqual(west.client.request('GET', f'/v2/{APP}/blobs/{ht.sha256(layer)}').body, layer)

    @pytest.mark.nightly
    def test_no_rule_refuses_what_the_primary_sends_and_mirrored_images_are_local(self):
        upstream = self.server('upstream')
        pm.push(upstream, 'hub/base', '1')
        east, west = self.paired(config=mt.sync_config({'urls': [pm.url_of(upstream)], 'onDemand': True, 'tlsVerify': False,
                                                        'content': [{'prefix': 'hub/**'}]}))
        east.push('v1'), st.settle(west)
        with self.cut():
            moved = east.push('v1')
            east.ok('PATCH', WEB, {'version': east.call('GET', WEB).json['version'], 'quota': {'maxBytes': 1},
                                   'rules': [{'immutableTags': ['^v']}]})
        west.ok('GET', '/v2/hub/base/manifests/1')
        st.settle(west)
        self.assertEqual(west.value('v1'), moved)
        ht.wait_for(lambda: 'sha256' in west.hansa('metadata', 'show', 'tag/hub/base:1', code=None), st.SECONDS, 'the mirrored tag')
        st.command(west, 'compare')

    @pytest.mark.nightly
    def test_logins_are_local_and_the_primarys_binding_of_a_name_wins(self):
        people = {name: f'{name}-secret' for name in ('lea', 'max', 'ned')}
        ldap = self.enterContext(slapd.Slapd(self.directory / 'ldap', people, {}))
        east, west = self.paired(config={'http': {'auth': {'ldap': ldap.config()}}})
        key = lt.create_key(east.direct, 'lea', nt.password_of('lea'))[1]
        st.settle(west)
        logins = [key, *(lt.start_session(west.direct, nt.password_of(name)) for name in people)]
        self.assertEqual(west.admits(*logins), [True] * 4)
        st.command(east, 'compare')
        east.hansa('auth', 'release', '--user', 'lea')
        ldap.modify(f'dn: cn=max,{slapd.PEOPLE}\nchangetype: delete\n')
        east.ok('POST', USERS, {'name': 'max', 'password': 'another-secret'})
        st.settle(west)
        self.assertEqual(west.admits(*logins, lt.basic('max', 'another-secret')), [False, False, False, True, True])
        st.command(west, 'promote')
        st.settle(west)
        st.command(west, 'compare')

    @pytest.mark.nightly
    def test_a_providers_refusal_holds_at_a_standby_that_is_cut_off(self):
        ports = [ht.free_port(), ht.free_port()]
        urls = [f'http://127.0.0.1:{port}' for port in ports]
        provider = self.enterContext(op.Provider(self.directory / 'provider', urls))
        configs = [provider.config(url, scopes=[*op.SCOPES, 'offline_access']) for url in urls]
        configs[1]['http']['auth']['recheckInterval'] = '2s'
        east, west = (st.start_site(self, name, config, port=port) for name, config, port in zip(('east', 'west'), configs, ports))

        def session_at(site):
            visitor = op.Visitor()
            visitor.log_in(site.url, 'alice')
            return lt.session_of(visitor, site.url)
        key = lt.create_key(east.url, 'alice@example.org', session_at(east))[1]
        st.pair(east, west, st.ALLOW_DIFFERENT)
        session = session_at(west)
        self.assertEqual(west.admits(key, session), [True, True])
        east.server.stop()
        provider.change(alice=None)
        ht.wait_for(lambda: not any(west.admits(key, session)), st.SECONDS, 'the refusal')
        east.server.start()
        st.settle(west)
        self.assertEqual(west.admits(key), [False])
        self.assertNotIn('identity', st.command(west, 'compare', code=None))

    def test_a_stranger_is_refused_before_the_body_and_is_logged_and_limited(self):
        east, west = (st.start_site(self, name, {'http': {'ratelimit': {'rate': 2}}}) for name in ('east', 'west'))
        st.pair(east, west)
        connection = east.server.connect()
        self.addCleanup(connection.close)
        connection.request('POST', st.SITES + '/exchange?first', None, {'Content-Length': '1000', 'Authorization': 'Bearer hss_00'})
        self.assertEqual(connection.getresponse().status, 403)
        blob = f'{st.SITES}/blob?repository=app&digest={ht.sha256(b"")}&offset=0'
        for method, path in (('GET', blob), ('POST', st.SITES + '/exchange')):
            self.assertEqual({east.server.request(method, path).status for _ in range(40)} - {403}, {429})
        st.command(west, 'compare')
        lines = [json.loads(line) for line in east.server.complete_log().splitlines() if '/sites/exchange?first' in line]
        self.assertEqual([line['statusCode'] for line in lines], [403])


@pytest.mark.nightly
class FullStandby(st.Sites, ct.TestCase):
    kind, occupy, live_percent = ct.DisposableCluster, full_etcd.Row.occupy, full_etcd.Row.live_percent

    def test_a_full_etcd_is_reported_and_still_takes_revocations(self):
        self.deployment = self.cluster('west', kind=self.kind, extra=st.settings(full_etcd.SETTINGS))
        wests = [st.Site('west', node.url, node.config) for node in self.deployment.nodes]
        east, = self.paired(names=['east'])
        st.pair(east, wests[0])
        session = lt.start_session(wests[0].url, ANN)
        self.occupy(62)
        self.occupy(83 - self.live_percent())
        ht.wait_for(lambda: east.push('1') and 'failed to copy' in str(st.status(east)), st.SECONDS, 'a full etcd')
        east.hansa('users', 'disable', 'eve')
        east.hansa('auth', 'revoke', '--user', 'ann')
        east.ok('POST', WEB + '/robots/ci/secret')
        ht.wait_for(lambda: not any(any(west.admits(EVE, self.robot, session)) for west in wests), st.SECONDS, 'the revocations')
