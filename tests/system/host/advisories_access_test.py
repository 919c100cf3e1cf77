"""Replays security advisories of other registries about routes, listings, passwords, revocation and secrets.

Each test covers one advisory. docs/reference/advisories.md lists all advisories, including those tested elsewhere.
"""

import base64
import http.client
import json
import os
import random
import re
import subprocess
import time

import pytest

import hansa_testing
import hostile_corpus
import route_callers

JSON_BODY = {'Content-Type': hansa_testing.OCI_MANIFEST}
NAME = 'team/app'
METRICS = {'enable': True, 'prometheus': {'path': '/metrics'}}

# The permission that each route requires: (method, route pattern, path to request, required permission).
ROUTES = [
    ('GET', '/v2/', '/v2/', 'login'),
    ('GET', '/v2/_catalog', '/v2/_catalog', 'login'),
    ('GET', '/v2/_oci/ext/discover', '/v2/_oci/ext/discover', 'login'),
    ('GET', '/v2/{name}/tags/list', '/v2/{name}/tags/list', 'read'),
    ('GET', '/v2/{name}/referrers/{digest}', '/v2/{name}/referrers/{digest}', 'read'),
    ('GET', '/v2/{name}/manifests/{reference}', '/v2/{name}/manifests/v1', 'read'),
    ('HEAD', '/v2/{name}/manifests/{reference}', '/v2/{name}/manifests/{digest}', 'read'),
    ('PUT', '/v2/{name}/manifests/{reference}', '/v2/{name}/manifests/v1', 'update'),
    ('DELETE', '/v2/{name}/manifests/{reference}', '/v2/{name}/manifests/absent', 'delete'),
    ('GET', '/v2/{name}/blobs/{digest}', '/v2/{name}/blobs/{layer}', 'read'),
    ('HEAD', '/v2/{name}/blobs/{digest}', '/v2/{name}/blobs/{layer}', 'read'),
    ('DELETE', '/v2/{name}/blobs/{digest}', '/v2/{name}/blobs/{layer}', 'delete'),
    ('POST', '/v2/{name}/blobs/uploads/', '/v2/{name}/blobs/uploads/', 'create'),
    ('GET', '/v2/{name}/blobs/uploads/{session}', '/v2/{name}/blobs/uploads/x-sha256-y', 'create'),
    ('PATCH', '/v2/{name}/blobs/uploads/{session}', '/v2/{name}/blobs/uploads/x-sha256-y', 'create'),
    ('PUT', '/v2/{name}/blobs/uploads/{session}', '/v2/{name}/blobs/uploads/x-sha256-y?digest={layer}', 'create'),
    ('DELETE', '/v2/{name}/blobs/uploads/{session}', '/v2/{name}/blobs/uploads/x-sha256-y', 'create'),
    ('GET', '/v2/_hansa/cluster', '/v2/_hansa/cluster', 'metrics'),
    ('POST', '/v2/_hansa/cluster/{operation}', '/v2/_hansa/cluster/drain', 'admin'),
    ('GET', '/v2/_hansa/token', '/v2/_hansa/token', 'login'),
    ('GET', '/cluster', '/cluster', 'metrics'),
    ('GET', '/metrics', '/metrics', 'metrics'),
    ('GET', '/', '/', 'nothing'),
    ('GET', '/livez', '/livez', 'nothing'),
    ('GET', '/readyz', '/readyz', 'nothing'),
    ('GET', '/startupz', '/startupz', 'nothing'),
]
# Some routes of further features: (methods, path, required permission).
FEATURE_ROUTES = [
    ('GET POST DELETE', '/zot/auth/apikey', 'login'),
    ('GET DELETE', '/zot/auth/sessions', 'login'),
    ('POST', '/zot/auth/logout', 'nothing'),
    ('GET', '/zot/auth/login', 'nothing'),
    ('GET', '/zot/auth/callback', 'nothing'),
    ('GET POST', '/zot/auth/token', 'its own'),
    ('POST', '/zot/auth/backchannel-logout', 'nothing'),
    ('GET DELETE', '/v2/_hansa/admin/sessions', 'admin'),
    ('GET DELETE', '/v2/_hansa/admin/apikeys', 'admin'),
    ('GET POST', '/v2/_hansa/admin/signing-keys', 'admin'),
    ('GET POST', '/v2/_hansa/admin/users', 'admin'),
    ('GET PATCH DELETE', '/v2/_hansa/admin/users/{user}', 'admin'),
    ('POST', '/v2/_hansa/admin/user-imports', 'admin'),
    ('PUT', '/v2/_hansa/me/password', 'login'),
    # These check the caller's role in the namespace. See tests/system/extensions/namespaces.
    ('GET', '/v2/_hansa/namespaces', 'login'),
    ('POST', '/v2/_hansa/namespaces', 'admin'),
    ('GET PATCH', '/v2/_hansa/namespaces/{namespace}', 'login'),
    ('DELETE', '/v2/_hansa/namespaces/{namespace}', 'admin'),
    ('PUT DELETE', '/v2/_hansa/namespaces/{namespace}/members', 'login'),
    ('GET PUT', '/v2/_hansa/namespaces/{namespace}/repositories', 'login'),
    ('GET POST', '/v2/_hansa/namespaces/{namespace}/robots', 'login'),
    ('PATCH DELETE', '/v2/_hansa/namespaces/{namespace}/robots/{robot}', 'login'),
    ('POST', '/v2/_hansa/namespaces/{namespace}/robots/{robot}/secret', 'login'),
    ('DELETE', '/v2/_hansa/namespaces/{namespace}/robots/{robot}/old-secret', 'login'),
    ('POST', '/v2/_hansa/namespaces/{namespace}/retention-preview', 'login'),
    ('POST', '/v2/_hansa/apply', 'login'),
    ('GET', '/v2/_hansa/can-i', 'login'),
    ('GET', '/v2/_hansa/space', 'admin'),
    ('GET', '/v2/_hansa/namespaces/{namespace}/space', 'login'),
    ('POST', '/v2/_hansa/space/prune', 'admin'),
    ('POST', '/v2/_hansa/namespaces/{namespace}/space/prune', 'login'),
    ('GET DELETE', '/v2/_hansa/admin/trust-keys', 'admin'),
    ('POST', '/v2/_zot/ext/cosign', 'admin'),
    ('POST', '/v2/_zot/ext/notation', 'admin'),
    ('GET POST', '/v2/_zot/ext/search', 'login'),
    ('PUT', '/v2/_zot/ext/userprefs', 'its own'),
    ('GET', '/v2/_zot/ext/mgmt', 'nothing'),
    ('GET', '/v2/_hansa/assets/', 'nothing'),
    ('GET', '/v2/_hansa/me', 'login'),
    ('GET', '/v2/_hansa/activity', 'its own'),
    ('GET', '/v2/_hansa/untagged', 'its own'),
    ('POST', '/v2/_hansa/restores', 'its own'),
    ('POST', '/v2/_hansa/purges', 'its own'),
    ('GET', '/v2/_hansa/admin/push-mirrors', 'admin'),
    ('POST', '/v2/_hansa/admin/push-mirrors/{operation}', 'admin'),
    ('GET', '/v2/{name}/_hansa/push-mirrors/{reference}', 'its own'),
    ('GET', '/v2/_hansa/namespaces/{namespace}/push-mirrors', 'login'),
    ('GET', '/v2/_hansa/mirrors', 'metrics'),
    ('GET', '/v2/_hansa/gc', 'metrics'),
    ('GET', '/v2/{name}/_hansa/scan/{reference}', 'its own'),
    ('GET', '/v2/_hansa/vulnerabilities', 'its own'),
    ('GET', '/v2/_hansa/vulnerabilities/export', 'its own'),
]
RIGHTS = {
    'guest': [],
    'reader': ['read'],
    'creator': ['create'],
    'updater': ['update'],
    'deleter': ['delete'],
    'puller': ['read', 'create'],
    'owner': hansa_testing.ALL_ACTIONS,
    'watcher': [],
}


def rights_config(**more):
    policies = [{'users': [user], 'actions': actions} for user, actions in RIGHTS.items() if actions]
    return {
        'log': {'level': 'warn'},
        'storage': {'gc': False},
        'extensions': {'metrics': METRICS},
        'http': {
            'accessControl': {
                'repositories': {'team/**': {'policies': policies}},
                'metrics': {'users': ['watcher']},
                **more,
            }
        },
    }


class Matrix(hansa_testing.TestCase):
    """Checks every route against one repository, with one user for each permission."""

    def setUp(self):
        super().setUp()
        config = rights_config()
        hansa_testing.merge(config, {'http': {'auth': {'apikey': True}}, 'extensions': {'search': {'enable': True}}})
        config['extensions']['trust'] = {'cosign': True, 'notation': True}
        self.target = self.server(users={user: user for user in RIGHTS}, config=config)
        self.digest = self.target.push_image(NAME, 'v1', user='owner')
        self.image = self.target.request('GET', f'/v2/{NAME}/manifests/v1', user='owner').body
        self.layer = json.loads(self.image)['layers'][0]['digest']

    def path(self, text):
        text = (
            text.replace('{user}', 'ann')
            .replace('{namespace}', 'shop')
            .replace('{robot}', 'ci')
            .replace('{operation}', 'check')
        )
        return text.replace('{name}', NAME).replace('{digest}', self.digest).replace('{layer}', self.layer)

    def is_allowed(self, user, need):
        if need == 'nothing':
            return True
        if user is None:
            return False
        return need == 'login' or (user == 'watcher' if need == 'metrics' else need in RIGHTS[user])

    def body_of(self, method, need):
        if method == 'PUT' and need == 'update':
            return self.image, JSON_BODY
        return (b'', hansa_testing.OCTETS) if method in ('PUT', 'POST', 'PATCH') else (None, {})

    def assert_untouched(self):
        self.assertEqual(self.target.request('GET', f'/v2/{NAME}/manifests/v1', user='owner').body, self.image)
        tags = json.loads(self.target.request('GET', f'/v2/{NAME}/tags/list', user='owner').body)['tags']
        self.assertEqual(tags, ['v1'])

    def test_gitea_cve_2025_68941_every_route_checks_its_permission(self):
        """Gitea repeatedly missed the token scope check on a route. This test covers every route in the source code."""
        source = (hansa_testing.ROOT / 'src/host/api/distribution/distribution.cc').read_text()
        names = dict(re.findall(r'const std::string (\w+) = "([^"]+)";', source))
        methods = {'get': 'GET', 'head': 'HEAD', 'put': 'PUT', 'post': 'POST', 'patch': 'PATCH', 'del': 'DELETE'}
        served = {
            (methods[method], literal or names[name])
            for method, literal, name in re.findall(r'\{(\w+), (?:"([^"]+)"|(\w+)), Need::', source)
        }
        tried = {(method, pattern) for method, pattern, *_ in ROUTES}
        self.assertEqual(served - tried, set(), 'a route is missing from ROUTES')
        self.assertGreaterEqual(len(served), 16)
        other_routes = set()
        for file in (hansa_testing.ROOT / 'src').rglob('*'):
            if (
                file.suffix in ('.cc', '.h')
                and {'api', 'openid', 'setup', 'ui', 'app'} & set(file.relative_to(hansa_testing.ROOT).parts)
                and not file.stem.endswith('_test')
                and file.stem not in ('config', 'request_kind')  # These name only prefixes.
            ):
                code = re.sub(r'(?m)^//.*', '', file.read_text())
                found = re.findall(r'\.(?:pattern|path) = "(/[^"]+)"|"(/(?:v2/_|zot/)[^"]*)"', code)
                other_routes.update(pattern or path for pattern, path in found)
        # routes_test.py calls these routes. The source may append a last parameter to a path.
        stated = {
            path.rstrip('/') for row in route_callers.ROWS for path in (row.path, re.sub(r'{\w+}$', '', row.path))
        }
        self.assertEqual(
            {path.rstrip('/') for path in other_routes} - stated, set(), 'a route is missing from route_callers.py'
        )
        self.target.stop()
        self.target.config['http']['auth']['localUsers'] = True
        self.target.start()
        # This server lacks the routes that have their own tests in tokens_test.py, search_api_test.py and
        # scan_test.py.
        features = [
            (method, path, path, need)
            for methods, path, need in FEATURE_ROUTES
            if need != 'its own'
            for method in methods.split()
        ]
        for method, _, path, need in ROUTES + features:
            for user in (None, *RIGHTS):
                body, fields = self.body_of(method, need)
                answer = self.target.request(method, self.path(path), body, fields, user)
                refused = 401 if user is None else 403
                expected = self.is_allowed(user, need)
                self.assertEqual(answer.status != refused, expected, f'{user} {method} {path}: {answer.status}')
                if expected:
                    self.assertNotIn(answer.status, (401, 403), f'{user} {method} {path}')
        self.assert_untouched()

    def test_cve_2024_41110_requests_with_empty_or_huge_bodies_are_still_authorized(self):
        """Moby skipped its authorization plugins for an empty body and (CVE-2026-34040) for an oversized one."""
        for method, _, path, need in ROUTES:
            if need in ('nothing', 'login', 'read', 'metrics'):
                continue
            login = 'Authorization: Basic ' + base64.b64encode(b'guest:guest').decode()
            for field in ('Content-Length: 0', 'Content-Length: 9223372036854775807', 'Transfer-Encoding: chunked'):
                for credentials, status in (([], 401), ([login], 403)):
                    lines = [
                        f'{method} {self.path(path)} HTTP/1.1',
                        f'Content-Type: {hansa_testing.OCI_MANIFEST}',
                        field,
                        *credentials,
                    ]
                    connection = self.target.connect(timeout=20)
                    connection.connect()
                    connection.sock.sendall(
                        hostile_corpus.request(*lines, body=b'0\r\n\r\n' if 'chunked' in field else b'')
                    )
                    answer = http.client.HTTPResponse(connection.sock)
                    answer.begin()
                    self.assertEqual(answer.status, status, f'{method} {path} {field} {credentials}')
                    answer.close()
                    connection.close()
        self.assert_untouched()

    def test_cve_2020_29662_alternative_path_spellings_do_not_bypass_authentication(self):
        """Harbor exposed its catalog under a variant of the path. No variant may return content without permission."""
        for _, _, path, need in ROUTES:
            if need == 'nothing':
                continue
            path = self.path(path)
            rest = path.removeprefix('/v2')
            spellings = {
                path,
                path + '/',
                '/' + path,
                path.replace('/v2', '/v2/', 1),
                path.replace('/v2', '/V2', 1),
                '/v2/.' + rest,
                '/livez/..' + path,
                '/v2/x/..' + rest,
                '/v2%2f' + rest[1:],
                path + '%00',
                path + ';x=y',
                path + '?',
                path + '%20',
                path + '/.',
                '/%76%32' + rest,
                path + '.json',
                '/api' + path,
                f'http://localhost{path}',
                path.replace('/', '%2F'),
                path.replace('a', '%61'),
            }
            for spelling in spellings:
                for fields in ({}, {'X-Original-URL': '/livez', 'X-Forwarded-User': 'owner'}):
                    for user in (None, 'guest'):
                        if user and need == 'login':
                            continue
                        answer = self.target.request('GET', spelling, None, fields, user)
                        if answer.status == 301:
                            answer = self.target.request('GET', answer.headers['Location'], None, fields, user)
                        self.assertGreaterEqual(answer.status, 400, f'{user} {spelling}')
                        self.assertNotIn(b'"repositories"', answer.body, spelling)
                        self.assertNotIn(b'"layers"', answer.body, spelling)

    def test_cve_2019_19030_forbidden_and_missing_content_look_the_same(self):
        """Neither the status nor the body reveals whether a hidden repository, tag or blob exists."""
        for user, status in ((None, 401), ('guest', 403), ('creator', 403)):
            for path in (
                'manifests/v1',
                f'manifests/{self.digest}',
                f'blobs/{self.layer}',
                'tags/list',
                f'referrers/{self.digest}',
            ):
                for method in ('GET', 'HEAD'):
                    answers = []
                    for name in (NAME, 'team/absent'):
                        answer = self.target.request(method, f'/v2/{name}/{path}', user=user)
                        fields = sorted((k, v) for k, v in answer.headers.items() if k not in ('Date', 'X-Request-Id'))
                        answers.append((answer.status, answer.body, fields))
                    self.assertEqual(answers[0], answers[1], f'{user} {method} {path}')
                    self.assertEqual(answers[0][0], status)

    def test_cve_2019_16097_no_request_creates_a_user_or_an_administrator(self):
        """No route lets a guest create users, and privilege fields in a pushed manifest have no effect."""
        new_user = json.dumps({'username': 'eve', 'password': 'eve', 'has_admin_role': True, 'role_id': 1}).encode()
        for path in ('/api/users', '/api/v2.0/users', '/v2/_zot/ext/mgmt', '/v2/_hansa/users', '/auth/apikey'):
            for method in ('POST', 'PUT'):
                answer = self.target.request(method, path, new_user, {'Content-Type': 'application/json'}, 'guest')
                self.assertIn(answer.status, (403, 404, 405), path)
        privileged = {
            **json.loads(self.image),
            'has_admin_role': True,
            'users': ['guest'],
            'actions': hansa_testing.ALL_ACTIONS,
        }
        pushed = self.target.request('PUT', f'/v2/{NAME}/manifests/v1', json.dumps(privileged), JSON_BODY, 'updater')
        self.assertEqual(pushed.status, 201)
        self.assertEqual(self.target.request('GET', '/v2/', user='eve:eve').status, 401)
        self.assertEqual(self.target.request('GET', f'/v2/{NAME}/manifests/v1', user='guest').status, 403)

    def test_cve_2026_4404_there_is_no_default_password(self):
        """Harbor shipped with a default password. Here only the users in the password file can log in."""
        for user in ('admin', 'root', 'harbor', 'zot', 'hansa', 'quay', 'test', 'anonymous', '', 'owner'):
            for word in ('Harbor12345', 'admin', 'password', 'hansa', '', *RIGHTS):
                if word == user == 'owner':
                    continue
                answer = self.target.request('GET', '/v2/', user=f'{user}:{word}')
                self.assertEqual(answer.status, 401, f'{user}:{word}')


class Lists(hansa_testing.TestCase):
    def test_cve_2019_19029_listing_parameters_are_not_interpreted_as_sql(self):
        """Parameters that contain SQL syntax are compared byte by byte and filter the results like any other text."""
        server = self.server(config={'log': {'level': 'warn'}, 'storage': {'gc': False}})
        names = ['a', 'a/b', 'a_b', 'a-b', 'b', 'c/d', 'or', 'z']
        subject = [server.push_image(name, tag, seed=1) for name in names for tag in ('v1', 'V1', '_x')][0]
        body = server.request('GET', '/v2/a/manifests/v1').body
        link = {'mediaType': hansa_testing.OCI_MANIFEST, 'digest': subject, 'size': len(body)}
        for kind in ('a/x', 'a/y'):
            server.push_manifest('a', 'ref-' + kind[-1], {**json.loads(body), 'artifactType': kind, 'subject': link})
        for text in (
            "' OR 1=1 --",
            '" OR ""="',
            "a'; DROP TABLE tags; --",
            "') UNION SELECT 1--",
            'a%',
            'a_',
            '_',
            '%',
            '*',
            'a\\',
            '0 OR 1',
            'a\ud7ff',
        ):
            last = ''.join(f'%{byte:02x}' for byte in text.encode())
            got = json.loads(server.request('GET', f'/v2/_catalog?last={last}').body)['repositories']
            self.assertEqual(got, [name for name in sorted(names) if name.encode() > text.encode()], text)
            tags = json.loads(server.request('GET', f'/v2/b/tags/list?last={last}').body)['tags']
            self.assertEqual(tags, [tag for tag in ('V1', '_x', 'v1') if tag.encode() > text.encode()], text)
            found = json.loads(server.request('GET', f'/v2/a/referrers/{subject}?artifactType={last}').body)
            self.assertEqual(found['manifests'], [], text)
        found = json.loads(server.request('GET', f'/v2/a/referrers/{subject}?artifactType=a/x').body)
        self.assertEqual(len(found['manifests']), 1)

    def test_cve_2026_28699_listings_show_only_what_the_caller_may_read(self):
        """With random permissions, the pages and their links name exactly the readable repositories, at any page
        size."""
        rng = random.Random(11)
        users = ['ann', 'ben', 'cat']
        names = [f'r{number}/app' for number in range(12)]
        readers_of = {name: [user for user in [None, *users] if rng.random() < 0.4] for name in names}
        policies = {
            name: {
                'anonymousPolicy': ['read'] if None in readers else [],
                'policies': [
                    {'users': [u for u in readers if u] or ['other'], 'actions': ['read']},
                    {'users': ['root'], 'actions': hansa_testing.ALL_ACTIONS},
                ],
            }
            for name, readers in readers_of.items()
        }
        server = self.server(
            users={user: user for user in [*users, 'root']},
            config={
                'log': {'level': 'warn'},
                'storage': {'gc': False},
                'http': {'accessControl': {'repositories': policies}},
            },
        )
        for name in names:
            server.push_image(name, 'v1', layers=1, user='root')
        for user in (None, *users):
            readable = [name for name in sorted(names) if user in readers_of[name]]
            for size in (1, 2, 5, 100):
                seen, path = [], f'/v2/_catalog?n={size}'
                while path:
                    answer = server.request('GET', path, user=user)
                    page = json.loads(answer.body)['repositories']
                    self.assertLessEqual(len(page), size)
                    self.assertTrue(page or not readable, 'a Link header leads to a page with only hidden names')
                    seen += page
                    link = answer.headers['Link']
                    for name in names:
                        self.assertFalse(link and name.replace('/', '%2F') in link and name not in readable, link)
                    path = link[1 : link.index('>')] if link else None
                self.assertEqual(seen, readable, f'{user}, {size} at a time')
            for name in names:
                status = server.request('GET', f'/v2/{name}/tags/list', user=user).status
                self.assertEqual(status == 200, name in readable, f'{user} {name}')


class Passwords(hansa_testing.TestCase):
    @pytest.mark.exclusive
    def test_cve_2020_13794_login_time_for_a_name_does_not_depend_on_the_password(self):
        """If hashes differ in cost, a response time that varies for one name would reveal that the user is unknown."""
        lines = [
            hansa_testing.run('htpasswd', '-nbB', '-C', str(cost), user, 'right').stdout
            for user, cost in (('alice', 4), ('bob', 11))
        ]
        (self.directory / 'users').write_text(''.join(lines))
        server = self.server(config={'http': {'auth': {'htpasswd': {'path': str(self.directory / 'users')}}}})

        def quickest(user):
            times = []
            for _ in range(2):
                start = time.monotonic()
                self.assertEqual(server.request('GET', '/v2/', user=user).status, 401)
                times.append(time.monotonic() - start)
            return min(times)

        for name in ('alice', 'bob', 'carol', 'dan', 'eve', 'frank'):
            # crypt(3) stops reading at a zero byte, so such passwords are rejected and must be timed too.
            times = [quickest(f'{name}:{word}{number}') for word in ('wrong', 'wrong\0') for number in range(3)]
            # One hash costs 128 times the other.
            self.assertLess(max(times), 10 * min(times) + 0.03, f'{name}: {times}')

    def test_cve_2020_13794_unknown_user_gets_the_same_response_in_the_same_time(self):
        """An unknown user costs one hash, like a known user. Also covers CVE-2023-20902 and Dragonfly
        CVE-2025-59350."""
        (self.directory / 'users').write_text(hansa_testing.run('htpasswd', '-nbB', '-C', '9', 'alice', 'right').stdout)
        server = self.server(config={'http': {'auth': {'htpasswd': {'path': str(self.directory / 'users')}}}})
        answers, times = {}, {'alice': [], 'guest': []}
        known, unknown = 1, 0
        for turn in range(60):
            # The fastest attempt is the one least disturbed by other load on the machine.
            if turn >= 12 and known / 2 < unknown < known * 2:
                break
            for user in times:
                start = time.monotonic()
                answer = server.request('GET', '/v2/', user=f'{user}:wrong{turn}')
                times[user].append(time.monotonic() - start)
                fields = sorted((k, v) for k, v in answer.headers.items() if k not in ('Date', 'X-Request-Id'))
                answers.setdefault(user, (answer.status, answer.body, fields))
            known, unknown = min(times['alice']), min(times['guest'])
        self.assertEqual(answers['alice'], answers['guest'])
        self.assertEqual(answers['alice'][0], 401)
        self.assertGreater(known, 0.004, 'the hash is too cheap to measure')
        self.assertGreater(unknown, known / 2)
        self.assertLess(unknown, known * 2)

    def until(self, condition, seconds=20):
        hansa_testing.wait_for(condition, seconds, 'the change takes effect')

    def replace(self, path, text):
        fresh = path.with_suffix('.new')
        fresh.write_text(text)
        os.replace(fresh, path)

    def test_gitea_cve_2026_58422_removed_user_loses_all_access(self):
        """Removal also applies to open connections, cached passwords and uploads. Also covers GitLab CVE-2026-6515."""
        server = self.server(users={'alice': 'a', 'bob': 'b'}, config={'storage': {'gc': False}})
        location = server.request('POST', f'/v2/{NAME}/blobs/uploads/', user='bob').headers['Location']
        self.assertEqual(server.request('PATCH', location, b'half', hansa_testing.OCTETS, 'bob').status, 202)
        login = {'Authorization': 'Basic ' + base64.b64encode(b'bob:b').decode()}
        connection = server.connect()
        connection.request('GET', '/v2/', headers=login)
        first = connection.getresponse()
        first.read()
        self.assertEqual(first.status, 200)
        hansa_testing.htpasswd(server.directory / 'next', {'alice': 'a'})
        os.replace(server.directory / 'next', server.directory / 'htpasswd')

        def refused():
            connection.request('GET', '/v2/', headers=login)
            answer = connection.getresponse()
            answer.read()
            return answer.status == 401

        self.until(refused)
        end = f'{location}?digest={hansa_testing.sha256(b"half")}'
        for method, path in (('PATCH', location), ('GET', location), ('PUT', end), ('DELETE', location)):
            self.assertEqual(server.request(method, path, None, hansa_testing.OCTETS, 'bob').status, 401, method)
        self.assertEqual(server.request('GET', location, user='alice').status, 404)  # other users cannot take it over

    def test_cve_2025_23208_user_removed_from_a_group_loses_its_permissions(self):
        """zot added groups at login and never removed them. Here membership follows the current configuration."""
        rights = {
            'groups': {'dev': {'users': ['alice', 'bob']}},
            'repositories': {'team/**': {'policies': [{'groups': ['dev'], 'actions': hansa_testing.ALL_ACTIONS}]}},
        }
        server = self.server(users={'alice': 'a', 'bob': 'b'}, config={'http': {'accessControl': rights}})
        server.push_image(NAME, 'v1', user='bob')
        location = server.request('POST', f'/v2/{NAME}/blobs/uploads/', user='bob').headers['Location']
        server.config['http']['accessControl']['groups']['dev']['users'] = ['alice']
        self.replace(server.config_file, json.dumps(server.config))
        self.until(lambda: server.request('GET', f'/v2/{NAME}/manifests/v1', user='bob').status == 403)
        self.assertEqual(
            server.request(
                'PUT', f'{location}?digest={hansa_testing.sha256(b"")}', b'', hansa_testing.OCTETS, 'bob'
            ).status,
            403,
        )
        self.assertEqual(json.loads(server.request('GET', '/v2/_catalog', user='bob').body)['repositories'], [])
        self.assertEqual(server.request('GET', f'/v2/{NAME}/manifests/v1', user='alice').status, 200)


class Secrets(hansa_testing.TestCase):
    def test_cve_2025_48374_secrets_do_not_leak_into_logs_metrics_or_responses(self):
        """Checks the debug log, the audit log, metrics, responses and stored files. Also covers GHSA-prh4-vhfh-24mj."""
        audit = self.directory / 'audit.log'
        server = self.server(
            users={'alice': 'canary-right'},
            config={'log': {'level': 'debug', 'audit': str(audit)}, 'extensions': {'metrics': METRICS}},
        )
        with open(server.directory / 'htpasswd', 'a') as users:  # a hand-written line with a plain password
            users.write('dave:canary-plain\n')
        server.stop()
        server.start()
        logins = ('alice', 'alice:canary-wrong', 'dave:canary-plain', 'canary-user:x')
        answers = [server.request('GET', '/v2/', user=user) for user in logins]
        for fields in (
            {'Authorization': 'Bearer canary-token'},
            {'Cookie': 'session=canary-cookie'},
            {'Proxy-Authorization': 'Basic canary-proxy'},
            {'Authorization': 'canary-no-scheme'},
            {'aUTHORIZATION': 'Basic canary-case'},
        ):
            answers.append(server.request('GET', '/v2/', None, fields))
        blob = hansa_testing.sha256(b'x')
        server.push_blob(NAME, b'x', 'alice')
        for query in ('ticket=canary-ticket', 'a=b&ticket=canary-ticket', 't%69cket=canary-ticket'):
            answers.append(server.request('GET', f'/v2/{NAME}/blobs/{blob}?{query}'))
        connection = server.connect()
        connection.request('GET', 'http://alice:canary-url@localhost/v2/')
        answers.append(connection.getresponse())
        answers[-1].body = answers[-1].read()
        connection.close()
        for path in ('/metrics', '/v2/_hansa/cluster', '/cluster'):
            answers.append(server.request('GET', path, user='alice'))
        status = hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', server.config_file, check=False)
        written = [server.complete_log(), audit.read_text(), status.stdout, status.stderr]
        written += [str(answer.headers) + answer.body.decode() for answer in answers]
        secrets = re.findall(
            r'"secret":\s*"([0-9a-f]{16,})"',
            ''.join(path.read_text(errors='replace') for path in server.root.glob('*.json')),
        )
        self.assertTrue(secrets, 'the upload session key was not found; update this test')
        hashes = [line.split(':')[1] for line in (server.directory / 'htpasswd').read_text().split() if '$' in line]
        self.assertTrue(hashes)
        for text in written:
            for secret in ('canary-', 'Y2FuYXJ5', 'YWxpY2U6', *secrets, *hashes):
                self.assertNotIn(secret, text.replace('canary-user', ''))
        for path in server.root.rglob('*'):
            if path.is_file():
                self.assertNotIn(b'canary-', path.read_bytes(), path)

    def test_cve_2025_48374_configuration_errors_do_not_print_secrets(self):
        """The error messages of `hansa verify` and `hansa serve` never quote a password or a key."""
        for more in (
            {'cluster': {'members': ['a:1', 'b:2'], 'hashKey': 'canary-short'}},
            {'cluster': {'metadata': {'etcd': {'endpoints': [], 'username': 'u', 'password': 'canary-etcd'}}}},
            {'cluster': {'hashKey': 'canary-7890123456', 'hashkez': 'canary-typo'}},
            {'http': {'auth': {'ldap': {'bindPassword': 'canary-ldap', 'address': 'x'}}}},
            {'extensions': {'events': {'enable': True, 'sinks': [{'credentials': {'password': 'canary-sink'}}]}}},
        ):
            config = {
                'storage': {'rootDirectory': str(self.directory / 'root')},
                'http': {'address': '127.0.0.1', 'port': str(hansa_testing.free_port())},
            }
            hansa_testing.merge(config, more)
            path = self.directory / 'config.json'
            path.write_text(json.dumps(config))
            for command in ('verify', 'serve'):
                done = subprocess.run(
                    [str(hansa_testing.BINARY), command, str(path)], capture_output=True, text=True, timeout=30
                )
                self.assertNotEqual(done.returncode, 0, more)
                self.assertNotIn('canary', done.stdout + done.stderr)

    def test_log_injection_client_input_cannot_forge_a_log_record(self):
        """Line breaks, escape sequences and quotes from a client are escaped, so they cannot start a new record."""
        audit = self.directory / 'audit.log'
        server = self.server(config={'log': {'level': 'debug', 'audit': str(audit)}})
        evil = 'x"}\\n{"level":"forged"\\u001b[31m\u202e\u009b31m'
        for path in (
            '/v2/a%0d%0a%7b%22level%22%3a%22forged%22%7d/tags/list',
            '/v2/%1b%5b31m/tags/list',
            '/%00%ff%e2%80%ae',
            '/v2/a/tags/list?n=%0a%7b',
            '/v2/"}{"level":"forged"}/tags/list',
        ):
            connection = server.connect()
            connection.putrequest('GET', path, skip_accept_encoding=True)
            connection.putheader('User-Agent', evil.encode() + b'\xff')
            connection.putheader('Referer', '\t"\\')
            connection.endheaders()
            connection.getresponse().read()
            connection.close()
        server.push_blob('team/app', b'x')
        lines = server.complete_log().splitlines() + audit.read_text().splitlines()
        self.assertGreater(len(lines), 5)
        for line in lines:
            record = json.loads(line)
            self.assertNotEqual(record.get('level'), 'forged')
            self.assertTrue(line.isascii() and line.isprintable(), line)
