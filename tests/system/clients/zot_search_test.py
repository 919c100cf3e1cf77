"""Sends the same catalog and the same queries to Hansa and to zot with its search extension, and runs zli against both.

normal() removes exactly the differences that docs/reference/search.md lists, and values that depend on the clock.
Needs the programs that `./dev zot` builds.
"""

import contextlib
import json
import os
import pathlib
import re
import tempfile
import unittest

import pytest

import hansa_testing
import search_catalog

pytestmark = [pytest.mark.release_only, pytest.mark.nightly]

ZOT, ZLI = hansa_testing.CLIENTS / 'zot-search', hansa_testing.CLIENTS / 'zli'
USER = 'root'
RIGHTS = {
    'repositories': {
        '**': {'policies': [{'users': [USER], 'actions': hansa_testing.ALL_ACTIONS}]},
        'base/**': {'policies': [{'users': [USER], 'actions': hansa_testing.ALL_ACTIONS}], 'anonymousPolicy': ['read']},
    }
}
CONFIG = search_catalog.ENABLED | {'http': {'compat': ['docker2s2'], 'accessControl': RIGHTS}, 'storage': {'gc': False}}
PULLS = ['team/app/manifests/v1'] * 3 + ['team/app/manifests/v2'] + ['base/alpine/manifests/3.20'] * 2
CLOCK_FIELDS = {'PushTimestamp', 'TaggedTimestamp', 'LastPullTimestamp'}
UNORDERED_FIELDS = {'Platforms', 'Vendors', 'Annotations'}  # zot takes these from maps.


def normal(value, key=None):
    if isinstance(value, list):
        items = [normal(item) for item in value]
        return sorted(items, key=json.dumps) if key in UNORDERED_FIELDS else items
    if not isinstance(value, dict):
        return value not in (None, '1970-01-01T00:00:00Z') if key in CLOCK_FIELDS else value
    result = {
        name: normal(member, name) for name, member in value.items() if name not in ('Vulnerabilities', 'IsDeletable')
    }
    if 'NewestImage' in result:  # The LastUpdated of a repository is the time of its last push.
        result['LastUpdated'] = result.get('LastUpdated') is not None
    return result


def differences(ours, theirs, path=''):
    if isinstance(ours, dict) and isinstance(theirs, dict) and list(ours) == list(theirs):
        return [found for key in ours for found in differences(ours[key], theirs[key], f'{path}.{key}')]
    if isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        return [found for i, pair in enumerate(zip(ours, theirs)) for found in differences(*pair, f'{path}[{i}]')]
    return [] if ours == theirs else [f'{path}: Hansa {json.dumps(ours)[:300]}, zot {json.dumps(theirs)[:300]}']


class SameCatalog(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not ZOT.exists() or not ZLI.exists():
            raise unittest.SkipTest('zot-search or zli was not found; build them with ./dev zot')
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.hansa, cls.zot = cls.servers = [
            stack.enter_context(
                hansa_testing.Server(cls.directory / name, users={USER: 'secret'}, config=CONFIG, program=program)
            )
            for name, program in (('hansa', hansa_testing.BINARY), ('zot', ZOT))
        ]
        for server in cls.servers:
            cls.pushed = search_catalog.push_catalog(server, USER)
            for action, name in (
                ('toggleStar', 'team/app'),
                ('toggleStar', 'base/alpine'),
                ('toggleBookmark', 'team/web'),
            ):
                assert (
                    server.request('PUT', f'/v2/_zot/ext/userprefs?action={action}&repo={name}', user=USER).status
                    == 200
                )
            for path in PULLS:
                assert server.request('GET', f'/v2/{path}', headers={'Accept': '*/*'}, user=USER).status == 200
        search_catalog.await_index(cls.hansa)

        def pulls():
            found = search_catalog.data(cls.hansa, '{RepoListWithNewestImage {Results {DownloadCount}}}', user=USER)
            return sum(row['DownloadCount'] for row in found['Results'])

        hansa_testing.wait_for(lambda: pulls() == len(PULLS), 120, 'the download counts')
        # All of zot's fields include those that zli and zot's web interface select.
        cls.fields = search_catalog.all_fields(cls.zot, USER)

    def assert_same(self, calls, type_name, user=USER, ordered=True, without=''):
        """Without `ordered`, the order of the results is ignored, because zot leaves ties to chance."""
        selection, found = self.fields[type_name].replace(without, ''), []
        for call in calls:
            answers = []
            for server in self.servers:
                answer = search_catalog.get(server, f'{{it: {call}{selection}}}', user)
                self.assertEqual((answer.status, answer.json.get('errors')), (200, None), f'{server.program}: {call}')
                answers.append(normal(answer.json['data']['it']))
                for member in () if ordered else ('Repos', 'Results', 'Images'):
                    (answers[-1].get(member) or []).sort(
                        key=lambda row: [row.get(key) for key in ('Name', 'RepoName', 'Tag')]
                    )
            found += differences(*answers, call)
        self.assertEqual(len(found), 0, '\n' + '\n'.join(found[:20]))

    def tags(self):
        return [name for name in self.pushed if 'sha256' not in name]

    def test_schema_has_all_of_zots_types_fields_and_arguments(self):
        typed = 'name type {kind name ofType {kind name ofType {kind name ofType {kind name}}}}'
        query = (
            f'{{__schema {{types {{name kind enumValues {{name}} inputFields {{{typed}}} '
            f'fields {{{typed} args {{{typed}}}}}}}}}}}'
        )
        ours, theirs = (
            {each['name']: each for each in search_catalog.data(server, query, user=USER)['types']}
            for server in self.servers
        )
        for name in [name for name in theirs if not name.startswith('__') and name not in ('Float', 'ID')]:
            self.assertEqual(ours[name]['kind'], theirs[name]['kind'])
            for part in ('enumValues', 'inputFields', 'fields'):
                self.assertEqual([each for each in theirs[name][part] or [] if each not in ours[name][part]], [], name)

    def test_images(self):
        self.assert_same([f'Image(image: "{name}")' for name in self.tags()], 'ImageSummary')
        self.assert_same([f'ExpandedRepoInfo(repo: "{name}")' for name in search_catalog.REPOSITORIES], 'RepoInfo')

    def test_lists_of_images(self):
        pages = [
            '',
            'limit: 3, offset: 2',
            'offset: 1',
            'limit: 5, offset: 50',
            'sortBy: ALPHABETIC_ASC',
            'sortBy: ALPHABETIC_DSC, limit: 4',
            'sortBy: UPDATE_TIME',
            'sortBy: DOWNLOADS, limit: 3',
        ]
        digests = [self.pushed[name]['digest'] for name in self.tags()] + [
            hansa_testing.sha256(search_catalog.layer('alpine-3.20')),
            hansa_testing.sha256(search_catalog.layer('centos'))[20:32],
            hansa_testing.sha256(b'{}'),
            'none',
        ]
        self.assert_same(
            [
                *(f'ImageList(repo: "", requestedPage: {{{page}}})' for page in pages),
                *(f'ImageList(repo: "{name}")' for name in ('team/app', 'team', 'none')),
                *(f'ImageListForDigest(id: "{digest}")' for digest in digests),
            ],
            'PaginatedImagesResult',
        )

    def test_base_and_derived_images(self):
        children = search_catalog.data(
            self.hansa, '{Image(image: "base/alpine:3.20") {Manifests {Digest}}}', user=USER
        )['Manifests']
        arguments = [f'image: "{name}"' for name in self.tags()]
        arguments += [f'image: "base/alpine:3.20", digest: "{child["Digest"]}"' for child in children]
        self.assert_same(
            [f'{query}({each})' for query in ('BaseImageList', 'DerivedImageList') for each in arguments],
            'PaginatedImagesResult',
        )

    def test_lists_of_repositories(self):
        pages = ['', 'limit: 2, offset: 1', 'sortBy: ALPHABETIC_DSC', 'sortBy: DOWNLOADS, limit: 2']
        for query, without in (('RepoListWithNewestImage', ''), ('StarredRepos', 'Rank'), ('BookmarkedRepos', 'Rank')):
            self.assert_same(
                [f'{query}(requestedPage: {{{page}}})' for page in pages], 'PaginatedReposResult', without=without
            )

    def test_global_search(self):
        texts = [
            '',
            'a',
            'p',
            'team',
            ' /TEAM/ ',
            'team/',
            'team/a',
            'team/app',
            'am/ap',
            'a/b/c',
            'none',
            'team/app:',
            'team/app:v',
            'team/app:RC',
            'team:v',
            ':v',
            ':RC',
            ':.',
            'sha256:',
            hansa_testing.sha256(search_catalog.layer('runtime'))[:16],
        ]
        filters = [
            'Os: "windows"',
            'Os: ["Linux"], Arch: ["arm64/v8", "arm/v7"]',
            'Os: ["windows"], Arch: ["arm/v7"]',
            'Os: []',
            'Os: ""',
            'Arch: "s390x"',
            'Arch: "arm"',
            'HasToBeSigned: true',
            'HasToBeSigned: false',
            'IsStarred: true',
            'IsStarred: false',
            'IsBookmarked: true',
        ]
        calls = [f'GlobalSearch(query: "{text}")' for text in texts]
        calls += [
            f'GlobalSearch(query: "{text}", filter: {{{each}}})' for text in ('', 'sha256:', ':l') for each in filters
        ]
        self.assert_same(calls, 'GlobalSearchResult', ordered=False)
        self.assert_same(
            ['GlobalSearch(query: "w")', 'GlobalSearch(query: "", requestedPage: {sortBy: UPDATE_TIME, limit: 3})'],
            'GlobalSearchResult',
        )
        # Unlike zot, Hansa tells an anonymous caller no user's name.
        self.assert_same(calls[: len(texts)], 'GlobalSearchResult', user=None, ordered=False, without='PushedBy')

    def test_referrers(self):
        self.assert_same(
            [
                f'Referrers(repo: "team/app", digest: "{self.pushed[name]["digest"]}"{more})'
                for name in self.pushed
                if name.startswith('team/app')
                for more in ('', ', type: ""', f', type: ["{search_catalog.SBOM}", "{search_catalog.NOTATION}"]')
            ],
            'Referrer',
        )

    def test_the_same_requests_fail(self):
        for query, text in {
            'Image(image: "team/app:v9")': "can't find image: team/app:v9",
            'Image(image: "none:v1")': 'repo metadata not found',
            'Image(image: "team/app")': 'no reference provided',
            'ExpandedRepoInfo(repo: "none")': 'repo metadata not found',
            'BaseImageList(image: "none:v1")': 'repository not found',
            'DerivedImageList(image: "team/app:v9")': "can't find image",
            'GlobalSearch(query: "a@b")': 'invalid search query',
            'GlobalSearch(query: "a:b:c")': 'failed to parse search text',
            f'GlobalSearch(query: "{"x" * 257}")': 'max string size limit exceeded',
            'Referrers(repo: "a", digest: "b")': 'bad digest',
            'ImageList(repo: "", requestedPage: {limit: -1})': 'pagination limit has negative value',
            'ImageList(repo: "", requestedPage: {sortBy: STARS})': "by 'STARS' is not supported",
            'CVEListForImage(image: "team/app:v1")': 'cve search is disabled',
            'Missing': 'Missing',
            'Image(': '',
        }.items():
            ours, theirs = (search_catalog.get(server, f'{{{query} {{__typename}}}}', USER) for server in self.servers)
            self.assertEqual((ours.status, ours.json['data']), (theirs.status, theirs.json['data']), query)
            for answer in (ours, theirs):
                self.assertIn(text, answer.json['errors'][0]['message'])

    def test_mgmt_and_discovery(self):
        ours, theirs = (json.loads(server.request('GET', '/v2/_zot/ext/mgmt').body) for server in self.servers)
        self.assertEqual((set(ours), ours['http']), (set(theirs), theirs['http']))
        ours, theirs = (
            json.loads(server.request('GET', '/v2/_oci/ext/discover').body)['extensions'] for server in self.servers
        )
        self.assertEqual(
            [(set(each), each['name'], each['endpoints']) for each in ours],
            [(set(each), each['name'], each['endpoints']) for each in theirs],
        )

    def zli(self, server, *words):
        done = hansa_testing.run(
            ZLI,
            *words,
            '--url',
            f'http://127.0.0.1:{server.port}',
            '--user',
            f'{USER}:secret',
            check=False,
            env=dict(os.environ, HOME=str(self.directory)),
        )
        return done.returncode, re.sub(r'20\d\d-\d\d-\d\d \S+ \+0000 UTC', 'TIME', done.stdout), done.stderr

    def test_zli_prints_the_same(self):
        digest = self.pushed['team/app:v2']['digest']
        for command in [
            'image list',
            'image list --verbose --sort-by update-time',
            'image name team/app',
            'image name team/app:v1',
            'image base team/app:v2',
            'image derived base/alpine:3.20',
            f'image digest {digest}',
            'repo list',
            'search query team',
            'search query team/app:v',
            'search query :',
            'search subject team/app:v2',
            f'search subject team/app@{digest}',
            'image list -f json',
            'image name team/web -f yaml',
        ]:
            with self.subTest(command):
                ours, theirs = (self.zli(server, *command.split()) for server in self.servers)
                self.assertEqual(ours[0], 0, ours)
                self.assertGreater(len(ours[1].splitlines()), 1)
                self.assertEqual(ours[1].split(), theirs[1].split())

    def test_zli_shows_the_status_and_reports_that_scanning_is_off(self):
        self.assertRegex(self.zli(self.hansa, 'status')[1], r'Server Status: online\nServer Version: v\d')
        for command in ('cve list team/app:v1', 'cve affected CVE-2024-1', 'cve fixed team/app CVE-2024-1'):
            status, output, problem = self.zli(self.hansa, *command.split())
            self.assertNotEqual(status, 0)
            self.assertIn('cve search is disabled', output + problem)
