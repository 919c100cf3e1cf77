#!/usr/bin/env python3
"""Compares cache nodes with Dragonfly on one cold layer. Needs root, and 5 GiB of free memory.

The parts are `loopback`, where the processor is the limit, and `links`, where the network is. Dragonfly runs with
several settings, and each row has its best result.
"""

import argparse
import contextlib
import dataclasses
import functools
import math
import pathlib
import statistics
import sys
import tempfile
import textwrap
from collections.abc import Callable

import chain_testing
import dragonfly_loopback
import dragonfly_site
import fleet
import hansa_testing
import isolation
import net_cluster
import peers
import report
import rollout_chains
import rollout_testing
from dragonfly_site import Machine, Settings

HEADING = '## Compared with Dragonfly'
PARTS = ('loopback', 'links')
ROUNDS = 3
LOOPBACK_SIZES = {4: 384 * peers.MIB, 1: 512 * peers.MIB}  # by the number of nodes
MACHINES, RATE, LINK_SIZE, LIMIT = 16, 100, 200_000_000, 20  # Mbit/s, bytes, and multiples of the link's time
LOOPBACK_SETTINGS = (Settings(), Settings(pieces=2), Settings(pieces=16))
# The last worker waits for the parent with the most children, and for the pieces in flight at each level of the tree.
LINK_SETTINGS = (
    Settings(seed=True),
    Settings(parents=1, sample=100, pieces=1),
    Settings(parents=1, sample=100, pieces=1, rate=RATE),
    Settings(parents=1, sample=100, pieces=2, rate=RATE),
    Settings(seed=True, parents=1, sample=100, pieces=2, rate=RATE),
)
SERIAL_TARGET = 0.4  # CPU seconds per GB

type System = str | Settings  # the label of a Hansa, or Dragonfly
type Rounds = dict[tuple[System, int], list[dragonfly_loopback.Result]]  # by system and number of nodes


def with_tls(label: str) -> str:
    return f'{label} with TLS'


def name_of(system: System) -> str:
    return system if isinstance(system, str) else f'Dragonfly with {system}'


def measure_loopback(memory: pathlib.Path, programs: dict[str, pathlib.Path], rounds: int, scale: float) -> Rounds:
    """The systems take turns, so that noise affects all alike."""
    sizes = {count: math.ceil(size * scale) for count, size in LOOPBACK_SIZES.items()}
    systems: list[tuple[System, dragonfly_loopback.Starter, dragonfly_loopback.Registry]] = []
    results: Rounds = {}
    with contextlib.ExitStack() as stack:
        stack.enter_context(rollout_testing.default_tls_settings())
        for label, program in programs.items():
            for name, tls in ((with_tls(label), True), (label, False)):
                directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='hansa-bench-')))
                registry = dragonfly_loopback.Registry(stack, directory, program, tls, set(sizes.values()))
                systems.append((name, dragonfly_loopback.start_hansa, registry))
        for settings in LOOPBACK_SETTINGS:  # These use the last registry, which is the current build without TLS.
            systems.append((settings, functools.partial(dragonfly_loopback.start_dragonfly, settings), registry))
        for _ in range(rounds):
            for count, size in sizes.items():
                for system, start, registry in systems:
                    result = dragonfly_loopback.measure(memory, start, registry, count, size)
                    results.setdefault((system, count), []).append(result)
                    figures = f'{result.cpu:.2f} CPU seconds per GB, {result.rate:.2f} GB/s'
                    print(f'{count} x {name_of(system)}: {figures}', flush=True)
            systems.reverse()
    return results


def deploy_dragonfly(
    settings: Settings,
    stack: contextlib.ExitStack,
    directory: pathlib.Path,
    count: int,
    image: fleet.Image,
    program: pathlib.Path,
) -> tuple[net_cluster.Network, list[dragonfly_site.Program], list[int]]:
    """Starts a deployment for chain_testing.run(). The scheduler is on the registry's machine."""
    network = stack.enter_context(rollout_testing.switched_network(count + 1))
    origin = chain_testing.start_origin(stack, directory, count + 1, image, program)
    *machines, home = (Machine(net_cluster.address(number), number) for number in range(1, count + 2))
    nodes, _ = dragonfly_site.start(stack, directory, settings, origin.url, home, machines)
    return network, nodes, [origin.number]


def measure_links(
    memory: pathlib.Path, programs: dict[str, pathlib.Path], scale: float
) -> dict[System, chain_testing.Result]:
    scenario = chain_testing.Scenario('cache', MACHINES, (math.ceil(LINK_SIZE * scale),), RATE, limit=LIMIT)
    results: dict[System, chain_testing.Result] = {}
    systems: list[System] = [*programs, *LINK_SETTINGS]
    for system in systems:
        if isinstance(system, str):
            program, deploy = programs[system], None
        else:
            program, deploy = hansa_testing.BINARY, functools.partial(deploy_dragonfly, system)
        with tempfile.TemporaryDirectory(dir=memory) as directory, contextlib.ExitStack() as stack:
            result = chain_testing.run(stack, pathlib.Path(directory), scenario, program, False, deploy)
        errors = (f'{count} x {error}'[:400] for error, count in result.errors.items())
        print(f'{MACHINES} x {name_of(system)}: {shown(result.ends[-1])}', *errors, sep='\n  ', flush=True)
        results[system] = result
    return results


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    target: str  # for the ratio
    figures: dict[System, float]
    best: Callable[[list[float]], float] = min
    variant: Callable[[str], str] = str  # turns the label of a build into that of its system


def shown(figure: float) -> str:
    return f'{figure:.2f}' if math.isfinite(figure) else 'failed'


def comparison(row: Row, labels: list[str]) -> dict[str, str]:
    best = row.best([figure for system, figure in row.figures.items() if isinstance(system, Settings)])
    cells = {'A cold layer': row.title, 'Dragonfly at its best': shown(best)}
    for label in labels:
        own = row.figures[row.variant(label)]
        cells[label] = shown(own) + (f' ({own / best:.2f}x)' if math.isfinite(own + best) else '')
    return cells | {'Target': row.target}


def medians(rounds: Rounds, nodes: int, figure: str) -> dict[System, float]:
    return {
        system: statistics.median(getattr(result, figure) for result in results)
        for (system, count), results in rounds.items()
        if count == nodes
    }


def rows_of(rounds: Rounds, links: dict[System, chain_testing.Result]) -> list[Row]:
    rows = []
    if rounds:
        rates = medians(rounds, 1, 'rate')
        rows += [
            Row('CPU seconds per GB and node, four nodes', 'at most 0.7x', medians(rounds, 4, 'cpu')),
            Row('GB/s through one node', 'at least 1.3x', rates, max),
            Row('The same with TLS, against Dragonfly without it', 'at least 0.9x', rates, max, with_tls),
        ]
    if links:
        ends = {system: result.ends[-1] for system, result in links.items()}
        rows.append(Row(f"The last of {MACHINES} workers, in multiples of the link's time", 'no worse', ends))
    return rows


def loopback_table(rounds: Rounds) -> list[str]:
    def busiest(system: System, figure: str) -> str:
        if isinstance(system, Settings):  # Its tasks move between threads, and its threads exit.
            return ''
        seconds, name = statistics.median_low(getattr(result, figure) for result in rounds[system, 1])
        return f'{seconds:.2f} (`{name}`)'

    four, one, rates = medians(rounds, 4, 'cpu'), medians(rounds, 1, 'cpu'), medians(rounds, 1, 'rate')
    return rollout_chains.table(
        [
            {
                'On loopback': name_of(system),
                'Four nodes: CPU s/GB': shown(four[system]),
                'One node: CPU s/GB': shown(one[system]),
                'GB/s': shown(rates[system]),
                "The node's busiest thread": busiest(system, 'thread'),
                'Its busiest pool or thread': busiest(system, 'pool'),
                "The registry's": busiest(system, 'registry_pool'),
            }
            for system in sorted(rates, key=name_of)
        ]
    )


def links_table(links: dict[System, chain_testing.Result]) -> list[str]:
    return rollout_chains.table(
        [
            {
                f'At {RATE} Mbit/s': name_of(system),
                'Last worker': shown(result.ends[-1]),
                'Median worker': shown(statistics.median_low(result.ends)),
                "Copies that the registry's machine sent": shown(result.origin_sent),
            }
            for system, result in links.items()
        ]
    )


METHOD = (
    """`./dev bench dragonfly` pulls one cold layer from a Hansa registry, through cache nodes or through Dragonfly
({versions}, without a manager). Dragonfly is built from its crate and its Go module, at Cargo's release level without
LTO, so its own binaries may be a little faster. It runs with several settings, and each comparison takes the best one.
Hansa has its defaults. All caches are on a tmpfs. This section may be from another build than the other sections.""",
    f"""On loopback, new nodes each serve one curl: {LOOPBACK_SIZES[4] // peers.MIB} MiB with four nodes, and
{LOOPBACK_SIZES[1] // peers.MIB} MiB with one. The figures are medians of alternating rounds. The CPU time includes the
scheduler, and excludes the registry and curl. With links of {RATE} Mbit/s, {MACHINES} machines pull
{LINK_SIZE // 10**6} MB through their own nodes with containerd's resolver, once for each setting.""",
    f"""The slowest step that cannot run in parallel limits the rate on a large machine, and its target is
{SERIAL_TARGET} CPU seconds per GB. The threads of the single node and of the registry give upper bounds in that unit. A
step that stays on one thread costs at most as much as the busiest thread. A step that moves between the threads of a
pool costs at most as much as the busiest pool, whose figure also includes its parallel work. On loopback, a sending
thread also pays for much of the receiver's TCP.""",
)


def method() -> str:
    return '\n\n'.join(textwrap.fill(text.format(versions=dragonfly_site.versions()), 120) for text in METHOD)


def tables(labels: list[str], rounds: Rounds, links: dict[System, chain_testing.Result]) -> str:
    found = [
        rollout_chains.table([comparison(row, labels) for row in rows_of(rounds, links)]),
        loopback_table(rounds) if rounds else [],
        links_table(links) if links else [],
    ]
    return '\n\n'.join('\n'.join(lines) for lines in found if lines)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('parts', nargs='*', choices=PARTS, help='default: both')
    parser.add_argument('--baseline', type=pathlib.Path, help='an earlier binary; ./dev also accepts a commit')
    parser.add_argument('--baseline-name', default='the baseline', help='its name in the tables')
    parser.add_argument('--rounds', type=int, default=ROUNDS, help='repetitions on loopback')
    parser.add_argument(
        '--scale', type=float, default=1.0, help='multiply the sizes for a quick trial; small layers favour Hansa'
    )
    parser.add_argument('--write', action='store_true', help='update the section in docs/benchmarks.md')
    options = parser.parse_args()
    options.parts = set(options.parts or PARTS)
    if options.rounds < 1 or options.scale <= 0:
        parser.error('--rounds and --scale must be positive')
    if options.write and (options.scale != 1 or options.parts != set(PARTS)):
        parser.error('--write needs both parts at their full sizes; name no part, and omit --scale')
    return options


def main() -> None:
    options = parse_options()
    programs = {f'Hansa at {options.baseline_name}': options.baseline.resolve()} if options.baseline else {}
    programs['Hansa'] = hansa_testing.BINARY
    if reason := isolation.enter_namespaces():
        sys.exit(f'dragonfly: {reason}; run it as root')
    with tempfile.TemporaryDirectory(prefix='hansa-bench-') as directory, contextlib.ExitStack() as stack:
        memory = pathlib.Path(directory)
        # The size is only a limit. Both systems evict layers from a file system that is nearly full.
        isolation.run('mount', '-t', 'tmpfs', '-o', 'size=64G', 'tmpfs', memory)
        stack.callback(isolation.run, 'umount', '--lazy', memory)
        rounds = (
            measure_loopback(memory, programs, options.rounds, options.scale) if 'loopback' in options.parts else {}
        )
        links = measure_links(memory, programs, options.scale) if 'links' in options.parts else {}
    text = tables(list(programs), rounds, links)
    print(f'\n{text}')
    if options.write:
        report.replace_section(f'{HEADING}\n\n{method()}\n\n{text}\n', HEADING)


if __name__ == '__main__':
    main()
