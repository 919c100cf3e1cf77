"""Starts the servers that are compared, sends requests to them and measures their resource use.

Hansa runs in three configurations: plain, with passwords and access control, and with TLS. nginx runs plain and with
TLS. docker-registry and zot (if ZOT_BIN is set) run plain. All write their access log to a file.
"""

import base64
import http.client
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import time

import hansa_testing

MIB = 1024 * 1024
USER, PASSWORD = 'bench', 'a password'
START_SECONDS = 30


def cpu_seconds(pids):
    """Returns the CPU seconds of these processes without their children, which excludes a managed etcd."""
    # This is the id that clock_getcpuclockid() returns. The clock includes the threads that have exited.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def tree(pid):
    """Returns the ids of a process and its descendants."""
    found = [pid]
    for thread in pathlib.Path(f'/proc/{pid}/task').iterdir():
        for child in (thread / 'children').read_text().split():
            found += tree(int(child))
    return found


class Peer:
    """A server under test. `pushes` is true if it accepts blobs and manifests."""

    def __init__(self, name, port, command, pushes=True, tls=None, user=None, server=None, log=os.devnull):
        self.name, self.port, self.pushes, self.tls, self.paths, self.server = name, port, pushes, tls, {}, server
        self.fields = {}
        if user:
            self.fields['Authorization'] = 'Basic ' + base64.b64encode(f'{user}:{PASSWORD}'.encode()).decode()
        with open(log, 'ab') as output:
            self.process = (
                server.process
                if server
                else subprocess.Popen([str(word) for word in command], stdout=output, stderr=output)
            )
        self.wait()

    @property
    def url(self):
        return f'{"https" if self.tls else "http"}://127.0.0.1:{self.port}'

    def wait(self):
        end = time.monotonic() + START_SECONDS
        while time.monotonic() < end:
            try:
                socket.create_connection(('127.0.0.1', self.port), 1).close()
                return
            except OSError:
                time.sleep(0.02)
        raise SystemExit(f'{self.name} does not listen on port {self.port}')

    def stop(self):
        if self.process.poll() is None:
            self.process.terminate()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()

    # Resource use.

    def cpu(self):
        """Returns the CPU seconds of all live threads. This is accurate only for a server whose threads do not exit."""
        total = 0
        for process in tree(self.process.pid):
            for thread in pathlib.Path(f'/proc/{process}/task').iterdir():
                try:
                    total += int((thread / 'schedstat').read_text().split()[0])
                except OSError:
                    pass
        return total / 1e9

    def resident(self):
        """Returns the resident bytes. Shared pages count once per process."""
        pages = sum(int(pathlib.Path(f'/proc/{p}/statm').read_text().split()[1]) for p in tree(self.process.pid))
        return pages * os.sysconf('SC_PAGE_SIZE')

    def private(self):
        """Returns the resident bytes that no file backs, which leaves out the code of the program and its libraries."""
        return sum(hansa_testing.resident(process, 'RssAnon') for process in tree(self.process.pid))

    # Requests.

    def connect(self):
        """Returns a connected socket, with TLS if the server uses it."""
        sock = socket.create_connection(('127.0.0.1', self.port), 60)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return ssl_context(self.tls).wrap_socket(sock, server_hostname='localhost') if self.tls else sock

    def session(self):
        """Returns a persistent connection for sequential requests."""
        if self.tls:
            return http.client.HTTPSConnection('localhost', self.port, timeout=120, context=ssl_context(self.tls))
        return http.client.HTTPConnection('127.0.0.1', self.port, timeout=120)

    def request(self, method, path, body=None, headers=None, session=None):
        connection = session or self.session()
        connection.request(method, path, body=body, headers={**self.fields, **(headers or {})})
        answer = connection.getresponse()
        answer.body = answer.read()
        if session is None:
            connection.close()
        return answer

    def done(self, answer, *statuses):
        if answer.status not in statuses:
            raise SystemExit(f'{self.name} answered {answer.status}: {answer.body[:500]}')
        return answer

    def push(self, repository, data, session=None, chunk=None, digest=None):
        """Pushes a blob and returns its digest. Uses one PUT, or PATCH requests of `chunk` bytes and an empty PUT."""
        begun = self.done(self.request('POST', f'/v2/{repository}/blobs/uploads/', session=session), 202)
        place = path_of(begun.headers['Location'])
        digest, rest = digest or hansa_testing.sha256(data), data
        if chunk:
            for start in range(0, len(data), chunk):
                part = data[start : start + chunk]
                fields = {**hansa_testing.OCTETS, 'Content-Range': f'{start}-{start + len(part) - 1}'}
                place = path_of(self.done(self.request('PATCH', place, part, fields, session), 202).headers['Location'])
            rest = b''
        self.done(
            self.request(
                'PUT', f'{place}{"&" if "?" in place else "?"}digest={digest}', rest, hansa_testing.OCTETS, session
            ),
            201,
        )
        return digest

    def push_manifest(self, repository, reference, body, session=None):
        fields = {'Content-Type': hansa_testing.OCI_MANIFEST}
        self.done(self.request('PUT', f'/v2/{repository}/manifests/{reference}', body, fields, session), 201)
        return hansa_testing.sha256(body)


def path_of(location):
    return re.sub(r'^https?://[^/]+', '', location)


def ssl_context(tls):
    return ssl.create_default_context(cafile=str(tls.ca))


def start_hansa(directory, name='hansa', tls=None, user=None, **options):
    """Starts Hansa. `root` selects a data directory and `program` a binary. Other options are configuration."""
    # All clients share an address.
    config = {'http': {'limits': {'connectionsPerClient': 0}}}
    if user:
        policies = [{'users': [user], 'actions': hansa_testing.ALL_ACTIONS}]
        config['http']['accessControl'] = {'repositories': {'**': {'policies': policies}}}
    root, program = options.pop('root', None), options.pop('program', hansa_testing.BINARY)
    hansa_testing.merge(config, options)
    server = hansa_testing.Server(
        directory / name, tls=tls, users={user: PASSWORD} if user else None, config=config, root=root, program=program
    )
    server.start()
    return Peer(name, server.port, None, tls=tls, user=user, server=server)


def start_registry(directory):
    port = hansa_testing.free_port()
    (directory / 'registry.yml').write_text(f"""version: 0.1
storage: {{filesystem: {{rootdirectory: {directory}/registry}}, delete: {{enabled: true}}, cache: {{blobdescriptor: inmemory}}}}
http: {{addr: "127.0.0.1:{port}"}}
""")
    return Peer(
        'docker-registry',
        port,
        ['docker-registry', 'serve', directory / 'registry.yml'],
        log=directory / 'registry.log',
    )


def start_zot(directory, name='zot', **storage):
    port = hansa_testing.free_port()
    config = {
        'distSpecVersion': '1.1.1',
        'storage': {'rootDirectory': str(directory / name), **storage},
        'http': {'address': '127.0.0.1', 'port': str(port)},
        'log': {'level': 'info'},
    }
    (directory / f'{name}.json').write_text(json.dumps(config))
    return Peer(name, port, [os.environ['ZOT_BIN'], 'serve', directory / f'{name}.json'], log=directory / f'{name}.log')


def starters():
    """Returns the start function of each plain server, including zot if ZOT_BIN is set."""
    return [start_hansa, start_nginx, start_registry, *([start_zot] if 'ZOT_BIN' in os.environ else [])]


def start_nginx(directory, name='nginx', tls=None, logs=True, settings=''):
    """Starts nginx tuned for speed, with sendfile, an open-file cache and one worker per core, and further
    `settings` of its server."""
    port, place = hansa_testing.free_port(), directory / name
    www = directory / 'www'
    www.mkdir(exist_ok=True)
    place.mkdir()
    secure = f'ssl_certificate {tls.cert}; ssl_certificate_key {tls.key};' if tls else ''
    (
        place / 'nginx.conf'
    ).write_text(f"""worker_processes {len(os.sched_getaffinity(0))}; pid {place}/pid; daemon off; error_log /dev/null;
user root; worker_rlimit_nofile 65536;
events {{ worker_connections 16384; }}
http {{ access_log {place / 'access.log' if logs else 'off'}; sendfile on; tcp_nopush on; keepalive_requests 10000000; keepalive_timeout 600s;
  open_file_cache max=1000 inactive=600s;
  client_body_temp_path {place}/body; proxy_temp_path {place}/p; fastcgi_temp_path {place}/f;
  uwsgi_temp_path {place}/u; scgi_temp_path {place}/s;
  server {{ listen 127.0.0.1:{port} reuseport {'ssl' if tls else ''}; {secure} root {www}; {settings} }} }}
""")
    return Peer(name, port, ['nginx', '-c', place / 'nginx.conf'], pushes=False, tls=tls)
