"""Tests old secrets that outlast a rotation, and the notices of robots that will soon expire."""

import datetime
import json
import shutil

import backup_testing
import hansa_testing
import namespace_testing
import site_testing
from namespace_testing import login_of, refusal
from site_testing import ANN, EVE, WEB

ROBOT = WEB + '/robots/ci'


def in_days(days):
    return f'{datetime.datetime.now(datetime.UTC) + datetime.timedelta(days):%Y-%m-%dT%H:%M:%SZ}'


class Rotation(site_testing.Sites, hansa_testing.TestCase):
    def start(self, *standbys):
        self.site = self.paired(['east', *standbys], {'extensions': {'metrics': {'enable': True}}})[0]
        return self.site

    def rotate(self, keep, **fields):
        return self.site.ok('POST', ROBOT + '/secret', {'keepOldFor': keep, **fields}, ANN)

    def expiring(self):
        samples = self.site.client.metrics().items()
        return {name.split('"')[1]: count for name, count in samples if name.startswith('hansa_robots_exp') and count}

    def test_the_commands_keep_and_revoke_the_old_secret_and_the_history_has_both(self):
        site = self.start()
        self.assertIn('The old secret is valid until', site.hansa('robots', 'rotate', 'web/ci', '--keep-old', '7d'))
        site.push('v1', credential=self.robot)
        robots = site.ok('GET', WEB + '/robots')['robots']
        self.assertIn(robots[0]['oldSecretExpiresAt'], site.hansa('robots', 'list', 'web'))
        applied = site.ok('POST', '/v2/_hansa/apply', {'namespaces': [site.ok('GET', WEB) | {'robots': robots}]})
        self.assertEqual((applied['namespaces'][0]['result'], site.admits(self.robot)), ('unchanged', [True]))
        site.hansa('robots', 'revoke-old', 'web/ci')
        self.assertEqual(site.admits(self.robot), [False])
        activity = json.dumps(site.ok('GET', '/v2/_hansa/activity'))
        self.assertRegex(activity, 'old secret revoked.*the old one is valid until')

    def test_all_old_secrets_end_within_the_time_of_the_last_rotation(self):
        site = self.start()
        second, third = login_of(self.rotate('7d')), login_of(self.rotate('1s'))
        hansa_testing.wait_for(lambda: not any(site.admits(self.robot, second)), site_testing.SECONDS, 'their end')
        self.assertNotIn('oldSecretExpiresAt', site.ok('GET', WEB + '/robots')['robots'][0])
        self.rotate('7d')
        self.assertEqual(site.admits(self.robot, second, third), [False, False, True])
        site.hansa('robots', 'rotate', 'web/ci')
        self.assertEqual(site.admits(third), [False])

    def test_a_refused_rotation_ends_no_secret(self):
        site = self.start()
        logins = [self.robot, *(login_of(self.rotate('90d')) for _ in range(4))]
        for keep, status in (('1h', 409), ('91d', 400), ('-1h', 400), ('', 400), ('soon', 400), (3600, 400)):
            answer = site.call('POST', ROBOT + '/secret', {'keepOldFor': keep})
            self.assertEqual(refusal(answer), (status, 'keepOldFor'), keep)
        self.assertEqual(site.admits(*logins), [True] * 5)

    def test_a_later_expiry_does_not_prolong_the_old_secret(self):
        site, tomorrow = self.start(), in_days(1)
        site.ok('PATCH', ROBOT, {'expiresAt': tomorrow})
        self.assertEqual(self.rotate('7d', expiresAt=in_days(90))['oldSecretExpiresAt'], tomorrow)

    def test_a_standby_follows_the_overlap_and_its_end(self):
        site = self.start('west')
        new, west = login_of(self.rotate('1h')), self.sites[1]
        site_testing.settle(west)
        self.assertEqual(west.admits(self.robot, new), [True, True])
        site.ok('DELETE', ROBOT + '/old-secret')
        site_testing.settle(west)
        self.assertEqual(west.admits(self.robot, new), [False, True])

    def test_a_revocation_after_a_backup_is_listed_and_no_rotation_revives_the_restored_secret(self):
        site, backup = self.start(), self.directory / 'backup'
        new = login_of(self.rotate('1h'))
        site.hansa('backup', backup)
        site.hansa('robots', 'revoke-old', 'web/ci')
        done = backup_testing.hansa('backup', '--json', '--revoked-since', '1', backup, site.config_file)
        self.assertEqual([one['id'] for one in json.loads(done.stdout)['revocations']], ['web/ci'])
        site.server.stop()
        shutil.rmtree(site.server.root)
        site.hansa('restore', '--generation', '1', '--credentials', 'suspend', backup)
        site.server.start()
        self.assertIn('suspended the old secret', site.hansa('robots', 'rotate', 'web/ci', '--keep-old', '1h', code=1))
        self.assertEqual(site.admits(self.robot, new), [False, False])
        site.hansa('robots', 'resume')
        self.assertEqual(site.admits(self.robot, new), [True, True])

    def test_owners_and_the_metric_learn_of_an_expiry_until_the_robot_is_renewed(self):
        site = self.start()
        site.ok('PATCH', ROBOT, {'expiresAt': in_days(13)})
        namespace_testing.create_robot(site.direct, 'web', 'later', 'reader', expiresAt=in_days(15))
        namespace_testing.create_robot(site.direct, 'web', 'off', 'reader', expiresAt=in_days(1), disabled=True)
        self.assertEqual([len(site.ok('GET', WEB, None, user).get('warnings', [])) for user in (ANN, EVE)], [1, 0])
        self.assertEqual(self.expiring(), {'web': 1})
        self.assertIn('warning: robot/web/ci expires at', site.hansa('namespaces', 'show', 'web'))
        advice = site.hansa('robots', 'list', 'web').split('`')[1]
        self.assertNotIn('warning', site.hansa(*advice.split()[1:]))
        self.assertEqual((self.expiring(), site.admits(self.robot)), ({}, [True]))

    def test_owners_and_the_metric_learn_that_clients_still_use_an_old_secret(self):
        site = self.start()
        new = login_of(self.rotate('7d', expiresAt=in_days(90)))
        self.assertEqual(site.admits(self.robot), [True])
        self.assertEqual(self.expiring(), {'web': 1})
        self.assertIn('oldSecretLastUsedAt', site.ok('GET', WEB + '/robots')['robots'][0])
        for command in ('robots list web', 'namespaces show web'):
            self.assertIn('robot/web/ci have recently used an old secret', site.hansa(*command.split()))
        self.assertEqual(site.admits(new), [True])
        site.hansa('robots', 'revoke-old', 'web/ci')
        self.assertEqual(self.expiring(), {})
        self.rotate('1s')
        hansa_testing.wait_for(lambda: site.admits(new) == [False], site_testing.SECONDS, 'the end of the secret')
        self.assertIn('this old secret of the robot has ended', site.server.complete_log())

    def test_more_robots_than_one_scrape_reads_are_counted(self):
        robots = [{'name': f'r{number}', 'role': 'reader', 'expiresAt': in_days(1)} for number in range(50)]
        teams = [{'name': f'team{number}', 'robots': robots} for number in range(21)]
        self.start().ok('POST', '/v2/_hansa/apply', {'namespaces': teams})
        self.assertEqual([sum(self.expiring().values()) for _ in range(4)][1:], [1050] * 3)
