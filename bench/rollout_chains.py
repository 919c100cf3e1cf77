"""The rows `chains` of rollout.py: each machine runs a node, and pulls the same large image through it."""

import contextlib
import dataclasses
import math
import statistics
import textwrap

import cache_testing
import chain_testing
import cluster_testing
import fleet
import hansa_testing
import plot

HEADING, PICTURE = '## One large layer for many machines', 'large-layer-rollout.svg'
SYSTEMS = ('baseline', 'hansa')
SIZE, RATE, LIMIT = 30_000_000, 20, 20  # bytes, Mbit/s, and multiples of the link's time
EIGHT_LAYERS = tuple(round(size * SIZE / sum(fleet.TYPICAL_LAYERS)) for size in fleet.TYPICAL_LAYERS)
SERIES = (1, 2, 4, 8, 16, 32, 100)  # cache nodes
LONE, LONE_SIZE = 'chains-lone', 64_000_000


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    target: float  # for the last worker; None in a row that only the chart needs
    scenario: chain_testing.Scenario


def row(title, target, kind='cache', machines=16, layers=(SIZE,), rate=RATE, limit=LIMIT, **options):
    return Row(title, target, chain_testing.Scenario(kind, machines, layers, rate, limit=limit, **options))


TABLE = {
    'chains-16': row('16 cache nodes', 1.3),
    'chains-100': row('100 cache nodes', 1.6, machines=100, layers=(24_000_000,), rate=8, limit=10),
    'chains-layers': row('16 cache nodes, an image of eight layers', 1.5, layers=EIGHT_LAYERS),
    'chains-killed': row('16 cache nodes, two are killed', 1.6, fault='killed'),
    'chains-killed-owner': row('16 cache nodes, the owner and another are killed', 1.6, fault='killed', at_owner=True),
    'chains-slow': row('16 cache nodes, two are slow', 2, fault='slow'),
    'chains-slow-owner': row('16 cache nodes, the owner and another are slow', 2, fault='slow', at_owner=True),
    'chains-bucket': row('8 nodes on a bucket', 1.5, 'bucket', 8),
    'chains-mirror': row('8 members of a mirror', 1.5, 'mirror', 8),
    'chains-replicas': row('8 members with two replicas', 1.5, 'replicas', 8),
}
WHOLE = TABLE | {
    f'chains-{count}': row(f'{count} cache nodes', None, machines=count)
    for count in SERIES
    if f'chains-{count}' not in TABLE
}
IN_PIECES = {
    f'{name}-pieces': dataclasses.replace(one, scenario=dataclasses.replace(one.scenario, in_pieces=True))
    for name, one in TABLE.items()
}
ROWS = WHOLE | IN_PIECES
SELECTIONS = {
    'chains': [*ROWS, LONE],
    'chains-whole': list(WHOLE),
    'chains-pieces': list(IN_PIECES),
    'chains-series': [f'chains-{count}' for count in SERIES],
}


def measure(stack, directory, name, program, scale):
    scenario = ROWS[name].scenario
    layers = fleet.Image('', scenario.layers).scaled(scale).layers
    return chain_testing.run(stack, directory, dataclasses.replace(scenario, layers=layers), program, False)


def start_lone_site(stack, directory, program):
    store = stack.enter_context(hansa_testing.Server(directory / 'store', program=program))
    credential = cache_testing.create(store.config_file, 'site', program=program)
    nodes = [
        stack.enter_context(cache_testing.CacheNode(directory / name, credential, program=program)) for name in 'abc'
    ]
    cache_testing.await_site(nodes)
    return store, nodes


def lone_pulls(store, nodes, image, piece_size):
    """Pushes an image, and pulls it through both nodes that are not its owner. Returns the seconds of each pull."""
    (digest,) = fleet.push([image], lambda: cluster_testing.Node(f'http://{store.name}', 60))
    groups = [fleet.Group(1, [image], piece_size=piece_size)]
    workers = [
        fleet.pull(groups, [node.name], check_digests=False)[0] for node in cache_testing.ranked(nodes, digest)[1:]
    ]
    assert not fleet.errors(workers), fleet.errors(workers)
    return [worker['finished'] - worker['started'] for worker in workers]


def measure_lone(directory, programs, rounds, scale):
    """Returns {system: {case: the seconds of each round}}. The systems take turns, so that noise affects all alike."""
    size, figures = round(LONE_SIZE * scale), {system: {} for system in programs}
    with contextlib.ExitStack() as stack:
        sites = [(system, start_lone_site(stack, directory / system, program)) for system, program in programs.items()]
        for number in range(rounds):
            for suffix, piece_size in (('', 0), (', in pieces', size // chain_testing.PIECES)):
                image = fleet.Image(f'fleet/lone-{number}-{piece_size}', (size,))
                for system, site in sites:
                    for state, seconds in zip(('Cold', 'Warm'), lone_pulls(*site, image, piece_size)):
                        figures[system].setdefault(state + suffix, []).append(seconds)
            sites.reverse()
    return figures


def lone_table(figures, labels):
    """Returns the lines of a table of medians, each with its ratio to that of the baseline."""
    medians = {name: {case: statistics.median(times) for case, times in own.items()} for name, own in figures.items()}

    def cell(case, seconds):
        ratio = f' ({seconds / medians["baseline"][case]:.2f}x)' if 'baseline' in medians else ''
        return f'{seconds * 1000:,.0f} ms{ratio}'

    return table(
        [{'Server': labels[name]} | {case: cell(case, own[case]) for case in own} for name, own in medians.items()]
    )


def table(rows):
    return [
        f'| {" | ".join(rows[0])} |',
        '|---' * len(rows[0]) + '|',
        *(f'| {" | ".join(one.values())} |' for one in rows),
    ]


def results_of(stored, name):
    own = stored.get('chains', {}).get(name, {})
    return {system: chain_testing.Result(**own[system]) for system in SYSTEMS if system in own}


def last_worker(name, result):
    ends = result.ends
    if math.isfinite(ends[-1]):
        return f'{ends[-1]:.2f}'
    limit = f' at {ROWS[name].scenario.limit}' if result.unfinished else ''
    return f'{sum(map(math.isfinite, ends))} of {len(ends)} had finished{limit}'


def cells(name, result):
    """Returns {column: text}."""
    median = statistics.median_low(result.ends)
    return {
        'Last worker': last_worker(name, result),
        'Target': f'{ROWS[name].target or ""}',
        'Median worker': f'{median:.2f}' if math.isfinite(median) else '',
        'Failed pulls': str(sum(result.errors.values())),
        'The origin sent': f'{result.origin_sent:.2f}',
        'The busiest node sent': f'{max(result.sent):.2f}',
    }


def show(name, title, result):
    figures = ' | '.join(f'{column}: {text}' for column, text in cells(name, result).items() if text)
    errors = (f'{count} x {error}'[:400] for error, count in result.errors.items())
    print(title, figures, *errors, sep='\n  ', flush=True)


METHOD = f"""In `./dev bench rollout chains`, each machine runs a node, and a worker that pulls the same image through
that node with containerd's resolver. The workers start within a second. The origin is one more machine, or the two
members with a replica. Each link carries {RATE} Mbit/s, and the image has one layer of {SIZE // 10**6} MB; with 100
machines, they have 8 Mbit/s and 24 MB. Times are multiples of the time that one link needs for the image, and bytes are
multiples of the image. A pull in pieces fetches the largest layer in {chain_testing.PIECES} pieces, three at a time.
Nodes are killed after a third of the link's time, and slow nodes have a quarter of the rate. The times of those rows
are those of the other machines. Without faults, the targets for bytes are 1.1 for the origin (for each replica) and 1.3
for a node. Each row is one run. This section may be from another build than the other sections."""
LONE_METHOD = f"""In the next table, one worker pulls a layer of {LONE_SIZE // 10**6} MB on loopback, through a cache
node that is not its owner. The site is warm if the owner has the layer. The times are medians of alternating rounds,
and the target is to be no slower than the earlier build. The node hashes the layer and writes a copy for later
receivers, on one thread. The earlier build wrote no copy there, and passed pieces on without hashing them."""


def section(stored, labels):
    lines = [HEADING, '', textwrap.fill(METHOD, 120)]
    if series(stored, labels):
        lines += ['', f'![The time of the last worker against the number of cache nodes]({PICTURE})']
    rows = []
    for name, one in TABLE.items():
        runs = [
            {'Pull': pull, 'Server': labels[system], **cells(variant, result)}
            for pull, variant in (('whole', name), ('in pieces', f'{name}-pieces'))
            for system, result in results_of(stored, variant).items()
        ]
        rows += [{'The machines are': '' if index else one.title} | run for index, run in enumerate(runs)]
    if rows:
        lines += ['', *table(rows)]
    if LONE in stored:
        lines += ['', textwrap.fill(LONE_METHOD, 120), '', *lone_table(stored[LONE], labels)]
    return '\n'.join(lines) + '\n'


def series(stored, labels):
    """Returns the lines of the chart, as plot.times_by_machines() takes them."""
    lines = {}
    for count, name in zip(SERIES, SELECTIONS['chains-series']):
        for system, result in results_of(stored, name).items():
            lines.setdefault(labels[system], {})[count] = result.ends[-1], last_worker(name, result)
    return lines


def draw(file, stored, labels):
    title = 'Time until the last machine has a large layer, with a cache node on each machine'
    plot.times_by_machines(file, title, series(stored, labels))
