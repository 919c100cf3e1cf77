#!/usr/bin/env python3
"""Checks that features cost nothing until they are configured.

It measures the memory of an idle node and the CPU time of a manifest GET by tag, beside nginx and, if ZOT_BIN is set,
zot. --baseline adds an earlier version of Hansa. ./dev bench measures both among many
other cases.
"""

import statistics
import time

import idle
import loads
import peers as servers
import summary

HEADING = '## Idle memory and the cost of a request'
SETTLE_SECONDS, ROUNDS, SECONDS = 3, 5, 1
CPU_BAR, LOG_BAR, BASELINE_BAR = 1.5, 1.25, 1.05
QUIET_HANSA, QUIET_NGINX = 'hansa without the access log', 'nginx without the access log'


def table(memory, private, cpu, rate, earlier):
    changes = ''.join(
        f'With the access log, it is {cpu["hansa"] / cpu[f"hansa {name}"]:.2f}x that of {name} '
        f'(target {BASELINE_BAR}x).\n'
        for name in earlier
    )
    lines = ''.join(
        f'| {name} | {memory[name]:.1f} | {private[name]:.1f} | {cpu[name]:.1f} | '
        f'{cpu[name] / cpu["nginx"]:.2f}x | {rate[name]:,.0f} |\n'
        for name in memory
    )
    return f"""{HEADING}

`./dev bench footprint` starts the complete program with no optional feature configured. It reads the idle memory
after {SETTLE_SECONDS} s, and then requests a manifest by tag on {loads.CONNECTIONS} connections. Results are medians of {ROUNDS} alternating rounds.
Private memory (`RssAnon`) is the resident memory without the code of the program and its libraries.

| server | resident, MiB | private, MiB | CPU µs per GET | vs. nginx (target {CPU_BAR}x) | requests/s |
|---|---|---|---|---|---|
{lines}
The access log raises Hansa's CPU time to {cpu['hansa'] / cpu[QUIET_HANSA]:.2f}x (target {LOG_BAR}x).
{changes}"""


def measure(directory, earlier):
    peers = []
    try:
        for start in servers.starters():
            if start is not servers.start_registry:
                peers.append(start(directory))
        for name, program in earlier.items():
            peers.append(servers.start_hansa(directory, 'hansa-earlier', program=program))
            peers[-1].name = f'hansa {name}'
        peers.append(servers.start_hansa(directory, 'hansa-quiet', log={'level': 'warn'}))
        peers.append(servers.start_nginx(directory, 'nginx-quiet', logs=False))
        peers[-2].name, peers[-1].name = QUIET_HANSA, QUIET_NGINX
        time.sleep(SETTLE_SECONDS)
        memory = {peer.name: peer.resident() / servers.MIB for peer in peers}
        private = {peer.name: peer.private() / servers.MIB for peer in peers}
        paths = {peer.name: idle.store_manifest(peer, directory) for peer in peers}
        rounds = [{peer.name: loads.wrk(peer, paths[peer.name], SECONDS) for peer in peers} for _ in range(ROUNDS)]
    finally:
        for peer in peers:
            peer.stop()
    cpu, rate = (
        {name: statistics.median(one[name][key] for one in rounds) for name in memory} for key in ('cpu', 'wall')
    )
    rows = [
        summary.Row('CPU time to look up a tag', 'µs', cpu['hansa'], name, cpu[name], more_is_better=False)
        for name in ('nginx', QUIET_NGINX)
    ]
    if 'zot' in memory:
        rows.append(
            summary.Row(f'Look up a tag, {loads.CONNECTIONS} clients', 'requests/s', rate['hansa'], 'zot', rate['zot'])
        )
        for kind, size in (('Private', private), ('Resident', memory)):
            rows.append(
                summary.Row(
                    f'{kind} memory of an idle server', 'MiB', size['hansa'], 'zot', size['zot'], more_is_better=False
                )
            )
    return table(memory, private, cpu, rate, earlier), rows


if __name__ == '__main__':
    summary.run(__doc__, HEADING, 'footprint', measure, has_baseline=True)
