#!/usr/bin/env python3
"""Checks the includes of the sources against tools/modules.txt.

It rejects an #include that the list does not allow, an import that is not used, and a cycle between extensions.
"""

import graphlib
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
# Every module may include the headers of C and POSIX, and those of the libraries that `base` passes on.
SYSTEM_HEADER = re.compile(
    r'(sys|arpa|netinet|linux|sanitizer)/|(ifaddrs|netdb|link|fcntl|unistd|signal|malloc|poll|'
    r'immintrin|nmmintrin|cpuid|pthread|sched|pwd|spawn|dirent|stdlib|string|stdio|stdint|'
    r'cxxabi|errno|termios|time)\.h|absl/(strings|time)/|fmt/core\.h'
)
SETUP = re.compile(r'extensions/\w+/setup/')
EXTENSION = re.compile(r'extensions/(\w+)/')
LAYERS = ['base', 'net', 'store', 'catalog', 'bucket', 'cluster', 'registry', 'host', 'extensions', 'app', 'sim']
TEST_FILE = re.compile(r'_(test|fuzz)\.cc$|/testing/')


def read_modules():
    """Returns {module: the modules and third-party prefixes that it may include}."""
    modules = {}
    for number, line in enumerate((ROOT / 'tools/modules.txt').read_text().splitlines(), 1):
        if not line or line.startswith('#'):
            continue
        match = re.match(r'^([a-z0-9/_]+)\s*:([^|]*)\|\s*(?:third:(.*))?$', line)
        if not match:
            sys.exit(f'tools/modules.txt:{number}: expected "module : imports | third: prefixes"')
        layer = match[1].split('/')[0]
        if layer not in LAYERS or any(other.split('/')[0] in LAYERS[LAYERS.index(layer) + 1 :] for other in modules):
            sys.exit(
                f'tools/modules.txt:{number}: modules must be in these directories, in this order: {" ".join(LAYERS)}'
            )
        for imported in match[2].split():
            if imported != '*' and imported not in modules:
                sys.exit(f'tools/modules.txt:{number}: {match[1]} imports {imported}, which is not listed above it')
        modules[match[1]] = {*match[2].split(), *(match[3] or '').split()}
    return modules


def module_of(path, modules):
    """Returns the innermost module that contains `path`, which is written as in an #include."""
    if SETUP.match(path):
        return 'extensions'
    while path and path not in modules:
        path = path.rpartition('/')[0]
    return path or None


def dependencies(file, modules):
    """Yields (line number, header, module or third-party prefix) for each #include that needs permission."""
    for number, line in enumerate(file.read_text().splitlines(), 1):
        if not (match := INCLUDE.match(line)):
            continue
        bracket, header = match.groups()
        if bracket == '"':
            yield number, header, module_of(header, modules)
        elif ('/' in header or header.endswith(('.h', '.hpp'))) and not SYSTEM_HEADER.match(header):
            yield number, header, re.sub(r'/.*', '/', header)


def extension_cycle(includes):
    """Describes one cycle between extensions, or returns None. `includes` has (file, line number, header).

    All directories of an extension count as one here. The order of the modules cannot rule such a cycle out, because an
    extension has several modules, and all setup directories share one.
    """
    uses = {}
    for name, number, header in includes:
        user, used = EXTENSION.match(name.removeprefix('src/')), EXTENSION.match(header)
        if user and used and user[1] != used[1]:
            uses.setdefault(user[1], {}).setdefault(used[1], f'{name}:{number} includes {header}')
    try:
        graphlib.TopologicalSorter(uses).prepare()
    except graphlib.CycleError as error:
        cycle = error.args[1][::-1]
        places = ''.join(f'\n  {uses[user][used]}' for user, used in zip(cycle, cycle[1:]))
        return f'extensions form the cycle {" -> ".join(cycle)}; move what they share to a lower layer:{places}'
    return None


def reaches_upwards(module, dependency):
    """Returns whether `dependency` is in a higher layer. The simulated ports are a tool of all tests, like gtest."""
    own, other = module.split('/')[0], dependency.split('/')[0]
    return dependency != 'sim/ports' and other in LAYERS[LAYERS.index(own) + 1 :]


def problems(modules):
    unused = {(module, allowed) for module in modules for allowed in modules[module] - {'*'}}
    order, includes = list(modules), []
    for file in sorted([*(ROOT / 'src').rglob('*'), *(ROOT / 'sim').rglob('*')]):
        if file.suffix not in ('.h', '.cc'):
            continue
        name = str(file.relative_to(ROOT))
        module = module_of(name.removeprefix('src/'), modules)
        if module is None:
            yield f'{name}: belongs to no module of tools/modules.txt'
            continue
        for number, header, dependency in dependencies(file, modules):
            if not TEST_FILE.search(name):
                includes.append((name, number, header))
            if dependency is None:
                yield f'{name}:{number}: "{header}" is in no module; include project headers by their path under src/'
            elif reaches_upwards(module, dependency):
                yield f'{name}:{number}: {header} is in a higher layer; move it down, or move this file up'
            elif dependency != module and not TEST_FILE.search(name):
                unused.discard((module, dependency))
                earlier = order[: order.index(module)] if '*' in modules[module] else []
                if dependency not in modules[module] and dependency not in earlier:
                    yield f'{name}:{number}: module {module} may not include {header}; see tools/modules.txt'
    if cycle := extension_cycle(includes):
        yield cycle
    for module, allowed in sorted(unused):
        yield f'tools/modules.txt: module {module} does not use {allowed}; remove it from the list'


def main():
    found = list(problems(read_modules()))
    print('\n'.join(found) if found else 'modules: every include is allowed')
    return 1 if found else 0


if __name__ == '__main__':
    sys.exit(main())
