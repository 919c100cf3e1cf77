"""Tests the alert rules, the runbook and the dashboard of deploy/monitoring with a real Prometheus."""

import contextlib
import json
import pathlib
import re

import pytest
import yaml

import cache_testing
import cluster_testing
import event_sinks
import hansa_testing
import mirror_testing
import push_mirror_testing
import scan_testing
from prometheus_testing import RULES, Prometheus, require_prometheus, with_variables

CASES = pathlib.Path(__file__).with_name('alerts_test.yml')
DASHBOARD = json.loads((hansa_testing.ROOT / 'deploy/monitoring/dashboard.json').read_text())
# A collapsed row contains its panels.
PANELS = {
    panel['title']: panel
    for top in DASHBOARD['panels']
    for panel in (top, *top.get('panels', []))
    if panel['type'] != 'row'
}
QUERIES = [target['expr'] for panel in PANELS.values() for target in panel['targets']]
METRIC = r'\b(?!hansa_namespace\b)(?:hansa|zot|process)_\w+'  # The exception is a label.


def metrics_in(expression):
    return {re.sub('_(bucket|sum|count)$', '', name) for name in re.findall(METRIC, expression)}


class Dashboard(hansa_testing.TestCase):
    WELL = {'up': 1, 'hansa_ready': 1, 'hansa_degraded': 0, 'hansa_down': 0}
    DOWN = WELL | {'hansa_degraded': 1, 'hansa_down': 1}

    def assert_shows(self, title, nodes, expected, target=0, labels='{}'):
        """Evaluates a query of a panel. Each node maps series to a constant, or to values in promtool's notation."""
        require_prometheus()
        series = []
        for number, node in enumerate(nodes):
            for name, value in node.items():
                metric, _, more = name.partition(' ')
                series.append(
                    {
                        'series': f'{metric}{{job="hansa",instance="n{number}",{more}}}',
                        'values': value if isinstance(value, str) else f'{value}+0x10',
                    }
                )
        query = with_variables(PANELS[title]['targets'][target]['expr'])
        check = {
            'expr': f'round({query}, 0.001)',
            'eval_time': '10m',
            'exp_samples': [{'labels': labels, 'value': expected}],
        }
        file = self.directory / 'test.yml'
        file.write_text(
            json.dumps({'tests': [{'interval': '1m', 'input_series': series, 'promql_expr_test': [check]}]})
        )
        done = hansa_testing.run('promtool', 'test', 'rules', file, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_health_is_down_only_if_no_node_can_take_pushes(self):
        healthy, degraded, down = range(3)
        for name, nodes, expected in [
            ('all are well', [self.WELL] * 3, healthy),
            ('one reports down', [self.WELL, self.WELL, self.DOWN], degraded),
            ('one is not ready', [self.WELL, self.WELL | {'hansa_ready': 0}], degraded),
            ('one does not answer', [self.WELL, {'up': 0}], degraded),
            ('all report down', [self.DOWN] * 3, down),
            ('none is ready', [self.WELL | {'hansa_ready': 0}], down),
            ('none answers', [{'up': 0}] * 3, down),
            ('all pods are gone', [], down),
        ]:
            with self.subTest(name):
                self.assert_shows('Health', nodes, expected)

    def test_no_pods_are_zero_ready_nodes(self):
        self.assert_shows('Ready nodes', [], 0)
        self.assert_shows('Ready nodes', [self.WELL, self.WELL, {'up': 0}], 2)

    def test_backfill_is_no_damage(self):
        for node, expected in [
            ({'hansa_missing_blobs': 2000, 'hansa_watermark_exceptions': 0}, 0),
            ({'hansa_missing_blobs': 2000, 'hansa_watermark_exceptions': 3}, 3),
            ({'hansa_missing_blobs': 4}, 4),
        ]:  # a single node
            self.assert_shows('Damaged blobs', [node], expected, target=1)

    def test_latency_memory_and_cpu_are_shown(self):
        buckets = {
            f'hansa_request_duration_seconds_bucket operation="manifest_pull",le="{bound}"': f'0+{count}x10'
            for bound, count in [('0.5', 50), ('1', 100), ('+Inf', 100)]
        }
        for target, seconds in enumerate([0.5, 0.99]):
            self.assert_shows('Manifest latency', [buckets] * 2, seconds, target, '{operation="manifest_pull"}')
        self.assert_shows('Manifest pulls', [buckets] * 2, 0.9)
        self.assert_shows('Manifest latency by node', [buckets], 0.9, labels='{instance="n0"}')
        node = '{job="hansa",instance="n0"}'
        self.assert_shows('Memory', [{'process_resident_memory_bytes': 4096}], 4096, labels=node)
        self.assert_shows('CPU', [{'process_cpu_seconds_total': '0+30x10'}], 0.5, labels=node)

    def test_share_of_failing_requests_is_zero_before_the_first_error(self):
        served = {'hansa_requests_total code="200"': '0+30x10'}
        self.assert_shows('Failing requests', [served], 0)
        self.assert_shows('Failing requests', [served, {'hansa_requests_total code="503"': '0+10x10'}], 0.25)

    def test_problems_jobs_and_the_backup_are_shown(self):
        node = {
            'hansa_problem problem="slow_disk"': 1,
            'hansa_problem problem="disk_full"': 0,
            'hansa_log_lost_lines_total log="audit"': '0+7x10',
            'hansa_job_last_success_timestamp_seconds name="gc"': 0,
            'hansa_job_period_seconds name="gc"': 200,
            'hansa_backup_last_success_timestamp_seconds': 100,
        }
        self.assert_shows('Problems', [node], 1, labels='{instance="n0",problem="slow_disk"}')
        self.assert_shows('Problems', [node], 1, target=1, labels='{instance="n0",log="audit"}')
        self.assert_shows('Background jobs', [node], 3, labels='{name="gc"}')
        self.assert_shows('Backup age', [node], 500)

    def test_every_query_parses(self):
        require_prometheus()
        rules = [{'record': f'query{number}', 'expr': with_variables(text)} for number, text in enumerate(QUERIES)]
        file = self.directory / 'queries.yml'
        file.write_text(json.dumps({'groups': [{'name': 'dashboard', 'rules': rules}]}))
        hansa_testing.run('promtool', 'check', 'rules', file)

    def test_queries_and_alerts_use_only_documented_metrics(self):
        documented = set(re.findall(METRIC, (hansa_testing.ROOT / 'docs/reference/metrics.md').read_text()))
        self.assertEqual(metrics_in(' '.join(QUERIES + [rule['expr'] for rule in RULES])) - documented, set())

    def test_panels_of_optional_features_are_collapsed(self):
        sections = (hansa_testing.ROOT / 'docs/reference/metrics.md').read_text().split('\n## ')
        common = {
            name
            for text in sections
            if text.startswith(('All nodes', "Metrics with zot's"))
            for name in re.findall(METRIC, text)
        }
        for panel in DASHBOARD['panels']:
            for target in panel.get('targets', []):
                self.assertTrue(metrics_in(target['expr']) & common, panel['title'])


class Alerts(hansa_testing.TestCase):
    def test_promtool_sees_each_alert_fire_and_stay_silent(self):
        require_prometheus()
        hansa_testing.run('promtool', 'check', 'rules', hansa_testing.ROOT / 'deploy/monitoring/alerts.yml')
        cases, files = yaml.safe_load(CASES.read_text())['tests'], []
        for rule in RULES:  # With the whole file, promtool would evaluate every rule for each minute of every case.
            rules, tests = (self.directory / f'{rule["alert"]}-{kind}.yml' for kind in ('rules', 'tests'))
            rules.write_text(yaml.safe_dump({'groups': [{'name': 'hansa', 'rules': [rule]}]}))
            tests.write_text(
                yaml.safe_dump(
                    {
                        'rule_files': [str(rules)],
                        'tests': [
                            case
                            for case in cases
                            if rule['alert'] in (check['alertname'] for check in case['alert_rule_test'])
                        ],
                    }
                )
            )
            files.append(tests)
        hansa_testing.run('promtool', 'test', 'rules', *files)
        checks = {(check['alertname'], 'exp_alerts' in check) for case in cases for check in case['alert_rule_test']}
        self.assertEqual(checks, {(rule['alert'], fires) for rule in RULES for fires in (True, False)})

    def test_each_alert_links_to_its_entry_in_the_runbook(self):
        page = 'docs/how-to/runbook.md'
        self.assertEqual(
            re.findall(r'^## (\w+)$', (hansa_testing.ROOT / page).read_text(), re.M), [rule['alert'] for rule in RULES]
        )
        for rule in RULES:
            self.assertEqual(rule['annotations']['runbook_url'], f'{page}#{rule["alert"].lower()}')


@pytest.mark.slow
class RealMetrics(hansa_testing.TestCase):
    def test_every_metric_of_the_dashboard_and_the_alerts_exists(self):
        """A disk cluster, a node on a bucket and a cache node, with all features between them, export every metric."""
        require_prometheus()
        stack = self.enterContext(contextlib.ExitStack())
        disks = mirror_testing.Deployment(stack, self.directory / 'disks', 'disks', nodes=1)
        features = mirror_testing.sync_config({'urls': [disks.urls[0]], 'onDemand': True, 'tlsVerify': False})
        hansa_testing.merge(features, scan_testing.config())
        hansa_testing.merge(features, push_mirror_testing.config(push_mirror_testing.rule(disks.urls[0])))
        hansa_testing.merge(
            features, event_sinks.config({'type': 'http', 'address': f'http://127.0.0.1:{hansa_testing.free_port()}'})
        )
        hansa_testing.merge(
            features,
            {
                'extensions': {
                    'trust': {'enable': True, 'cosign': True},
                    'policy': {'rules': [{'repositories': ['prod'], 'requireSignature': True}]},
                }
            },
        )
        bucket = mirror_testing.Deployment(stack, self.directory / 'bucket', 'bucket', features, nodes=1)
        cluster_testing.Node(disks.urls[0], mirror_testing.SECONDS).push_image('app', 'v1')
        mirror_testing.pull(bucket.urls[0], 'app', 'v1')
        hansa_testing.run(hansa_testing.BINARY, 'backup', self.directory / 'backup', disks.config_files[0])
        credential = cache_testing.create(disks.config_files[0], 'site')
        cache = stack.enter_context(cache_testing.CacheNode(self.directory / 'cache', credential))
        mirror_testing.pull(cache.url, 'app', 'v1')
        prometheus = Prometheus(stack, self.directory, [*disks.urls, *bucket.urls, cache.url])

        expressions = QUERIES + [rule['expr'] for rule in RULES]
        missing = {name for text in expressions for name in re.findall(METRIC, text)}

        def all_scraped():
            missing.difference_update([name for name in missing if prometheus.query(name)])
            return not missing

        self.assertTrue(
            cluster_testing.tool.wait_until(all_scraped, mirror_testing.SECONDS), f'no node exports {sorted(missing)}'
        )

        # A misspelled label would make a sum lose its groups without an error.
        for text in expressions:
            prometheus.query(text)
            for labels, name in re.findall(r'by \(([\w, ]+)\) \((?:\w+\()*((?:hansa|zot)_\w+)', text):
                found = {label for series in prometheus.query(name) for label in series['metric']}
                self.assertLessEqual(set(labels.split(', ')) - {'namespace'}, found, text)
        health = prometheus.query(DASHBOARD['panels'][1]['targets'][0]['expr'])
        self.assertEqual(len(health), 1)
