"""Compares the workflows of GitHub Actions with ./dev."""

import pathlib
import subprocess

import pytest
import yaml

pytestmark = [pytest.mark.fast, pytest.mark.release_only]

ROOT = pathlib.Path(__file__).resolve().parent.parent


def test_the_nightly_workflow_runs_every_stage():
    refusal = subprocess.run([ROOT / 'dev', 'test', '--nightly=unknown'], capture_output=True, text=True).stderr
    stages = refusal.partition('its stages are ')[2].strip().split(',')
    workflow = yaml.safe_load((ROOT / '.github/workflows/nightly.yml').read_text())
    assert sorted(workflow['jobs']['stage']['strategy']['matrix']['stage']) == sorted(stages)
