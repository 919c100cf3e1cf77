"""Runs a real Prometheus with the alert rules of deploy/monitoring."""

import json
import shutil
import subprocess
import urllib.parse

import yaml

import hansa_testing
import mirror_testing
import verdicts

ALERTS = hansa_testing.ROOT / 'deploy/monitoring/alerts.yml'
RULES = [rule for group in yaml.safe_load(ALERTS.read_text())['groups'] for rule in group['rules']]
# The values that Grafana would substitute.
VARIABLES = {'$namespace': '.*', '$job': 'hansa', '$cache_job': '.*', '$instance': '.*', '$__rate_interval': '5m'}


def require_prometheus():
    if not shutil.which('promtool'):
        hansa_testing.missing_tool('prometheus is not installed')


def with_variables(expression):
    for name, value in VARIABLES.items():
        expression = expression.replace(name, value)
    return expression


class Prometheus:
    """A Prometheus server that scrapes `urls` and evaluates the alerts. `job` has further settings of the job."""

    def __init__(self, stack, directory, urls, job=None, rules=ALERTS):
        targets = [urllib.parse.urlsplit(url).netloc for url in urls]
        (directory / 'prometheus.yml').write_text(
            json.dumps(
                {
                    'global': {'scrape_interval': '1s', 'evaluation_interval': '2s'},
                    'rule_files': [str(rules)],
                    'scrape_configs': [{'job_name': 'hansa', 'static_configs': [{'targets': targets}]} | (job or {})],
                }
            )
        )
        address = f'127.0.0.1:{hansa_testing.free_port()}'
        process = subprocess.Popen(
            [
                'prometheus',
                '--config.file=prometheus.yml',
                '--storage.tsdb.path=prometheus',
                f'--web.listen-address={address}',
                '--log.level=error',
            ],
            cwd=directory,
        )
        stack.callback(process.wait)
        stack.callback(process.kill)
        self.url = f'http://{address}'

    def query(self, expression):
        """Returns the series of an instant query, or None while the server starts."""
        expression = with_variables(expression)
        try:
            response = mirror_testing.get(self.url, '/api/v1/query?' + urllib.parse.urlencode({'query': expression}))
        except ConnectionError:
            return None
        if response.status == 503:
            return None
        verdicts.require_ready(response.status == 200, f'{expression}: {response.body}')
        return json.loads(response.body)['data']['result']
