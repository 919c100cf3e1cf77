#!/usr/bin/env python3
"""Starts three nodes with a few images, a chart and a team, and says what to try.

The images are made of this machine's busybox, Hansa and their libraries, so nothing is downloaded.
"""

import argparse
import base64
import gzip
import hashlib
import http.client
import io
import json
import pathlib
import secrets
import subprocess
import sys
import time
import urllib.parse

import cluster

sys.path.append(str(cluster.ROOT / 'packaging'))
import components
import image
from release import PackagingError, Release, architecture_of
from tree import Tree

OCI = image.MEDIA_TYPE
SETTINGS = cluster.WEB_UI | {'http': {'auth': {'localUsers': True, 'apikey': True, 'pushOnlyToNamespaces': True}}}
NAMESPACES = [
    {'name': 'library', 'visibility': 'public', 'description': 'Base images and charts for everyone'},
    {
        'name': 'shop',
        'description': 'The team of the web shop',
        'quota': {'maxBytes': 1 << 30},
        'members': [{'user': 'ann', 'role': 'owner'}, {'user': 'bob', 'role': 'writer'}],
        'robots': [{'name': 'ci', 'role': 'writer'}],
        'rules': [{'immutableTags': ['^v']}],
        'retention': [{'keepTags': [{'patterns': ['^build-'], 'mostRecentlyPushedCount': 10}, {'patterns': ['.*']}]}],
    },
]
REQUEST_SECONDS = 120


def digest_of(data):
    return 'sha256:' + hashlib.sha256(data).hexdigest()


class Client:
    """Sends requests to one node as one user."""

    def __init__(self, node, user, password):
        self.port = node.ports['http']
        self.authorization = 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()

    def send(self, method, path, body, media_type='application/json'):
        connection = http.client.HTTPConnection('127.0.0.1', self.port, timeout=REQUEST_SECONDS)
        try:
            connection.request(
                method,
                path,
                body if isinstance(body, bytes) else json.dumps(body),
                {'Authorization': self.authorization, 'Content-Type': media_type},
            )
            response = connection.getresponse()
            answer = response.read()
        finally:
            connection.close()
        if response.status >= 300:
            raise cluster.ClusterError(f'{method} {path} got {response.status}: {answer.decode(errors="replace")}')
        return json.loads(answer or '{}')

    def push(self, reference, config, layers):
        """`config` and each layer are pairs of a media type and the content."""
        repository, tag = reference.split(':')
        descriptors = []
        for media_type, data in (config, *layers):
            target = f'/v2/{repository}/blobs/uploads/?digest={urllib.parse.quote(digest_of(data))}'
            self.send('POST', target, data, 'application/octet-stream')
            descriptors.append({'mediaType': media_type, 'digest': digest_of(data), 'size': len(data)})
        kind = f'{OCI}.manifest.v1+json'
        self.send(
            'PUT',
            f'/v2/{repository}/manifests/{tag}',
            {'schemaVersion': 2, 'mediaType': kind, 'config': descriptors[0], 'layers': descriptors[1:]},
            kind,
        )


def archive(tree):
    tree.write_tar(output := io.BytesIO(), 0)
    return output.getvalue()


def container(description, command, *trees):
    """Returns the configuration and the layers of an image."""
    layers = [archive(tree) for tree in trees]
    config = {
        'created': time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime()),
        'architecture': architecture_of(sys.executable),
        'os': 'linux',
        'rootfs': {'type': 'layers', 'diff_ids': [digest_of(layer) for layer in layers]},
        'config': {
            'Cmd': command,
            'Env': ['PATH=/usr/bin'],
            'Labels': {'org.opencontainers.image.description': description},
        },
    }
    return (
        (f'{OCI}.config.v1+json', json.dumps(config).encode()),
        [(f'{OCI}.layer.v1.tar+gzip', gzip.compress(layer, 1, mtime=0)) for layer in layers],
    )


def system_for(*programs):
    libraries = components.Libraries.of(image.BUSYBOX, *programs)
    return image.system_layer(libraries, libraries.packages() | components.debian_packages(['busybox']))


def web_server(base, text):
    page = Tree()
    page.file('srv/index.html', f'<h1>{text}</h1>\n')
    return container('The pages of the shop', ['httpd', '-f', '-p', '8080', '-h', '/srv'], base, page)


def chart(version):
    tree, source = Tree(), cluster.ROOT / 'deploy/helm'
    for file in source.rglob('*'):
        if file.is_file():
            tree.file(str(file.relative_to(source)), file)
    config = {'apiVersion': 'v2', 'name': 'hansa', 'version': version, 'description': 'Runs Hansa on Kubernetes'}
    return (
        ('application/vnd.cncf.helm.config.v1+json', json.dumps(config).encode()),
        [('application/vnd.cncf.helm.chart.content.v1.tar+gzip', gzip.compress(archive(tree), mtime=0))],
    )


def fill(nodes, password):
    release = Release.of(cluster.hansa_binary())
    subprocess.run(
        [release.binary, 'users', 'create', 'admin', '--admin', nodes[0].config],
        input=password + '\n',
        text=True,
        check=True,
        stdout=subprocess.DEVNULL,
    )
    admin = Client(nodes[0], 'admin', password)
    for name in ('ann', 'bob'):
        admin.send('POST', '/v2/_hansa/admin/users', {'name': name, 'password': password})
    robot = admin.send('POST', '/v2/_hansa/apply', {'namespaces': NAMESPACES})['namespaces'][1]['robots'][0]
    cluster.report('pushing images')
    base = system_for()
    admin.push('library/busybox:latest', *container('A shell and the common Unix tools', ['sh'], base))
    admin.push(
        f'library/hansa:{release.version}',
        *container(
            'This registry', ['hansa', 'version'], system_for(release.binary), image.programs_layer([release.binary])
        ),
    )
    admin.push(f'library/charts/hansa:{release.version}', *chart(release.version))
    pipeline = Client(nodes[1], robot['username'], robot['secret'])
    for tags, text in ((['v1.0'], 'Opening soon'), (['v1.1', 'prod'], 'Welcome to the shop')):
        content = web_server(base, text)
        for tag in tags:
            pipeline.push(f'shop/web:{tag}', *content)
    Client(nodes[2], 'bob', password).push('shop/web:prod', *web_server(base, 'Only a test'))
    return release


def instructions(demo, release, password):
    first, last = demo.nodes[0], demo.nodes[-1]
    pull = f'skopeo copy -q --src-tls-verify=false docker://{first.name}/library/hansa:{release.version}'
    return f"""The web UI is at {first.url}. The users admin, ann and bob have the password {password}.

1. Log in as admin, and open {first.url}/cluster. Kill a node during a pull, and watch it come back:
   {pull} dir:{demo.directory}/pulled & ./dev cluster kill {last.number} --dir {demo.directory}; wait $!
   ./dev cluster start {last.number} --dir {demo.directory}

2. Bob has overwritten shop/web:prod by mistake. Log in as ann, find that under Activity, and press Restore. Or run:
   {release.binary} history restore shop/web:prod {first.config}

3. Ann owns the namespace shop. Change the role of bob under its Members. Every node knows at once:
   {release.binary} can-i push shop/web --as bob {last.config}

To stop the demo and remove its data: ./dev cluster down --wipe --dir {demo.directory}"""


def main():
    parser = argparse.ArgumentParser(prog='./dev demo', description=__doc__)
    parser.add_argument(
        '--dir',
        type=pathlib.Path,
        default=cluster.default_directory().with_name('demo'),
        help='a new directory for the data (default: %(default)s)',
    )
    demo = cluster.Cluster(parser.parse_args().dir, cluster.report)
    if demo.state.exists():
        sys.exit(f'dev: {demo.directory} has a demo; remove it with ./dev cluster down --wipe --dir {demo.directory}')
    password = secrets.token_hex(6)
    try:
        demo.prepare(3, SETTINGS)
        for node in demo.nodes:  # Without this key, docker needs a login for public images.
            node.extra = SETTINGS | {'http': SETTINGS['http'] | {'externalUrl': node.url}}
            node.write_config()
        demo.up()
        print(instructions(demo, fill(demo.nodes, password), password))
    except (cluster.ClusterError, PackagingError, OSError, subprocess.SubprocessError, KeyboardInterrupt) as problem:
        demo.down()
        sys.exit(f'dev: {problem}')


if __name__ == '__main__':
    main()
