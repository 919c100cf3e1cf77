#!/usr/bin/env python3
"""Runs seeds of the simulator on all cores, in parts, and sums them up. Other options go to hansa_sim.

With --keep those of the seeds are run that docs/seeds.md does not count yet for the present sources, and counted there,
up to the first that fails. Seeds --from another than 1 have a row of their own.
"""
import argparse
import concurrent.futures
import ctypes.util
import os
import pathlib
import re
import subprocess
import sys
import typing

from ledger import Ledger, fingerprint, plus, sources, workers

ROOT = pathlib.Path(__file__).resolve().parent.parent
PROGRAM = ROOT / 'build' / 'release' / 'hansa_sim'
PART = 100  # seeds of one process, at most
KEPT = {(): 'node', ('--cluster',): 'cluster', ('--oracle',): 'oracle'}
SUMMARY = re.compile(r'^(\d+) seeds from \d+: (\d+) failed; (\d+) virtual minutes, (\d+) events, (\d+) acknowledged \w+, '
                     r'(\d+) crashes\n', re.MULTILINE)
USAGE = 2  # the status with which hansa_sim refuses its options


class Tally(typing.NamedTuple):
    seeds: int = 0
    failed: int = 0
    minutes: int = 0
    events: int = 0
    acknowledged: int = 0
    crashes: int = 0


def simulated_sources():
    rooms = re.search(r'^sim *:([^|]*)', (ROOT / 'tools' / 'rooms.txt').read_text(), re.MULTILINE)[1].split()
    return sources(ROOT, ['sim/**/*', *(f'src/{room}/*' for room in rooms)])


def row_name(workload, first):
    return workload if first == 1 else f'{workload}_from_{first}'


def prefer_a_faster_malloc():
    """For the processes that are started from now on: it saves a sixth of their time, and changes no trace."""
    library = ctypes.util.find_library('tcmalloc_minimal')
    if library:
        os.environ.setdefault('LD_PRELOAD', library)


def run_part(command, seeds):
    """Its tally, and what was said of seeds that failed. A process that dies says no seed: halving finds it."""
    arguments = [*command[1:], '--seeds', str(len(seeds)), '--from', str(seeds.start)]
    done = subprocess.run([command[0], *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors='replace')
    summary = SUMMARY.search(done.stdout)
    if summary and done.returncode == min(int(summary[2]), 1):
        return Tally(*map(int, summary.groups())), SUMMARY.sub('', done.stdout)
    if done.returncode == USAGE:
        sys.exit(done.stdout)
    tally, said = Tally(seeds=1), ''
    if len(seeds) > 1:
        half = len(seeds) // 2
        (one, first), (other, second) = run_part(command, seeds[:half]), run_part(command, seeds[half:])
        tally, said = plus(one, other), first + second
    if tally.failed:
        return tally, said
    return tally._replace(failed=1), (f'{done.stdout}from seed {seeds.start}: the simulator ended with {done.returncode}\n'
                                      f'  repeat with: ./dev sim {" ".join(arguments)} --trace\n')


def run(command, seeds, total=Tally(), keep=None):
    """`keep(total)` is told of every part that passed, in the order of seeds; with it the first failure ends the run."""
    size = max(1, min(PART, len(seeds) // workers()))
    parts = [seeds[at:at + size] for at in range(0, len(seeds), size)]
    pool = concurrent.futures.ThreadPoolExecutor(workers())
    try:
        for part, (tally, said) in zip(parts, pool.map(lambda part: run_part(command, part), parts)):
            total = plus(total, tally)
            print(said, end='', flush=True)
            if sys.stderr.isatty():
                print(f'{part.stop - seeds.start:,} of {len(seeds):,} seeds', end='\r', file=sys.stderr)
            if keep and total.failed:
                break
            if keep:
                keep(total)
    finally:
        pool.shutdown(cancel_futures=True)
    return total


def main():
    parser = argparse.ArgumentParser(prog='./dev sim', description=__doc__, allow_abbrev=False)
    parser.add_argument('--seeds', type=int, default=100, metavar='N')
    parser.add_argument('--from', type=int, default=1, dest='first', metavar='S')
    parser.add_argument('--keep', action='store_true')
    options, others = parser.parse_known_args()
    if options.seeds < 1:
        parser.error('a run takes a seed at least')
    if options.keep and tuple(others) not in KEPT:
        parser.error('--keep goes with --seeds and --from, and with --cluster or --oracle, and nothing else')
    if '--list' in others or '--trace' in others:
        os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
    if '--memory' not in others:  # which asks the C library what is in use
        prefer_a_faster_malloc()
    command, seeds = [PROGRAM, *others], range(options.first, options.first + options.seeds)
    if options.keep:
        name = row_name(KEPT[tuple(others)], options.first)
        ledger, row = Ledger(ROOT / 'docs' / 'seeds.md'), (name, fingerprint(simulated_sources()))
        before = Tally(*ledger.get(*row))
        total = run(command, seeds[before.seeds:], before, lambda total: ledger.put(*row, total))
    else:
        total = run(command, seeds)
    print(f'{total.seeds} seeds from {options.first}: {total.failed} failed; {total.minutes} virtual minutes, '
          f'{total.events} events, {total.acknowledged} acknowledged {"requests" if "--oracle" in others else "pushes"}, '
          f'{total.crashes} crashes')
    return 1 if total.failed else 0


if __name__ == '__main__':
    sys.exit(main())
