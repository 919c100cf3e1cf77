"""Tests the table of background jobs."""

import json
import re
import tempfile

import bucket_testing
import hansa_testing
import push_mirror_testing

PRIMARY = {'primary', 'unconfirmed'}
SERVING = PRIMARY | {'switching', 'standby', 'read-only'}
MODES = {
    'writable': PRIMARY,
    'primary': PRIMARY | {'read-only'},
    'confirmed_primary': {'primary', 'read-only'},
    'serving': SERVING,
    'following': {'standby', 'joining', 'read-only'},
    'all': SERVING | {'joining', 'fenced'},
}


def documented_jobs():
    section = (hansa_testing.ROOT / 'ARCHITECTURE.md').read_text().split('## Background jobs')[1]
    return [
        (name, led == 'Yes', {mode for word in re.findall(r'\w+', modes) for mode in MODES[word]})
        for name, led, modes in re.findall(r'^\| `([\w-]+)` \| (Yes|No) \| (.*?) \|', section, re.MULTILINE)
    ]


class Jobs(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.server = cls.enterClassContext(hansa_testing.Server(directory, config={'storage': {'gcInterval': '1s'}}))

    def status(self, option):
        return hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', option, self.server.config_file).stdout

    def jobs(self):
        return json.loads(self.status('--json'))['jobs']

    def test_the_architecture_lists_the_jobs_of_the_program(self):
        self.assertEqual(documented_jobs(), [(job['name'], job['led'], set(job['modes'])) for job in self.jobs()])

    def test_each_row_has_code_that_runs_it(self):
        sources = (file for file in (hansa_testing.ROOT / 'src').rglob('*.cc') if not file.stem.endswith('_test'))
        used = {name for file in sources for name in re.findall(r'jobs::named\("(.*?)"\)', file.read_text())}
        self.assertEqual(used, {job['name'] for job in self.jobs()})

    def test_the_command_shows_the_last_result(self):
        row = re.compile(r'^gc +1 ?s +one leads +all +\w+ +\d+ ?s ago +succeeded', re.MULTILINE)
        hansa_testing.wait_for(lambda: row.search(self.status('--jobs')), 20, 'a collection')

    def test_a_job_that_is_not_configured_is_off(self):
        self.assertEqual([job['state'] for job in self.jobs() if job['name'] == 'push-mirror'], ['off'])


class LastSuccess(hansa_testing.TestCase):
    def test_it_survives_a_restart_and_a_damaged_file_is_ignored(self):
        server = self.server(config={'storage': {'gcInterval': '1s'}, 'extensions': {'metrics': {'enable': True}}})

        def last_collection():
            return bucket_testing.client(server).metrics().get('hansa_job_last_success_timestamp_seconds{name="gc"}')

        hansa_testing.wait_for(last_collection, 20, 'a collection')
        seen = last_collection()
        server.stop()
        server.config['storage']['gcInterval'] = '24h'
        server.start()
        self.assertGreaterEqual(last_collection(), seen)
        server.stop()
        (server.root / 'jobs.json').write_text('{"gc": "soon"')
        server.start()
        self.assertIsNone(last_collection())


class Failures(hansa_testing.TestCase):
    def test_a_user_who_may_not_read_everything_sees_a_failure_without_its_text(self):
        config = push_mirror_testing.config(push_mirror_testing.rule(f'http://127.0.0.1:{hansa_testing.free_port()}'))
        config['http'] = {'accessControl': {'adminPolicy': {'users': ['root']}, 'metrics': {'users': ['watcher']}}}
        server = self.server('east', users={'root': 'secret', 'watcher': 'secret'}, config=config)

        def error_for(user):
            jobs = json.loads(server.request('GET', '/v2/_hansa/cluster', user=user).body)['jobs']
            return next(job['last_result'] or {} for job in jobs if job['name'] == 'push-mirror').get('error', '')

        hansa_testing.wait_for(lambda: '127.0.0.1' in error_for('root'), 20, 'the error of the push mirror')
        self.assertEqual(error_for('watcher'), 'an administrator can see the reason')
