"""Helpers for tests of namespaces. A credential is given as the headers of a request with it."""

import json

import cluster_testing
import hansa_testing
import login_testing
import verdicts

NAMESPACES = '/v2/_hansa/namespaces'
ROOT = login_testing.basic('root', 'root-secret')


class Client(cluster_testing.Node):
    """Sends every request with one credential."""

    def __init__(self, url, credential=ROOT):
        super().__init__(url, 60.0)
        self.credential = credential

    def request(self, method, path, body=None, headers=None):
        return super().request(method, path, body, self.credential | (headers or {}))


def call(url, method, path, body=None, credential=ROOT):
    response = login_testing.request(method, url + path, credential, None if body is None else json.dumps(body))
    response.json = json.loads(response.body or '{}')
    return response


def ok(url, method, path, body=None, credential=ROOT):
    response = call(url, method, path, body, credential)
    verdicts.require_ready(response.status < 300, (method, path, response.status, response.body))
    return response.json


def refusal(response):
    return response.status, response.json['errors'][0]['detail'].get('field')


def password_of(name):
    return login_testing.basic(name, f'{name}-secret')


def create_root(config_file):
    hansa_testing.run(hansa_testing.BINARY, 'users', 'create', 'root', '--admin', config_file, stdin='root-secret\n')


def create_namespace(url, name, members=(), **fields):
    """`members` maps the names of users to their roles."""
    members = [{'user': user, 'role': role} for user, role in dict(members).items()]
    return ok(url, 'POST', NAMESPACES, {'name': name, 'members': members, **fields})


def login_of(robot):
    return login_testing.basic(robot['username'], robot['secret'])


def create_robot(url, namespace, name, role, **fields):
    return login_of(ok(url, 'POST', f'{NAMESPACES}/{namespace}/robots', {'name': name, 'role': role, **fields}))


def manifest_for(blob):
    return json.dumps(
        {
            'schemaVersion': 2,
            'mediaType': hansa_testing.OCI_MANIFEST,
            'config': hansa_testing.descriptor(hansa_testing.OCI_CONFIG, blob),
            'layers': [],
        }
    )


def put_manifest(url, repository, tag, credential, blob=b'{}'):
    headers = credential | {'Content-Type': hansa_testing.OCI_MANIFEST}
    return login_testing.request('PUT', f'{url}/v2/{repository}/manifests/{tag}', headers, manifest_for(blob))


def push(url, repository, tag='v1', credential=ROOT, blob=b'{}'):
    """Pushes an image that has only the configuration `blob`, and returns its digest."""
    target = f'{url}/v2/{repository}/blobs/uploads/?digest={hansa_testing.sha256(blob)}'
    for response in (
        login_testing.request('POST', target, credential | hansa_testing.OCTETS, blob),
        put_manifest(url, repository, tag, credential, blob),
    ):
        assert response.status == 201, (response.status, response.body)
    return response.headers['Docker-Content-Digest']


def rights(url, repository, credential):
    """Returns some of 'r', 'w' and 'd', for the actions that pass the authorization. It changes nothing."""
    probes = {
        'r': ('GET', 'manifests/absent'),
        'w': ('GET', 'blobs/uploads/x-sha256-y'),
        'd': ('DELETE', 'manifests/absent'),
    }
    statuses = {
        right: login_testing.request(method, f'{url}/v2/{repository}/{path}', credential).status
        for right, (method, path) in probes.items()
    }
    assert set(statuses.values()) <= {401, 403, 404}, statuses
    return ''.join(right for right, status in statuses.items() if status == 404)
