"""Runs the Playwright tests of ui/tests in Chromium, each file against the real servers that it needs."""

import contextlib
import json
import pathlib
import tempfile

import pytest

import hansa_testing
import push_mirror_testing
import recorded_pushes
import scan_testing
import search_catalog
import signers
import team_findings
import tokens
import trust_testing
import ui_catalog
import vulnerability_catalog
from openid_provider import Provider
from ui_testing import run_playwright, with_ui

USERS = {'alice': 'alice-secret', 'bob': 'bob-sécret', 'carol': 'carol-secret'}
SECONDS = 120
EVERYTHING = ['read', 'create', 'update', 'delete']
ACCESS = {
    'adminPolicy': {'users': ['alice'], 'actions': EVERYTHING},
    'repositories': {
        '**': {'anonymousPolicy': ['read'], 'defaultPolicy': ['read']},
        'private/**': {'policies': [{'users': ['bob'], 'actions': ['read']}]},
    },
}


def pulls_of(server, repository):
    query = f'{{Repository(name: "{repository}") {{DownloadCount}}}}'
    return search_catalog.data(server, query)['DownloadCount']


@contextlib.contextmanager
def shop_registry(directory, unit=1000):
    """Yields a registry with logins, the catalog of a shop and a mirror of another registry."""
    with hansa_testing.Server(directory / 'upstream') as upstream:
        upstream.push_image('tools/busybox', 'stable')
        mirror = {
            'urls': [f'http://127.0.0.1:{upstream.port}'],
            'tlsVerify': False,
            'pollInterval': '1h',
            'content': [{'prefix': 'tools/**', 'destination': '/mirror'}],
        }
        config = with_ui(
            {
                'http': {'auth': {'apikey': True}, 'accessControl': ACCESS},
                'extensions': {'sync': {'registries': [mirror]}},
            }
        )
        with hansa_testing.Server(directory / 'shop', users=USERS, config=config) as server:
            ui_catalog.push_shop(server, 'alice', unit)
            # The command is refused while a periodic cycle is running.
            hansa_testing.wait_for(
                lambda: hansa_testing.run(hansa_testing.BINARY, 'gc', server.config_file, check=False).returncode == 0,
                SECONDS,
                'garbage collection has run',
            )
            hansa_testing.wait_for(
                lambda: json.loads(server.request('GET', '/v2/_hansa/mirrors', user='alice').body)['upstreams'][0][
                    'last'
                ],
                SECONDS,
                'the mirror has finished a round',
            )
            yield server


@contextlib.contextmanager
def replicating_registry(directory):
    """Yields a registry with a target that is away, and with another one that has two conflicts and two held
    deletes."""
    with hansa_testing.Server(directory / 'west') as west:
        config = push_mirror_testing.config(
            push_mirror_testing.rule(push_mirror_testing.url_of(west), deletes=True, maxDeletes=1),
            push_mirror_testing.rule(f'http://127.0.0.1:{hansa_testing.free_port()}', name='archive'),
        )
        with hansa_testing.Server(
            directory / 'east', users=USERS, config=with_ui(config | {'http': {'accessControl': ACCESS}})
        ) as east:
            alice = push_mirror_testing.LoggedIn(east, 'alice', USERS['alice'])
            for site, tags in [
                (west, ['latest', 'stable']),
                (alice, ['latest', 'stable', *(f'2.{n}' for n in range(5))]),
            ]:
                for tag in tags:
                    push_mirror_testing.push(site, 'shop/orders', tag)
            old = push_mirror_testing.put(
                alice, 'shop/orders', '1.0', push_mirror_testing.push(alice, 'shop/orders', '1')
            )
            push_mirror_testing.settle(east.config_file, 'west')
            push_mirror_testing.delete(alice, 'shop/orders', push_mirror_testing.digest(old))
            push_mirror_testing.settle(east.config_file, 'west')
            yield east


def push_signed_images(server, key):
    """Pushes what signatures.spec.ts expects. `key` makes the cosign signature."""
    builder = signers.Certificate('builder', signers.Certificate('root', ca=True))
    trust_testing.manage(server, 'POST', f'{trust_testing.NOTATION}?name=company', builder.chain[-1].pem)
    by_notation, by_cosign, plain = (
        trust_testing.push_subject(server, 'shop/orders', tag) for tag in ('notation', 'cosign', 'plain')
    )
    for fields in (
        {'crit': [trust_testing.SCHEME, trust_testing.EXPIRY], trust_testing.EXPIRY: trust_testing.moment(-60)},
        {},
    ):
        trust_testing.attach(
            server, 'shop/orders', by_notation, trust_testing.jws(builder, by_notation, fields), trust_testing.JWS
        )
    trust_testing.attach(server, 'shop/orders', by_cosign, trust_testing.bundle(key, by_cosign))
    for suffix in ('att', 'sbom'):
        trust_testing.push_subject(server, 'shop/orders', f'{plain["digest"].replace(":", "-")}.{suffix}')


@contextlib.contextmanager
def signing_registry(directory, key):
    config = with_ui(trust_testing.config(directory))
    hansa_testing.htpasswd(directory / 'users', USERS | trust_testing.USERS)
    config['http']['accessControl']['adminPolicy']['users'].append('alice')
    with hansa_testing.Server(directory / 'signing', config=config) as server:
        push_signed_images(server, key)
        yield server


@pytest.mark.slow
@pytest.mark.release_only
class Shop(hansa_testing.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='hansa-test-')))
        cls.shop = cls.enterClassContext(shop_registry(directory))
        ui_catalog.push_oddities(cls.shop, 'alice')
        cls.url = f'http://127.0.0.1:{cls.shop.port}/'

    @pytest.mark.nightly
    def test_every_page_is_accessible_in_both_themes_and_fits_a_phone(self):
        run_playwright('pages', self.url)

    def test_catalog_can_be_browsed_without_counting_a_pull(self):
        run_playwright('catalog', self.url)
        # A node stores its counts in batches. Once this later pull is counted, so is everything that the browser did.
        self.assertEqual(self.shop.request('GET', '/v2/test/many/manifests/build-00').status, 200)
        hansa_testing.wait_for(lambda: pulls_of(self.shop, 'test/many') > 0, SECONDS, 'the pull is counted')
        self.assertEqual(pulls_of(self.shop, 'shop/orders'), 0)

    @pytest.mark.nightly
    def test_artifacts_are_shown_as_what_they_are(self):
        run_playwright('artifacts', self.url)

    def test_users_log_in_and_manage_tags_stars_keys_and_sessions(self):
        run_playwright('account', self.url)

    def test_status_of_mirrors_and_collection_needs_the_permission(self):
        for path in ('/v2/_hansa/mirrors', '/v2/_hansa/gc'):
            statuses = [self.shop.request('GET', path, user=user).status for user in (None, 'bob', 'alice')]
            self.assertEqual(statuses, [401, 403, 200], path)


@pytest.mark.release_only
@pytest.mark.slow
class OtherDeployments(hansa_testing.TestCase):
    def test_empty_registry_below_a_path_prefix(self):
        port = hansa_testing.free_port()
        url = f'http://127.0.0.1:{port}/registry'
        self.server(port=port, config=with_ui({'http': {'externalUrl': url}}))
        run_playwright('prefix', url + '/')

    def test_vulnerabilities_are_shown_filtered_exported_and_traced_to_images(self):
        server = self.server(config=with_ui(scan_testing.config()))
        vulnerability_catalog.push(server)
        run_playwright('vulnerabilities', f'http://127.0.0.1:{server.port}/')

    def test_findings_are_grouped_filtered_and_exported_by_team(self):
        registry = self.enterContext(team_findings.registry(self.directory, {'ui': {'enable': True}}))
        export = self.directory / 'export.csv'
        command = ('scan', 'findings', '--export', 'csv', registry.server.config_file)
        export.write_text(hansa_testing.run(hansa_testing.BINARY, *command).stdout)
        run_playwright('findings', registry.url + '/', HANSA_EXPORT=str(export))

    def test_a_platform_shows_the_attestation_of_its_own_build(self):
        server = self.server(config=with_ui({}))
        for name in ('cache-manifest', 'cache-index', 'release', 'rebuild'):
            push = recorded_pushes.load(f'buildkit-{name}').replay(server, 'app', name)
        run_playwright('builds', f'http://127.0.0.1:{server.port}/', HANSA_ATTESTATION=push.attestations[0])

    def test_login_at_an_identity_provider_and_with_a_token(self):
        port = hansa_testing.free_port()
        url = f'http://localhost:{port}'
        provider = self.enterContext(Provider(self.directory / 'provider', [url]))
        issuer = self.enterContext(tokens.TokenServer(self.directory / 'tokens', {}))
        config = with_ui(provider.config(url))
        config['http']['auth']['bearer'] = issuer.config()
        self.server(port=port, config=config)
        run_playwright('providers', url + '/', HANSA_PROVIDER=provider.issuer, HANSA_TOKEN=issuer.token(sub='robot'))

    def test_local_users_are_managed_and_change_their_passwords(self):
        server = self.server(config=with_ui({'http': {'auth': {'localUsers': True}}}))
        hansa_testing.run(
            hansa_testing.BINARY, 'users', 'create', 'root', '--admin', server.config_file, stdin='root-secret'
        )
        hansa_testing.htpasswd(self.directory / 'users', {'bob': 'bob-secret'})
        run_playwright('users', f'http://127.0.0.1:{server.port}/', HANSA_HTPASSWD=str(self.directory / 'users'))

    def test_history_is_shown_restored_and_purged(self):
        writers = {'policies': [{'users': ['bob', 'carol'], 'actions': EVERYTHING}]}
        access = ACCESS | {'repositories': ACCESS['repositories'] | {'team/**': writers}}
        server = self.server(
            users=USERS,
            config=with_ui({'http': {'accessControl': access}, 'extensions': {'history': {'keepContentFor': '336h'}}}),
        )
        for seed in range(2):
            server.push_image('other/tool', 'latest', seed, user='alice')
        *_, second = (
            server.push_image('team/web', tag, seed, user='bob') for seed, tag in enumerate(('prod', 'v1', 'v2'), 2)
        )
        server.push_image('team/web', 'prod', 5, user='carol')
        for reference in ('v1', second):
            self.assertEqual(server.request('DELETE', f'/v2/team/web/manifests/{reference}', user='carol').status, 202)
        server.push_image('team/web', 'extra', 6, user='carol')
        run_playwright('history', f'http://127.0.0.1:{server.port}/', HANSA_V2=second[7:19])

    def test_push_mirrors_are_shown_and_their_problems_decided(self):
        run_playwright(
            'pushMirrors', push_mirror_testing.url_of(self.enterContext(replicating_registry(self.directory))) + '/'
        )

    def test_verdicts_on_signatures_and_trusted_keys(self):
        key = trust_testing.new_key()
        server = self.enterContext(signing_registry(self.directory, key))
        run_playwright(
            'signatures', f'http://127.0.0.1:{server.port}/', HANSA_PUBLIC_KEY=trust_testing.public_pem(key).decode()
        )

    def test_an_image_that_a_pull_rule_refuses_is_shown_with_the_reason(self):
        rule = {'repositories': ['**'], 'requireSignature': True}
        server = self.server(config=with_ui({'extensions': {'trust': {'cosign': True}, 'policy': {'rules': [rule]}}}))
        scan_testing.push(server, 'prod/app', 'single', *scan_testing.image(seed='single'))
        scan_testing.push_index(server, 'prod/app', 'multi', {'amd64': {'seed': 'a'}, 'arm64': {'seed': 'b'}})
        run_playwright('policies', f'http://127.0.0.1:{server.port}/')

    def test_path_prefix_must_not_be_a_page(self):
        server = hansa_testing.Server(
            self.directory, config=with_ui({'http': {'externalUrl': 'http://hub.example/image/eu'}})
        )
        server.config_file.write_text(json.dumps(server.config))
        done = hansa_testing.run(hansa_testing.BINARY, 'verify', server.config_file, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn('starts with /image, which is a page of extensions.ui', done.stderr)
