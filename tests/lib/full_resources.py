"""The procedure of cluster/full_resources_test.py: fill a resource, and then do only what the messages say."""

import contextlib
import dataclasses
import itertools
import json
import pathlib
import re
import shlex
import threading
import time

import cluster_testing
import hansa_testing
import namespace_testing
import verdicts

RECOVERY_SECONDS = 300  # from the refusal until pushes work again, without the grace periods
HEALTH_SECONDS = 60  # until the status shows a change that no request through that node has met
PULL_PAUSE = 0.2
RETRY_PAUSE = 1.0
MAX_IMAGES = 20_000


@dataclasses.dataclass
class Member:
    url: str
    config: pathlib.Path


def members_of(deployment):
    """Returns the members of an hansa_testing.Server or a cluster_testing.TestCluster."""
    if isinstance(deployment, hansa_testing.Server):
        return [Member(f'http://127.0.0.1:{deployment.port}', deployment.config_file)]
    return [Member(node.url, node.config) for node in deployment.nodes]


class Refused(Exception):
    def __init__(self, response):
        self.status, self.message = response.status, json.loads(response.body)['errors'][0]['message']
        super().__init__(self.status, self.message)


class Client(namespace_testing.Client):
    """Raises Refused if the registry has no space for a request."""

    def request(self, method, path, body=None, headers=None):
        response = super().request(method, path, body, headers)
        if response.status in (413, 429, 507):
            raise Refused(response)
        return response


class Advice:
    """A message to the operator. A row takes each of its steps from one, so a step that it does not name fails."""

    def __init__(self, text, config):
        self.text, self.config = text, config

    def says(self, pattern):
        """Returns the match of a step that is not a command, such as deleting images or changing a key."""
        found = re.search(pattern, self.text)
        verdicts.require_ready(found, f'the message does not say "{pattern}": {self.text}')
        return found

    def run(self, start, env=None, **placeholders):
        """Runs the first command in backticks that begins with `start`, and returns its output as further advice.

        `placeholders` replaces words such as NAME. A command of Hansa gets the node's configuration.
        """
        command = self.says(f'`({re.escape(start)}[^`]*)`')[1]
        words = [placeholders.get(word, word) for word in shlex.split(command) if word != 'CONFIG']
        if words[0] == 'hansa':
            words = [hansa_testing.BINARY, *words[1:], self.config]
        done = hansa_testing.run(*words, env=env)
        return Advice(done.stdout + done.stderr, self.config)


class Row:
    """One resource. A row derives from this and from a TestCase, and defines start() and follow()."""

    status = 507  # of the refusal
    health_when_full = 'down'  # of the first member; a limit of one namespace leaves the registry `healthy`
    grace_seconds = 0  # the sum of the configured periods for which removed content stays
    credential = {}  # the headers of all requests
    repository = 'team/app'  # is filled
    pulled_repository = 'team/base'  # is pulled throughout
    layer_size = 1000

    def start(self):
        """Returns a running hansa_testing.Server or cluster_testing.TestCluster, which becomes self.deployment."""
        raise NotImplementedError

    def push(self, client, number):
        """Pushes a new image and returns its digest. It fills the resource, and later shows that there is space."""
        return client.push_image(self.repository, f'v{number}', layers=1, layer_size=self.layer_size)[0]

    def fill(self):
        """Uses up the resource through the first member, and ends by raising Refused."""
        with self.client() as client:
            for _ in range(MAX_IMAGES):
                self.pushed.append(self.push(client, next(self.numbers)))

    def while_full(self):
        """Makes the row's own checks before anything is freed."""

    def follow(self, advice):
        """Does what the refusal says, and nothing else."""
        raise NotImplementedError

    def while_waiting(self, advice):
        """Is called with each later refusal, for advice such as to collect garbage after the grace period."""

    # --- for the rows ---

    def client(self, index=0):
        return contextlib.closing(Client(self.members[index].url, self.credential))

    def cluster_status(self, index=0):
        done = hansa_testing.run(
            hansa_testing.BINARY, 'cluster', 'status', '--json', self.members[index].config, check=False
        )
        verdicts.require_ready(done.stdout, done.stderr)
        return json.loads(done.stdout)

    def wait_health(self, wanted, index=0):
        reached = cluster_testing.tool.wait_until(
            lambda: self.cluster_status(index)['health'] in wanted, HEALTH_SECONDS, RETRY_PAUSE
        )
        assert reached, f'the health is none of {wanted}: {self.cluster_status(index)}'

    def wait_status_text(self, health):
        """Returns a status with this health. Members report late, so one may still show a discarded upload."""
        command, texts = (hansa_testing.BINARY, 'cluster', 'status', self.members[0].config), []

        def has_health():
            texts.append(hansa_testing.run(*command, check=False).stdout)
            return texts[-1].startswith(health)

        assert cluster_testing.tool.wait_until(has_health, HEALTH_SECONDS, RETRY_PAUSE), texts[-1]
        return texts[-1]

    def delete(self, digests):
        with self.client() as client:
            for digest in digests:
                client.expect(202, 'DELETE', f'/v2/{self.repository}/manifests/{digest}')

    @contextlib.contextmanager
    def restarting(self):
        """Suspends the pulls while the row stops and starts nodes, and waits until each serves them again."""

        def serves(index):
            with contextlib.suppress(*cluster_testing.TRANSIENT):
                self.pull(index)
                return True

        with self.pulling:
            yield
            for index in range(len(self.members)):
                cluster_testing.tool.wait_until(lambda: serves(index), cluster_testing.tool.START_SECONDS, PULL_PAUSE)
                self.pull(index)

    # --- the procedure ---

    def pull(self, index):
        digest, blobs = self.pulled
        with self.client(index) as client:
            client.check_tag(self.pulled_repository, 'stable', digest)
            for blob in blobs:
                client.blob(self.pulled_repository, blob)

    @contextlib.contextmanager
    def continuous_pulls(self):
        stop, failures = threading.Event(), []

        def pull_in_turn():
            for index in itertools.cycle(range(len(self.members))):
                try:
                    with self.pulling:
                        self.pull(index)
                except Exception as error:
                    failures.append(f'{time.strftime("%X")} {error!r}')
                if stop.wait(PULL_PAUSE):
                    return

        thread = threading.Thread(target=pull_in_turn)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
        assert not failures, f'{len(failures)} pulls failed: {failures[:5]}'

    def wait_for_push(self, index, deadline):
        while True:
            try:
                with self.client(index) as client:
                    return self.push(client, next(self.numbers))
            except (Refused, AssertionError, *cluster_testing.NO_ANSWER) as error:
                assert time.monotonic() < deadline, f'pushes still fail: {error!r}\n{self.deployment.log()[-20_000:]}'
                if isinstance(error, Refused):
                    self.while_waiting(Advice(error.message, self.members[index].config))
            time.sleep(RETRY_PAUSE)

    def test_following_the_messages_frees_space(self):
        self.pushed, self.numbers, self.pulling = [], itertools.count(), threading.Lock()
        self.deployment = self.start()
        self.members = members_of(self.deployment)
        everyone = range(len(self.members))
        with self.client() as client:
            self.pulled = client.push_image(self.pulled_repository, 'stable')
        with self.continuous_pulls():
            with self.assertRaises(Refused) as refusal:
                self.fill()
            self.assertEqual(refusal.exception.status, self.status, refusal.exception.message)
            text = self.wait_status_text(self.health_when_full)
            self.assertEqual('to free the space' in text, not text.startswith('healthy'), text)
            self.while_full()
            for index in everyone:
                self.pull(index)

            deadline = time.monotonic() + RECOVERY_SECONDS + self.grace_seconds
            self.follow(Advice(refusal.exception.message, self.members[0].config))
            for index in everyone:
                self.wait_for_push(index, deadline)
            self.assertLess(time.monotonic(), deadline)
            for index in everyone:
                # A warning about space may remain. Late removals can fill an external etcd once more, and the next
                # refusal then says what to do.
                end = time.monotonic() + HEALTH_SECONDS
                while (status := self.cluster_status(index))['health'] not in ('healthy', 'degraded'):
                    self.assertLess(time.monotonic(), end, status)
                    self.wait_for_push(index, end)
                    time.sleep(RETRY_PAUSE)
