"""Checks the table of CEL cases against cel-go, the implementation that zot uses."""
import pathlib
import shutil
import subprocess

import hansa_testing as ht
import pytest

HERE = pathlib.Path(__file__).parent


@pytest.mark.nightly
def test_cel_go_gives_the_outcomes_of_the_table(tmp_path):
    if not shutil.which('go'):
        ht.missing_tool('go is not installed')
    program = tmp_path / 'cel-go-check'
    subprocess.run(['go', 'build', '-trimpath', '-o', program, '.'], cwd=HERE, check=True)
    lines = (HERE / 'cases.txt').read_text().splitlines()
    (_, claims), *cases = [line.split(' ', 1) for line in lines if line and not line.startswith('#')]
    done = subprocess.run([program, claims], input=''.join(source + '\n' for _, source in cases), text=True,
                          capture_output=True, check=True)
    differences = [f'{outcome}, not {expected}: {source}'
                   for (expected, source), outcome in zip(cases, done.stdout.splitlines(), strict=True)
                   if outcome != expected.split('/')[-1]]
    assert not differences, '\n'.join(differences)
