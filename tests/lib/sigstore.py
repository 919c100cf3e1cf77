"""A private Sigstore for tests: a certificate authority like Fulcio and a log like Rekor, without any server.

    instance = sigstore.Instance()
    instance.sign(registry, 'app', digest, 'ci@example.org')     # as `cosign sign` without a key would
    registry.request('POST', '/v2/_zot/ext/cosign?truststoreType=sigstoreRoot', instance.trusted_root())

The formats are those of sigstore/protobuf-specs and of cosign's SIGNATURE_SPEC.md. The real cosign verifies the
results.
"""

import base64
import datetime
import hashlib
import json
import pathlib
import tempfile
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

import hansa_testing
import scan_testing
import signers

ISSUER = 'https://login.example.org'
BUNDLE = 'application/vnd.dev.sigstore.bundle.v0.3+json'
EMPTY = 'application/vnd.oci.empty.v1+json'
IN_TOTO = 'application/vnd.in-toto+json'
SIGNING_AGE = 3600  # Seconds. The certificates have expired by now, as those of real signatures have.


def b64(data):
    return base64.b64encode(data).decode()


def canonical(value):
    return json.dumps(value, sort_keys=True, separators=(',', ':')).encode()


def sha256(data):
    return hashlib.sha256(data).digest()


def signature(key, data):
    return key.sign(data, ec.ECDSA(hashes.SHA256()))


class Instance:
    def __init__(self, timestamps=False):
        """With `timestamps` it has a timestamp authority in place of the log, and makes only bundles."""
        self.stamper = None
        if timestamps:
            root = signers.Certificate('timestamps', ca=True)
            self.stamper = signers.Certificate('stamper', root, purpose=x509.OID_TIME_STAMPING)
        self.authority = signers.Certificate('fulcio', ca=True)
        self.log_key = ec.generate_private_key(ec.SECP256R1())
        self.log_der = self.log_key.public_key().public_bytes(
            serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        )

    def trusted_root(self):
        valid = {'start': '2020-01-01T00:00:00Z'}
        chain = [{'rawBytes': b64(self.authority.x509.public_bytes(serialization.Encoding.DER))}]
        root = {
            'mediaType': 'application/vnd.dev.sigstore.trustedroot+json;version=0.1',
            'certificateAuthorities': [
                {'uri': 'https://fulcio.example.org', 'certChain': {'certificates': chain}, 'validFor': valid}
            ],
            'tlogs': [
                {
                    'baseUrl': 'https://rekor.example.org',
                    'hashAlgorithm': 'SHA2_256',
                    'logId': {'keyId': b64(sha256(self.log_der))},
                    'publicKey': {
                        'rawBytes': b64(self.log_der),
                        'keyDetails': 'PKIX_ECDSA_P256_SHA_256',
                        'validFor': valid,
                    },
                }
            ],
        }
        if self.stamper:
            del root['tlogs']
            chain = [
                {'rawBytes': b64(link.x509.public_bytes(serialization.Encoding.DER))} for link in self.stamper.chain
            ]
            root['timestampAuthorities'] = [{'certChain': {'certificates': chain}, 'validFor': valid}]
        return json.dumps(root).encode()

    def stamp(self, data):
        """Returns the authority's response (RFC 3161), which dates the data to the present."""
        files = {
            'key': signers.private_pem(self.stamper.key),
            'cert': self.stamper.pem,
            'data': data,
            'conf': b'[tsa]\ndefault_tsa=t\n[t]\nserial=serial\nsigner_digest=sha256\ndefault_policy=1.2.3\n'
            b'digests=sha256\ness_cert_id_alg=sha256\n',
        }
        with tempfile.TemporaryDirectory() as directory:
            for name, content in files.items():
                pathlib.Path(directory, name).write_bytes(content)
            for words in (
                '-query -data data -sha256 -cert -out query',
                '-reply -config conf -queryfile query -signer cert -inkey key -out reply',
            ):
                hansa_testing.run('openssl', 'ts', *words.split(), cwd=directory)
            return pathlib.Path(directory, 'reply').read_bytes()

    def certify(self, identity, issuer):
        """Returns a new key, its certificate of ten minutes, and the time of signing."""
        key, now = ec.generate_private_key(ec.SECP256R1()), int(time.time()) - (0 if self.stamper else SIGNING_AGE)
        start = datetime.datetime.fromtimestamp(now - 1, datetime.UTC)
        name = x509.UniformResourceIdentifier(identity) if '://' in identity else x509.RFC822Name(identity)
        builder = x509.CertificateBuilder(
            self.authority.subject,
            x509.Name([]),
            key.public_key(),
            x509.random_serial_number(),
            start,
            start + datetime.timedelta(minutes=10),
        )
        for extension, critical in [
            (x509.SubjectAlternativeName([name]), True),
            (x509.KeyUsage(True, *[False] * 8), True),
            (x509.ExtendedKeyUsage([x509.OID_CODE_SIGNING]), False),
            (
                x509.UnrecognizedExtension(
                    x509.ObjectIdentifier('1.3.6.1.4.1.57264.1.8'), bytes([12, len(issuer)]) + issuer.encode()
                ),
                False,
            ),
        ]:
            builder = builder.add_extension(extension, critical)
        return key, builder.sign(self.authority.key, hashes.SHA256()), now

    def promise(self, body, now):
        """Returns the log's entry and its signed promise to include it."""
        entry = {'body': b64(body), 'integratedTime': now, 'logID': sha256(self.log_der).hex(), 'logIndex': 0}
        return entry, b64(signature(self.log_key, canonical(entry)))

    def bundle(self, digest, identity, issuer=ISSUER):
        key, certificate, now = self.certify(identity, issuer)
        payload = canonical(
            {
                '_type': 'https://in-toto.io/Statement/v1',
                'predicate': {},
                'predicateType': 'https://sigstore.dev/cosign/sign/v1',
                'subject': [{'digest': {'sha256': digest[7:]}}],
            }
        )
        value = b64(signature(key, f'DSSEv1 {len(IN_TOTO)} {IN_TOTO} {len(payload)} '.encode() + payload))
        envelope = {'payload': b64(payload), 'payloadType': IN_TOTO, 'signatures': [{'sig': value}]}
        body = canonical(
            {
                'apiVersion': '0.0.1',
                'kind': 'dsse',
                'spec': {
                    'envelopeHash': {'algorithm': 'sha256', 'value': sha256(canonical(envelope)).hex()},
                    'payloadHash': {'algorithm': 'sha256', 'value': sha256(payload).hex()},
                    'signatures': [
                        {'signature': value, 'verifier': b64(certificate.public_bytes(serialization.Encoding.PEM))}
                    ],
                },
            }
        )
        root = b64(sha256(b'\0' + body))  # The tree has only this entry.
        note = f'rekor.example.org - 1\n1\n{root}\n'
        line = b64(sha256(self.log_der)[:4] + signature(self.log_key, note.encode()))
        entry = {
            'logIndex': '0',
            'logId': {'keyId': b64(sha256(self.log_der))},
            'integratedTime': str(now),
            'kindVersion': {'kind': 'dsse', 'version': '0.0.1'},
            'canonicalizedBody': b64(body),
            'inclusionPromise': {'signedEntryTimestamp': self.promise(body, now)[1]},
            'inclusionProof': {
                'logIndex': '0',
                'rootHash': root,
                'treeSize': '1',
                'hashes': [],
                'checkpoint': {'envelope': f'{note}\n\u2014 rekor.example.org {line}\n'},
            },
        }
        material = {
            'certificate': {'rawBytes': b64(certificate.public_bytes(serialization.Encoding.DER))},
            'tlogEntries': [entry],
        }
        if self.stamper:
            del material['tlogEntries']
            stamp = {'signedTimestamp': b64(self.stamp(base64.b64decode(value)))}
            material['timestampVerificationData'] = {'rfc3161Timestamps': [stamp]}
        return {'mediaType': BUNDLE, 'verificationMaterial': material, 'dsseEnvelope': envelope}

    def simple_signing(self, digest, identity, issuer=ISSUER):
        """Returns the payload and the annotations of a signature in the format of cosign 2."""
        key, certificate, now = self.certify(identity, issuer)
        pem = certificate.public_bytes(serialization.Encoding.PEM)
        payload = canonical(
            {
                'critical': {
                    'identity': {'docker-reference': 'registry.example.org/app'},
                    'image': {'docker-manifest-digest': digest},
                    'type': 'cosign container image signature',
                },
                'optional': None,
            }
        )
        value = b64(signature(key, payload))
        entry, promise = self.promise(
            canonical(
                {
                    'apiVersion': '0.0.1',
                    'kind': 'hashedrekord',
                    'spec': {
                        'data': {'hash': {'algorithm': 'sha256', 'value': sha256(payload).hex()}},
                        'signature': {'content': value, 'publicKey': {'content': b64(pem)}},
                    },
                }
            ),
            now,
        )
        return payload, {
            'dev.cosignproject.cosign/signature': value,
            'dev.sigstore.cosign/certificate': pem.decode(),
            'dev.sigstore.cosign/chain': self.authority.pem.decode(),
            'dev.sigstore.cosign/bundle': json.dumps({'SignedEntryTimestamp': promise, 'Payload': entry}),
        }

    def sign(
        self, registry, repository, digest, identity, issuer=ISSUER, legacy=False, change=lambda _: None, **request
    ):
        """Pushes a signature. `change` may alter the bundle or the annotations first."""
        manifest = {
            'schemaVersion': 2,
            'mediaType': hansa_testing.OCI_MANIFEST,
            'config': hansa_testing.descriptor(EMPTY, b'{}'),
        }
        if legacy:
            layer, annotations = self.simple_signing(digest, identity, issuer)
            change(annotations)
            manifest['layers'] = [
                hansa_testing.descriptor('application/vnd.dev.cosign.simplesigning.v1+json', layer)
                | {'annotations': annotations}
            ]
        else:
            bundle = self.bundle(digest, identity, issuer)
            change(bundle)
            layer = canonical(bundle)
            headers = registry.request('HEAD', f'/v2/{repository}/manifests/{digest}', **request).headers
            manifest |= {
                'artifactType': BUNDLE,
                'layers': [hansa_testing.descriptor(BUNDLE, layer)],
                'subject': {
                    'mediaType': headers['Content-Type'],
                    'digest': digest,
                    'size': int(headers['Content-Length']),
                },
            }
        tag = digest.replace(':', '-') + '.sig' if legacy else None
        return scan_testing.push(registry, repository, tag, manifest, [b'{}', layer], **request)
