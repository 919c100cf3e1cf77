#!/usr/bin/env python3
"""Limits per client: one client wants all that there is, and another one, who wants little, gets it."""
import base64
import http.client
import json
import os
import pathlib
import re
import resource
import select
import socket
import sys
import threading
import time
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'lib'))
import hansa_testing as ht  # noqa: E402
import hostile_corpus as hc  # noqa: E402

NAME = 'team/app'
PATIENCE = 30  # seconds for an answer
GREEDY, HONEST = '127.0.0.2', '127.0.0.1'  # two clients
LIMITS = {'connections': 40, 'uploads': 20}
SHARE = 3 / 4  # of one client by default


class Greedy(ht.TestCase):
    """Every attack is tried on a server without a limit per client too, where it must succeed: else the test shows nothing."""

    def served(self, name, users=None, **limits):
        config = {'log': {'level': 'warn'}, 'storage': {'gc': False}, 'http': {'limits': LIMITS | limits},
                  'extensions': {'metrics': {'enable': True}}}
        return self.server(name, users=users, config=config)

    def setUp(self):
        super().setUp()
        self.began = time.monotonic()

    def dial(self, server, source):
        wire = socket.create_connection(('127.0.0.1', server.port), timeout=PATIENCE, source_address=(source, 0))
        self.addCleanup(wire.close)
        return wire

    def ask(self, server, source, method='GET', path='/v2/', headers=None):
        connection = http.client.HTTPConnection('127.0.0.1', server.port, timeout=PATIENCE, source_address=(source, 0))
        try:
            connection.request(method, path, headers=headers or {})
            answer = connection.getresponse()
            answer.body = answer.read()
            return answer
        finally:
            connection.close()

    def begin(self, server, source, user=None, **headers):
        if user:
            headers['Authorization'] = 'Basic ' + base64.b64encode(f'{user}:secret'.encode()).decode()
        return self.ask(server, source, 'POST', f'/v2/{NAME}/blobs/uploads/', headers)

    def metrics(self, server, *names):
        """Of one scrape."""
        text = self.ask(server, HONEST, path='/metrics').body.decode()
        return [int(float(re.search(rf'^{name} (\S+)$', text, re.M)[1])) for name in names]

    def logged_now_and_then(self, server, text):
        lines = server.log().count(text)
        self.assertTrue(1 <= lines <= 1 + (time.monotonic() - self.began) / 60, f'{lines} lines')

    def take_connections(self, server, count):
        """The wires that are held now, and what the others were told."""
        wires, refusals = [self.dial(server, GREEDY) for _ in range(count)], []
        for wire in wires[:]:
            try:
                wire.sendall(hc.request('GET /v2/ HTTP/1.1'))
                got = wire.recv(4096)
            except ConnectionError:
                got = b''
            if not got.startswith(b'HTTP/1.1 200'):
                refusals.append(got)
                wires.remove(wire)
        return wires, refusals

    def test_connections(self):
        unlimited = self.served('unlimited', connectionsPerClient=0)
        held, end = 0, time.monotonic() + PATIENCE
        while held < LIMITS['connections'] and time.monotonic() < end:  # the one that asked whether it is ready may end late
            held += len(self.take_connections(unlimited, LIMITS['connections'] - held)[0])
        self.assertEqual(self.ask(unlimited, HONEST).status, 503)

        server, share = self.served('limited'), int(SHARE * LIMITS['connections'])
        held, refusals = self.take_connections(server, 2 * LIMITS['connections'])
        self.assertEqual(len(held), share)
        for got in refusals:
            self.assertRegex(got, rb'^HTTP/1\.1 429 (?s:.*)\r\nRetry-After: \d+\r\n')
        stopping = threading.Event()

        def hammer():
            while not stopping.is_set():
                try:
                    socket.create_connection(('127.0.0.1', server.port), source_address=(GREEDY, 0)).close()
                except OSError:
                    pass  # out of ports for a moment
        hammering = threading.Thread(target=hammer)
        hammering.start()
        self.addCleanup(stopping.set)
        for _ in range(100):
            self.assertEqual(self.ask(server, HONEST).status, 200)
        stopping.set()
        hammering.join()

        def counted():  # the counts still move while the server works off what the hammer left in its backlog
            refused, by_share = self.metrics(server, 'hansa_connections_refused', 'hansa_connections_refused_per_client')
            return refused == by_share >= len(refusals)
        ht.wait_for(counted, PATIENCE, "every refusal is counted, as one for a client's share")
        self.logged_now_and_then(server, 'as many as one may have')

    def test_with_few_open_files_more_connections_may_wait_than_work(self):
        few = {'preexec_fn': lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (512, 512))}
        server = self.server('few', config={'http': {'limits': {'connectionsPerClient': 0}}}, run_as=few)
        said = next(json.loads(line) for line in server.log().splitlines() if 'LimitNOFILE' in line)
        held, _ = self.take_connections(server, said['connections'] - 1)  # the one that asked whether it is ready
        self.assertGreater(len(held), said['at_work'])
        answers = []
        for wire in held:
            wire.sendall(hc.request(f'PUT /v2/{NAME}/manifests/v1 HTTP/1.1', f'Content-Type: {ht.OCI_MANIFEST}',
                                    'Content-Length: 100', 'Expect: 100-continue'))
            answers.append(int(wire.recv(4096).split()[1]))
        self.assertEqual(set(answers), {100, 503})
        self.assertTrue(len(held) // 3 <= answers.count(100) <= said['at_work'], answers)
        for wire in held:
            wire.close()
        ht.wait_for(lambda: self.ask(server, GREEDY).status == 200, PATIENCE, 'the client that closed its connections is served')

    def test_upload_sessions(self):
        unlimited = self.served('unlimited', uploadsPerClient=0)
        for _ in range(LIMITS['uploads']):
            self.assertEqual(self.begin(unlimited, GREEDY).status, 202)
        self.assertEqual(self.begin(unlimited, HONEST).status, 429)

        server, share = self.served('limited'), int(SHARE * LIMITS['uploads'])
        opened = [self.begin(server, GREEDY) for _ in range(share)]
        self.assertEqual({answer.status for answer in opened}, {202})
        for _ in range(LIMITS['uploads']):
            forged = {'X-Forwarded-For': '192.0.2.1', 'Forwarded': 'for=192.0.2.1', 'X-Real-IP': '192.0.2.1'}
            answer = self.begin(server, GREEDY, **forged)
            self.assertEqual((answer.status, json.loads(answer.body)['errors'][0]['code']), (429, 'TOOMANYREQUESTS'))
            self.assertGreater(int(answer.headers['Retry-After']), 0)
        self.assertEqual(self.ask(server, GREEDY, 'POST', f'/v2/{NAME}/blobs/uploads/?digest={ht.sha256(b"")}').status, 429)
        server.push_image(NAME, 'v1')  # from the honest client's address
        self.assertEqual(self.metrics(server, 'hansa_uploads_refused_per_client'), [LIMITS['uploads'] + 1])
        self.logged_now_and_then(server, 'uploads are refused')
        self.assertEqual(self.ask(server, GREEDY, 'DELETE', opened[0].headers['Location']).status, 204)
        self.assertEqual(self.begin(server, GREEDY).status, 202)

    def test_bytes_of_uploads(self):
        server = self.served('server', users={'alice': 'secret', 'bob': 'secret'}, uploadBytes=1000)
        place = {session: self.begin(server, GREEDY, session.split()[0]).headers['Location']
                 for session in ('alice 1', 'alice 2', 'bob')}
        # More than one client may have: too large, now and later. More than what others leave: later.
        for session, size, status in (('alice 1', 700, 202), ('alice 1', 100, 413), ('alice 2', 100, 429),
                                      ('bob', 250, 202), ('bob', 100, 429)):
            user = session.split()[0]
            credentials = base64.b64encode(f'{user}:secret'.encode()).decode()
            connection = http.client.HTTPConnection('127.0.0.1', server.port, timeout=PATIENCE)
            connection.request('PATCH', place[session], b'x' * size, {**ht.OCTETS, 'Authorization': f'Basic {credentials}'})
            answer = connection.getresponse()
            self.assertEqual((answer.status, session), (status, session), answer.read())
            if status == 429:
                self.assertGreater(int(answer.headers['Retry-After']), 0)
            connection.close()

    def test_upload_sessions_of_users(self):
        server, share = self.served('server', users={'alice': 'secret', 'bob': 'secret'}), int(SHARE * LIMITS['uploads'])
        for number in range(share):
            self.assertEqual(self.begin(server, (GREEDY, HONEST)[number % 2], 'alice').status, 202)
        for source in (GREEDY, HONEST, '127.0.0.3'):
            self.assertEqual(self.begin(server, source, 'alice').status, 429)
        self.assertEqual(self.begin(server, GREEDY, 'bob').status, 202)

    def test_a_reader_that_is_slow_but_steady_gets_all(self):
        server = self.server('slow', config={'http': {'readTimeout': '2s', 'writeTimeout': '2s'}})
        layer = bytes(16 * 1024 * 1024)
        server.push_blob(NAME, layer)
        wire = self.dial(server, HONEST)
        wire.sendall(hc.request(f'GET /v2/{NAME}/blobs/{ht.sha256(layer)} HTTP/1.1'))
        got, end = 0, time.monotonic() + 6  # three times the time in which a byte must move
        while time.monotonic() < end:  # the kernel asks the server for more only every 512 KiB
            got += len(wire.recv(8_000))
            time.sleep(0.05)  # the pace of the line
        while got < len(layer):
            piece = wire.recv(1 << 20)
            self.assertTrue(piece, f'cut after {got} bytes: {server.log()[-500:]}')
            got += len(piece)

    def test_long_lists_that_nobody_reads_are_bounded(self):
        # What sanitizers keep of the past would count as the server's memory.
        little = {'ASAN_OPTIONS': 'quarantine_size_mb=8', 'TSAN_OPTIONS': 'memory_limit_mb=200'}
        with unittest.mock.patch.dict(os.environ, {name: f'{os.environ[name]} {more}' for name, more in little.items()}):
            server = self.server('lists')
        self.leave_lists_unread(server)
        self.assertLess(ht.resident(server.process.pid, 'VmHWM'), 256 * 1024 * 1024)
        if ht.is_sanitized():  # once more, with all that they need to find something
            server.stop()
            self.leave_lists_unread(self.server('watched'))

    def leave_lists_unread(self, server):
        body = json.dumps({'schemaVersion': 2, 'manifests': []}).encode()
        for start in range(0, 30_000, 80):
            tags = '&'.join(f'tag={number:0128d}' for number in range(start, start + 80))
            answer = server.request('PUT', f'/v2/{NAME}/manifests/{ht.sha256(body)}?{tags}', body, {'Content-Type': ht.OCI_INDEX})
            self.assertEqual(answer.status, 201, answer.body)

        def unread():  # 5 MB
            wire = self.dial(server, GREEDY)
            wire.sendall(hc.request(f'GET /v2/{NAME}/tags/list HTTP/1.1'))
            return wire

        for _ in range(200):
            unread()
        # Those that were refused half-way may have left room for one more, again and again if it were read.
        ht.wait_for(lambda: unread().recv(12) == b'HTTP/1.1 429', PATIENCE, 'no more are made')
        self.assertEqual(self.ask(server, HONEST, path=f'/v2/{NAME}/tags/list').status, 200)


class Trickle(ht.TestCase):
    def test_a_body_that_trickles_is_cut_and_told_why(self):
        server = self.server(config={'http': {'readTimeout': '2s', 'writeTimeout': '2s'}})
        location = server.request('POST', f'/v2/{NAME}/blobs/uploads/').headers['Location']
        with socket.create_connection(('127.0.0.1', server.port), timeout=PATIENCE) as wire:
            wire.sendall(f'PATCH {location} HTTP/1.1\r\nHost: x\r\nContent-Length: 9999\r\n\r\nx'.encode())
            end = time.monotonic() + PATIENCE
            while not select.select([wire], [], [], 0.2)[0]:
                self.assertLess(time.monotonic(), end, 'it holds its connection')
                wire.sendall(b'x')
            self.assertIn(b'comes too slowly', wire.recv(4096))


if __name__ == '__main__':
    ht.main()
