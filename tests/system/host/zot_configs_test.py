"""Checks `hansa verify` with the configurations in tests/data/zot-configs, which follow zot's examples.

Together they have every key of the examples of zot 2.1.23. With ZOT_SRC, zot_examples_test.py verifies the originals.
"""

import json
import os
import re
import subprocess

import hansa_testing
import helm_chart

CONFIGS = hansa_testing.ROOT / 'tests/data/zot-configs'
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


class ZotConfigs(hansa_testing.TestCase):
    def hansa(self, command, path):
        return subprocess.run(
            [str(hansa_testing.BINARY), command, str(path)],
            capture_output=True,
            text=True,
            timeout=30,
            cwd=self.directory,
        )

    def test_each_file_is_accepted(self):
        for path in CONFIGS.iterdir():
            with self.subTest(path.name):
                done = self.hansa('verify', path)
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_any_value_of_a_key_without_effect_causes_only_a_warning(self):
        path = self.directory / 'c.json'
        config = {
            'storage': {'rootDirectory': 'data', 'commit': 'always'},
            'http': {'Compat': True, 'auth': {'sessionDriver': 'redis://:canary@host', 'sessionKeysFile': []}},
            'scheduler': {'numWorkers': 'many'},
        }
        path.write_text(json.dumps(config))
        done = self.hansa('verify', path)
        self.assertEqual(done.returncode, 0, done.stderr)
        for key in ('storage.commit', 'http.compat', 'sessionDriver', 'sessionKeysFile', 'scheduler.numWorkers'):
            self.assertRegex(done.stdout + done.stderr, f'{key}: .*no effect')
        self.assertNotIn('canary', done.stdout + done.stderr)
        path.write_text(json.dumps({'storage': {'rootDirectory': 'data', 'dedupe': 'no!'}}))
        self.assertEqual(self.hansa('verify', path).returncode, 1)  # It decides whether cacheDriver is used.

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


class Reference(hansa_testing.TestCase):
    """Compares the reference with the key table, as `hansa schema` prints it."""

    TEXT = (hansa_testing.ROOT / 'docs/reference/configuration.md').read_text()

    def keys(self):
        # A sub-path has the keys of the default store.
        schema = json.loads(hansa_testing.run(hansa_testing.BINARY, 'schema').stdout)
        return {key: value for key, value in keys_of(schema, '') if not key.startswith('storage.subPaths.')}

    def test_every_key_is_documented_with_its_default(self):
        table = [re.split(r'(?<!\\)\|', line) for line in self.TEXT.splitlines() if line.startswith('| `')]
        rows = {key: cells[-3].strip('` ') for cells in table for key in re.findall(r'`(.*?)`', cells[1])}
        defaults = {key: schema.get('default', '') for key, schema in self.keys().items() if not is_section(schema)}
        self.assertEqual(
            {
                key: (rows.get(key), default)
                for key, default in defaults.items()
                if rows.get(key) != (default if isinstance(default, str) else json.dumps(default))
            },
            {},
        )

    def test_the_reloaded_keys_are_listed(self):
        listed = re.search(r'## Reloading\n\n.*?\n\n(.*?)\n\n', self.TEXT, re.S)[1]
        self.assertEqual(
            set(re.findall(r'`(.*?)`', listed)), {key for key, schema in self.keys().items() if '$comment' in schema}
        )


class OwnConfigs(hansa_testing.TestCase):
    def assert_no_warning(self, text):
        """References and missing files concern the machine and not the configuration, so they are left aside."""
        file = self.directory / 'config'
        file.write_text(re.sub(r'\$\{file:.*?\}', 's' * 32, text.replace('${file:/etc/hostname}', 'node1')))
        names = {'NODE_NAME': 'node1', 'POD_NAME': 'hansa-0', 'POD_ZONE': 'a', 'HANSA_CLUSTER_SECRET': 's' * 32}
        done = hansa_testing.run(hansa_testing.BINARY, 'verify', file, env=os.environ | names, check=False)
        self.assertEqual([line for line in done.stderr.splitlines() if 'cannot read /' not in line], [], text)

    def test_the_compose_file_and_the_guides_cause_no_warning(self):
        self.assert_no_warning((hansa_testing.ROOT / 'deploy/compose/config.yaml').read_text())
        for page in [hansa_testing.ROOT / 'README.md', *hansa_testing.ROOT.glob('docs/how-to/*.md')]:
            for block in re.findall(r'^```json\n(\{\n.*?)^```', page.read_text(), re.M | re.S):
                if '"rootDirectory"' in block and '"http"' in block:
                    with self.subTest(page.name):
                        self.assert_no_warning(block)

    def test_the_chart_causes_no_warning(self):
        for values in ({}, helm_chart.guide_values('disk'), helm_chart.guide_values('bucket')):
            files = [
                text
                for (kind, _), item in helm_chart.render(values).items()
                if kind == 'ConfigMap'
                for text in item['data'].values()
                if '"rootDirectory"' in text
            ]
            self.assertTrue(files)
            for text in files:
                self.assert_no_warning(text)


def is_section(schema):
    return 'properties' in schema.get('items', schema) or isinstance(schema.get('additionalProperties'), dict)


def keys_of(schema, path):
    """Yields the path and the schema of each key and each section."""
    for name, child in schema.get('properties', {}).items():
        key = f'{path}.{name}' if path else name
        yield key, child
        if isinstance(child.get('additionalProperties'), dict):
            yield from keys_of(child['additionalProperties'], key + '.*')
        else:
            yield from keys_of(child.get('items', child), key)
