"""Fixtures for tests of push mirrors. A `site` is an hansa_testing.Server or a cluster_testing.Node."""

import base64
import contextlib
import json
import os
import pathlib

import admin_socket
import hansa_testing
import mirror_testing
import policy_testing
import verdicts

SECONDS = 120
SBOM = 'application/spdx+json'


def url_of(server):
    return f'http://127.0.0.1:{server.port}'


def config(*rules, **section):
    return {'extensions': {'pushMirrors': {'registries': list(rules), **section}}}


def rule(url, **settings):
    return {'name': 'west', 'url': url, **settings}


def write_credentials(file, url, user, password):
    file.write_text(json.dumps({mirror_testing.host_of(url): {'username': user, 'password': password}}))
    return str(file)


class LoggedIn:
    """A site whose requests have one Authorization header."""

    def __init__(self, server, user=None, password=None, token=None):
        self.server = server
        self.authorization = (
            f'Bearer {token}' if token else 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()
        )

    def request(self, method, path, body=None, headers=None):
        return self.server.request(method, path, body, (headers or {}) | {'Authorization': self.authorization})


def push_blob(site, repository, data):
    """Uses two requests, because docker-registry has no upload in one."""
    location = site.request('POST', f'/v2/{repository}/blobs/uploads/').headers['Location']
    path = (
        location[location.index('/v2/') :] + ('&' if '?' in location else '?') + f'digest={hansa_testing.sha256(data)}'
    )
    response = site.request('PUT', path, data, hansa_testing.OCTETS)
    assert response.status == 201, (response.status, response.body)


def put(site, repository, reference, manifest):
    response = policy_testing.put(site, repository, reference, manifest)
    assert response.status == 201, (response.status, response.body)
    return manifest


def push(site, repository, tag, *layers, **more):
    """Pushes a new image, by its digest if `tag` is None, and returns its manifest."""
    settings = json.dumps(
        {
            'architecture': 'amd64',
            'os': 'linux',
            'author': os.urandom(8).hex(),
            'rootfs': {'type': 'layers', 'diff_ids': []},
        }
    ).encode()
    layers = layers or [os.urandom(100)]
    for blob in (settings, *layers):
        push_blob(site, repository, blob)
    return put(
        site,
        repository,
        tag,
        {
            'schemaVersion': 2,
            'mediaType': hansa_testing.OCI_MANIFEST,
            **more,
            'config': hansa_testing.descriptor(hansa_testing.OCI_CONFIG, settings),
            'layers': [hansa_testing.descriptor(hansa_testing.OCI_LAYER, layer) for layer in layers],
        },
    )


def attach(site, repository, subject):
    return push(site, repository, None, subject=policy_testing.describe(subject), artifactType=SBOM)


def digest(manifest):
    return policy_testing.describe(manifest)['digest']


def signature_tag(subject, suffix='.sig'):
    return digest(subject).replace(':', '-') + suffix


def value(site, repository, reference):
    """Returns the digest that a site has under a reference, or None."""
    response = site.request('HEAD', f'/v2/{repository}/manifests/{reference}', None, mirror_testing.ACCEPT)
    verdicts.require_ready(response.status in (200, 404), response.status)
    return response.headers['Docker-Content-Digest'] if response.status == 200 else None


def referrers(site, repository, subject):
    """Asks as a client does, with the referrers tag where there is no API."""
    response = site.request('GET', f'/v2/{repository}/referrers/{digest(subject)}')
    if response.status == 404:
        response = site.request(
            'GET', f'/v2/{repository}/manifests/{signature_tag(subject, "")}', None, mirror_testing.ACCEPT
        )
    return {entry['digest'] for entry in json.loads(response.body).get('manifests') or []}


def delete(site, repository, reference):
    response = site.request('DELETE', f'/v2/{repository}/manifests/{reference}')
    assert response.status == 202, (response.status, response.body)


def command(config_file, *words, code=0):
    """Runs `hansa push-mirrors` and returns all that it printed. `code` is the expected exit code, or None for any."""
    done = hansa_testing.run('timeout', SECONDS, hansa_testing.BINARY, 'push-mirrors', *words, config_file, check=False)
    assert done.returncode == code or (code is None and done.returncode in (0, 1)), (
        f'{words}: exit {done.returncode}\n{done.stdout}{done.stderr}'
    )
    return done.stdout + done.stderr


def mirror_in(document, name):
    return next(mirror for mirror in json.loads(document)['mirrors'] if name in (None, mirror['name']))


def status(config_file, name=None):
    return mirror_in(command(config_file, 'status', '--json', code=None), name)


def poll_status(config_file, name):
    """Like status(), but asks the admin socket if it can. The command finds that of a node on a bucket, and explains
    an error."""
    root = json.loads(pathlib.Path(config_file).read_text())['storage']['rootDirectory']
    with contextlib.suppress(OSError):
        response = admin_socket.request(root, 'GET', '/v2/_hansa/admin/push-mirrors')
        if response.status == 200:
            return mirror_in(response.body, name)
    return status(config_file, name)


def wait_status(config_file, condition, name=None):
    """Returns the first status for which `condition` is true."""
    last = {}
    try:
        hansa_testing.wait_for(
            lambda: last.update(poll_status(config_file, name)) or condition(last), SECONDS, 'a status'
        )
    except AssertionError as error:
        raise AssertionError(f'{error}; the last one is {last}') from None
    return last


def settle(config_file, name=None):
    """Waits until nothing is pending, and returns the problems as {image: state}."""
    settled = wait_status(config_file, lambda now: now['pending'] == 0 and not now['checking'], name)
    return {problem['image']: problem['state'] for problem in settled['problems']}
