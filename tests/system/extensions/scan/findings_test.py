"""Tests the findings by namespace and repository: the overview, the export and `hansa scan findings`."""

import csv
import io
import json
import pathlib
import tempfile
import urllib.parse

import pytest

import hansa_testing
import login_testing
import namespace_testing
import team_findings
from namespace_testing import ROOT
from team_findings import BUILDS, FORMULA, PUBLIC, RARE, SERVICES, SHARED, TEAMS

OVERVIEW = '/v2/_hansa/vulnerabilities'
EXPORT = OVERVIEW + '/export'
PER_TEAM = len(SERVICES) * BUILDS
ALL_BUILDS = len(TEAMS) * PER_TEAM
LEDGER_AFFECTED, LEDGER_IMAGES = 4, 6


def get(registry, path, credential=ROOT, **query):
    return namespace_testing.ok(registry.url, 'GET', f'{path}?{urllib.parse.urlencode(query)}', None, credential)


def export_pages(registry, credential=ROOT, **query):
    pages = [get(registry, EXPORT, credential, **query)]
    while 'next' in pages[-1]:
        pages.append(get(registry, EXPORT, credential, last=pages[-1]['next'], **query))
    return [page['images'] for page in pages]


def findings(server, *words, **options):
    return hansa_testing.run(hansa_testing.BINARY, 'scan', 'findings', *words, server.config_file, **options)


class Teams(hansa_testing.TestCase):
    """The tests share one server and do not change its content."""

    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.registry = cls.enterClassContext(team_findings.registry(directory))
        hansa_testing.wait_for(
            lambda: not get(cls.registry, OVERVIEW).get('indexBehind'), 60, 'the search index has caught up'
        )

    def overview(self, credential=ROOT, **query):
        return get(self.registry, OVERVIEW, credential, **query)

    def exported(self, credential=ROOT, **query):
        return sum(export_pages(self.registry, credential, **query), [])

    def groups(self, **query):
        return [(one['name'], one['affected'], one['unchecked']) for one in self.overview(**query)['groups']]

    def command(self, *words):
        return findings(self.registry.server, *words)

    def test_every_team_with_the_vulnerable_base_is_on_the_first_page(self):
        others = [(team, PER_TEAM, 0) for team in TEAMS if team != 'payments']
        self.assertEqual(self.groups(), [('payments', PER_TEAM + LEDGER_AFFECTED, 1), *others])
        found = self.overview()
        self.assertEqual(
            found['totals'],
            {'CRITICAL': ALL_BUILDS, 'HIGH': 1, 'MEDIUM': 2, 'LOW': 1, 'UNKNOWN': 0, 'clean': 1, 'unjudged': 1},
        )
        self.assertEqual(
            [found[name] for name in ('namespaces', 'repositories', 'affected', 'unchecked', 'truncated')],
            [len(TEAMS), len(TEAMS) * len(SERVICES) + 1, ALL_BUILDS + LEDGER_AFFECTED, 1, False],
        )

    def test_one_vulnerability_is_grouped_by_team_and_repository(self):
        self.assertEqual([one[:2] for one in sorted(self.groups(id=SHARED))], [(team, PER_TEAM) for team in TEAMS])
        self.assertEqual(
            self.groups(id=SHARED.lower(), namespace='payments'),
            [*((f'payments/{name}', BUILDS, 0) for name in SERVICES), ('payments/ledger', 0, 1)],
        )
        self.assertEqual(self.groups(id=RARE, by='repository'), [('payments/ledger', 1, 1)])
        self.assertEqual(self.groups(id='CVE-1999-0000'), [('payments', 0, 1)])

    def test_the_filters_select_repositories_and_severities(self):
        ledger = {'repository': 'payments/ledger'}
        affected = [self.overview(severity=one, **ledger)['affected'] for one in ('critical', 'HIGH', 'MEDIUM', 'LOW')]
        self.assertEqual(affected, [0, 1, 3, 4])
        self.assertEqual(self.groups(text='LEDG', by='repository'), [('payments/ledger', LEDGER_AFFECTED, 1)])
        for query in ({'namespace': 'pay'}, {'repository': 'payments'}, {'namespace': 'web', **ledger}):
            self.assertEqual(self.overview(**query)['rows'], 0, query)

    def test_an_image_is_one_row_with_its_tags_and_the_worst_comes_first(self):
        images = self.overview(repository='payments/ledger')['images']
        self.assertEqual(
            [(len(one['tags']), one['tagCount']) for one in images], [(5, 7), *[(1, 1)] * 2, (0, 0), (1, 1)]
        )
        self.assertEqual(
            sorted((one['platform'], one['tags'], one['counts']['MEDIUM'], one['fixable']) for one in images[1:3]),
            [('linux/amd64', ['multi'], 1, 1), ('linux/arm64', ['multi'], 1, 1)],
        )
        self.assertEqual(
            [(one['affected'], bool(one['warning'])) for one in images[3:]], [(True, False), (False, True)]
        )
        self.assertRegex(images[0]['pushedAt'], r'^20\d\d-.*Z$')
        self.assertIsNone(images[0]['pulledAt'])

    def test_a_page_is_limited_and_says_so_and_the_export_is_complete(self):
        first, last = (self.overview(by='image', n=5000, offset=offset) for offset in (0, 1000))
        total = ALL_BUILDS + LEDGER_AFFECTED + 1
        self.assertEqual((len(first['images']), first['truncated'], first['rows']), (1000, True, total))
        self.assertEqual((len(last['images']), last['truncated']), (total - 1000, False))
        self.assertEqual(self.overview(by='image', offset=2**32 - 1)['images'], [])
        pages = export_pages(self.registry, n=5000)
        self.assertEqual([len(page) for page in pages], [1000, total - 1000])
        listed = sorted((one['repository'], one['digest']) for one in first['images'] + last['images'])
        self.assertEqual([(one['repository'], one['digest']) for one in sum(pages, [])], listed)
        self.assertEqual(self.exported(namespace='payments', n=BUILDS), self.exported(namespace='payments'))

    def test_an_export_has_all_tags_and_the_vulnerabilities_that_were_asked_for(self):
        for query, expected in (
            ({}, [SHARED, 'CVE-2030-0002', 'CVE-2030-0004']),
            ({'severity': 'HIGH'}, [SHARED, 'CVE-2030-0002']),
            ({'id': 'cve-2030-0004'}, ['CVE-2030-0004']),
        ):
            self.assertEqual(self.exported(repository='web/api', **query)[0]['vulnerabilities'], expected)
        self.assertEqual(
            sorted((one['affected'], len(one['tags']), one['vulnerabilities']) for one in self.exported(id=RARE)),
            [(False, 1, []), (True, 7, [RARE])],
        )

    def test_a_caller_sees_only_its_own_findings_also_in_totals_and_exports(self):
        url, ann = self.registry.url, namespace_testing.password_of('ann')
        public = {f'{PUBLIC}/{name}' for name in SERVICES}
        payments = {f'payments/{name}' for name in (*SERVICES, 'ledger')}

        def key(user, credential, scope):
            return login_testing.create_key(url, user, credential, label='test', scopes=[scope])[1]

        callers = {
            'anonymous': ({}, public),
            'stranger': (namespace_testing.password_of('bob'), public),
            'member': (ann, public | payments),
            'robot': (namespace_testing.create_robot(url, 'payments', 'ci', 'reader'), public | payments),
            'key of a member': (key('ann', ann, 'repository:payments/api:pull'), {'payments/api'}),
            'key of an administrator': (key('root', ROOT, 'repository:billing/api:pull'), {'billing/api'}),
        }
        for name, (credential, readable) in callers.items():
            with self.subTest(name):
                has_ledger = 'payments/ledger' in readable
                builds = BUILDS * (len(readable) - has_ledger)
                found = self.overview(credential, by='repository')
                self.assertEqual({one['name'] for one in found['groups']}, readable)
                self.assertEqual(sum(found['totals'].values()), builds + LEDGER_IMAGES * has_ledger)
                teams = {one.split('/')[0] for one in readable}
                self.assertEqual((found['namespaces'], found['repositories']), (len(teams), len(readable)))
                shared = self.overview(credential, id=SHARED)
                self.assertEqual((shared['affected'], shared['unchecked']), (builds, has_ledger))
                self.assertEqual(sum(one['affected'] for one in shared['groups']), builds)
                self.assertEqual(self.overview(credential, id=RARE)['affected'], has_ledger)
                self.assertEqual({one['repository'] for one in self.exported(credential)}, readable)
                after = get(self.registry, EXPORT, credential, last='growth/api@')['images']
                self.assertLessEqual({one['repository'] for one in after}, readable)
                for path in (OVERVIEW, EXPORT):
                    for field, hidden in (('namespace', 'growth'), ('repository', 'growth/api'), ('text', 'growth')):
                        answers = [get(self.registry, path, credential, **{field: one}) for one in (hidden, 'absent')]
                        self.assertEqual(*answers)

    def test_an_answer_is_complete_or_says_so_while_the_index_is_built(self):
        server, expected = self.registry.server, self.overview()
        server.stop()
        for file in list(server.root.rglob('search.db*')):
            file.unlink()
        server.start()

        def is_complete():
            exported, found = (
                namespace_testing.call(self.registry.url, 'GET', path) for path in (EXPORT + '?namespace=web', OVERVIEW)
            )
            if exported.status != 503:
                self.assertEqual(len(exported.json['images']), PER_TEAM)
            if found.status == 503 or found.json['indexBehind']:
                return False
            self.assertEqual(found.json, expected)
            return True

        hansa_testing.wait_for(is_complete, 120, 'the search index is built')

    def test_a_wrong_parameter_is_named(self):
        for query in ('severity=bad', 'by=team', 'offset=-1', 'n=0', 'team=web', 'id=' + 'x' * 257):
            for path in (OVERVIEW, EXPORT):
                response = namespace_testing.call(self.registry.url, 'GET', f'{path}?{query}')
                self.assertEqual(namespace_testing.refusal(response), (400, query.split('=')[0]))

    def test_the_command_lists_each_level(self):
        lines = self.command('--severity', 'critical').stdout.splitlines()
        self.assertEqual(sorted(line.split()[0] for line in lines[1:-1]), list(TEAMS))
        self.assertEqual(
            lines[-1], f'affected images: {ALL_BUILDS}, repositories: 36, namespaces: 12; unchecked images: 1'
        )
        self.assertRegex(self.command('--namespace', 'payments', '--id', RARE).stdout, r'\npayments/ledger +1 +1\n')
        done = self.command('--repository', 'payments/ledger', '--limit', '1')
        self.assertRegex(done.stdout, r'\npayments/ledger@sha256:\w{64} +0 +1 +0 +0 +0 +1 .* and 2 more\n')
        self.assertIn('the worst 1 of 5 rows', done.stderr)

    def test_the_command_exports_everything_and_no_formula(self):
        images = self.exported()
        self.assertEqual(json.loads(self.command('--export', 'json').stdout), {'images': images})
        self.assertEqual(json.loads(self.command('--export', 'json', '--namespace', 'none').stdout), {'images': []})
        rows = list(csv.DictReader(io.StringIO(self.command('--export', 'csv').stdout)))
        self.assertEqual([row['Digest'] for row in rows], [one['digest'] for one in images])
        (hostile,) = (row for row in rows if row['Tag count'] == '0')
        self.assertEqual((hostile['Platform'], hostile['Vulnerabilities']), ("""linux/=1+1;'@A1,'"-2""", "'-A1"))
        self.assertIn('linux/' + FORMULA, [one['platform'] for one in images])


class Limits(hansa_testing.TestCase):
    def test_the_command_says_that_the_registry_does_not_scan(self):
        done = findings(self.server(), check=False)
        self.assertEqual((done.returncode, 'add extensions.search.cve' in done.stderr), (1, True))

    def test_a_page_of_an_export_ends_early_if_its_images_are_large(self):
        registry = self.enterContext(team_findings.empty_registry(self.directory))
        many = {f'CVE-2030-{number:0100}': 'LOW' for number in range(10_000)}
        for name in 'abc':
            registry.wait(name, registry.push(name, 'v1', 0, many))
        hansa_testing.wait_for(lambda: get(registry, OVERVIEW, id=min(many))['affected'] == 3, 60, 'it is indexed')
        pages = export_pages(registry)
        self.assertEqual(
            [[one['vulnerabilities'] == list(many) for one in page] for page in pages], [[True] * 2, [True]]
        )

    @pytest.mark.nightly
    def test_an_export_counts_the_tags_that_it_does_not_list(self):
        registry = self.enterContext(team_findings.empty_registry(self.directory))
        for number in range(10_001):
            image = registry.push('app', f'v{number}', 0, team_findings.BASE)
        registry.wait('app', image)
        hansa_testing.wait_for(lambda: not get(registry, OVERVIEW)['indexBehind'], 60, 'it is indexed')
        ((one,),) = export_pages(registry)
        self.assertEqual((len(one['tags']), one['tagCount']), (10_000, 10_001))
