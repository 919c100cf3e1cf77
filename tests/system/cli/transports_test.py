"""Tests that each command does the same over a node's socket and over TLS, unless it is declared local."""

import json
import os
import pathlib
import re
import runpy
import shlex

import pytest

import hansa_testing
import reference
from command_rows import PASSWORD, Site
from commands import read_commands

TABLES = {file.stem: runpy.run_path(str(file)) for file in sorted(pathlib.Path(__file__).parent.glob('rows/*.py'))}
TIME = r'\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z'


@pytest.fixture(scope='module')
def program():
    return read_commands(hansa_testing.BINARY)


def remove_field(value, name, *rest):
    for one in value if isinstance(value, list) else [value]:
        if not rest:
            one.pop(name, None)
        elif name in one:
            remove_field(one[name], *rest)


def without_measures(output, paths):
    document = json.loads(output)
    for path in paths:
        remove_field(document, *path.split('.'))
    return json.dumps(document)


def run_row(site, row, name, *options):
    """Returns the finished process, and its two outputs without what belongs to this run."""
    more = row.before(site, name) if row.before else None
    values = {'name': name, 'directory': site.directory} | (more if isinstance(more, dict) else {})
    done = hansa_testing.run(
        hansa_testing.BINARY, *shlex.split(row.line.format(**values)), *options, stdin=row.stdin, check=False
    )
    output, varies = done.stdout, row.varies
    if row.measures and '--json' in options:
        output, varies = without_measures(output, row.measures), ()
    text = f'{output}\nstandard error: {done.stderr}'
    literals = sorted((re.escape(str(value)) for value in values.values()), key=len, reverse=True)
    for pattern in (*varies, TIME, *literals, 'runx[a-d]'):
        text = re.sub(pattern, '*', text)
    return done, re.sub(' +', ' ', text)  # The width of a column depends on the masked values.


def check_row(site, row):
    network = ['--registry', site.registry.name]
    socket = network if row.network_only else [site.registry.config_file]
    runs = [
        run_row(site, row, 'runxa', *socket),
        run_row(site, row, 'runxb', *network),
        run_row(site, row, 'runxc', *socket, '--json'),
        run_row(site, row, 'runxd', *network, '--json'),
    ]
    done, texts = zip(*runs)
    assert [one.returncode for one in done] == [row.code] * 4, '\n'.join(texts)
    for over_socket, over_tls in (texts[:2], texts[2:]):
        assert over_socket == over_tls, f'{over_socket}\n{over_tls}'
    assert row.shows in done[0].stdout + done[0].stderr, texts[0]
    assert not done[0].stdout.startswith('{'), texts[0]
    if row.code == 0 or done[2].stdout:
        assert isinstance(json.loads(done[2].stdout), dict)


@pytest.mark.slow
@pytest.mark.parametrize('name', [pytest.param(name, marks=table.get('MARKS', ())) for name, table in TABLES.items()])
def test_a_command_has_the_same_output_over_the_socket_and_over_tls(name, tmp_path):
    table, failures = TABLES[name], []
    with hansa_testing.Server(tmp_path / 'other') as other:
        site = table.get('SITE', Site)(tmp_path, other)
        if 'configure' in table:
            table['configure'](site.registry.config, site)
        with site.registry as registry:
            site.hansa('users', 'create', 'root', '--admin', stdin=PASSWORD)
            hansa_testing.run(
                hansa_testing.BINARY, 'login', registry.name, '--ca-file', registry.tls.ca, '-u', 'root', stdin=PASSWORD
            )
            if 'prepare' in table:
                table['prepare'](site)
            for row in table['ROWS']:
                try:
                    check_row(site, row)
                except (AssertionError, json.JSONDecodeError) as error:
                    failures.append(f'hansa {row.line}: {error}')
    assert not failures, '\n\n'.join(failures)


def test_every_command_that_is_not_local_has_a_row(program):
    paths = [command.path for command in program.walk()]
    lines = [('hansa', *row.line.split()) for table in TABLES.values() for row in table['ROWS']]
    tested = {max((path for path in paths if line[: len(path)] == path), key=len) for line in lines}
    assert tested == {command.path for command in program.walk() if command.takes('--registry')}


def test_a_local_command_refuses_a_registry_and_gives_the_reason(program):
    local = [command.path for command in program.walk() if command.takes('--root') and not command.takes('--registry')]
    assert {('hansa', 'backup'), ('hansa', 'cluster', 'token')} <= set(local)
    for path in local:
        done = hansa_testing.run(hansa_testing.BINARY, *path[1:], '--registry', 'registry.invalid', check=False)
        assert done.returncode == 2 and re.search(r'only on a node, because \w', done.stderr), (path, done.stderr)


def test_the_reference_is_that_of_the_commands(program):
    page = reference.PAGE.read_text()
    assert page == reference.updated(page, program), 'run ./dev reference'


def test_the_help_has_groups(program):
    groups = {command.path[-1]: command.group for command in program.commands}
    assert groups['sync'] == groups['push-mirrors'] != groups['users']


@pytest.mark.parametrize(
    'line, message',
    [
        ('', 'a command is required'),
        ('cluster stauts', 'did you mean "status"'),
        ('cluster drain', 'MEMBER is required'),
        ('gc ""', 'CONFIG: must not be empty'),
        ('gc --registry ""', '--registry: must not be empty'),
        ('gc --registry a.invalid --registry b.invalid', 'given twice'),
        ('gc --undo=false', 'undo'),
        ('gc --repository app', 'requires --undo'),
        ('scrub --rate 50', 'at least 64.0 KiB'),
        ('space --registry a.invalid prune --blobs c.json', 'excludes CONFIG'),
        ('registries use a --none', 'only one of'),
    ],
)
def test_an_unclear_command_line_is_a_usage_error(line, message, tmp_path):
    done = hansa_testing.run(
        hansa_testing.BINARY, *shlex.split(line), env=os.environ | {'XDG_STATE_HOME': str(tmp_path)}, check=False
    )
    assert done.returncode == 2 and message in done.stderr, done.stderr
