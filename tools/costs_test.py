"""Tests of the record of what each test costs, and of the cost of waiting."""

import os
import pathlib
import subprocess
import sys
import time
import types

import pytest

import cluster
import cost_recording
import costs

pytestmark = pytest.mark.release_only

ROOT = pathlib.Path(__file__).parent.parent
TESTS = r"""
import subprocess, sys
BUSY = 'import time\nwhile time.process_time() < 0.3: pass\nprint(flush=True)\ninput()'
servers = []

def test_with_a_server_that_keeps_running():
    servers.append(subprocess.Popen([sys.executable, '-c', BUSY], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    servers[0].stdout.readline()

def test_that_only_stops_it():
    servers[0].communicate(b'\n')
"""


def test_a_test_pays_for_the_cpu_time_of_a_server_that_outlives_it(tmp_path):
    if cost_recording.cpu_clock() is cost_recording.reaped_seconds:
        pytest.skip('the kernel refuses perf_event_open')
    (tmp_path / 'a_test.py').write_text(TESTS)
    command = [sys.executable, '-m', 'pytest', '-p', 'conftest', '-n', '1', '--dist=loadscope', '--costs=costs.tsv']
    path = os.pathsep.join(str(ROOT / directory) for directory in ('tests', 'tests/lib', 'tools'))
    subprocess.run(command, cwd=tmp_path, env=os.environ | {'PYTHONPATH': path}, check=True)
    (_, starting), (_, stopping) = costs.read(tmp_path / 'costs.tsv')
    assert starting > 0.25 > stopping


def test_the_summary_adds_up_the_tests_of_a_program(tmp_path):
    cases = {'base: A.B': 2, 'catalog: C.D': 3, 'base: A.E': 1.5}
    report = tmp_path / 'basic.xml'
    report.write_text(f'<s>{"".join(f'<testcase name="{name}" time="{time}"/>' for name, time in cases.items())}</s>')
    _, _, program, _, test = costs.summary(report, top=1)
    assert (program.split(), test.split()) == (['3.5', 'base'], ['3.0', 'catalog:', 'C.D'])


def test_a_wait_pauses_longer_after_a_condition_that_ran_a_program(monkeypatch):
    pauses, answers = [], iter([False, False, True])
    commands = iter([None, [sys.executable, '-c', 'import time\nwhile time.process_time() < 0.15: pass'], None])

    def condition():
        if command := next(commands):
            subprocess.run(command, check=True)
        return next(answers)

    clock = types.SimpleNamespace(monotonic=time.monotonic, sleep=pauses.append)
    monkeypatch.setattr(cluster, 'time', clock)
    assert cluster.wait_until(condition, 600)
    assert pauses[0] < pauses[1] == cluster.MAX_POLL_PAUSE_SECONDS
