"""Tests that a member whose request loops are stuck is noticed, although its heartbeats have their own thread."""

import contextlib
import ctypes
import os
import pathlib

import cluster_testing
import hansa_testing

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
ALL_CHILDREN = 0x40000000  # __WALL, which lets waitpid() report a thread
SECONDS = 60


@contextlib.contextmanager
def stopped_threads(pid, prefix):
    """Stops only those threads of a process whose names begin with `prefix`, as a debugger does."""
    libc = ctypes.CDLL(None, use_errno=True)
    threads = pathlib.Path(f'/proc/{pid}/task').iterdir()
    with contextlib.ExitStack() as stack:
        for thread in [int(one.name) for one in threads if (one / 'comm').read_text().startswith(prefix)]:
            if libc.ptrace(PTRACE_SEIZE, thread, None, None) != 0:
                hansa_testing.missing_tool(f'ptrace is not permitted: {os.strerror(ctypes.get_errno())}')
            stack.callback(libc.ptrace, PTRACE_DETACH, thread, None, None)
            libc.ptrace(PTRACE_INTERRUPT, thread, None, None)
            os.waitpid(thread, ALL_CHILDREN)
        yield


class StuckLoops(cluster_testing.TestCase):
    def test_member_stops_its_heartbeats_and_its_lease_and_recovers(self):
        cluster = self.cluster()
        observer, _, stuck = cluster.nodes

        def dead():
            return [member['id'] for member in cluster_testing.status_of(observer)['members'] if not member['alive']]

        for prefix in ('loop-', 'loop-0'):
            with self.subTest(prefix):
                with stopped_threads(stuck.pid, prefix):
                    cluster.wait(lambda: dead() == [stuck.id], SECONDS, 'the member is dead', 0.2)
                    cluster.wait(lambda: len(cluster.etcd_range(b'hansa/liveness/')) == 2, SECONDS, 'an expired lease')
                    cluster.wait(lambda: 'an event loop of the member is stuck' in cluster.log(), SECONDS, 'a reason')
                cluster.settled()
