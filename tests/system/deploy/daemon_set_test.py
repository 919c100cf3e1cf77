"""Checks the chart's DaemonSet of cache nodes, and runs its script for containerd without Kubernetes."""

import json
import os
import subprocess
import tomllib

import hansa_testing
import helm_chart

NAME = 'registry.example'
WITHOUT_TLS = {'tls': {'existingSecret': ''}}


def values(*changes):
    result = helm_chart.daemon_set_values()
    for change in changes:
        hansa_testing.merge(result, change)
    return result


def daemon_set(**settings):
    return {'cache': {'daemonSet': settings}}


def pod_of(objects):
    return helm_chart.workload(objects)['spec']['template']['spec']


def config_of(objects):
    return json.loads(helm_chart.config_map(objects)['data']['config.json'])


class Templates(hansa_testing.TestCase):
    def test_the_nodes_listen_on_their_workers_and_leave_a_fifth_of_the_disk(self):
        version = f'--kube-version={helm_chart.KUBERNETES_VERSION}'
        helm_chart.helm('lint', '--strict', version, helm_chart.CHART, values=values())
        objects = helm_chart.render(values())
        pod, config = pod_of(objects), config_of(objects)
        self.assertFalse({'Deployment', 'PodDisruptionBudget'} & {kind for kind, _ in objects})
        self.assertTrue(pod['hostNetwork'])
        self.assertNotIn('affinity', pod)
        self.assertNotIn('runAsUser', pod['containers'][0]['securityContext'])
        self.assertEqual(pod['containers'][0]['ports'][0]['containerPort'], config['http']['port'])
        self.assertEqual(objects['Service', 'hansa-pods']['spec']['ports'][0]['port'], config['http']['port'])
        self.assertEqual(config['cache']['url'], 'https://${env:HOST_IP}:5050')
        self.assertEqual(config['cache']['minFreeSpace'], '20%')

    def test_the_workers_files_are_touched_only_on_request(self):
        self.assertNotIn('hostPath', helm_chart.template(values(daemon_set(containerd={'registries': []}))).stdout)

    def test_without_tls_the_port_must_be_privileged(self):
        for port in (1024, 5050, 30000):
            refusal = helm_chart.template(values(WITHOUT_TLS, daemon_set(port=port)), check=False).stderr
            self.assertIn(f'any process that listens on port {port} of a worker receives its pull secrets', refusal)
        node, hosts = pod_of(helm_chart.render(values(WITHOUT_TLS, daemon_set(port=1023))))['containers']
        self.assertEqual(node['securityContext']['capabilities'], {'add': ['NET_BIND_SERVICE'], 'drop': ['ALL']})
        self.assertEqual(hosts['securityContext']['capabilities'], {'drop': ['ALL']})

    def test_bad_values_are_explained(self):
        for given, message in [
            (daemon_set(enabled=True), 'applies only if mode is cache'),
            (values(daemon_set(enabled=False)), 'set cache.daemonSet.enabled'),
            (values(daemon_set(containerd={'registries': [NAME]})), 'registries'),
            (values(daemon_set(containerd={'registries': ['https://../etc']})), 'registries'),
        ]:
            self.assertIn(message, helm_chart.template(given, check=False).stderr)


class HostsFile(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.hosts, self.authority = self.directory / 'certs.d', self.directory / 'ca.crt'
        self.file = self.hosts / NAME / 'hosts.toml'
        self.hosts.mkdir()
        self.authority.write_text('authority\n')

    def start(self, *changes):
        container = pod_of(helm_chart.render(values(*changes)))['containers'][1]
        variables = {one['name']: one['value'] for one in container['env']}
        if 'CACHE_NODE_CA' in variables:
            variables['CACHE_NODE_CA'] = str(self.authority)
        command = container['command'] + container['args']
        process = subprocess.Popen(
            command, cwd=self.hosts, env=os.environ | variables, stderr=subprocess.PIPE, text=True
        )
        self.addCleanup(process.kill)
        return process

    def test_the_file_equals_that_of_client_config_and_is_removed(self):
        for changes, url in [
            ([], 'https://localhost:5050'),
            ([WITHOUT_TLS, daemon_set(port=505)], 'http://127.0.0.1:505'),
        ]:
            process = self.start(*changes)
            hansa_testing.wait_for(self.file.exists, 30, 'the file is installed')
            words = ['client-config', 'containerd', '--server', f'https://{NAME}', '--cache-node', url]
            wanted = hansa_testing.run(hansa_testing.BINARY, *words).stdout
            self.assertEqual(self.file.read_text().splitlines()[1:], wanted.splitlines()[1:])
            if authority := tomllib.loads(wanted)['host'][url].get('ca'):
                self.assertEqual(self.file.with_name(authority).read_text(), 'authority\n')
            process.terminate()
            self.assertEqual((process.communicate()[1], process.returncode), ('', 0))
            self.assertEqual(list(self.hosts.iterdir()), [])

    def test_foreign_files_stay_as_they_are(self):
        self.file.parent.mkdir()
        for name in ('hosts.toml', 'ca.crt'):
            (foreign := self.file.with_name(name)).write_text('mine')
            process = self.start()
            self.assertIn('has files that this release did not install', process.communicate()[1])
            self.assertEqual(process.returncode, 1)
            self.assertEqual([file.read_text() for file in self.file.parent.iterdir()], ['mine'])
            foreign.unlink()
