"""Generates the picture and the table that open docs/benchmarks.md, and a table of the README.

A benchmark that runs with --write passes its main results to record(), which keeps them in docs/benchmarks.json.
"""

import dataclasses
import json

import plot
import report

PICTURE = 'overview.svg'
ORDER = ['footprint', 'rollout', 'cluster-reads', 'small-pushes']  # Other benchmarks follow these.
README_ROWS = {
    ('Look up a tag, 32 clients', 'zot'),
    ('Resident memory of an idle server', 'zot'),
    ('Push CI images to three members, 24 clients', 'one Hansa node'),
    ('Pull 64 MiB from a distant bucket', 'zot'),
}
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


def run(description, heading, benchmark, measure, **options):
    """Like report.run(), for a `measure` that returns the table and the rows for the overview."""
    rows = []

    def table(*arguments):
        text, rows[:] = measure(*arguments)
        return text

    if report.run(description, heading, table, **options):
        record(benchmark, rows)


def record(benchmark, rows):
    """Replaces the stored rows of one benchmark, and generates the section."""
    report.forget_other_builds()
    stored = json.loads(report.RESULTS.read_text())
    results = stored['overview'] | {benchmark: [dataclasses.asdict(row) for row in rows]}
    names = sorted(results, key=lambda name: ORDER.index(name) if name in ORDER else len(ORDER))
    stored['overview'] = {name: results[name] for name in names}
    report.RESULTS.write_text(json.dumps(stored, indent=1) + '\n')
    write({name: [Row(**row) for row in results[name]] for name in names})


def figure(value, unit):
    return f'{value:,.{0 if value >= 20 else 1 if value >= 2 else 2}f} {unit}'


def table(rows):
    lines = ''.join(
        f'| {row.case} | {figure(row.hansa, row.unit)} | {row.peer} | {figure(row.other, row.unit)} | {row.verdict} |\n'
        for row in rows
    )
    return f'| Task | Hansa | Compared with | Its result | Hansa is |\n|---|---|---|---|---|\n{lines}'


def readme_rows(rows):
    """Returns the few rows of the front page. The last one is always the worst result."""
    worst = min(rows, key=lambda row: row.advantage)
    return [row for row in rows if (row.case, row.peer) in README_ROWS and row is not worst] + [worst]


def write(results):
    rows = [row for rows in results.values() for row in rows]
    plot.advantages(report.DOCS / PICTURE, rows, TIE)
    report.write_readme(table(readme_rows(rows)), './dev bench NAME --write')
    report.write(
        f"""{report.OVERVIEW}

![Hansa compared with other servers; the table below has the same figures]({PICTURE})

{table(rows)}
Both figures of a row come from the same run on two cores. Hansa confirms a push only when it is safe on the disk
(fsync). zot does that only with `commit: true`; by default, a power failure can lose a push that it has confirmed.
nginx serves plain files and is not a registry, so it shows what the machine can do.
""",
        report.OVERVIEW,
    )
