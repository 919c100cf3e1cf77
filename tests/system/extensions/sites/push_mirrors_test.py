"""Tests that only the primary site changes a third registry (docs/design/push-mirrors.md)."""

import signal

import pytest

import hansa_testing
import namespace_testing
import policy_testing
import push_mirror_testing
import site_testing
import store_proxy
from push_mirror_testing import digest
from site_testing import APP


@pytest.mark.slow
class ThirdRegistry(site_testing.Sites, hansa_testing.TestCase):
    def setUp(self):
        super().setUp()
        self.third = self.enterContext(hansa_testing.Server(self.directory / 'third'))
        self.path_to_third = store_proxy.Proxy(push_mirror_testing.url_of(self.third))
        self.addCleanup(self.path_to_third.stop)
        rule = push_mirror_testing.rule(
            self.path_to_third.url, name='third', deletes=True, overwrite=True, privateNamespaces=['web']
        )
        config = push_mirror_testing.config(rule)
        config['extensions']['policy'] = {'rules': [{'repositories': ['**'], 'immutableTags': ['^v[0-9]']}]}
        self.east, self.west = self.paired(config=config)
        self.first = {tag: self.east.push(tag) for tag in ('stable', 'a', 'b', 'c')}
        site_testing.settle(self.east)
        self.settle_mirror(self.east)

    def at_third(self, tag):
        return push_mirror_testing.value(self.third, APP, tag)

    def settle_mirror(self, site):
        self.assertEqual(push_mirror_testing.settle(site.config_file), {})

    def pause_at(self, site):
        """Waits until the mirror is paused or has sent everything. Returns the reason for a pause."""
        status = push_mirror_testing.wait_status(site.config_file, lambda now: now.get('paused') or not now['pending'])
        return status.get('paused', '')

    def await_rule_at_west(self):
        hansa_testing.wait_for(
            lambda: 'no record' not in self.west.hansa('metadata', 'show', 'push-mirror/rule/third', code=None),
            site_testing.SECONDS,
            'the standby has prepared the rule',
        )

    def lose_east(self):
        self.east.server.stop(signal.SIGKILL)
        site_testing.command(self.west, 'promote', '--force')

    def restart_east_and_push(self):
        self.east.server.stop()
        self.east.server.start()
        pushed = self.east.push('new')
        self.assertIn('no standby has answered', self.pause_at(self.east))
        self.assertIsNone(self.at_third('new'))
        return pushed

    def test_a_former_primary_sends_none_of_its_old_changes(self):
        with self.cut(), self.path_to_third.failing(store_proxy.disconnect):
            self.east.push('stable')
            push_mirror_testing.delete(self.east.client, APP, 'a')
            self.lose_east()
        newest = self.west.push('stable')
        self.settle_mirror(self.west)
        self.east.server.start()
        reason = self.pause_at(self.east)
        self.assertEqual((self.at_third('stable'), self.at_third('a')), (newest, self.first['a']))
        self.assertIn('fenced', reason)

    def test_the_removals_of_a_rejoin_are_not_sent_even_after_a_switch_back(self):
        with self.cut():
            release = self.east.push('release')
            self.settle_mirror(self.east)
            self.lose_east()
        self.east.server.start()
        site_testing.command(self.east, 'rejoin', self.directory / 'unsent')
        site_testing.settle(self.east)
        self.assertIsNone(self.east.value('release'))
        site_testing.command(self.east, 'promote')
        moved = self.east.push('stable')
        self.settle_mirror(self.east)
        self.assertEqual((self.at_third('release'), self.at_third('stable')), (release, moved))

    def test_a_promoted_site_does_not_roll_back_what_it_never_copied(self):
        with self.cut():
            newest = self.east.push('stable')
            self.settle_mirror(self.east)
            self.lose_east()
        self.assertEqual(push_mirror_testing.settle(self.west.config_file), {f'{APP}:stable': 'conflict'})
        self.assertEqual(self.at_third('stable'), newest)

    def test_overwrite_spares_an_immutable_tag_that_the_promoted_site_never_copied(self):
        self.await_rule_at_west()
        with self.cut():
            released, _ = self.east.push('v2'), self.east.push('edge')
            self.settle_mirror(self.east)
            self.lose_east()
        _, edge = self.west.push('v2'), self.west.push('edge')
        self.assertEqual(push_mirror_testing.settle(self.west.config_file), {f'{APP}:v2': 'conflict'})
        self.assertEqual((self.at_third('v2'), self.at_third('edge')), (released, edge))

    def test_a_promoted_site_sends_a_delete_from_a_time_when_the_target_was_down(self):
        with self.path_to_third.failing(store_proxy.disconnect):
            self.await_rule_at_west()
            self.lose_east()
            push_mirror_testing.wait_status(self.west.config_file, lambda now: now.get('error'))
            push_mirror_testing.delete(self.west.client, APP, 'a')
        hansa_testing.wait_for(lambda: self.at_third('a') is None, site_testing.SECONDS, 'the delete at the target')

    def test_a_promoted_site_does_not_publish_again_what_the_lost_primary_has_deleted(self):
        self.await_rule_at_west()
        with self.cut():
            for tag in ('x', 'y'):  # Without them, the deletes would need a confirmation.
                self.east.push(tag)
            for tag in ('a', 'b', 'c'):
                push_mirror_testing.delete(self.east.client, APP, self.first[tag])
            self.settle_mirror(self.east)
            self.lose_east()
        self.assertEqual(
            push_mirror_testing.settle(self.west.config_file), {f'{APP}:{tag}': 'conflict' for tag in 'abc'}
        )
        self.assertIn('the lost primary may have deleted it', self.west.hansa('push-mirrors', 'status', code=1))
        push_mirror_testing.delete(self.west.client, APP, self.first['a'])
        pushed = self.west.push('b')
        self.assertEqual(push_mirror_testing.settle(self.west.config_file), {f'{APP}:c': 'conflict'})
        self.west.hansa('push-mirrors', 'resolve', 'third', '--all', '--keep', 'source')
        self.settle_mirror(self.west)
        self.assertEqual([*map(self.at_third, 'abc')], [None, pushed, self.first['c']])

    def test_a_promoted_site_says_why_it_withholds_a_private_image(self):
        self.await_rule_at_west()
        namespace_testing.create_namespace(self.east.direct, 'secret', {'ann': 'owner'})
        self.east.push('one', 'secret/app')
        site_testing.settle(self.east)
        self.lose_east()
        self.assertEqual(push_mirror_testing.settle(self.west.config_file), {'secret/app:one': 'failed'})
        self.assertIn('the namespace secret is not public', self.west.hansa('push-mirrors', 'status', code=1))

    def purge_replaced_stable_at_east(self):
        self.east.push('stable')
        push_mirror_testing.delete(self.east.client, APP, self.first['stable'])
        self.east.hansa('history', 'purge', f'{APP}@{self.first["stable"]}')

    def test_a_planned_switch_waits_for_a_purge_to_reach_the_target(self):
        with self.path_to_third.failing(store_proxy.disconnect):
            self.purge_replaced_stable_at_east()
            self.assertIn('has not sent the purge', self.west.hansa('sites', 'promote', code=1))
        self.settle_mirror(self.east)
        site_testing.command(self.west, 'promote')
        self.assertIsNone(self.at_third(self.first['stable']))

    def test_a_planned_switch_loses_no_purge_of_a_child_that_awaits_garbage_collection(self):
        child = push_mirror_testing.push(self.east.client, APP, None)
        index = push_mirror_testing.put(self.east.client, APP, 'leak', policy_testing.index_of(child))
        self.settle_mirror(self.east)
        push_mirror_testing.delete(self.east.client, APP, digest(index))
        self.east.hansa('history', 'purge', f'{APP}@{digest(index)}')
        self.settle_mirror(self.east)
        site_testing.command(self.west, 'promote')
        self.assertIsNone(self.at_third(digest(child)))

    def test_the_advice_lets_a_planned_switch_pass_a_target_that_stays_away(self):
        with self.path_to_third.failing(store_proxy.disconnect):
            self.purge_replaced_stable_at_east()
            advice = self.west.hansa('sites', 'promote', code=1).split('`')[1]
            self.east.hansa(*advice.split()[1:])
            site_testing.command(self.west, 'promote')

    def test_a_purge_can_be_repeated_for_an_image_that_only_the_target_has(self):
        self.await_rule_at_west()
        with self.cut():
            leak = self.east.push('leak')
            self.settle_mirror(self.east)
            self.east.push('leak')
            self.settle_mirror(self.east)
            self.lose_east()
        self.assertEqual(self.at_third(leak), leak)
        self.assertIn('has no image with that digest', self.west.hansa('history', 'purge', f'{APP}@{leak}'))
        self.settle_mirror(self.west)
        self.assertIsNone(self.at_third(leak))

    def test_an_index_that_only_the_lost_primary_had_stays_purged_with_its_parts(self):
        self.await_rule_at_west()
        with self.cut():
            shared, child = (push_mirror_testing.push(self.east.client, APP, None) for _ in range(2))
            leak = push_mirror_testing.put(self.east.client, APP, 'leak', policy_testing.index_of(child, shared))
            good = push_mirror_testing.put(self.east.client, APP, 'good', policy_testing.index_of(shared))
            sbom = push_mirror_testing.attach(self.east.client, APP, leak)
            signature = push_mirror_testing.push(self.east.client, APP, push_mirror_testing.signature_tag(leak))
            self.settle_mirror(self.east)
            self.lose_east()
        shared, child, leak, good, sbom, signature = map(digest, (shared, child, leak, good, sbom, signature))
        for tag in ('leak', 'good'):
            push_mirror_testing.delete(self.third, APP, tag)
        push_mirror_testing.delete(self.third, APP, good)
        self.west.hansa('history', 'purge', f'{APP}@{leak}')
        self.settle_mirror(self.west)
        self.assertEqual([*map(self.at_third, (leak, child))], [None, None])

        self.east.server.start()
        site_testing.command(self.east, 'rejoin', self.directory / 'unsent')
        self.assertIn(f'{leak} was purged', self.west.hansa('import', self.directory / 'unsent/images', code=1))
        self.assertEqual({*map(self.west.value, ('leak', leak, child, sbom, signature))}, {None})
        self.assertEqual([*map(self.west.value, ('good', shared))], [good, shared])

    def test_a_planned_switch_sends_what_the_target_lacks(self):
        self.await_rule_at_west()
        with self.path_to_third.failing(store_proxy.disconnect):
            pushed = self.east.push('new')
            site_testing.command(self.west, 'promote')
        self.settle_mirror(self.west)
        self.assertEqual(self.at_third('new'), pushed)

    def test_a_restarted_primary_sends_once_a_standby_has_answered(self):
        with self.cut():
            pushed = self.restart_east_and_push()
        self.settle_mirror(self.east)
        self.assertEqual(self.at_third('new'), pushed)

    def test_a_restarted_primary_sends_on_the_word_of_its_operator(self):
        self.west.server.stop()
        pushed = self.restart_east_and_push()
        site_testing.command(self.east, 'promote')
        self.settle_mirror(self.east)
        self.assertEqual(self.at_third('new'), pushed)
