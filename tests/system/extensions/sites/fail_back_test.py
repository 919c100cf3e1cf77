"""What a fail-back exports and imports, and what the history knows after a promotion (ADR 117)."""

import datetime
import shutil
import signal
import time

import pytest

import hansa_testing
import login_testing
import namespace_testing
import push_mirror_testing
import site_testing
from site_testing import ANN, APP, EVE, USERS


@pytest.mark.slow
class FailBack(site_testing.Sites, hansa_testing.TestCase):
    def lose_east(self):
        east, west = self.sites
        east.server.stop(signal.SIGKILL)
        site_testing.command(west, 'promote', '--force')

    def take_east_back(self):
        """Returns the directory with the unsent images."""
        east = self.sites[0]
        east.server.start()
        site_testing.await_problem(east, 'fenced')
        self.assertNotIn('cannot tell', site_testing.command(east, 'rejoin', self.directory / 'unsent'))
        return self.directory / 'unsent/images'

    def test_unsent_builds_displace_no_newer_ones(self):
        east, west = self.paired(retention=[{'keepTags': [{'mostRecentlyPushedCount': 3}]}])
        with self.cut():
            for tag in ('b1', 'b2', 'b3'):
                east.push(tag)
            self.lose_east()
        for tag in ('b4', 'b5', 'b6'):
            west.push(tag)
        west.hansa('import', self.take_east_back())
        west.hansa('gc')
        self.assertLessEqual({'b4', 'b5', 'b6'}, west.tags())

    def test_an_image_that_was_copied_and_then_purged_does_not_return(self):
        east, west = self.paired(config={'storage': {'gcDelay': '4s', 'gcInterval': '1s'}})
        secret = east.push('secret')
        site_testing.settle(west)
        with self.cut():
            unsent = east.push('unsent')
            self.lose_east()
        west.hansa('images', 'delete', f'{APP}:secret', '--confirm')
        west.hansa('history', 'purge', f'{APP}@{secret}')
        tombstone = f'image-tombstone/{APP}@{secret}'
        west.hansa('metadata', 'show', tombstone)
        hansa_testing.wait_for(
            lambda: 'no record' in west.hansa('metadata', 'show', tombstone, code=None),
            site_testing.SECONDS,
            'the collection of the tombstone',
        )
        west.hansa('import', self.take_east_back())
        self.assertEqual([west.value(secret), west.value('unsent')], [None, unsent])

    def test_an_image_that_was_purged_before_it_ever_arrived_is_not_imported(self):
        east, west = self.paired()
        with self.cut():
            secret, unsent = east.push('secret', 'web/new'), east.push('unsent', 'web/new')
            self.lose_east()
        west.hansa('history', 'purge', f'web/new@{secret}')
        self.assertIn('was purged', west.hansa('import', self.take_east_back(), code=1))
        self.assertEqual([west.value(secret, 'web/new'), west.value('unsent', 'web/new')], [None, unsent])

    def test_an_import_after_the_switch_back_omits_what_the_other_site_has_purged(self):
        east, west = self.paired()
        with self.cut():
            early, late, unsent = (east.push(tag) for tag in ('early', 'late', 'unsent'))
            self.lose_east()
        west.hansa('history', 'purge', f'{APP}@{early}')
        images = self.take_east_back()
        site_testing.settle(east)
        west.hansa('history', 'purge', f'{APP}@{late}')
        site_testing.command(east, 'promote')
        self.assertIn('; 2 problems', east.hansa('import', images, code=1))
        self.assertEqual([*map(east.value, (early, late, 'unsent'))], [None, None, unsent])
        self.assertEqual(
            east.hansa('history', 'log', '--repository', APP).count('purge'), 2, 'each purge is logged once'
        )

    def test_a_standby_learns_the_purges_from_before_the_pairing(self):
        (east,) = self.paired(names=['east'])
        secret, kept = east.push('secret'), east.push('kept')
        export = self.directory / 'export'
        east.hansa('export', export)
        east.hansa('images', 'delete', f'{APP}@{secret}', '--confirm')
        east.hansa('history', 'purge', f'{APP}@{secret}')
        west = site_testing.start_site(self, 'west', None)
        site_testing.pair(east, west)
        site_testing.command(west, 'promote')
        self.assertIn('was purged', west.hansa('import', export, code=1))
        self.assertEqual([west.value(secret), west.value('kept')], [None, kept])

    def test_a_standby_learns_more_purges_than_one_answer_holds(self):
        east, west = self.paired()
        secrets = [hansa_testing.sha256(b'%d' % number) for number in range(501)]
        with self.cut():
            for secret in secrets:
                east.ok('POST', '/v2/_hansa/purges', {'repository': APP, 'digest': secret})
        site_testing.command(west, 'promote')
        answer = west.ok('POST', f'/v2/{APP}/_hansa/import-lookup', {'purged': True})
        self.assertCountEqual(answer['purged'], secrets)

    def test_an_import_does_not_bring_back_a_tag_that_the_new_primary_has_deleted(self):
        east, west = self.paired()
        places = [('by-tag', APP), ('by-digest', APP), ('by-command', APP), ('with-repository', 'web/old')]
        first = {tag: east.push(tag, repository) for tag, repository in [*places, ('reused', APP)]}
        east.ok('DELETE', f'/v2/{APP}/manifests/reused')
        site_testing.settle(west)
        with self.cut():
            second = {tag: east.push(tag, repository) for tag, repository in [*places, ('reused', APP)]}
            self.lose_east()
        for reference in ('by-tag', first['by-digest']):
            west.ok('DELETE', f'/v2/{APP}/manifests/{reference}')
        west.hansa('images', 'delete', f'{APP}:by-command', '--confirm')
        west.hansa('repositories', 'delete', 'web/old', '--confirm')
        images = self.take_east_back()
        west.hansa('import', images)
        for tag, repository in places:
            self.assertEqual([west.value(tag, repository), west.value(second[tag], repository)], [None, second[tag]])
            self.assertIn(f'has moved or deleted {repository}:{tag}', images.with_name('changes.txt').read_text())
        self.assertEqual(west.value('reused'), second['reused'])

    def test_restores_that_were_never_sent_are_exported_although_the_standby_once_had_their_values(self):
        east, west = self.paired()
        good = {tag: east.push(tag) for tag in ('rolled-back', 'untagged', 'deleted')}
        site_testing.settle(west)
        east.push('rolled-back')
        east.ok('DELETE', f'/v2/{APP}/manifests/untagged')
        east.hansa('images', 'delete', f'{APP}@{good["deleted"]}', '--confirm')
        site_testing.settle(west)
        with self.cut():
            for tag in good:
                east.hansa('history', 'restore', f'{APP}:{tag}')
            self.lose_east()
        west.hansa('import', self.take_east_back(), '--overwrite')
        self.assertEqual({tag: west.value(tag) for tag in good}, good)

    def test_a_tag_that_an_unsent_restore_has_removed_is_listed(self):
        east, west = self.paired()
        east.push('old')
        before = datetime.datetime.now(datetime.UTC).isoformat()
        east.push('bad')
        site_testing.settle(west)
        with self.cut():
            east.hansa('history', 'restore', APP, '--to', before, '--remove-newer')
            self.lose_east()
        self.assertIn(f'tag {APP}:bad: deleted here', self.take_east_back().with_name('changes.txt').read_text())

    def changes_after_restore(self):
        """Replaces east by its backup, and returns the lines of changes.txt."""
        east, west = self.sites
        shutil.rmtree(east.server.root)
        east.hansa('restore', '--credentials', 'suspend', self.directory / 'backup')
        east.server.start()
        site_testing.command(east, 'join', site_testing.invite(west, 'east'), '--url', east.url)
        site_testing.command(east, 'rejoin', self.directory / 'unsent')
        return (self.directory / 'unsent/changes.txt').read_text().splitlines()

    def test_a_restored_site_lists_neither_its_suspensions_nor_the_changes_since_its_backup(self):
        east, west = self.paired()
        east.hansa('backup', self.directory / 'backup')
        second = int(time.time())
        hansa_testing.wait_for(lambda: time.time() > second + 2, site_testing.SECONDS, 'a later time than the backup')
        east.ok('POST', USERS, {'name': 'bob', 'password': 'bob-secret'})
        east.hansa('robots', 'rotate', 'web/ci')
        site_testing.settle(west)
        self.lose_east()
        self.assertEqual(self.changes_after_restore(), [])

    def test_a_restored_site_lists_the_revocations_that_only_its_backup_has(self):
        east, west = self.paired(visibility='public')
        login_testing.create_key(east.direct, 'ann', ANN)
        site_testing.settle(west)
        with self.cut():
            east.ok('DELETE', USERS + '/eve')
            east.hansa('robots', 'disable', 'web/ci')
            east.hansa('backup', self.directory / 'backup')
            self.lose_east()
        changes = self.changes_after_restore()
        self.assertCountEqual(
            [line.split(': ')[:2] for line in changes],
            [['revocation', item] for item in ('user eve', 'robot web/ci')],
        )
        self.assertNotIn('suspended', ' '.join(changes))

    def check_quarantine(self, purged_digest_of):
        east, west = self.paired()
        base, secret = b'base', b'secret'
        push_mirror_testing.push(east.client, APP, 'older', base, b'older')
        leak = push_mirror_testing.push(east.client, APP, 'leak', base, secret)
        provenance = push_mirror_testing.digest(push_mirror_testing.attach(east.client, APP, leak))
        site_testing.settle(west)
        with self.cut():
            east.hansa('images', 'promote', f'{APP}:leak', 'web/live:leak')
            push_mirror_testing.push(east.client, 'web/live', 'derived', base, secret, b'more')
            push_mirror_testing.push(east.client, 'web/live', 'clean', base, b'clean')
            self.lose_east()
        west.hansa('images', 'delete', f'{APP}:leak', '--confirm')
        west.hansa('history', 'purge', f'{APP}@{purged_digest_of(leak)}')
        images = self.take_east_back()

        def imported():
            return [name for name in ('leak', provenance, 'derived', 'clean') if west.value(name, 'web/live')]

        west.hansa('import', images)
        self.assertEqual(imported(), ['clean'])
        self.assertEqual(west.call('HEAD', f'/v2/web/live/blobs/{hansa_testing.sha256(secret)}').status, 404)
        self.assertRegex(images.with_name('changes.txt').read_text(), f'web/live:derived: .*in quarantine.* of {APP}@')
        west.hansa('import', images.with_name('quarantine'))
        self.assertEqual(imported(), ['leak', provenance, 'derived', 'clean'])

    def test_a_purge_at_the_new_primary_ends_what_the_former_one_keeps_of_an_unsent_image(self):
        east, west = self.paired()
        with self.cut():
            secret, _ = east.push('secret', 'web/live'), east.push('harmless', 'web/other')
            self.lose_east()
        self.take_east_back()
        west.hansa('history', 'purge', f'web/live@{secret}')
        site_testing.command(east, 'promote')
        east.hansa('history', 'restore', 'web/other:harmless')
        east.hansa('history', 'restore', 'web/live:secret', code=1)
        self.assertIsNone(east.value(secret, 'web/live'))

    def check_quarantine_after_a_purge_at_the_former_primary(self, is_repeated):
        east, west = self.paired()
        leak = push_mirror_testing.digest(push_mirror_testing.push(east.client, APP, 'leak', b'secret'))
        site_testing.settle(west)

        def purge(site):
            site.hansa('images', 'delete', f'{APP}:leak', '--confirm')
            site.hansa('history', 'purge', f'{APP}@{leak}')

        with self.cut():
            push_mirror_testing.push(east.client, 'web/live', 'earlier', b'secret', b'earlier')
            purge(east)
            push_mirror_testing.push(east.client, 'web/live', 'later', b'secret', b'later')
            east.push('clean', 'web/live')
            self.lose_east()
        if is_repeated:
            purge(west)
        west.hansa('import', self.take_east_back())
        self.assertEqual([tag for tag in ('earlier', 'later', 'clean') if west.value(tag, 'web/live')], ['clean'])

    def test_images_with_content_that_both_sites_have_purged_go_into_quarantine(self):
        self.check_quarantine_after_a_purge_at_the_former_primary(is_repeated=True)

    def test_images_with_content_that_only_the_former_primary_has_purged_go_into_quarantine(self):
        self.check_quarantine_after_a_purge_at_the_former_primary(is_repeated=False)

    def check_copies_that_only_the_former_primary_keeps(self, purges_before_rejoin):
        east, west = self.paired()
        leak = push_mirror_testing.digest(push_mirror_testing.push(east.client, APP, 'leak', b'base', b'secret'))
        push_mirror_testing.push(east.client, 'web/shared', 'old', b'base', b'old')
        site_testing.settle(west)
        east.hansa('images', 'delete', 'web/shared:old', '--confirm')
        site_testing.settle(west)
        with self.cut():
            east.hansa('images', 'promote', f'{APP}:leak', 'web/copy:leak')
            push_mirror_testing.push(east.client, 'web/derived', 'leak', b'base', b'secret', b'more')
            east.push('harmless', 'web/copy')
            for image in ('web/copy:leak', 'web/derived:leak', 'web/copy:harmless'):
                east.hansa('images', 'delete', image, '--confirm')
            self.lose_east()
        if not purges_before_rejoin:
            self.take_east_back()
        west.hansa('images', 'delete', f'{APP}:leak', '--confirm')
        west.hansa('history', 'purge', f'{APP}@{leak}')
        if purges_before_rejoin:
            listed = self.take_east_back().with_name('changes.txt').read_text()
            self.assertRegex(listed, f'revocation: manifest web/copy@{leak}: .*push mirror.*purge')
            self.assertRegex(listed, 'revocation: manifest web/derived@')
        site_testing.command(east, 'promote')

        for repository in ('web/copy', 'web/derived'):
            east.hansa('history', 'restore', f'{repository}:leak', code=1)
            self.assertEqual(east.call('HEAD', f'/v2/{repository}/blobs/{hansa_testing.sha256(b"secret")}').status, 404)
        east.hansa('history', 'restore', 'web/shared:old')  # The history of both sites keeps it.
        east.hansa('history', 'restore', 'web/copy:harmless')  # It shares nothing with the purged image.

    def test_a_purge_before_the_rejoin_ends_the_deleted_copies_that_only_the_former_primary_keeps(self):
        self.check_copies_that_only_the_former_primary_keeps(purges_before_rejoin=True)

    def test_a_purge_after_the_rejoin_ends_the_deleted_copies_that_only_the_former_primary_keeps(self):
        self.check_copies_that_only_the_former_primary_keeps(purges_before_rejoin=False)

    def test_unsent_images_with_content_of_a_purged_image_go_into_quarantine(self):
        self.check_quarantine(push_mirror_testing.digest)

    def test_unsent_images_with_a_purged_layer_go_into_quarantine(self):
        self.check_quarantine(lambda _: hansa_testing.sha256(b'secret'))

    def test_an_import_with_overwrite_undoes_no_change_of_the_new_primary(self):
        east, west = self.paired()
        secret = east.push('secret')
        east.push('prod'), east.push('stable')
        site_testing.settle(west)
        with self.cut():
            prod, older = east.push('prod'), east.push('stable')
            east.hansa('images', 'tag', f'{APP}:secret', 'hot')
            self.lose_east()
        newer = west.push('stable')
        west.ok('DELETE', f'/v2/{APP}/manifests/{secret}')
        west.hansa('history', 'purge', f'{APP}@{secret}')
        images = self.take_east_back()
        west.hansa('import', images, '--overwrite')
        self.assertEqual([*map(west.value, ('prod', 'stable', older, secret))], [prod, newer, older, None])
        self.assertIn('was purged', west.hansa('import', images.with_name('conflicts'), '--overwrite', code=1))
        self.assertEqual([*map(west.value, ('stable', 'hot'))], [older, None])

    def test_the_list_of_changes_names_the_commands_to_repeat_and_has_no_hash_of_a_secret(self):
        east, west = self.paired()
        secret = east.push('secret')
        namespace_testing.create_robot(east.direct, 'web', 'rotated', 'reader')
        east.hansa('robots', 'rotate', 'web/ci', '--keep-old', '7d')
        site_testing.settle(west)
        with self.cut():
            east.hansa('robots', 'revoke-old', 'web/ci')
            east.hansa('robots', 'rotate', 'web/rotated', '--keep-old', '7d')
            east.ok('DELETE', f'/v2/{APP}/manifests/{secret}')
            east.hansa('history', 'purge', f'{APP}@{secret}')
            self.lose_east()
        listed = self.take_east_back().with_name('changes.txt').read_text()
        self.assertNotRegex(listed.replace(secret, ''), '[0-9a-f]{64}')
        self.assertRegex(listed, 'revocation: robot web/ci: .*hansa robots revoke-old')
        self.assertRegex(listed, 'revocation: purge in web/app: .*repeat `hansa history purge`')

    def test_a_primary_that_starts_while_it_is_cut_off_is_not_healthy(self):
        east, _ = self.paired()
        with self.cut():
            self.lose_east()
            east.server.start()
            self.assertRegex(east.hansa('cluster', 'status', code=None), '(?s)degraded.*no standby has answered')

    def test_another_team_gets_an_image_only_if_the_operator_accepts_it(self):
        east, west = self.paired()
        with self.cut():
            for name in ('pay', 'robots', 'same'):
                namespace_testing.create_namespace(east.direct, name, {'ann': 'owner'})
            for name in ('pay', 'robots', 'same', 'taken', 'free'):
                east.push('1', f'{name}/app')
            self.lose_east()
        for name, owner in {'pay': 'eve', 'robots': 'ann', 'same': 'ann', 'taken': 'eve'}.items():
            namespace_testing.create_namespace(west.direct, name, {owner: 'owner'})
        namespace_testing.create_robot(west.direct, 'robots', 'ci', 'reader')
        images = self.take_east_back()
        into_running = west.hansa('import', images, code=1)
        west.server.stop()
        for said in (into_running, west.hansa('import', images, code=1)):
            for words in ('pay/app:1: .*user eve', 'robots/app:1: .*robot ci', 'taken/app:1: .*no namespace'):
                self.assertRegex(said, words)
            self.assertIn('; 3 problems', said)
        west.server.start()
        self.assertEqual(west.call('GET', '/v2/pay/app/manifests/1', None, EVE).status, 404)
        west.hansa('import', images, '--accept-namespaces', 'pay,robots,taken')
        self.assertEqual(west.call('GET', '/v2/pay/app/manifests/1', None, EVE).status, 200)

    def test_a_restore_goes_back_only_as_far_as_the_promotion(self):
        def restore_to_now():
            now = datetime.datetime.now(datetime.UTC).isoformat()
            return 'history', 'restore', APP, '--to', now, '--remove-newer'

        east, west = self.paired()
        with self.cut():
            east.push('old')
            too_early = restore_to_now()
        site_testing.command(west, 'promote')
        covered = restore_to_now()
        self.assertIn('complete only from', west.hansa(*too_early, code=1))
        self.assertIn('complete only from', west.hansa(*too_early, '--allow-incomplete', '--dry-run'))
        west.push('new')
        west.hansa(*covered)
        self.assertEqual(west.tags(), {'old'})
