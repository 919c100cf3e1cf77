"""Tests that the fixtures wait out a refusal, and never wrong bytes or a lost write."""

import contextlib
import hashlib
import http.server
import pathlib
import subprocess
import sys
import threading

import pytest

import cluster_testing
import digests
import hansa_testing
import mirror_testing
import openid_provider
import verdicts

CONTENT = b'{"schemaVersion":2}'
DIGEST = hansa_testing.sha256(CONTENT)
BLOB = f'/v2/app/blobs/{DIGEST}'
STALE = {'Warning': '110 - "Response is Stale"'}
OTHER_MANIFEST = {'Docker-Content-Digest': hansa_testing.sha256(b'{}')}


@contextlib.contextmanager
def failing_once(status, body=b'', headers=None):
    """Runs a registry that gives this answer first, and CONTENT ever after. Returns a client."""
    answers = iter([(status, body, headers or {})])

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, body, headers = next(answers, (200, CONTENT, {}))
            self.send_response(status)
            for name, value in ({'Content-Length': len(body), 'Docker-Content-Digest': DIGEST} | headers).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer(('127.0.0.1', 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield cluster_testing.Node(f'http://127.0.0.1:{server.server_port}')
        finally:
            server.shutdown()


@pytest.fixture
def wait(tmp_path):
    return lambda condition: cluster_testing.TestCluster(tmp_path).wait(condition, 30, 'the condition')


@pytest.fixture(autouse=True)
def wrong_data_is_expected(monkeypatch):
    monkeypatch.setattr(verdicts.WrongData, '__init__', Exception.__init__)


def blob(client):
    return client.blob('app', DIGEST)


def tag(client):
    return client.check_tag('app', 'v1', DIGEST)


def only_false(client):
    return client.request('GET', BLOB).body == CONTENT


@pytest.mark.parametrize(
    'condition, answer',
    [
        (blob, (200, b'wrong')),
        (blob, (404,)),
        (tag, (200, b'wrong')),
        (tag, (200, b'wrong', STALE)),
        (tag, (200, b'{}', OTHER_MANIFEST)),
        (tag, (404,)),
        (only_false, (200, b'wrong')),
        (lambda client: mirror_testing.get(client.url, BLOB + '?ns=docker.io').body == CONTENT, (200, b'wrong')),
        (lambda client: openid_provider.Visitor().request('GET', client.url + BLOB).body == CONTENT, (200, b'wrong')),
    ],
)
def test_one_wrong_answer_ends_a_wait(wait, condition, answer):
    with failing_once(*answer) as client, pytest.raises(verdicts.WrongData):
        wait(lambda: condition(client))


def test_the_client_of_a_single_node_verifies_a_download(tmp_path):
    with failing_once(200, b'wrong') as client, pytest.raises(verdicts.WrongData):
        hansa_testing.Server(tmp_path, port=client.port).request('GET', BLOB)


@pytest.mark.parametrize(
    'condition, answer',
    [
        (blob, (503,)),
        (blob, (404, b'', STALE)),
        (blob, (200, CONTENT[:5], {'Content-Length': len(CONTENT)})),
        (tag, (503,)),
        (tag, (200, b'{}', OTHER_MANIFEST | STALE)),
    ],
)
def test_a_refused_cut_or_stale_answer_is_waited_out(wait, condition, answer):
    with failing_once(*answer) as client:
        wait(lambda: condition(client))
        assert only_false(client)


def test_a_failed_assertion_ends_a_wait(wait):
    def has_first_byte():
        assert client.request('GET', BLOB, headers={'Range': 'bytes=0-0'}).body.startswith(CONTENT[:1])
        return True

    with failing_once(206, b'x') as client, pytest.raises(AssertionError, match='startswith'):
        wait(has_first_byte)


def test_the_mismatch_that_a_real_client_reports_ends_a_wait(wait):
    if not (crane := hansa_testing.CLIENTS / 'crane').exists():
        hansa_testing.missing_tool(f'{crane} is not installed')
    with failing_once(200, CONTENT) as client:  # The first answer is for /v2/.
        reference = f'127.0.0.1:{client.port}/app@{hansa_testing.sha256(CONTENT.upper())}'
        with pytest.raises(verdicts.WrongData):
            wait(lambda: hansa_testing.run(crane, 'blob', reference))


def test_wrong_data_fails_a_test_that_swallows_it(tmp_path):
    (tmp_path / 'conftest.py').write_text((pathlib.Path(__file__).parents[1] / 'conftest.py').read_text())
    (tmp_path / 'test_inner.py').write_text(
        'import contextlib, verdicts\n'
        'def test_swallows():\n'
        '    with contextlib.suppress(Exception):\n'
        '        verdicts.require_intact(False, "a flipped bit")\n'
        'def test_next(): pass\n'
    )
    done = subprocess.run([sys.executable, '-m', 'pytest', '-q'], cwd=tmp_path, capture_output=True, text=True)
    assert '1 failed, 1 passed' in done.stdout and 'a flipped bit' in done.stdout, done.stdout + done.stderr


def test_a_remembered_digest_is_only_that_of_equal_bytes():
    start = bytes(digests.MIN_BYTES)
    for data in (start + b'a', start + b'a', start + b'b', start + b'a'):
        for algorithm in ('sha256', 'sha512'):
            assert digests.hex_of(algorithm, data) == hashlib.new(algorithm, data).hexdigest()
    assert digests.remembered
