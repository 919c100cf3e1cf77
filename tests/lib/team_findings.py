"""A registry whose twelve teams share one vulnerable base image. A script stands in for trivy."""

import contextlib
import hashlib
import json

import hansa_testing
import namespace_testing
import scan_testing
import trust_testing

TEAMS = (
    *('analytics', 'billing', 'checkout', 'data-platform', 'growth', 'identity'),
    *('logistics', 'mobile', 'payments', 'search', 'support', 'web'),
)
SERVICES = ('api', 'frontend', 'services/notification-dispatcher')
BUILDS = 28  # In each repository, so that all of them need more than one page of 1,000.
PUBLIC = 'web'
USERS = {'root': 'root-secret', 'ann': 'ann-secret', 'bob': 'bob-secret'}  # ann is a maintainer of payments.
SHARED, RARE = 'CVE-2030-0001', 'CVE-2030-0009'  # In every build; only in payments/ledger.
BASE = {'CVE-2030-0004': 'LOW', 'CVE-2030-0002': 'HIGH', SHARED: 'CRITICAL'}
FORMULA = '=1+1;@A1,"-2'


def trivy_output(findings):
    """Returns what trivy prints for {id: severity}."""
    listed = [
        {
            'VulnerabilityID': name,
            'Severity': severity,
            'Title': 'openssl: a buffer overflow in the verification of certificates',
            'Description': f'The description of {name}.',
            'PkgName': 'openssl',
            'InstalledVersion': '3.0.1-1',
            'FixedVersion': '' if severity == 'LOW' else '3.0.2-1',
            'PrimaryURL': f'https://example.org/{name}',
        }
        for name, severity in findings.items()
    ]
    return json.dumps(
        {
            'SchemaVersion': 2,
            'Metadata': {'OS': {'Family': 'debian', 'Name': '12.5'}},
            'Results': [{'Class': 'os-pkgs', 'Type': 'debian', 'Vulnerabilities': listed}],
        }
    )


class Scanner:
    """A program for trivy.path that prints the findings that report() has stored. It fails for other images."""

    def __init__(self, directory):
        self.directory, self.path = directory, directory / 'trivy'
        directory.mkdir(parents=True)
        self.path.write_text(f'#!/bin/sh\nfor image; do :; done\nexec cat "{directory}/${{image##*@}}" 2>/dev/null\n')
        self.path.chmod(0o755)

    def report(self, digest, findings):
        (self.directory / digest).write_text(trivy_output(findings))


def commit_tag(seed):
    return 'sha-' + hashlib.sha1(str(seed).encode()).hexdigest()


class Registry:
    def __init__(self, server, scanner):
        self.server, self.scanner, self.url = server, scanner, f'http://127.0.0.1:{server.port}'
        self.root = namespace_testing.Client(self.url)
        self.uploaded = set()

    def push(self, repository, tag, seed, findings, architecture='amd64'):
        """Returns the descriptor. Without `findings`, the scan fails."""
        manifest, blobs = scan_testing.image(architecture=architecture)
        manifest['annotations'] = {'org.opencontainers.image.revision': str(seed)}
        digest = hansa_testing.sha256(json.dumps(manifest).encode())
        if findings is not None and digest not in self.uploaded:
            self.scanner.report(digest, findings)
        new = [blob for blob in blobs if (repository, blob) not in self.uploaded]
        self.uploaded.update([digest, *((repository, blob) for blob in new)])
        return scan_testing.push(self.root, repository, tag, manifest, new)

    def wait(self, repository, image, state='scanned'):
        scan_testing.wait_state(self.root, repository, image['digest'], state)


@contextlib.contextmanager
def empty_registry(directory, extensions=None):
    scanner = Scanner(directory / 'scanner')
    config = scan_testing.config(path=str(scanner.path))
    config['extensions']['search']['cve']['maxAttempts'] = 1
    config['extensions'] |= extensions or {}
    config['http'] = {
        'auth': {'apikey': True},
        'accessControl': {'adminPolicy': {'users': ['root'], 'actions': hansa_testing.ALL_ACTIONS}},
    }
    with hansa_testing.Server(directory / 'registry', users=USERS, config=config) as server:
        made = Registry(server, scanner)
        with contextlib.closing(made.root):
            scan_testing.wait_databases(server.config_file, scan_testing.push_databases(made.root))
            yield made


def push_ledger(made):
    """Pushes one image for each outcome: a high one with seven tags, two medium platforms, a low one without a tag and
    with FORMULA as its architecture, one whose scan fails, and a clean one."""
    name = 'payments/ledger'
    for tag in ('latest', 'prod', '2', '2.4', '2.4.1', commit_tag('a'), commit_tag('b')):
        tagged = made.push(name, tag, 'tagged', {RARE: 'HIGH'})
    trust_testing.attach(made.root, name, tagged, trust_testing.bundle(trust_testing.new_key(), tagged))
    platforms = [made.push(name, None, 'multi', {'CVE-2030-0003': 'MEDIUM'}, one) for one in ('amd64', 'arm64')]
    index = {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_INDEX, 'manifests': platforms}
    scan_testing.push(made.root, name, 'multi', index)
    untagged = made.push(name, None, 'untagged', {'-A1': 'LOW'}, FORMULA)
    for image in (tagged, *platforms, untagged, made.push(name, 'clean', 'clean', {})):
        made.wait(name, image)
    made.wait(name, made.push(name, 'broken', 'broken', None), 'failed')


@contextlib.contextmanager
def registry(directory, extensions=None, builds=BUILDS):
    with empty_registry(directory, extensions) as made:
        for team in TEAMS:
            members = {'ann': 'maintainer'} if team == 'payments' else {}
            visibility = 'public' if team == PUBLIC else 'private'
            namespace_testing.create_namespace(made.url, team, members, visibility=visibility)
            for name in (f'{team}/{service}' for service in SERVICES):
                images = [made.push(name, commit_tag(build), build, BASE) for build in range(builds)]
        for image in images:
            made.wait(name, image)
        push_ledger(made)
        yield made
