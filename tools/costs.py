#!/usr/bin/env python3
"""Lists the most expensive tests of a run: tools/costs.py [--top N] build/quick/costs/FILE...

A file is either a table that pytest wrote with --costs, or a report that ctest wrote with --output-junit.
"""

import argparse
import collections
import pathlib
from xml.etree import ElementTree


def read(path: pathlib.Path) -> list[tuple[str, float]]:
    """Returns the name and the seconds of each test."""
    if path.suffix == '.xml':
        return [(case.attrib['name'], float(case.attrib['time'])) for case in ElementTree.parse(path).iter('testcase')]
    rows = [line.split('\t') for line in path.read_text().splitlines()[1:]]
    return [(row[0], float(row[1])) for row in rows]


def summary(path: pathlib.Path, top: int) -> list[str]:
    tests = read(path)
    groups: dict[str, float] = collections.defaultdict(float)
    for name, seconds in tests:
        groups[name.partition(':')[0]] += seconds
    unit, group = ('elapsed', 'programs') if path.suffix == '.xml' else ('CPU', 'files')
    lines = [f'{path}: {len(tests)} tests took {sum(groups.values()):.0f} {unit} seconds']
    for title, costs in ((group, groups.items()), ('tests', tests)):
        lines.append(f'  The most expensive {title}:')
        lines += [f'{seconds:9.1f}  {name[:160]}' for name, seconds in sorted(costs, key=lambda cost: -cost[1])[:top]]
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--top', type=int, default=8, help='the length of each list')
    parser.add_argument('files', nargs='+', type=pathlib.Path)
    options = parser.parse_args()
    for path in options.files:
        print(*summary(path, options.top), sep='\n')


if __name__ == '__main__':
    main()
