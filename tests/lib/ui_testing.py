"""Runs the Playwright tests of ui/tests in Chromium."""

import os
import shutil
import subprocess
import tempfile

import hansa_testing
import search_catalog

UI = hansa_testing.ROOT / 'ui'
# The headless shell has the same engine, but does not draw a browser's window for each test.
CHROMIUM = shutil.which('chromium-headless-shell') or shutil.which('chromium')
# Each run starts Node.js twice, which would otherwise compile Playwright and axe each time.
COMPILE_CACHE = {'NODE_COMPILE_CACHE': str(UI / 'node_modules/.cache/node')}


def with_ui(config):
    return config | {'extensions': search_catalog.ENABLED['extensions'] | config.get('extensions', {})}


def run_playwright(spec, url, only='', **variables):
    """Runs one file of ui/tests, or its tests that match `only`. Its relative addresses refer to `url`."""
    program = UI / 'node_modules/@playwright/test/cli.js'
    if not (shutil.which('node') and CHROMIUM and program.exists()):
        hansa_testing.missing_tool(
            'Node.js, Chromium or the packages of ui/ are not installed; ./dev test installs them'
        )
    with tempfile.TemporaryDirectory(prefix='hansa-ui-') as output:
        environment = os.environ | COMPILE_CACHE | {'HANSA_URL': url, 'HANSA_CHROMIUM': CHROMIUM} | variables
        command = ['node', program, 'test', '--output', output, '--grep', only or '.', f'{spec}.spec.ts']
        done = subprocess.run(
            command, cwd=UI, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
        )
    assert done.returncode == 0, done.stdout
