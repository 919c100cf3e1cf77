"""Builds the container image as an OCI archive (image-spec 1.1), without a daemon, a base image or privileges."""

import hashlib
import json
import os
import pathlib
import re

import components
from release import ROOT, SUMMARY, PackagingError, run
from tree import Tree, compressing

USER = 65532
DATA = 'var/lib/hansa'
BUSYBOX = pathlib.Path('/bin/busybox')
MEDIA_TYPE = 'application/vnd.oci.image'


def tool(path):
    """Returns a program that ./dev has installed."""
    file = pathlib.Path(os.environ.get('HANSA_CLIENTS') or pathlib.Path.home() / '.cache/hansa/clients') / path
    if not file.is_file():
        raise PackagingError(f'the image needs {file}; ./dev package installs it if Go is on PATH')
    return file


def pinned_version(name):
    """Returns the version that ./dev has recorded, as NAME=VERSION or MODULE@VERSION."""
    return 'v' + re.search(r'[=@]v?(.*)', tool(f'{name}.version').read_text())[1]


def system_layer(libraries, packages):
    tree = Tree()
    for file in (libraries.loader, *libraries.files):
        path = str(file).removeprefix('/usr').lstrip('/')
        tree.file(f'usr/{path}', components.packaged_file(file), 0o755)
        top = path.partition('/')[0]
        tree.link(top, f'usr/{top}')
    tree.link('bin', 'usr/bin')
    for applet in run(BUSYBOX, '--list').split():
        tree.link(f'usr/bin/{applet}', 'busybox')
    tree.file('usr/bin/busybox', BUSYBOX, 0o755)
    tree.file('etc/passwd', f'root:x:0:0::/:/bin/false\nhansa:x:{USER}:{USER}::/{DATA}:/bin/false\n')
    tree.file('etc/group', f'root:x:0:\nhansa:x:{USER}:\n')
    tree.file('etc/nsswitch.conf', 'passwd: files\ngroup: files\nhosts: files dns\n')
    tree.file('etc/ssl/certs/ca-certificates.crt', components.certificate_authorities())
    tree.link('usr/lib/ssl/cert.pem', '/etc/ssl/certs/ca-certificates.crt')
    tree.link('usr/lib/ssl/certs', '/etc/ssl/certs')
    tree.include('usr/share/zoneinfo', components.time_zones())
    for name in ('dev', 'proc', 'run', 'sys'):
        tree.directory(name)
    tree.directory('tmp', 0o1777)
    # Vulnerability scanners find the Debian packages through these files.
    for name in ('os-release', 'debian_version'):
        tree.file(f'etc/{name}', pathlib.Path('/etc') / name)
    for package in packages:
        tree.file(f'var/lib/dpkg/status.d/{package.name}', run('dpkg-query', '--status', package.name))
    return tree


def programs_layer(programs):
    tree = Tree()
    for program in programs:
        tree.file(f'usr/bin/{program.name}', program, 0o755)
        # etcd, trivy and cosign have the same licence as Hansa.
        tree.file(f'usr/share/doc/{program.name}/LICENSE', ROOT / 'LICENSE')
    return tree


def hansa_layer(release, contained):
    tree = programs_layer([release.binary])
    tree.file('etc/hansa/config.json', ROOT / 'packaging/files/image-config.json')
    tree.directory(DATA, 0o750, USER)
    # The nodes of the Compose file share a volume here. A new volume gets the owner of its mount point.
    tree.directory(f'{DATA}-logins', 0o750, USER)
    tree.include('usr/share/doc/hansa/third-party', components.notices(contained))
    return tree


def image_configuration(release, diff_ids):
    labels = {
        'title': 'Hansa',
        'description': SUMMARY,
        'version': release.version,
        'licenses': 'Apache-2.0',
        'created': release.timestamp,
    }
    return {
        'created': release.timestamp,
        'architecture': release.architecture,
        'os': 'linux',
        'config': {
            'User': f'{USER}:{USER}',
            'Entrypoint': ['/usr/bin/hansa'],
            'Cmd': ['serve', '/etc/hansa/config.json'],
            'Env': ['PATH=/usr/bin', f'HOME=/{DATA}', 'HANSA_CONTAINER=1'],
            'ExposedPorts': {'5000/tcp': {}},
            'Volumes': {f'/{DATA}': {}},
            'WorkingDir': f'/{DATA}',
            'StopSignal': 'SIGTERM',
            'Labels': {f'org.opencontainers.image.{name}': value for name, value in labels.items()},
        },
        'rootfs': {'type': 'layers', 'diff_ids': diff_ids},
    }


class Hashing:
    """Passes bytes on to a stream, and hashes them."""

    def __init__(self, stream):
        self.stream, self.hash, self.tell = stream, hashlib.sha256(), stream.tell

    def write(self, data):
        self.hash.update(data)
        return self.stream.write(data)

    def digest(self):
        return f'sha256:{self.hash.hexdigest()}'


def blob_path(descriptor):
    return f'blobs/{descriptor["digest"].replace(":", "/")}'


def add_layer(layout, tree, file, time, level):
    """Returns the layer's descriptor, and the digest of its uncompressed content."""
    with file.open('wb') as output, compressing(packed := Hashing(output), level) as stream:
        tree.write_tar(plain := Hashing(stream), time)
    descriptor = {
        'mediaType': f'{MEDIA_TYPE}.layer.v1.tar+gzip',
        'digest': packed.digest(),
        'size': file.stat().st_size,
    }
    layout.file(blob_path(descriptor), file)
    return descriptor, plain.digest()


def add_json(layout, kind, value):
    data = json.dumps(value).encode()
    descriptor = {
        'mediaType': f'{MEDIA_TYPE}.{kind}.v1+json',
        'digest': f'sha256:{hashlib.sha256(data).hexdigest()}',
        'size': len(data),
    }
    layout.file(blob_path(descriptor), data)
    return descriptor


def add_image(layout, release, layers, diff_ids):
    name = f'hansa:{release.version}'
    config = add_json(layout, 'config', image_configuration(release, diff_ids))
    manifest = add_json(
        layout,
        'manifest',
        {'schemaVersion': 2, 'mediaType': f'{MEDIA_TYPE}.manifest.v1+json', 'config': config, 'layers': layers},
    )
    manifest |= {
        'platform': {'architecture': release.architecture, 'os': 'linux'},
        'annotations': {
            'org.opencontainers.image.ref.name': release.version,
            'io.containerd.image.name': f'docker.io/library/{name}',
        },
    }
    layout.file(
        'index.json',
        json.dumps({'schemaVersion': 2, 'mediaType': f'{MEDIA_TYPE}.index.v1+json', 'manifests': [manifest]}),
    )
    layout.file('oci-layout', '{"imageLayoutVersion": "1.0.0"}')
    # `docker load` reads only this file, unless Docker stores its images in containerd.
    layout.file(
        'manifest.json',
        json.dumps(
            [{'Config': blob_path(config), 'RepoTags': [name], 'Layers': [blob_path(layer) for layer in layers]}]
        ),
    )


def build(release, output, work, fast):
    """Writes the archive and returns its components."""
    etcd, checkers = [tool('etcd'), tool('etcdutl')], [tool('trivy/bin/trivy'), tool('cosign/bin/cosign')]
    libraries = components.Libraries.of(release.binary, BUSYBOX, *etcd)
    packages = libraries.packages() | components.debian_packages(['busybox', *components.DATA_PACKAGES])
    contained = packages.union(
        components.compiled_in(),
        *(components.go_modules(program, pinned_version(program.name)) for program in etcd + checkers),
    )
    # The layers without Hansa have no time, so that releases share them.
    trees = [
        (system_layer(libraries, packages), 0),
        (programs_layer(etcd), 0),
        (programs_layer(checkers), 0),
        (hansa_layer(release, contained), release.time),
    ]
    layout = Tree()
    layers, diff_ids = zip(
        *(
            add_layer(layout, tree, work / f'layer{number}', time, 0 if fast else 6)
            for number, (tree, time) in enumerate(trees)
        )
    )
    add_image(layout, release, layers, diff_ids)
    with output.open('wb') as file:
        layout.write_tar(file, release.time)
    return contained
