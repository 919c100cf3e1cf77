"""The pytest plugins of --costs, which record the CPU time of each test. tools/costs.py reads their table."""

import collections
import ctypes
import os
import pathlib
import platform
import struct
from collections.abc import Callable

import pytest

PERF_EVENT_OPEN = {'x86_64': 298, 'aarch64': 241}  # The numbers of the system call.
# A perf_event_attr of 64 bytes: a software event, the task clock, and the flags inherit, exclude_kernel and exclude_hv.
# Ordinary users must set the last two, which a clock that takes no samples ignores.
TASK_CLOCK = struct.pack('IIQ24xQ16x', 1, 64, 1, 0b110_0010)
CLOSE_ON_EXEC = 8
COLUMNS = ('test', 'cpu_seconds', 'of_which_in_fixtures', 'elapsed_seconds')


def reaped_seconds() -> float:
    """Misses the descendants that still run or that outlived their parent."""
    return sum(os.times()[:4])


def cpu_clock() -> Callable[[], float]:
    """Returns a clock of the CPU seconds of this thread and of all threads and processes that descend from it."""
    number = PERF_EVENT_OPEN.get(platform.machine())
    counter = ctypes.CDLL(None).syscall(number, TASK_CLOCK, 0, -1, -1, CLOSE_ON_EXEC) if number else -1
    if counter < 0:  # Containers and some distributions refuse the call.
        return reaped_seconds
    return lambda: struct.unpack('Q', os.read(counter, 8))[0] / 1e9


class Meter:
    """A plugin for the processes that run tests. It adds to each report the CPU time since the previous one."""

    def __init__(self) -> None:
        self.clock, self.last = cpu_clock(), 0.0

    def pytest_collection_finish(self) -> None:
        self.last = self.clock()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        now = self.clock()
        report.cpu_seconds, self.last = now - self.last, now
        return report


class Table:
    """A plugin that writes a row when a test ends. A shared fixture counts for its first and its last test."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.reports: dict[str, list[pytest.TestReport]] = collections.defaultdict(list)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text('\t'.join(COLUMNS) + '\n')

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.reports[report.nodeid].append(report)
        if report.when != 'teardown':
            return
        total = fixtures = elapsed = 0.0
        for phase in self.reports.pop(report.nodeid):
            seconds = getattr(phase, 'cpu_seconds', 0.0)
            total += seconds
            fixtures += 0 if phase.when == 'call' else seconds
            elapsed = max(elapsed, report.stop - phase.start)
        with self.path.open('a') as table:
            print(report.nodeid, *(f'{value:.2f}' for value in (total, fixtures, elapsed)), sep='\t', file=table)
