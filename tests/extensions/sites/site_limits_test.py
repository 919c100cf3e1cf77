"""Tests that each refusal which only paired sites have names a way out, and that it works."""
import bisect
import itertools

import pytest

import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import site_testing as st
from namespace_testing import call, ok

WEB = nt.NAMESPACES + '/web'


def group(name, role='reader'):
    return {'group': name, 'source': 'local', 'role': role}


@pytest.mark.nightly
class Limits(ht.TestCase):
    def setUp(self):
        super().setUp()
        self.east, self.west = (st.start_site(self, name) for name in ('east', 'west'))
        nt.create_root(self.east.config_file)
        nt.create_namespace(self.east.url, 'web')
        st.pair(self.east, self.west)

    def apply(self, **fields):
        return call(self.east.url, 'POST', '/v2/_hansa/apply', {'namespaces': [{'name': 'web', **fields}]})

    def test_all_robots_are_replaced_in_steps(self):
        def declare(first):
            return self.apply(robots=[{'name': f'ci{number}', 'role': 'reader'} for number in range(first, first + 50)])
        self.assertEqual(declare(0).status, 200)
        self.assertIn(b'at most 25 in one step', declare(50).body)
        for first in (12, 24, 36, 48, 50):
            self.assertNotIn(b'cannot record', declare(first).body)
        st.settle(self.west)
        self.assertIn('ci99', str(ok(self.west.url, 'GET', WEB + '/robots')))
        ok(self.east.url, 'DELETE', WEB + '?purge=true')

    def test_a_full_namespace_can_be_narrowed_and_deleted(self):
        url = self.east.url
        self.assertEqual(self.apply(members=[group(f'{number:0500}') for number in range(228)], visibility='public').status, 200)
        refusal = next(one for number in itertools.count()
                       if (one := call(url, 'PUT', WEB + '/members', group(f'g{number:0500}'))).status >= 400)
        self.assertIn(b'replace members by a group', refusal.body)
        bisect.bisect(range(1000), False, key=lambda size: call(url, 'PATCH', WEB, {'description': 'x' * size}).status >= 400)
        ok(url, 'PATCH', WEB, {'visibility': 'private'})
        ok(url, 'DELETE', WEB)
        st.settle(self.west)

    def test_too_many_authors_refuse_a_grant_until_members_are_added_again(self):
        url = self.east.url
        self.assertEqual(self.apply(members=[group(f'{number:0500}') for number in range(210)]).status, 200)
        self.west.server.stop()
        for number in itertools.count():
            fields, key = lt.create_key(url, 'root', nt.ROOT)
            if (answer := call(url, 'PUT', WEB + '/members', group(f'g{number}'), key)).status >= 400:
                break
            ok(url, 'DELETE', f'/zot/auth/apikey?id={fields["uuid"]}')
        self.assertIn(b'add them again with one login', answer.body)
        self.west.server.start()
        st.settle(self.west)
        for name in ('g0', 'g1', 'g2', 'g3'):
            ok(url, 'DELETE', WEB + f'/members?group={name}&source=local')
            ok(url, 'PUT', WEB + '/members', group(name))
        ok(url, 'PUT', WEB + '/members', group(f'g{number}'), key)

    def test_a_secondary_purges_an_earlier_namespace_and_keeps_the_robots_of_the_next(self):
        digest = nt.push(self.west.url, 'web/app')
        ok(self.east.url, 'DELETE', WEB + '?purge=true')
        nt.create_namespace(self.east.url, 'web')
        robot = nt.create_robot(self.east.url, 'web', 'ci', 'writer')
        ht.wait_for(lambda: 'an earlier namespace' in str(st.status(self.west)) and
                    'robot web/ci' not in st.command(self.west, 'compare', code=1), st.SECONDS, 'the robot arrives')
        ok(self.west.url, 'DELETE', f'/v2/web/app/manifests/{digest}')
        ok(self.west.url, 'DELETE', WEB + '?purge=true')
        st.settle(self.west)
        self.assertEqual(nt.rights(self.west.url, 'web/app', robot), 'rw')
