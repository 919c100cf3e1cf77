"""Runs ./dev demo, and then the commands that it suggests."""
import os
import re
import sys

import hansa_testing as ht


class Demo(ht.TestCase):
    def test_each_suggested_command_works(self):
        directory, script = self.directory / 'demo', f'{sys.executable} {ht.ROOT}/tools/cluster.py'
        self.addCleanup(ht.run, *script.split(), 'down', '--dir', directory, check=False)
        text = ht.run(sys.executable, ht.ROOT / 'tools/demo.py', '--dir', directory).stdout
        outputs = [ht.run('bash', '-ec', line.replace('./dev cluster', script)).stdout
                   for line in re.findall(r'^   (.*)', text, re.M)]
        self.assertEqual(len(outputs), 4)
        self.assertGreater(sum(map(os.path.getsize, (directory / 'pulled').iterdir())), 1 << 20)
        self.assertIn('shop/web:prod', outputs[2])
        self.assertIn('yes: ', outputs[3])
        self.assertIn('has a demo', ht.run(sys.executable, ht.ROOT / 'tools/demo.py', '--dir', directory, check=False).stderr)
