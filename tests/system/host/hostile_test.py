"""Sends hostile input to a real server.

The server must not trust, store or execute the input, and must not crash. Its memory must stay bounded, and a
well-behaved client must keep getting correct responses.
"""

import json
import random
import re
import socket
import ssl
import sys
import threading
import time
import warnings

import hansa_testing
import hostile_corpus

MEMORY_LIMIT = 256 * 1024  # KiB, for a release build
NAME = 'team/app'
MANIFESTS = f'/v2/{NAME}/manifests'
CONFIG = {'log': {'level': 'warn'}, 'storage': {'gc': False}}
TIMEOUT = 30  # seconds to wait for any response; longer counts as a hang
HEADER_TIMEOUT = 10  # seconds; must match the server's header timeout
MIB = 1024 * 1024


def statuses_in(got):
    return [int(status) for status in re.findall(rb'HTTP/1\.1 (\d{3}) ', got)]


def exchange(server, data, timeout=TIMEOUT, half_close=True):
    """Sends `data` and reads to the end. Returns (statuses, received bytes, whether the server closed the
    connection)."""
    with socket.create_connection(('127.0.0.1', server.port), timeout=timeout) as sock:
        try:
            sock.sendall(data)
            if half_close:
                sock.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # the server closed the connection early, possibly after responding
        got = b''
        try:
            while piece := sock.recv(65536):
                got += piece
            closed = True
        except (TimeoutError, ConnectionError) as error:
            closed = isinstance(error, ConnectionError)
    return statuses_in(got), got, closed


class ValidClient(threading.Thread):
    """Pulls a manifest repeatedly over one connection and records any incorrect response."""

    def __init__(self, server, body):
        super().__init__(daemon=True)
        self.server, self.body, self.stopping, self.problem, self.count = server, body, threading.Event(), None, 0

    def run(self):
        connection = self.server.connect(timeout=TIMEOUT)
        try:
            while not self.stopping.is_set():
                connection.request('GET', f'{MANIFESTS}/v1')
                answer = connection.getresponse()
                if (answer.status, answer.read()) != (200, self.body):
                    raise AssertionError(f'the well-behaved client got {answer.status}')
                self.count += 1
                self.stopping.wait(0.002)
        except Exception as error:  # reported at the end
            self.problem = error
        finally:
            connection.close()


class Hostile(hansa_testing.TestCase):
    """Runs each test against a server with one image, while a well-behaved client pulls it."""

    def setUp(self):
        super().setUp()
        self.target = self.server(config=CONFIG)
        self.digest = self.target.push_image(NAME, 'v1')
        self.image = self.target.request('GET', f'{MANIFESTS}/v1').body
        self.layer = json.loads(self.image)['layers'][0]['digest']
        self.valid_client = ValidClient(self.target, self.image)
        self.valid_client.start()

    def tearDown(self):
        self.valid_client.stopping.set()
        self.valid_client.join(TIMEOUT)
        self.assertIsNone(self.valid_client.problem)
        self.assertIsNone(self.target.process.poll(), 'the server exited')
        peak = hansa_testing.resident(self.target.process.pid, 'VmHWM') // 1024
        print(f'peak {peak // 1024} MiB, {self.valid_client.count} concurrent valid requests', file=sys.stderr)
        if not hansa_testing.is_sanitized():
            self.assertLess(peak, MEMORY_LIMIT)
        self.assertEqual(self.target.request('GET', f'{MANIFESTS}/v1').body, self.image, 'the image has changed')
        super().tearDown()

    def test_no_request_is_smuggled_behind_another(self):
        corpus = hostile_corpus.smuggling(MANIFESTS, self.digest)
        for name, data in corpus.items():
            with self.subTest(name):
                statuses, got, closed = exchange(self.target, data)
                self.assertTrue(closed, 'the connection is still open')
                self.assertLessEqual(len(statuses), 1, f'two responses: {got[:600]!r}')
                self.assertTrue(all(400 <= status < 500 or status in (501, 505) for status in statuses), got[:600])
                self.assertEqual(
                    self.target.request('HEAD', f'{MANIFESTS}/v1').status, 200, 'the smuggled request was executed'
                )

    def test_oversized_request_headers_are_cut_off(self):
        corpus = hostile_corpus.floods(MANIFESTS)
        for name, (data, allowed) in corpus.items():
            with self.subTest(name):
                statuses, got, closed = exchange(self.target, data)
                self.assertTrue(closed)
                self.assertTrue(set(statuses) <= allowed, (statuses, got[:200]))

    def test_non_http_bytes_close_the_connection(self):
        rng = random.Random(7)
        corpus = [rng.randbytes(size) for size in (1, 10, 1000, 100_000) for _ in range(5)]
        context = ssl.create_default_context()
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        hello = context.wrap_bio(incoming, outgoing, server_hostname='localhost')
        try:
            hello.do_handshake()
        except ssl.SSLWantReadError:
            corpus.append(outgoing.read())
        for data in corpus:
            statuses, got, closed = exchange(self.target, data)
            self.assertTrue(closed)
            self.assertTrue(set(statuses) <= {400, 408, 414, 431, 501, 505}, got[:200])

    def test_slow_headers_get_408_and_slow_readers_block_nothing(self):
        slow = [socket.create_connection(('127.0.0.1', self.target.port)) for _ in range(300)]
        for number, sock in enumerate(slow[:200]):
            sock.sendall(f'GET {MANIFESTS}/v1 HTTP/1.1\r\nHost: loc'.encode()[: number % 60 + 1])
        big = self.target.push_blob(NAME, random.Random(3).randbytes(8 * MIB))
        for sock in slow[200:]:  # request a lot of data and read none of it
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            for _ in range(10):
                sock.sendall(hostile_corpus.request(f'GET /v2/{NAME}/blobs/{big} HTTP/1.1'))
        end = time.monotonic() + HEADER_TIMEOUT + TIMEOUT
        for sock in slow[:200]:
            sock.settimeout(max(0.1, end - time.monotonic()))
            got = b''
            while piece := sock.recv(4096):
                got += piece
            self.assertTrue(got.startswith(b'HTTP/1.1 408'), got[:100])
        for sock in slow:
            sock.close()

    def test_endless_bodies_are_rejected_at_the_size_limit(self):
        def endless(head, max_bytes, piece=b'10000\r\n' + b' ' * 65536 + b'\r\n'):
            """Sends an endless chunked body. Returns the statuses and the number of bytes that were accepted."""
            sent = 0
            with socket.create_connection(('127.0.0.1', self.target.port), timeout=TIMEOUT) as sock:
                sock.sendall(hostile_corpus.request(*head, 'Transfer-Encoding: chunked'))
                got = b''
                try:
                    while sent < max_bytes:
                        sock.sendall(piece)
                        sent += len(piece)
                except OSError:
                    pass
                try:
                    while more := sock.recv(65536):
                        got += more
                except OSError:
                    pass
            return statuses_in(got), sent

        manifest = [f'PUT {MANIFESTS}/v2 HTTP/1.1', f'Content-Type: {hansa_testing.OCI_MANIFEST}']
        statuses, sent = endless(manifest, 256 * MIB)
        self.assertTrue(set(statuses) <= {413}, statuses)
        self.assertLess(sent, 256 * MIB)
        for line in (f'DELETE {MANIFESTS}/nothing HTTP/1.1', 'GET /v2/ HTTP/1.1', f'GET {MANIFESTS}/v1 HTTP/1.1'):
            statuses, sent = endless([line], 256 * MIB)
            self.assertLess(sent, 256 * MIB, line)
        # Each chunk has one byte of data and a 1 KB extension, which the body size limit does not count.
        for line in (f'GET {MANIFESTS}/nothing HTTP/1.1', f'POST /v2/{NAME}/blobs/uploads/ HTTP/1.1'):
            statuses, sent = endless([line], 256 * MIB, (b'1;' + b'x' * 1000 + b'\r\n \r\n') * 64)
            self.assertLess(sent, 128 * MIB, line)
        # The body is shorter than its Content-Length.
        statuses, _, _ = exchange(
            self.target, hostile_corpus.request(*manifest, f'Content-Length: {4 * MIB + 1}', body=b'{}')
        )
        self.assertEqual(statuses, [413])
        statuses, _, closed = exchange(
            self.target, hostile_corpus.request(*manifest, 'Content-Length: 100', body=b'{}')
        )
        self.assertTrue(closed and set(statuses) <= {400, 408}, statuses)

    def test_announced_but_unsent_bodies_use_no_memory(self):
        for _ in range(200):  # tearDown checks the peak memory
            sock = socket.create_connection(('127.0.0.1', self.target.port))
            self.addCleanup(sock.close)
            sock.sendall(
                hostile_corpus.request(
                    f'PUT {MANIFESTS}/v2 HTTP/1.1',
                    f'Content-Type: {hansa_testing.OCI_MANIFEST}',
                    f'Content-Length: {4 * MIB}',
                )
            )
        # Once later connections get responses, the server has read the headers above.
        for _ in range(50):
            self.assertEqual(self.target.request('GET', f'{MANIFESTS}/v1').status, 200)

    def test_path_traversal_is_rejected(self):
        canary = b'a file beside the root'
        (self.target.root.parent / 'canary').write_bytes(canary)
        up = [
            '..',
            '%2e%2e',
            '%2E.',
            '.%2e',
            '%252e%252e',
            '..%00',
            '%c0%ae%c0%ae',
            '..;',
            '..%5c',
            '\\..',
            '%u002e%u002e',
        ]
        slash = ['/', '%2f', '//', '%5c', '%252f', '/./', '%c0%af']
        paths = [f'/v2/{s.join([u, u, "canary"])}' for u in up for s in slash]
        paths += [
            f'/v2/{NAME}/{kind}/{u}{s}{u}{s}canary'
            for kind in ('manifests', 'blobs', 'blobs/uploads', 'referrers')
            for u in up
            for s in slash
        ]
        paths += [f'/v2/{u}{s}{u}{s}canary/manifests/v1' for u in up for s in slash]
        paths += [
            f'/v2//{NAME}/manifests/v1',
            f'/v2/{NAME}//manifests/v1',
            f'//v2/{NAME}/manifests/v1',
            f'/V2/{NAME}/manifests/v1',
            f'/v2/{NAME.upper()}/manifests/v1',
            f'/v2/{NAME}/manifests/v1/',
            f'/v2/{NAME}%2fmanifests%2fv1',
            f'/v2/{NAME}/manifests/v1%00',
            f'/v2/{NAME}/manifests/v1%0d%0aX:%20y',
            f'/v2/{NAME}/manifests/v1#x',
            '/v2/_uploads/manifests/v1',
            '/v2/_catalog/manifests/v1',
            '/v2/a/_uploads/b',
            '/v2/%ff%fe/manifests/v1',
            '/v2/\u0430pp/manifests/v1',
            f'/v2/{"a/" * 200}manifests/v1',
            '/v2/' + 'a' * 256 + '/manifests/v1',
            '/metrics/../v2/_catalog/..',
            '/%2e%2e/canary',
            '/static/../../canary',
            '/cluster/../canary',
        ]
        for path in paths:
            raw = path.encode('utf-8').decode('latin-1')
            statuses, got, _ = exchange(self.target, hostile_corpus.request(f'GET {raw} HTTP/1.1', 'Connection: close'))
            self.assertTrue(all(300 <= status < 500 for status in statuses), (path, got[:300]))
            self.assertNotIn(canary, got, path)
            self.assertNotIn(b'\nX:', got, path)
        self.assertEqual(
            sorted(path.name for path in self.target.root.parent.iterdir()),
            ['canary', 'config.json', 'hansa.log', 'root'],
        )

    def test_manifest_bombs_are_rejected_in_bounded_time(self):
        corpus = hostile_corpus.bombs(self.digest, self.image)
        self.target.push_blob(NAME, b'{}')
        for name, body in corpus.items():
            kind = hansa_testing.OCI_INDEX if '"manifests"' in body[:200] else hansa_testing.OCI_MANIFEST
            with self.subTest(name):
                answer = self.target.request('PUT', f'{MANIFESTS}/bomb', body.encode(), {'Content-Type': kind})
                self.assertIn(answer.status, (400, 404, 413), answer.body[:300])
                self.assertEqual(self.target.request('GET', f'{MANIFESTS}/bomb').status, 404)
        for kind in ('text/html', 'a/b\tc', 'application/octet-stream', hansa_testing.OCI_INDEX, '', 'x' * 5000):
            answer = self.target.request('PUT', f'{MANIFESTS}/bomb', self.image, {'Content-Type': kind})
            self.assertIn(answer.status, (400, 415), kind)
        # The server never decompresses a request body.
        answer = self.target.request(
            'PUT',
            f'{MANIFESTS}/bomb',
            b'\x1f\x8b\x08' + b'\0' * 1000,
            {'Content-Type': hansa_testing.OCI_MANIFEST, 'Content-Encoding': 'gzip'},
        )
        self.assertIn(answer.status, (400, 415), answer.body)

    def test_malformed_ranges_return_bounded_and_correct_data(self):
        whole = self.target.request('GET', f'/v2/{NAME}/blobs/{self.layer}').body
        size = len(whole)
        tricks = [
            'bytes=0-18446744073709551615',
            'bytes=18446744073709551615-18446744073709551616',
            'bytes=-0',
            'bytes=-18446744073709551616',
            f'bytes={size}-',
            'bytes=5-4',
            'bytes=--5',
            'bytes=a-b',
            'bytes=',
            'bytes',
            'bytes=0-0,' * 2000,
            'bytes=' + ','.join(f'{n}-{n}' for n in range(900)),
            'bytes=0-,0-,0-,0-,0-,0-,0-',
            'bytes=0-9223372036854775807,1-9223372036854775807',
            'lines=0-1',
            'bytes=\t0-1',
            'bytes=0x0-0x5',
            'bytes=0-1;2-3',
        ]
        for trick in tricks:
            answer = self.target.request('GET', f'/v2/{NAME}/blobs/{self.layer}', None, {'Range': trick})
            self.assertIn(answer.status, (200, 206, 400, 416), trick[:100])
            parts = answer.body.count(b'Content-Range: ')  # No byte is sent twice, and each part has a short header.
            self.assertLessEqual(parts, 1024, trick[:100])
            self.assertLessEqual(len(answer.body), size + 200 * parts + 1024, trick[:100])
            if answer.status == 200:
                self.assertEqual(answer.body, whole)
            if answer.status == 206 and 'multipart' not in answer.headers['Content-Type']:
                first, last = answer.headers['Content-Range'].split()[1].split('/')[0].split('-')
                self.assertEqual(answer.body, whole[int(first) : int(last) + 1])

    def test_malformed_digests_tags_and_names_are_rejected(self):
        good = hansa_testing.sha256(b'x')
        digests = [
            'sha256:' + 'A' * 64,
            'sha256:' + 'a' * 63,
            'sha256:' + 'a' * 65,
            'sha256:' + 'g' * 64,
            'sha512:' + 'a' * 64,
            'md5:' + 'a' * 32,
            'sha1:' + 'a' * 40,
            'SHA256:' + 'a' * 64,
            'sha256',
            'sha256:',
            ':' + 'a' * 64,
            good + ':' + good,
            'sha256+b64u:' + 'a' * 43,
            'sha256:' + '0' * 62 + '%0a',
            'sha256:../' + 'a' * 61,
        ]
        for digest in digests:
            for method, path in (
                ('GET', f'/v2/{NAME}/blobs/{digest}'),
                ('HEAD', f'/v2/{NAME}/blobs/{digest}'),
                ('DELETE', f'/v2/{NAME}/blobs/{digest}'),
                ('GET', f'/v2/{NAME}/referrers/{digest}'),
                ('POST', f'/v2/{NAME}/blobs/uploads/?digest={digest}'),
                ('PUT', f'{MANIFESTS}/{digest}'),
            ):
                kind = hansa_testing.OCI_MANIFEST if method == 'PUT' else 'application/octet-stream'
                answer = self.target.request(
                    method, path, b'x' if method in ('POST', 'PUT') else None, {'Content-Type': kind}
                )
                self.assertIn(answer.status, (400, 404), f'{method} {path}')
        for tag in (
            '.dot',
            '-dash',
            'a' * 129,
            'a b',
            'a%2fb',
            'a%00',
            'a:b',
            '%20',
            'a\u00e9'.encode().decode('latin-1'),
            '@',
        ):
            path = f'{MANIFESTS}/{tag}'
            statuses, got, _ = exchange(
                self.target,
                hostile_corpus.request(
                    f'PUT {path} HTTP/1.1',
                    f'Content-Type: {hansa_testing.OCI_MANIFEST}',
                    f'Content-Length: {len(self.image)}',
                    'Connection: close',
                    body=self.image,
                ),
            )
            self.assertTrue(statuses and statuses[0] in (400, 404), (tag, got[:200]))
        for name in ('UPPER/app', '-a', 'a..b', 'a/-b', '.', 'a_' * 200, 'a' * 256, 'a/' + 'b/' * 130 + 'c', 'a%2f..'):
            statuses, got, _ = exchange(
                self.target,
                hostile_corpus.request(
                    f'POST /v2/{name}/blobs/uploads/ HTTP/1.1', 'Connection: close', 'Content-Length: 0'
                ),
            )
            self.assertTrue(statuses and statuses[0] in (400, 404), (name, got[:200]))
        # The server uses the algorithm that the digest names and never guesses another.
        answer = self.target.request('POST', f'/v2/{NAME}/blobs/uploads/?digest=sha512:{"0" * 128}', b'x')
        self.assertEqual(answer.status, 400)

    def test_listings_handle_any_pagination_parameter(self):
        for number in (
            '0',
            '1',
            '10000',
            '2147483648',
            '9223372036854775807',
            '9223372036854775808',
            '18446744073709551616',
            '-1',
            '1e3',
            '0x10',
            ' 1',
            '1.5',
            'all',
            '',
            '1&n=2',
            '%31',
            '\uff11'.encode().decode('latin-1'),
        ):
            for path in ('/v2/_catalog', f'/v2/{NAME}/tags/list'):
                statuses, got, _ = exchange(
                    self.target, hostile_corpus.request(f'GET {path}?n={number} HTTP/1.1', 'Connection: close')
                )
                self.assertTrue(statuses and statuses[0] in (200, 400), (path, number, got[:200]))
        for last in ('\x7f', '%00', '../..', 'a' * 5000, "' OR 1=1 --", '%', '*'):
            path = f'/v2/_catalog?last={last}'.replace(' ', '+')
            statuses, got, _ = exchange(
                self.target, hostile_corpus.request(f'GET {path} HTTP/1.1', 'Connection: close')
            )
            self.assertTrue(statuses and statuses[0] in (200, 400), (last, got[:200]))

    def test_uploads_reject_out_of_order_chunks(self):
        begun = self.target.request('POST', f'/v2/{NAME}/blobs/uploads/')
        location = begun.headers['Location']
        path = location if location.startswith('/') else '/' + location.split('/', 3)[3]
        sent = self.target.request(
            'PATCH', path, b'abc', {'Content-Range': '0-2', 'Content-Type': 'application/octet-stream'}
        )
        self.assertEqual(sent.status, 202)
        for field in ('0-2', '1-3', '4-6', '3-4', '4-', '-3', '18446744073709551615-18446744073709551617', '5-3', 'x'):
            answer = self.target.request('PATCH', path, b'def', {'Content-Range': field})
            self.assertIn(answer.status, (400, 416), field)
        for wrong in (
            path.replace(NAME, 'team/other'),
            path[:-1] + ('0' if path[-1] != '0' else '1'),
            path + 'x',
            f'/v2/{NAME}/blobs/uploads/../../../x',
            f'/v2/{NAME}/blobs/uploads/' + 'a' * 3000,
        ):
            self.assertIn(self.target.request('PATCH', wrong, b'def').status, (400, 404), wrong[:100])
        self.assertEqual(self.target.request('PUT', f'{path}?digest={hansa_testing.sha256(b"other")}', b'').status, 400)
        # Open many uploads and abandon them.
        opened = [self.target.request('POST', f'/v2/{NAME}/blobs/uploads/').status for _ in range(2000)]
        self.assertTrue(set(opened) <= {202, 429, 503}, set(opened))


class HostileWithPasswords(hansa_testing.TestCase):
    def test_flood_of_wrong_passwords_does_not_block_a_logged_in_user(self):
        server = self.server(users={'alice': 'secret'}, config=CONFIG)
        self.assertEqual(server.request('GET', '/v2/', user='alice').status, 200)  # the password is now cached
        statuses, mutex = {}, threading.Lock()

        def guess(number):
            for turn in range(20):
                answer = server.request('GET', '/v2/', user=f'alice:wrong{number}.{turn}')
                with mutex:
                    statuses[answer.status] = statuses.get(answer.status, 0) + 1

        guessers = [threading.Thread(target=guess, args=(number,)) for number in range(40)]
        for guesser in guessers:
            guesser.start()
        while any(guesser.is_alive() for guesser in guessers):
            self.assertEqual(server.request('GET', '/v2/', user='alice').status, 200)
        self.assertTrue(set(statuses) <= {401, 429, 503}, statuses)
        self.assertGreater(statuses[401], 0)

    def test_malformed_credentials_are_rejected(self):
        server = self.server(users={'alice': 'secret'}, config=CONFIG)
        for field in (
            'Basic',
            'Basic ',
            'Basic !!!',
            'Basic YWxpY2U=',
            'Basic ' + 'A' * 20_000,
            'Bearer x',
            'basic',
            'Negotiate abc',
            'Basic YWxpY2U6c2VjcmV0x',
            'Basic YWxpY2U6AA==',
            'Basic YWxpY2U6c2VjcmV0, Basic YWxpY2U6c2VjcmV0',
            '\x7f',
        ):
            answer = server.request('GET', '/v2/', None, {'Authorization': field})
            self.assertIn(answer.status, (400, 401, 431), field[:50])
            self.assertNotIn(b'secret', answer.body)
        statuses, _, _ = exchange(
            server,
            b'GET /v2/ HTTP/1.1\r\nHost: x\r\nAuthorization: Basic YWxpY2U6c2VjcmV0\r\n'
            b'Authorization: Basic YWxpY2U6d3Jvbmc=\r\nConnection: close\r\n\r\n',
        )
        self.assertTrue(set(statuses) <= {400, 401}, statuses)


class HostileTls(hansa_testing.TestCase):
    def test_old_protocols_weak_ciphers_and_plain_text_are_refused(self):
        tls = hansa_testing.Certificates(self.directory / 'tls')
        server = self.server(tls=tls, config=CONFIG)
        self.assertEqual(server.request('GET', '/v2/').status, 200)

        def handshake(set_up):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            set_up(context)
            with socket.create_connection(('127.0.0.1', server.port), timeout=TIMEOUT) as sock:
                with context.wrap_socket(sock, server_hostname='localhost') as secured:
                    return secured.version(), secured.cipher()[0]

        def only(version):
            def set_up(context):
                context.set_ciphers('ALL:@SECLEVEL=0')
                context.minimum_version = context.maximum_version = version

            return set_up

        self.assertEqual(handshake(only(ssl.TLSVersion.TLSv1_2))[0], 'TLSv1.2')
        with warnings.catch_warnings():
            warnings.simplefilter('ignore', DeprecationWarning)
            for version in (ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1):
                with self.assertRaises((ssl.SSLError, ConnectionError)):
                    handshake(only(version))

        def weak(context):
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            context.set_ciphers('aNULL:eNULL:LOW:3DES:RC4:MD5:@SECLEVEL=0')

        try:
            self.fail(f'a weak cipher was accepted: {handshake(weak)}')
        except ssl.SSLError, ConnectionError:
            pass  # refused by the server, or unknown to this client
        statuses, _, closed = exchange(server, b'GET /v2/ HTTP/1.1\r\nHost: localhost\r\n\r\n')
        self.assertTrue(closed and set(statuses) <= {400}, statuses)
        for _ in range(50):  # handshakes that stop half-way
            sock = socket.create_connection(('127.0.0.1', server.port))
            sock.sendall(b'\x16\x03\x01\x02\x00\x01')
            self.addCleanup(sock.close)
        self.assertEqual(server.request('GET', '/v2/').status, 200)
