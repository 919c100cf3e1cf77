"""Tests push mirrors with private namespaces, and with a target that has rules of its own."""

import hansa_testing
import namespace_testing
import push_mirror_testing
import site_testing


class TargetRules(hansa_testing.TestCase):
    def test_a_private_namespace_is_sent_and_written_only_if_the_rule_says_so(self):
        west = self.server('west')
        rule = push_mirror_testing.rule(push_mirror_testing.url_of(west), reverseUser='west')
        east = site_testing.site_of(
            'east', self.server('east', config=site_testing.settings(push_mirror_testing.config(rule)))
        )
        namespace_testing.create_root(east.config_file)
        for name in ('west', 'north'):
            east.ok('POST', site_testing.USERS, {'name': name, 'password': f'{name}-secret'})
        namespace_testing.create_namespace(east.url, 'pay', {'west': 'maintainer', 'north': 'maintainer'})
        namespace_testing.push(east.url, 'pay/app', '1')
        self.assertEqual(push_mirror_testing.settle(east.config_file), {'pay/app:1': 'failed'})
        self.assertIn('privateNamespaces', push_mirror_testing.command(east.config_file, 'status', code=1))
        self.assertEqual(west.request('HEAD', f'/v2/pay/app/blobs/{hansa_testing.sha256(b"{}")}').status, 404)

        def write(user, headers):
            return namespace_testing.put_manifest(
                east.url, 'pay/app', '2', namespace_testing.password_of(user) | headers
            ).status

        copy, consenting = {'Hansa-Relay': 'copy'}, {'Hansa-Relay': 'copy', 'Hansa-Private': 'true'}
        self.assertEqual(
            [write('west', {}), write('west', consenting), write('north', copy), write('north', consenting)],
            [403, 403, 403, 201],
        )
        self.assertEqual(
            east.call('DELETE', '/v2/pay/app/manifests/1', None, namespace_testing.password_of('west')).status, 403
        )
        east.server.stop()
        east.server.config['extensions'] |= push_mirror_testing.config(rule | {'privateNamespaces': ['pay']})[
            'extensions'
        ]
        east.server.start()
        (
            push_mirror_testing.command(east.config_file, 'wait', 'pay/app:1'),
            push_mirror_testing.command(east.config_file, 'wait', 'pay/app:2'),
        )
        self.assertIn(
            '2 of 2 replicated', push_mirror_testing.command(east.config_file, 'status', '--namespace', 'pay')
        )
        self.assertEqual(write('west', copy), 201)
        west.stop()
        east.push('3', 'pay/app')
        self.assertIn(
            'unreachable targets: west',
            push_mirror_testing.command(east.config_file, 'wait', 'pay/app:3', '--unless-away'),
        )

    def test_resolve_fails_at_an_immutable_tag_and_both_ways_out_work(self):
        west = self.server(
            'west', config={'extensions': {'policy': {'rules': [{'repositories': ['**'], 'immutableTags': ['^v']}]}}}
        )
        east = self.server(
            'east', config=push_mirror_testing.config(push_mirror_testing.rule(push_mirror_testing.url_of(west)))
        )
        there, here = (
            {tag: push_mirror_testing.digest(push_mirror_testing.push(site, 'app', tag)) for tag in ('v1', 'v2')}
            for site in (west, east)
        )
        self.assertEqual(set(push_mirror_testing.settle(east.config_file).values()), {'conflict'})
        _, check, _, accept, *_ = push_mirror_testing.command(
            east.config_file, 'resolve', 'west', '--all', '--keep', 'source', code=1
        ).split('`')
        push_mirror_testing.command(east.config_file, *accept.split()[2:])
        west.stop()
        del west.config['extensions']['policy']
        west.start()
        push_mirror_testing.command(east.config_file, *check.split()[2:], code=None)
        push_mirror_testing.command(east.config_file, 'wait', 'app:v2')
        self.assertEqual(
            [push_mirror_testing.value(west, 'app', tag) for tag in ('v1', 'v2')], [there['v1'], here['v2']]
        )
