"""Tests the pages of paired sites in a browser."""
import pytest

import hansa_testing as ht
import namespace_testing as nt
import site_testing as st
from ui_testing import run_playwright, with_ui


@pytest.mark.nightly
@pytest.mark.release_only
class Sites(ht.TestCase):
    def test_roles_differences_an_outage_and_two_promotions_are_shown(self):
        west = st.start_site(self, 'west', with_ui({}), users={'guest': 'guest-secret'})
        east = st.start_site(self, 'east', with_ui({}))

        def browse(site, step):
            run_playwright('sites', site.url + '/', only=step, HANSA_EAST=east.url)

        def create_user(site, name):
            nt.ok(site.url, 'POST', '/v2/_hansa/admin/users', {'name': name, 'password': f'{name}-secret'})

        nt.create_root(east.config_file)
        create_user(east, 'ann')
        nt.create_namespace(east.url, 'web', {'ann': 'owner'})
        nt.create_robot(east.url, 'web', 'ci', 'writer')
        st.pair(east, west, st.ALLOW_DIFFERENT)
        browse(east, 'the primary shows')

        east.server.stop()
        browse(west, 'a standby')

        st.command(west, 'promote', '--force')
        create_user(west, 'bob')
        west.server.stop()
        east.server.start()
        st.command(east, 'promote', '--force')
        west.server.start()
        browse(east, 'two promotions')

        st.command(west, 'promote', '--force')
        browse(east, 'a fenced site')
