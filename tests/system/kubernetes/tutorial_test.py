"""Runs the commands of docs/tutorials/kubernetes-for-teams.md as they are written, under a real kubelet.

The test replaces only the variables of step 1. It also stands in for the load balancer, the DNS and the browser.
"""

import contextlib
import http.client
import json
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import tarfile

import pytest

import hansa_testing
import helm_chart
import kubernetes_cluster
import openid_provider

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(2400)]
PAGE = hansa_testing.ROOT / 'docs/tutorials/kubernetes-for-teams.md'
HOST = 'registry.example.com'
URL = f'https://{HOST}'
STEP_SECONDS = 900
PEOPLE = {
    'owner': openid_provider.person('owner'),
    'developer': openid_provider.person('developer', groups=['developers']),
    'stranger': openid_provider.person('stranger'),
}


def blocks(text, language):
    return re.findall(rf'^```{language}\n(.*?)^```', text, re.M | re.S)


class Reader:
    """Follows the steps in their order. Each one gets a new shell that sees the node's /etc/hosts."""

    def __init__(self, cluster, directory, variables):
        first, *self.steps = re.split(r'^## \d+\. ', PAGE.read_text(), flags=re.M)[1:]
        [assignments] = blocks(first, 'sh')
        assert re.findall(r'^(\w+)=', assignments, re.M) == list(variables)
        self.cluster, self.directory = cluster, directory
        self.environment = cluster.environment | variables
        self.environment |= {
            'PATH': f'{kubernetes_cluster.PATH}:{hansa_testing.CLIENTS}',
            'HOME': str(directory),
            'SSL_CERT_FILE': str(directory / 'tls.crt'),
        }

    def follow(self, title, typed=''):
        step = self.steps.pop(0)
        assert step.startswith(title), step
        script = ''.join([f'cd {self.directory}\n', *blocks(step, 'sh')])
        enter = ['nsenter', '--mount', '--pid', f'--target={self.cluster.pid}']
        done = subprocess.run(
            [*enter, 'timeout', str(STEP_SECONDS), 'bash', '-e', '-o', 'pipefail', '-c', script],
            env=self.environment,
            input=typed,
            capture_output=True,
            text=True,
        )
        print(f'--- {title}\n{done.stdout[-5000:]}{done.stderr[-5000:]}')
        assert done.returncode == 0, self.describe()
        for output in blocks(step, 'text'):
            assert output.strip() in done.stdout
        return done.stdout

    def describe(self):
        commands = (
            'get pods --all-namespaces',
            'get events --all-namespaces --field-selector=type=Warning',
            'logs --namespace=registry --selector=app.kubernetes.io/instance=hansa --prefix --tail=30',
        )
        return ''.join(self.cluster.kubectl(*command.split(), check=False).stdout for command in commands)


class Browser(openid_provider.Visitor):
    """Reaches the registry's name at `address`."""

    def __init__(self, address, certificate):
        super().__init__()
        self.address, self.context = address, ssl.create_default_context(cafile=certificate)

    def connect(self, host):
        if host != HOST:
            return super().connect(host)
        connection = http.client.HTTPConnection(HOST)
        connection.sock = self.context.wrap_socket(
            socket.create_connection((self.address, 443), 60), server_hostname=HOST
        )
        return connection

    def sign_in(self, name):
        response = self.log_in(URL, name)
        assert response.status == 201, (name, response.status, response.body)

    def create_key(self):
        response = self.request('POST', f'{URL}/zot/auth/apikey', '{"label": "laptop"}', openid_provider.UI)
        assert response.status == 201, response.body
        return json.loads(response.body)['apiKey']

    def may_list_tags(self):
        return self.request('GET', f'{URL}/v2/web/shop/tags/list', None, openid_provider.UI).status == 200


def write_certificate(directory):
    options = f'-x509 -newkey rsa:2048 -nodes -days 90 -subj /CN={HOST} -addext subjectAltName=DNS:{HOST}'
    hansa_testing.run('openssl', 'req', *options.split(), '-keyout', 'tls.key', '-out', 'tls.crt', cwd=directory)
    return directory / 'tls.crt'


def write_app_image(directory):
    """Returns skopeo's name for an image with /bin/echo. The node does not have its layer yet."""
    with tarfile.open(directory / 'app.tar.gz', 'w:gz', dereference=True) as layer:
        for file in ('/bin/echo', *re.findall(r'/\S+', hansa_testing.run('ldd', '/bin/echo').stdout)):
            layer.add(file)
    return 'tarball:app.tar.gz'


@contextlib.contextmanager
def published(cluster, certificate):
    """Makes the node resolve the registry's name and trust its certificate. Yields the address of the Service."""
    service = ('service', 'hansa', '--namespace=registry')
    status = {'status': {'loadBalancer': {'ingress': [{'hostname': HOST}]}}}  # `helm --wait` needs it.
    cluster.kubectl('patch', *service, '--subresource=status', '--type=merge', '--patch', json.dumps(status))
    address = cluster.kubectl('get', *service, '--output=jsonpath={.spec.clusterIP}').stdout
    etc = pathlib.Path(f'/proc/{cluster.pid}/root/etc')
    hosts, trusted = (etc / 'hosts').read_text(), etc / 'containerd/certs.d' / HOST
    (etc / 'hosts').write_text(f'{hosts}{address} {HOST}\n')
    trusted.mkdir(parents=True, exist_ok=True)
    shutil.copy(certificate, trusted / 'ca.crt')
    try:
        yield address
    finally:
        (etc / 'hosts').write_text(hosts)
        shutil.rmtree(trusted)


def test_the_tutorial_leads_from_an_empty_cluster_to_a_pod_that_pulls(cluster, tmp_path):
    helm_chart.helm('version')  # Skips the test if helm is missing.
    certificate = write_certificate(tmp_path)
    cluster.add_volumes(3)
    with openid_provider.Provider(tmp_path / 'provider', [URL], PEOPLE, host=kubernetes_cluster.ADDRESS) as provider:
        variables = {
            'REGISTRY': HOST,
            'CHART': str(helm_chart.CHART),
            'HANSA_IMAGE': 'hansa',
            'HANSA_TAG': cluster.load_image(),
            'OIDC_ISSUER': provider.issuer,
            'OIDC_CLIENT_ID': 'oidc',
            'OIDC_CLIENT_SECRET': openid_provider.SECRET,
            'OIDC_SCOPES': 'openid, email, offline_access, groups',
            'EMAIL': PEOPLE['owner']['email'],
            'APP_IMAGE': write_app_image(tmp_path),
        }
        reader = Reader(cluster, tmp_path, variables)
        assert f'The registry is at {URL}.' in reader.follow('Install the chart')
        with published(cluster, certificate) as address:
            reader.follow("Publish the registry's name")
            assert 'web: created' in reader.follow('Define a team')
            reader.follow('Push from a pipeline')

            browsers = {name: Browser(address, certificate) for name in PEOPLE}
            assert not browsers['owner'].may_list_tags()
            for name, browser in browsers.items():
                browser.sign_in(name)
            assert [name for name, browser in browsers.items() if browser.may_list_tags()] == ['owner', 'developer']
            reader.follow('Log in with single sign-on', typed=browsers['owner'].create_key() + '\n')

            reader.follow('Pull the image in a pod')
        reader.follow('Clean up')
    assert reader.steps == []
