"""Prints a benchmark's table and, with --write, replaces its section in docs/benchmarks.md."""
import argparse
import pathlib
import shutil
import sys
import tempfile

import cluster_testing as ct
import hansa_testing as ht

DOCS = ht.ROOT / 'docs'


def write(text, heading):
    file = DOCS / 'benchmarks.md'
    whole = file.read_text()
    start = whole.find(heading)
    if start < 0:
        file.write_text(whole.rstrip('\n') + '\n\n' + text)
        return
    end = whole.find('\n## ', start + 1)
    file.write_text(whole[:start] + text + ('' if end < 0 else whole[end:]))


def run(description, heading, measure):
    """Runs a benchmark. `measure(directory)` gets a temporary directory and returns the table. Returns true if
    the table was written to the document."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--write', action='store_true', help='update the table in docs/benchmarks.md')
    options = parser.parse_args()
    directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-bench-'))
    try:
        text = measure(directory)
    except ct.tool.ClusterError as problem:
        sys.exit(f'{sys.argv[0]}: {problem}')
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    print(text)
    if options.write:
        write(text, heading)
    return options.write
