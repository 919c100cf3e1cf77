"""Prints a benchmark's table and, with --write, replaces its section in docs/benchmarks.md.

The published figures are from one build, so the first --write with another build removes the earlier ones. Only the
method, the section that measures etcd alone and the sections on one large layer, on Dragonfly and on TLS, which are
written separately, stay.
"""

import argparse
import hashlib
import json
import pathlib
import re
import shutil
import sys
import tempfile

import cluster_testing
import hansa_testing

DOCS = hansa_testing.ROOT / 'docs'
PAGE, RESULTS, README = DOCS / 'benchmarks.md', DOCS / 'benchmarks.json', hansa_testing.ROOT / 'README.md'
OVERVIEW, METHOD = '## Overview', '## How the results were measured'
CHARTS = ('overview.svg', 'one-node.svg', 'rollout.svg', 'scale.svg', 'scale-out.svg')
INDEPENDENT_OF_THE_BUILD = (
    METHOD,
    '## etcd ',
    '## One large layer for many machines',
    '## Compared with Dragonfly',
    '## The cost of TLS',
)
README_TABLE = r'(<!-- {} -->\n)(?:\|.*\n)*'


def forget_other_builds():
    build = hashlib.sha256(hansa_testing.BINARY.read_bytes()).hexdigest()
    if json.loads(RESULTS.read_text()).get('build') == build:
        return
    RESULTS.write_text(json.dumps({'build': build, 'overview': {}}, indent=1) + '\n')
    title, *sections = re.split(r'^(?=## )', PAGE.read_text(), flags=re.MULTILINE)
    kept = ''.join(section for section in sections if section.startswith(INDEPENDENT_OF_THE_BUILD))
    PAGE.write_text(f'{title}{OVERVIEW}\n\n{kept}')
    README.write_text(re.sub(README_TABLE.format(r'\./dev bench .*'), r'\1', README.read_text()))
    for chart in CHARTS:
        (DOCS / chart).unlink(missing_ok=True)


def write_readme(table, command):
    """Replaces the table after the comment that has `command`."""
    forget_other_builds()
    text, count = re.subn(README_TABLE.format(re.escape(command)), lambda found: found[1] + table, README.read_text())
    assert count == 1, f'{README} must have the comment <!-- {command} --> once'
    README.write_text(text)


def write(text, heading):
    forget_other_builds()
    replace_section(text, heading)


def replace_section(text, heading):
    """Replaces or appends one section, and keeps the others, whichever build they are from."""
    whole = PAGE.read_text()
    start = whole.find(heading)
    if start < 0:
        PAGE.write_text(whole.rstrip('\n') + '\n\n' + text)
        return
    end = whole.find('\n## ', start + 1)
    PAGE.write_text(whole[:start] + text + ('' if end < 0 else whole[end:]))


def run(description, heading, measure, has_baseline=False):
    """Runs a benchmark. `measure(directory)` gets a temporary directory and returns the table. With `has_baseline`,
    it also gets {name: program} of an earlier binary, if there is one. Returns true if the table was written to the
    document."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--write', action='store_true', help='update the table in docs/benchmarks.md')
    if has_baseline:
        parser.add_argument('--baseline', type=pathlib.Path, metavar='BINARY', help='./dev also accepts a commit')
        parser.add_argument('--baseline-name', default='baseline', metavar='TEXT', help='its name in the table')
    options, more = parser.parse_args(), []
    if has_baseline:
        more.append({options.baseline_name: options.baseline.resolve()} if options.baseline else {})
    directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-bench-'))
    try:
        text = measure(directory, *more)
    except cluster_testing.tool.ClusterError as problem:
        sys.exit(f'{sys.argv[0]}: {problem}')
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    print(text)
    if options.write:
        write(text, heading)
    return options.write
