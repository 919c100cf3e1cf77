"""Renovate, model tools and libraries: their requests in CI, and the real clients in the nightly tier."""

import http.server
import json
import os
import pathlib
import re
import tempfile
import textwrap
import threading

import pytest

import hansa_testing
import scan_testing
import search_catalog

ACCESS = {
    'repositories': {
        'web/**': {'defaultPolicy': hansa_testing.ALL_ACTIONS},
        'pub/**': {'defaultPolicy': hansa_testing.ALL_ACTIONS, 'anonymousPolicy': ['read']},
    }
}
DATA = b'weights ' * 25_000
UPLOADS = '/v2/web/app/blobs/uploads/'


class Case(hansa_testing.TestCase):
    """Has a registry with the default challenges, and one with Bearer for all. Both list only the host localhost."""

    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.tls = hansa_testing.Certificates(directory)
        cls.basic, cls.bearer = cls.start(directory / 'basic', False), cls.start(directory / 'bearer', True)

    @classmethod
    def start(cls, directory, bearer_for_all):
        port = hansa_testing.free_port()
        url = f'https://localhost:{port}'
        auth = {'apikey': True, 'bearer': {'realm': f'{url}/zot/auth/token', 'service': 'hansa'}}
        config = {'http': {'externalUrl': url, 'accessControl': ACCESS, 'auth': auth if bearer_for_all else {}}}
        return cls.enterClassContext(
            hansa_testing.Server(directory, cls.tls, {'ci': 'secret'}, port, config=config | search_catalog.ENABLED)
        )

    def described(self, server, image, fields):
        return search_catalog.data(server, f'{{Image(image: "{image}") {{{fields}}}}}', user='ci')


class Requests(Case):
    def test_renovate_is_sent_for_a_token_although_some_images_are_public(self):
        agent = {'User-Agent': 'Renovate/44.121.2 (https://github.com/renovatebot/renovate)'}
        answer = self.basic.request('GET', '/v2/', None, agent)
        self.assertEqual(answer.status, 401)
        self.assertRegex(answer.headers['WWW-Authenticate'], f'^Bearer realm="https://{self.basic.name}/')

    def test_an_upload_stays_on_an_unlisted_host(self):
        fields = {'User-Agent': 'python-requests/2.32.5', 'Host': f'127.0.0.1:{self.basic.port}'}
        self.assertRegex(self.basic.request('POST', UPLOADS, None, fields, 'ci').headers['Location'], f'^{UPLOADS}')

    def test_an_upload_on_a_listed_host_has_a_whole_url(self):
        fields = {'User-Agent': 'docker-registry-client-async/1.0.3', 'Host': self.basic.name}
        answer = self.basic.request('POST', UPLOADS, None, fields, 'ci')
        self.assertRegex(answer.headers['Location'], f'^https://{self.basic.name}{UPLOADS}')

    def test_an_upload_in_one_request_has_a_range(self):
        for body in (iter([b'abc']), b'abc'):
            answer = self.basic.request('POST', f'{UPLOADS}?digest={hansa_testing.sha256(b"abc")}', body, user='ci')
            self.assertEqual((answer.status, answer.headers['Range']), (201, '0-2'))

    def test_a_pull_token_of_the_async_client_covers_an_upload(self):
        for client_id, status in [('docker-registry-client-async', 202), ('docker', 401)]:
            path = f'/zot/auth/token?scope=repository:web/app:pull&client_id={client_id}'
            token = json.loads(self.bearer.request('GET', path, user='ci').body)['token']
            answer = self.bearer.request('POST', UPLOADS, None, {'Authorization': f'Bearer {token}'})
            self.assertEqual(answer.status, status)

    def test_a_challenge_has_no_empty_scope(self):
        self.assertEqual(
            self.bearer.request('GET', '/v2/').headers['WWW-Authenticate'],
            f'Bearer realm="https://{self.bearer.name}/zot/auth/token",service="hansa"',
        )

    def test_search_describes_a_modelpack_model(self):
        descriptor = {
            'title': 'Ranker',
            'description': 'Ranks offers',
            'licenses': ['MIT', 7, 'Apache-2.0'],
            'vendor': 'Acme',
            'createdAt': '2026-03-04T05:06:07Z',
            'authors': 'not a list',
        }
        search_catalog.Repository(self.basic, 'web/model', 'ci').artifact(
            ['1'],
            'application/vnd.cncf.model.manifest.v1+json',
            ('application/vnd.cncf.model.weight.v1.raw', DATA),
            ('application/vnd.cncf.model.config.v1+json', json.dumps({'descriptor': descriptor}).encode()),
        )
        expected = {
            'Title': 'Ranker',
            'Description': 'Ranks offers',
            'Licenses': 'MIT, Apache-2.0',
            'Vendor': 'Acme',
            'LastUpdated': '2026-03-04T05:06:07Z',
            'Authors': '',
            'Kind': 'artifact',
        }
        self.assertEqual(self.described(self.basic, 'web/model:1', ' '.join(expected)), expected)

    def test_search_shows_a_file_that_is_its_own_configuration_as_an_artifact(self):
        manifest = search_catalog.Repository(self.basic, 'web/file', 'ci').artifact(
            ['1'], None, ('application/octet-stream', DATA), ('application/vnd.docker.container.image.v1+json', DATA)
        )
        self.assertEqual(
            self.described(self.basic, 'web/file:1', 'Kind Size'),
            {'Kind': 'artifact', 'Size': str(len(DATA) + manifest['size'])},
        )

    def test_the_token_for_the_challenge_of_a_write_also_reads(self):
        self.bearer.push_image('web/attested', '1', user='ci')
        challenge = self.bearer.request('POST', '/v2/web/attested/blobs/uploads/').headers['WWW-Authenticate']
        scope = re.search('scope="(.*?)"', challenge)[1]
        self.assertEqual(scope, 'repository:web/attested:pull,push')
        token = json.loads(self.bearer.request('GET', f'/zot/auth/token?scope={scope}', user='ci').body)['token']
        answer = self.bearer.request('HEAD', '/v2/web/attested/manifests/1', None, {'Authorization': f'Bearer {token}'})
        self.assertEqual(answer.status, 200)

    def test_parameters_may_follow_the_location_of_an_upload_after_an_ampersand(self):
        digest = hansa_testing.sha256(DATA)
        for appended, status in [
            (f'&digest={digest}', 201),
            (f'&a=b&digest={digest.replace(":", "%3A")}', 201),
            (f'&a=b?digest={digest}', 201),
            (f'&digest={hansa_testing.sha256(b"other")}', 400),
            (f'&digest={digest}?digest={hansa_testing.sha256(b"other")}', 400),
            (f'%26digest={digest}', 400),
        ]:
            session = UPLOADS + self.basic.request('POST', UPLOADS, user='ci').headers['Docker-Upload-UUID']
            self.assertEqual(self.basic.request('PUT', session + appended, DATA, user='ci').status, status, appended)

    def test_a_manifest_list_is_sent_whatever_the_client_accepts(self):
        repository = search_catalog.Repository(self.basic, 'web/list', 'ci')
        image = repository.image([], ['base'], '2026-01-01', types=search_catalog.DOCKER)
        pushed = repository.index(['1'], [image], types=search_catalog.DOCKER)
        answer = self.basic.request('GET', '/v2/web/list/manifests/1', None, {'Accept': image['mediaType']}, 'ci')
        self.assertEqual(hansa_testing.sha256(answer.body), pushed['digest'])

    def test_a_write_to_an_encoded_name_is_redirected_with_307(self):
        answer = self.basic.request('POST', '/v2/web%2Fapp/blobs/uploads/', user='ci')
        self.assertEqual((answer.status, answer.headers['Location']), (307, UPLOADS))

    def test_own_routes_take_an_encoded_name_and_check_the_permission_for_it(self):
        for name, user, status in [
            ('web%2Fapp', 'ci', 200),
            ('pub%2Fdeep%2Fapp', None, 200),
            ('web%2Fapp', None, 401),
            ('pub%2F..%2Fweb%2Fapp', None, 301),
        ]:
            answer = self.basic.request('GET', f'/v2/{name}/_hansa/push-mirrors/1', user=user)
            self.assertEqual(answer.status, status, (name, user, answer.body))

    def test_search_gives_the_tables_of_soci_no_platform(self):
        soci = 'application/vnd.amazon.soci.index.v2+json'
        repository = search_catalog.Repository(self.basic, 'web/lazy', 'ci')
        image = repository.image([], ['base'], '2026-01-01')
        tables = repository.artifact([], None, ('application/octet-stream', b'\0ztoc'), (soci, b'{}'))
        repository.index(['1'], [image, tables | {'artifactType': soci, 'platform': image['platform']}])
        found = self.described(self.basic, 'web/lazy:1', 'Manifests {Platform {Os Arch}}')['Manifests']
        self.assertEqual([one['Platform'] for one in found], [{'Os': 'linux', 'Arch': 'amd64'}, {'Os': '', 'Arch': ''}])


class LongLists(hansa_testing.TestCase):
    """oras reads at most 4 MiB of a page."""

    def test_oras_lists_more_than_4_mib_of_tags(self):
        server, tags = self.server(), [f'{number:0128}' for number in range(33_000)]
        digest = server.push_image('app', tags[0])
        manifest = server.request('GET', f'/v2/app/manifests/{digest}').body
        for start in range(0, len(tags), 100):
            server.push_manifest('app', f'{digest}?tag={",".join(tags[start : start + 100])}', manifest)
        listed = hansa_testing.run(installed('oras'), 'repo', 'tags', '--plain-http', f'{server.name}/app')
        self.assertTrue(listed.stdout.split() == tags)

    def test_oras_lists_more_than_4_mib_of_referrers(self):
        repository = search_catalog.Repository(self.server(), 'app')
        image = repository.image(['1'], ['base'], '2026-01-01')
        pushed = {
            repository.artifact([], 'a/b', ('a/b', b'1'), subject=image, notes={'n': letter * 1_500_000})['digest']
            for letter in 'abcd'
        }
        name = f'{repository.server.name}/app:1'
        listed = hansa_testing.run(installed('oras'), 'discover', '--plain-http', '--format=json', name)
        self.assertCountEqual([one['digest'] for one in json.loads(listed.stdout)['referrers']], pushed)


class ModelHub(http.server.BaseHTTPRequestHandler):
    """Serves one model with one file in the API of Hugging Face."""

    def do_GET(self):
        files = [{'type': 'file', 'path': 'model.safetensors', 'size': len(DATA), 'oid': 'b' * 40}]
        document = files if '/tree/' in self.path else {'id': 'acme/ranker', 'sha': 'a' * 40}
        body = DATA if '/resolve/' in self.path else json.dumps(document).encode()
        self.send_response(200)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def installed(path):
    if not (hansa_testing.CLIENTS / path).exists():
        hansa_testing.missing_tool(f'{path} is missing; ./dev test --nightly=full installs it')
    return hansa_testing.CLIENTS / path


@pytest.mark.nightly
class RealClients(Case):
    def setUp(self):
        super().setUp()
        (self.directory / 'data').write_bytes(DATA)
        self.unlisted = f'127.0.0.1:{self.bearer.port}'

    def run_client(self, *command, **variables):
        trust = dict.fromkeys(['SSL_CERT_FILE', 'REQUESTS_CA_BUNDLE', 'NODE_EXTRA_CA_CERTS'], str(self.tls.ca))
        environment = {'PATH': os.environ['PATH'], 'HOME': str(self.directory)} | trust | variables
        return hansa_testing.run(*command, cwd=self.directory, env=environment).stdout

    def run_python(self, package, script, **variables):
        # oras-py would repeat a failed request for two minutes.
        script = 'import time; time.sleep = lambda _: None\n' + textwrap.dedent(script)
        return self.run_client(installed(f'python/{package}/bin/python'), '-c', script, **variables)

    def run_node(self, script):
        script = f'(async () => {{ {script} }})()'
        return self.run_client('node', '-e', script, NODE_PATH=str(installed('node-clients/node_modules')))

    def push_layout(self, image):
        self.run_client(
            'skopeo',
            '--insecure-policy',
            'copy',
            '--dest-creds=ci:secret',
            'oci:layout:v1',
            f'docker://{self.bearer.name}/{image}',
        )

    def assert_renovate_updates(self, repository, host_rules):
        old, new = (self.basic.push_image(repository, f'1.{minor}.0', seed=minor, user='ci') for minor in (0, 1))
        (self.directory / 'Dockerfile').write_text(f'FROM {self.basic.name}/{repository}:1.0.0@{old}\n')
        config = {
            'hostRules': host_rules,
            'onboarding': False,
            'requireConfig': 'optional',
            'enabledManagers': ['dockerfile'],
            'baseDir': str(self.directory / 'renovate'),
        }
        log = self.run_client(
            installed('renovate-node/bin/node'),
            installed('renovate/node_modules/.bin/renovate'),
            '--platform=local',
            LOG_LEVEL='debug',
            RENOVATE_CONFIG=json.dumps(config),
        )
        self.assertIn(f'"newDigest": "{new}"', log)

    def test_renovate_updates_the_digest_of_a_private_image(self):
        self.assert_renovate_updates('web/app', [{'hostType': 'docker', 'username': 'ci', 'password': 'secret'}])

    def test_renovate_updates_the_digest_of_a_public_image_without_a_password(self):
        self.assert_renovate_updates('pub/app', [])

    def test_modelpack_client_pushes_a_described_model_through_an_unlisted_host(self):
        host = f'127.0.0.1:{self.basic.port}'
        self.run_python(
            'modelpack-client',
            f"""
            from modelpack_client import *
            client = ModelPackClient(auth_backend='basic')
            client.login('{host}', username='ci', password='secret')
            config = ModelPackConfig(descriptor=ModelDescriptor(title='Ranker', licenses=('MIT',)),
                                     config=ModelTechnicalConfig(format='safetensors'))
            client.push('{host}/web/model:1', layers=[ModelLayer('data')], config=config)
            client.pull('{host}/web/model:1', 'pulled')""",
        )
        self.assertEqual((self.directory / 'pulled/data').read_bytes(), DATA)
        self.assertEqual(
            self.described(self.basic, 'web/model:1', 'Title Licenses'), {'Title': 'Ranker', 'Licenses': 'MIT'}
        )

    def test_conda_oci_mirror_pushes_and_pulls_through_an_unlisted_host(self):
        self.run_python(
            'conda-oci-mirror',
            f"""
            from conda_oci_mirror.oras import Pusher, get_oras_client
            package, pusher = '{self.unlisted}/pub/noarch/tool:1-0', Pusher('.')
            pusher.add_layer('data', 'application/vnd.conda.package.v2')
            pusher.push(package)
            get_oras_client(package).pull_by_media_type(package, 'pulled')""",
            ORAS_USER='ci',
            ORAS_PASS='secret',
        )
        self.assertEqual((self.directory / 'pulled/data').read_bytes(), DATA)

    def test_dxf_logs_in_with_a_token_and_stores_a_file(self):
        printed = self.run_python(
            'python-dxf',
            f"""
            from dxf import DXF
            client = DXF('{self.bearer.name}', 'web/file')
            client.authenticate('ci', 'secret', ['pull', 'push'])
            client.set_alias('1', client.push_blob('data'))
            print(b''.join(client.pull_blob(client.get_alias('1')[0])).decode(), end='')""",
        )
        self.assertEqual(printed.encode(), DATA)
        self.assertEqual(self.described(self.bearer, 'web/file:1', 'Kind'), {'Kind': 'artifact'})

    def test_the_async_client_uploads_in_chunks_and_in_one_request(self):
        for server in (self.basic, self.bearer):
            self.run_python(
                'docker-registry-client-async',
                f"""
                import asyncio, base64
                from docker_registry_client_async import DockerRegistryClientAsync, FormattedSHA256, ImageName
                async def upload(image):
                    async with DockerRegistryClientAsync() as client:
                        login = base64.b64encode(b'ci:secret').decode()
                        await client.add_credentials(credentials=login, endpoint=image.endpoint)
                        session = await client.post_blob(image)
                        session = await client.patch_blob_upload(session.location, b'chunk')
                        await client.put_blob_upload(session.location, FormattedSHA256.calculate(b'chunk'))
                        await client.post_blob(image, data=b'whole', digest=FormattedSHA256.calculate(b'whole'))
                asyncio.run(upload(ImageName('web/async', endpoint='{server.name}')))""",
            )
            for blob in (b'chunk', b'whole'):
                path = f'/v2/web/async/blobs/{hansa_testing.sha256(blob)}'
                self.assertEqual(server.request('GET', path, user='ci').body, blob)

    def test_crpy_copies_an_image(self):
        hansa_testing.make_layout(self.directory / 'layout')
        self.push_layout('web/base:1')
        host = self.unlisted  # crpy takes a name without a dot for a repository of Docker Hub.
        for words in (
            ['login', host, '-u', 'ci', '-p', 'secret'],
            ['pull', f'{host}/web/base:1', 'image.tar'],
            ['push', 'image.tar', f'{host}/web/copy:1'],
        ):
            self.run_client(installed('python/crpy/bin/crpy'), *words)
        self.assertEqual(self.described(self.bearer, 'web/copy:1', 'Kind'), {'Kind': 'image'})

    def test_an_image_to_which_olot_added_a_model_is_accepted(self):
        search_catalog.Repository(self.basic, 'pub/base', 'ci').image(['1'], ['base'], '2026-01-01')
        self.run_client(
            'skopeo', '--insecure-policy', 'copy', f'docker://{self.basic.name}/pub/base:1', 'oci:layout:v1'
        )
        self.run_client(installed('python/olot/bin/olot'), 'layout', 'data')
        self.push_layout('web/olot:1')
        found = self.described(self.bearer, 'web/olot:1', 'Kind Manifests {Layers {Size}}')
        self.assertEqual((found['Kind'], len(found['Manifests'][0]['Layers'])), ('image', 2))

    def test_oci_modelcar_pushes_a_model(self):
        hub = self.enterContext(http.server.ThreadingHTTPServer(('127.0.0.1', 0), ModelHub))
        threading.Thread(target=hub.serve_forever).start()
        self.addCleanup(hub.shutdown)
        self.run_client(
            installed('python/oci-modelcar/bin/oci-modelcar'),
            'push',
            '--hf-repo=acme/ranker',
            f'--registry=https://{self.basic.name}',
            '--target-repo=web/car',
            '--target-tag=1',
            f'--spool-dir={self.directory}/spool',
            HF_ENDPOINT=f'http://127.0.0.1:{hub.server_port}',
            OCI_USERNAME='ci',
            OCI_PASSWORD='secret',
        )
        self.assertEqual(self.described(self.basic, 'web/car:1', 'Kind'), {'Kind': 'image'})

    def test_sigstore_attaches_an_attestation_after_a_bearer_challenge(self):
        port = hansa_testing.free_port()  # The library uses no TLS for localhost.
        auth = {'apikey': True, 'bearer': {'realm': f'http://localhost:{port}/zot/auth/token', 'service': 'hansa'}}
        server = self.server(port=port, users={'ci': 'secret'}, config={'http': {'auth': auth}})
        digest = server.push_image('web/signed', '1', user='ci')
        self.run_node(f"""
            const oci = require('@sigstore/oci');
            const credentials = {{username: 'ci', password: 'secret'}};
            const image = {{imageName: '{server.name}/web/signed', credentials}};
            const imageDigest = await oci.getImageDigest({{...image, imageTag: '1'}});
            const artifact = Buffer.from('{{}}');
            await oci.attachArtifactToImage({{...image, imageDigest, artifact, mediaType: 'a/b'}});""")
        referrers = json.loads(server.request('GET', f'/v2/web/signed/referrers/{digest}', user='ci').body)
        self.assertEqual([one['artifactType'] for one in referrers['manifests']], ['a/b'])

    def test_the_javascript_sdk_of_azure_pushes_to_a_name_with_a_slash(self):
        server = self.server(tls=self.tls)
        self.run_node(f"""
            const {{ContainerRegistryContentClient}} = require('@azure/container-registry');
            const client = new ContainerRegistryContentClient('https://{server.name}', 'web/base', undefined);
            const {{digest, sizeInBytes}} = await client.uploadBlob(Buffer.from('{{}}'));
            const config = {{mediaType: '{hansa_testing.OCI_CONFIG}', digest, size: sizeInBytes}};
            await client.setManifest({{schemaVersion: 2, config, layers: []}}, {{tag: '1'}});""")
        self.assertEqual(server.request('GET', '/v2/web/base/manifests/1').status, 200)

    def test_pyoci_builds_and_pushes(self):
        hansa_testing.make_layout(self.directory / 'layout')
        self.push_layout('web/python:1')
        (self.directory / 'app').mkdir()
        (self.directory / 'app/main.py').write_text('print(1)')
        self.run_client(
            installed('python/pyoci/bin/pyoci'),
            *f'build --context app --base-image {self.bearer.name}/web/python:1 --push'.split(),
            *f'--tag {self.bearer.name}/web/built:1 --username ci --password secret'.split(),
            REGISTRY_USERNAME='ci',
            REGISTRY_PASSWORD='secret',
        )
        self.assertEqual(self.bearer.request('GET', '/v2/web/built/manifests/1', user='ci').status, 200)

    def test_registry_api_v2_client_uploads_a_blob(self):
        server, digest = self.server(), hansa_testing.sha256(DATA)
        self.run_python(
            'registry-api-v2-client',
            f"""
            import asyncio, aiohttp
            from registry_api_v2_client.core.types import RegistryConfig
            from registry_api_v2_client.operations.blobs import upload_blob_chunked
            async def main():
                async with aiohttp.ClientSession() as session:
                    config = RegistryConfig(url='http://{server.name}')
                    await upload_blob_chunked(session, config, 'app', open('data', 'rb').read(), '{digest}')
            asyncio.run(main())""",
        )
        self.assertEqual(server.request('GET', f'/v2/app/blobs/{digest}').body, DATA)

    def test_appendlayer_uploads_a_blob(self):
        server = self.server(tls=self.tls)
        self.run_python(
            'appendlayer',
            f"import appendlayer; appendlayer.upload('{server.name}', 'app', None, open('data', 'rb').read())",
        )
        self.assertEqual(server.request('GET', f'/v2/app/blobs/{hansa_testing.sha256(DATA)}').body, DATA)

    def test_a_generated_client_reads_the_routes_of_a_repository_with_a_slash(self):
        server = self.server(config=scan_testing.config(path=str(self.directory / 'no-trivy')))
        server.push_image('payments/api', '1')
        (self.directory / 'generator.yaml').write_text('post_hooks: []')
        self.run_client(
            installed('python/openapi-python-client/bin/openapi-python-client'),
            *'generate --meta none --output-path generated --config generator.yaml --path'.split(),
            hansa_testing.ROOT / 'docs/reference/openapi.yaml',
        )
        self.run_python(
            'openapi-python-client',
            f"""
            from generated import Client
            from generated.api.content import push_mirror_arrival, scan_result
            for operation in (push_mirror_arrival, scan_result):
                answer = operation.sync_detailed('payments/api', '1', client=Client('http://{server.name}'))
                assert answer.status_code == 200 and answer.parsed, answer""",
        )
