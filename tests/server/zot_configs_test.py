"""Checks `hansa verify` with the configurations in tests/zot-configs, which follow zot's examples.

zot_examples_test.py verifies the originals.
"""
import json
import subprocess

import hansa_testing as ht

CONFIGS = ht.ROOT / 'tests/zot-configs'
STRAY = 'strayKey'
# Values under the FREE keys are not validated. Objects under the MAPS keys have user-defined keys.
FREE = {'sessionDriver', 'headers', 'mgmt'}
MAPS = {'repositories', 'groups', 'providers', 'subPaths'}


def with_strays(value, path, found):
    """Returns a copy with an unknown key in every object, and appends the paths of those keys to `found`."""
    if isinstance(value, list):
        return [with_strays(item, f'{path}[{index}]', found) for index, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    name = path.rsplit('.', 1)[-1]
    if name in FREE:
        return value
    copy = {key: with_strays(item, f'{path}.{key}' if path else key, found) for key, item in value.items()}
    if name not in MAPS or path.endswith('.policies'):
        found.append(f'{path}.{STRAY}' if path else STRAY)
        copy[STRAY] = 1
    return copy


class ZotConfigs(ht.TestCase):
    def hansa(self, command, path):
        return subprocess.run([str(ht.BINARY), command, str(path)], capture_output=True, text=True, timeout=30,
                              cwd=self.directory)

    def test_each_file_is_accepted(self):
        for path in CONFIGS.iterdir():
            with self.subTest(path.name):
                done = self.hansa('verify', path)
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_serve_rejects_what_verify_rejects(self):
        """`hansa serve` prints the same errors as `hansa verify`, before it writes to the disk."""
        path = self.directory / 'c.json'
        path.write_text(json.dumps({'storage': {'rootDirectory': 'data', 'maxRepos': -1, STRAY: 1}}))
        done = self.hansa('serve', path)
        self.assertEqual((done.returncode, done.stderr), (1, self.hansa('verify', path).stderr))
        self.assertEqual(list(self.directory.iterdir()), [path])

    def test_unknown_key_is_detected_at_any_depth(self):
        for name in [path.name for path in CONFIGS.glob('*.json')]:
            with self.subTest(name):
                found = []
                path = self.directory / name
                path.write_text(json.dumps(with_strays(json.loads((CONFIGS / name).read_text()), '', found)))
                done = self.hansa('verify', path)
                unknown = [line for line in done.stderr.splitlines() if 'unknown key' in line]
                for key in found:
                    self.assertTrue(any(f': {key}: ' in line for line in unknown), f'{key} in\n{done.stderr}')

    def test_every_key_is_documented(self):
        schema = json.loads(subprocess.run([str(ht.BINARY), 'schema'], capture_output=True, text=True).stdout)
        text = (ht.ROOT / 'docs/reference/configuration.md').read_text()
        # A sub-path has the keys of the default store.
        keys = {key.replace('subPaths.*.', '') for key in keys_of(schema, '')}
        top = [key for key in keys if f'`{key}`' not in text]
        self.assertEqual(top, [])


def keys_of(schema, path):
    """Yields the keys that must be documented."""
    for name, child in schema.get('properties', {}).items():
        key = f'{path}.{name}' if path else name
        inner = child.get('items', child)
        if isinstance(child.get('additionalProperties'), dict):
            yield from keys_of(child['additionalProperties'], key + '.*')
        elif 'properties' in inner:
            yield from keys_of(inner, key)
        else:
            yield key
