"""Tests of the development tools. Shell scripts that fail on demand stand in for the programs that the tools run."""

import pathlib
import subprocess
import sys

import pytest

import documented_limits
import fuzz
import lint
import seeds

pytestmark = [pytest.mark.fast, pytest.mark.release_only]

SIMULATOR_THAT_CRASHES_AT_SEED_250 = """
[ "$4" -le 250 ] && [ $(($4 + $2)) -gt 250 ] && kill -KILL $$
echo "$2 seeds from $4: 0 failed; $2 virtual minutes, 0 events, 0 acknowledged pushes, 0 crashes, 0 leased reads"
"""


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text('#!/bin/sh\n' + text)
    path.chmod(0o755)
    return path


@pytest.mark.parametrize('status, passes', [(0, True), (1, False)])
def test_fuzzing_fails_only_on_a_finding(tmp_path, status, passes):
    script(tmp_path / 'build/fuzz/one_fuzz', f'echo stat::number_of_executed_units: 1000; exit {status}')
    assert fuzz.fuzz(fuzz.Target(tmp_path, 'one', ['a/parser']), 2) == passes


@pytest.mark.parametrize(
    'text, name, passes',
    [
        ('4 MiB', 'size', True),
        ('4 KiB', 'size', False),
        ('8 MiB', 'twice', True),
        ('2 minutes', 'wait', True),
        ('10,000', 'count', True),
        ('10,001', 'count', False),
        ('1', 'renamed', False),
    ],
)
def test_a_documented_limit_must_equal_its_constant(text, name, passes):
    sources = {
        'src/a.h': [
            'int size = 4 * MiB;',
            'int twice = 2 * a::size;',
            "int count = 10'000;",
            'Duration wait = std::chrono::seconds(120);',
        ]
    }
    assert any(documented_limits.problems([f'[{text}](../../src/a.h#{name})'], sources)) != passes


def test_a_seed_that_crashes_the_simulator_is_reported_and_the_others_still_run(tmp_path, capsys):
    total = seeds.run([script(tmp_path / 'sim', SIMULATOR_THAT_CRASHES_AT_SEED_250)], range(1, 402))
    assert (total.seeds, total.failed, total.minutes) == (401, 1, 400)
    assert './dev sim --seeds 1 --from 250 --trace' in capsys.readouterr().out


def test_a_sanitizer_report_fails_a_command_that_succeeds(tmp_path):
    def run(text):
        done = subprocess.run(
            [pathlib.Path(__file__).with_name('sanitized'), script(tmp_path / 'test', text)],
            capture_output=True,
            text=True,
        )
        return done.returncode, 'a race' in done.stderr

    assert run('exit 0') == (0, False)
    assert run('exit 8') == (8, False)
    for name in ('ASAN', 'UBSAN', 'TSAN'):
        assert run(f'to=${{{name}_OPTIONS##*log_path=}}; echo a race >"${{to%% *}}.1"') == (1, True), name


@pytest.mark.parametrize(
    'line, problems',
    [
        ('// Starts anew.', 1),
        ('class ClusterBed {', 1),
        ('int max_patience_;', 1),
        ('TLSFolder f;', 1),
        ('// The key grave/<digest>.', 1),
        ('json["owed"];  // Stored name.', 0),
        ('embedded origin, rotate', 0),
    ],
)
def test_lint_finds_retired_words_in_prose_and_identifiers(line, problems):
    assert len(list(lint.retired_words('src/a.h', [line]))) == problems


@pytest.mark.parametrize(
    'line, problems',
    [
        ('view.range("link/" + name)', 1),
        ('"link/app@"', 1),
        ('view.mod_of("tick")', 1),
        ('field("tick", tick);', 0),
        ('// Such as "link/app".', 0),
    ],
)
def test_lint_finds_keys_outside_the_catalog(line, problems):
    sources = {lint.KEY_NAMES: ['link = "link/";', 'tick = "tick";'], 'src/host/a.cc': [line]}
    assert len(list(lint.spelled_keys(sources))) == problems


def test_lint_finds_a_long_method_inside_a_class_and_ignores_comments():
    def method(body_line):
        return [
            'class A {',
            '  A(int b,',
            '    int c)',
            '      : b_(b) {',
            '  }',
            '  void f() {',
            *[body_line] * 80,
            '  }',
            '};',
        ]

    assert list(lint.long_functions(method('    g();'))) == [(6, 82)]
    assert list(lint.long_functions(method('    // A comment.'))) == []


def test_lint_allows_a_longer_function_for_a_main_path():
    def main_path(length):
        return ['// Main path: a push.', '// More.', 'void f() {', *['  g();'] * (length - 2), '}']

    assert list(lint.long_functions(main_path(120))) == []
    assert list(lint.long_functions(main_path(121))) == [(3, 121)]


def test_lint_keeps_extensions_from_the_parts_of_a_read():
    for line in ('auto view = catalog.snapshot();', 'co_await catalog->await_stable();'):
        assert 'use Catalog::read' in ''.join(lint.cpp_problems('src/extensions/a/b.cc', [line]))
        assert not list(lint.cpp_problems('src/registry/b.cc', [line]))


def test_lint_finds_a_tag_that_the_design_does_not_define():
    texts = {'docs/design/hazards.md': ['| H4 | A restored disk. |'], 'src/a.h': ['// See (H4, T8).']}
    assert list(lint.undefined_tags(texts)) == ['src/a.h:1: tag T8 is not defined in docs/design']


def test_workers_take_the_classes_in_the_order_of_the_collection(tmp_path):
    (tmp_path / 'order_test.py').write_text(
        'class TestSlow:\n    def test_one(self): pass\n'
        'class TestQuick:\n    def test_one(self): pass\n    def test_two(self): pass\n'
    )
    config = pathlib.Path(__file__).parent.parent / 'pytest.ini'
    command = [sys.executable, '-m', 'pytest', '-c', config, '--rootdir', tmp_path, '-n', '1', '-v', tmp_path]
    output = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    assert output.index('TestSlow') < output.index('TestQuick')
