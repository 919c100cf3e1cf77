"""Compares docs/reference/openapi.yaml with the program, the OpenAPI schema, the release and a real server."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import urllib.parse

import jsonschema
import pytest
import yaml

import cluster_testing
import hansa_testing
import mirror_testing
import openapi
import push_mirror_testing
import route_callers
import scan_testing

DOCUMENT = yaml.load(openapi.FILE.read_text(), yaml.CSafeLoader)
OPENAPI_SCHEMA = pathlib.Path('/usr/share/openapi-specification/schemas/v3.0/schema.yaml')
# These serve the files of the web UI and the other nodes.
NOT_FOR_CLIENTS = {
    '/v2/_hansa/assets/',
    '/v2/_hansa/join',
    '/v2/_hansa/peer/',
    '/v2/_hansa/cache/blob',
    '/v2/_hansa/cache/check',
    '/v2/_hansa/sites/exchange',
    '/v2/_hansa/sites/blob',
    '/v2/_hansa/cache/heartbeat',
    '/v2/_hansa/cache/probe',
}
# These have no body, but need a bucket of zot or a paired site.
WITHOUT_EXAMPLE = {'adoptChanges', 'removeOriginals', 'compareSites', 'allowCachesAtSites'}
RELEASE = 'd8026ad1'
METHOD_ORDER = ['post', 'put', 'patch', 'get', 'delete']  # So that the lists have entries.


def strict(node, document=DOCUMENT):
    """Resolves references and translates to JSON Schema. An object that lists properties may then have no others."""
    if isinstance(node, list):
        return [strict(item, document) for item in node]
    if not isinstance(node, dict):
        return node
    if '$ref' in node:
        _, _, kind, name = node['$ref'].split('/')
        return strict(document['components'][kind][name], document)
    if 'allOf' in node:  # It only adds a description to a reference.
        return strict(node['allOf'][0], document)
    result = {key: strict(value, document) for key, value in node.items()}
    if 'properties' in node:
        result.setdefault('additionalProperties', False)
    if node.get('nullable'):
        result['type'] = [node['type'], 'null']
    return result


def example_request(path, operation):
    """Returns the target, the body and the headers that the examples of an operation describe, or None."""
    if operation['operationId'] in WITHOUT_EXAMPLE:
        return None
    if any(p.get('required') and 'example' not in p for p in operation.get('parameters', [])):
        return None
    examples = [parameter for parameter in operation.get('parameters', []) if 'example' in parameter]
    path = path.format(**{p['name']: p['example'] for p in examples if p['in'] == 'path'})
    query = urllib.parse.urlencode({p['name']: p['example'] for p in examples if p['in'] == 'query'}, doseq=True)
    target = f'{path}?{query}' if query else path
    for media_type, content in operation.get('requestBody', {}).get('content', {}).items():
        if not (example := content.get('example')):
            return None
        return target, example if isinstance(example, str) else json.dumps(example), {'Content-Type': media_type}
    return target, None, {}


def input_names(node):
    """Yields the names of the parameters and fields in a part of the document."""
    if isinstance(node, dict):
        yield from [node['name']] if 'in' in node else node.get('properties', {})
        node = list(node.values())
    if isinstance(node, list):
        for item in node:
            yield from input_names(item)


def fields_of(schema, place):
    """Yields the place of each field within a value."""
    for name, field in schema.get('properties', {}).items():
        yield f'{place}.{name}'
        yield from fields_of(field, f'{place}.{name}')
    for inner in (schema.get('items'), schema.get('additionalProperties')):
        if isinstance(inner, dict):
            yield from fields_of(inner, f'{place}[]')


def surface(document):
    """Yields a line for each operation, parameter, and field of a request or a successful response."""
    for path, operations in strict(document['paths'], document).items():
        for method, operation in operations.items():
            yield (name := f'{operation["operationId"]} {method} {path}')
            for parameter in operation.get('parameters', []):
                yield f'{name} {parameter["in"]} {parameter["name"]}'
            successes = {status: one for status, one in operation['responses'].items() if status.startswith('2')}
            for kind, message in ({'request': operation.get('requestBody', {})} | successes).items():
                for media_type, content in message.get('content', {}).items():
                    yield from fields_of(content['schema'], f'{name} {kind} {media_type} ')


class Administrator(cluster_testing.Node):
    def request(self, method, path, body=None, headers=None):
        return super().request(method, path, body, (headers or {}) | {'Authorization': 'Basic YWxpY2U6c2VjcmV0'})


class OpenApi(hansa_testing.TestCase):
    def test_the_document_is_what_the_program_prints(self):
        self.assertTrue(openapi.FILE.read_text() == openapi.text_of(hansa_testing.BINARY), 'run ./dev reference')

    @pytest.mark.nightly
    def test_every_released_operation_and_field_is_still_described(self):
        shown = hansa_testing.run('git', '-C', hansa_testing.ROOT, 'show', f'{RELEASE}:docs/reference/openapi.yaml')
        released = yaml.load(shown.stdout, yaml.CSafeLoader)
        gone = set(surface(released)) - set(surface(DOCUMENT))
        # The release described this field, but refused it.
        self.assertEqual(sorted(line for line in gone if not line.endswith('.members[].confirm')), [])
        self.assertLessEqual(set(released['components']['schemas']), set(DOCUMENT['components']['schemas']))

    def test_the_document_is_valid(self):
        if not OPENAPI_SCHEMA.exists():
            hansa_testing.missing_tool('openapi-specification is not installed')
        jsonschema.validate(DOCUMENT, yaml.safe_load(OPENAPI_SCHEMA.read_text()))
        self.assertIn(DOCUMENT['info']['version'], hansa_testing.run(hansa_testing.BINARY, 'version').stdout)

    def test_every_route_of_hansas_own_is_described(self):
        served = {
            path
            for file in (hansa_testing.ROOT / 'src').rglob('*')
            if file.suffix in ('.cc', '.h') and '_test' not in file.name
            for path in re.findall(r'"(/v2/(?:{name}/)?_hansa/[\w/{}-]+)"', re.sub(r'(?m)^//.*', '', file.read_text()))
        }
        self.assertEqual(served - NOT_FOR_CLIENTS, {path for path in DOCUMENT['paths'] if '/_hansa/' in path})

    def test_no_route_on_the_network_takes_a_path_of_the_server(self):
        for path, operations in strict(DOCUMENT['paths']).items():
            for operation in filter(None, map(operations.get, METHOD_ORDER)):
                is_local = any(row.path == path and row.callers == route_callers.LOCAL for row in route_callers.ROWS)
                self.assertEqual(operation.get('x-local', False), is_local, path)
                inputs = ' '.join(input_names([operation.get('parameters'), operation.get('requestBody')]))
                if not is_local:
                    self.assertNotRegex(inputs.lower(), 'path|file|dir|root|destination|output|location', path)

    def check_response(self, operation, response, what):
        described = operation['responses'].get(str(response.status)) or operation['responses']['default']
        content = described['content'][response.headers['Content-Type'].partition(';')[0]]
        body = response.body.decode() if content['schema'].get('type') == 'string' else json.loads(response.body)
        errors = jsonschema.Draft4Validator(content['schema']).iter_errors(body)
        self.assertEqual([f'{error.json_path}: {error.message}' for error in errors], [], what)

    def start_node(self):
        """Starts a cluster of one node with the optional features and a scanned image, and returns its URL."""
        hansa_testing.htpasswd(self.directory / 'htpasswd', {'alice': 'secret'})
        config = mirror_testing.sync_config(
            {'urls': [f'http://127.0.0.1:{hansa_testing.free_port()}'], 'onDemand': True, 'tlsVerify': False}
        )
        hansa_testing.merge(
            config,
            {
                'http': {
                    'auth': {'htpasswd': {'path': str(self.directory / 'htpasswd')}, 'apikey': True},
                    'accessControl': {
                        'adminPolicy': {'users': ['alice'], 'actions': hansa_testing.ALL_ACTIONS},
                        'metrics': {'users': ['alice']},
                    },
                }
            },
        )
        hansa_testing.merge(config, {'http': {'auth': {'localUsers': True}}})
        hansa_testing.merge(
            config,
            push_mirror_testing.config(push_mirror_testing.rule(f'http://127.0.0.1:{hansa_testing.free_port()}')),
        )
        hansa_testing.merge(config, scan_testing.config())
        hansa_testing.merge(config, {'extensions': {'trust': {'enable': True, 'cosign': True}}})
        stack = self.enterContext(contextlib.ExitStack())
        url = mirror_testing.Deployment(stack, self.directory / 'cluster', 'disks', config, nodes=1).urls[0]
        node = Administrator(url, mirror_testing.SECONDS)
        node.expect(200, 'GET', '/v2/', None, {'X-ZOT-API-CLIENT': 'zot-ui'})  # Starts a session.
        scan_testing.push_databases(node)
        scan_testing.push_image(node, 'app', 'v1', debian={'openssl': '3.0.1-1'})
        scan_testing.wait_scanned(node, 'app', 'v1')
        return url

    @pytest.mark.nightly
    def test_schemathesis_finds_no_internal_error_and_no_answer_outside_the_schema(self):
        program = hansa_testing.CLIENTS / 'schemathesis/bin/schemathesis'
        if not program.exists():
            hansa_testing.missing_tool('schemathesis is not installed; run ./dev test --nightly=openapi')
        url = self.start_node()
        subprocess.run(
            [
                program,
                '--config-file',
                hansa_testing.ROOT / 'tests/tools/schemathesis/schemathesis.toml',
                'run',
                openapi.FILE,
                '--url',
                url,
                '--auth',
                'alice:secret',
            ],
            cwd=self.directory,
            check=True,
            env=os.environ | {'SCHEMATHESIS_HOOKS': str(hansa_testing.ROOT / 'tests/tools/schemathesis/hooks.py')},
        )
        Administrator(url, mirror_testing.SECONDS).expect(
            200, 'GET', '/v2/_hansa/admin/users'
        )  # The login still works.

    def test_the_examples_work_and_responses_have_exactly_the_described_fields(self):
        url = self.start_node()
        node, anonymous = Administrator(url, mirror_testing.SECONDS), cluster_testing.Node(url, mirror_testing.SECONDS)
        for method in METHOD_ORDER:
            # A namespace is created before its robots, and deleted after them.
            for path, operations in sorted(strict(DOCUMENT['paths']).items(), reverse=method == 'delete'):
                operation = operations.get(method)
                if operation and not operation.get('x-local') and (example := example_request(path, operation)):
                    target, body, headers = example
                    response = node.request(method.upper(), target, body, headers)
                    self.assertLess(response.status, 300, f'{method} {target}: {response.body}')
                    self.check_response(operation, response, f'{method} {target}')
                    refused = anonymous.request(method.upper(), target, body, headers)
                    self.assertEqual(refused.status, 200 if operation.get('security') == [] else 401, target)
                    self.check_response(operation, refused, f'{method} {target} without a login')
