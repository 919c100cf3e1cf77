"""Describes the commands that tests/system/cli/transports_test.py runs over the socket and over TLS.

A file in tests/system/cli/rows has a list ROWS, and gets a Site of its own. It may define configure(config, site),
which runs before the start, and prepare(site), which runs before the first row. SITE names a subclass of Site to use,
and MARKS lists marks of pytest.
"""

import dataclasses
import json as json_module
import typing

import hansa_testing

PASSWORD = 'root-secret'
ROOT = f'root:{PASSWORD}'
# The measurements in the output of `cluster status`, as text and as JSON. Everything else must be equal in two runs.
STATUS_VARIES = [
    r'\d+%',
    r'(?<=applied revision )\d+ of \d+',
    r'(?<=; metadata )[\d.]+ \w+',
    r'(\nMEMBER +DOWNLOADS RUNNING.*\n(.+\n)+)?\nformat:',  # This table is absent from an idle node's status.
]
STATUS_MEASURES = [
    'revision',
    'history.members',
    *(f'jobs.{field}' for field in ('state', 'last_result', 'last_success_age_seconds')),
    *(f'members.{field}' for field in ('disk_available', 'requests', 'sent', 'received', 'applied', 'lag')),
    *(f'members.{field}' for field in ('downloads', 'latencies_ms')),
    *(f'metadata.{field}' for field in ('applied', 'target', 'db_size')),
    'space.metadata.used',
    'voters.members.applied',
]


@dataclasses.dataclass
class Row:
    """A command without `hansa` and without its target. It runs four times, and {name} differs in each run."""

    line: str
    shows: str = ''  # Text that the output for people must contain.
    code: int = 0
    stdin: str = ''
    before: typing.Callable = None  # Called with the site and the name before each run. May return more {values}.
    varies: typing.Sequence = ()  # Regular expressions for the parts of the output that differ between any two runs.
    measures: typing.Sequence = ()  # The fields of the JSON that do so, as paths like `members.lag`.
    network_only: bool = False


class Site:
    """`registry` has TLS, local users and the administrator root. `other` is a running registry without logins."""

    def __init__(self, directory, other):
        self.directory, self.other = directory, other
        self.registry = hansa_testing.Server(
            directory / 'registry',
            tls=hansa_testing.Certificates(directory / 'tls'),
            config={'http': {'auth': {'localUsers': True, 'apikey': True}}, 'extensions': {}},
        )

    def hansa(self, *words, stdin=''):
        return hansa_testing.run(hansa_testing.BINARY, *words, self.registry.config_file, stdin=stdin).stdout

    def push(self, repository, tag, content=b'image'):
        return self.registry.push_image(repository, tag, seed=hansa_testing.sha256(content), user=ROOT)

    def request(self, method, path, json=None):
        body = None if json is None else json_module.dumps(json)
        response = self.registry.request(method, path, body, {'Content-Type': 'application/json'}, ROOT)
        assert response.status < 300, (response.status, response.body)
        return json_module.loads(response.body or '{}')
