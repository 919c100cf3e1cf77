"""Checks that `hansa verify` accepts each zot example configuration or names exactly its unimplemented keys.

tests/zot-configs/expected.json lists the rejected keys of each file. An empty list means that the file is accepted.
"""
import json
import subprocess

import hansa_testing as ht

CONFIGS = ht.ROOT / 'tests/zot-configs'
EXPECTED = json.loads((CONFIGS / 'expected.json').read_text())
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

    def refused_keys(self, done, path):
        keys = []
        for line in done.stderr.splitlines():
            start = f'hansa: {path}: '
            self.assertTrue(line.startswith(start), line)
            keys.append(line[len(start):].split(': ', 1)[0])
        return keys

    def test_every_file_is_listed(self):
        files = {path.name for path in CONFIGS.iterdir()} - {'expected.json'}
        self.assertEqual(files, set(EXPECTED))

    def test_each_file_is_accepted_or_its_unimplemented_keys_are_named(self):
        for name, keys in EXPECTED.items():
            with self.subTest(name):
                path = CONFIGS / name
                done = self.hansa('verify', path)
                self.assertEqual(done.returncode, 1 if keys else 0, done.stderr)
                if not keys:
                    self.assertIn('valid', done.stdout)
                    continue
                self.assertEqual(sorted(self.refused_keys(done, path)), sorted(keys), done.stderr)
                for line in done.stderr.splitlines():
                    self.assertIn('not implemented yet', line)

    def test_serve_rejects_what_verify_rejects(self):
        """`hansa serve` prints the same errors as `hansa verify`, before it writes to the disk."""
        for name, keys in EXPECTED.items():
            if keys:
                with self.subTest(name):
                    done = self.hansa('serve', CONFIGS / name)
                    self.assertEqual(done.returncode, 1)
                    self.assertEqual(done.stderr, self.hansa('verify', CONFIGS / name).stderr)
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_unknown_key_is_detected_at_any_depth(self):
        for name in EXPECTED:
            if not name.endswith('.json'):
                continue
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
    """Yields the keys that must be documented: all implemented keys and the outermost unimplemented ones."""
    for name, child in schema.get('properties', {}).items():
        key = f'{path}.{name}' if path else name
        if 'not implemented yet' in child.get('description', ''):
            yield key
            continue
        inner = child.get('items', child)
        if isinstance(child.get('additionalProperties'), dict):
            yield from keys_of(child['additionalProperties'], key + '.*')
        elif 'properties' in inner:
            yield from keys_of(inner, key)
        else:
            yield key
