#!/usr/bin/env python3
"""Rejects the forms of co_await that GCC 16 miscompiles without a warning (ADR 141).

clang-query finds them in clang's syntax tree, so macros and line breaks hide nothing. A file is parsed again only if it
or a macro has changed.
"""

import concurrent.futures
import itertools
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Sequence

import clang_sources
import parallel

QUERY = pathlib.Path(__file__).with_name('awaits.query')
# The keys are the names that the query binds.
FAULTS = {
    'skipped': 'GCC evaluates skipped operands of &&, || and ?: in an expression with co_await; use two statements',
    'default': 'GCC evaluates skipped operands of a default value in an expression with co_await; call a function',
    'continue': 'with GCC, continue skips a condition of do-while that has co_await; use an if',
    'range': 'GCC destroys an object that it never created if the range of a for has co_await; store the range first',
    'target': 'GCC creates the temporaries on the left of = before the co_await on its right; use two statements',
    'move': 'GCC reorders the operands of co_await, so another one may see this moved object; use two statements',
}
# A fatal error at the end of a unit saves the instantiation of its templates, a third of the time.
END = 'end-of-unit'


type Finding = tuple[pathlib.Path, int, str]


class Unparsable(Exception):
    pass


def query(paths: Sequence[pathlib.Path]) -> set[Finding]:
    """Returns the file, line and fault of each rejected form."""
    with tempfile.NamedTemporaryFile('w', suffix='.cc') as unit:
        unit.write(f'{clang_sources.merged(paths)}#include "{END}"\n')
        unit.flush()
        command = ['clang-query-22', '-f', str(QUERY), unit.name, '--', *clang_sources.OPTIONS]
        result = subprocess.run(command, capture_output=True, text=True, errors='replace', check=False)
    errors = [line for line in result.stderr.splitlines() if 'error: ' in line and END not in line]
    if errors or len(re.findall(r'^\d+ match(es)?\.$', result.stdout, re.MULTILINE)) != len(FAULTS):
        raise Unparsable('\n'.join(errors) or result.stdout + result.stderr)
    places = re.findall(r'^(.+?):(\d+):\d+: note: "(\w+)" binds here', result.stdout, re.MULTILINE)
    return {(pathlib.Path(name).resolve(), int(line), kind) for name, line, kind in places if kind in FAULTS}


def find(paths: Sequence[pathlib.Path]) -> set[Finding]:
    """Like query(), but divides files that cannot share a unit."""
    try:
        return query(paths)
    except Unparsable:
        if len(paths) == 1:
            raise
        return find(paths[: len(paths) // 2]) | find(paths[len(paths) // 2 :])


def batches(paths: Sequence[pathlib.Path]) -> list[Sequence[pathlib.Path]]:
    tests = [path for path in paths if path.name.endswith('_test.cc')]
    rest = [path for path in paths if path not in tests]
    return [batch for group in (rest, tests) for batch in itertools.batched(group, 1000, strict=False)]


def check(paths: Sequence[pathlib.Path], cache: pathlib.Path = clang_sources.CACHE) -> list[str]:
    texts = {path: path.read_bytes() for path in paths}
    macros = [macro for text in texts.values() for macro in re.findall(rb'^# *define(?:.*\\\n)*.*', text, re.MULTILINE)]
    passed = clang_sources.Passed('awaits', b'\n'.join([QUERY.read_bytes(), *macros]), cache)
    keyword = re.compile(rb'\bco_(await|yield)\b')
    hidden = any(keyword.search(macro) for macro in macros)
    relevant = [path for path, text in texts.items() if hidden or path.suffix == '.h' or keyword.search(text)]
    unchecked = [path for path in relevant if texts[path] not in passed]
    with concurrent.futures.ThreadPoolExecutor(parallel.workers()) as pool:
        found = set[Finding]().union(*pool.map(find, batches(unchecked)))
    for path in set(unchecked) - {path for path, _, _ in found}:
        passed.add(texts[path])
    return [f'{path}:{line}: {FAULTS[kind]}' for path, line, kind in sorted(found)]


def main() -> int:
    try:
        problems = check(clang_sources.sources())
    except Unparsable as error:
        problems = [f'check_awaits.py: clang cannot parse the sources:\n{error}']
    for problem in problems:
        print(problem.removeprefix(f'{clang_sources.ROOT}/'))
    return 1 if problems else 0


if __name__ == '__main__':
    sys.exit(main())
