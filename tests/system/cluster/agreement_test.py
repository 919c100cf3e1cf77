"""Tests members whose configuration files differ from those of the others."""

import copy

import cluster_testing
import hansa_testing
import login_testing
import namespace_testing
import trust_testing
from namespace_testing import ROOT, call, ok

LOGINS = {'http': {'auth': {'localUsers': True}}}
READ_ONLY = {'repositories': {'**': {'defaultPolicy': ['read']}}}
SIGNED = '/v2/prod/app/manifests/v1'


def with_keys(config, more):
    config = copy.deepcopy(config)
    hansa_testing.merge(config, more)
    return config


class Members(cluster_testing.TestCase):
    def begin(self, config):
        """Starts the first member, and returns its URL."""
        self.members = self.cluster(kind=cluster_testing.DisposableCluster, nodes=1, extra=config)
        self.first = self.members.nodes[0]
        if 'auth' in config.get('http', {}):
            namespace_testing.create_root(self.first.config)
        return self.first.url

    def join(self, config):
        """Adds a member, and returns it once it has started, even if it is not ready."""
        node = self.members.tool.add(extra=config)
        self.members.start(node.number, wait=False)
        self.until(lambda: login_testing.request('GET', node.url + '/startupz', {}).status == 200, 'the member starts')
        return node

    def until(self, condition, what):
        self.members.wait(condition, 60, what)

    def until_unready(self, node, reason):
        def says_so():
            response = login_testing.request('GET', node.url + '/readyz', {})
            return response.status == 503 and reason in response.body.decode()

        self.until(says_so, f'the member {reason}')

    def status(self):
        return cluster_testing.status_of(self.first)

    def until_drift(self, *keys):
        self.until(lambda: [one['rule'] for one in self.status()['drift']] == sorted(keys), f'the status names {keys}')

    def reconfigure(self, node, config):
        node.extra = config
        node.write_config()

    def sign_image(self, url):
        namespace_testing.push(url, 'prod/app')
        key = trust_testing.new_key()
        stored = login_testing.request('POST', url + trust_testing.COSIGN, ROOT, trust_testing.public_pem(key))
        self.assertEqual(stored.status, 200)
        image = hansa_testing.descriptor(hansa_testing.OCI_MANIFEST, namespace_testing.manifest_for(b'{}').encode())
        trust_testing.attach(namespace_testing.Client(url), 'prod/app', image, trust_testing.bundle(key, image))

    def assert_cannot_enforce(self, node, key):
        response = call(node.url, 'GET', SIGNED)
        self.assertEqual(response.status, 503, response.body)
        self.assertIn(f'{key} is off', response.body.decode())

    def test_a_member_without_trust_is_named_and_defers_while_another_can_enforce_the_rule(self):
        url = self.begin(LOGINS | {'extensions': {'trust': {'cosign': True}}})
        namespace_testing.create_namespace(url, 'prod')
        self.sign_image(url)
        namespace_testing.push(url, 'other/app')
        node = self.join(LOGINS)
        self.until_drift('extensions.trust.cosign')
        # The cluster is down until the new member can store replicas.
        self.until(lambda: self.status()['health'] == 'degraded', 'the cluster is degraded')
        self.until(node.is_ready, 'the member is ready while no rule needs signatures')

        path = f'{namespace_testing.NAMESPACES}/prod'
        rule = {'requireSignature': True, 'readBack': '0s'}
        ok(url, 'PATCH', path, {'rules': [rule], 'version': ok(url, 'GET', path)['version']})
        self.until_unready(node, 'lacks extensions.trust')
        self.assertEqual(call(url, 'GET', SIGNED).status, 200)
        self.assert_cannot_enforce(node, 'extensions.trust')
        self.assertEqual(call(node.url, 'GET', '/v2/other/app/manifests/v1').status, 200)

        self.members.terminate(self.first.number)
        self.until(node.is_ready, 'the only member is ready for the other repositories')
        self.assert_cannot_enforce(node, 'extensions.trust')

    def test_a_member_with_another_tool_does_not_call_a_signed_image_unsigned(self):
        url = self.begin(LOGINS | {'extensions': {'trust': {'cosign': True, 'notation': True}}})
        namespace_testing.create_namespace(url, 'prod', rules=[{'requireSignature': True, 'readBack': '0s'}])
        self.sign_image(url)
        node = self.join(LOGINS | {'extensions': {'trust': {'notation': True}}})
        self.until(node.is_ready, 'the member is ready')
        self.assertEqual(call(url, 'GET', SIGNED).status, 200)
        self.assert_cannot_enforce(node, 'extensions.trust.cosign')

    def test_a_member_without_scans_defers_even_if_the_rule_allows_unscanned_images(self):
        databases = {'dbRepository': 'local:trivy-db', 'javaDBRepository': 'local:java-db', 'path': '/bin/false'}
        url = self.begin(LOGINS | {'extensions': {'search': {'cve': {'trivy': databases}}}})
        rule = {'denySeverity': 'HIGH', 'allowUnscanned': True, 'readBack': '0s'}
        namespace_testing.create_namespace(url, 'prod', rules=[rule])
        namespace_testing.push(url, 'prod/app')
        node = self.join(LOGINS | {'extensions': {'search': {}}})
        self.until_unready(node, 'lacks extensions.search.cve')
        self.assert_cannot_enforce(node, 'extensions.search.cve')
        self.assertEqual(call(url, 'GET', SIGNED).status, 200)
        self.assertIn('extensions.search.cve', [one['rule'] for one in self.status()['drift']])

    def test_a_member_that_joins_without_the_access_rules_accepts_no_upload(self):
        ruled = with_keys(LOGINS, {'http': {'accessControl': READ_ONLY}})
        url = self.begin(ruled)
        ok(url, 'POST', '/v2/_hansa/admin/users', {'name': 'ann', 'password': 'ann-secret'})

        def upload(url):
            return call(url, 'POST', '/v2/app/blobs/uploads/', credential=namespace_testing.password_of('ann')).status

        node = self.join(LOGINS)
        self.assertEqual((upload(url), upload(node.url)), (403, 503))
        self.until_unready(node, 'has no http.accessControl')
        self.until_drift('http.accessControl')
        self.reconfigure(node, ruled)
        self.until(node.is_ready, 'the member has reloaded its file')
        self.assertEqual(upload(node.url), 403)
        self.until_drift()

    def test_running_members_serve_while_the_first_access_rules_are_rolled_out(self):
        self.begin(LOGINS)
        node = self.join(LOGINS)
        self.until(node.is_ready, 'the member is ready')
        self.reconfigure(self.first, with_keys(LOGINS, {'http': {'accessControl': READ_ONLY}}))
        self.until_drift('http.accessControl')
        namespace_testing.push(node.url, 'app')
        self.assertTrue(node.is_ready())

    def test_the_status_names_each_shared_key_and_follows_reloads(self):
        self.begin({})
        own = {'log': {'level': 'debug'}, 'http': {'readTimeout': '5m', 'allowOrigin': 'https://ui.example'}}
        node = self.join(own | {'storage': {'hydrateBlobOnRead': True}})
        self.until_drift('http.allowOrigin', 'storage.hydrateBlobOnRead')
        # The origin is still in effect, because it needs a restart.
        self.reconfigure(node, {'storage': {'hydrateBlobOnRead': False}})
        self.until_drift('http.allowOrigin')
