"""Tests how images, their authors and their pulls travel between paired sites, and what an unpaired one gets."""
import base64
import contextlib
import json
import os

import pytest

import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import push_mirror_testing as pm
import site_testing as st
import slapd
import store_proxy

USERS = '/v2/_hansa/admin/users'
WEB = nt.NAMESPACES + '/web'
APP = 'web/app'
ANN, EVE = nt.password_of('ann'), nt.password_of('eve')
BOTH_WAYS = {'east': ['west'], 'west': ['east']}
CHAIN = {'east': ['west'], 'west': ['east', 'north'], 'north': ['west']}
QUICK_GC = {'storage': {'gc': True, 'gcDelay': '4s', 'gcInterval': '1h', 'retention': {'delay': '4s'}}}


def url(site):
    """Returns the address for clients, which works while the sites are cut off from each other."""
    return pm.url_of(site.server)


def push(site, tag, credential=ANN, repository=APP):
    return nt.push(url(site), repository, tag, credential, json.dumps({'id': os.urandom(8).hex()}).encode())


def value(site, reference, repository=APP):
    return pm.value(nt.Client(url(site)), repository, reference)


def tags(site, repository=APP):
    """Unlike value(), this counts as no use of the images."""
    return set(nt.call(url(site), 'GET', f'/v2/{repository}/tags/list').json.get('tags') or [])


def add_users(site, *names):
    nt.create_root(site.config_file)
    for name in names:
        nt.ok(url(site), 'POST', USERS, {'name': name, 'password': f'{name}-secret'})


def collect_until(site, condition):
    ht.wait_for(lambda: ht.run(ht.BINARY, 'gc', site.config_file) and condition(), pm.SECONDS, 'a collection')


class PairedImages(ht.TestCase):
    def start(self, targets, configs=None, **namespace):
        """Returns the sites, of which east is the primary. `targets` has the push mirrors of each."""
        self.targets, self.configs, self.sites = targets, configs or {}, {}
        self.ports = {name: ht.free_port() for name in targets}
        self.links = {name: store_proxy.Proxy(f'http://127.0.0.1:{port}') for name, port in self.ports.items()}
        for name, link in self.links.items():
            self.addCleanup(link.stop)
            self.start_site(name, name)
        east, *others = self.sites.values()
        add_users(east, 'ann', 'eve')
        nt.create_namespace(url(east), 'web', {'ann': 'owner', 'eve': 'maintainer'}, **namespace)
        for other in others:
            st.pair(east, other)
        self.settle()
        return self.sites.values()

    def start_site(self, name, directory):
        rules = [pm.rule(self.links[other].url, name=other, site=other, deletes=True) for other in self.targets[name]]
        config = st.settings(pm.config(*rules) | self.configs.get(name, {}))
        server = self.server(directory, port=self.ports[name], config=config)
        self.sites[name] = st.Site(name, self.links[name].url, server.config_file, server)
        return self.sites[name]

    def settle(self):
        for name in (*self.targets, *reversed(self.targets)):
            for other in self.targets[name]:
                pm.wait_status(self.sites[name].config_file, lambda now: not now['error'] and not now['pending'], other)

    @contextlib.contextmanager
    def cut(self):
        with contextlib.ExitStack() as stack:
            for link in self.links.values():
                stack.enter_context(link.failing(store_proxy.disconnect))
            yield

    def problems(self, site, target):
        return {one['image']: one for one in pm.status(site.config_file, target)['problems']}

    def test_promotions_and_deletions_reach_the_other_site_with_their_author(self):
        east, west = self.start(BOTH_WAYS)
        digest = push(west, '1')
        push(west, '2')
        promotion = {'repository': APP, 'reference': '1', 'toRepository': 'web/prod', 'tag': '1'}
        nt.ok(url(west), 'POST', '/v2/_hansa/copies', promotion, EVE)
        self.settle()
        self.assertEqual(value(east, '1', 'web/prod'), digest)
        self.assertIn(b'is a secondary', nt.call(url(west), 'POST', '/v2/_hansa/deletions', {'namespace': 'web'}).body)
        nt.ok(url(west), 'POST', '/v2/_hansa/deletions', {'repository': 'web/prod', 'tag': '1'}, EVE)
        ht.wait_for(lambda: not tags(east, 'web/prod'), pm.SECONDS, 'the delete arrives')
        entries = nt.ok(url(east), 'GET', '/v2/_hansa/activity?repository=web/prod')['entries']
        self.assertEqual(({entry['user'] for entry in entries}, tags(west)), ({'eve'}, {'1', '2'}))

    def test_a_change_whose_author_has_lost_the_right_is_a_conflict(self):
        east, west = self.start(BOTH_WAYS)
        robot = nt.create_robot(url(east), 'web', 'ci', 'writer')
        key = lt.basic('ann', nt.ok(url(east), 'POST', '/zot/auth/apikey', {}, ANN)['apiKey'])
        good = {tag: push(east, tag, who) for tag, who in dict(prod=ANN, old=robot, stable=key, undone=EVE).items()}
        self.settle()
        good['undone'] = push(east, 'undone')
        self.settle()
        with self.cut():
            nt.create_namespace(url(east), 'pay')
            secret = push(east, '1', nt.ROOT, 'pay/app')
            nt.ok(url(east), 'DELETE', USERS + '/eve')
            nt.ok(url(east), 'POST', WEB + '/robots/ci/secret', {})
            push(west, 'prod', EVE)
            by_robot = push(west, 'stable', robot)
            nt.ok(url(west), 'DELETE', f'/v2/{APP}/manifests/old', None, EVE)
            nt.ok(url(west), 'POST', '/v2/_hansa/restores', {'repository': APP, 'tag': 'undone'}, EVE)
            good['new'] = push(west, 'new')
            self.assertIn('that are away: east', pm.command(west.config_file, 'wait', f'{APP}:new', '--unless-away'))
            pm.command(west.config_file, 'wait', f'{APP}:new', '--timeout', '1s', code=1)
        pm.command(east.config_file, 'wait', 'pay/app:1')
        self.assertEqual((value(west, '1', 'pay/app'), nt.rights(url(west), 'pay/app', ANN)), (secret, ''))
        self.settle()

        self.assertIn('left 4 changes', pm.command(west.config_file, 'resolve', 'east', '--all', '--keep', 'source'))
        problems = self.problems(west, 'east')
        self.assertEqual({image: one.get('refused') for image, one in problems.items()},
                         {f'{APP}:{tag}': True for tag in ('prod', 'stable', 'old', 'undone')})
        self.assertIn('the delete by eve', problems[f'{APP}:old']['error'])
        self.assertEqual({tag: value(east, tag) for tag in good}, good)
        own = nt.ok(url(west), 'GET', WEB + '/push-mirrors', None, ANN)['mirrors'][0]
        self.assertEqual((own['conflicts'], own['replicated'], own['url']), (4, 1, ''))
        self.assertEqual(nt.call(url(west), 'GET', nt.NAMESPACES + '/pay/push-mirrors', None, ANN).status, 404)
        self.assertIn('1 of 1 replicated', pm.command(west.config_file, 'status', '--namespace', 'pay'))

        pm.command(west.config_file, 'resolve', 'east', '--image', f'{APP}:stable', '--keep', 'source')
        self.assertIn('resolved 3', pm.command(west.config_file, 'resolve', 'east', '--refused', '--keep', 'target'))
        self.settle()
        self.assertEqual({tag: value(east, tag) for tag in good}, good | {'stable': by_robot})
        self.check_site_credential(east)

    def check_site_credential(self, east):
        site = {}

        def overhear(handler, request):
            if request.path.endswith('/sites/admission'):
                site['Authorization'] = handler.headers['Authorization']
            return handler.relay(request)

        with self.links['east'].failing(overhear):
            push(self.sites['west'], 'another')
            ht.wait_for(lambda: site, pm.SECONDS, 'west logs in')

        def stating(**actor):
            return site | {'Hansa-Actor': base64.urlsafe_b64encode(json.dumps(actor).encode()).decode().rstrip('=')}

        nt.push(url(east), APP, 'relayed', stating(user='ann'))
        for headers in (site, stating(user='eve'), stating(user='eve', refills=True), stating(method='retention')):
            self.assertEqual(nt.put_manifest(url(east), APP, 'prod', headers).status, 403, headers)
            self.assertEqual(nt.call(url(east), 'DELETE', f'/v2/{APP}/manifests/prod', None, headers).status, 403, headers)
        for method, path, body in (('GET', USERS, None), ('PATCH', WEB, {'visibility': 'public'}), ('POST', '/zot/auth/apikey', {}),
                                   ('DELETE', f'/v2/{APP}/blobs/{ht.sha256(b"{}")}', None),
                                   ('POST', '/v2/_hansa/purges', {'repository': APP, 'all': True})):
            self.assertIn(nt.call(url(east), method, path, body, stating(user='root')).status, (401, 403), path)
        for route, body in (('copies', {'reference': 'prod', 'tag': 'copy'}), ('deletions', {})):
            response = nt.call(url(east), 'POST', f'/v2/_hansa/{route}', {'repository': APP} | body, stating(user='root'))
            self.assertEqual(response.status, 403, route)
            self.assertIn(b'a paired site may only pass on', response.body)
        self.assertEqual(nt.call(url(self.sites['west']), 'GET', '/v2/', None, site).status, 401)

    def test_a_pull_at_one_site_keeps_an_image_at_both_and_unknown_pulls_keep_all(self):
        east, west = self.start(BOTH_WAYS, {'east': QUICK_GC}, retention=[{'keepTags': [{'pulledWithin': '1s'}]}])
        digests = {tag: push(east, tag) for tag in ('get', 'head', 'digest', 'unused')}
        self.settle()
        nt.ok(url(west), 'GET', f'/v2/{APP}/manifests/get')
        nt.ok(url(west), 'GET', f'/v2/{APP}/manifests/{digests["digest"]}')
        value(west, 'head')

        def preview():
            return nt.ok(url(east), 'POST', WEB + '/retention-preview', {})

        with self.cut():
            ht.wait_for(lambda: 'pullsUnknown' in preview(), pm.SECONDS, 'the tags are old enough')
            self.assertEqual(preview()['removed'], 0)
            ht.run(ht.BINARY, 'gc', east.config_file)
            self.assertEqual(tags(east), set(digests))
        ht.wait_for(lambda: preview()['removed'], pm.SECONDS, 'the last tag is old enough')
        self.assertEqual([one['tag'] for one in preview()['tags']], ['unused'])
        collect_until(east, lambda: 'unused' not in tags(east))
        self.assertEqual(tags(east), {'get', 'head', 'digest'})

    @pytest.mark.nightly
    def test_an_untagged_image_stays_while_another_site_pulls_it(self):
        east, west = self.start(BOTH_WAYS, {'east': QUICK_GC})
        pinned, unused = push(east, 'a'), push(east, 'b')
        self.settle()
        nt.ok(url(west), 'GET', f'/v2/{APP}/manifests/{pinned}')
        push(east, 'a'), push(east, 'b')

        def prune(**options):
            return nt.call(url(east), 'POST', WEB + '/space/prune', {'part': 'untagged', 'dryRun': True, **options})

        def untagged():
            return {item['digest'] for item in prune(force=True).json['items']}

        with self.cut():
            self.assertIn(b'the pulls of the site west are unknown', prune().body)
        collect_until(east, lambda: unused not in untagged())
        self.assertEqual({item['digest']: item['deleted'] for item in prune().json['items']}, {pinned: False})

    @pytest.mark.nightly
    def test_what_a_stolen_password_or_key_did_at_a_cut_off_site_stays_there(self):
        east, west = self.start(BOTH_WAYS)
        key = nt.ok(url(east), 'POST', '/zot/auth/apikey', {}, ANN)
        st.settle(east)
        ui = {'X-ZOT-API-CLIENT': 'zot-ui'}
        cookies = nt.call(url(west), 'GET', '/v2/', None, EVE | ui).headers.get_all('Set-Cookie')
        stolen = {'password': EVE, 'session': ui | {'Cookie': '; '.join(one.split(';')[0] for one in cookies)},
                  'key': lt.basic('ann', key['apiKey'])}
        good = {tag: push(west, tag, credential) for tag, credential in stolen.items()}
        self.settle()
        with self.cut():
            nt.ok(url(east), 'PATCH', USERS + '/eve', {'password': 'another-secret'})
            nt.ok(url(east), 'DELETE', f'/zot/auth/apikey?id={key["uuid"]}', None, ANN)
            for tag, credential in stolen.items():
                push(west, tag, credential)
        self.settle()
        self.assertEqual({tag: value(east, tag) for tag in good}, good)

    def test_a_replaced_password_of_a_file_or_a_directory_stops_relayed_pushes(self):
        people = {name: f'{name}-secret' for name in ('lea', 'max', 'ned')}
        ldap = self.enterContext(slapd.Slapd(self.directory / 'ldap', people, {'dev': list(people)}, password_policy=True))
        files = {name: self.directory / f'{name}.htpasswd' for name in BOTH_WAYS}
        ht.htpasswd(files['east'], {'fay': 'fay-secret'})
        files['west'].write_text(files['east'].read_text())
        east, west = self.start(BOTH_WAYS, {name: {'http': {'auth': {'htpasswd': {'path': str(path)}, 'ldap': ldap.config()}}}
                                            for name, path in files.items()})
        for member in ({'user': 'fay'}, {'group': slapd.group_dn('dev'), 'source': 'ldap'}):
            nt.ok(url(east), 'PUT', WEB + '/members', member | {'role': 'maintainer'})
        st.settle(east)
        logins = {name: nt.password_of(name) for name in ('fay', *people)}
        for name in ('fay', 'lea'):
            logins[f'{name}-session'] = lt.start_session(url(west), logins[name])
            logins[f'{name}-token'] = lt.fetch_token(url(west), logins[name], f'repository:{APP}:pull,push')
        good = {tag: push(west, tag, login) for tag, login in logins.items()}
        self.settle()
        with self.cut():
            good['ned'] = {tag: push(west, tag, login) for tag, login in logins.items()}['ned']
            ldap.modify(f'dn: cn=lea,{slapd.PEOPLE}\nchangetype: modify\nreplace: userPassword\nuserPassword: another\n\n'
                        f'dn: cn=ned,{slapd.PEOPLE}\nchangetype: modify\nreplace: sn\nsn: Another\n\n'
                        f'dn: {slapd.group_dn("dev")}\nchangetype: modify\ndelete: member\nmember: cn=max,{slapd.PEOPLE}\n')
            ht.htpasswd(files['east'], {'fay': 'another'})
            ht.wait_for(lambda: nt.call(url(east), 'GET', '/v2/', None, lt.basic('fay', 'another')).status == 200,
                        pm.SECONDS, 'the reload of the file')
        good['new'] = push(west, 'new', lt.start_session(url(west), lt.basic('lea', 'another')))
        self.assertEqual(nt.call(url(west), 'GET', '/v2/', None, logins['lea-session']).status, 401)
        self.settle()
        self.assertEqual([tag for tag in good if value(east, tag) != good[tag]], [])
        self.assertIn('the password has been replaced', self.problems(west, 'east')[f'{APP}:fay']['error'])
        self.assertIn('htpasswd lines', ' '.join(st.status(east)['problems']))

    @pytest.mark.nightly
    def test_emptying_a_deleted_namespace_at_a_secondary_spares_the_next_one(self):
        east, west = self.start({'east': [], 'west': ['east']})
        for tag in ('a', 'b', 'c'):
            nt.push(url(west), 'other', tag)
        digest = nt.push(url(west), APP)
        nt.push(url(west), APP, 'v2')
        self.settle()
        nt.ok(url(east), 'DELETE', f'/v2/{APP}/manifests/{digest}')
        nt.ok(url(east), 'DELETE', WEB + '?purge=true')
        nt.create_namespace(url(east), 'web')
        nt.push(url(east), APP), nt.push(url(east), APP, 'v2')
        ht.wait_for(lambda: 'an earlier namespace' in str(st.status(west)), st.SECONDS, 'the next namespace waits')
        nt.ok(url(west), 'DELETE', f'/v2/{APP}/manifests/v1')
        nt.push(url(west), 'other', 'd')
        pm.command(west.config_file, 'wait', 'other:d')
        self.settle()
        self.assertEqual(tags(east), {'v1', 'v2'})

        def only_access(handler, request):
            return handler.relay(request) if request.path.endswith('/exchange') else store_proxy.disconnect(handler, request)
        with self.links['east'].failing(only_access):
            ht.run(ht.BINARY, *st.status(west)['problems'][0].split('`')[1].split()[1:], west.config_file)
            st.settle(west)
        self.settle()
        self.assertEqual((tags(east), tags(west), self.problems(west, 'east')), ({'v1', 'v2'}, set(), {}))

    @pytest.mark.nightly
    def test_promotions_and_deletions_by_a_robot_of_another_namespace_need_its_role_at_both_sites(self):
        east, west = self.start(BOTH_WAYS)
        nt.create_namespace(url(east), 'lab')
        robot = nt.create_robot(url(east), 'lab', 'ci', 'writer')
        nt.ok(url(east), 'PUT', WEB + '/members', {'user': 'robot/lab/ci', 'role': 'maintainer'})
        st.settle(east)
        push(west, 'v1', robot, 'lab/app'), push(west, 'v2', robot, 'lab/app'), push(east, 'v1', ANN, 'web/a')
        self.settle()

        def replace(old, new):
            nt.ok(url(west), 'POST', '/v2/_hansa/copies', {'repository': 'lab/app', 'reference': 'v1', 'toRepository': new, 'tag': 'v1'}, robot)
            request = {'repository': old}
            while last := nt.ok(url(west), 'POST', '/v2/_hansa/deletions', request, robot).get('next'):
                request['last'] = last
        replace('web/a', 'web/b')
        self.settle()
        with self.cut():
            nt.ok(url(east), 'DELETE', WEB + '/members?user=robot/lab/ci')
            replace('web/b', 'web/c')
        self.settle()
        self.assertEqual([tags(east, f'web/{name}') for name in 'abc'], [set(), {'v1'}, set()])
        self.assertEqual(set(self.problems(west, 'east')), {'web/b:v1', 'web/c:v1'})

    @pytest.mark.nightly
    def test_the_author_travels_over_every_hop(self):
        east, west, north = self.start(CHAIN)
        for tag in ('a', 'b', 'c'):
            push(north, tag, EVE)
        self.settle()
        nt.ok(url(north), 'DELETE', f'/v2/{APP}/manifests/a', None, ANN)
        self.settle()
        entries = nt.ok(url(east), 'GET', f'/v2/_hansa/activity?repository={APP}')['entries']
        self.assertEqual({(one['user'], one['detail']) for one in entries},
                         {('eve', 'from site/west: copy'), ('ann', 'from site/west: client')})
        st.command(east, 'disable', 'user', 'eve')  # Only east knows that.
        push(north, 'late', EVE)
        nt.ok(url(north), 'DELETE', f'/v2/{APP}/manifests/b', None, EVE)
        self.settle()
        self.assertEqual((tags(east), tags(west)), ({'b', 'c'}, {'c', 'late'}))
        self.assertIn('the site east refuses the push by eve', self.problems(west, 'east')[f'{APP}:late']['error'])
        pm.command(west.config_file, 'reset', 'east')
        self.settle()
        self.assertEqual(tags(east), {'b', 'c'})

    @pytest.mark.nightly
    def test_an_emptied_site_gets_what_was_accepted_even_if_its_author_has_left(self):
        east, west = self.start(BOTH_WAYS, rules=[{'immutableTags': ['^v']}], quota={'maxBytes': 1 << 20})
        image = pm.push(nt.Client(url(east), EVE), APP, 'v1')
        attached = pm.attach(nt.Client(url(east), EVE), APP, image)
        push(west, 'v2', EVE)
        self.settle()
        with self.cut():
            nt.ok(url(east), 'DELETE', USERS + '/eve')
            push(west, 'refused', EVE)
        self.settle()
        st.settle(west)
        east.server.stop()
        st.command(west, 'promote')
        east = self.start_site('east', 'emptied')
        pm.command(west.config_file, 'wait', f'{APP}:v1', '--unless-away')
        st.pair(west, east)
        ht.wait_for(lambda: {'v1', 'v2'} <= tags(east), pm.SECONDS, 'east is filled again')
        self.settle()
        self.assertEqual((tags(east), set(self.problems(west, 'east'))), ({'v1', 'v2'}, {f'{APP}:refused'}))
        self.assertEqual(pm.referrers(nt.Client(url(east)), APP, image), {pm.digest(attached)})

    @pytest.mark.nightly
    def test_a_sites_own_retention_removes_nothing_at_the_origin_and_is_no_conflict(self):
        policy = {'repositories': ['**'], 'keepTags': [{'patterns': ['^keep']}]}
        east, west = self.start(BOTH_WAYS, {'west': {'storage': {'gc': True, 'retention': {'policies': [policy]}}}})
        for site, tag in ((east, 'keep'), (east, 'of-east'), (west, 'of-west')):
            push(site, tag)
        self.settle()
        collect_until(west, lambda: tags(west) == {'keep'})
        self.settle()
        self.assertEqual(tags(east), {'keep', 'of-east'})
        pm.command(east.config_file, 'check', 'west', code=None)
        self.assertEqual(pm.settle(east.config_file), {f'{APP}:of-east': 'skipped'})
        push(east, 'of-east')
        pm.command(east.config_file, 'wait', f'{APP}:of-east')

    @pytest.mark.nightly
    def test_refused_pushes_displace_nothing_through_the_shared_retention(self):
        east, west = self.start(BOTH_WAYS, retention=[{'keepTags': [{'mostRecentlyPushedCount': 1}]}])
        push(west, 'good')
        self.settle()
        with self.cut():
            nt.ok(url(east), 'DELETE', USERS + '/eve')
            push(west, 'junk', EVE)
            collect_until(west, lambda: tags(west) == {'junk'})
        self.settle()
        self.assertEqual(tags(east), {'good'})

    @pytest.mark.nightly
    @pytest.mark.timeout(600)
    def test_pulls_outlive_their_site(self):
        east, west = self.start(BOTH_WAYS, {'east': QUICK_GC}, retention=[{'keepTags': [{'pulledWithin': '1s'}]}])
        push(east, 'used'), push(east, 'unused')
        self.settle()
        value(west, 'used')
        ht.wait_for(lambda: ht.run(ht.BINARY, 'metadata', 'show', f'stats/{APP}', east.config_file, check=False).returncode == 0,
                    400, 'east has fetched the pulls')
        west.server.stop()
        st.command(east, 'unpair', 'west')
        collect_until(east, lambda: 'unused' not in tags(east))
        self.assertEqual(tags(east), {'used'})

    def test_another_teams_robot_pushes_to_an_internal_namespace_at_a_secondary(self):
        east, west = self.start(BOTH_WAYS, visibility='internal')
        nt.create_namespace(url(east), 'tools')
        member, other = (nt.create_robot(url(east), 'tools', name, 'reader') for name in ('ci', 'other'))
        nt.ok(url(east), 'PUT', WEB + '/members', {'user': 'robot/tools/ci', 'role': 'writer'}, ANN)
        ht.wait_for(lambda: [nt.rights(url(west), APP, one) for one in (member, other, {})] == ['rw', 'r', ''],
                    pm.SECONDS, 'the access arrives')
        digest = push(west, '1', member)
        ht.wait_for(lambda: value(east, '1') == digest, pm.SECONDS, 'the image arrives')


class UnpairedSites(ht.TestCase):
    def test_a_private_namespace_is_sent_and_written_only_if_the_rule_says_so(self):
        west = self.server('west')
        rule = pm.rule(pm.url_of(west), reverseUser='west')
        east = st.site_of('east', self.server('east', config=st.settings(pm.config(rule))))
        add_users(east, 'west', 'north')
        nt.create_namespace(url(east), 'pay', {'west': 'maintainer', 'north': 'maintainer'})
        nt.push(url(east), 'pay/app', '1')
        self.assertEqual(pm.settle(east.config_file), {'pay/app:1': 'failed'})
        self.assertIn('privateNamespaces', pm.command(east.config_file, 'status'))
        self.assertEqual(west.request('HEAD', f'/v2/pay/app/blobs/{ht.sha256(b"{}")}').status, 404)

        def write(user, headers):
            return nt.put_manifest(url(east), 'pay/app', '2', nt.password_of(user) | headers).status

        copy, consenting = {'Hansa-Relay': 'copy'}, {'Hansa-Relay': 'copy', 'Hansa-Actor': 'private'}
        self.assertEqual([write('west', {}), write('west', consenting), write('north', copy), write('north', consenting)],
                         [403, 403, 403, 201])
        self.assertEqual(nt.call(url(east), 'DELETE', '/v2/pay/app/manifests/1', None, nt.password_of('west')).status, 403)
        east.server.stop()
        east.server.config['extensions'] |= pm.config(rule | {'privateNamespaces': ['pay']})['extensions']
        east.server.start()
        pm.command(east.config_file, 'wait', 'pay/app:1')
        self.assertEqual(write('west', copy), 201)
