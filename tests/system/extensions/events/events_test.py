"""Checks the format of the events, the settings of HTTP and NATS sinks, and the reload, on a single node."""

import contextlib
import datetime
import hmac
import json
import pathlib
import shutil
import signal
import socket
import tempfile
import unittest.mock
import uuid

import yaml

import cluster_testing
import containers
import event_sinks
import hansa_testing
import mirror_testing
import scan_testing

AGENT = {'Content-Type': hansa_testing.OCI_MANIFEST, 'User-Agent': 'tester/1'}


class Format(hansa_testing.TestCase):
    """All tests share one node, which sends to an HTTP receiver and to NATS."""

    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        cls.addClassCleanup(shutil.rmtree, directory, ignore_errors=True)
        cls.http = cls.enterClassContext(event_sinks.HttpReceiver()).start()
        cls.nats = cls.enterClassContext(event_sinks.NatsReceiver(directory)).start()
        cls.node = cls.enterClassContext(
            hansa_testing.Server(
                directory / 'node', users={'ann': 'secret'}, config=event_sinks.config(cls.http.sink(), cls.nats.sink())
            )
        )

    def manifest(self, repository, **more):
        self.node.push_blob(repository, b'{}', 'ann')
        return json.dumps(cluster_testing.manifest_of(b'{}', [], **more)).encode()

    def send(self, status, method, repository, reference, body=None):
        response = self.node.request(method, f'/v2/{repository}/manifests/{reference}', body, AGENT, 'ann')
        self.assertEqual(response.status, status, response.body)

    def test_events_have_zots_format_on_both_sinks(self):
        body = self.manifest('team/app', annotations={'note': '<ü> "x"'})
        self.send(201, 'PUT', 'team/app', 'v1', body)
        self.send(202, 'DELETE', 'team/app', 'v1')
        events = self.http.wait('team/app', 3)
        image = {'reference': 'v1', 'digest': hansa_testing.sha256(body), 'mediaType': hansa_testing.OCI_MANIFEST}

        def expected(kind, method, **data):
            request = {'addr': '127.0.0.1', 'method': method, 'useragent': 'tester/1'}
            return {
                'specversion': '1.0',
                'source': 'zotregistry.dev',
                'type': f'zotregistry.{kind}',
                'datacontenttype': 'application/json',
                'data': {'name': 'team/app', 'actor': {'name': 'ann'}, 'request': request, **data},
            }

        self.assertEqual(
            [{key: value for key, value in event.items() if key not in ('id', 'time')} for event in events],
            [
                expected('repository.created', 'PUT'),
                expected('image.updated', 'PUT', **image, manifest=body.decode()),
                expected('image.deleted', 'DELETE', **image),
            ],
        )
        for event in events:
            self.assertEqual(uuid.UUID(event['id']).version, 4)
            age = datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(event['time'])
            self.assertLess(abs(age), datetime.timedelta(hours=1))
        self.assertEqual(self.nats.wait('team/app', 3), events)
        self.assertIn(f'Nats-Msg-Id: {events[0]["id"]}\r\n', ''.join(self.nats.headers))

    def test_only_changes_have_events(self):
        body = self.manifest('changes')
        digest = hansa_testing.sha256(body)
        for reference in [digest, digest, 'a', 'a', f'{digest}?tag=a&tag=b']:
            self.send(201, 'PUT', 'changes', reference, body)
        self.send(400, 'PUT', 'changes', 'refused', json.dumps(cluster_testing.manifest_of(b'absent', [])))
        self.send(404, 'DELETE', 'changes', 'absent')
        self.send(202, 'DELETE', 'changes', digest)
        self.send(201, 'PUT', 'changes', 'last', body)
        expected = [
            ('created', None),
            ('updated', digest),
            ('updated', 'a'),
            ('updated', 'b'),
            ('deleted', digest),
            ('updated', 'last'),
        ]
        self.http.wait('changes', len(expected))
        self.assertEqual(self.http.changes('changes'), expected)

    def test_push_with_the_most_and_longest_tags_has_all_its_events(self):
        repository, tags = 'r' * 255, [f'{number:03}' + 't' * 125 for number in range(100)]
        body = self.manifest(repository, annotations={'a': '"' * 7900})
        self.enterContext(
            unittest.mock.patch('http.client._MAXHEADERS', 200)
        )  # The response has a header for each tag.
        self.send(
            201, 'PUT', repository, hansa_testing.sha256(body) + '?' + '&'.join(f'tag={tag}' for tag in tags), body
        )
        self.send(202, 'DELETE', repository, hansa_testing.sha256(body))
        events = self.http.wait(repository, 102)
        self.assertEqual(
            [reference for _, reference in self.http.changes(repository)], [None, *tags, hansa_testing.sha256(body)]
        )
        self.assertEqual(events[100]['data']['manifest'], body.decode())

    def test_largest_manifest_reaches_http_and_does_not_block_nats(self):
        body = self.manifest('large').ljust(4 * 1024 * 1024)
        self.send(201, 'PUT', 'large', 'v1', body)
        self.send(202, 'DELETE', 'large', hansa_testing.sha256(body))
        self.assertTrue(self.http.wait('large', 3)[1]['data']['manifest'] == body.decode())
        self.nats.wait('large', 2)
        self.assertEqual(self.nats.changes('large'), [('created', None), ('deleted', hansa_testing.sha256(body))])
        self.assertIn(
            b'hansa_events_dropped_total{reason="refused",sink="1"} 1\n',
            self.node.request('GET', '/metrics', user='ann').body,
        )


class Sinks(hansa_testing.TestCase):
    def node(self, *sinks, **more):
        self.deployment = mirror_testing.Deployment(
            self.enterContext(contextlib.ExitStack()),
            self.directory / 'node',
            'single',
            event_sinks.config(*sinks, **more),
        )
        return self.deployment.server

    def wait_for_failures(self, *sinks):
        self.deployment.wait(
            lambda: all(self.deployment.metric('hansa_events_failed_attempts_total', sink=sink) for sink in sinks),
            f'the sinks {sinks} fail',
        )

    def test_http_sink_uses_its_credentials_headers_proxy_and_names(self):
        direct, proxy = (self.enterContext(event_sinks.HttpReceiver()).start() for _ in range(2))
        node = self.node(
            direct.sink(credentials={'username': 'u', 'password': 'p'}, headers={'X-Team': 7}, channel='c'),
            {
                'type': 'http',
                'address': 'http://receiver.invalid/in',
                'credentials': {'token': 't'},
                'proxy': f'http://127.0.0.1:{proxy.port}',
            },
            source='registry/a',
            typePrefix='com.example',
        )
        node.push_image('app', 'v1')
        event = direct.wait('app', 2)[1]
        self.assertEqual(
            (event['source'], event['type'], event['channel']), ('registry/a', 'com.example.image.updated', 'c')
        )
        self.assertNotIn('actor', event['data'])
        path, headers, _ = direct.requests[0]
        self.assertEqual((path, headers['Authorization'], headers['X-Team']), ('/hook?key=hunter2', 'Basic dTpw', '7'))
        proxy.wait('app', 2)
        path, headers, _ = proxy.requests[0]
        self.assertEqual((path, headers['Authorization']), ('http://receiver.invalid/in', 'Bearer t'))

    def test_tls_verifies_the_server_and_presents_the_client_certificate(self):
        tls, other = (
            hansa_testing.Certificates(self.directory / 'tls'),
            hansa_testing.Certificates(self.directory / 'other'),
        )
        http = self.enterContext(event_sinks.HttpReceiver(tls)).start()
        nats = self.enterContext(event_sinks.NatsReceiver(self.directory, tls=tls)).start()
        plain = self.enterContext(event_sinks.NatsReceiver(self.directory)).start()
        cert, key = tls.client('/CN=hansa')
        right = {'caCertFile': str(tls.ca), 'certFile': str(cert), 'keyFile': str(key)}
        wrong = right | {'caCertFile': str(other.ca)}
        node = self.node(
            http.sink(tlsConfig=right),
            nats.sink(tlsConfig=right),
            http.sink(tlsConfig=wrong),
            nats.sink(tlsConfig=wrong),
            plain.sink(address=f'tls://localhost:{plain.port}'),
            nats.sink(tlsConfig=right, address=f'nats://[::ffff:127.0.0.1]:{nats.port}'),
        )
        node.push_image('app', 'v1')
        http.wait('app', 2)
        nats.wait('app', 2)
        self.wait_for_failures(2, 3, 4, 5)
        self.assertEqual(
            [self.deployment.metric('hansa_events_delivered_total', sink=sink) for sink in range(2, 6)], [0] * 4
        )
        self.assertNotIn('hunter2', node.log())

    def test_nats_keeps_events_that_a_login_or_a_permission_refuses(self):
        users = [
            {'user': 'all', 'password': 'right'},
            {'user': 'reader', 'password': 'right', 'permissions': {'publish': {'deny': event_sinks.SUBJECT}}},
        ]
        nats = self.enterContext(
            event_sinks.NatsReceiver(
                self.directory, {'authorization': {'users': users}}, {'user': 'all', 'pass': 'right'}
            )
        ).start()
        token = self.enterContext(
            event_sinks.NatsReceiver(self.directory, {'authorization': {'token': 't'}}, {'auth_token': 't'})
        )
        with_token = token.start().sink(
            credentials={'token': 't'}, address=f'localhost:{hansa_testing.free_port()}, nats://localhost:{token.port}'
        )
        node = self.node(
            nats.sink(credentials={'username': 'reader', 'password': 'right'}),
            with_token,
            nats.sink(address=f'nats://all:hunter2@localhost:{nats.port}'),
        )
        node.push_image('app', 'v1')
        token.wait('app', 2)
        self.wait_for_failures(0, 2)
        self.assertEqual(nats.events, [])
        self.deployment.rewrite(event_sinks.config(nats.sink(credentials={'username': 'all', 'password': 'right'})))
        nats.wait('app', 2)
        self.assertNotIn('hunter2', node.log())

    def test_nats_sink_logs_in_with_a_credentials_file(self):
        file = self.directory / 'user.creds'
        settings, login = event_sinks.nats_operator(file)
        nats = self.enterContext(event_sinks.NatsReceiver(self.directory, settings, login)).start()
        self.node(nats.sink(credentials={'file': str(file)}), nats.sink()).push_image('app', 'v1')
        nats.wait('app', 2)
        self.wait_for_failures(1)

    def test_nats_sink_reconnects_and_does_not_delay_the_stop(self):
        nats = self.enterContext(event_sinks.NatsReceiver(self.directory))
        node = self.node(nats.sink(timeout='1h'))
        for repository in ['first', 'second']:
            node.push_image(repository, 'v1')
            self.deployment.wait(lambda: self.deployment.metric('hansa_events_pending') == 2, 'two events wait')
            with nats.start():
                # The server may confirm events before the subscriber has connected.
                self.deployment.wait(lambda: self.deployment.metric('hansa_events_pending') == 0, 'no event waits')
        node.push_image('third', 'v1')
        self.deployment.wait(lambda: self.deployment.metric('hansa_events_pending') == 2, 'two events wait')
        nats.start()
        self.deployment.wait(lambda: self.deployment.metric('hansa_events_delivered_total') >= 6, 'all are delivered')
        cluster_testing.freeze(nats.process.pid)
        node.push_image('fourth', 'v1')
        self.deployment.wait(lambda: self.deployment.metric('hansa_events_pending') == 2, 'two events wait')
        self.assertEqual(node.stop(), 0)

    def test_redirect_is_not_followed(self):
        http = self.enterContext(event_sinks.HttpReceiver()).start()
        http.answer = lambda event: 307 if len(http.requests) == 1 else 200
        self.node(http.sink()).push_image('app', 'v1')
        http.wait('app', 2)
        self.assertEqual({request.path for request in http.requests}, {'/hook?key=hunter2'})

    def test_attempt_ends_after_the_timeout_and_events_survive_a_crash(self):
        http = self.enterContext(event_sinks.HttpReceiver())
        with socket.create_server(('127.0.0.1', http.port)):  # It never answers.
            node = self.node(http.sink(timeout='200ms'))
            node.push_image('app', 'v1')
            self.wait_for_failures(0)
            node.stop(signal.SIGKILL)
        node.config['extensions']['events']['sinks'] = [http.start().sink()]
        node.start()
        http.wait('app', 2)

    def test_the_guides_sink_for_flux_gets_signed_events_of_its_team_only(self):
        flux, everything = self.enterContext(event_sinks.HttpReceiver()), event_sinks.HttpReceiver()
        self.enterContext(everything).start()
        secret = self.directory / 'secret'
        secret.write_text('flux-word')
        guide = yaml.safe_load(containers.code_blocks('send-events.md', 'yaml')[1])['extensions']['events']['sinks'][0]
        node = self.node(guide | flux.sink(signingSecret=f'${{file:{secret}}}'), everything.sink())
        node.push_image('webshop', 'v1')
        node.push_image('web/shop', 'v1')
        self.assertEqual(node.request('DELETE', '/v2/web/shop/manifests/v1').status, 202)
        node.push_image('data/etl', 'v1')
        everything.wait('data/etl', 2)
        self.wait_for_failures(0)
        self.deployment.wait(
            lambda: [self.deployment.metric('hansa_events_pending', sink=sink) for sink in (0, 1)] == [1, 0],
            'only the selected event is pending',
        )
        flux.start()
        node.push_image('web/shop', 'v2', seed=2)
        flux.wait('web/shop', 2)
        self.assertEqual(flux.changes('web/shop'), [('updated', 'v1'), ('updated', 'v2')])
        self.assertEqual(len(flux.requests), 2)
        for request in flux.requests:
            expected = 'sha256=' + hmac.digest(b'flux-word', request.body, 'sha256').hex()
            self.assertEqual(request.headers.get_all('X-Signature'), [expected])
        self.assertNotIn('X-Signature', everything.requests[0].headers)
        self.assertNotIn('flux-word', node.complete_log())

    def test_a_bad_filter_or_secret_is_refused_with_its_key(self):
        file = self.directory / 'config.json'
        for keys, problem in [
            ({'repositories': ['web/[']}, 'repositories: '),
            ({'repositories': []}, 'repositories: is empty'),
            ({'repositories': [f'team{n}' for n in range(101)]}, 'repositories: must have at most 100'),
            ({'eventTypes': []}, 'eventTypes: is empty'),
            ({'eventTypes': ['zotregistry.image.updated']}, 'write one of image.updated, '),
            ({'signingSecret': ''}, 'signingSecret: is empty'),
            ({'signingSecret': 'flux-word', 'headers': {'x-signature': 'a'}}, 'conflicts with signingSecret'),
        ]:
            with self.subTest(problem):
                config = event_sinks.config({'type': 'http', 'address': 'http://a'} | keys)
                file.write_text(json.dumps(config | {'storage': {'rootDirectory': str(self.directory)}}))
                done = hansa_testing.run(hansa_testing.BINARY, 'verify', file, check=False)
                self.assertEqual(done.returncode, 1)
                self.assertIn(problem, done.stderr)
                self.assertIn('extensions.events.sinks[0].', done.stderr)
                self.assertNotIn('flux-word', done.stderr)

    def test_reload_turns_events_on_and_off_and_keeps_usable_settings(self):
        http = self.enterContext(event_sinks.HttpReceiver()).start()
        node = self.node(http.sink(), enable=False)
        node.push_image('app', 'before')
        self.assertNotIn(b'hansa_events', node.request('GET', '/metrics').body)
        self.deployment.rewrite(event_sinks.config(http.sink()))
        self.deployment.rewrite(
            event_sinks.config(http.sink(tlsConfig={'caCertFile': '/absent.pem'})), message='/absent.pem'
        )
        node.push_image('app', 'on', seed=2)
        http.wait('app', 1)
        self.deployment.rewrite(event_sinks.config(enable=False))
        node.push_image('app', 'off', seed=3)
        self.deployment.rewrite(event_sinks.config(http.sink()))
        node.push_image('app', 'again', seed=4)
        http.wait('app', 2)
        self.assertEqual(http.changes('app'), [('updated', 'on'), ('updated', 'again')])

    def test_mirrored_image_has_events_and_an_imported_one_has_none(self):
        http, origin = self.enterContext(event_sinks.HttpReceiver()).start(), self.server('origin')
        digest = origin.push_image('app', 'v1')
        manifest = origin.request('GET', '/v2/app/manifests/v1').body
        origin.push_manifest('app', 'v2', manifest)
        hansa_testing.make_layout(self.directory / 'node/root/old', layers=1)
        node = self.node(http.sink())
        self.assertEqual(node.request('HEAD', '/v2/old/manifests/v1').status, 200)
        self.deployment.configure({'urls': [f'http://127.0.0.1:{origin.port}'], 'onDemand': True})
        for count, tag in [(2, 'v1'), (3, 'v2')]:
            mirror_testing.content(self.deployment.urls[0], f'/v2/app/manifests/{tag}')
            self.assertEqual(
                http.wait('app', count)[-1]['data'],
                {
                    'name': 'app',
                    'reference': tag,
                    'digest': digest,
                    'mediaType': hansa_testing.OCI_MANIFEST,
                    'manifest': manifest.decode(),
                },
            )
        self.assertEqual(http.of('old'), [])


class OtherFeatures(hansa_testing.TestCase):
    def node(self, config):
        self.http = self.enterContext(event_sinks.HttpReceiver()).start()
        hansa_testing.merge(config, event_sinks.config(self.http.sink()))
        return self.server(config=config)

    def test_push_that_lint_refuses_has_its_event(self):
        node = self.node({'extensions': {'lint': {'enable': True, 'mandatoryAnnotations': ['owner']}}})
        config = json.dumps({'architecture': 'amd64', 'os': 'linux'}).encode()
        node.push_blob('app', config)
        body = json.dumps(cluster_testing.manifest_of(config, []))
        self.assertEqual(node.request('PUT', '/v2/app/manifests/v1', body, AGENT).status, 400)
        (event,) = self.http.wait('app', 1)
        self.assertEqual(event['type'], 'zotregistry.image.lint_failed')
        self.assertEqual(
            event['data'],
            {
                'name': 'app',
                'reference': 'v1',
                'digest': hansa_testing.sha256(body.encode()),
                'mediaType': hansa_testing.OCI_MANIFEST,
                'manifest': body,
                'request': {'addr': '127.0.0.1', 'method': 'PUT', 'useragent': 'tester/1'},
            },
        )

    def test_scan_has_its_event(self):
        trivy = scan_testing.Wrapper(self.directory / 'wrapper')
        trivy.behave(scan_testing.Wrapper.CLEAN)
        node = self.node(scan_testing.config(path=str(trivy.path)))
        scan_testing.push_databases(node)
        digest = scan_testing.push_image(node, 'app', 'v1')
        event = self.http.wait('app', 3, scan_testing.SCAN_SECONDS)[-1]
        self.assertEqual((event['type'], event['data']['digest']), ('zotregistry.image.scanned', digest))
        self.assertEqual((event['data']['summary']['count'], event['data']['summary']['maxSeverity']), (0, 'NONE'))
