"""Tests mistakes that are easy to make while following the guide to a second site."""
import hansa_testing as ht
import login_testing as lt
import namespace_testing as nt
import site_testing as st


class Mistakes(ht.TestCase):
    def test_a_wrong_address_or_name_is_refused_and_other_rules_are_reported(self):
        policy = {'extensions': {'policy': {'rules': [{'repositories': ['**'], 'immutableTags': ['^v']}]}, 'metrics': {'enable': True}}}
        east, west, north = st.start_site(self, 'east', policy), st.start_site(self, 'west'), st.start_site(self, 'north')
        nt.create_root(east.config_file)

        def other_name(site):
            return site.url.replace('127.0.0.1', 'localhost')

        invitation = st.invite(east, 'west')
        unprotected = st.site_of('west', self.server('unprotected'))
        self.assertIn('has no logins', st.command(unprotected, 'join', invitation, '--url', unprotected.url, code=1))
        # The name that clients use leads to the primary.
        self.assertIn('leads to another registry', st.command(west, 'join', invitation, '--url', other_name(east), code=1))
        st.command(west, 'join', invitation, '--url', west.url)
        st.settle(west)
        self.assertIn('policies', st.command(east, 'compare', code=1))
        st.settle(east)
        self.assertIn('west: its files differ in policies', st.command(east, 'status', code=1))
        ht.wait_for(lambda: b'hansa_sites_healthy 0' in lt.request('GET', east.url + '/metrics', nt.ROOT).body, st.SECONDS, 'the gauge')

        invitation = st.invite(east, 'west')
        self.assertIn('sites unpair west', st.command(north, 'join', invitation, '--url', north.url, code=1))
        st.settle(east, west)
        self.assertEqual(st.status(north)['role'], 'unpaired')

        # A site may change its own address, and a lost one may be replaced.
        st.command(west, 'join', invitation, '--url', other_name(west))
        west.server.stop()
        st.command(north, 'join', st.invite(east, 'west'), '--url', north.url)
        st.settle(north)
