#!/usr/bin/env python3
"""Rejects every expression in which co_await meets &&, || or ?:, because GCC 16 miscompiles them (ADR 141).

GCC evaluates operands that should be skipped, without a warning. clang-query finds the expressions in clang's syntax
tree, so macros and line breaks hide nothing. A file is parsed again only if it or a macro has changed.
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
REMEDY = 'GCC miscompiles &&, || and ?: in an expression with co_await; use separate statements'
# A fatal error at the end of a unit saves the instantiation of its templates, a third of the time.
END = 'end-of-unit'


class Unparsable(Exception):
    pass


def query(paths: Sequence[pathlib.Path]) -> set[tuple[pathlib.Path, int]]:
    """Returns the files and lines of the rejected expressions."""
    with tempfile.NamedTemporaryFile('w', suffix='.cc') as unit:
        unit.write(f'{clang_sources.merged(paths)}#include "{END}"\n')
        unit.flush()
        command = ['clang-query-22', '-f', str(QUERY), unit.name, '--', *clang_sources.OPTIONS]
        result = subprocess.run(command, capture_output=True, text=True, errors='replace', check=False)
    errors = [line for line in result.stderr.splitlines() if 'error: ' in line and END not in line]
    if errors or not re.search(r'^\d+ match(es)?\.$', result.stdout, re.MULTILINE):
        raise Unparsable('\n'.join(errors) or result.stdout + result.stderr)
    places = re.findall(r'^(.+?):(\d+):\d+: note: "skipped" binds here', result.stdout, re.MULTILINE)
    return {(pathlib.Path(name).resolve(), int(line)) for name, line in places}


def find(paths: Sequence[pathlib.Path]) -> set[tuple[pathlib.Path, int]]:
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
    return [batch for group in (rest, tests) for batch in itertools.batched(group, 400, strict=False)]


def check(paths: Sequence[pathlib.Path], cache: pathlib.Path = clang_sources.CACHE) -> list[str]:
    texts = {path: path.read_bytes() for path in paths}
    macros = [macro for text in texts.values() for macro in re.findall(rb'^# *define(?:.*\\\n)*.*', text, re.MULTILINE)]
    passed = clang_sources.Passed('awaits', b'\n'.join([QUERY.read_bytes(), *macros]), cache)
    keyword = re.compile(rb'\bco_(await|yield)\b')
    hidden = any(keyword.search(macro) for macro in macros)
    unchecked = [path for path, text in texts.items() if (hidden or keyword.search(text)) and text not in passed]
    with concurrent.futures.ThreadPoolExecutor(parallel.workers()) as pool:
        found = set[tuple[pathlib.Path, int]]().union(*pool.map(find, batches(unchecked)))
    for path in set(unchecked) - {path for path, _ in found}:
        passed.add(texts[path])
    return [f'{path}:{line}: {REMEDY}' for path, line in sorted(found)]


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
