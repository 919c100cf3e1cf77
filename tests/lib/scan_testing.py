"""Fixtures for tests of vulnerability scans: small databases for the real trivy, and images with known findings.

    server = hansa_testing.Server(directory, config=st.config())
    st.push_databases(server)                    # as at an air-gapped site
    digest = st.push_image(server, 'app', 'v1', debian={'openssl': '3.0.1-1'}, npm={'lodash': '4.17.0'})
    st.wait_scanned(server, 'app', digest)

`registry` is an hansa_testing.Server or a cluster_testing.Node. Further keyword arguments, such as `user`, go to its
request().
"""

import collections
import contextlib
import gzip
import io
import json
import pathlib
import sqlite3
import struct
import tarfile
import tempfile
import zipfile

import hansa_testing
import verdicts

TRIVY = hansa_testing.CLIENTS / 'trivy/bin/trivy'
SCAN_SECONDS = 240
DB_LAYER = 'application/vnd.aquasec.trivy.db.layer.v1.tar+gzip'
JAVA_DB_LAYER = 'application/vnd.aquasec.trivy.javadb.layer.v1.tar+gzip'
DB_REPOSITORY, JAVA_DB_REPOSITORY = 'trivy/db', 'trivy/java-db'

# `ecosystem` is 'debian', 'npm' or 'maven'. Versions below `fixed` are vulnerable, or all versions if it is None.
Advisory = collections.namedtuple('Advisory', 'id severity ecosystem package fixed')
ADVISORIES = (
    Advisory('CVE-2030-0001', 'CRITICAL', 'debian', 'openssl', '3.0.2-1'),
    Advisory('CVE-2030-0002', 'HIGH', 'debian', 'openssl', '3.0.3-1'),
    Advisory('CVE-2030-0003', 'MEDIUM', 'debian', 'zlib', '1.3-1'),
    Advisory('CVE-2030-0004', 'LOW', 'debian', 'bash', None),
    Advisory('CVE-2030-0005', 'UNKNOWN', 'debian', 'tar', '1.35-1'),
    Advisory('CVE-2030-0006', 'HIGH', 'npm', 'lodash', '4.17.21'),
    Advisory('CVE-2030-0007', 'CRITICAL', 'maven', 'org.example:logger', '2.15.0'),
)


def require():
    if not TRIVY.exists():
        hansa_testing.missing_tool('trivy is not installed; run ./dev test')


def config(**trivy):
    """Returns the configuration of a registry that scans with the databases of push_databases()."""
    if 'path' not in trivy:
        require()
    settings = {
        'path': str(TRIVY),
        'dbRepository': f'local:{DB_REPOSITORY}',
        'javaDBRepository': f'local:{JAVA_DB_REPOSITORY}',
        **trivy,
    }
    return {'extensions': {'search': {'enable': True, 'cve': {'trivy': settings}}, 'metrics': {'enable': True}}}


def bolt_file(buckets):
    """Returns a bbolt file for nested dictionaries. A dictionary is a bucket of one leaf, and bytes are a value."""
    size, pages = 4096, []

    def page(number, flags, count, body):
        overflow = (16 + len(body) - 1) // size
        return (struct.pack('<QHHI', number, flags, count, overflow) + body).ljust((overflow + 1) * size, b'\0')

    def next_page():
        return 3 + sum(map(len, pages)) // size  # two meta pages and the free list come first

    def leaf(bucket):
        items = [
            (key.encode(), 1, struct.pack('<QQ', leaf(value), 0))
            if isinstance(value, dict)
            else (key.encode(), 0, value)
            for key, value in sorted(bucket.items())
        ]
        elements, data = b'', b''
        for index, (key, flags, value) in enumerate(items):
            elements += struct.pack('<IIII', flags, 16 * (len(items) - index) + len(data), len(key), len(value))
            data += key + value
        number = next_page()
        pages.append(page(number, 0x02, len(items), elements + data))
        return number

    def meta(number):
        body, fnv = (
            struct.pack('<IIIIQQQQQ', 0xED0CDAED, 2, size, 0, root, 0, 2, next_page(), number),
            0xCBF29CE484222325,
        )
        for byte in body:
            fnv = (fnv ^ byte) * 0x100000001B3 % 2**64
        return page(number, 0x04, 0, body + struct.pack('<Q', fnv))

    root = leaf(buckets)
    return meta(0) + meta(1) + page(2, 0x10, 0, b'') + b''.join(pages)


def tar(files):
    """Returns an archive of {path: bytes} that depends on nothing else."""
    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode='w') as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(data), 0o644
            archive.addfile(entry, io.BytesIO(data))
    return plain.getvalue()


def database_files(advisories=ADVISORIES, updated='2030-01-01T00:00:00Z'):
    """Returns the files of a vulnerability database as {name: bytes}."""
    buckets = {'vulnerability': {}}
    for each in advisories:
        if each.ecosystem == 'debian':
            source, entry = 'debian 12', {'FixedVersion': each.fixed} if each.fixed else {'Status': 2}
        else:
            source = f'{each.ecosystem}::Test'
            entry = {
                'VulnerableVersions': [f'<{each.fixed}' if each.fixed else '>=0'],
                'PatchedVersions': [each.fixed] if each.fixed else [],
            }
        buckets.setdefault(source, {}).setdefault(each.package, {})[each.id] = json.dumps(entry).encode()
        buckets['vulnerability'][each.id] = json.dumps(
            {
                'Title': f'A flaw in {each.package}',
                'Description': f'The description of {each.id}.',
                'Severity': each.severity,
                'References': [f'https://example.org/{each.id}'],
            }
        ).encode()
    return {'trivy.db': bolt_file(buckets), 'metadata.json': json.dumps({'Version': 2, 'UpdatedAt': updated}).encode()}


def java_database_files(updated='2030-01-01T00:00:00Z'):
    """Returns the files of an empty Java database, which is enough for JARs that name themselves."""
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / 'trivy-java.db'
        with contextlib.closing(sqlite3.connect(file)) as database:
            database.executescript(
                'CREATE TABLE artifacts(id INTEGER PRIMARY KEY, group_id, artifact_id);'
                'CREATE TABLE indices(artifact_id, version, sha1, archive_type);'
            )
        return {
            file.name: file.read_bytes(),
            'metadata.json': json.dumps({'Version': 1, 'UpdatedAt': updated}).encode(),
        }


def push(registry, repository, reference, manifest, blobs=(), **request):
    """Pushes blobs and a manifest, by its digest if `reference` is None. Returns the manifest's descriptor."""
    body = json.dumps(manifest).encode()
    for blob in blobs:
        response = registry.request(
            'POST',
            f'/v2/{repository}/blobs/uploads/?digest={hansa_testing.sha256(blob)}',
            blob,
            hansa_testing.OCTETS,
            **request,
        )
        verdicts.require_ready(response.status == 201, (response.status, response.body))
    response = registry.request(
        'PUT',
        f'/v2/{repository}/manifests/{reference or hansa_testing.sha256(body)}',
        body,
        {'Content-Type': manifest['mediaType']},
        **request,
    )
    verdicts.require_ready(response.status == 201, (response.status, response.body))
    return hansa_testing.descriptor(manifest['mediaType'], body)


def push_database(registry, files, java=False, **request):
    """Pushes a database as `oras push` would. `files` is {name: bytes}, or the bytes of the layer."""
    archive = files if isinstance(files, bytes) else gzip.compress(tar(files), mtime=0)
    layer = hansa_testing.descriptor(JAVA_DB_LAYER if java else DB_LAYER, archive)
    layer['annotations'] = {'org.opencontainers.image.title': 'db.tar.gz'}
    manifest = {
        'schemaVersion': 2,
        'mediaType': hansa_testing.OCI_MANIFEST,
        'layers': [layer],
        'config': hansa_testing.descriptor('application/vnd.oci.empty.v1+json', b'{}'),
    }
    push(
        registry, *((JAVA_DB_REPOSITORY, '1') if java else (DB_REPOSITORY, '2')), manifest, [b'{}', archive], **request
    )
    return layer['digest']


def push_databases(registry, advisories=ADVISORIES, updated='2030-01-01T00:00:00Z', **request):
    """Pushes both databases. Returns the digests of their layers. Another `updated` causes new scans."""
    java = push_database(registry, java_database_files(), java=True, **request)
    return push_database(registry, database_files(advisories, updated), **request), java


def jar(name, version):
    group, artifact = name.split(':')
    data = io.BytesIO()
    with zipfile.ZipFile(data, 'w') as archive:
        archive.writestr(
            zipfile.ZipInfo(f'META-INF/maven/{group}/{artifact}/pom.properties'),
            f'groupId={group}\nartifactId={artifact}\nversion={version}\n',
        )
    return data.getvalue()


def image(debian=None, npm=None, maven=None, seed=0, architecture='amd64', created='2030-01-01T00:00:00Z', files=None):
    """Returns (manifest, blobs) of a Debian 12 image. Each of the first three arguments is {package: version}.

    `files` replaces files, or removes those that it maps to None.
    """
    status = ''.join(
        f'Package: {name}\nStatus: install ok installed\nArchitecture: {architecture}\nVersion: {version}\n\n'
        for name, version in (debian or {}).items()
    )
    files = {'etc/debian_version': b'12.5\n', 'var/lib/dpkg/status': status.encode(), 'seed': str(seed).encode()} | (
        files or {}
    )
    files = {name: data for name, data in files.items() if data is not None}
    for name, version in (npm or {}).items():
        files[f'app/node_modules/{name}/package.json'] = json.dumps({'name': name, 'version': version}).encode()
    for name, version in (maven or {}).items():
        files[f'app/{name.split(":")[1]}-{version}.jar'] = jar(name, version)
    plain = tar(files)
    layer = gzip.compress(plain, mtime=0)
    settings = json.dumps(
        {
            'architecture': architecture,
            'os': 'linux',
            'created': created,
            'rootfs': {'type': 'layers', 'diff_ids': [hansa_testing.sha256(plain)]},
        }
    ).encode()
    return {
        'schemaVersion': 2,
        'mediaType': hansa_testing.OCI_MANIFEST,
        'config': hansa_testing.descriptor(hansa_testing.OCI_CONFIG, settings),
        'layers': [hansa_testing.descriptor(hansa_testing.OCI_LAYER, layer)],
    }, [settings, layer]


def push_image(
    registry, repository, tag, debian=None, npm=None, maven=None, seed=0, created='2030-01-01T00:00:00Z', **request
):
    """Pushes an image() and returns its digest."""
    return push(registry, repository, tag, *image(debian, npm, maven, seed, created=created), **request)['digest']


def push_index(registry, repository, tag, platforms, **request):
    """Pushes an index of {architecture: arguments of image()}. Returns (its digest, {architecture: digest})."""
    children = [
        push(registry, repository, None, *image(architecture=name, **content), **request)
        | {'platform': {'os': 'linux', 'architecture': name}}
        for name, content in platforms.items()
    ]
    index = push(
        registry,
        repository,
        tag,
        {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': children},
        **request,
    )
    return index['digest'], {child['platform']['architecture']: child['digest'] for child in children}


def result(registry, repository, reference, **request):
    """Returns the state and the findings of a scan (docs/reference/api.md)."""
    response = registry.request('GET', f'/v2/{repository}/_hansa/scan/{reference}', **request)
    verdicts.require_ready(response.status == 200, (response.status, response.body))
    return json.loads(response.body)


def wait_state(registry, repository, reference, state, **request):
    """Waits until the scan has this state with the current databases, and returns result()."""

    def reached():
        now = result(registry, repository, reference, **request)
        return now['state'] == state and not now['outdated']

    hansa_testing.wait_for(reached, SCAN_SECONDS, f'the scan of {repository} {reference} is {state}')
    return result(registry, repository, reference, **request)


def wait_scanned(registry, repository, reference, **request):
    return wait_state(registry, repository, reference, 'scanned', **request)


def findings(answer):
    """Returns a result() as a set of (id, severity, package, installed version, fixed version)."""
    return {
        (finding['id'], finding['severity'], package['name'], package['installed'], package['fixed'])
        for finding in answer['findings']
        for package in finding['packages']
    }


def findings_by_hand(directory, image_name, advisories=ADVISORIES):
    """Runs `trivy image` as a user would, and returns the same form as findings()."""
    for name, files in (('db', database_files(advisories)), ('java-db', java_database_files())):
        (directory / name).mkdir(parents=True, exist_ok=True)
        for file, data in files.items():
            (directory / name / file).write_bytes(data)
    done = hansa_testing.run(
        TRIVY,
        'image',
        '--quiet',
        '--scanners',
        'vuln',
        '--skip-db-update',
        '--skip-java-db-update',
        '--offline-scan',
        '--skip-version-check',
        '--disable-telemetry',
        '--cache-dir',
        directory,
        '--image-src',
        'remote',
        '--format',
        'json',
        image_name,
        env={'HOME': str(directory)},
    )
    return {
        (
            each['VulnerabilityID'],
            each['Severity'],
            each['PkgName'],
            each['InstalledVersion'],
            each.get('FixedVersion', ''),
        )
        for target in json.loads(done.stdout).get('Results', [])
        for each in target.get('Vulnerabilities', [])
    }


class Wrapper:
    """A program for trivy.path. It records each run, runs the shell commands of behave(), and then becomes trivy."""

    CLEAN = """echo '{"SchemaVersion": 2}'; exit"""  # reports no findings, and takes no time
    HANG = 'exec sleep 600'

    def __init__(self, directory):
        require()
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True)
        self.path = self.directory / 'trivy'
        self.path.write_text(
            f'#!/bin/sh\nhere={self.directory}\n'
            'behaviour=$(cat $here/behaviour)\n'
            'echo "$$ $PPID $*" >>$here/runs\n'
            f'eval "$behaviour"\nexec {TRIVY} "$@"\n'
        )
        self.path.chmod(0o755)
        (self.directory / 'runs').touch()
        self.behave('')

    def behave(self, commands):
        """Changes the runs that runs() does not list yet. `$here` is the wrapper's directory."""
        (self.directory / 'new').write_text(commands + '\n')
        (self.directory / 'new').replace(self.directory / 'behaviour')

    def runs(self, digest=''):
        """Returns (process id, id of the server, arguments) of each run so far whose arguments contain `digest`."""
        lines = (self.directory / 'runs').read_text().split('\n')[:-1]
        return [
            (int(pid), int(parent), words)
            for pid, parent, words in (line.split(' ', 2) for line in lines)
            if digest in words
        ]


def is_running(pid):
    try:
        return pathlib.Path(f'/proc/{pid}/stat').read_text().rsplit(')', 1)[1].split()[0] not in 'ZX'
    except OSError:
        return False


def status(config_file):
    """Returns the JSON of `hansa scan status`."""
    return json.loads(hansa_testing.run(hansa_testing.BINARY, 'scan', 'status', '--json', config_file).stdout)


def wait_databases(config_file, digests):
    """Waits until the registry uses the databases that push_databases() has returned."""

    def in_use():
        databases = status(config_file)['databases']
        return (databases['vulnerabilities']['digest'], databases['java']['digest']) == digests

    hansa_testing.wait_for(in_use, SCAN_SECONDS, 'the registry uses the new databases')
