"""Checks that `hansa verify` accepts every configuration in the directory examples/ of zot's own source, unchanged."""
import re
import zipfile

import hansa_testing as ht

ARCHIVE = ht.CLIENTS / 'zot-source.zip'
ROOT = 'zotregistry.dev/zot/v2@v2.1.23'


class ZotExamples(ht.TestCase):
    def test_every_example_is_valid(self):
        if not ARCHIVE.exists():
            ht.missing_tool("zot's source is not installed; run ./dev test")
        with zipfile.ZipFile(ARCHIVE) as archive:
            archive.extractall(self.directory, [name for name in archive.namelist() if name.startswith(f'{ROOT}/examples/')])
        root = self.directory / ROOT
        # The other files are credentials, Kubernetes resources and the settings of zot's exporter.
        examples = [path for path in root.rglob('config-*') if re.search(r'^\s*"?storage"?\s*:', path.read_text(), re.M)]
        self.assertEqual(len(examples), 66)
        for path in examples:
            with self.subTest(str(path.relative_to(root))):
                done = ht.run(ht.BINARY, 'verify', path, cwd=root, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)
