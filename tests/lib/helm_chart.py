"""Renders the Helm chart."""

import json
import re
import textwrap

import yaml

import containers
import hansa_testing

CHART = hansa_testing.ROOT / 'deploy/helm/hansa'
KUBERNETES_VERSION = '1.34.3'
JOBS_GUIDE = 'manage-teams-and-backups-on-kubernetes.md'


def guide_values(variant):
    """Returns the values of the guide for the mode 'disk', 'bucket' or 'cache', or with an 'ingress' or 'files'."""
    common, ingress, files, bucket, cache = map(yaml.safe_load, containers.code_blocks('run-on-kubernetes.md', 'yaml'))
    if variant == 'cache':
        return cache
    hansa_testing.merge(common, {'disk': {}, 'ingress': ingress, 'files': files, 'bucket': bucket}[variant])
    return common


def steps(guide, language):
    """Returns the fenced blocks in the numbered steps of a guide."""
    text = (hansa_testing.ROOT / 'docs/how-to' / guide).read_text()
    return [textwrap.dedent(block) for block in re.findall(rf'^ +```{language}\n(.*?)^ +```', text, re.M | re.S)]


def backup_values():
    [block] = containers.code_blocks(JOBS_GUIDE, 'yaml')
    return yaml.safe_load(block)


def restore_values(mode):
    """Returns what the guide adds to backup_values() for a restore."""
    [values] = map(yaml.safe_load, steps(JOBS_GUIDE, 'yaml'))
    return values if mode == 'disk' else {'replicaCount': 0, 'backup': values['backup']}


def daemon_set_steps(language):
    return steps('distribute-large-models.md', language)


def daemon_set_values():
    [block] = daemon_set_steps('yaml')
    return yaml.safe_load(block)


def helm(*words, values=None, check=True):
    if not (hansa_testing.CLIENTS / 'helm').exists():
        hansa_testing.missing_tool('helm is not built; run ./dev clients')
    options = [] if values is None else ['--values', '-']
    return hansa_testing.run(hansa_testing.CLIENTS / 'helm', *words, *options, stdin=json.dumps(values), check=check)


def template(values, check=True, chart=CHART):
    """Renders offline, which requires existing Secrets. They have the names of the generated ones unless `values`
    differ."""
    complete = {'clusterSecret': {'existingSecret': 'hansa-cluster'}, 'logins': {'existingSecret': 'hansa-logins'}}
    hansa_testing.merge(complete, values)
    return helm(
        'template',
        'hansa',
        chart,
        '--namespace=registry',
        f'--kube-version={KUBERNETES_VERSION}',
        values=complete,
        check=check,
    )


def render(values):
    """Returns the objects by (kind, name)."""
    documents = filter(None, yaml.safe_load_all(template(values).stdout))
    return {(document['kind'], document['metadata']['name']): document for document in documents}


def workload(objects):
    return (
        objects.get(('StatefulSet', 'hansa')) or objects.get(('DaemonSet', 'hansa')) or objects['Deployment', 'hansa']
    )


def pod_templates(objects):
    """Returns those of the workload and of all Jobs, by their label app.kubernetes.io/name."""
    specs = [one.get('spec', {}) for one in objects.values()]
    specs = [spec['jobTemplate']['spec'] if 'jobTemplate' in spec else spec for spec in specs]
    pods = [spec['template'] for spec in specs if 'template' in spec]
    return {pod['metadata']['labels']['app.kubernetes.io/name']: pod for pod in pods}


def config_map(objects):
    """Returns the ConfigMap with the configuration of the pods."""
    [volume] = [
        volume for volume in workload(objects)['spec']['template']['spec']['volumes'] if volume['name'] == 'config'
    ]
    return objects['ConfigMap', volume['configMap']['name']]
