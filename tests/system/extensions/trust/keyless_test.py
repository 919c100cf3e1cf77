"""Keyless signatures, which the real cosign verifies against a private Sigstore, and signatures under a cosign CA."""

import contextlib
import itertools
import json

import pytest

import hansa_testing
import mirror_testing
import policy_testing
import signers
import sigstore
import tool_testing
import trust_testing

RUNS = 'hansa_trust_cosign_runs_total'
WORKFLOW = 'https://git.example.org/shop/app/.ci/release.yml@refs/tags/v1'

# Each refuses the options that its version lacks. The real cosign then verifies.
VERSIONS = {
    '3.0': '--rekor-threshold=*|--timestamp-threshold=*',
    '4': '--new-bundle-format*|--insecure-ignore-tlog|--use-signed-timestamps',
}
REFUSE_OPTIONS = """
for word; do
  shift
  case $word in
    %s) echo "Error: unknown flag: ${word%%%%=*}" >&2; exit 1 ;;
    --rekor-threshold=0) word=--insecure-ignore-tlog ;;
    --timestamp-threshold=1) word=--use-signed-timestamps ;;
  esac
  set -- "$@" "$word"
done
cosign "$@"
"""
FAULTS = {
    'killed by signal 9': 'kill -9 $$',
    'unknown flag': 'cosign "$@" --from-the-future',
    'unknown command': 'cosign verify-nothing',
    'loading trusted root': 'cosign "$@" --trusted-root=/missing',
    'connection refused': 'echo "Error: tuf refresh failed: dial tcp: connection refused" >&2; exit 1',
    'out of memory': 'echo "fatal error: runtime: out of memory" >&2; exit 2',
    'shared libraries': 'echo "cosign: error while loading shared libraries" >&2; exit 127',
    'status 1': 'exit 1',
}


def id_of(root):
    """Returns the hash in whose order the registry tries its roots."""
    return hansa_testing.sha256(json.dumps(json.loads(root), sort_keys=True, separators=(',', ':')).encode())


class Keyless(hansa_testing.TestCase):
    def start(self, kind='single', program=signers.COSIGN):
        if not signers.COSIGN.exists():
            hansa_testing.missing_tool('cosign is not installed; run ./dev test')
        config = trust_testing.config(self.directory)
        config['extensions']['trust']['cosignPath'] = str(program)
        hansa_testing.merge(config, policy_testing.rules({'repositories': ['**'], 'requireSignature': True}))
        self.registry = mirror_testing.Deployment(
            self.enterContext(contextlib.ExitStack()), self.directory / 'registry', kind, config
        )
        self.nodes = [tool_testing.Client(url) for url in self.registry.urls]
        self.node, self.sigstore = self.nodes[0], sigstore.Instance()

    def trust(self, *words, content=None):
        if content:
            (self.directory / 'file').write_bytes(content)
            words = (*words, self.directory / 'file')
        hansa_testing.run(hansa_testing.BINARY, 'trust', 'add', *words, self.registry.config_files[0])

    def sign(self, tag, identity, instance=None, **options):
        digest = trust_testing.push_subject(self.node, 'app', tag)['digest']
        (instance or self.sigstore).sign(
            tool_testing.Client(self.node.url, 'admin:secret'), 'app', digest, identity, **options
        )

    def script(self, text):
        """Makes a shell script the program cosign. In it, `cosign` is the real one."""
        path = self.directory / 'cosign'
        path.write_text(f'#!/bin/sh\ncosign() {{ exec {signers.COSIGN} "$@"; }}\n{text}\n')
        path.chmod(0o755)
        return path

    def pull(self, tag, node=None):
        return (node or self.node).request('GET', f'/v2/app/manifests/{tag}')

    def verdict(self, tag):
        """Returns the first status other than 503, which a pull gets if cosign is too slow."""
        statuses = []

        def is_final():
            statuses.append(self.pull(tag).status)
            return statuses[-1] != 503

        self.registry.wait(is_final, f'a verdict on {tag}')
        return statuses[-1]

    def test_a_signature_needs_a_trusted_root_and_a_trusted_identity(self):
        self.start()
        self.sign('bundle', 'ci@example.org')
        self.sign('legacy', 'ci@example.org', legacy=True)
        self.sign('workflow', WORKFLOW)
        self.sign('stranger', 'ci@example.org.example.com')
        self.sign('other-issuer', 'ci@example.org', issuer='https://other.example.org')
        self.sign('other-root', 'ci@example.org', sigstore.Instance())
        self.sign('no-log', 'ci@example.org', change=lambda bundle: bundle['verificationMaterial'].pop('tlogEntries'))
        self.sign(
            'legacy-no-log', 'ci@example.org', legacy=True, change=lambda notes: notes.pop('dev.sigstore.cosign/bundle')
        )

        def served():
            tags = [
                tag for tag in json.loads(self.node.request('GET', '/v2/app/tags/list').body)['tags'] if '.' not in tag
            ]
            statuses = {tag: self.pull(tag).status for tag in tags}
            self.assertLessEqual(set(statuses.values()), {200, 403}, statuses)
            return {tag for tag in tags if statuses[tag] == 200}

        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER, '--name', 'ci')
        self.assertEqual(served(), set())
        self.trust('--sigstore-root', content=self.sigstore.trusted_root())
        self.assertEqual(served(), {'bundle', 'legacy'})
        self.trust(
            '--identity-regexp', r'https://git\.example\.org/shop/.*', '--issuer', sigstore.ISSUER, '--name', 'shop'
        )
        self.assertEqual(served(), {'bundle', 'legacy', 'workflow'})
        [signature] = trust_testing.signatures(self.node, 'app:workflow')
        self.assertEqual((signature['KeyName'], signature['Author']), ('shop', WORKFLOW))
        self.registry.rewrite(
            policy_testing.rules({'repositories': ['**'], 'requireSignature': True, 'trustedKeys': ['shop']})
        )
        self.assertEqual(served(), {'workflow'})

    def test_a_signature_of_another_image_does_not_count(self):
        self.start()
        self.trust('--sigstore-root', content=self.sigstore.trusted_root())
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        other = self.sigstore.bundle(hansa_testing.sha256(b'another image'), 'ci@example.org')
        self.sign('v1', 'ci@example.org', change=lambda bundle: bundle.update(other))
        self.assertEqual(self.pull('v1').status, 403)

    def test_a_missing_cosign_is_an_error_and_no_verdict(self):
        self.start(program=self.directory / 'missing')
        self.trust('--sigstore-root', content=self.sigstore.trusted_root())
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        self.sign('v1', 'ci@example.org')
        response = self.pull('v1')
        self.assertEqual(response.status, 503, response.body)
        self.assertIn('extensions.trust.cosignPath', self.registry.warnings())

    def test_a_cosign_that_cannot_run_gives_no_verdict(self):
        program = self.script('')
        self.start(program=program)
        self.trust('--sigstore-root', content=self.sigstore.trusted_root())
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        program.write_bytes(b'\x7fELF for another processor')
        self.sign('v1', 'ci@example.org')
        self.assertEqual(self.pull('v1').status, 503)
        for fault, text in FAULTS.items():
            self.script(text)
            self.assertEqual(self.pull('v1').status, 503, fault)
        self.script('cosign "$@"')
        self.assertEqual(self.verdict('v1'), 200)

    def test_a_malformed_bundle_is_a_bad_signature(self):
        self.start()
        self.trust('--sigstore-root', content=self.sigstore.trusted_root())
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        self.sign('type', 'ci@example.org', change=lambda bundle: bundle.update(mediaType='text/plain'))
        self.sign('field', 'ci@example.org', change=lambda bundle: bundle['verificationMaterial'].update(more=1))
        self.assertEqual([self.verdict(tag) for tag in ('type', 'field')], [403, 403])

    def test_a_root_that_cosign_cannot_read_hides_no_other(self):
        self.start()
        good = self.sigstore.trusted_root()
        unreadable = (good.replace(b'version=0.1', b'version=%d.0' % version) for version in itertools.count(2))
        self.trust('--sigstore-root', content=next(root for root in unreadable if id_of(root) < id_of(good)))
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        self.sign('v1', 'ci@example.org')
        self.assertEqual(self.pull('v1').status, 503)
        self.trust('--sigstore-root', content=good)
        self.assertEqual(self.verdict('v1'), 200)

    def test_versions_3_and_4_get_options_that_they_know(self):
        self.start(program=self.script(''))
        unlogged = sigstore.Instance(timestamps=True)
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        for instance in (self.sigstore, unlogged):
            self.trust('--sigstore-root', content=instance.trusted_root())
        for version, unknown in VERSIONS.items():
            self.script(REFUSE_OPTIONS % unknown)
            for name, instance, status in (
                ('logged', self.sigstore, 200),
                ('stamped', unlogged, 200),
                ('stranger', sigstore.Instance(timestamps=True), 403),
            ):
                self.sign(f'{name}-{version}', 'ci@example.org', instance)
                self.assertEqual(self.verdict(f'{name}-{version}'), status, (name, version))

    @pytest.mark.slow
    def test_a_cluster_runs_cosign_once_for_a_signature(self):
        self.start('disks')
        self.trust('--sigstore-root', content=self.sigstore.trusted_root())
        self.trust('--identity', 'ci@example.org', '--issuer', sigstore.ISSUER)
        self.sign('v1', 'ci@example.org')
        self.assertEqual(mirror_testing.together(lambda node: self.pull('v1', node).status, self.nodes), [200] * 3)
        self.assertEqual(
            sum(tool_testing.Client(url, 'admin:secret').metrics().get(RUNS, 0) for url in self.registry.urls), 1
        )

    def test_a_certificate_counts_under_its_authority(self):
        self.start()
        authority = signers.Certificate('company', ca=True)
        for tag, issuer in (('ours', authority), ('theirs', signers.Certificate('company', ca=True))):
            leaf = signers.Certificate('builder', issuer)
            key = signers.Cosign(self.directory / tag, 'admin:secret', leaf.key)
            (key.home / 'leaf.pem').write_bytes(leaf.pem)
            (key.home / 'chain.pem').write_bytes(issuer.pem)
            pushed = trust_testing.push_subject(tool_testing.Client(self.node.url, 'admin:secret'), 'app', tag)
            image = f'{mirror_testing.host_of(self.node.url)}/app@{pushed["digest"]}'
            key.sign(image, '--certificate', 'leaf.pem', '--certificate-chain', 'chain.pem', legacy=True)
        self.assertEqual(self.pull('ours').status, 403)
        self.trust('--cosign', content=authority.pem)
        self.assertEqual([self.pull(tag).status for tag in ('ours', 'theirs')], [200, 403])
