"""Fixtures for paired sites (docs/design/sites.md)."""

import contextlib
import dataclasses
import json
import os
import signal

import admin_socket
import cluster
import hansa_testing
import namespace_testing
import push_mirror_testing
import store_proxy
import verdicts

SITES = '/v2/_hansa/sites'
ALLOW_DIFFERENT = '--allow-different-settings'
SECONDS, REVOCATION_SECONDS = 60, 5
USERS, WEB, APP = '/v2/_hansa/admin/users', namespace_testing.NAMESPACES + '/web', 'web/app'
ANN, EVE = namespace_testing.password_of('ann'), namespace_testing.password_of('eve')


@dataclasses.dataclass
class Site:
    """One node of a site. For a cluster, use Site(name, node.url, node.config)."""

    name: str
    url: str
    config_file: object
    server: object = None
    link: object = None  # A proxy at `url`, through which the other sites reach this one.

    @property
    def direct(self):
        """The address for clients, which works while the sites are cut off from each other."""
        return push_mirror_testing.url_of(self.server) if self.link else self.url

    @property
    def client(self):
        return namespace_testing.Client(self.direct)

    @property
    def socket_directory(self):
        """A node on a bucket has a directory of its own below the root."""
        return next(self.server.root.rglob('hansa.sock')).parent

    def call(self, *request):
        return namespace_testing.call(self.direct, *request)

    def ok(self, *request):
        return namespace_testing.ok(self.direct, *request)

    def read_locally(self, path):
        """Returns the body of a GET on the admin socket, which also a fenced site answers."""
        return admin_socket.request(self.socket_directory, 'GET', path).body

    def hansa(self, *words, code=0):
        done = hansa_testing.run(hansa_testing.BINARY, *words, self.config_file, check=False)
        verdicts.require_ready(
            code in (None, done.returncode), f'{self.name} {words}: exit {done.returncode}\n{done.stdout}{done.stderr}'
        )
        return done.stdout + done.stderr

    def push(self, tag, repository=APP, credential=namespace_testing.ROOT):
        return namespace_testing.push(
            self.direct, repository, tag, credential, json.dumps({'id': os.urandom(8).hex()}).encode()
        )

    def value(self, reference, repository=APP):
        return push_mirror_testing.value(self.client, repository, reference)

    def tags(self):
        return set(self.call('GET', f'/v2/{APP}/tags/list').json.get('tags') or [])

    def admits(self, *credentials):
        return [{200: True, 401: False}[self.call('GET', '/v2/', None, one).status] for one in credentials]


def settings(more=None):
    config = {'http': {'auth': {'localUsers': True, 'apikey': True}}}
    hansa_testing.merge(config, more or {})
    return config


def site_of(name, server):
    return Site(name, f'http://127.0.0.1:{server.port}', server.config_file, server)


def kill_etcd(server):
    """Ends the managed etcd, which outlives its member."""
    for pid, words in cluster.running_processes():
        if any(word.startswith(f'--data-dir={server.root}/') for word in words):
            cluster.send(pid, signal.SIGKILL)
            cluster.wait_until(lambda pid=pid: not cluster.command_line(pid), SECONDS)


def start_site(case, name, config=None, **options):
    """Starts a single node with local users, but without a user. It stops at the end of the test `case`."""
    server = hansa_testing.Server(case.directory / name, config=settings(config), **options)
    if 'managed' in server.config.get('cluster', {}).get('metadata', {}):
        case.addCleanup(kill_etcd, server)
        server.config_file.write_text(json.dumps(server.config))
        site_of(name, server).hansa('cluster', 'init')
    case.enterContext(server).ready_path = '/startupz'  # A site that restarts may be fenced, and is then never ready.
    return site_of(name, server)


def command(site, *words, code=0):
    """Runs `hansa sites` and returns all that it printed. `code` is the expected exit code, or None for any."""
    return site.hansa('sites', *words, code=code)


def status(site):
    return json.loads(command(site, 'status', '--json', code=None))


def invite(primary, name):
    return command(primary, 'invite', name, '--name', primary.name, '--url', primary.url).split()[0]


def settle(*sites):
    """Waits until each site has all changes of the primary. For the primary, it waits until all sites have."""
    for site in sites:
        command(site, 'wait', '--timeout', f'{SECONDS}s')


def pair(primary, standby, *options):
    command(standby, 'join', invite(primary, standby.name), '--url', standby.url, *options)
    settle(standby)


def await_problem(site, text):
    hansa_testing.wait_for(
        lambda: text in ' '.join(status(site)['problems']), SECONDS, f'the problem "{text}" at {site.name}'
    )


class Sites:
    """A mixin for tests of single nodes whose links can fail."""

    def paired(self, names=('east', 'west'), config=None, **namespace):
        """The first site is the primary. Its namespace web has the owner ann, the maintainer eve and self.robot."""
        east, *standbys = self.sites = [start_site(self, name, config) for name in names]
        for site in self.sites:
            site.link = store_proxy.Proxy(site.url)
            site.url = site.link.url
            self.addCleanup(site.link.stop)
        namespace_testing.create_root(east.config_file)
        cheap = [
            hansa_testing.run('htpasswd', '-nbB', '-C', '4', name, f'{name}-secret').stdout.strip()
            for name in ('ann', 'eve')
        ]
        east.ok('POST', '/v2/_hansa/admin/user-imports', {'htpasswd': '\n'.join(cheap)})
        namespace_testing.create_namespace(east.direct, 'web', {'ann': 'owner', 'eve': 'maintainer'}, **namespace)
        self.robot = namespace_testing.create_robot(east.direct, 'web', 'ci', 'writer')
        for standby in standbys:
            pair(east, standby)
        return self.sites

    @contextlib.contextmanager
    def cut(self):
        with contextlib.ExitStack() as stack:
            for site in self.sites:
                stack.enter_context(site.link.failing(store_proxy.disconnect))
            yield
