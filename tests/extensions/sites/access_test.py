"""Tests that paired sites share their access (docs/design/sites.md). A stopped site stands for a cut link."""
import json
import os
import shutil
import time

import pytest

import backup_testing
import bucket_testing as bt
import cluster_testing as ct
import full_etcd
import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import site_testing as st
import slapd
import store_proxy
import trust_testing as tt
from namespace_testing import NAMESPACES, ROOT, call, ok, rights

USERS, WEB = '/v2/_hansa/admin/users', f'{NAMESPACES}/web'
ANN, EVE = nt.password_of('ann'), nt.password_of('eve')


def add_users(site, *names):
    """Imports cheap hashes. A number at the end of a name is not a part of the password."""
    stems = {name: name.rstrip('0123456789') for name in names}
    hashes = {stem: ht.run('htpasswd', '-nbB', '-C', '4', 'x', f'{stem}-secret').stdout.strip()[2:] for stem in set(stems.values())}
    ok(site.url, 'POST', '/v2/_hansa/admin/user-imports', {'htpasswd': '\n'.join(f'{name}:{hashes[stems[name]]}' for name in names)})


def logs_in(site, *credentials):
    return [{200: True, 401: False}[call(site.url, 'GET', '/v2/', None, one).status] for one in credentials]


def await_problem(site, text):
    ht.wait_for(lambda: text in ' '.join(st.status(site)['problems']), st.SECONDS, f'the problem "{text}" at {site.name}')


def await_refusal(site, credential):
    ht.wait_for(lambda: logs_in(site, credential) == [False], st.SECONDS, f'a revocation at {site.name}')


class Team:
    def create_team(self, site):
        nt.create_root(site.config_file)
        add_users(site, 'ann', 'eve')
        nt.create_namespace(site.url, 'web', {'ann': 'owner', 'eve': 'owner'}, visibility='public')
        self.robot = nt.create_robot(site.url, 'web', 'ci', 'writer')
        fields, self.key = lt.create_key(site.url, 'ann', ANN)
        self.key_id = fields['uuid']

    def paired(self, *names, config=None):
        sites = [st.start_site(self, name, config) for name in names]
        self.create_team(sites[0])
        for site in sites[1:]:
            st.pair(sites[0], site)
        st.settle(sites[0])
        return sites

    def assert_refused(self, site, text, method='POST', path=NAMESPACES, body=None):
        response = call(site.url, method, path, {'name': 'new'} if path == NAMESPACES else body)
        self.assertEqual(response.status, 409, (method, path, response.body))
        self.assertIn(text, response.body.decode())


class SingleNodes(Team, ht.TestCase):
    def test_a_secondary_has_the_rights_of_the_primary_and_can_only_take_some_away(self):
        east, west = self.paired('east', 'west')
        self.assertEqual([rights(west.url, 'web/app', who) for who in ({}, self.robot, self.key, EVE)], ['r', 'rw', 'rwd', 'rwd'])
        for change in (('POST', NAMESPACES), ('DELETE', WEB + '?purge=true'), ('PATCH', WEB, {'visibility': 'private'}),
                       ('PATCH', USERS + '/eve', {'admin': True}), ('DELETE', USERS + '/eve'),
                       ('POST', WEB + '/robots/ci/secret'), ('POST', '/zot/auth/apikey', {})):
            self.assert_refused(west, f'the primary east ({east.url})', *change)
        nt.push(west.url, 'web/app', credential=self.robot)

        session = lt.start_session(west.url, ANN)
        st.command(west, 'disable', 'key', self.key_id)
        self.assertEqual(logs_in(west, self.key, session), [False, True])
        ok(west.url, 'PATCH', USERS + '/ann', {'disabled': True})
        st.command(west, 'disable', 'robot', 'web/ci')
        ok(east.url, 'PATCH', USERS + '/ann', {'password': 'ann-secret', 'keepApiKeys': True})
        ok(east.url, 'PATCH', WEB + '/robots/ci', {'role': 'reader'})
        ok(east.url, 'PATCH', WEB, {'visibility': 'private'})
        nt.create_namespace(east.url, 'pay')
        st.settle(west)
        self.assertEqual((rights(west.url, 'web/app', {}), rights(west.url, 'pay/app', EVE)), ('', ''))
        self.assertEqual([logs_in(site, ANN, self.robot) for site in (east, west)], [[True, True], [False, False]])
        for disabled in st.status(west)['disabled']:
            st.command(west, 'enable', *disabled.split())
        self.assertEqual(logs_in(west, ANN, self.robot, self.key, session), [True, True, True, False])

        ok(east.url, 'DELETE', USERS + '/eve')
        ok(east.url, 'DELETE', WEB + '?purge=true')
        ok(west.url, 'DELETE', f'/zot/auth/apikey?id={self.key_id}', None, ANN)
        st.settle(west)
        self.assertEqual(logs_in(west, EVE, self.robot) + logs_in(east, self.key), [False] * 3)
        self.assertEqual(rights(west.url, 'web/app', ANN), '')
        nt.create_namespace(east.url, 'web', visibility='public')
        await_problem(east, 'an earlier namespace of this name still has content')
        self.assertEqual(rights(west.url, 'web/app', {}), '')
        self.assertIn('differs at west: namespace web', st.command(east, 'compare', code=1))

    def test_unsent_revocations_hold_after_a_promotion_and_end_what_was_made_without_them(self):
        east, west = self.paired('east', 'west', config={'extensions': {'metrics': {'enable': True}}})
        west.server.stop()
        ok(east.url, 'DELETE', USERS + '/eve')
        ok(east.url, 'DELETE', f'/zot/auth/apikey?id={self.key_id}', None, ANN)
        ok(east.url, 'PATCH', WEB, {'visibility': 'private'})
        rotated = nt.login_of(ok(east.url, 'POST', WEB + '/robots/ci/secret'))
        add_users(east, 'bob')
        east.server.stop()
        west.server.start()
        self.assertIn('age of the copy', st.command(west, 'status', code=1))
        self.assertIn(b'hansa_sites_healthy 0', lt.request('GET', west.url + '/metrics', ROOT).body)
        self.assertIn('west: primary, epoch 2', st.command(west, 'promote'))
        self.assertEqual(rights(west.url, 'web/app', self.robot), 'rw')

        def robot_by(name, credential):
            return nt.login_of(ok(west.url, 'POST', WEB + '/robots', {'name': name, 'role': 'writer'}, credential))
        child = lt.create_key(west.url, 'ann', self.key)[1]
        ended = [EVE, self.key, self.robot, rotated, nt.password_of('bob'), child, robot_by('eves', EVE), robot_by('childs', child)]
        kept = robot_by('anns', ANN)
        east.server.start()
        st.settle(west)
        for site in (east, west):
            self.assertEqual(logs_in(site, *ended), [False] * len(ended))
            self.assertEqual([rights(site.url, 'web/app', who) for who in ({}, kept)], ['', 'rw'])
        self.assertLessEqual({'user bob', 'robot web/ci'}, set(st.status(east)['discarded']))
        self.assertIn('robot web/eves', st.status(west)['discarded'])
        self.assert_refused(east, 'the primary west')

    def test_a_wrong_pairing_is_refused_and_changes_nothing(self):
        east, west = (st.start_site(self, name, users={name: 'word'}) for name in ('east', 'west'))
        self.create_team(east)
        self.assertIn('use https', st.command(east, 'invite', 'west', '--name', 'east', '--url', 'http://east.invalid', code=1))
        self.assertEqual(st.status(east)['role'], 'unpaired')
        proxy = store_proxy.Proxy(east.url)
        self.addCleanup(proxy.stop)
        invitation = st.invite(st.Site('east', proxy.url, east.config_file), 'west')

        def refusal(text=invitation, url=west.url):
            output = st.command(west, 'join', text, '--url', url, code=1)
            self.assertEqual((st.status(east)['sites'], st.status(west)['sites']), ([], []))
            return output
        self.assertIn('no complete invitation', refusal(invitation[:-9]))
        self.assertIn('cannot reach', refusal(url=f'http://127.0.0.1:{ht.free_port()}'))
        with proxy.failing(store_proxy.error(404, 'NotFound')):
            self.assertIn('older version', refusal())
        nt.push(west.url, 'web/old', credential=lt.basic('west', 'word'))
        self.assertIn('collide with these namespaces: web', refusal())
        nt.create_root(west.config_file)
        add_users(west, 'bob')
        self.assertIn('user bob, user root', refusal())
        st.invite(west, 'north')
        self.assertIn('hansa sites unpair west', refusal())
        st.command(west, 'unpair', 'west')

        st.command(west, 'join', invitation, '--url', west.url, '--replace')
        st.settle(west)
        self.assertEqual(logs_in(west, ANN, nt.password_of('bob')), [True, False])
        self.assertIn('the invitation is used', st.command(west, 'join', invitation, '--url', west.url, code=1))
        self.assertIn('differs in the files of east: http.auth.htpasswd users', st.command(west, 'compare', code=1))
        st.command(east, 'unpair', 'west')
        await_problem(west, 'is not accepted')
        st.command(west, 'unpair', 'west')
        nt.create_namespace(west.url, 'own', {'ann': 'owner'})

    @pytest.mark.nightly
    def test_both_certificates_are_verified(self):
        east, west = sites = [st.start_site(self, name, tls=ht.Certificates(self.directory / f'{name}-tls')) for name in ('east', 'west')]
        for site in sites:
            site.url = f'https://{site.server.name}'
        self.assertIn('certificate', st.command(west, 'join', st.invite(east, 'west'), '--url', west.url, code=1))
        invitation = st.run(east, 'invite', 'west', '--ca', east.server.tls.ca).stdout
        self.assertIn('certificate', st.command(west, 'join', invitation, '--url', west.url, code=1))
        st.command(west, 'join', invitation, '--url', west.url, '--ca', west.server.tls.ca)
        st.settle(east)

    @pytest.mark.nightly
    def test_two_promotions_stop_grants_but_not_revocations(self):
        east, west, north = self.paired('east', 'west', 'north')
        east.server.stop()
        north.server.stop()
        st.command(west, 'promote')
        add_users(west, 'bob')
        west.server.stop()
        north.server.start()
        st.command(north, 'promote')
        ok(north.url, 'DELETE', USERS + '/eve')
        west.server.start()
        await_refusal(west, EVE)
        await_problem(north, 'were promoted')
        self.assertEqual(logs_in(north, nt.password_of('bob')), [False])
        self.assertIn('--force', st.command(west, 'promote', code=1))
        st.command(west, 'promote', '--force')
        east.server.start()
        st.settle(west)
        for site in (east, west, north):
            self.assertEqual(logs_in(site, nt.password_of('bob'), EVE), [True, False])

    @pytest.mark.nightly
    def test_no_emptied_or_restored_primary_rolls_a_secondary_back(self):
        east, west = self.paired('east', 'west')
        backup, snapshot = self.directory / 'backup', self.directory / 'snapshot'
        backup_testing.hansa('backup', backup, east.config_file)
        east.server.stop()
        shutil.copytree(east.server.root, snapshot, ignore=shutil.ignore_patterns('*.sock'))
        east.server.start()
        ok(east.url, 'DELETE', USERS + '/eve')
        add_users(east, 'bob')
        st.settle(west)
        for loss in ('snapshot', 'keep', 'suspend', 'everything'):
            east.server.stop()
            shutil.rmtree(east.server.root)
            if loss == 'snapshot':
                shutil.copytree(snapshot, east.server.root)
            elif loss != 'everything':
                backup_testing.hansa('restore', '--credentials', loss, backup, east.config_file)
            east.server.start()
            await_problem(west, 'restored')
            if loss == 'suspend':
                backup_testing.hansa('suspended', 'resume', '--kind', 'user', east.config_file)
            if loss != 'everything':
                self.assert_refused(east, 'was restored')
            st.command(east, 'promote', code=1)
            st.command(west, 'promote')
            if loss != 'snapshot':
                st.pair(west, east)
            st.settle(west)
            st.command(east, 'promote')
            st.settle(east)
            for site in (east, west):
                self.assertEqual(logs_in(site, EVE, nt.password_of('bob'), self.robot), [False, True, True], loss)
                self.assertEqual(rights(site.url, 'web/app', self.key), 'rwd', loss)

    @pytest.mark.nightly
    def test_identities_and_trusted_keys_follow_the_primary(self):
        ldap = self.enterContext(slapd.Slapd(self.directory / 'ldap', {'lea': 'lea-secret', 'max': 'max-secret'}, {}))
        east, west = self.paired('east', 'west', config={'http': {'auth': {'ldap': ldap.config()}}, 'extensions': {'trust': {'cosign': True}}})
        key, signer = lt.create_key(east.url, 'lea', nt.password_of('lea'))[1], tt.new_key()
        nt.create_namespace(east.url, 'signed', {'lea': 'reader', 'ann': 'reader'}, rules=[{'requireSignature': True}])
        trusted = json.loads(lt.request('POST', east.url + tt.COSIGN, ROOT, tt.public_pem(signer)).body)['keys'][0]['id']
        st.settle(west)
        nt.push(west.url, 'signed/app')
        image = ht.descriptor(ht.OCI_MANIFEST, nt.manifest_for(b'{}').encode())
        tt.attach(nt.Client(west.url), 'signed/app', image, tt.bundle(signer, image))
        ok(west.url, 'GET', '/v2/signed/app/manifests/v1', None, key)
        sessions = [lt.start_session(west.url, nt.password_of(name)) for name in ('lea', 'max')]
        backup_testing.hansa('auth', 'release', '--user', 'lea', east.config_file)
        backup_testing.hansa('trust', 'remove', '--id', trusted, east.config_file)
        st.settle(west)
        self.assertEqual(logs_in(west, key, *sessions), [False, False, True])
        self.assertEqual(call(west.url, 'GET', '/v2/signed/app/manifests/v1', None, ANN).status, 403)
        st.command(west, 'promote')
        st.settle(west)
        st.command(west, 'compare')

    @pytest.mark.nightly
    def test_a_revocation_overtakes_a_backlog(self):
        def distant(handler, request):
            time.sleep(0.2)
            handler.relay(request)
        east, west = st.start_site(self, 'east'), st.start_site(self, 'west')
        proxy = store_proxy.Proxy(east.url)
        self.addCleanup(proxy.stop)
        self.enterContext(proxy.failing(distant))
        self.create_team(east)
        st.pair(st.Site('east', proxy.url, east.config_file), west)
        west.server.stop()
        for start in range(0, 3000, 500):
            add_users(east, *(f'user{number}' for number in range(start, start + 500)))
        west.server.start()
        ht.wait_for(lambda: st.status(west)['records'] > 50, st.SECONDS, 'the start of the copy')
        ok(east.url, 'DELETE', WEB + '/robots/ci')
        began = time.monotonic()
        await_refusal(west, self.robot)
        print(f'the revocation took {time.monotonic() - began:.1f} s')
        self.assertLess(st.status(west)['records'], 3000)
        st.settle(west)
        self.assertEqual(logs_in(west, lt.basic('user2999', 'user-secret')), [True])


@pytest.mark.nightly
class Clusters(Team, ct.TestCase):
    kind, occupy, live_percent = ct.DisposableCluster, full_etcd.Row.occupy, full_etcd.Row.live_percent

    def test_three_deployments_share_access_and_a_full_one_still_takes_revocations(self):
        self.deployment = self.cluster('west', kind=self.kind, extra=st.settings(full_etcd.SETTINGS))
        bucket = self.cluster('north', kind=bt.Cluster, nodes=2, extra=st.settings(bt.Store().config()))
        east = st.start_site(self, 'east')
        wests, norths = ([st.Site(name, node.url, node.config) for node in cluster.nodes]
                         for name, cluster in (('west', self.deployment), ('north', bucket)))
        self.create_team(east)
        st.pair(east, wests[0])
        st.pair(east, norths[0])
        st.command(norths[1], 'promote')
        st.settle(norths[0])
        for site in (*wests, *norths):
            self.assertEqual(logs_in(site, EVE, self.robot, self.key), [True] * 3)
        nt.push(wests[0].url, 'app')
        self.occupy(62)
        self.occupy(83 - self.live_percent())
        ht.wait_for(lambda: nt.put_manifest(wests[0].url, 'app', os.urandom(4).hex(), ROOT).status == 507, st.SECONDS, 'a full etcd')
        add_users(norths[0], *(f'user{number}' for number in range(60)))
        await_problem(norths[0], 'failed to store the user')
        ok(norths[0].url, 'PATCH', USERS + '/eve', {'disabled': True})
        ok(norths[0].url, 'POST', WEB + '/robots/ci/secret')
        ok(east.url, 'DELETE', f'/zot/auth/apikey?id={self.key_id}', None, ANN)
        st.command(wests[0], 'disable', 'user', 'ann')
        st.command(wests[0], 'enable', 'user', 'ann')
        for site in (east, *wests, *norths):
            for credential in (EVE, self.robot, self.key):
                await_refusal(site, credential)
