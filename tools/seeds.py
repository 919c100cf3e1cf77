#!/usr/bin/env python3
"""Runs simulator seeds on all cores and prints their totals. Other options are passed to hansa_sim."""

import argparse
import concurrent.futures
import ctypes.util
import os
import pathlib
import re
import subprocess
import sys
import typing

from parallel import add, workers

PROGRAM = pathlib.Path(__file__).resolve().parent.parent / 'build' / 'quick' / 'hansa_sim'
SCALABILITY_PAGE = PROGRAM.parents[2] / 'docs' / 'design' / 'scalability.md'
MAX_BATCH = 100  # Seeds per process.
SUMMARY = re.compile(
    r'^(\d+) seeds from \d+: (\d+) failed; (\d+) virtual minutes, (\d+) events, (\d+) acknowledged \w+, '
    r'(\d+) crashes, (\d+) leased reads\n',
    re.MULTILINE,
)
USAGE_ERROR = 2  # The exit status of hansa_sim for invalid options.


class Totals(typing.NamedTuple):
    seeds: int = 0
    failed: int = 0
    minutes: int = 0
    events: int = 0
    acknowledged: int = 0
    crashes: int = 0
    leased_reads: int = 0


def preload_tcmalloc():
    """tcmalloc saves a sixth of the simulator's run time and does not change its traces."""
    if library := ctypes.util.find_library('tcmalloc_minimal'):
        os.environ.setdefault('LD_PRELOAD', library)


def run_batch(command, seeds):
    """Returns the totals and the output of failed seeds. If the process crashes, bisection finds the seed."""
    arguments = [*command[1:], '--seeds', str(len(seeds)), '--from', str(seeds.start)]
    done = subprocess.run([command[0], *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors='replace')
    summary = SUMMARY.search(done.stdout)
    if summary and done.returncode == min(int(summary[2]), 1):
        return Totals(*map(int, summary.groups())), SUMMARY.sub('', done.stdout)
    if done.returncode == USAGE_ERROR:
        sys.exit(done.stdout)
    totals, output = Totals(seeds=1), ''
    if len(seeds) > 1:
        half = len(seeds) // 2
        first, second = run_batch(command, seeds[:half]), run_batch(command, seeds[half:])
        totals, output = add(first[0], second[0]), first[1] + second[1]
    if totals.failed:
        return totals, output
    return totals._replace(failed=1), (
        f'{done.stdout}from seed {seeds.start}: the simulator exited with status '
        f'{done.returncode}\n  repeat with: ./dev sim {" ".join(arguments)} --trace\n'
    )


def run(command, seeds):
    size = max(1, min(MAX_BATCH, len(seeds) // workers()))
    batches = [seeds[start : start + size] for start in range(0, len(seeds), size)]
    total = Totals()
    pool = concurrent.futures.ThreadPoolExecutor(workers())
    try:
        for totals, output in pool.map(lambda batch: run_batch(command, batch), batches):
            total = add(total, totals)
            print(output, end='', flush=True)
            if sys.stderr.isatty():
                print(f'{total.seeds:,} of {len(seeds):,} seeds', end='\r', file=sys.stderr)
    finally:
        pool.shutdown(cancel_futures=True)
    return total


def run_scale(arguments):
    """Runs hansa_sim --scale. With --write, its tables replace those after the command's name in SCALABILITY_PAGE."""
    preload_tcmalloc()
    others = [one for one in arguments if one not in ('--scale', '--write')]
    done = subprocess.run([PROGRAM, '--scale', *others], stdout=subprocess.PIPE, text=True)
    print(done.stdout, end='')
    if '--write' in arguments and done.returncode == 0:
        start = f'<!-- ./dev sim --scale {"--bucket " if "--bucket" in others else ""}--write -->\n'
        before, rest = SCALABILITY_PAGE.read_text().split(start)
        SCALABILITY_PAGE.write_text(before + start + done.stdout + rest[rest.index('<!-- end -->') :])
    return done.returncode


def main():
    if '--scale' in sys.argv:
        return run_scale(sys.argv[1:])
    parser = argparse.ArgumentParser(prog='./dev sim', description=__doc__, allow_abbrev=False)
    parser.add_argument('--seeds', type=int, default=100, metavar='N')
    parser.add_argument('--from', type=int, default=1, dest='first', metavar='S')
    options, others = parser.parse_known_args()
    if options.seeds < 1:
        parser.error('--seeds must be at least 1')
    if '--list' in others or '--trace' in others:
        os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
    if '--memory' not in others:  # That workload reads the statistics of the C library's allocator.
        preload_tcmalloc()
    total = run([PROGRAM, *others], range(options.first, options.first + options.seeds))
    print(
        f'{total.seeds} seeds from {options.first}: {total.failed} failed; {total.minutes} virtual minutes, '
        f'{total.events} events, {total.acknowledged} acknowledged {"requests" if "--oracle" in others else "pushes"}, '
        f'{total.crashes} crashes, {total.leased_reads} leased reads'
    )
    return 1 if total.failed else 0


if __name__ == '__main__':
    sys.exit(main())
