"""The rows of dragonfly.py in which the processor is the limit: new nodes on loopback each serve curl a cold layer."""

import collections
import contextlib
import dataclasses
import ipaddress
import os
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Callable

import cache_testing
import dragonfly_site
import hansa_testing
import peers

WARM_UP_BYTES = 100_000
AFTERMATH_SECONDS = 0.25  # A node may still store the layer after its client has it.
TIMEOUT_SECONDS = 600
# Each address is used once, because a dfdaemon cannot listen where the connections of an earlier one are closing.
ADDRESSES = map(str, ipaddress.ip_network('127.79.0.0/16').hosts())


@dataclasses.dataclass(frozen=True)
class Blob:
    path: str
    size: int


class Registry:
    """A Hansa node with a blob for the warm-up and a layer of each of the `sizes`. The ExitStack `stack` stops it."""

    def __init__(
        self, stack: contextlib.ExitStack, directory: pathlib.Path, program: pathlib.Path, tls: bool, sizes: set[int]
    ) -> None:
        self.tls = hansa_testing.Certificates(directory / 'tls') if tls else None
        self.server = stack.enter_context(hansa_testing.Server(directory, tls=self.tls, program=program))
        self.url = f'{"https" if tls else "http"}://127.0.0.1:{self.server.port}'
        self.blobs = {
            size: Blob(f'/v2/model/blobs/{self.server.push_blob("model", os.urandom(size))}', size)
            for size in {WARM_UP_BYTES, *sizes}
        }
        for blob in self.blobs.values():  # This puts it into the page cache, so that the first round needs no disk.
            download([self.url], self, blob)


@dataclasses.dataclass(frozen=True)
class Site:
    urls: list[str]
    pids: list[int]  # of the nodes, and of a scheduler


type Starter = Callable[[contextlib.ExitStack, pathlib.Path, Registry, int], Site]
type Threads = dict[tuple[str, str], float]  # CPU seconds by id and name
type Cost = tuple[float, str]  # CPU seconds per GB, and the name of the threads


@dataclasses.dataclass(frozen=True)
class Result:
    cpu: float  # seconds of the site per GB that its clients received
    rate: float  # GB/s of the slowest client
    thread: Cost  # the busiest one of the first node
    pool: Cost  # the same for its pools, where a thread outside a pool counts as one
    registry_pool: Cost


def start_hansa(stack: contextlib.ExitStack, directory: pathlib.Path, registry: Registry, count: int) -> Site:
    program, config = registry.server.program, {'cache': {'cacert': str(registry.tls.ca)}} if registry.tls else None
    site = f'site-{time.monotonic_ns()}'  # The registry still remembers the nodes of the previous round.
    credential = cache_testing.create(registry.server.config_file, site, '--url', registry.url, program=program)
    nodes = [
        stack.enter_context(
            cache_testing.CacheNode(directory / f'node{number}', credential, config, tls=registry.tls, program=program)
        )
        for number in range(count)
    ]
    cache_testing.await_site(nodes)
    return Site([node.url for node in nodes], [node.process.pid for node in nodes])


def start_dragonfly(
    settings: dragonfly_site.Settings,
    stack: contextlib.ExitStack,
    directory: pathlib.Path,
    registry: Registry,
    count: int,
) -> Site:
    home, *machines = (dragonfly_site.Machine(next(ADDRESSES)) for _ in range(count + 1))
    nodes, others = dragonfly_site.start(stack, directory, settings, registry.url, home, machines)
    return Site([f'http://{node.name}' for node in nodes], [one.process.pid for one in nodes + others])


def download(urls: list[str], registry: Registry, blob: Blob) -> float:
    """Downloads a blob from all servers at once. Returns the seconds of the slowest download."""
    command = ['curl', '--silent', '--show-error', '--fail', '--noproxy', '*', '--max-time', str(TIMEOUT_SECONDS)]
    command += ['--output', os.devnull, '--write-out', '%{size_download} %{time_total}']
    command += ['--cacert', str(registry.tls.ca)] if registry.tls else []
    clients = [subprocess.Popen([*command, url + blob.path], stdout=subprocess.PIPE, text=True) for url in urls]
    answers = [client.communicate()[0].split() for client in clients]
    for url, client, (size, _) in zip(urls, clients, answers):
        assert client.returncode == 0 and int(size) == blob.size, f'{url} sent {size} of {blob.size} bytes'
    return max(float(seconds) for _, seconds in answers)


def thread_times(pid: int) -> Threads:
    times = {}
    for task in pathlib.Path(f'/proc/{pid}/task').iterdir():
        with contextlib.suppress(OSError):
            times[task.name, (task / 'comm').read_text().strip()] = (
                int((task / 'schedstat').read_text().split()[0]) / 1e9
            )
    return times


def busiest(before: Threads, after: Threads, gigabytes: float, combine: Callable[[list[float]], float]) -> Cost:
    """Combines the costs of the threads that share a name, as those of a pool do, and returns the largest result."""
    costs = collections.defaultdict(list)
    for (thread, name), seconds in after.items():
        costs[name].append((seconds - before.get((thread, name), 0)) / gigabytes)
    return max((combine(own), name) for name, own in costs.items())


def touch_memory(directory: pathlib.Path, size: int) -> None:
    """Uses memory and frees it. A virtual machine may return free pages to its host, and their next use is slow."""
    with tempfile.TemporaryFile(dir=directory) as file:
        block = bytes(peers.MIB)
        for _ in range(size // peers.MIB + 1):
            file.write(block)


def measure(memory: pathlib.Path, start: Starter, registry: Registry, count: int, size: int) -> Result:
    """Starts `count` nodes in the tmpfs `memory`, and downloads the layer with `size` bytes from each."""
    with tempfile.TemporaryDirectory(dir=memory) as directory, contextlib.ExitStack() as stack:
        site = start(stack, pathlib.Path(directory), registry, count)
        download(site.urls, registry, registry.blobs[WARM_UP_BYTES])
        touch_memory(memory, (count + 1) * size)
        watched = site.pids[0], registry.server.process.pid
        before, cpu = [thread_times(pid) for pid in watched], peers.cpu_seconds(site.pids)
        seconds = download(site.urls, registry, registry.blobs[size])
        time.sleep(AFTERMATH_SECONDS)
        after, cpu = [thread_times(pid) for pid in watched], peers.cpu_seconds(site.pids) - cpu
    gigabytes = size / 1e9
    return Result(
        cpu=cpu / count / gigabytes,
        rate=gigabytes / seconds,
        thread=busiest(before[0], after[0], gigabytes, max),
        pool=busiest(before[0], after[0], gigabytes, sum),
        registry_pool=busiest(before[1], after[1], gigabytes, sum),
    )
