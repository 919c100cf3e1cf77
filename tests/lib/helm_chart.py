"""Renders the Helm chart."""
import base64
import json

import yaml

import containers
import hansa_testing as ht

CHART = ht.ROOT / 'deploy/helm/hansa'
KUBERNETES_VERSION = '1.34.3'


def guide_values(mode):
    """Returns the values of the guide for the mode 'disk' or 'bucket'."""
    common, bucket = map(yaml.safe_load, containers.code_blocks('run-on-kubernetes.md', 'yaml'))
    ht.merge(common, bucket if mode == 'bucket' else {})
    return common


def helm(*words, values=None, check=True):
    if not (ht.CLIENTS / 'helm').exists():
        ht.missing_tool('helm is not built; run ./dev clients')
    options = [] if values is None else ['--values', '-']
    return ht.run(ht.CLIENTS / 'helm', *words, *options, stdin=json.dumps(values), check=check)


def template(values, check=True):
    return helm('template', 'hansa', CHART, '--namespace=registry', f'--kube-version={KUBERNETES_VERSION}', values=values,
                check=check)


def render(values):
    """Returns the objects by (kind, name)."""
    documents = filter(None, yaml.safe_load_all(template(values).stdout))
    return {(document['kind'], document['metadata']['name']): document for document in documents}


def workload(objects):
    return objects.get(('StatefulSet', 'hansa')) or objects['Deployment', 'hansa']


def secret_data(secret):
    return {key: base64.b64decode(value).decode() for key, value in secret['data'].items()}
