"""Generates the picture and the table that open docs/benchmarks.md from the results in docs/benchmarks.json.

A benchmark that runs with --write passes its main results to record(). Run this file to generate the section again.
"""
import dataclasses
import json

import plot
import report

HEADING = '## Overview'
RESULTS, PICTURE = report.DOCS / 'benchmarks.json', 'overview.svg'
ORDER = ['footprint', 'large-push', 'cluster-reads', 'small-pushes']  # Other benchmarks follow these.
TIE = 1.1  # Results within this factor differ by less than two runs do.


@dataclasses.dataclass
class Row:
    """One comparison. Both figures come from the same run."""
    case: str
    unit: str
    hansa: float
    peer: str
    other: float
    more_is_better: bool = True

    @property
    def advantage(self):
        """Returns how many times better Hansa's figure is. Below 1, the peer wins."""
        return self.hansa / self.other if self.more_is_better else self.other / self.hansa

    @property
    def verdict(self):
        factor = max(self.advantage, 1 / self.advantage)
        if factor < TIE:
            return 'about the same'
        return f'{factor:.{0 if factor >= 10 else 1}f}x {"better" if self.advantage > 1 else "worse"}'


def run(description, heading, benchmark, measure):
    """Like report.run(), for a `measure` that returns the table and the rows for the overview."""
    rows = []

    def table(directory):
        text, rows[:] = measure(directory)
        return text
    if report.run(description, heading, table):
        record(benchmark, rows)


def record(benchmark, rows):
    """Replaces the stored rows of one benchmark, and generates the section."""
    results = stored() | {benchmark: [dataclasses.asdict(row) for row in rows]}
    names = sorted(results, key=lambda name: ORDER.index(name) if name in ORDER else len(ORDER))
    RESULTS.write_text(json.dumps({name: results[name] for name in names}, indent=1) + '\n')
    write()


def stored():
    return json.loads(RESULTS.read_text()) if RESULTS.exists() else {}


def figure(value, unit):
    return f'{value:,.{0 if value >= 20 else 1 if value >= 2 else 2}f} {unit}'


def write():
    rows = [Row(**row) for rows in stored().values() for row in rows]
    plot.advantages(report.DOCS / PICTURE, rows, TIE)
    lines = ''.join(f'| {row.case} | {figure(row.hansa, row.unit)} | {row.peer} | {figure(row.other, row.unit)} | '
                    f'{row.verdict} |\n' for row in rows)
    report.write(f'''{HEADING}

![Hansa compared with other servers; the table below has the same figures]({PICTURE})

| Task | Hansa | Compared with | Its result | Hansa is |
|---|---|---|---|---|
{lines}
Both figures of a row come from the same run on two cores. Hansa confirms a push only when it is safe on the disk
(fsync). zot does that only with `commit: true`; by default, a power failure can lose a push that it has confirmed.
nginx serves plain files and is not a registry, so it shows what the machine can do.
''', HEADING)


if __name__ == '__main__':
    write()
