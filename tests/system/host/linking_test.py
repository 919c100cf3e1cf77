"""Tests that the program uses the distribution's libraries, and not those that came with a build tool."""

import hansa_testing


def test_the_program_has_no_search_path_of_its_own():
    section = hansa_testing.run('readelf', '--dynamic', hansa_testing.BINARY).stdout
    assert '(NEEDED)' in section
    assert [line for line in section.splitlines() if '(RUNPATH)' in line or '(RPATH)' in line] == []
