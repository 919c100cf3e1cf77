"""What the tests of docs/how-to/runbook.md share. Each one raises an alert, follows its entry, and sees the alert
end."""

import contextlib
import re
import signal

import cluster_testing
import hansa_testing
import recovery_testing
from prometheus_testing import RULES, Prometheus, require_prometheus

RUNBOOK = recovery_testing.Guide('runbook.md')
METRICS = {'extensions': {'metrics': {'enable': True}}}
AS_ROOT = {'basic_auth': {'username': 'root', 'password': 'root-secret'}}
# The shipped expressions, with seconds in place of their windows and of their longer limits.
EXPRESSIONS = {
    rule['alert']: re.sub(r'\[\d+[mh]]', '[10s]', rule['expr']).replace('> 600', '> 3').replace('> 26 * 3600', '> 10')
    for rule in RULES
}


def crash_under_load(server, ledger):
    """Kills a single node during pushes, and returns its URL."""
    url = f'http://127.0.0.1:{server.port}'
    with ledger.load([url] * 2):
        server.stop(signal.SIGKILL)
    return url


def restart(server, changes):
    server.stop()
    hansa_testing.merge(server.config, changes)
    server.start()


class Alerts:
    """A Prometheus that watches running nodes until the end of the test `case`.

    `traffic` is a function that is called repeatedly during a wait, and whose requests may fail.
    """

    def __init__(self, case, urls, **job):
        require_prometheus()
        self.prometheus = Prometheus(case.enterContext(contextlib.ExitStack()), case.directory, urls, job)
        self.all_up, self.seen = f'sum(up) == {len(urls)}', []
        self.wait(self.all_up)

    def wait(self, expression, traffic=lambda: None):
        def holds():
            with contextlib.suppress(AssertionError, *cluster_testing.NO_ANSWER):
                traffic()
            return self.prometheus.query(expression)

        assert cluster_testing.tool.wait_until(holds, recovery_testing.SECONDS, 0.5), (
            f'timed out waiting for: {expression}'
        )

    def expect(self, *names, traffic=lambda: None):
        for name in names:
            self.wait(EXPRESSIONS[name], traffic)
        self.seen += names

    @contextlib.contextmanager
    def resolved(self, *names, traffic=lambda: None):
        """Waits for the alerts. After the block, all alerts so far must end, and not because a node is silent."""
        self.expect(*names, traffic=traffic)
        yield
        while self.seen:
            self.wait(f'{self.all_up} unless on () ({EXPRESSIONS[self.seen.pop()]})', traffic)
