"""Tests that nodes reload operator-provided certificates (cluster.tls) without a restart."""

import json
import re
import subprocess

import cluster_testing
import hansa_testing
import verdicts
from external_etcd import ExternalEtcdCluster, ExternalEtcdNode

RELOAD_SECONDS = 30  # seconds to wait for a reload; nodes check the files every five seconds


class SecuredNode(ExternalEtcdNode):
    certificates = None

    def write_config(self):
        super().write_config()
        config = json.loads(self.config.read_text())
        tls = self.certificates
        config['cluster']['tls'] = {'cert': str(tls.cert), 'key': str(tls.key), 'cacert': str(tls.ca)}
        self.config.write_text(json.dumps(config, indent=1) + '\n')


class SecuredCluster(ExternalEtcdCluster):
    __test__ = False
    node_kind = SecuredNode


class OperatorCertificates(cluster_testing.TestCase):
    def serial(self, node, tls):
        """Returns the serial number of the certificate that the node's peer listener presents."""
        shown = subprocess.run(
            [
                'openssl',
                's_client',
                '-connect',
                f'127.0.0.1:{node.ports["peer"]}',
                '-cert',
                str(tls.cert),
                '-key',
                str(tls.key),
            ],
            input='',
            capture_output=True,
            text=True,
            timeout=20,
        ).stdout
        pem = re.search(r'-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----', shown, re.DOTALL)
        verdicts.require_ready(pem, shown)
        return hansa_testing.run('openssl', 'x509', '-noout', '-serial', stdin=pem[0]).stdout.strip()

    def test_renewed_certificate_is_reloaded_without_a_restart(self):
        tls = SecuredNode.certificates = hansa_testing.Certificates(self.directory / 'certs')
        cluster = self.cluster(kind=SecuredCluster, nodes=2)
        before = tls.serial()
        for node in cluster.nodes:
            self.assertEqual(self.serial(node, tls), before)
        tls.issue(self.directory / 'certs', 'server', self.directory / 'certs/ca.key')
        after = tls.serial()
        self.assertNotEqual(after, before)
        for node in cluster.nodes:
            cluster.wait(
                lambda: self.serial(node, tls) == after, RELOAD_SECONDS, 'the node presents the new certificate'
            )
        client = cluster_testing.Node(cluster.urls[0], 30.0)
        image = client.push_image('team/app', 'v1', layer_size=2_000_000)  # replicated to the other member over TLS
        client.close()
        other = cluster_testing.Node(cluster.urls[1], 30.0)
        self.assertEqual(other.tag('team/app', 'v1'), (image[0], False))
        other.close()
