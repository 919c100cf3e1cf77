"""Renders the Helm chart."""

import json
import re
import textwrap

import yaml

import containers
import hansa_testing

CHART = hansa_testing.ROOT / 'deploy/helm/hansa'
KUBERNETES_VERSION = '1.34.3'


def guide_values(mode):
    """Returns the values of the guide for the mode 'disk', 'bucket' or 'cache'."""
    common, bucket, cache = map(yaml.safe_load, containers.code_blocks('run-on-kubernetes.md', 'yaml'))
    if mode == 'cache':
        return cache
    hansa_testing.merge(common, bucket if mode == 'bucket' else {})
    return common


def daemon_set_steps(language):
    """Returns the fenced blocks in the numbered steps of the guide to the DaemonSet."""
    text = (hansa_testing.ROOT / 'docs/how-to/distribute-large-models.md').read_text()
    return [textwrap.dedent(block) for block in re.findall(rf'^ +```{language}\n(.*?)^ +```', text, re.M | re.S)]


def daemon_set_values():
    [block] = daemon_set_steps('yaml')
    return yaml.safe_load(block)


def helm(*words, values=None, check=True):
    if not (hansa_testing.CLIENTS / 'helm').exists():
        hansa_testing.missing_tool('helm is not built; run ./dev clients')
    options = [] if values is None else ['--values', '-']
    return hansa_testing.run(hansa_testing.CLIENTS / 'helm', *words, *options, stdin=json.dumps(values), check=check)


def template(values, check=True):
    """Renders offline, which requires existing Secrets. They have the names of the generated ones unless `values`
    differ."""
    complete = {'clusterSecret': {'existingSecret': 'hansa-cluster'}, 'logins': {'existingSecret': 'hansa-logins'}}
    hansa_testing.merge(complete, values)
    return helm(
        'template',
        'hansa',
        CHART,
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


def config_map(objects):
    """Returns the ConfigMap with the configuration of the pods."""
    [volume] = [
        volume for volume in workload(objects)['spec']['template']['spec']['volumes'] if volume['name'] == 'config'
    ]
    return objects['ConfigMap', volume['configMap']['name']]
