"""Runs the Helm chart under a real kubelet. `./dev test --nightly=kubernetes` selects these tests."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import time

import pytest
import yaml

import cache_testing
import cluster_testing
import containers
import hansa_testing
import helm_chart
import helm_release
import kubernetes_cluster
import store_servers

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(2400)]
# An update that has not stopped replaces the next pod within the DNS cache time and minReadySeconds.
STALL_SECONDS = kubernetes_cluster.DNS_CACHE_SECONDS + 20
BAD_VALUE = {'config': {'storage': {'gcDelay': '1day'}}}


@pytest.fixture
def new_release(cluster):
    tag = cluster.load_image()
    with contextlib.ExitStack() as stack:

        def create():
            cluster.add_volumes(6)
            release = helm_release.Release(cluster, tag)
            stack.callback(release.remove)
            return release

        yield create


@pytest.fixture
def release(new_release):
    return new_release()


@pytest.fixture
def bucket(cluster, tmp_path):
    """Runs versitygw where the pods reach it, and returns a storageDriver section."""
    program, address = hansa_testing.CLIENTS / 'versitygw', f'{kubernetes_cluster.ADDRESS}:{hansa_testing.free_port()}'
    if not program.exists():
        hansa_testing.missing_tool('versitygw is not built; ./dev test --nightly=kubernetes builds it')
    (tmp_path / store_servers.BUCKET).mkdir()
    with subprocess.Popen(
        [
            program,
            '--quiet',
            '--access',
            store_servers.ACCESS_KEY,
            '--secret',
            store_servers.SECRET_KEY,
            '--port',
            address,
            'posix',
            tmp_path,
        ],
        preexec_fn=store_servers.end_with_parent,
    ) as server:
        try:
            cluster.wait(lambda: cluster_testing.tool.get(f'http://{address}/')[0], 'versitygw')
            yield store_servers.s3_driver(f'http://{address}', '/registry')
        finally:
            server.kill()


def install(release, **values):
    hansa_testing.merge(release.values, values)
    release.upgrade({})
    release.wait_ready()


def create_secrets_as_in_the_guide(release):
    [script] = [block for block in containers.code_blocks('run-on-kubernetes.md', 'sh') if 'htpasswd' in block]
    script, values = script.split('helm template')[0], {'clusterSecret': {'existingSecret': 'hansa-cluster'}}
    hansa_testing.run(
        'bash', '-ec', script.replace('-n registry', f'-n {release.namespace}'), env=release.cluster.environment
    )
    hansa_testing.merge(release.values, values | {'logins': {'existingSecret': 'hansa-logins'}})


def check_update_stops_at_the_first_pod(release, before):
    release.wait(lambda: release.pod_ids().get('hansa-2') not in (None, before['hansa-2']), 'hansa-2 is replaced')
    end = time.monotonic() + STALL_SECONDS
    while time.monotonic() < end:
        assert release.pod_ids() | {'hansa-2': before['hansa-2']} == before, release.describe()
        time.sleep(2)
    assert not helm_release.is_ready(release.pods()['hansa-2'])
    assert not release.evict('hansa-1')


def test_a_rolling_restart_with_cached_names_fails_no_request(release):
    install(release)
    assert release.status()['health'] != 'down'
    with release.load() as errors, release.replacing_all_pods():
        release.kubectl('rollout', 'restart', 'statefulset/hansa')
    assert errors == []
    release.check_images()


def test_an_update_with_a_broken_etcd_stops_at_the_first_pod(release):
    install(release)
    before = release.pod_ids()
    with release.load() as errors:
        release.upgrade({'config': {'cluster': {'metadata': {'managed': {'binary': '/usr/bin/false'}}}}})
        check_update_stops_at_the_first_pod(release, before)
        broken = release.pod_ids()['hansa-2']
        release.helm('rollback', 'hansa')
        release.wait_ready(replaced=[broken])
    assert errors == []


def test_a_bad_value_or_image_reaches_no_pod_and_without_hooks_only_the_first(release):
    install(release)
    before = release.pod_ids()
    with release.load() as errors:
        refused = release.upgrade(BAD_VALUE, check=False)
        assert refused.returncode != 0 and 'gcDelay' in refused.stdout + refused.stderr
        assert release.upgrade({'image': {'tag': 'missing'}}, '--timeout=20s', check=False).returncode != 0
        assert release.pod_ids() == before
        release.upgrade(BAD_VALUE, '--no-hooks')
        check_update_stops_at_the_first_pod(release, before)
    assert errors == []
    assert 'gcDelay' in str(release.pods()['hansa-2']['status']['containerStatuses'])

    # The other pods still start with the old configuration, after a reboot and after a deletion.
    def restarted():
        pod = release.pods()['hansa-1']
        return pod['status']['containerStatuses'][0]['restartCount'] > 0 and helm_release.is_ready(pod)

    release.kubectl('exec', 'hansa-1', '--', 'kill', '1')
    release.wait(restarted, 'hansa-1 runs again')
    release.kubectl('delete', 'pod', 'hansa-0')
    release.wait(
        lambda: 'hansa-0' in (pods := release.pods()) and helm_release.is_ready(pods['hansa-0']), 'hansa-0 is back'
    )
    with release.load():
        release.check_images()


def test_replacing_all_volumes_as_fast_as_the_budget_allows_loses_nothing(release):
    # At this rate a new volume needs much longer for its share than its etcd needs to vote.
    install(release, disk={'blobReplicas': 2}, config={'cluster': {'limits': {'backfillRate': 1 << 20}}})
    release.push(30, 2_000_000)
    before = release.pod_ids()
    with release.load():
        for pod in before:
            release.wait(lambda: release.evict(pod), f'the budget allows the eviction of {pod}')  # noqa: B023
            release.kubectl('delete', 'persistentvolumeclaim', f'data-{pod}', '--wait=false')
        release.wait_ready(replaced=before.values())
    assert [pod['status']['containerStatuses'][0]['restartCount'] for pod in release.pods().values()] == [0] * 3
    assert sum(not member['alive'] for member in release.status()['members']) == 3
    release.check_images()
    release.upgrade({})  # The members that were not forgotten do not block it.


def test_a_rollback_removes_only_drained_pods(release):
    install(release, disk={'blobReplicas': 2})
    before = release.pod_ids()
    release.upgrade({'replicaCount': 4})
    release.wait_ready(4)
    release.push(20, 1000)
    refused = release.helm('rollback', 'hansa', '1', check=False)
    assert refused.returncode != 0 and 'hansa cluster drain' in refused.stdout + refused.stderr
    assert len(release.pod_ids()) == 4
    release.helm('rollback', 'hansa', '2')  # As the guide says, this ends the state pending-rollback.
    release.upgrade({'replicaCount': 4})
    release.hansa('cluster', 'drain', f'hansa-3.hansa-pods.{release.namespace}.svc.cluster.local')
    release.wait(lambda: len(release.status().get('members', [])) == 3, 'the drained member has left')
    release.helm('rollback', 'hansa', '1')
    release.wait_ready(3)
    assert release.pod_ids() == before
    release.check_images()


def test_applying_offline_removes_no_member_and_changes_no_mode(release):
    create_secrets_as_in_the_guide(release)
    release.values['replicaCount'] = 4
    release.apply({})
    release.wait_ready(4)
    before = release.pod_ids()
    assert 'disk.scaleDownFrom=4' in release.apply({'replicaCount': 3}, check=False).stderr
    on_a_bucket = {
        'mode': 'bucket',
        'replicaCount': 1,
        'config': {'storage': {'storageDriver': {'name': 's3', 'bucket': 'a'}}},
    }
    assert 'immutable' in release.apply(on_a_bucket, check=False).stderr
    release.wait(lambda: "couldn't find key bucket" in str(release.pods()), 'the pod of the other mode is stopped')
    assert before.items() <= release.pod_ids().items()
    release.apply({'replicaCount': 3, 'disk': {'scaleDownFrom': 4}})


def test_applying_offline_twice_and_rotating_the_secret_on_a_bucket_fail_no_request(release, bucket):
    release.create_secret('bucket', store_servers.AWS_CREDENTIALS)
    hansa_testing.merge(
        release.values,
        {
            'mode': 'bucket',
            'replicaCount': 2,
            'envFrom': [{'secretRef': {'name': 'bucket'}}],
            'config': {'storage': {'storageDriver': bucket}},
        },
    )
    with pytest.raises(AssertionError, match='clusterSecret.existingSecret'):
        release.apply({})
    create_secrets_as_in_the_guide(release)
    release.apply({})
    release.wait_ready(2)
    before = release.pod_ids()
    with release.load() as errors:
        release.apply({})
        assert release.pod_ids() == before
        release.kubectl(
            'patch', 'secret', 'hansa-cluster', '--patch', f'{{"stringData": {{"next": "{os.urandom(32).hex()}"}}}}'
        )
        for key, accepted in (('secret', 'next'), ('next', 'secret'), ('next', '')):
            with release.replacing_all_pods():
                release.apply({'clusterSecret': {'key': key, 'acceptedKey': accepted}})
    assert errors == []
    release.check_images()


def test_a_workload_logs_in_with_its_token_and_cache_nodes_serve_the_images(new_release):
    release, site = new_release(), new_release()
    [guide] = [
        yaml.safe_load(block)
        for block in containers.code_blocks('use-tokens.md', 'yaml')
        if 'kubernetes.default' in block
    ]
    bearer = guide['http']['auth']['bearer']
    bearer['oidc'] = [issuer for issuer in bearer['oidc'] if 'kubernetes' in issuer['issuer']]
    policies = {
        '**': {'anonymousPolicy': hansa_testing.ALL_ACTIONS},
        'private': {
            'policies': [{'groups': [f'kubernetes/{release.namespace}'], 'actions': hansa_testing.ALL_ACTIONS}]
        },
    }
    install(
        release,
        logins={'enabled': True},
        config={'http': {'auth': {'bearer': bearer}, 'accessControl': {'repositories': policies}}},
    )
    node = cluster_testing.Node(release.url(), 60.0)
    for owner, audience, status in (
        (release, 'registry.example.com', 202),
        (site, 'registry.example.com', 403),
        (release, 'other', 401),
    ):
        token = owner.kubectl('create', 'token', 'default', '--audience', audience).stdout.strip()
        node.expect(status, 'POST', '/v2/private/blobs/uploads/', None, {'Authorization': f'Bearer {token}'})
    node.expect(202, 'POST', '/v2/private/blobs/uploads/', None, release.admin_login())

    release.push(3, 2_000_000)
    created = release.hansa('cache', 'create', '--site', 'berlin', '--url', f'http://hansa.{release.namespace}:5000')
    site.create_secret('join', {'join-url': re.search(r'hansa-cache[^\s\']+', created.stdout)[0]})
    install(site, mode='cache', logins={'enabled': True}, cache={'existingSecret': 'join'})
    release.wait(lambda: len(release.status().get('cache_nodes', [])) == 3, 'the registry lists the cache nodes')
    release.check_images(site.url())
    with site.replacing_all_pods():
        site.upgrade({'config': {'log': {'level': 'warn'}}})
    release.check_images(site.url())


def teams_file(role):
    members = [{'user': 'prometheus', 'role': role}]
    return {'teams': {'file': yaml.safe_dump({'namespaces': [{'name': 'web', 'members': members}]})}}


def run_from_the_guide(release, script):
    """Returns the output. A Job that fails would otherwise be awaited for hours."""
    script = re.sub(r'--timeout=\w+', f'--timeout={kubernetes_cluster.WAIT_SECONDS}s', script)
    script = script.replace('-n registry', f'-n {release.namespace}')
    done = hansa_testing.run('bash', '-ec', script, env=release.cluster.environment, check=False)
    assert done.returncode == 0, done.stderr + release.describe()
    return done.stdout


def on_any_pod(release, *words):
    return json.loads(release.hansa(*words, '--json', pod=min(release.pod_ids()), check=False).stdout or '{}')


def roles(release):
    return [member['role'] for member in on_any_pod(release, 'namespaces', 'show', 'web')['members']]


def give_backup_claim(release, directory):
    """Creates the claim "backups" on `directory`, which several releases can share."""
    name = f'backups-{release.namespace}'
    common = {'accessModes': ['ReadWriteOnce'], 'storageClassName': name}
    volume = common | {'capacity': {'storage': '1Gi'}, 'hostPath': {'path': str(directory)}}
    claim = common | {'resources': {'requests': {'storage': '1Gi'}}}
    release.cluster.create(
        {'apiVersion': 'v1', 'kind': 'PersistentVolume', 'metadata': {'name': name}, 'spec': volume},
        {
            'apiVersion': 'v1',
            'kind': 'PersistentVolumeClaim',
            'metadata': {'name': 'backups', 'namespace': release.namespace},
            'spec': claim,
        },
    )


@pytest.mark.parametrize('mode', ['disk', 'bucket'])
def test_teams_are_applied_and_a_scheduled_backup_is_restored(new_release, bucket, tmp_path_factory, mode):
    """A cluster on disks is backed up to a bucket, and one on a bucket to a claim."""
    old, new, count = new_release(), new_release(), 3 if mode == 'disk' else 1
    backups = tmp_path_factory.mktemp('backups')
    backups.chmod(0o777)
    for release in (old, new):
        values = helm_chart.backup_values() | {'logins': {'enabled': True}, 'replicaCount': count, 'mode': mode}
        values['config'] = {
            'http': {'accessControl': {'repositories': {'**': {'anonymousPolicy': hansa_testing.ALL_ACTIONS}}}}
        }
        release.create_secret('hansa-backup', store_servers.AWS_CREDENTIALS)
        if mode == 'disk':
            query = f'region=us-east-1&regionendpoint={bucket["regionendpoint"]}&secure=false&forcepathstyle=true'
            values['backup']['destination'] = f's3://{store_servers.BUCKET}/backups?{query}'
        else:
            give_backup_claim(release, backups)
            values['envFrom'] = values['backup'].pop('envFrom')
            values['backup'] |= {'destination': '', 'existingClaim': 'backups'}
            values['config']['storage'] = {'storageDriver': bucket | {'rootdirectory': f'/{release.namespace}'}}
        hansa_testing.merge(release.values, values | teams_file('reader'))

    # Without --wait, the Job starts before the registry does.
    done = old.upgrade({}, check=False)
    assert done.returncode == 0, done.stderr + old.describe()
    old.wait_ready(count)
    assert roles(old) == ['reader']
    before = old.pod_ids()
    refused = old.upgrade(teams_file('boss'), check=False)
    assert refused.returncode != 0 and 'teams.yaml' in refused.stdout + refused.stderr
    assert roles(old) == ['reader']

    old.push(3, 2_000_000)
    old.upgrade(teams_file('writer'))
    assert roles(old) == ['writer']
    old.upgrade({'backup': {'schedule': '* * * * *'}, 'teams': {'file': ''}}, '--no-hooks')
    old.wait(lambda: 'lastSuccessfulTime' in old.get('cronjob', 'hansa-backup')['status'], 'a scheduled backup')
    old.upgrade({'teams': {'file': ''}}, '--no-hooks')
    old.push(1, 1000)
    [trial] = [block for block in containers.code_blocks(helm_chart.JOBS_GUIDE, 'sh') if 'cronjob' in block]
    run_from_the_guide(old, trial)
    assert old.pod_ids() == before
    old.wait(lambda: on_any_pod(old, 'cluster', 'status').get('health') == 'healthy', 'the Jobs have left no member')
    old.remove()

    wait_for_restore, delete_pods = helm_chart.steps(helm_chart.JOBS_GUIDE, 'sh')
    new.upgrade(helm_chart.restore_values(mode))
    run_from_the_guide(new, wait_for_restore)
    new.upgrade({}, '--no-hooks')
    if mode == 'disk':
        run_from_the_guide(new, delete_pods)
    new.wait_ready(count)
    new.images = old.images
    new.check_images()
    assert roles(new) == ['writer']
    new.upgrade(teams_file('owner'))
    assert roles(new) == ['owner']


def push_private_image(store, tag, seed):
    """Returns the size of the image's blobs. Its files are random, so its pod pulls it but cannot start."""
    layout = store.directory / f'layout{seed}'
    digest = hansa_testing.make_layout(layout, seed=seed, layers=2, file_size=500_000)
    blobs = {f'sha256:{file.name}': file.read_bytes() for file in (layout / 'blobs/sha256').iterdir()}
    manifest = json.loads(blobs.pop(digest))
    for blob in blobs.values():
        store.push_blob('private', blob, 'ann')
    store.push_manifest('private', tag, manifest, user='ann')
    return sum(map(len, blobs.values()))


def pull_with_a_pod(release, image, secret):
    """Returns whether the kubelet has pulled `image` at its first attempt."""
    name = f'pull-{os.urandom(4).hex()}'
    spec = {
        'restartPolicy': 'Never',
        'imagePullSecrets': [{'name': secret}] if secret else [],
        'containers': [{'name': 'app', 'image': image, 'imagePullPolicy': 'Always'}],
    }
    release.kubectl(
        'create',
        '--filename=-',
        stdin=json.dumps({'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': name}, 'spec': spec}),
    )

    def outcomes():
        events = release.get('events', f'--field-selector=involvedObject.name={name}')['items']
        return [one['message'] for one in events if re.match('Successfully pulled|Failed to pull', one['message'])]

    messages = release.wait(outcomes, f'the kubelet has tried {image}')
    print(*messages, sep='\n')
    release.kubectl('delete', 'pod', name, '--wait=false')
    return all(message.startswith('Successfully') for message in messages)


@pytest.mark.parametrize('tls', [True, False], ids=['tls', 'privileged_port'])
def test_a_pod_pulls_a_private_image_through_the_daemon_set_and_without_it(cluster, release, tmp_path, tls):
    port = hansa_testing.free_port()
    name = f'{kubernetes_cluster.ADDRESS}:{port}'
    config = cache_testing.METRICS | {'http': {'address': '0.0.0.0', 'externalUrl': f'http://{name}'}}
    hosts = pathlib.Path(f'/proc/{cluster.pid}/root/etc/containerd/certs.d/{name}')
    with hansa_testing.Server(tmp_path / 'store', port=port, users={'ann': 'word'}, config=config) as store:

        def sent():
            """Returns the bytes of blobs that the registry has sent to cache nodes, and to clients."""
            metrics = store.request('GET', '/metrics', user='ann')
            names = ('hansa_cache_gateway_sent_bytes_total', 'hansa_blob_sent_bytes_total')
            return [cache_testing.sample(metrics, one) for one in names]

        sizes = [push_private_image(store, f'v{number}', seed=port * 2 + number) for number in range(2)]
        credential = cache_testing.create(store.config_file, 'workers')
        release.kubectl(
            'label', '--overwrite', 'namespace', release.namespace, 'pod-security.kubernetes.io/enforce=privileged'
        )
        release.create_secret('hansa-join', {'join-url': credential['join']})
        release.kubectl(
            'create',
            'secret',
            'docker-registry',
            'pull',
            f'--docker-server={name}',
            '--docker-username=ann',
            '--docker-password=word',
        )
        [script] = [block for block in helm_chart.daemon_set_steps('sh') if 'openssl' in block]
        script = script.replace('-n hansa-cache', f'-n {release.namespace}')
        hansa_testing.run('bash', '-ec', script, cwd=tmp_path, env=cluster.environment)
        guide = helm_chart.daemon_set_values()
        hansa_testing.merge(release.values, {key: guide[key] for key in ('mode', 'cache', 'config')})
        daemon_set = {'containerd': {'registries': [f'http://{name}']}} | ({} if tls else {'port': 505})
        hansa_testing.merge(release.values, {'cache': {'daemonSet': daemon_set}, 'tls': guide['tls'] if tls else {}})
        release.values['config']['cache'] = {'minFreeSpace': '1%'}  # This machine may not have a fifth free.
        release.upgrade({})
        release.wait_ready(1)
        release.upgrade({})  # This runs the Job that checks the configuration.
        release.wait((hosts / 'hosts.toml').exists, 'the file for containerd is installed')
        url = f'https://{kubernetes_cluster.ADDRESS}:5050' if tls else f'http://{kubernetes_cluster.ADDRESS}:505'
        assert cache_testing.listed(store.config_file, 'workers') == {url}

        assert not pull_with_a_pod(release, f'{name}/private:v0', None)
        assert pull_with_a_pod(release, f'{name}/private:v0', 'pull')
        assert sent() == [sizes[0], 0]

        # Without its credential the node cannot start again, while its pod and the file remain.
        [pod] = release.pods()
        cache_testing.revoke(store.config_file, credential)
        release.kubectl('exec', pod, '--container=hansa', '--', 'kill', '1')
        release.wait(lambda: 'CrashLoopBackOff' in str(release.pods()[pod]['status']), 'the cache node is stopped')
        assert (hosts / 'hosts.toml').exists()
        assert pull_with_a_pod(release, f'{name}/private:v1', 'pull')
        assert sent() == sizes

        release.helm('uninstall', 'hansa')
        release.wait(lambda: not release.pods(), 'the pod is gone')
        assert not hosts.exists()
