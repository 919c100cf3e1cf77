"""Tests the policies that refuse pulls, with the real cosign, notation, trivy and clients."""
import json

import hansa_testing as ht
import policy_testing as pt
import real_clients
import scan_testing as st
import signers

TRUST = {'trust': {'enable': True, 'cosign': True, 'notation': True}, 'metrics': {'enable': True}}
SIGNED = {'repositories': ['prod/**'], 'requireSignature': True, 'exemptUsers': ['ci']}
CI = 'ci:word'


class Case(ht.TestCase):
    def get(self, reference, repository='prod/app', route='manifests', **request):
        return self.registry.request('GET', f'/v2/{repository}/{route}/{reference}', **request)

    def assert_refused(self, reference, *reasons, **request):
        response = self.get(reference, **request)
        self.assertEqual(response.status, 403, response.body)
        self.assertEqual(pt.error_of(response)['detail']['refusedBy'], 'policy')
        for reason in reasons:
            self.assertIn(reason, pt.error_of(response)['message'])

    def assert_served(self, reference, **request):
        response = self.get(reference, **request)
        self.assertEqual(response.status, 200, response.body)


class Signatures(Case):
    def start(self, **extensions):
        access = {'repositories': {'**': {'anonymousPolicy': ht.ALL_ACTIONS, 'defaultPolicy': ht.ALL_ACTIONS}},
                  'adminPolicy': {'users': ['admin'], 'actions': ht.ALL_ACTIONS}}
        config = pt.rules(SIGNED) | {'http': {'accessControl': access}}
        config['extensions'] |= TRUST | extensions
        self.registry = self.server(users={'admin': 'word', 'ci': 'word'}, config=config)
        self.name = f'{self.registry.name}/prod/app'

    def trusted(self, kind, name):
        signer = kind(self.directory / name, CI)
        response = self.registry.request('POST', f'{signer.upload_path}?name={name}', signer.public, user='admin')
        self.assertEqual(response.status, 200, response.body)
        return signer

    def test_clients_pull_an_image_only_after_it_is_signed(self):
        real_clients.require()
        self.start()
        key, image = self.trusted(signers.Cosign, 'release'), f'{self.name}:v1'
        with real_clients.Clients(self.directory) as clients:
            for name in ('crane', 'skopeo'):
                self.assertIsNone(clients.push(name, image, layers=1), 'the second push finds the first')
            for name in real_clients.NAMES:
                self.assertIn('403' if name == 'containerd' else 'has no signature', clients.pull(name, image), name)
            digest = self.registry.request('HEAD', '/v2/prod/app/manifests/v1').headers['Docker-Content-Digest']
            self.assert_refused(digest, digest, 'sign it', route='blobs')
            self.assert_served('v1', user='ci')
            self.assert_refused('v1', user='admin')
            key.sign(f'{self.name}@{digest}')
            for name in real_clients.NAMES:
                self.assertIsNone(clients.pull(name, image), name)
        self.assert_served(digest, route='blobs')
        self.registry.push_image('dev/app', 'v1')
        self.assert_served('v1', repository='dev/app')

    def test_tools_sign_and_verify_and_only_the_listed_keys_count(self):
        self.start()
        cosign, notation = self.trusted(signers.Cosign, 'release'), self.trusted(signers.Notation, 'office')
        bundle, legacy, notary = (f'{self.name}@{self.registry.push_image("prod/app", f"v{seed}", seed)}' for seed in (1, 2, 3))
        cosign.attest(bundle)
        self.assert_refused('v1')
        cosign.sign(bundle)
        cosign.sign(legacy, legacy=True)
        notation.sign(notary, '--force-referrers-tag=true')  # This is notation's default.
        cosign.login = None  # Anonymous clients can read the signatures.
        del notation.env['NOTATION_USERNAME'], notation.env['NOTATION_PASSWORD']
        self.assertTrue(cosign.verify(bundle) and cosign.verify(legacy, legacy=True) and notation.verify(notary))
        self.assertEqual([self.get(tag).status for tag in ('v1', 'v2', 'v3')], [200, 200, 200])
        pt.reload(self.registry, pt.rules(SIGNED | {'trustedKeys': ['office']}))
        self.assertEqual([self.get(tag).status for tag in ('v1', 'v2', 'v3')], [403, 403, 200])

    def test_a_signed_index_covers_its_children_and_nothing_else(self):
        self.start()
        child, other = (pt.stage(self.registry, 'prod/app', layer) for layer in (b'1', b'2'))
        inner = pt.index_of(child)
        outer, unsigned = pt.index_of(inner), pt.index_of(child, other)
        for tag, manifest in [(None, child), (None, other), (None, inner), ('v1', outer), ('v2', unsigned)]:
            self.assertEqual(pt.put(self.registry, 'prod/app', tag, manifest).status, 201)
        self.trusted(signers.Cosign, 'release').sign(f'{self.name}@{pt.describe(outer)["digest"]}')
        self.assertEqual([self.get(pt.describe(each)['digest']).status for each in (outer, inner, child, unsigned, other)],
                         [200, 200, 200, 403, 403])

    def test_an_image_cannot_pass_as_an_attachment(self):
        self.start()
        subject = pt.describe(pt.stage(self.registry, 'prod/app', b'subject'))
        signature_tag = subject['digest'].replace(':', '-') + '.sig'
        claims = {'subject': subject, 'artifactType': 'application/vnd.cncf.notary.signature'}
        image = pt.stage(self.registry, 'prod/app', b'runnable', **claims)
        signature = pt.stage(self.registry, 'prod/app', b'signature', layer_type='application/jose+json', **claims)
        large = signature | {'annotations': {'certificates': 'x' * 40_000}}
        for tag, manifest, status in [(None, image, 403), (signature_tag, image, 403), (None, signature, 200),
                                      (signature_tag, large, 200), (signature_tag[:-4], pt.index_of(image), 200),
                                      ('latest', signature, 403)]:
            self.assertEqual(pt.put(self.registry, 'prod/app', tag, manifest).status, 201)
            self.assertEqual(self.get(tag or pt.describe(manifest)['digest']).status, status, tag)

    def test_only_an_index_of_referrers_may_list_an_attachment(self):
        self.start()
        empty = pt.stage(self.registry, 'prod/app')
        referrers_tag = pt.describe(empty)['digest'].replace(':', '-')
        fields = {'layer_type': 'application/jose+json', 'subject': pt.describe(empty)}
        first, second = (pt.stage(self.registry, 'prod/app', layer, **fields) for layer in (b'1', b'2'))
        for tag, manifest in [(None, empty), (None, first), (None, second), (referrers_tag, pt.index_of(first)),
                              (referrers_tag, pt.index_of(first, second))]:
            self.assertEqual(pt.put(self.registry, 'prod/app', tag, manifest).status, 201)
        digests = [pt.describe(manifest)['digest'] for manifest in (empty, first, second)]
        self.assertEqual([self.get(digest).status for digest in digests], [403, 200, 200])
        for tag, index, statuses in [('v1', pt.index_of(second), [403, 200, 403]),
                                     ('v2', pt.index_of(pt.index_of(first)), [403, 403, 403])]:
            self.assertEqual(pt.put(self.registry, 'prod/app', tag, index).status, 201)
            self.assertEqual([self.get(digest).status for digest in digests], statuses, tag)

    def test_mirrored_images_are_judged_from_the_first_pull(self):
        upstream = self.server('upstream')
        digest = upstream.push_image('prod/app', 'v1')
        self.start(sync={'registries': [{'urls': [f'http://{upstream.name}'], 'onDemand': True}]})
        self.assert_refused('v1', 'has no signature')
        key = self.trusted(signers.Cosign, 'release')
        key.sign(f'{upstream.name}/prod/app@{digest}')
        key.login = None
        self.assertTrue(key.verify(f'{self.name}@{digest}'), 'this fetches the signature')
        self.assert_served('v1')

    def test_a_reload_cannot_add_a_rule_that_the_running_server_cannot_check(self):
        self.registry = self.server()
        self.registry.push_image('prod/app', 'v1')
        pt.reload(self.registry, {'extensions': pt.rules(SIGNED)['extensions'] | TRUST}, 'started without; restart it')
        self.assert_served('v1')


class Vulnerabilities(Case):
    def limit(self, **options):
        pt.reload(self.registry, pt.rules({'repositories': ['prod/**'], **options}))

    def test_pulls_follow_the_scan_and_the_options(self):
        self.registry = self.server(config=st.config())
        self.limit(denySeverity='high')
        _, platforms = st.push_index(self.registry, 'prod/app', 'v1', {'amd64': {'debian': {'openssl': '3.0.1-1'}},
                                                                      'arm64': {'debian': {'bash': '5.0-1'}}})
        critical, low = platforms['amd64'], platforms['arm64']
        chart = pt.stage(self.registry, 'prod/app', b'chart', layer_type='application/vnd.example.chart')
        disguised = json.loads(json.dumps(chart))
        chart['config']['mediaType'] = 'application/vnd.example.config'
        untyped = pt.stage(self.registry, 'prod/app', b'runnable')
        untyped['config']['mediaType'] = 'application/octet-stream'
        for tag, manifest in [('chart', chart), ('disguised', disguised), ('untyped', untyped)]:
            self.assertEqual(pt.put(self.registry, 'prod/app', tag, manifest).status, 201)
        self.assert_refused(low, 'has not been scanned', 'try again')
        self.assert_refused('disguised', 'has not been scanned')
        self.assert_refused('untyped', 'has not been scanned')
        self.assert_served('chart')
        self.limit(denySeverity='high', allowUnscanned=True)
        self.assert_served(critical)

        st.push_databases(self.registry)
        st.wait_scanned(self.registry, 'prod/app', 'v1')
        self.assert_refused(critical, 'HIGH or above: CVE-2030-0001, CVE-2030-0002;')
        for options, statuses in [({'denySeverity': 'HIGH'}, [200, 403, 200]),
                                  ({'denySeverity': 'LOW'}, [200, 403, 403]),
                                  ({'denySeverity': 'LOW', 'onlyFixable': True}, [200, 403, 200]),
                                  ({'denySeverity': 'HIGH', 'allowedVulnerabilities': ['CVE-2030-0001']}, [200, 403, 200]),
                                  ({'denySeverity': 'CRITICAL', 'allowedVulnerabilities': ['CVE-2030-0001']}, [200, 200, 200])]:
            self.limit(**options)
            self.assertEqual([self.get(reference).status for reference in ('v1', critical, low)], statuses, options)
        self.assertIn(b'hansa_policy_refused_pulls_total{reason="unscanned"} 3', self.registry.request('GET', '/metrics').body)
