"""Starts Dragonfly for dragonfly.py: a scheduler without a manager or a database, and a dfdaemon for each machine."""

import contextlib
import dataclasses
import json
import pathlib
import socket
import subprocess
from collections.abc import Sequence

import hansa_testing
import rollout_testing

DAEMON, SCHEDULER = hansa_testing.CLIENTS / 'dragonfly/bin/dfdaemon', hansa_testing.CLIENTS / 'dragonfly-scheduler'
SCHEDULER_PORT, PROXY_PORT = 8002, 4001
START_SECONDS = 120


@dataclasses.dataclass(frozen=True)
class Settings:
    """The settings that decide how fast a layer spreads. The defaults are those of Dragonfly.

    The limit on a parent's children (`loadLimit`) is not among them, because the scheduler does not apply it.
    """

    seed: bool = False  # whether the registry's machine runs a seed peer
    parents: int = 3  # that the scheduler offers to a peer
    pieces: int = 8  # that a peer downloads at a time
    rate: float = 0  # Mbit/s that a peer may upload, by which the scheduler also rates its load; 0 means the default
    sample: int = 15  # peers among which the scheduler chooses the parents

    def __str__(self) -> str:
        changes = {
            'a seed peer': self.seed,
            f'`candidateParentLimit: {self.parents}`': self.parents != Settings.parents,
            f'`filterParentLimit: {self.sample}`': self.sample != Settings.sample,
            f'`concurrentPieceCount: {self.pieces}`': self.pieces != Settings.pieces,
            "the link's rate as `upload.bandwidthLimit`": self.rate,
        }
        return ', '.join(text for text, applies in changes.items() if applies) or 'defaults'


@dataclasses.dataclass(frozen=True)
class Machine:
    address: str
    number: int = 0  # in the switched network; 0 means loopback

    def entered(self) -> contextlib.AbstractContextManager[object]:
        return rollout_testing.on_machine(self.number) if self.number else contextlib.nullcontext()


class Program:
    """A process of Dragonfly, which the ExitStack `stack` kills. Each of the `files` becomes an option."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        program: pathlib.Path,
        directory: pathlib.Path,
        machine: Machine,
        port: int,
        files: dict[str, object],
    ) -> None:
        self.machine, self.port, self.log = machine, port, directory / 'log'
        self.number, self.name = machine.number, f'{machine.address}:{port}'
        directory.mkdir(parents=True)
        command = [str(program), '--console']
        for option, content in files.items():
            file = directory / f'{option}.yaml'
            file.write_text(json.dumps(content))
            command += [f'--{option}', str(file)]
        with machine.entered(), self.log.open('wb') as log:
            self.process = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
        stack.callback(self.process.kill)

    def listens(self) -> bool:
        assert self.process.poll() is None, f'Dragonfly exited at {self.name}:\n{self.log.read_text()[-2000:]}'
        with self.machine.entered(), socket.socket() as probe:
            return probe.connect_ex((self.machine.address, self.port)) == 0

    def wait_ready(self) -> None:
        hansa_testing.wait_for(self.listens, START_SECONDS, f'Dragonfly listens at {self.name}')


def scheduler_files(directory: pathlib.Path, machine: Machine, settings: Settings) -> dict[str, object]:
    server = {'listenIP': machine.address, 'advertiseIP': machine.address, 'port': SCHEDULER_PORT}
    limits = {'candidateParentLimit': settings.parents, 'filterParentLimit': settings.sample}
    return {
        'config': {'server': server | {'logDir': str(directory), 'pluginDir': str(directory)}},
        'dynconfig': {'schedulerClusterConfig': limits},
    }


def daemon_files(
    directory: pathlib.Path, machine: Machine, settings: Settings, scheduler: str, registry: str, is_seed: bool
) -> dict[str, object]:
    listener = {'server': {'ip': machine.address}}
    config = {
        'host': {'hostname': directory.name, 'ip': machine.address},
        'server': {'pluginDir': str(directory / 'plugins'), 'cacheDir': str(directory / 'cache')},
        'seedPeer': {'enable': is_seed, 'type': 'super' if is_seed else 'normal'},
        'download': {
            'server': {'socketPath': str(directory / 'socket')},
            'concurrentPieceCount': settings.pieces,
            'backToSourceConcurrentPieceCount': settings.pieces,
        },
        'upload': listener | ({'bandwidthLimit': f'{round(settings.rate * 1000 / 8)}KB'} if settings.rate else {}),
        'storage': listener | {'dir': str(directory / 'storage')},
        'proxy': {
            'server': {'ip': machine.address, 'port': PROXY_PORT},
            'rules': [{'regex': 'blobs/sha256.*'}],
            'registryMirror': {'addr': registry},
        },
        **dict.fromkeys(('health', 'metrics', 'stats'), listener),
    }
    return {'config': config, 'dynconfig': {'scheduler': {'addr': scheduler}}}


def start(
    stack: contextlib.ExitStack,
    directory: pathlib.Path,
    settings: Settings,
    registry: str,
    home: Machine,
    machines: Sequence[Machine],
) -> tuple[list[Program], list[Program]]:
    """Starts a site for the registry with this URL. Returns the peers of `machines`, and the programs of `home`."""
    place = directory / 'scheduler'
    scheduler = Program(stack, SCHEDULER, place, home, SCHEDULER_PORT, scheduler_files(place, home, settings))
    scheduler.wait_ready()

    def daemon(name: str, machine: Machine) -> Program:
        files = daemon_files(directory / name, machine, settings, scheduler.name, registry, machine == home)
        return Program(stack, DAEMON, directory / name, machine, PROXY_PORT, files)

    seeds = [daemon('seed', home)] if settings.seed else []
    peers = [daemon(f'peer{number}', machine) for number, machine in enumerate(machines)]
    for program in seeds + peers:
        program.wait_ready()
    return peers, [scheduler, *seeds]


def versions() -> str:
    client, scheduler = (
        (hansa_testing.CLIENTS / f'{name}.version').read_text().strip().rpartition('@')[2].removeprefix('v')
        for name in ('dragonfly', 'dragonfly-scheduler')
    )
    return f'client {client} and scheduler {scheduler}'
