"""Runs every route and every job of the program's own tables in each mode (docs/design/modes.md).

The declarations say which requests must be refused. Independently of them, the test compares the hosted images, the
access and a third registry before and after, so it also notices a wrong declaration.
"""

import contextlib
import json
import re

import admin_socket
import bucket_testing
import event_sinks
import hansa_testing
import login_testing
import namespace_testing
import openid_provider
import push_mirror_testing
import route_callers
import scan_testing
import site_testing
import store_proxy
import tokens
from route_callers import TEAM, H
from site_testing import APP, SECONDS

ADMIN, GUEST = login_testing.basic('admin', 'word'), login_testing.basic('guest', 'word')
LOOSE_BLOB = b'no image has this blob'
PARAMETERS = {
    'name': APP,
    'reference': 'v1',
    'digest': hansa_testing.sha256(LOOSE_BLOB),
    'session': 'x-sha256-y',
    'namespace': 'web',
    'robot': 'ci',
    'user': 'eve',
    'provider': 'oidc',
    'operation': 'drain',
}
UNKNOWN_FIELD = {'unknown': 1}
# Bodies with which a request changes something. Any other route gets an empty object.
BODIES = {
    '/v2/{name}/manifests/{reference}': json.loads(namespace_testing.manifest_for(LOOSE_BLOB)),
    H + '/copies': {'repository': APP, 'reference': 'v1', 'tag': 'copy'},
    H + '/deletions': {'repository': APP},
    H + '/restores': {'repository': APP, 'tag': 'deleted'},
    H + '/purges': {'repository': APP, 'all': True},
    H + '/space/prune': {'part': 'untagged', 'force': True},
    TEAM + '/space/prune': {'part': 'untagged', 'force': True},
    H + '/namespaces': {'name': 'new'},
    H + '/admin/users': {'name': 'new', 'password': 'new-secret'},
    TEAM: {'description': 'changed'},
    TEAM + '/robots': {'name': 'new', 'role': 'reader'},
}
ENDS_THE_MODE = (H + '/sites/', H + '/admin/read-only')
REFUSALS = {
    'primary': (403, 'is read-only: maintenance'),
    'unconfirmed': (503, 'no standby has confirmed'),
    'switching': (503, 'takes no changes while'),
    'standby': (403, 'is a standby and takes no changes'),
    'joining': (403, 'is a standby and takes no changes'),
    'fenced': (403, 'is fenced'),
}


def without_verbs(*verbs):
    def select(handler, request):
        matches = any(f'"verb":"{verb}"'.encode() in handler.body for verb in verbs)
        return store_proxy.disconnect(handler, request) if matches else handler.relay(request)

    return select


def cluster_of_one():
    etcd = {'clientPort': hansa_testing.free_port(), 'peerPort': hansa_testing.free_port()}
    return {
        'cluster': {
            'node': {'peer': f'127.0.0.1:{hansa_testing.free_port()}'},
            'stopDelay': '0s',
            'metadata': {'managed': etcd},
        }
    }


def jobs_that_are_off(site):
    return {job['name'] for job in read(site, H + '/cluster')['jobs'] if job['state'] == 'off'}


def read(site, path):
    return json.loads(site.read_locally(path))


def send(site, route, credential, harmless):
    """Returns the status, and the body of an error. A harmless request is invalid, or names what does not exist.

    Without a credential, the request goes to the admin socket.
    """
    method, pattern = route['method'], route['path']
    values = PARAMETERS | ({'name': 'absent', 'namespace': 'absent', 'user': 'absent'} if harmless else {})
    path = re.sub(r'{(.+?)}', lambda found: values.get(found[1], 'x'), pattern)
    fields = UNKNOWN_FIELD if harmless or pattern.startswith(ENDS_THE_MODE) else BODIES.get(pattern, {})
    has_body = method in ('POST', 'PUT', 'PATCH') or (method == 'DELETE' and fields is UNKNOWN_FIELD)
    body = json.dumps(fields) if has_body else None
    if credential and route['needs'] != 'local':
        media_type = {'Content-Type': fields.get('mediaType', 'application/json')}
        response = login_testing.request(method, site.direct + path, credential | media_type, body)
        return response.status, response.body.decode() if response.status >= 400 else ''
    with contextlib.closing(admin_socket.Connection(site.socket_directory)) as connection:
        connection.request(method, path, body)
        response = connection.getresponse()  # The body of a backup's hold never ends.
        return response.status, response.read().decode() if response.status >= 400 else ''


def hosted_images(site):
    names = [name for name in read(site, '/v2/_catalog')['repositories'] if not name.startswith('cached/')]
    tags = {name: read(site, f'/v2/{name}/tags/list')['tags'] for name in names}
    return {
        name: (
            {tag: read(site, f'/v2/{name}/manifests/{tag}') for tag in tags[name]},
            re.findall(r'sha256:\w+', json.dumps(read(site, f'{H}/untagged?repository={name}'))),
            [entry['action'] for entry in read(site, f'{H}/activity?repository={name}')['entries']],
        )
        for name in names
    }


def access(site):
    keys = ('account/namespaces', 'account/local-user/eve', 'account/local-user/new', 'trust/version')
    return {key: read(site, f'{H}/local/record?key={key}').get('modRevision') for key in keys}


class Modes(hansa_testing.TestCase):
    maxDiff = None

    def start_sites(self):
        """Both sites poll `upstream`, cache it, and mirror their pushes through the proxy `target`.

        East is a cluster of one member and west runs on a bucket, because some jobs exist only in one of those.
        """
        self.upstream, self.third = self.server('upstream'), self.server('third')
        self.target = store_proxy.Proxy(push_mirror_testing.url_of(self.third))
        self.addCleanup(self.target.stop)
        url = 'http://localhost:1'
        source = {'urls': [push_mirror_testing.url_of(self.upstream)], 'tlsVerify': False}
        config = self.enterContext(openid_provider.Provider(self.directory, [url])).config(url)
        hansa_testing.htpasswd(self.directory / 'htpasswd', {'admin': 'word', 'guest': 'word'})
        trivy = scan_testing.Wrapper(self.directory / 'trivy')
        trivy.behave(trivy.CLEAN)
        for part in (
            scan_testing.config(path=str(trivy.path)),
            event_sinks.config({'type': 'http', 'address': url}),
            push_mirror_testing.config(push_mirror_testing.rule(self.target.url)),
            {'storage': {'gcInterval': '1s'}},
            {
                'http': {
                    'auth': {
                        'htpasswd': {'path': str(self.directory / 'htpasswd')},
                        'bearer': {
                            'realm': f'{url}/zot/auth/token',
                            'service': 'hansa',
                            'oidc': [self.enterContext(tokens.WorkloadIssuer()).config()],
                        },
                    },
                    'accessControl': {
                        'repositories': {'**': {'defaultPolicy': ['read']}},
                        'adminPolicy': {'users': ['admin'], 'actions': hansa_testing.ALL_ACTIONS},
                    },
                }
            },
            {'extensions': {'ui': {'enable': True}, 'trust': {'cosign': True, 'notation': True}}},
            {
                'extensions': {
                    'sync': {
                        'registries': [
                            source | {'pollInterval': '1s', 'content': [{'prefix': 'polled/**'}]},
                            source
                            | {
                                'onDemand': True,
                                'maxSize': '1GiB',
                                'content': [{'prefix': '**', 'destination': '/cached'}],
                            },
                        ]
                    }
                }
            },
        ):
            hansa_testing.merge(config, part)
        stores = {'east': cluster_of_one(), 'west': bucket_testing.Store().config()}
        for store in stores.values():
            hansa_testing.merge(store, config)
        sites = [site_testing.start_site(self, name, store) for name, store in stores.items()]
        for site in sites:
            site.link = store_proxy.Proxy(site.url)
            site.url = site.link.url
            self.addCleanup(site.link.stop)
        return sites

    def fill(self, site):
        site.ok('POST', site_testing.USERS, {'name': 'eve', 'password': 'eve-secret'}, ADMIN)
        site.ok('POST', H + '/namespaces', {'name': 'web', 'visibility': 'public'}, ADMIN)
        site.ok('POST', site_testing.WEB + '/robots', {'name': 'ci', 'role': 'writer'}, ADMIN)
        site.push('v1', credential=ADMIN), site.push('deleted', credential=ADMIN)
        site.ok('DELETE', f'/v2/{APP}/manifests/deleted', None, ADMIN)
        push_mirror_testing.push_blob(namespace_testing.Client(site.direct, ADMIN), APP, LOOSE_BLOB)
        push_mirror_testing.settle(site.config_file)

    def check_routes(self, site, role, read_only, harmless):
        refusal, reason = REFUSALS[role]
        is_closed = role in ('joining', 'fenced')
        mistakes = []
        for route in read(site, H + '/admin/routes')['routes']:
            modes = route['modes']
            runs = (role in modes or (is_closed and 'standby' in modes)) and (not read_only or 'read-only' in modes)
            if is_closed and route['needs'] in ('user', 'nothing'):
                continue  # Only the local operator is served, and these routes do not know that caller.
            status, error = send(site, route, None if is_closed else ADMIN, harmless)
            is_refused = status == refusal and reason in error
            # A route that runs may still have its commit refused, unless it only reads or the site takes changes.
            must_pass = runs and (harmless or route['method'] == 'GET')
            if status == 500 or (not runs and not is_refused) or (must_pass and is_refused):
                mistakes.append(f'{role}: {route} answered {status} {error}')
        self.assertEqual(mistakes, [])

    def check_closed_to_logins(self, site, role):
        for route in read(site, H + '/admin/routes')['routes']:
            if route['needs'] == 'local':
                continue
            stays_open = route['needs'] in ('nothing', 'metrics') and role in route['modes']
            for credential in (ADMIN, GUEST):
                status, error = send(site, route, credential, harmless=False)
                self.assertTrue(status != 500 if stays_open else status in (403, 503), (role, route, status, error))

    def await_jobs(self, site, role, read_only):
        """Waits until exactly the jobs that the mode forbids have stopped."""

        def is_right(job):
            runs = role in job['modes'] and (not read_only or 'read-only' in job['modes'])
            return job['state'] == 'off' or runs != (job['state'] == 'stopped')

        hansa_testing.wait_for(
            lambda: all(map(is_right, read(site, H + '/cluster')['jobs'])), SECONDS, f'the jobs of the role {role}'
        )

    def await_collections(self, site):
        """Lets the jobs work for a whole period of the collector, which is also that of the polling rule."""
        cycles = set()
        hansa_testing.wait_for(
            lambda: cycles.add(str(read(site, H + '/gc')['lastCycle'])) or len(cycles) > 2, SECONDS, 'two collections'
        )

    def check_mode(self, site, role, read_only=False):
        is_primary = role in ('primary', 'unconfirmed')
        is_writable = is_primary and not read_only

        def what_must_stay():
            return {
                'images': None if is_writable else hosted_images(site),
                'access': None if is_primary else access(site),
                'third registry': None
                if role == 'primary'
                else [request for request in self.target.requests if request.method not in ('GET', 'HEAD')],
            }

        self.await_jobs(site, role, read_only)
        before = what_must_stay()
        name = f'{role}-{read_only}'.lower()
        self.upstream.push_image('polled/app', name)
        namespace_testing.push(push_mirror_testing.url_of(self.upstream), name, credential={})
        if role in ('joining', 'fenced'):
            self.check_closed_to_logins(site, role)
        else:
            site.ok('GET', f'/v2/cached/{name}/manifests/v1', None, GUEST)
            site.ok('GET', f'/v2/cached/{name}/blobs/{hansa_testing.sha256(b"{}")}', None, GUEST)
            hansa_testing.wait_for(
                lambda: f'cached/{name}' in read(site, '/v2/_catalog')['repositories'],
                SECONDS,
                'the cache has stored the image',
            )
        self.check_routes(site, role, read_only, harmless=is_writable)
        self.await_collections(site)
        self.assertEqual(what_must_stay(), before, role)

    def test_no_route_and_no_job_changes_what_the_mode_forbids(self):
        east, west = self.start_sites()
        served = {(route['method'], route['path']) for route in read(east, H + '/admin/routes')['routes']}
        self.assertEqual(served, set(route_callers.ROUTES), 'all extensions are on')
        self.fill(east)
        east.hansa('read-only', 'on', '--reason', 'maintenance')  # So nothing arrives at the standby by copying.
        with east.link.failing(without_verbs('changes', 'differences')):
            site_testing.command(west, 'join', site_testing.invite(east, 'west'), '--url', west.url)
            self.check_mode(west, 'joining')
        site_testing.settle(west)
        self.check_mode(west, 'standby')
        need_replicas = {'apply-replicas', 'evict-extra-copies'}  # They run in all modes, but only with that setting.
        self.assertEqual(jobs_that_are_off(east) & jobs_that_are_off(west), need_replicas)
        self.check_mode(east, 'primary', read_only=True)

        east.hansa('read-only', 'off')
        self.check_mode(east, 'primary')
        hansa_testing.wait_for(
            lambda: len(read(east, '/v2/polled/app/tags/list').get('tags', [])) == 4,
            SECONDS,
            'the polling rule has caught up',
        )
        push_mirror_testing.settle(east.config_file)
        with east.link.failing(without_verbs('hand_over', 'resume')):
            site_testing.command(west, 'promote', code=1)
        self.check_mode(east, 'switching')
        site_testing.command(east, 'promote')

        west.server.stop(), east.server.stop(), east.server.start()
        east.push('unsent', credential=ADMIN)  # Work for the push mirror.
        self.check_mode(east, 'unconfirmed')

        east.server.stop(), west.server.start()
        site_testing.command(west, 'promote', '--force')
        east.server.start()
        site_testing.await_problem(east, 'is fenced')
        west.server.stop()
        self.check_mode(east, 'fenced')
        self.assertEqual(self.third.request('HEAD', f'/v2/{APP}/manifests/unsent').status, 404)
