"""Tests http.tls.cacert: a client certificate identifies the user, and a client needs a certificate or a password."""
import http.client
import ssl

import hansa_testing as ht


class ClientCertificates(ht.TestCase):
    def client(self, directory, name, ca=None):
        """Issues a client certificate with the given common name. Returns (certificate, key)."""
        cert, key, request = directory / f'{name}.crt', directory / f'{name}.key', directory / f'{name}.csr'
        ht.run('openssl', 'req', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes',
               '-keyout', key, '-out', request, '-subj', f'/CN={name}')
        ca = ca or directory
        ht.run('openssl', 'x509', '-req', '-in', request, '-CA', ca / 'ca.crt', '-CAkey', ca / 'ca.key',
               '-CAcreateserial', '-out', cert, '-days', '2')
        return cert, key

    def status(self, server, path, pair=None):
        context = ssl.create_default_context(cafile=str(server.tls.ca))
        if pair:
            context.load_cert_chain(*map(str, pair))
        connection = http.client.HTTPSConnection('localhost', server.port, timeout=20, context=context)
        try:
            connection.request('GET', path)
            answer = connection.getresponse()
            answer.read()
            return answer.status
        finally:
            connection.close()

    def test_the_common_name_is_the_user(self):
        certificates = ht.Certificates(self.directory / 'certs')
        rights = {'repositories': {'**': {'policies': [{'users': ['builder'], 'actions': ht.ALL_ACTIONS}]}}}
        server = self.server(tls=certificates, config={
            'http': {'tls': {'cacert': str(certificates.ca)}, 'accessControl': rights}})
        builder = self.client(self.directory / 'certs', 'builder')
        guest = self.client(self.directory / 'certs', 'guest')
        self.assertEqual(self.status(server, '/v2/'), 401)
        self.assertEqual(self.status(server, '/v2/', builder), 200)
        self.assertEqual(self.status(server, '/v2/team/app/manifests/v1', builder), 404)
        self.assertEqual(self.status(server, '/v2/team/app/manifests/v1', guest), 403)

    def test_certificates_from_an_unknown_ca_fail_the_handshake(self):
        certificates = ht.Certificates(self.directory / 'certs')
        ht.Certificates(self.directory / 'strangers')
        server = self.server(tls=certificates, config={'http': {'tls': {'cacert': str(certificates.ca)}}})
        stranger = self.client(self.directory / 'strangers', 'builder')
        with self.assertRaises((ssl.SSLError, ConnectionError, http.client.RemoteDisconnected)):
            self.status(server, '/v2/', stranger)
