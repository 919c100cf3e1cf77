"""Fixtures for tests of the server binary: start a registry, build images and certificates, and send requests.

The fixtures use only temporary directories and loopback, and stop every process when the test ends.
"""

import base64
import copy
import gzip
import hashlib
import http.client
import io
import json
import os
import pathlib
import random
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
import uuid

import cluster
import digests
import verdicts

ROOT = pathlib.Path(__file__).resolve().parents[2]
BINARY = pathlib.Path(os.environ.get('HANSA_BINARY', ROOT / 'build/quick/hansa'))
CLIENTS = pathlib.Path(os.environ.get('HANSA_CLIENTS', pathlib.Path.home() / '.cache/hansa/clients'))
FULL = bool(os.environ.get('HANSA_FULL'))  # run with the full test volumes
START_SECONDS = 30
CLIENT_SECONDS = 300

OCI_MANIFEST = 'application/vnd.oci.image.manifest.v1+json'
OCI_INDEX = 'application/vnd.oci.image.index.v1+json'
OCI_CONFIG = 'application/vnd.oci.image.config.v1+json'
OCI_LAYER = 'application/vnd.oci.image.layer.v1.tar+gzip'
OCTETS = {'Content-Type': 'application/octet-stream'}  # request headers for blob uploads
ALL_ACTIONS = ['read', 'create', 'update', 'delete']

# Makes tools/sanitized report failed invariants (aborts) too. The option is set here rather than in that script because
# some unit tests abort on purpose.
os.environ.update(
    {name: os.environ.get(name, '') + ' handle_abort=1' for name in ('ASAN_OPTIONS', 'UBSAN_OPTIONS', 'TSAN_OPTIONS')}
)


def is_sanitized():
    """Returns whether the binary is a sanitizer build. Such builds retain freed memory, so memory limits do not
    apply."""
    data = BINARY.read_bytes()
    return b'__asan_init' in data or b'__tsan_init' in data


def resident(pid, field):
    """Returns a memory field of /proc/PID/status (such as VmHWM or RssAnon) in bytes."""
    for line in pathlib.Path(f'/proc/{pid}/status').read_text().splitlines():
        if line.startswith(field + ':'):
            return int(line.split()[1]) * 1024
    raise AssertionError(f'no {field} of process {pid}')


def free_port():
    return cluster.free_ports(1)[0]


def missing_tool(message):
    """Skips the test because a program is not installed. Fails it in CI, where `./dev test` installs the program."""
    if os.environ.get('CI') == 'true':
        raise AssertionError(message)
    raise unittest.SkipTest(message)


def sha256(data):
    return 'sha256:' + digests.hex_of('sha256', data)


def run(*command, env=None, cwd=None, check=True, stdin=None):
    """Runs a command and captures its output. With `check`, a nonzero exit fails the test and shows the output."""
    done = subprocess.run(
        [str(word) for word in command],
        capture_output=True,
        text=True,
        timeout=CLIENT_SECONDS,
        env=env,
        cwd=cwd,
        input=stdin,
    )
    if check and done.returncode != 0:
        raise verdicts.failure_of_command(
            f'{" ".join(str(w) for w in command)}\nexit {done.returncode}\n{done.stdout}{done.stderr}'
        )
    return done


def run_measured(*command, check=True):
    """Like run(). The result also has the command's peak resident memory in bytes, as `peak_bytes`.

    The kernel's figure for a process includes the peak of its parent before the exec. A test worker can be large, so a
    small process starts the command.
    """
    launcher = (
        'import resource, subprocess, sys; code = subprocess.call(sys.argv[1:]); '
        'print("", resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, end=""); sys.exit(code)'
    )
    done = run(sys.executable, '-c', launcher, *command, check=check)
    done.stdout, kibibytes = done.stdout.rsplit(' ', 1)
    done.peak_bytes = int(kibibytes) * 1024
    return done


class Certificates:
    """A certificate authority and a server certificate for localhost, 127.0.0.1 and the further `hosts`."""

    def __init__(self, directory, name='server', hosts=(), rsa=False):
        self.hosts = hosts
        self.key_type = ('rsa:2048',) if rsa else ('ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1')
        directory = pathlib.Path(directory)
        directory.mkdir(parents=True, exist_ok=True)
        self.ca, self.cert, self.key = directory / 'ca.crt', directory / f'{name}.crt', directory / f'{name}.key'
        ca_key = directory / 'ca.key'
        if not self.ca.exists():
            run(
                'openssl',
                'req',
                '-x509',
                '-newkey',
                'ec',
                '-pkeyopt',
                'ec_paramgen_curve:prime256v1',
                '-nodes',
                '-keyout',
                ca_key,
                '-out',
                self.ca,
                '-days',
                '2',
                '-subj',
                '/CN=test CA',
                '-addext',
                'basicConstraints=critical,CA:TRUE',
                '-addext',
                'keyUsage=keyCertSign,cRLSign',
            )  # Python 3.13 requires it of an authority.
        self.issue(directory, name, ca_key)

    def issue(self, directory, name, ca_key, days=2):
        request, names = directory / f'{name}.csr', directory / f'{name}.ext'
        more = ''.join(f',DNS:{host}' for host in self.hosts)
        names.write_text(f'subjectAltName=DNS:localhost,IP:127.0.0.1{more}\nbasicConstraints=CA:FALSE\n')
        run(
            'openssl',
            'req',
            '-newkey',
            *self.key_type,
            '-nodes',
            '-keyout',
            self.key,
            '-out',
            request,
            '-subj',
            '/CN=localhost',
        )
        run(
            'openssl',
            'x509',
            '-req',
            '-in',
            request,
            '-CA',
            self.ca,
            '-CAkey',
            ca_key,
            '-CAcreateserial',
            '-out',
            self.cert,
            '-days',
            str(days),
            '-extfile',
            names,
        )

    def client(self, subject, names=None):
        """Issues a client certificate for a subject such as /CN=alice and for alternative names. Returns its files."""
        stem = self.ca.with_name(hashlib.sha256(f'{subject} {names}'.encode()).hexdigest())
        cert, key = stem.with_suffix('.crt'), stem.with_suffix('.key')
        run(
            'openssl',
            'req',
            '-x509',
            '-newkey',
            'ec',
            '-pkeyopt',
            'ec_paramgen_curve:prime256v1',
            '-nodes',
            '-keyout',
            key,
            '-out',
            cert,
            '-days',
            '2',
            '-subj',
            subject,
            '-CA',
            self.ca,
            '-CAkey',
            self.ca.with_suffix('.key'),
            '-addext',
            'basicConstraints=CA:FALSE',
            *(['-addext', f'subjectAltName={names}'] if names else []),
        )
        return cert, key

    def serial(self):
        return run('openssl', 'x509', '-in', self.cert, '-noout', '-serial').stdout.strip()


def htpasswd(path, users):
    """Writes an htpasswd file. The bcrypt cost is low because tests log in often."""
    lines = [run('htpasswd', '-nbB', '-C', '5', user, word).stdout.strip() for user, word in users.items()]
    pathlib.Path(path).write_text('\n'.join(lines) + '\n')


class Server:
    """A `hansa serve` process with its own configuration. Can be used as a context manager.

    `program` selects another registry that accepts the same command line and configuration.
    """

    ready_path = '/readyz'

    def __init__(
        self,
        directory,
        tls=None,
        users=None,
        port=None,
        root=None,
        config=None,
        ready=True,
        run_as=None,
        program=BINARY,
    ):
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.port = port or free_port()
        self.root = pathlib.Path(root or self.directory / 'root')
        self.tls, self.users, self.process, self.expect_ready = tls, users, None, ready
        self.run_as = run_as or {}  # Popen arguments that select another user
        self.program = program
        self.config_file = self.directory / 'config.json'
        self.log_file = self.directory / 'hansa.log'
        self.config = {
            'distSpecVersion': '1.1.1',
            'storage': {'rootDirectory': str(self.root)},
            'http': {'address': '127.0.0.1', 'port': str(self.port)},
            'log': {'level': 'info'},
        }
        if tls:
            self.config['http']['tls'] = {'cert': str(tls.cert), 'key': str(tls.key)}
        if users:
            htpasswd(self.directory / 'htpasswd', users)
            self.config['http']['auth'] = {'htpasswd': {'path': str(self.directory / 'htpasswd')}}
        if config:
            merge(self.config, collecting(config) if program == BINARY else config)
        self.name = f'localhost:{self.port}'

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        if self.program == BINARY and 'gcDelay' in self.config.get('storage', {}):  # It may be set for a restart.
            self.config['extensions'] = collecting(self.config)['extensions']
        self.config_file.write_text(json.dumps(self.config, indent=1))
        with open(self.log_file, 'ab') as log:
            self.process = subprocess.Popen(
                [str(self.program), 'serve', str(self.config_file)], stdout=log, stderr=log, **self.run_as
            )
        if self.expect_ready:
            self.wait_ready()

    def wait_ready(self, seconds=START_SECONDS):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if self.process.poll() is not None:
                raise AssertionError(f'hansa exited with status {self.process.returncode}:\n{self.log()}')
            try:
                if self.request('GET', self.ready_path).status == 200:
                    return
            except OSError:
                pass
            time.sleep(0.02)
        raise AssertionError(f'hansa was not ready within {seconds} s:\n{self.log()}')

    def stop(self, how=signal.SIGTERM):
        if self.process and self.process.poll() is None:
            self.process.send_signal(how)
            try:
                self.process.wait(60)
            except subprocess.TimeoutExpired:
                self.process.kill()
                raise AssertionError(f'hansa did not stop within 60 s of signal {how}:\n{self.log()}') from None
        return self.process.returncode if self.process else None

    def log(self):
        return self.log_file.read_text() if self.log_file.exists() else ''

    def await_problem(self, text):
        """Waits until the status is not healthy and has `text`, or for None until it is healthy. Returns the status."""
        status = {}

        def holds():
            status.update(json.loads(self.request('GET', '/v2/_hansa/cluster').body))
            healthy = status['health'] == 'healthy'
            return healthy if text is None else not healthy and text in ' '.join(status['degraded'])

        wait_for(holds, START_SECONDS, f'the status says: {text or "healthy"}')
        return json.dumps(status)

    def complete_log(self):
        """Returns the log with the lines of all answered requests, which the server writes in batches."""
        marker = f'/{uuid.uuid4().hex}'
        self.request('GET', marker)
        wait_for(lambda: marker in self.log(), START_SECONDS, 'the access log is complete')
        return self.log()

    def log_warnings(self):
        """Returns the last log lines that are not info or debug. Under load, a plain tail would not include them."""
        routine = re.compile(r'"level":"(info|debug)"')
        return '\n'.join([line for line in self.log().splitlines() if not routine.search(line)][-40:])

    def connect(self, timeout=60, certificate=None):
        if self.tls:
            context = ssl.create_default_context(cafile=str(self.tls.ca))
            if certificate:
                context.load_cert_chain(*certificate)
            return http.client.HTTPSConnection('localhost', self.port, timeout=timeout, context=context)
        return http.client.HTTPConnection('127.0.0.1', self.port, timeout=timeout)

    def request(self, method, path, body=None, headers=None, user=None, certificate=None):
        """Sends a request on a new connection and returns the response, which has .status, .headers and .body."""
        connection = self.connect(certificate=certificate)
        headers = dict(headers or {})
        if user:
            pair = f'{user}:{self.users[user]}' if ':' not in user else user
            headers['Authorization'] = 'Basic ' + base64.b64encode(pair.encode()).decode()
        try:
            connection.request(method, path, body=body, headers=headers)
            response = connection.getresponse()
            response.body = verdicts.read_body(response, method, path)
            return response
        finally:
            connection.close()

    # Shortcuts for the distribution API, for tests that only need some content in the registry.
    def push_blob(self, repository, data, user=None):
        response = self.request('POST', f'/v2/{repository}/blobs/uploads/?digest={sha256(data)}', data, OCTETS, user)
        verdicts.require_ready(response.status == 201, (response.status, response.body))
        return sha256(data)

    def push_manifest(self, repository, reference, manifest, media_type=OCI_MANIFEST, user=None):
        body = manifest if isinstance(manifest, bytes) else json.dumps(manifest).encode()
        response = self.request(
            'PUT', f'/v2/{repository}/manifests/{reference}', body, {'Content-Type': media_type}, user
        )
        verdicts.require_ready(response.status == 201, (response.status, response.body))
        return sha256(body)

    def push_image(self, repository, tag, seed=1, layers=2, layer_size=1000, user=None):
        """Pushes a small image of random bytes and returns its manifest digest."""
        rng = random.Random(seed)
        config = json.dumps(
            {'architecture': 'amd64', 'os': 'linux', 'seed': seed, 'rootfs': {'type': 'layers', 'diff_ids': []}}
        ).encode()
        parts = [rng.randbytes(layer_size) for _ in range(layers)]
        for blob in [config, *parts]:
            self.push_blob(repository, blob, user)
        manifest = {
            'schemaVersion': 2,
            'mediaType': OCI_MANIFEST,
            'config': descriptor(OCI_CONFIG, config),
            'layers': [descriptor(OCI_LAYER, part) for part in parts],
        }
        return self.push_manifest(repository, tag, manifest, user=user)


def wait_for(condition, seconds, what):
    assert cluster.wait_until(condition, seconds, 0.02), f'timed out after {seconds} s waiting for: {what}'


def merge(base, extra):
    for key, value in extra.items():
        if isinstance(value, dict) and isinstance(base.get(key), dict):
            merge(base[key], value)
        else:
            base[key] = value


def collecting(config):
    """Returns `config`, or if it sets storage.gcDelay, a copy in which the history keeps nothing outside namespaces.

    A test that shortens the grace period waits for removals, which the history would postpone by 14 days.
    """
    if 'gcDelay' not in (config or {}).get('storage', {}):
        return config
    config = copy.deepcopy(config)
    config.setdefault('extensions', {}).setdefault('history', {}).setdefault('keepContentFor', '0s')
    return config


def opened(config=None):
    """Returns a copy of `config` that lets every client do everything, unless it has logins or access rules.

    Without any of these, a registry refuses clients with another address or Host than localhost, and those of proxies.
    """
    config = copy.deepcopy(config or {})
    section = config.setdefault('http', {})
    if not section.get('auth') and 'cacert' not in section.get('tls', {}):
        rules = {'**': {'anonymousPolicy': list(ALL_ACTIONS)}}
        section.setdefault('accessControl', {'repositories': rules, 'metrics': {'anonymousPolicy': ['read']}})
    return config


def descriptor(media_type, data):
    return {'mediaType': media_type, 'digest': sha256(data), 'size': len(data)}


def make_layout(directory, tag='v1', seed=1, layers=3, files=4, file_size=20_000):
    """Writes an OCI image layout with one image whose layers are real tar.gz archives. Returns the manifest digest."""
    directory = pathlib.Path(directory)
    blobs = directory / 'blobs/sha256'
    blobs.mkdir(parents=True)
    rng = random.Random(seed)

    def store(data):
        (blobs / hashlib.sha256(data).hexdigest()).write_bytes(data)
        return data

    layer_parts, diff_ids = [], []
    for layer in range(layers):
        plain = io.BytesIO()
        with tarfile.open(fileobj=plain, mode='w') as archive:
            for number in range(files):
                data = rng.randbytes(file_size)
                entry = tarfile.TarInfo(f'layer{layer}/file{number}')
                entry.size, entry.mode = len(data), 0o644
                archive.addfile(entry, io.BytesIO(data))
        diff_ids.append(sha256(plain.getvalue()))
        layer_parts.append(store(gzip.compress(plain.getvalue(), compresslevel=1, mtime=0)))
    config = store(
        json.dumps(
            {
                'architecture': 'amd64',
                'os': 'linux',
                'config': {'Cmd': ['/bin/true']},
                'rootfs': {'type': 'layers', 'diff_ids': diff_ids},
            }
        ).encode()
    )
    manifest = store(
        json.dumps(
            {
                'schemaVersion': 2,
                'mediaType': OCI_MANIFEST,
                'config': descriptor(OCI_CONFIG, config),
                'layers': [descriptor(OCI_LAYER, part) for part in layer_parts],
            }
        ).encode()
    )
    entry = descriptor(OCI_MANIFEST, manifest)
    entry['annotations'] = {'org.opencontainers.image.ref.name': tag}
    (directory / 'index.json').write_text(
        json.dumps({'schemaVersion': 2, 'mediaType': OCI_INDEX, 'manifests': [entry]})
    )
    (directory / 'oci-layout').write_text('{"imageLayoutVersion":"1.0.0"}')
    return sha256(manifest)


class TestCase(unittest.TestCase):
    """A test case that has a temporary directory and can start servers."""

    def setUp(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def server(self, name='server', **options):
        server = Server(self.directory / name, **options)
        self.addCleanup(server.stop)
        server.start()
        return server
