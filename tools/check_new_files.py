#!/usr/bin/env python3
"""Runs clang-tidy, oxlint and mypy on every source that tools/old_files.txt does not list.

check_new_files.py [cpp] [typescript] [python]

The list, not Git, says which files are old, so a shallow clone and a source archive get the same result.
"""

import concurrent.futures
import functools
import hashlib
import itertools
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator

import clang_sources
import parallel

ROOT = clang_sources.ROOT
OLD_FILES = 'tools/old_files.txt'
CLIENTS = pathlib.Path(os.environ.get('HANSA_CLIENTS') or clang_sources.CACHE.parent / 'clients')
SUFFIXES = {'cpp': ('.cc', '.h'), 'typescript': ('.ts', '.tsx', '.mts', '.cts'), 'python': ('.py',)}
OUTPUT_DIRECTORIES = ('build', 'results')
PYTHON_PATH = ('tests/lib', 'tools', 'packaging', 'bench')  # As in pytest.ini.
CLANG_TIDY = 'clang-tidy-22'
MAX_FILES_PER_UNIT = 80  # This bounds the memory of clang-tidy, and the work that one finding causes to be repeated.
INCLUDE = re.compile(rb'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)


def all_files() -> Iterator[str]:
    for directory, children, files in ROOT.walk():
        ignored = ('node_modules', *(OUTPUT_DIRECTORIES if directory == ROOT else ()))
        children[:] = [name for name in children if name not in ignored and not name.startswith('.')]
        yield from (str((directory / name).relative_to(ROOT)) for name in files)


def language_of(name: str) -> str | None:
    """Returns the check that applies to a file, if any."""
    if name.endswith('.py') and (name.startswith('tests/') or name.endswith('_test.py')):
        return None
    return next((language for language, suffixes in SUFFIXES.items() if name.endswith(suffixes)), None)


def run(*command: str | pathlib.Path, cwd: pathlib.Path = ROOT, **variables: str) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            command, cwd=cwd, env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
    except FileNotFoundError:
        sys.exit(f'{command[0]} is missing; ./dev check installs it')


def report(done: subprocess.CompletedProcess[str]) -> bool:
    """Prints the output of a program that failed, and returns whether it succeeded."""
    if done.returncode != 0:
        print(done.stdout or f'{done.args[0]} ended with status {done.returncode}', flush=True)
    return done.returncode == 0


@functools.cache
def read_source(path: pathlib.Path) -> tuple[bytes, list[pathlib.Path]]:
    """Returns a digest of a file's name and content, and the files of the project that it includes.

    A file is read once, before the check, so an edit during the check does not count as passed.
    """
    content = path.read_bytes()
    places = (path.parent, ROOT / 'src', ROOT)
    candidates = (place / name.decode() for name in INCLUDE.findall(content) for place in places)
    included = [pathlib.Path(os.path.normpath(one)) for one in candidates if one.is_file()]
    return hashlib.sha256(os.fsencode(os.path.relpath(path, ROOT)) + b'\0' + content).digest(), included


def fingerprint(path: pathlib.Path) -> bytes:
    """Covers the included headers too, because a changed declaration can make an unchanged call wrong."""
    reached = [path]
    seen = {path}
    for one in reached:
        added = [header for header in read_source(one)[1] if header not in seen]
        seen.update(added)
        reached.extend(added)
    return b''.join(read_source(one)[0] for one in reached)


def tidy(paths: tuple[pathlib.Path, ...], reported: str, passed: clang_sources.Passed) -> bool:
    """Checks files as one translation unit, or in halves if they do not compile together, as two with main() do."""
    with tempfile.NamedTemporaryFile('w', suffix='.cc') as unit:
        unit.write(clang_sources.merged(paths))
        unit.flush()
        options = ('--quiet', '--config-file=.clang-tidy', f'--header-filter={reported}')
        done = run(CLANG_TIDY, *options, unit.name, '--', *clang_sources.OPTIONS)
    if '[clang-diagnostic-error]' in done.stdout and len(paths) > 1:
        middle = len(paths) // 2
        return tidy(paths[:middle], reported, passed) and tidy(paths[middle:], reported, passed)
    if done.returncode == 0:
        for path in paths:
            passed.add(fingerprint(path))
    return report(done)


def tidy_setup() -> bytes:
    """Returns what a result depends on besides the sources. It is the same for clones in other directories."""
    version = re.findall(r'version \S+', run(CLANG_TIDY, '--version').stdout)
    options = ' '.join([*version, *clang_sources.OPTIONS]).replace(str(ROOT), '')
    files = (ROOT / '.clang-tidy', pathlib.Path(__file__), pathlib.Path('/etc/os-release'))
    return options.encode() + b''.join(file.read_bytes() for file in files)


def check_cpp(names: list[str]) -> bool:
    passed = clang_sources.Passed('clang-tidy', tidy_setup())
    pending = [ROOT / name for name in names if fingerprint(ROOT / name) not in passed]
    if pending:
        print(f'running clang-tidy on {len(pending)} of {len(names)} new files', flush=True)
    reported = f'^({re.escape(str(ROOT))}/|\\./)({"|".join(map(re.escape, names))})$'
    with concurrent.futures.ThreadPoolExecutor(parallel.workers()) as pool:
        units = itertools.batched(pending, MAX_FILES_PER_UNIT, strict=False)
        results = [pool.submit(tidy, paths, reported, passed) for paths in units]
    return all(result.result() for result in results)


def check_typescript(names: list[str]) -> bool:
    programs = CLIENTS / 'oxlint/node_modules/.bin'
    options = ('--config', 'ui/.oxlintrc.json', '--type-aware', '--deny-warnings', '--no-ignore', '--format', 'unix')
    return report(run(programs / 'oxlint', *options, *names, OXLINT_TSGOLINT_PATH=str(programs / 'tsgolint')))


def check_python(names: list[str]) -> bool:
    """Checks each directory alone, because the same module name may occur in two of them."""
    options = ('--python-executable', CLIENTS / 'pytest/bin/python3', '--cache-dir', clang_sources.CACHE / 'mypy')
    results = []
    for directory in sorted({os.path.dirname(name) for name in names}):
        files = [name for name in names if os.path.dirname(name) == directory]
        path = os.pathsep.join([directory or '.', *PYTHON_PATH])
        results.append(report(run(CLIENTS / 'mypy/bin/mypy', *options, *files, MYPYPATH=path)))
    return all(results)


CHECKS = {'cpp': check_cpp, 'typescript': check_typescript, 'python': check_python}


def check(languages: Iterable[str]) -> bool:
    old = {line for line in (ROOT / OLD_FILES).read_text().splitlines() if line and not line.startswith('#')}
    files = set(all_files())
    for name in sorted(old - files):
        print(f'{OLD_FILES}: {name} does not exist; change its line if you renamed it, or else delete the line')
    if old - files:
        return False
    new = {language: sorted(name for name in files - old if language_of(name) == language) for language in languages}
    return all([CHECKS[language](names) for language, names in new.items() if names])


if __name__ == '__main__':
    if not set(sys.argv[1:]) <= set(CHECKS):
        sys.exit(__doc__)
    sys.exit(0 if check(sys.argv[1:] or CHECKS) else 1)
