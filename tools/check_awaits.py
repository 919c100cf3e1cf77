#!/usr/bin/env python3
"""Rejects the forms of co_await that GCC 16 miscompiles without a warning (ADR 141).

clang-query finds them in clang's syntax tree, so macros and line breaks hide nothing. A file is parsed again only if it
or a macro has changed.
"""

import concurrent.futures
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
KEYWORD = re.compile(rb'\bco_(await|yield)\b')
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
    except Unparsable as error:
        if len(paths) == 1:
            raise
        print(f'check_awaits.py: dividing {len(paths)} files, which takes longer, because of\n{error}', file=sys.stderr)
        return find(paths[: len(paths) // 2]) | find(paths[len(paths) // 2 :])


def batches(paths: Sequence[pathlib.Path]) -> list[Sequence[pathlib.Path]]:
    """Returns two units of a similar cost: the upper layers, and the rest."""
    upper = [path for path in paths if {'extensions', 'app', 'host'} & set(path.parts)]
    return [batch for batch in (upper, sorted(set(paths) - set(upper))) if batch]


def check(paths: Sequence[pathlib.Path], cache: pathlib.Path = clang_sources.CACHE) -> list[str]:
    texts = {path: path.read_bytes() for path in paths}
    # Any header may have a default value. One without the pragma is a list of macro calls, and no unit of its own.
    headers = {path for path, text in texts.items() if b'\n#pragma once' in b'\n' + text}
    macros = [macro for text in texts.values() for macro in re.findall(rb'^# *define(?:.*\\\n)*.*', text, re.MULTILINE)]
    if any(KEYWORD.search(macro) for macro in macros):
        return ['check_awaits.py: a macro contains co_await, which hides the files that need this check']
    passed = clang_sources.Passed('awaits', b'\n'.join([QUERY.read_bytes(), *macros]), cache)
    unchecked = [
        path for path in paths if (path in headers or KEYWORD.search(texts[path])) and texts[path] not in passed
    ]

    def check_batch(batch: Sequence[pathlib.Path]) -> set[Finding]:
        findings = find(batch)
        for path in set(batch) - {path for path, _, _ in findings}:
            passed.add(texts[path])
        return findings

    with concurrent.futures.ThreadPoolExecutor(parallel.workers()) as pool:
        found = set[Finding]().union(*pool.map(check_batch, batches(unchecked)))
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
