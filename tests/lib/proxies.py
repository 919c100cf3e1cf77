"""Runs the files of deploy/proxies, with only their addresses and paths changed. Each class is a context manager."""

import os
import pathlib
import re
import resource
import shutil
import socket
import subprocess
import urllib.parse

import hansa_testing

FILES = hansa_testing.ROOT / 'deploy/proxies'


def for_members(text, urls):
    """Replaces the lines of the three example members by one line for each of `urls`."""

    def repeat(match):
        members = enumerate(map(urllib.parse.urlsplit, urls), 1)
        return ''.join(
            match[0]
            .replace('node1.example:5000', url.netloc)
            .replace('node1.example', url.hostname)
            .replace('node1', f'node{number}')
            for number, url in members
        )

    return re.sub(r'.*node1\.example.*\n', repeat, re.sub(r'.*node[23]\.example.*\n', '', text))


class Proxy:
    """A proxy on `self.port` in front of the members at `urls`.

    `tls` is the hansa_testing.Certificates of the proxy and the members. The proxy then listens on all addresses, so
    the test must have a network namespace of its own. Traefik and Caddy do not run without TLS.
    """

    program = None

    def __init__(self, directory, urls, tls=None, port=None):
        self.urls, self.tls, self.port, self.process = urls, tls, port or hansa_testing.free_port(), None
        self.directory = pathlib.Path(directory) / f'proxy-{self.port}'
        self.directory.mkdir(parents=True, exist_ok=True)
        if tls:
            for name, file in (('registry.crt', tls.cert), ('registry.crt.key', tls.key), ('members-ca.crt', tls.ca)):
                shutil.copy(file, self.directory / name)

    def adapted(self, name):
        text = for_members(re.sub(r'\b443\b', str(self.port), (FILES / name).read_text()), self.urls)
        return re.sub(r'/etc/(ssl/hansa|traefik)|/var/cache', str(self.directory), text)

    def write(self, name, text=None):
        (self.directory / name).write_text(text or self.adapted(name))
        return self.directory / name

    def configure(self):
        """Writes the configuration and returns the arguments of the program."""
        raise NotImplementedError

    def log(self):
        return (self.directory / 'log').read_text(errors='replace')[-5000:]

    def is_listening(self):
        assert self.process.poll() is None, f'{self.program} has exited:\n{self.log()}'
        with socket.socket() as probe:
            return probe.connect_ex(('127.0.0.1', self.port)) == 0

    def __enter__(self):
        program = shutil.which(
            self.program, path=f'{hansa_testing.CLIENTS}/traefik/bin:{os.environ.get("PATH", "")}:/usr/sbin'
        )
        if not program:
            hansa_testing.missing_tool(
                f'{self.program} is not installed; ./dev test --integration or --nightly=proxies installs it'
            )
        tls_settings = {name: value for name, value in os.environ.items() if name == 'OPENSSL_CONF'}
        with open(self.directory / 'log', 'ab') as log:
            self.process = subprocess.Popen(
                [program, *self.configure()],
                stdout=log,
                stderr=log,
                env={'HOME': str(self.directory), 'PATH': os.defpath} | tls_settings,
                start_new_session=True,
            )
        hansa_testing.wait_for(self.is_listening, hansa_testing.START_SECONDS, f'{self.program} listens')
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(60)


class HAProxy(Proxy):
    """Without `health_checks`, the checks and retries are omitted, so that the client sees every response."""

    program = 'haproxy'

    def __init__(self, directory, urls, tls=None, port=None, health_checks=True):
        super().__init__(directory, urls, tls, port)
        self.health_checks = health_checks

    def configure(self):
        text = self.adapted('haproxy.cfg')
        if not self.tls:
            text = re.sub(r' ssl (crt|ca-file) \S+| verifyhost \S+', '', text).replace('bind :', 'bind 127.0.0.1:')
        if not self.health_checks:
            text = re.sub(
                r'^  (option (httpchk|redispatch)|http-check|retry-on|default-server|use_backend) .*| track .*',
                '',
                text,
                flags=re.MULTILINE,
            )
        if os.environ.get('HANSA_ROLLOUT_LOGS'):  # The log then has the timers and retries of each request.
            text = text.replace('  mode http\n', '  mode http\n  log stderr format raw local0\n  option httplog\n')
        # A thousand workers open 3,000 connections, and HAProxy needs two files for each.
        connections = min(8000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 2 - 48)
        return ['-db', '-n', str(connections), '-f', self.write('haproxy.cfg', text)]


class Nginx(Proxy):
    program, file = 'nginx', 'nginx.conf'
    workers = 2

    def site(self):
        """Returns the contents of the http block."""
        text = self.adapted(self.file)
        if self.tls:
            return text
        text = re.sub(r'.*(ssl_certificate|proxy_ssl_).*\n', '', text).replace('https://', 'http://')
        return re.sub(r'listen (\d+) ssl', r'listen 127.0.0.1:\1', text)

    def configure(self):
        main = (
            f'user root; daemon off; worker_processes {self.workers}; pid {self.directory}/pid; '
            'error_log stderr warn; events {}\n'
            f'http {{ access_log off; client_body_temp_path {self.directory}/body; '
            f'proxy_temp_path {self.directory}/temp; include {self.write("nginx.conf", self.site())}; }}\n'
        )
        return ['-e', 'stderr', '-c', self.write('main.conf', main)]


class NginxCache(Nginx):
    file = 'nginx-cache.conf'


class NginxCachingEverything(Nginx):
    """A common configuration, which stores each response unless the response itself forbids that."""

    settings = 'proxy_cache_valid any 10m;'
    # Without proxy_cache_lock, a second worker can get the next request before the first has stored the response.
    workers = 1

    def site(self):
        return (
            f'proxy_cache_path {self.directory}/cache keys_zone=all:1m; '
            f'server {{ listen 127.0.0.1:{self.port}; location / {{ proxy_pass {self.urls[0]}; proxy_cache all; '
            'proxy_set_header Host $http_host; client_max_body_size 0; proxy_buffer_size 16k; proxy_buffers 4 16k; '
            f'add_header X-Cache-Status $upstream_cache_status always; {self.settings} }} }}'
        )


class NginxCachingByHeaders(NginxCachingEverything):
    settings = ''


class Varnish(Proxy):
    """Has only the built-in rules."""

    program = 'varnishd'

    def configure(self):
        backend = urllib.parse.urlsplit(self.urls[0]).netloc
        return ['-F', '-j', 'none', '-n', self.directory / 'work', '-a', f'127.0.0.1:{self.port}', '-b', backend]

    def is_listening(self):
        """The port opens before the rules are compiled."""
        return super().is_listening() and 'Child starts' in self.log()


def is_cache_hit(response):
    """Varnish names a second request, the one that stored the response."""
    return response.headers['X-Cache-Status'] == 'HIT' or ' ' in response.headers.get('X-Varnish', '')


class Traefik(Proxy):
    program = 'traefik'

    def configure(self):
        self.write('traefik-routes.yml')
        return ['--configFile', self.write('traefik.yml')]


class Caddy(Proxy):
    program = 'caddy'

    def configure(self):
        return ['run', '--adapter', 'caddyfile', '--config', self.write('Caddyfile')]
