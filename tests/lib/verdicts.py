"""Tells the failures that a test may wait out from those that it must never retry.

| Exception      | Meaning                                        | Retried by TestCluster.wait() |
|----------------|------------------------------------------------|-------------------------------|
| NotYet         | A refused request, or a state that may change  | Yes                           |
| AssertionError | Any other failed check                         | No                            |
| WrongData      | Wrong bytes, or an acknowledged write is lost  | No, and catching it is futile |

The HTTP clients of the fixtures pass each response to read_body(), so a test need not remember to verify a download.
"""

import re

import digests

CONTENT_PATH = re.compile(r'/v2/(?:[^/_][^/]*/)+(blobs|manifests)/([^/]+)$')
DIGEST = re.compile(r'(sha256|sha512):([0-9a-f]+)')
# How crane, skopeo and podman, oras, and containerd report a download that does not match its digest.
CLIENT_MISMATCH = re.compile(
    r'error verifying sha\d+ checksum|Digest did not match|mismatched digest|unexpected commit digest'
)

# The message of each WrongData in this process. tests/system/conftest.py fails the test during which one appears.
wrong_data = []


class NotYet(AssertionError):
    """A failure that says nothing against the stored data, so a later attempt may succeed."""


class WrongData(Exception):
    """Fails the running test, even if a retry loop or another thread swallows it."""

    def __init__(self, message):
        super().__init__(message)
        wrong_data.append(message)


def require_ready(holds, message):
    if not holds:
        raise NotYet(message)


def require_intact(holds, message):
    if not holds:
        raise WrongData(message)


def require_found(response, what):
    """Checks the response for content whose push was acknowledged. Only an answer that is marked stale may lack it."""
    require = require_ready if response.headers.get('Warning') else require_intact
    require(response.status != 404, f'{what} is missing')


def read_body(response, method, target):
    """Returns the body of a response. If that is a whole blob or manifest, it must match its digest."""
    body = response.read()
    content = CONTENT_PATH.search(target.partition('?')[0])
    if content and (method, response.status) == ('GET', 200):
        announced = response.headers.get('Docker-Content-Digest', '')
        if digest := DIGEST.fullmatch(content[2]) or DIGEST.fullmatch(announced):
            found = digests.hex_of(digest[1], body)
            require_intact(found == digest[2], f'GET {target}: wrong bytes; {len(body)} bytes have the hash {found}')
    return body


def failure_of_command(text):
    """Returns the exception for a command that has failed with this output."""
    return WrongData(text) if CLIENT_MISMATCH.search(text) else NotYet(text)
