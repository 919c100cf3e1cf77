#!/usr/bin/env python3
"""Runs fuzz targets from their corpora, each for so many seconds of CPU.

CPU, since beside other work an hour on the clock may be minutes. With --keep a long run may be stopped and taken up
another day: after each round the inputs that reach new code join tests/corpora, and the time is added to that in
docs/fuzzing.md. A finding leaves its input and its report in build/fuzz-findings.
"""
import argparse
import concurrent.futures
import math
import os
import pathlib
import re
import subprocess
import sys
import typing

from ledger import Ledger, fingerprint, plus, sources, workers

ROOT = pathlib.Path(__file__).resolve().parent.parent
ROUND = 300  # seconds on the clock: what a run that is stopped loses at most
LIMITS = ('-timeout=60', '-rss_limit_mb=2048')  # of one input
LONGEST_WORD = 64  # libFuzzer's
SHOWN = 40  # lines of a report


class Tally(typing.NamedTuple):
    seconds: int = 0
    inputs: int = 0


class Finding(Exception):
    pass


class Target:
    def __init__(self, root, name, patterns):
        self.name = name
        self.program = root / 'build' / 'fuzz' / f'{name}_fuzz'
        self.corpus = root / 'tests' / 'corpora' / name
        self.found = root / 'build' / 'fuzz-inputs' / name  # also what only changes a count: too many to commit
        self.report = root / 'build' / 'fuzz-findings' / f'{name}.log'
        self.source = sources(root / 'src', [*patterns, f'**/{name}_fuzz'])
        self.fingerprint = fingerprint(self.source)

    def dictionary(self):
        """The words that its sources quote, bare and as keys of JSON: libraries compare them where no fuzzer looks."""
        quoted = re.findall(r'(?<!#include )"([\w.+/:=$-]+)"', self.source, re.ASCII)
        words = {word for text in quoted for word in (text, *text.split('.')) if 1 < len(word) < LONGEST_WORD - 3}
        return '"\\x0d\\x0a"\n' + ''.join(f'"{word}"\n"\\"{word}\\":"\n' for word in sorted(words))

    def call(self, *arguments):
        """Seconds of CPU, and what it said."""
        command = [self.program, *LIMITS, f'-artifact_prefix={self.report.with_suffix("")}-', *arguments]
        with self.report.open('w') as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
            _, status, usage = os.wait4(process.pid, 0)
        said = self.report.read_text(errors='replace')
        if status != 0:
            raise Finding('\n'.join(said.splitlines()[-SHOWN:]))
        self.report.unlink()
        return usage.ru_utime, said

    def round(self, seconds):
        for folder in (self.found, self.report.parent):
            folder.mkdir(parents=True, exist_ok=True)
        words = self.found.with_suffix('.dict')
        words.write_text(self.dictionary())
        spent, said = self.call(f'-seed={os.environ.get("HANSA_SEED", 0)}', f'-max_total_time={seconds}',
                                f'-dict={words}', '-print_final_stats=1', '-verbosity=0', self.found, self.corpus)
        # Rounded up, so that the last round ends.
        return Tally(math.ceil(spent), int(re.search(r'stat::number_of_executed_units: *(\d+)', said)[1]))

    def keep(self):
        self.call('-set_cover_merge=1', '-use_counters=0', self.corpus, self.found)


def read_targets(root):
    lines = re.findall(r'^(\w+) *:(.*)', (root / 'tests' / 'corpora' / 'targets.txt').read_text(), re.MULTILINE)
    return {name: Target(root, name, patterns.split()) for name, patterns in lines}


def fuzz(target, seconds, ledger):
    """Whether nothing was found. Without a ledger nothing is kept."""
    tally = Tally(*ledger.get(target.name, target.fingerprint)) if ledger else Tally()
    try:
        while tally.seconds < seconds:
            tally = plus(tally, target.round(min(ROUND, seconds - tally.seconds)))
            if ledger:
                target.keep()
                ledger.put(target.name, target.fingerprint, tally)
    except Finding as finding:
        print(f'{finding}\nfuzz: {target.name} did not end well; all of it, and the input: {target.report.parent}',
              flush=True)
        return False
    print(f'fuzz: {target.name}: {tally.inputs:,} inputs in {tally.seconds:,} s of CPU, no finding', flush=True)
    return True


def main():
    targets = read_targets(ROOT)
    parser = argparse.ArgumentParser(prog='./dev fuzz', description=__doc__)
    parser.add_argument('seconds', nargs='?', type=int, default=60, help='of CPU for each target (60)')
    parser.add_argument('names', nargs='*', metavar='NAME', help='only these of: ' + ', '.join(targets))
    parser.add_argument('--keep', action='store_true', help='count earlier runs, and write corpora and figures')
    options = parser.parse_args()
    if options.seconds < 1:
        parser.error('a run takes a second at least')
    for name in set(options.names) - set(targets):
        parser.error(f'there is no fuzz target {name}; there are: {", ".join(targets)}')
    ledger = Ledger(ROOT / 'docs' / 'fuzzing.md') if options.keep else None
    with concurrent.futures.ThreadPoolExecutor(workers()) as pool:
        names = dict.fromkeys(options.names or targets)
        clean = list(pool.map(lambda name: fuzz(targets[name], options.seconds, ledger), names))
    return 0 if all(clean) else 1


if __name__ == '__main__':
    sys.exit(main())
