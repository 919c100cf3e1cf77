"""Finds the work of other projects that a package contains: its files, its versions and its licences."""

import dataclasses
import json
import os
import pathlib
import re
import urllib.parse

from release import ROOT, SYSTEM, PackagingError, run
from tree import Tree

# The compiler puts these into the binary, so its list of libraries does not show them.
COMPILED_IN = ('libcli11-dev', 'libprotozero-dev', 'nlohmann-json3-dev', 'tao-pegtl-dev', 'golang-etcd-server-dev')
BOOST_HEADER = '/usr/include/boost/version.hpp'  # The name of its package differs between releases.
# The loader may otherwise prefer a library from outside Debian, such as the libstdc++ of a newer compiler.
DEBIAN_LIBRARIES = f'/usr/lib/{os.uname().machine}-linux-gnu'
DATA_PACKAGES = ('ca-certificates', 'tzdata')
# A header of 32 bytes, the length of the version of Go, and that version. The list of modules follows.
GO_BUILD_INFO = rb'\xff Go buildinf:.{19}go(1\.[0-9.]*[0-9])'
ZONEINFO = pathlib.Path('/usr/share/zoneinfo')


@dataclasses.dataclass(frozen=True, order=True)
class Component:
    name: str
    version: str
    purl: str  # https://github.com/package-url/purl-spec
    licence_file: str = ''
    source: str = ''  # NAME=VERSION of a Debian source package.


def purl(kind, name, version):
    return f'pkg:{kind}/{urllib.parse.quote(name)}@{urllib.parse.quote(version)}'


def debian_packages(names):
    fields = '${Package} ${Version} ${Architecture} ${source:Package} ${source:Version}\n'
    found = set()
    for line in run('dpkg-query', '--show', '--showformat', fields, *names).splitlines():
        name, version, architecture, source, source_version = line.split()
        url = (
            f'{purl("deb", SYSTEM["ID"] + "/" + name, version)}?arch={architecture}'
            f'&distro={SYSTEM["ID"]}-{SYSTEM["VERSION_ID"]}&upstream={source}'
        )
        found.add(Component(name, version, url, f'/usr/share/doc/{name}/copyright', f'{source}={source_version}'))
    return found


def npm_licence_file(path, package):
    """Returns an empty string for a package in the public domain, which needs no notice."""
    directory = ROOT / 'ui' / path
    if package.get('license') == 'Unlicense':
        return ''
    return str(min(directory.glob('[Ll][Ii][Cc][Ee][Nn][Ss][Ee]*'), default=directory / 'LICENSE'))


def compiled_in():
    """Returns what the binary itself contains, including the packages of the web UI."""
    found = debian_packages([*COMPILED_IN, run('dpkg-query', '--search', BOOST_HEADER).partition(':')[0]])
    for path, package in json.loads((ROOT / 'ui/package-lock.json').read_text())['packages'].items():
        if path and not package.get('dev'):
            name, version = path.rpartition('node_modules/')[2], package['version']
            found.add(Component(name, version, purl('npm', name, version), npm_licence_file(path, package)))
    return found


def go_modules(program, version):
    """Returns the modules of a Go program. `version` stands in if the program does not know its own.

    This reads the text that `go version -m` prints, because that command refuses conda-forge's trivy.
    """
    data = program.read_bytes()
    header = re.search(GO_BUILD_INFO, data, re.DOTALL)
    if not header:
        raise PackagingError(f'{program} does not list its Go modules; install it again')
    text = data[header.end() : data.index(b'\nbuild\t', header.end())].decode(errors='replace')
    versions = dict(re.findall(r'^(?:mod|dep)\t(\S+)\t(\S+)', text, re.MULTILINE), stdlib=header[1].decode())
    versions = {name: version if known == '(devel)' else known for name, known in versions.items()}
    return {Component(name, known, purl('golang', name, known)) for name, known in versions.items()}


def packaged_file(library):
    """Returns the file of a shared library, as its Debian package has it.

    ldconfig points a link such as libstdc++.so.6 at the newest file beside it, which a newer compiler may have added.
    """
    if library.is_symlink() and len(versions := sorted(library.parent.glob(f'{library.name}.*'))) > 1:
        for file in versions:
            if run('dpkg-query', '--search', f'*/{file.parent.name}/{file.name}', check=False):
                return file.resolve()
    return library.resolve()


@dataclasses.dataclass
class Libraries:
    """The shared libraries that programs need, directly or not."""

    loader: pathlib.Path
    files: list

    @classmethod
    def of(cls, *programs):
        loader, files = None, set()
        for program in programs:
            if 'INTERP' not in run('readelf', '--program-headers', program):
                continue  # It is linked statically, as Go does without a C compiler, and ldd would fail.
            for line in run('ldd', program, env={'LD_LIBRARY_PATH': DEBIAN_LIBRARIES, 'LD_PRELOAD': ''}).splitlines():
                if 'not found' in line:
                    raise PackagingError(f'{program} needs {line.split()[0]}, which is not installed')
                if match := re.match(r'\s*(\S+ => )?(/\S+)', line):
                    if match[1]:
                        files.add(pathlib.Path(match[2]))
                    else:
                        loader = pathlib.Path(match[2])
        return cls(loader, sorted(files))

    def packages(self):
        # dpkg knows a library under /lib or under /usr/lib, whichever its package used.
        paths = [str(packaged_file(file)).removeprefix('/usr') for file in self.files]
        lines = run('dpkg-query', '--search', *paths, *(f'/usr{path}' for path in paths), check=False).splitlines()
        owners = {line.partition(': ')[2].removeprefix('/usr'): line.partition(':')[0] for line in lines}
        if unknown := set(paths) - set(owners):
            raise PackagingError(f'{min(unknown)} is not from a Debian package, so its licence is unknown')
        return debian_packages({owners[path] for path in paths})


def certificate_authorities():
    """Returns Mozilla's list. The system's bundle may also have the private authorities of the build machine."""
    files = sorted(pathlib.Path('/usr/share/ca-certificates/mozilla').glob('*.crt'))
    return ''.join(file.read_text().rstrip() + '\n' for file in files)


def time_zones():
    tree = Tree()
    for file in sorted(ZONEINFO.rglob('*')):
        path = file.relative_to(ZONEINFO)
        if path.parts[0] in ('localtime', 'posix', 'right'):
            continue
        if file.is_symlink():
            tree.link(str(path), os.readlink(file))
        elif file.is_file():
            tree.file(str(path), file)
    return tree


def licences(components):
    tree = Tree()
    for component in components:
        if component.licence_file:
            file = pathlib.Path(component.licence_file)
            if not file.is_file():
                raise PackagingError(f'{file} is missing; install {component.name} with its documentation')
            tree.file(component.name.removeprefix('@').replace('/', '-') + '.copyright', file)
    return tree


def sources(components):
    """Returns arguments for `apt-get source`, one on each line."""
    return ''.join(f'{source}\n' for source in sorted({component.source for component in components} - {''}))


def notices(components):
    """Returns all that the licences ask of a package that does not run on a Debian system."""
    tree = licences(components)
    for file in pathlib.Path('/usr/share/common-licenses').iterdir():
        tree.file(f'common-licenses/{file.name}', file)
    tree.file(
        'README',
        f'The libraries in this package are unmodified files of {SYSTEM["PRETTY_NAME"]}.\n'
        "Each release has an archive of their sources, which are also in that system's archive:\n\n"
        + sources(components),
    )
    return tree
