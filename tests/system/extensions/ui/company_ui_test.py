"""Tests the pages that a developer uses most, with the tags that CI pipelines make, and the routes behind them."""

import datetime
import hashlib
import pathlib
import tempfile

import pytest

import hansa_testing
import namespace_testing
import scan_testing
import search_catalog
from ui_testing import run_playwright, with_ui

ROOT = {'user': 'root:root-secret'}
ANN = namespace_testing.password_of('ann')
CLEAN, HIGH, CRITICAL = (
    {'debian': {'openssl': version}, 'created': '2025-01-01T00:00:00Z'} for version in ('3.0.3-1', '3.0.2-1', '3.0.1-1')
)
BUILDS = 130  # As in repository.spec.ts.


def commit(number):
    return 'sha-' + hashlib.sha1(str(number).encode()).hexdigest()


def create_teams(url):
    namespace_testing.ok(url, 'POST', '/v2/_hansa/admin/users', {'name': 'ann', 'password': 'ann-secret'})
    namespace_testing.create_namespace(url, 'payments', {'ann': 'owner'}, quota={'maxBytes': 1 << 30})
    namespace_testing.create_namespace(url, 'checkout', {'ann': 'writer'}, quota={'maxBytes': 1 << 20})
    namespace_testing.create_namespace(url, 'platform', {'ann': 'reader'})
    namespace_testing.create_namespace(url, 'library', visibility='public')
    for name, days in (('deploy', 5), ('ci', 200)):
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)
        namespace_testing.create_robot(url, 'payments', name, 'writer', expiresAt=f'{expiry:%Y-%m-%dT%H:%M:%SZ}')
    rules = [{'immutableTags': ['^v']}, {'repositories': ['api'], 'denySeverity': 'CRITICAL'}]
    path = f'{namespace_testing.NAMESPACES}/payments'
    for change in (
        {'retention': [{'keepTags': [{'patterns': ['.*'], 'mostRecentlyPushedCount': 5000}]}]},
        {'retention': [{'keepTags': [{'patterns': ['.*'], 'pushedWithin': '2160h'}]}], 'rules': rules},
        {'description': 'Cards -> invoices'},
    ):
        version = namespace_testing.ok(url, 'GET', path)['version']
        namespace_testing.ok(url, 'PATCH', path, change | {'version': version})


def push_api(server):
    """The image that was pushed last has the tag `latest` and a critical vulnerability."""
    api = search_catalog.Repository(server, 'payments/api', **ROOT)

    def build(tags, content, architectures=('amd64', 'arm64')):
        children = [
            scan_testing.push(
                server, api.name, None, *scan_testing.image(**content, seed=tags[0], architecture=one), **ROOT
            )
            | {'platform': {'os': 'linux', 'architecture': one}}
            for one in architectures
        ]
        api.index(tags, children)
        return tags[0]

    scan_testing.push_databases(server, **ROOT)
    for tag in [
        build(['v2.3.0', '2.3', commit('a')], HIGH, ['amd64']),
        build([f'nightly-{day}' for day in range(1, 31)], CLEAN, ['amd64']),
        build(['2', '2.4', 'v2.4.1', commit('b')], CLEAN),
        build([commit('c'), f'feature-refunds-for-partial-captures-{commit("c")}'], HIGH, ['amd64']),
        build(['latest', 'main', commit('d')], CRITICAL, ['amd64']),
    ]:
        scan_testing.wait_scanned(server, api.name, tag, **ROOT)


def push_others(server):
    def push(name, tags, size=0):
        content = ('application/json', f'{name} {tags[0]}'.encode().ljust(size))
        search_catalog.Repository(server, name, **ROOT).artifact(tags, 'application/x.build', content)

    for number in range(BUILDS):
        push('payments/builds', [commit(number)] + [f'pr-{number}'] * (number % 2 == 0))
    push('payments/builds', [f'pr-retry-{number}' for number in range(12)] + ['v1-pr-kept'])
    push('payments/worker', ['latest', '1.0.0', commit(1)])
    push('payments/worker', [commit(2)])
    push('checkout/web', ['stable', commit(3)], 900_000)
    for size in (0, 1):
        push('library/charts/hansa', ['0.1.0'], 100 + size)


@pytest.mark.release_only
class EmptyRegistry(hansa_testing.TestCase):
    def test_the_start_page_suggests_only_a_push_that_would_succeed(self):
        server = self.server(config=with_ui({'http': {'auth': {'localUsers': True, 'pushOnlyToNamespaces': True}}}))
        url = f'http://127.0.0.1:{server.port}'
        namespace_testing.create_root(server.config_file)
        for name in ('ann', 'sam'):
            namespace_testing.ok(url, 'POST', '/v2/_hansa/admin/users', {'name': name, 'password': f'{name}-secret'})
        namespace_testing.create_namespace(url, 'base', {'ann': 'reader'})
        namespace_testing.create_namespace(url, 'checkout', {'ann': 'writer'})
        run_playwright('firstPush', url + '/')


@pytest.mark.release_only
@pytest.mark.slow
class Company(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        config = with_ui(scan_testing.config() | {'http': {'auth': {'localUsers': True}}})
        cls.server = cls.enterClassContext(hansa_testing.Server(directory, config=config))
        cls.url = f'http://127.0.0.1:{cls.server.port}'
        namespace_testing.create_root(cls.server.config_file)
        create_teams(cls.url)
        push_api(cls.server)
        push_others(cls.server)

    def test_a_repository_lists_images_in_pages_and_deletes_all_filtered_tags(self):
        run_playwright('repository', self.url + '/')

    def test_the_start_page_the_activity_and_the_search_serve_a_member_of_teams(self):
        run_playwright('home', self.url + '/')

    def test_blocked_tags_are_named_without_counting_a_refused_pull(self):
        def blocked(query):
            path = f'/v2/_hansa/tags?repository=payments/api&names=latest,main,v2.4.1{query}'
            tags = namespace_testing.ok(self.url, 'GET', path, credential=ANN)['tags']
            self.assertFalse(any('unchecked' in tag for tag in tags))
            return {tag['name']: tag['blocked'] for tag in tags if 'blocked' in tag}

        def refused_pulls():
            lines = self.server.request('GET', '/metrics', **ROOT).body.decode().splitlines()
            return sum(float(line.split()[1]) for line in lines if line.startswith('hansa_policy_refused_pulls_total'))

        before, reasons = refused_pulls(), blocked('&checkPulls=true')
        self.assertEqual((list(reasons), blocked(''), refused_pulls()), (['latest', 'main'], {}, before))
        pull = self.server.request('GET', '/v2/payments/api/manifests/latest', user='ann:ann-secret')
        self.assertIn(reasons['latest'], pull.body.decode())
        self.assertEqual(refused_pulls(), before + 1)

    def test_own_namespaces_are_those_with_a_membership(self):
        path = f'{namespace_testing.NAMESPACES}?own=true'

        def roles(credential):
            found = namespace_testing.ok(self.url, 'GET', path, credential=credential)['namespaces']
            return {one['name']: one['memberRole'] for one in found}

        self.assertEqual(roles(ANN), {'checkout': 'writer', 'payments': 'owner', 'platform': 'reader'})
        self.assertEqual(roles(namespace_testing.ROOT), {})
        self.assertIn(namespace_testing.call(self.url, 'GET', path, credential={}).status, (401, 403))
        self.assertEqual(
            namespace_testing.refusal(namespace_testing.call(self.url, 'GET', path + '&member=ann')), (400, 'own')
        )
