"""Checks the Helm chart with helm, and installs it on a real Kubernetes API server that has no nodes."""

import json
import re
import shutil
import ssl
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import pytest
import yaml

import chart_schema
import hansa_testing
import helm_chart
import store_servers

API_SERVER = hansa_testing.CLIENTS / 'kubernetes/bin/kube-apiserver'
ROUTE_CHECK = hansa_testing.CLIENTS / 'httproute-check'
JOBS = ('hansa-check', 'hansa-teams', 'hansa-backup', 'hansa-restore')
TOKEN = 'administrator-token'
START_SECONDS = 300
ADMISSION = '/apis/admissionregistration.k8s.io/v1'
ACCOUNT_TOKEN = '/var/run/secrets/kubernetes.io/serviceaccount/token'
BUCKET = {'storage': {'storageDriver': {'name': 's3', 'bucket': 'images'}}}
RESTRICTED = {'image': 'a', 'securityContext': {'allowPrivilegeEscalation': False, 'capabilities': {'drop': ['ALL']}}}
# Every optional part of the pod that the guide does not use.
EXTRAS = {
    'tls': {'existingSecret': 'tls'},
    'antiAffinity': 'preferred',
    'imagePullSecrets': [{'name': 'pull'}],
    'nodeSelector': {'disk': 'ssd'},
    'tolerations': [{'operator': 'Exists'}],
    'podLabels': {'team': 'a'},
    'podAnnotations': {'note': 'b'},
    'env': [{'name': 'A', 'value': '1'}],
    'extraVolumes': [{'name': 'more', 'emptyDir': {}}],
    'extraVolumeMounts': [{'name': 'more', 'mountPath': '/more'}],
    'image': {'digest': hansa_testing.sha256(b'')},
    'service': {
        'type': 'LoadBalancer',
        'annotations': {'note': 'c'},
        'externalTrafficPolicy': 'Local',
        'loadBalancerSourceRanges': ['192.0.2.0/24'],
    },
    'ingress': {'enabled': True, 'host': 'old.example'},
    'commonLabels': {'team': 'b', 'release': 'c', 'cost': '1'},
    'initContainers': [{'name': 'first', 'volumeMounts': [{'name': 'data', 'mountPath': '/data'}]} | RESTRICTED],
    'extraContainers': [{'name': 'second'} | RESTRICTED],
    'teams': {'file': 'namespaces: []'},
    'backup': {'enabled': True, 'existingClaim': 'backups', 'timeZone': 'Etc/UTC'},
    'monitoring': {'serviceMonitor': {'tlsConfig': {'serverName': 'registry.example'}}},
}


class Templates(hansa_testing.TestCase):
    def test_lint_passes_in_all_modes(self):
        for values in ({}, *map(helm_chart.guide_values, ('disk', 'ingress', 'files', 'bucket', 'cache'))):
            helm_chart.helm(
                'lint', '--strict', f'--kube-version={helm_chart.KUBERNETES_VERSION}', helm_chart.CHART, values=values
            )

    def test_the_chart_and_the_compose_file_name_this_version(self):
        version = hansa_testing.run(hansa_testing.BINARY, 'version').stdout.split()[1]
        self.assertEqual(yaml.safe_load((helm_chart.CHART / 'Chart.yaml').read_text())['appVersion'], version)
        self.assertIn(f'hansa:{version}}}', (hansa_testing.ROOT / 'deploy/compose/compose.yaml').read_text())

    def test_no_proxy_is_trusted_unless_the_values_name_it(self):
        self.assertNotIn('trustedProxies', helm_chart.template({}).stdout)
        self.assertRegex(
            helm_chart.template({'trustedProxies': ['10.42.7.0/24']}).stdout, r'trustedProxies\W+10\.42\.7\.0/24'
        )

    def test_each_host_of_the_ingress_is_routed_and_listed(self):
        hosts = ['new.example', 'old.example']
        objects = helm_chart.render(
            {'ingress': {'enabled': True, 'host': hosts[0], 'extraHosts': hosts[1:], 'tlsSecret': 'tls'}}
        )
        [ingress] = [item['spec'] for (kind, _), item in objects.items() if kind == 'Ingress']
        self.assertEqual(([rule['host'] for rule in ingress['rules']], ingress['tls'][0]['hosts']), (hosts, hosts))
        config = json.loads(helm_chart.config_map(objects)['data']['config.json'])
        self.assertEqual(config['http']['externalUrl'], [f'https://{host}' for host in hosts])

    def test_bandwidth_needs_a_unit_and_is_never_guessed(self):
        def limits(values):
            return json.loads(helm_chart.config_map(helm_chart.render(values))['data']['config.json'])['http'].get(
                'limits', {}
            )

        for mode, rate in [('disk', '10Gbit/s'), ('bucket', '2.5Gbit/s'), ('cache', '500MiB/s')]:
            self.assertNotIn('bandwidth', limits(helm_chart.guide_values(mode)))
            self.assertEqual(limits(helm_chart.guide_values(mode) | {'bandwidth': rate})['bandwidth'], rate)
        for rate in (1000, '1000', '10G', '10Gbit', '10Gb/s', '-1Gbit/s'):
            self.assertIn('bandwidth', helm_chart.template({'bandwidth': rate}, check=False).stderr)

    def test_bad_values_are_explained(self):
        monitor = {'serviceMonitor': {'enabled': True}}
        cache, daemon_set = helm_chart.guide_values('cache'), helm_chart.daemon_set_values()
        for values, message in [
            ({'replicas': 3}, "'replicas' not allowed"),
            ({'mode': 's3'}, "'disk', 'bucket'"),
            ({'replicaCount': 2}, 'at least 3'),
            ({'mode': 'bucket'}, 'storageDriver is missing'),
            ({'config': BUCKET}, 'set mode to bucket'),
            ({'config': {'http': {'port': 80}}}, 'config.http.port is set by the chart'),
            ({'disk': {'blobReplicas': 4}}, 'exceeds replicaCount'),
            ({'disk': {'blobReplicas': 1}}, 'blobReplicas'),
            ({'mode': 'cache'}, 'cache.existingSecret is missing'),
            ({'disk': {'scaleDownFrom': 3}}, 'set it to 0'),
            ({'clusterSecret': {'acceptedKey': 'secret'}}, 'equals clusterSecret.key'),
            ({'clusterSecret': {'existingSecret': ''}}, 'would generate new Secrets'),
            ({'logins': {'existingSecret': ''}}, 'would generate new Secrets'),
            ({'logins': {'enabled': False}}, 'without logins and access rules'),
            ({'logins': {'enabled': False}, 'config': {'http': {'auth': {'failDelay': 1}}}}, 'without logins and'),
            ({'ingress': {'enabled': True}}, 'ingress.host is missing'),
            ({'httpRoute': {'enabled': True}}, 'httpRoute.parentRefs is missing'),
            ({'httpRoute': {'enabled': True, 'parentRefs': [{'name': 'a'}]}}, 'httpRoute.hostnames is missing'),
            ({'httpRoute': {'timeout': '1d'}}, '/httpRoute/timeout'),
            ({'service': {'nodePort': 30500}}, 'NodePort or LoadBalancer'),
            ({'service': {'type': 'NodePort', 'loadBalancerSourceRanges': ['::/0']}}, 'type is LoadBalancer'),
            ({'commonLabels': {'app.kubernetes.io/name': 'a'}}, 'remove it from commonLabels'),
            ({'autoscaling': {'enabled': True}}, 'without a drain can lose images'),
            (daemon_set | {'autoscaling': {'enabled': True}}, 'one pod on each worker'),
            (daemon_set | {'networkPolicy': {'enabled': True}}, 'use their firewall'),
            (cache | {'autoscaling': {'enabled': True, 'minReplicas': 7}}, 'exceeds autoscaling.maxReplicas'),
            (cache | {'autoscaling': {'enabled': True}, 'resources': None}, 'needs resources.requests.cpu'),
            (cache | {'teams': {'file': 'a'}}, 'do not apply to cache nodes'),
            ({'disk': {'jobPod': 3}}, 'names no pod'),
            ({'backup': {'enabled': True}}, 'have no destination'),
            ({'backup': {'enabled': True, 'destination': '/mnt'}}, 'has no volume for it'),
            ({'backup': {'enabled': True, 'destination': '/mnt', 'existingClaim': 'a'}}, 'has no volume for it'),
            ({'teams': {'file': 'teams.yaml'}}, 'use --set-file'),
            ({'networkPolicy': {'from': [{'podSelector': {}}]}}, 'restricts nothing'),
            ({'backup': {'existingClaim': 'a', 'restore': {'enabled': True}}}, 'disk.maintenance=true'),
            ({'monitoring': monitor, 'tls': {'existingSecret': 'a'}}, 'tlsConfig is missing'),
        ]:
            self.assertIn(message, helm_chart.template(values, check=False).stderr)

    def test_other_logins_or_access_rules_replace_the_password_file(self):
        for http in (
            {'auth': {'localUsers': True}},
            {'accessControl': {'repositories': {'**': {'anonymousPolicy': ['read']}}}},
        ):
            objects = helm_chart.render({'logins': {'enabled': False}, 'config': {'http': http}})
            config = json.loads(helm_chart.config_map(objects)['data']['config.json'])
            self.assertEqual(config['http'], {'address': '0.0.0.0', 'port': 5000} | http)

    def test_the_schema_has_the_current_keys_of_the_configuration(self):
        text = chart_schema.FILE.read_text()
        self.assertTrue(text == chart_schema.updated(text, hansa_testing.BINARY), 'run ./dev reference')

    def test_a_mistyped_key_of_the_configuration_is_refused_with_its_path(self):
        for config, message in [
            ({'http': {'auth': {'localUser': True}}}, "'/config/http/auth'.*'localUser'"),
            ({'http': {'accessControl': {'repositories': {'**': {'policies': [{'user': 'a'}]}}}}}, "/0'.*'user'"),
            ({'log': 'debug'}, "'/config/log'.*object"),
            # Hansa would accept this spelling, which the chart's check of the keys that it sets would miss.
            ({'storage': {'rootdirectory': '/a'}}, "'rootdirectory'"),
        ]:
            self.assertRegex(helm_chart.template({'config': config}, check=False).stderr, message)
        helm_chart.template({'config': {'http': {'auth': {'localUsers': '${env:USERS}'}}, 'extensions': {'ui': None}}})

    def test_a_new_configuration_restarts_the_pods_but_a_new_pod_does_not(self):
        def pod(values):
            return helm_chart.workload(helm_chart.render(values))['spec']['template']

        self.assertEqual(pod({}), pod({'replicaCount': 4}))
        self.assertNotEqual(pod({}), pod({'config': {'log': {'level': 'debug'}}}))

    def test_replicas_change_without_a_restart_and_zones_come_from_a_label(self):
        disk = {'blobReplicas': 2, 'zoneLabel': 'topology.kubernetes.io/zone'}
        objects = helm_chart.render({'disk': disk})
        cluster = json.loads(helm_chart.config_map(objects)['data']['config.json'])['cluster']
        self.assertEqual((cluster['replicas'], cluster['node']['zone']), ('2', '${env:POD_ZONE}'))
        pod = helm_chart.workload(objects)['spec']['template']
        self.assertIn(
            {'name': 'POD_ZONE', 'valueFrom': {'fieldRef': {'fieldPath': f"metadata.labels['{disk['zoneLabel']}']"}}},
            pod['spec']['containers'][0]['env'],
        )
        self.assertEqual(
            [rule['topologyKey'] for rule in pod['spec']['topologySpreadConstraints']], [disk['zoneLabel']]
        )
        self.assertEqual(
            pod, helm_chart.workload(helm_chart.render({'disk': disk | {'blobReplicas': 'all'}}))['spec']['template']
        )

    def test_existing_secrets_replace_the_generated_ones(self):
        objects = helm_chart.render({'clusterSecret': {'existingSecret': 'one'}, 'logins': {'existingSecret': 'two'}})
        self.assertNotIn('Secret', [kind for kind, _ in objects])
        volumes = helm_chart.workload(objects)['spec']['template']['spec']['volumes']
        self.assertEqual([volume['secret']['secretName'] for volume in volumes if 'secret' in volume], ['one', 'two'])

    def test_the_token_of_the_service_account_is_mounted_only_on_demand(self):
        def sources(values):
            volumes = helm_chart.workload(helm_chart.render(values))['spec']['template']['spec']['volumes']
            return [
                kind
                for volume in volumes
                for source in volume.get('projected', {}).get('sources', [])
                for kind in source
            ]

        self.assertEqual(sources({}), ['configMap'])
        for values in (
            {'serviceAccount': {'mountToken': True}},
            {'config': {'http': {'auth': {'bearer': {'oidc': [{'tokenFile': ACCOUNT_TOKEN}]}}}}},
        ):
            self.assertEqual(sources(values), ['configMap', 'serviceAccountToken'])

    def test_the_alerts_gain_only_links_and_labels_and_the_dashboard_is_unchanged(self):
        values, source = helm_chart.guide_values('disk'), hansa_testing.ROOT / 'deploy/monitoring'
        expected = yaml.safe_load((source / 'alerts.yml').read_text())
        plain = helm_chart.render({'monitoring': {'alerts': {'enabled': True}}})
        self.assertEqual(plain['PrometheusRule', 'hansa']['spec'], expected)
        for rule in (rule for group in expected['groups'] for rule in group['rules'] if 'alert' in rule):
            rule['labels']['team'] = 'platform'
            path = rule['annotations']['runbook_url']
            rule['annotations']['runbook_url'] = f'https://git.example/hansa/blob/v0.1.0/{path}'
        values['monitoring']['alerts']['labels']['severity'] = 'none'
        objects = helm_chart.render(values)
        self.assertEqual(objects['PrometheusRule', 'hansa']['spec'], expected)
        self.assertEqual(
            objects['ConfigMap', 'hansa-dashboard']['data']['hansa.json'], (source / 'dashboard.json').read_text()
        )

    def test_the_links_of_the_alerts_default_to_the_sources_of_the_chart(self):
        chart = shutil.copytree(helm_chart.CHART, self.directory / 'hansa')
        metadata = yaml.safe_load((chart / 'Chart.yaml').read_text()) | {'sources': ['https://git.example/a']}
        (chart / 'Chart.yaml').write_text(yaml.safe_dump(metadata))
        self.assertIn(
            f'runbook_url: https://git.example/a/blob/v{metadata["appVersion"]}/docs/how-to/runbook.md#',
            helm_chart.template({'monitoring': {'alerts': {'enabled': True}}}, chart=chart).stdout,
        )

    def test_the_readme_names_every_value_and_its_example_is_valid(self):
        readme = helm_chart.helm('show', 'readme', helm_chart.CHART).stdout
        for name in yaml.safe_load((helm_chart.CHART / 'values.yaml').read_text()):
            self.assertIn(f'`{name}`', readme)
        helm_chart.template(yaml.safe_load(re.search(r'```yaml\n(.*?)```', readme, re.S)[1]))

    def test_the_route_has_the_types_of_the_gateway_api_and_allows_long_requests(self):
        if not ROUTE_CHECK.exists():
            hansa_testing.missing_tool('httproute-check is not built; run ./dev clients')
        objects = helm_chart.render(helm_chart.guide_values('disk') | {'ingress': EXTRAS['ingress']})
        route = objects['HTTPRoute', 'hansa']
        self.assertEqual(json.loads(hansa_testing.run(ROUTE_CHECK, stdin=json.dumps(route)).stdout), route['spec'])
        mistyped = json.dumps(route).replace('backendRequest', 'backendrequest')
        self.assertIn('unknown field', hansa_testing.run(ROUTE_CHECK, stdin=mistyped, check=False).stderr)
        [rule] = route['spec']['rules']
        self.assertEqual(rule['timeouts'], {'request': '24h', 'backendRequest': '24h'})
        [backend] = rule['backendRefs']
        self.assertEqual(objects['Service', backend['name']]['spec']['ports'][0]['port'], backend['port'])
        config = json.loads(helm_chart.config_map(objects)['data']['config.json'])
        self.assertEqual(config['http']['externalUrl'], ['https://registry.example', 'http://old.example'])
        values = helm_chart.guide_values('cache') | {'httpRoute': route['spec'] | {'enabled': True, 'timeout': ''}}
        del values['httpRoute']['rules']
        self.assertNotIn('timeouts', helm_chart.render(values)['HTTPRoute', 'hansa']['spec']['rules'][0])

    def test_the_network_policy_opens_the_ports_of_the_members_only_to_the_release(self):
        def matches(selector, labels):
            return selector['matchLabels'].items() <= labels.items() and all(
                labels.get(one['key']) in one['values'] for one in selector.get('matchExpressions', [])
            )

        def open_ports(policy, labels):
            return {
                port['port']
                for rule in policy['ingress']
                if 'from' not in rule or any(matches(peer['podSelector'], labels) for peer in rule['from'])
                for port in rule['ports']
            }

        objects = helm_chart.render(EXTRAS | {'networkPolicy': {'enabled': True}})
        policy, pods = objects['NetworkPolicy', 'hansa']['spec'], helm_chart.pod_templates(objects)
        ports = {port['containerPort'] for port in pods['hansa']['spec']['containers'][0]['ports']}
        for pod in pods.values():
            labels = pod['metadata']['labels']
            self.assertTrue(matches(policy['podSelector'], labels))
            self.assertEqual(open_ports(policy, labels), ports)
            self.assertEqual(open_ports(policy, labels | {'app.kubernetes.io/instance': 'other'}), {5000})
        clients = [{'podSelector': {'matchLabels': {'app': 'gateway'}}}]
        objects = helm_chart.render({'networkPolicy': {'enabled': True, 'from': clients}})
        policy = objects['NetworkPolicy', 'hansa']['spec']
        self.assertEqual([open_ports(policy, {'app': app}) for app in ('gateway', 'other')], [{5000}, set()])

    def test_common_labels_are_on_all_objects_and_pods_but_in_no_selector(self):
        values = helm_chart.guide_values('disk')
        before = helm_chart.workload(helm_chart.render(values))['spec']
        hansa_testing.merge(values, EXTRAS)
        objects = helm_chart.render(values)
        for one in (*objects.values(), *helm_chart.pod_templates(objects).values()):
            self.assertEqual(one['metadata']['labels']['cost'], '1', one['metadata'])
        after = helm_chart.workload(objects)['spec']
        for immutable in ('selector', 'volumeClaimTemplates'):
            self.assertEqual(after[immutable], before[immutable])
        # A more specific value wins.
        self.assertEqual(after['template']['metadata']['labels']['team'], 'a')
        self.assertEqual(objects['PrometheusRule', 'hansa']['metadata']['labels']['release'], 'kube-prometheus-stack')

    def test_further_objects_containers_and_fields_of_the_service_are_added(self):
        extra = [
            {'kind': 'ConfigMap', 'metadata': {'name': '{{ .Release.Name }}-map'}},
            'kind: ConfigMap\nmetadata: {name: {{ .Release.Name }}-text}',
        ]
        objects = helm_chart.render(
            EXTRAS | {'extraObjects': extra, 'service': EXTRAS['service'] | {'nodePort': 30500}}
        )
        self.assertLessEqual({('ConfigMap', 'hansa-map'), ('ConfigMap', 'hansa-text')}, objects.keys())
        pods = {name: pod['spec'] for name, pod in helm_chart.pod_templates(objects).items()}
        self.assertEqual([one['name'] for one in pods['hansa']['containers']], ['hansa', 'second'])
        for name in ('hansa', 'hansa-check'):
            self.assertEqual(pods[name]['initContainers'], EXTRAS['initContainers'])
        service = objects['Service', 'hansa']['spec']
        self.assertEqual(service['ports'][0]['nodePort'], 30500)
        for key in ('externalTrafficPolicy', 'loadBalancerSourceRanges'):
            self.assertEqual(service[key], EXTRAS['service'][key])

    def test_the_autoscaler_owns_the_count_of_a_deployment(self):
        for mode in ('bucket', 'cache'):
            objects = helm_chart.render(helm_chart.guide_values(mode) | {'autoscaling': {'enabled': True}})
            target = objects['HorizontalPodAutoscaler', 'hansa']['spec']['scaleTargetRef']
            self.assertNotIn('replicas', objects[target['kind'], target['name']]['spec'])

    def test_on_disks_the_jobs_get_no_secret_of_the_pods_and_the_pods_none_of_the_backups(self):
        objects = helm_chart.render(EXTRAS | helm_chart.backup_values() | {'disk': {'jobPod': 2}})
        pods = helm_chart.pod_templates(objects)
        self.assertNotIn('hansa-backup', json.dumps(pods['hansa']))
        self.assertFalse({'Role', 'ClusterRole'} & {kind for kind, _ in objects})
        for name in ('hansa-teams', 'hansa-backup'):
            spec = pods[name]['spec']
            self.assertFalse(spec['automountServiceAccountToken'])
            self.assertNotIn('secret', json.dumps(spec['volumes']))
            self.assertTrue(all(mount['readOnly'] for mount in spec['containers'][0]['volumeMounts']))
            self.assertEqual(spec['volumes'][0]['persistentVolumeClaim'], {'claimName': 'data-hansa-2'})
            self.assertIn('"hansa-2"', json.dumps(spec['affinity']['podAffinity']))

    def test_nothing_else_touches_a_registry_that_is_being_restored(self):
        for mode in ('disk', 'bucket'):
            values = helm_chart.guide_values(mode) | helm_chart.backup_values() | {'teams': EXTRAS['teams']}
            hansa_testing.merge(values, helm_chart.restore_values(mode) | {'autoscaling': {'enabled': mode != 'disk'}})
            objects = helm_chart.render(values)
            self.assertEqual(set(helm_chart.pod_templates(objects)), {'hansa', *JOBS} - {'hansa-teams'})
            self.assertTrue(objects['CronJob', 'hansa-backup']['spec']['suspend'])
            self.assertNotIn(('HorizontalPodAutoscaler', 'hansa'), objects)

    def test_the_names_of_the_jobs_fit_with_the_longest_name_of_a_release(self):
        values = EXTRAS | {'fullnameOverride': 'a' * 52}
        for kind, name in helm_chart.render(values):
            self.assertLessEqual(len(name), {'CronJob': 52, 'Job': 63}.get(kind, 253))


@pytest.mark.slow
@pytest.mark.release_only
class ApiServer(hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        if not API_SERVER.exists() or not shutil.which('etcd'):
            hansa_testing.missing_tool('kube-apiserver or etcd is not installed; ./dev test installs them')
        self.tls, self.url = (
            hansa_testing.Certificates(self.directory),
            f'https://127.0.0.1:{hansa_testing.free_port()}',
        )
        etcd, peer = (f'http://127.0.0.1:{hansa_testing.free_port()}' for _ in range(2))
        (self.directory / 'tokens').write_text(f'{TOKEN},admin,admin,system:masters\n')
        self.spawn(
            'etcd',
            '--data-dir=etcd',
            f'--listen-client-urls={etcd}',
            f'--advertise-client-urls={etcd}',
            f'--listen-peer-urls={peer}',
        )
        server = self.spawn(
            API_SERVER,
            f'--etcd-servers={etcd}',
            '--bind-address=127.0.0.1',
            f'--secure-port={self.url.split(":")[2]}',
            '--advertise-address=192.0.2.1',
            '--endpoint-reconciler-type=none',
            '--service-cluster-ip-range=10.0.0.0/24',
            f'--tls-cert-file={self.tls.cert}',
            f'--tls-private-key-file={self.tls.key}',
            '--token-auth-file=tokens',
            '--service-account-issuer=https://issuer.example',
            f'--service-account-key-file={self.tls.cert}',
            f'--service-account-signing-key-file={self.tls.key}',
            '--enable-priority-and-fairness=false',
            '--watch-cache=false',
        )
        self.context = ssl.create_default_context(cafile=self.tls.ca)
        hansa_testing.wait_for(
            lambda: server.poll() is not None or self.request('/readyz')[0] == 200, START_SECONDS, 'the API server'
        )
        self.assertIsNone(server.poll(), (self.directory / 'log').read_text()[-3000:])
        for kind in ('ServiceMonitor', 'PrometheusRule'):
            self.define('monitoring.coreos.com', kind)
        self.define('gateway.networking.k8s.io', 'HTTPRoute')

    def spawn(self, *command):
        with open(self.directory / 'log', 'ab') as log:
            process = subprocess.Popen(
                command, cwd=self.directory, stdout=log, stderr=log, preexec_fn=store_servers.end_with_parent
            )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def request(self, path, body=None, method=None):
        """Sends GET, or POST if there is a body. Returns (status, text)."""
        kind = 'application/merge-patch+json' if method == 'PATCH' else 'application/json'
        headers = {'Authorization': f'Bearer {TOKEN}', 'Content-Type': kind}
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(), headers, method=method)
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.context)
        )
        try:
            with opener.open(request, timeout=60) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def create(self, path, body):
        status, text = self.request(path, body)
        self.assertEqual(status, 201, text)

    def define(self, group, kind):
        """Defines a kind without its schema."""
        plural = kind.lower() + 's'
        schema = {'openAPIV3Schema': {'type': 'object', 'x-kubernetes-preserve-unknown-fields': True}}
        self.create(
            '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
            {
                'metadata': {'name': f'{plural}.{group}', 'annotations': {'api-approved.kubernetes.io': 'unapproved'}},
                'spec': {
                    'group': group,
                    'scope': 'Namespaced',
                    'names': {'kind': kind, 'plural': plural},
                    'versions': [{'name': 'v1', 'served': True, 'storage': True, 'schema': schema}],
                },
            },
        )
        hansa_testing.wait_for(
            lambda: plural in self.request(f'/apis/{group}/v1')[1], START_SECONDS, f'{kind} is served'
        )

    def helm(self, namespace, *words, **options):
        return helm_chart.helm(
            *words,
            f'--namespace={namespace}',
            '--kubeconfig=/dev/null',
            f'--kube-apiserver={self.url}',
            f'--kube-token={TOKEN}',
            f'--kube-ca-file={self.tls.ca}',
            **options,
        )

    def install(self, namespace, values, check=True, chart=helm_chart.CHART):
        """Skips the hooks of an upgrade, because no node would run their Jobs."""
        exists = self.helm(namespace, 'status', 'hansa', check=False).returncode == 0
        words = ('upgrade', '--no-hooks') if exists else ('install', '--create-namespace')
        return self.helm(namespace, *words, 'hansa', chart, values=values, check=check)

    def patch_secret(self, namespace, name, change):
        status, text = self.request(f'/api/v1/namespaces/{namespace}/secrets/hansa-{name}', change, 'PATCH')
        self.assertEqual(status, 200, text)

    def edit_secrets(self, namespace, user):
        self.patch_secret(namespace, 'logins', {'stringData': {'htpasswd': f'{user}:hash\n'}})
        self.patch_secret(namespace, 'cluster', {'stringData': {'next': user * 8}})
        return self.generated_secrets(namespace)

    def check_rollback_keeps_edits(self, namespace):
        values = {'checks': {'job': False}}
        edited = self.edit_secrets(namespace, 'leaver')
        self.helm(namespace, 'upgrade', 'hansa', helm_chart.CHART, values=values)
        self.assertEqual(self.generated_secrets(namespace), edited)
        edited = self.edit_secrets(namespace, 'joiner')
        self.helm(namespace, 'upgrade', 'hansa', helm_chart.CHART, values=values | {'replicaCount': 4})
        self.helm(namespace, 'rollback', 'hansa')
        self.assertEqual(self.generated_secrets(namespace), edited)
        return edited

    def test_a_rollback_leaves_the_secrets_alone(self):
        self.install('new', {'checks': {'job': False}})
        edited = self.check_rollback_keeps_edits('new')
        self.helm('new', 'rollback', 'hansa', '1')
        self.helm('new', 'uninstall', 'hansa')
        self.install('new', {})
        self.assertEqual(self.generated_secrets('new'), edited)
        self.assertEqual(json.loads(self.request(f'{ADMISSION}/validatingadmissionpolicies')[1])['items'], [])

    def install_first_release(self, namespace, values):
        """Returns the chart."""
        earlier = self.directory / f'earlier-{namespace}'
        shutil.copytree(helm_chart.CHART, earlier, ignore=shutil.ignore_patterns('rollbackpolicy.yaml'))
        shutil.copy(hansa_testing.ROOT / 'tests/data/chart-0.1.0/secrets.yaml', earlier / 'templates')
        # Helm 3 applied on the client's side, and Helm 4 continues so for such a release.
        self.helm(namespace, 'install', '--create-namespace', '--server-side=false', 'hansa', earlier, values=values)
        return earlier

    def await_policy(self, namespace, in_force):
        """Admission comes before the check whether the Secret exists."""
        path = f'/api/v1/namespaces/{namespace}/secrets?dryRun=All&fieldManager=helm'
        hansa_testing.wait_for(
            lambda: (
                self.request(path, {'metadata': {'name': 'hansa-logins'}})[0] in ({422} if in_force else {201, 409})
            ),
            START_SECONDS,
            'the policy is in force' if in_force else 'the policy has ended',
        )

    def test_the_first_release_is_guarded_even_if_its_generated_secrets_are_gone(self):
        values = {'checks': {'job': False}}
        own = {'clusterSecret': {'existingSecret': 'own-cluster'}, 'logins': {'existingSecret': 'own-logins'}}
        self.install_first_release('old', values)
        secrets = '/api/v1/namespaces/old/secrets'
        for name in ('cluster', 'logins'):
            self.assertEqual(self.request(f'{secrets}/hansa-{name}', method='DELETE')[0], 200)
        self.install('old', values | own)
        self.assertEqual(len(json.loads(self.request(f'{ADMISSION}/validatingadmissionpolicies')[1])['items']), 1)
        self.await_policy('old', in_force=True)
        refused = self.helm('old', 'rollback', 'hansa', '1', check=False)
        self.assertIn('would bring back old logins', refused.stderr)
        self.assertEqual(self.request(f'{secrets}/hansa-logins')[0], 404)

    def test_the_first_release_is_guarded_when_an_installation_continues_its_history(self):
        values = {'checks': {'job': False}}
        self.install_first_release('old', values)
        edited = self.edit_secrets('old', 'joiner')
        self.helm('old', 'uninstall', '--keep-history', 'hansa')
        self.helm('old', 'install', '--replace', 'hansa', helm_chart.CHART, values=values)
        self.await_policy('old', in_force=True)
        self.helm('old', 'rollback', 'hansa', '1', check=False)
        self.assertEqual(self.generated_secrets('old'), edited)

    def test_the_remedy_of_old_clusters_leaves_no_revision_with_a_copy(self):
        values = {'checks': {'job': False}}
        self.install_first_release('old', values)
        edited = self.edit_secrets('old', 'joiner')
        # No API server that old is available, so a copy of the chart is told the version.
        outdated = shutil.copytree(helm_chart.CHART, self.directory / 'outdated')
        policy = outdated / 'templates/rollbackpolicy.yaml'
        policy.write_text(policy.read_text().replace('.Capabilities.KubeVersion.Version', '"v1.29.15-eks-1"'))
        refused = self.install('old', values, check=False, chart=outdated)
        selector = refused.stderr.split('kubectl -n old delete secret -l ')[1].split()[0]
        self.install('old', {'checks': {'job': False, 'admissionPolicy': False}}, chart=outdated)
        self.request(f'/api/v1/namespaces/old/secrets?labelSelector={urllib.parse.quote(selector)}', method='DELETE')
        history = json.loads(self.helm('old', 'history', 'hansa', '--output=json').stdout)
        self.assertEqual([revision['revision'] for revision in history], [2])
        self.assertNotIn('kind: Secret', self.helm('old', 'get', 'manifest', 'hansa').stdout)
        self.assertEqual(self.generated_secrets('old'), edited)

    def test_no_upgrade_of_the_first_release_leaves_its_old_logins_unguarded(self):
        values = {'checks': {'job': False}}
        self.install_first_release('old', values)
        edited = self.edit_secrets('old', 'joiner')
        self.install('old', {'checks': {'job': False, 'admissionPolicy': False}})
        self.install('old', values)  # It skips the hooks.
        self.await_policy('old', in_force=True)
        for _ in range(2):
            self.helm('old', 'rollback', 'hansa', '1', check=False)
            self.assertEqual(self.generated_secrets('old'), edited)

        logins = '/api/v1/namespaces/old/secrets/hansa-logins'
        self.request(logins, method='DELETE')
        refused = self.helm('old', 'rollback', 'hansa', '1', check=False)
        self.assertIn('would bring back old logins', refused.stderr)
        self.assertEqual(self.request(logins)[0], 404)
        self.helm('old', 'upgrade', 'hansa', helm_chart.CHART, values=values)
        self.assertIn('admin-password', self.generated_secrets('old')[1])
        self.await_policy('old', in_force=True)

    def test_a_rollback_leaves_the_secrets_of_the_first_release_alone(self):
        values = {'checks': {'job': False}}
        earlier = self.install_first_release('old', values)
        # `kubectl replace` drops the annotation without which Helm would delete the Secret.
        self.patch_secret('old', 'logins', {'metadata': {'annotations': {'helm.sh/resource-policy': None}}})
        self.assertIn('annotate secret hansa-logins', self.install('old', values, check=False).stderr)
        self.patch_secret('old', 'logins', {'metadata': {'annotations': {'helm.sh/resource-policy': 'keep'}}})
        edited = self.check_rollback_keeps_edits('old')
        self.await_policy('old', in_force=True)
        # The first revision has a copy of the Secrets. Helm applies it differently when it repeats a rollback.
        for options in ((), (), ('--no-hooks',), ('--server-side=true', '--force-conflicts'), ('--force-replace',)):
            refused = self.helm('old', 'rollback', 'hansa', '1', *options, check=False)
            self.assertEqual(self.generated_secrets('old'), edited, options)
            self.assertIn('would bring back old logins', refused.stderr)
        self.install('old', values, chart=earlier)
        self.assertEqual(self.generated_secrets('old'), edited)
        # A copy that is still current is harmless.
        self.helm('old', 'upgrade', 'hansa', helm_chart.CHART, values=values)
        self.helm('old', 'rollback', 'hansa')
        self.assertEqual(self.generated_secrets('old'), edited)
        # Nothing but the policy keeps the old copy away.
        self.request(f'{ADMISSION}/validatingadmissionpolicybindings', method='DELETE')
        self.await_policy('old', in_force=False)
        self.helm('old', 'rollback', 'hansa', '5')  # It repeats the first revision, which Helm has dropped by now.
        self.assertNotEqual(self.generated_secrets('old'), edited)

    def generated_secrets(self, namespace):
        return [
            json.loads(self.request(f'/api/v1/namespaces/{namespace}/secrets/hansa-{name}')[1])['data']
            for name in ('cluster', 'logins')
        ]

    def check_pod(self, namespace, values):
        """Creates the pods as the controllers would, because the Pod Security level is enforced only for pods."""
        objects = helm_chart.render(values)
        for name, pod in helm_chart.pod_templates(objects).items():
            if name == 'hansa' and 'volumeClaimTemplates' in helm_chart.workload(objects)['spec']:
                pod['spec']['volumes'].append({'name': 'data', 'persistentVolumeClaim': {'claimName': 'a'}})
            self.check_template(namespace, pod)

    def check_template(self, namespace, pod):
        pod['metadata']['name'] = 'hansa-0'
        path = f'/api/v1/namespaces/{namespace}/pods?dryRun=All&fieldValidation=Strict'
        self.create(path, pod)
        del pod['spec']['securityContext']
        self.assertIn('violates PodSecurity', self.request(path, pod)[1])

    def test_both_modes_are_installed_and_upgraded_at_the_restricted_level(self):
        for mode, other in (('disk', 'bucket'), ('bucket', 'disk')):
            labels = {'pod-security.kubernetes.io/enforce': 'restricted'}
            self.create('/api/v1/namespaces', {'metadata': {'name': mode, 'labels': labels}})
            self.create(f'/api/v1/namespaces/{mode}/serviceaccounts', {'metadata': {'name': 'default'}})
            values = helm_chart.guide_values(mode) | {'disk': {'storageClass': 'fast'}}
            installed = self.install(mode, values)
            self.assertIn('hansa cluster status', installed.stdout)
            self.check_pod(mode, values)
            secrets = self.generated_secrets(mode)
            hansa_testing.merge(values, EXTRAS | {'replicaCount': 4, 'autoscaling': {'enabled': mode == 'bucket'}})
            upgraded = self.install(mode, values)
            self.assertNotIn('unknown field', installed.stderr + upgraded.stderr)
            self.check_pod(mode, values)
            self.assertEqual(self.generated_secrets(mode), secrets)
            self.assertIn('mode cannot change', self.install(mode, helm_chart.guide_values(other), check=False).stderr)
        self.assertIn(
            'hansa cluster drain', self.install('disk', {'disk': {'storageClass': 'fast'}}, check=False).stderr
        )
        self.install('disk', {'disk': {'storageClass': 'fast', 'scaleDownFrom': 4, 'maintenance': True}})
