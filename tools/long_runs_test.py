#!/usr/bin/env python3
"""The drivers of long runs count what passed, once, and nothing else. Their programs are scripts here, which fail at will."""
import contextlib
import io
import pathlib
import subprocess
import tempfile
import unittest.mock

import fuzz
import seeds
from ledger import Ledger

SIMULATOR = '''
[ "$4" -le 250 ] && [ $(($4 + $2)) -gt 250 ] && kill -KILL $$
echo "$2 seeds from $4: 0 failed; $2 virtual minutes, 0 events, 0 acknowledged pushes, 0 crashes"
'''


class LongRuns(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.said = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.ledger = Ledger(self.write('page.md', '| a | b | c |\n|---|---|---|\n'))

    def write(self, name, text):
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def script(self, name, text):
        file = self.write(name, '#!/bin/sh\n' + text)
        file.chmod(0o755)
        return file

    def fuzzed(self, source, seconds, status=0):
        """Whether it passed, and what the ledger says then."""
        self.write('src/a/parser.cc', source)
        self.script('build/fuzz/one_fuzz', 'i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done\n'
                                           f'echo stat::number_of_executed_units: 1000; exit {status}')
        target = fuzz.Target(self.root, 'one', ['a/parser'])
        return fuzz.fuzz(target, seconds, self.ledger), self.ledger.get('one', target.fingerprint)

    def test_fuzzing_adds_up_until_the_parser_changes(self):
        self.assertEqual(self.fuzzed('old', 2), (True, [2, 2000]))
        self.assertEqual(self.fuzzed('old', 2, status=1), (True, [2, 2000]), 'nothing was left to run')
        self.assertEqual(self.fuzzed('old', 3), (True, [3, 3000]))
        self.assertEqual(self.fuzzed('new', 1), (True, [1, 1000]))

    def test_a_round_with_a_finding_fails_and_does_not_count(self):
        self.assertEqual(self.fuzzed('old', 1, status=1), (False, []))

    def test_a_seed_that_kills_the_simulator_is_named_and_the_others_are_run(self):
        total = seeds.run([self.script('sim', SIMULATOR)], range(1, 402))
        self.assertEqual((total.seeds, total.failed, total.minutes), (401, 1, 400))
        self.assertIn('./dev sim --seeds 1 --from 250 --trace', self.said.getvalue())

    def test_no_seed_behind_one_that_failed_is_kept(self):
        kept = []
        total = seeds.run([self.script('sim', SIMULATOR)], range(1, 1001), keep=kept.append)
        self.assertEqual(total.failed, 1)
        self.assertIn(kept[-1].seeds, range(250 - seeds.PART, 250))

    def test_a_count_goes_on_behind_its_own_row(self):
        simulator = self.script('sim', f'seq "$4" $(($4 + $2 - 1)) >>{self.root}/ran\n{SIMULATOR}')
        self.write('tools/rooms.txt', 'sim : base\n')
        self.write('docs/seeds.md', '| a | b | c |\n|---|---|---|\n')
        self.enterContext(unittest.mock.patch.multiple(seeds, ROOT=self.root, PROGRAM=simulator))
        self.enterContext(unittest.mock.patch.dict('os.environ'))
        for options in ('--seeds 2', '--seeds 2 --from 11', '--seeds 4 --from 11', '--seeds 3'):
            with unittest.mock.patch('sys.argv', ['sim', '--keep', *options.split()]):
                self.assertEqual(seeds.main(), 0)
        self.assertEqual(sorted(map(int, (self.root / 'ran').read_text().split())), [1, 2, 3, 11, 12, 13, 14])

    def test_a_sanitizers_report_fails_a_run_whatever_its_command_says(self):
        def run(text):
            done = subprocess.run([pathlib.Path(__file__).with_name('sanitized'), self.script('test', text)],
                                  capture_output=True, text=True)
            return done.returncode, 'a race' in done.stderr

        self.assertEqual(run('exit 0'), (0, False))
        self.assertEqual(run('exit 8'), (8, False))
        for name in ('ASAN', 'UBSAN', 'TSAN'):
            self.assertEqual(run(f'to=${{{name}_OPTIONS##*log_path=}}; echo a race >"${{to%% *}}.1"'), (1, True), name)


if __name__ == '__main__':
    unittest.main()
