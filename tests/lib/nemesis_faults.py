"""The faults that the nemesis injects into a cluster, one node at a time.

Each fault method injects the fault and returns (a function that heals it, the URLs of the nodes that cannot respond).
Hansa tolerates a fault on one node only while the others are healthy (P5), so after a fault that destroys data the
nemesis waits for full redundancy.
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import threading
import time

import cluster_testing
from fake_clock import FakeClock
from net_cluster import NetCluster, NetNode, Network, address, namespace, run
from tags_workload import Fault

DISK = '2500m'  # size of each node's tmpfs
PIECE, SPACE_LEFT = 64 << 20, 16 << 10  # bytes; first and last allocation step when filling a disk
# Certificate validation reads the wall clock. Certificates are valid from an hour before issue and for 90 days.
JUMPS = ('+20d', '-50m', '+1h', '-20m')
LOSS = 15  # percent of packets
SLOW = 2  # Mbit/s
LEASE_SECONDS = 6  # a node that has lost its read lease several times pauses for longer, and is not awaited


class NemesisNode(NetNode):
    """A node with its own file system and a fake wall clock."""

    def write_config(self):
        super().write_config()
        self.clock = FakeClock(self.directory / 'clock')
        self.data.mkdir(exist_ok=True)
        run('mount', '-t', 'tmpfs', '-o', f'size={DISK}', f'hansa-disk{self.number}', self.data)

    def within(self, *words):
        # etcd inherits this environment, but makes no calls that libfaketime can intercept.
        clock = [f'{name}={value}' for name, value in self.clock.environment().items()] if 'serve' in words else []
        return [*super().within(), 'env', *clock, *map(str, words)]

    def wipe(self):
        for entry in self.data.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


class NemesisCluster(cluster_testing.TestCluster):
    def __init__(self, directory):
        super().__init__(directory, 0)
        self.tool = NetCluster(directory)

    def prepare_nodes(self, count):
        self.tool.network = Network(count, None)  # already created by the parent process
        self.tool.prepare(count, {'log': {'level': 'warn'}}, NemesisNode)

    def stop(self):
        try:
            super().stop()
        finally:
            for node in self.nodes:
                run('umount', '-l', node.data, check=False)


class Nemesis:
    def __init__(self, cluster, rng):
        self.cluster, self.rng, self.pushers, self.done = cluster, rng, [], {}
        self.leased_reads = {}  # by process, because a restart resets the counter
        self.leases = []  # for each fault, the number of nodes that held a read lease when it began
        self.kinds = {
            'kill -9 of a node': self.kill,
            'kill -9 of a node and its etcd': self.kill_all,
            'kill -9 of the etcd leader': self.kill_leader,
            'SIGSTOP of a node': self.pause,
            'SIGSTOP of the etcd leader': self.pause_leader,
            'partition of a node': self.partition,
            'partition of a node but not its etcd': self.partition_peers,
            'partition of one direction': self.partition_one_way,
            'lost packets': self.drop_packets,
            'a slow link': self.slow,
            'a full disk': self.fill_disk,
            'a jump of the wall clock': self.jump_clock,
            'a destroyed disk': self.destroy,
            'a disk rolled back to a snapshot': self.roll_back,
            'a cloned disk': self.clone,
        }

    def schedule(self, count, only=()):
        """Returns `count` faults on random nodes, cycling through all kinds (or those in `only`) in random order."""
        faults, names = [], []
        for _ in range(count):
            if not names:
                names = self.rng.sample(sorted(set(only) or self.kinds), len(only) or len(self.kinds))
            faults.append(self.fault(names.pop(), self.rng.choice(self.cluster.nodes), f'{len(faults) + 1}/{count}'))
        return faults

    def await_leases(self):
        """Gives the nodes time to take read leases again, so that the next fault hits a node that has one."""

        def all_hold_one():
            try:
                self.leases[-1] = self.cluster.held_leases()
            except cluster_testing.NO_ANSWER:
                return False
            return self.leases[-1] == len(self.cluster.nodes)

        self.leases.append(0)
        cluster_testing.tool.wait_until(all_hold_one, LEASE_SECONDS, 0.1)
        self.count_leased_reads()

    def count_leased_reads(self):
        for node, client in zip(self.cluster.nodes, self.cluster.clients(60.0)):
            # A node that is still down has already failed the run, and that reason must not be hidden.
            with contextlib.closing(client), contextlib.suppress(*cluster_testing.NO_ANSWER):
                self.leased_reads[node.pid] = client.leased_reads()

    def fault(self, name, node, progress):
        state = {'began': 0.0}

        def inject():
            self.await_leases()
            state['began'] = time.monotonic()
            state['heal'], unresponsive = self.kinds[name](node)
            for pusher in self.pushers:
                pusher.unavailable = {n.number for n in self.cluster.nodes if n.url in unresponsive}
            return unresponsive

        def heal():
            state['heal']()
            for pusher in self.pushers:
                pusher.unavailable = set()
            self.cluster.wait_ready()
            self.done[name] = self.done.get(name, 0) + 1
            print(
                f'fault {progress}: {name} (node {node.number}), all ready again after '
                f'{time.monotonic() - state["began"]:.1f} s',
                flush=True,
            )

        return Fault(f'{name} (node {node.number})', inject, heal, seconds=self.rng.uniform(1.0, 3.0))

    # --- processes ---

    def kill(self, node):
        self.cluster.kill(node.number)
        return lambda: self.cluster.start(node.number), [node.url]

    def kill_all(self, node):
        self.cluster.kill(node.number, etcd=bool(node.etcd_pid))
        return lambda: self.cluster.start(node.number), [node.url]

    def kill_leader(self, _):
        cluster_testing.tool.send(self.cluster.wait_leader().etcd_pid, signal.SIGKILL)
        return lambda: self.cluster.wait(
            lambda: all(n.etcd_pid for n in self.cluster.nodes), 60, 'every etcd runs again'
        ), []

    def pause(self, node):
        pid = node.pid
        self.cluster.pause(pid)
        return lambda: self.cluster.resume(pid), [node.url]

    def pause_leader(self, _):
        pid = self.cluster.wait_leader().etcd_pid
        self.cluster.pause(pid)
        return lambda: self.cluster.resume(pid), []

    # --- network: clients still reach every node, but nodes may not reach each other ---

    def filter(self, node, rules):
        base = [*NetNode.within(node), 'nft']
        run(*base, 'add', 'table', 'inet', 'nemesis')
        for hook in ('input', 'output'):
            run(*base, f'add chain inet nemesis {hook} {{ type filter hook {hook} priority 0; }}')
        for rule in rules:
            run(*base, f'add rule inet nemesis {rule}')
        return lambda: run(*base, 'delete', 'table', 'inet', 'nemesis')

    def others(self, node):
        return [address(n.number) for n in self.cluster.nodes if n is not node]

    def partition(self, node):
        rules = [
            rule for ip in self.others(node) for rule in (f'input ip saddr {ip} drop', f'output ip daddr {ip} drop')
        ]
        return self.filter(node, rules), [node.url]

    def partition_peers(self, node):
        """Drops only the traffic between Hansa's processes, so the node can renew its lease but not confirm a write."""
        port = node.ports['peer']
        rules = [f'{hook} tcp {end} {port} drop' for hook in ('input', 'output') for end in ('sport', 'dport')]
        return self.filter(node, rules), [node.url]

    def partition_one_way(self, node):
        """Drops the packets from one other node to this node. Packets in the opposite direction still arrive."""
        return self.filter(node, [f'input ip saddr {self.rng.choice(self.others(node))} drop']), [node.url]

    def drop_packets(self, node):
        return self.filter(node, [f'input numgen random mod 100 < {LOSS} drop']), []

    def slow(self, node):
        name, port = namespace(node.number), f'n{node.number}'
        network = self.cluster.tool.network
        network.shape(name, port, SLOW)
        return lambda: network.unshape(name, port), []

    # --- disks and clocks ---

    def fill_disk(self, node):
        filler, size, step = node.data / 'filler', 0, PIECE
        with open(filler, 'wb') as file:
            while step > SPACE_LEFT:  # the node and its etcd allocate space concurrently
                try:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step
                except OSError:
                    step //= 2

        def heal():
            filler.unlink()
            # The node may have exited for lack of space. Restart it as a service manager would.
            if not node.pid:
                self.cluster.start(node.number)

        return heal, [node.url]

    def jump_clock(self, node):
        node.clock.set(self.rng.choice(JUMPS))
        return lambda: node.clock.set('+0'), []

    def wait_fully_replicated(self):
        self.cluster.settled()
        self.cluster.wait(lambda: len(self.cluster.tool.voters()) == len(self.cluster.nodes), 120, 'three voters')

    def destroy(self, node):
        self.wait_fully_replicated()
        survivor = next(n for n in self.cluster.nodes if n is not node)
        lost = node.id
        self.cluster.kill(node.number, etcd=bool(node.etcd_pid))
        node.wipe()

        def heal():
            self.cluster.wait(
                lambda: self.cluster.hansa('cluster', 'forget', lost, survivor.config, check=False).returncode == 0,
                60,
                'the lost member is forgotten',
            )
            self.cluster.tool.join_url = self.cluster.hansa('cluster', 'token', survivor.config).stdout.strip()
            self.cluster.start(node.number)
            self.wait_fully_replicated()

        return heal, [node.url]

    def roll_back(self, node):
        self.wait_fully_replicated()
        copy = node.directory / 'copy'
        cluster_testing.copy_frozen(node, copy)
        threading.Event().wait(self.rng.uniform(0.5, 2.0))  # accumulate commits that the copy lacks
        self.cluster.kill(node.number, etcd=bool(node.etcd_pid))
        node.wipe()

        def heal():
            for entry in copy.iterdir():
                shutil.move(entry, node.data / entry.name)
            copy.rmdir()
            self.cluster.start(node.number)
            self.wait_fully_replicated()

        return heal, [node.url]

    def clone(self, node):
        """Starts a second process on a copy of a running node's directory. It must exit and not affect the cluster."""
        duplicate_data, log = node.directory / 'twin', node.directory / 'twin.log'
        subprocess.run(['cp', '-a', str(node.data), str(duplicate_data)], check=False, stderr=subprocess.DEVNULL)
        config = json.loads(node.config.read_text())
        config['storage']['rootDirectory'] = str(duplicate_data)
        config['http']['port'] = '6000'
        config['cluster']['node'] |= {
            'url': node.url.replace('5000', '6000'),
            'peer': f'n{node.number}.hansa.test:6001',
        }
        config['cluster']['metadata']['managed'] |= {'clientPort': 6379, 'peerPort': 6380}
        file = node.directory / 'twin.json'
        file.write_text(json.dumps(config))
        with open(log, 'wb') as out:
            duplicate = subprocess.Popen(
                [*NetNode.within(node), str(cluster_testing.tool.binaries()[0]), 'serve', str(file)],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                start_new_session=True,
            )

        def heal():
            try:
                code = duplicate.wait(60)
                assert code != 0 and 'another process is alive' in log.read_text(errors='replace'), (
                    f'the clone exited with status {code}: {log.read_text(errors="replace")[-2000:]}'
                )
            finally:
                if duplicate.poll() is None:
                    duplicate.kill()
                    duplicate.wait()
                shutil.rmtree(duplicate_data, ignore_errors=True)

        return heal, []
