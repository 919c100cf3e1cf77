"""Lets clang's tools parse the C++ sources without a clang build, and remembers which inputs passed a check."""

import hashlib
import os
import pathlib
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parent.parent
CACHE = pathlib.Path(os.environ.get('XDG_CACHE_HOME') or pathlib.Path.home() / '.cache') / 'hansa' / 'checks'

# etcd's client is the only generated header. `./dev check` generates it.
OPTIONS = [
    '--no-default-config',
    '-std=c++23',
    '-w',
    f'-I{ROOT}/src',
    f'-I{ROOT}',
    f'-isystem{ROOT}/build/quick/generated',
    '-DBOOST_ASIO_NO_DEPRECATED',
    '-DHANSA_MUTANTS',
    '-DHANSA_SOURCE_DIRECTORY=""',
]


def sources() -> list[pathlib.Path]:
    """Returns every C++ source file and header."""
    directories = (ROOT / name for name in ('src', 'sim', 'tests', 'bench'))
    return sorted(path for top in directories for path in top.rglob('*') if path.suffix in ('.cc', '.h'))


def merged(paths: Iterable[pathlib.Path]) -> str:
    """Returns one translation unit with all the files. The common headers take longer to parse than most sources."""
    return ''.join(f'#include "{path}"\n' for path in paths)


class Passed:
    """The inputs that have passed a check. `setup` is everything else on which the result depends."""

    def __init__(self, check: str, setup: bytes, cache: pathlib.Path = CACHE) -> None:
        self.directory = cache / check / hashlib.sha256(setup).hexdigest()[:16]

    def __contains__(self, content: bytes) -> bool:
        return self._marker(content).exists()

    def add(self, content: bytes) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        self._marker(content).touch()

    def _marker(self, content: bytes) -> pathlib.Path:
        return self.directory / hashlib.sha256(content).hexdigest()
