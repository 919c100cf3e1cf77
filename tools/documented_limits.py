"""Compares the values of docs/reference/limits.md with the constants in the code. tools/lint.py runs it.

A value is a link to its constant, such as [4 MiB](../../src/base/oci/manifest.h#max_manifest_size).
"""

import math
import re

PAGE = 'docs/reference/limits.md'
LINK = re.compile(r'\[([^\]]+)\]\(\.\./\.\./(src/[^)#]+)#(\w+)\)')
SIZES = {'KiB': 2**10, 'MiB': 2**20, 'GiB': 2**30, 'TiB': 2**40}
TIMES = {'milliseconds': 1, 'seconds': 1000, 'minutes': 60_000, 'hours': 3_600_000, 'days': 86_400_000}
UNITS = SIZES | TIMES


def stated_value(text):
    """Returns the value of a text such as "10,000" or "4 MiB". Times are in milliseconds."""
    number, _, unit = text.partition(' ')
    return int(number.replace(',', '')) * (UNITS.get(unit) or UNITS[unit + 's'] if unit else 1)


def constant_value(sources, files, name):
    """Evaluates the one nonzero definition of `name` in `files`, which must be a product, or a shift of one."""
    [expression] = [
        match[1]
        for file in files
        for line in sources[file]
        if name in line and (match := re.search(rf'\w {name} = (?!0;)([^;]+);', line))
    ]
    expression = re.sub(r'std::chrono::(\w+)\((.*)\)', r'\1 * \2', expression)
    product, _, shift = re.sub(r"std::\w+\{|\}|\w+::|'", '', expression).partition(' << ')

    def value_of(factor):
        if factor[0].isdigit():
            return int(factor.rstrip('UL'))
        return UNITS.get(factor) or constant_value(sources, sources.keys(), factor)

    return math.prod(map(value_of, product.split(' * '))) << value_of(shift or '0')


def problems(lines, sources):
    """`sources` maps the name of each C++ file to its lines."""
    for number, line in enumerate(lines, 1):
        for text, file, name in LINK.findall(line):
            try:
                if stated_value(text) != (actual := constant_value(sources, [file], name)):
                    yield f'{PAGE}:{number}: says {text}, but {name} is {actual}'
            except KeyError, ValueError:
                yield f'{PAGE}:{number}: cannot compare "{text}"; {file} must define {name} once, as a product'
