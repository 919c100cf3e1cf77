"""Tests what a standby copies from its primary, and what it refuses (docs/design/sites.md)."""

import json
import os
import time

import pytest

import cluster_testing
import full_etcd
import hansa_testing
import login_testing
import mirror_testing
import namespace_testing
import openid_provider
import policy_testing
import push_mirror_testing
import recorded_pushes
import site_testing
import slapd
import store_proxy
from site_testing import ANN, APP, EVE, USERS, WEB


def is_blob(request):
    return request.path.endswith('/sites/blob')


class Standby(site_testing.Sites, hansa_testing.TestCase):
    def test_every_change_is_refused_with_the_name_of_the_primary(self):
        east, west = self.paired()
        digest = east.push('1')
        key = login_testing.create_key(east.direct, 'ann', ANN)[0]
        site_testing.settle(west)
        east.push('1'), site_testing.settle(west)
        for method, path, body in (
            ('POST', f'/v2/{APP}/blobs/uploads/', None),
            ('DELETE', f'/v2/{APP}/manifests/{digest}', None),
            ('POST', '/v2/_hansa/copies', {'repository': APP, 'reference': '1', 'tag': '2'}),
            ('POST', '/v2/_hansa/deletions', {'repository': APP}),
            ('POST', '/v2/_hansa/restores', {'repository': APP, 'tag': '1'}),
            ('POST', '/v2/_hansa/purges', {'repository': APP, 'all': True}),
            ('POST', namespace_testing.NAMESPACES, {'name': 'new'}),
            ('POST', '/v2/_hansa/apply', {}),
            ('POST', '/v2/_hansa/admin/user-imports', {}),
            ('POST', '/v2/_hansa/admin/gc/undo', None),
            ('PATCH', WEB, {'description': 'new'}),
            ('DELETE', USERS + '/eve', None),
            ('POST', '/zot/auth/apikey', {}),
            ('DELETE', f'/v2/_hansa/admin/apikeys?id={key["uuid"]}', None),
        ):
            response = west.call(method, path, body)
            self.assertIn(f'the primary east ({east.url})', response.body.decode(), path)
            self.assertEqual(response.status, 403, path)
        for words in (
            ('users', 'disable', 'eve'),
            ('robots', 'disable', 'web/ci'),
            ('auth', 'revoke', '--user', 'eve'),
        ):
            self.assertIn('the primary east', west.hansa(*words, code=1))
        self.assertEqual(west.admits(EVE, self.robot), [True, True])
        site_testing.command(east, 'compare')

    def test_a_revocation_ends_sessions_and_tokens_and_overtakes_images(self):
        east, west = self.paired()
        east.push('1')
        key = login_testing.create_key(east.direct, 'eve', EVE)[1]
        site_testing.settle(west)
        scope = f'repository:{APP}:pull'
        ended = [
            key,
            login_testing.start_session(west.direct, EVE),
            login_testing.fetch_token(west.direct, EVE, scope),
            self.robot,
            login_testing.fetch_token(west.direct, self.robot, scope),
        ]
        kept = [EVE, login_testing.start_session(west.direct, ANN)]
        self.assertEqual(west.admits(*ended, *kept), [True] * 7)
        with east.link.failing(store_proxy.only(is_blob, store_proxy.hang)):
            east.push('2')
            hansa_testing.wait_for(lambda: site_testing.status(west)['pending'], site_testing.SECONDS, 'a backlog')
            east.hansa('auth', 'revoke', '--user', 'eve')
            east.hansa('robots', 'disable', 'web/ci')
            hansa_testing.wait_for(
                lambda: not any(west.admits(*ended)), site_testing.REVOCATION_SECONDS, 'the revocations'
            )
            self.assertEqual((west.admits(*kept), west.tags()), ([True, True], {'1'}))
            self.assertIn(f'tag {APP}:2', site_testing.command(east, 'compare', code=1))
            site_testing.command(east, 'wait', '--timeout', '1s', code=1)
        site_testing.settle(east)
        site_testing.command(west, 'compare')

    def test_deletes_and_purges_have_the_same_effect_and_a_delete_can_be_undone_after_a_promotion(self):
        east, west = self.paired()
        malicious, wrong, secret = (east.push(tag) for tag in ('malicious', 'wrong', 'secret'))
        child, untagged = (
            push_mirror_testing.push(east.client, APP, None),
            push_mirror_testing.push(east.client, APP, None),
        )
        index = push_mirror_testing.put(
            east.client,
            APP,
            'index',
            {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': [policy_testing.describe(child)]},
        )
        attached = push_mirror_testing.attach(east.client, APP, index)
        layer = f'/v2/web/old/blobs/{push_mirror_testing.push(east.client, "web/old", "1")["layers"][0]["digest"]}'
        east.ok('PUT', WEB + '/repositories', {'repository': APP, 'description': 'The shop'})
        site_testing.settle(west)
        self.assertTrue(
            all(map(west.value, (malicious, push_mirror_testing.digest(untagged), push_mirror_testing.digest(child))))
        )
        self.assertEqual(push_mirror_testing.referrers(west.client, APP, index), {push_mirror_testing.digest(attached)})
        self.assertIn('The shop', west.hansa('metadata', 'show', f'description/{APP}'))
        self.assertEqual(west.client.request('GET', layer).status, 200)

        with self.cut():
            for digest in (malicious, secret, push_mirror_testing.digest(index)):
                east.hansa('images', 'delete', f'{APP}@{digest}', '--confirm')
            east.ok('DELETE', f'/v2/{APP}/manifests/{wrong}', None, EVE)
            east.hansa('history', 'purge', f'{APP}@{secret}')
            east.hansa('repositories', 'delete', 'web/old', '--confirm')
            self.assertIn('failed to compare', site_testing.command(east, 'compare', code=1))
            site_testing.command(east, 'status', code=1)
        site_testing.settle(east)
        self.assertEqual(
            (west.value(malicious), west.tags(), west.client.request('GET', layer).status), (None, set(), 404)
        )
        site_testing.command(east, 'compare')
        self.assertRegex(west.hansa('history', 'log', '--tag', 'wrong'), r'eve .* delete .*at the site east')
        self.assertRegex(
            west.hansa('history', 'log', '--tag', 'malicious'), r'command_line .* delete .*at the site east'
        )
        site_testing.command(west, 'promote')
        for tag in ('wrong', 'secret'):
            west.call('POST', '/v2/_hansa/restores', {'repository': APP, 'tag': tag})
        site_testing.settle(west)
        self.assertEqual((east.tags(), east.value('wrong')), ({'wrong'}, wrong))

    def test_moves_that_arrive_together_are_one_entry_of_the_history_and_all_their_images_arrive(self):
        east, west = self.paired()
        first = east.push('latest')
        site_testing.settle(west)
        with self.cut():
            skipped = east.push('latest')
            east.push('latest', credential=EVE)
        site_testing.command(west, 'promote')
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
            handler.answer(status, headers, body[: 2 << 20])
            handler.close_connection = len(body) > 2 << 20

        faults = [damage]
        with east.link.failing(store_proxy.only(is_blob, lambda *request: faults[-1](*request))):
            push_mirror_testing.push(east.client, APP, 'large', data)
            east.push('small')
            site_testing.await_problem(east, 'digest')
            self.assertEqual(west.tags(), {'small'})
            faults.append(break_off)
            site_testing.settle(east)
        self.assertGreater(max(offsets), 0)
        self.assertEqual(west.client.request('GET', f'/v2/{APP}/blobs/{hansa_testing.sha256(data)}').body, data)

    def test_attestations_and_build_caches_arrive_and_leave_as_at_the_primary(self):
        east, west = self.paired()
        pushes = []

        def served(site):
            parts = [
                f'{kind}/{one}' for push in pushes for kind in ('manifests', 'blobs') for one in getattr(push, kind)
            ]
            return {part for part in parts if site.client.request('GET', f'/v2/{APP}/{part}').status == 200}

        for name, tag in (
            ('release', 'v1'),
            ('rebuild', 'trial'),
            ('cache-index', 'cache'),
            ('cache-manifest', 'cache'),
        ):
            pushes.append(recorded_pushes.load(f'buildkit-{name}').replay(east.client, APP, tag))
            site_testing.settle(west)
        self.assertEqual(served(west), served(east))
        site_testing.command(west, 'compare')
        site_testing.command(west, 'promote')
        west.hansa('images', 'delete', f'{APP}:trial', '--confirm')
        site_testing.settle(east)
        self.assertEqual(served(east), served(west))
        self.assertEqual(
            list(filter(east.value, pushes[0].attestations + pushes[1].attestations)), pushes[0].attestations
        )
        site_testing.command(west, 'compare')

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
            push_mirror_testing.push(east.client, APP, 'slow', layer)
            site_testing.settle(west)
        self.assertCountEqual(fetched, set(fetched))
        self.assertEqual(west.client.request('GET', f'/v2/{APP}/blobs/{hansa_testing.sha256(layer)}').body, layer)

    @pytest.mark.nightly
    def test_no_rule_refuses_what_the_primary_sends_and_mirrored_images_are_local(self):
        upstream = self.server('upstream')
        push_mirror_testing.push(upstream, 'hub/base', '1')
        east, west = self.paired(
            config=mirror_testing.sync_config(
                {
                    'urls': [push_mirror_testing.url_of(upstream)],
                    'onDemand': True,
                    'tlsVerify': False,
                    'content': [{'prefix': 'hub/**'}],
                }
            )
        )
        east.push('v1'), site_testing.settle(west)
        with self.cut():
            moved = east.push('v1')
            east.ok(
                'PATCH',
                WEB,
                {
                    'version': east.call('GET', WEB).json['version'],
                    'quota': {'maxBytes': 1},
                    'rules': [{'immutableTags': ['^v']}],
                },
            )
        west.ok('GET', '/v2/hub/base/manifests/1')
        site_testing.settle(west)
        self.assertEqual(west.value('v1'), moved)
        hansa_testing.wait_for(
            lambda: 'sha256' in west.hansa('metadata', 'show', 'tag/hub/base:1', code=None),
            site_testing.SECONDS,
            'the mirrored tag',
        )
        site_testing.command(west, 'compare')

    @pytest.mark.nightly
    def test_logins_are_local_and_the_primarys_binding_of_a_name_wins(self):
        people = {name: f'{name}-secret' for name in ('lea', 'max', 'ned')}
        ldap = self.enterContext(slapd.Slapd(self.directory / 'ldap', people, {}))
        east, west = self.paired(config={'http': {'auth': {'ldap': ldap.config()}}})
        key = login_testing.create_key(east.direct, 'lea', namespace_testing.password_of('lea'))[1]
        site_testing.settle(west)
        logins = [
            key,
            *(login_testing.start_session(west.direct, namespace_testing.password_of(name)) for name in people),
        ]
        self.assertEqual(west.admits(*logins), [True] * 4)
        site_testing.command(east, 'compare')
        east.hansa('auth', 'release', '--user', 'lea')
        ldap.modify(f'dn: cn=max,{slapd.PEOPLE}\nchangetype: delete\n')
        east.ok('POST', USERS, {'name': 'max', 'password': 'another-secret'})
        site_testing.settle(west)
        self.assertEqual(
            west.admits(*logins, login_testing.basic('max', 'another-secret')), [False, False, False, True, True]
        )
        site_testing.command(west, 'promote')
        site_testing.settle(west)
        site_testing.command(west, 'compare')

    @pytest.mark.nightly
    def test_a_providers_refusal_holds_at_a_standby_that_is_cut_off(self):
        ports = [hansa_testing.free_port(), hansa_testing.free_port()]
        urls = [f'http://127.0.0.1:{port}' for port in ports]
        provider = self.enterContext(openid_provider.Provider(self.directory / 'provider', urls))
        configs = [provider.config(url, scopes=[*openid_provider.SCOPES, 'offline_access']) for url in urls]
        configs[1]['http']['auth']['recheckInterval'] = '2s'
        east, west = (
            site_testing.start_site(self, name, config, port=port)
            for name, config, port in zip(('east', 'west'), configs, ports)
        )

        def session_at(site):
            visitor = openid_provider.Visitor()
            visitor.log_in(site.url, 'alice')
            return login_testing.session_of(visitor, site.url)

        key = login_testing.create_key(east.url, 'alice@example.org', session_at(east))[1]
        site_testing.pair(east, west, site_testing.ALLOW_DIFFERENT)
        session = session_at(west)
        self.assertEqual(west.admits(key, session), [True, True])
        east.server.stop()
        provider.change(alice=None)
        hansa_testing.wait_for(lambda: not any(west.admits(key, session)), site_testing.SECONDS, 'the refusal')
        east.server.start()
        site_testing.settle(west)
        self.assertEqual(west.admits(key), [False])
        self.assertNotIn('identity', site_testing.command(west, 'compare', code=None))

    def test_a_stranger_is_refused_before_the_body_and_is_logged_and_limited(self):
        east, west = (
            site_testing.start_site(self, name, {'http': {'ratelimit': {'rate': 2}}}) for name in ('east', 'west')
        )
        site_testing.pair(east, west)
        connection = east.server.connect()
        self.addCleanup(connection.close)
        connection.request(
            'POST',
            site_testing.SITES + '/exchange?first',
            None,
            {'Content-Length': '1000', 'Authorization': 'Bearer hss_00'},
        )
        self.assertEqual(connection.getresponse().status, 403)
        blob = f'{site_testing.SITES}/blob?repository=app&digest={hansa_testing.sha256(b"")}&offset=0'
        for method, path in (('GET', blob), ('POST', site_testing.SITES + '/exchange')):
            self.assertEqual({east.server.request(method, path).status for _ in range(40)} - {403}, {429})
        site_testing.command(west, 'compare')
        lines = [
            json.loads(line) for line in east.server.complete_log().splitlines() if '/sites/exchange?first' in line
        ]
        self.assertEqual([line['statusCode'] for line in lines], [403])


@pytest.mark.nightly
class FullStandby(site_testing.Sites, cluster_testing.TestCase):
    kind, occupy, live_percent = cluster_testing.DisposableCluster, full_etcd.Row.occupy, full_etcd.Row.live_percent

    def test_a_full_etcd_is_reported_and_still_takes_revocations(self):
        self.deployment = self.cluster('west', kind=self.kind, extra=site_testing.settings(full_etcd.SETTINGS))
        wests = [site_testing.Site('west', node.url, node.config) for node in self.deployment.nodes]
        (east,) = self.paired(names=['east'], config={'storage': full_etcd.SETTINGS['storage']})
        site_testing.pair(east, wests[0])
        session = login_testing.start_session(wests[0].url, ANN)
        self.occupy(62)
        self.occupy(83 - self.live_percent())
        hansa_testing.wait_for(
            lambda: east.push('1') and 'failed to copy' in str(site_testing.status(east)),
            site_testing.SECONDS,
            'a full etcd',
        )
        east.hansa('users', 'disable', 'eve')
        east.hansa('auth', 'revoke', '--user', 'ann')
        east.ok('POST', WEB + '/robots/ci/secret')
        hansa_testing.wait_for(
            lambda: not any(any(west.admits(EVE, self.robot, session)) for west in wests),
            site_testing.SECONDS,
            'the revocations',
        )
