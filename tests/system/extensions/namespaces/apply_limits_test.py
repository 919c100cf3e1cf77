"""Tests what `hansa apply` must not do, its standard input, and that values stay on their line in any output."""

import json
import os
import socket
import subprocess

import hansa_testing

FORGED = 'git\nquota: none'


class Commands(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.node = self.server(users={'ann': 'word', 'bob': 'word'}, config={'extensions': {'search': {}}})

    def hansa(self, *words, code=0, config=None):
        done = hansa_testing.run(hansa_testing.BINARY, *words, config or self.node.config_file, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def apply(self, name, teams, *words, code=0):
        (self.directory / name).write_text(json.dumps({'namespaces': teams}))
        return self.hansa('apply', '-f', self.directory / name, *words, code=code)

    def teams(self):
        listed = json.loads(self.hansa('namespaces', 'list', '--json'))['namespaces']
        return [team['name'] for team in listed if 'deletedAt' not in team]

    def through_socket(self, text, *words):
        """Runs a command whose standard input is a socket that does not block, as some parents provide it."""
        ours, theirs = socket.socketpair()
        with ours, theirs:
            os.set_blocking(theirs.fileno(), False)
            command = [hansa_testing.BINARY, *words, self.node.config_file]
            process = subprocess.Popen(command, stdin=theirs, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            ours.sendall(text.encode())
            ours.shutdown(socket.SHUT_WR)
            return process.communicate(timeout=60)[0].decode()

    def test_apply_reads_standard_input_from_a_socket(self):
        for team, path in (('one', '-'), ('two', '/dev/stdin')):
            self.assertIn(f'{team}: created', self.through_socket(f'name: {team}', 'apply', '-f', path))

    def test_import_reads_its_list_from_a_socket(self):
        source = self.server('source')
        for repository in ('listed', 'other'):
            source.push_image(repository, 'v1')
        self.node.stop()
        output = self.through_socket('listed\n', 'import', f'http://127.0.0.1:{source.port}', '--names', '-')
        self.node.start()
        catalog = json.loads(self.node.request('GET', '/v2/_catalog', user='ann').body)
        self.assertEqual(catalog['repositories'], ['listed'], output)

    def test_prune_needs_a_confirmation_whatever_the_other_file_is_called(self):
        theirs = [{'name': 'a', 'robots': [{'name': 'ci', 'role': 'reader'}]}]
        for checkout in ('a', 'b'):
            (self.directory / checkout).mkdir()
        self.apply('a/team.yaml', theirs)
        # Another name, another directory, and the same path, as in two jobs that check out different repositories.
        for file in ('b/other.yaml', 'b/team.yaml', 'a/team.yaml'):
            output = self.apply(file, [{'name': 'b'}], '--prune', '--delete-robots')
            self.assertEqual(self.teams(), ['a', 'b'], file)
        self.assertIn('it is managed by "team.yaml"', output)
        self.assertIn('a: unchanged', self.apply('a/team.yaml', theirs))
        self.apply('b/team.yaml', [{'name': 'b'}], '--prune', '--confirm')
        self.assertEqual(self.teams(), ['b'])

    def test_prune_keeps_the_namespace_of_another_standard_input(self):
        self.through_socket('name: a', 'apply', '-f', '-')
        output = self.through_socket('name: b', 'apply', '-f', '-', '--prune')
        self.assertEqual(self.teams(), ['a', 'b'], output)

    def test_apply_revokes_but_creates_nothing_while_the_registry_is_read_only(self):
        ann, bob = {'user': 'ann', 'role': 'owner'}, {'user': 'bob', 'role': 'writer'}
        self.apply('a.yaml', [{'name': 'a', 'members': [ann, bob]}])
        self.hansa('read-only', 'on', '--reason', 'moving')
        smaller = {'name': 'a', 'members': [ann]}
        with_robot = smaller | {'robots': [{'name': 'ci', 'role': 'reader'}]}
        for teams in ([smaller, {'name': 'new'}], [with_robot]):
            self.assertIn('this registry is read-only: moving', self.apply('a.yaml', teams, code=1))
        self.assertEqual(self.teams(), ['a'])
        self.assertIn('- user bob', self.apply('a.yaml', [smaller]))
        self.hansa('read-only', 'off')
        self.assertIn('+ robot ci', self.apply('a.yaml', [with_robot, {'name': 'new'}]))

    def test_a_value_adds_no_line_to_the_output(self):
        robots = [{'name': 'ci', 'role': 'reader', 'description': FORGED}]
        outputs = [
            self.apply('a.yaml', [{'name': 'a', 'managedBy': FORGED, 'description': FORGED, 'robots': robots}]),
            self.hansa('namespaces', 'show', 'a'),
            self.hansa('namespaces', 'list'),
            self.hansa('namespaces', 'export'),
            self.hansa('robots', 'list', 'a'),
            self.apply('b.yaml', [{'name': 'b'}], '--prune'),
        ]
        self.assertIn('managed by: git\\nquota: none\n', outputs[1])
        outputs[1] = outputs[1].replace('\nquota: none\n', '\n', 1)  # The namespace's own line.
        for output in outputs:
            self.assertNotRegex(output, '(?m)^quota: none')

    def test_findings_blame_the_scanner_only_if_the_server_lacks_it(self):
        self.assertIn('does not scan', self.hansa('scan', 'findings', code=1))
        missing = self.hansa('scan', 'findings', code=1, config=self.directory / 'mistyped.json')
        self.assertIn('mistyped.json', missing)
        self.node.stop()
        self.assertIn('no server is running', self.hansa('scan', 'findings', code=1))
