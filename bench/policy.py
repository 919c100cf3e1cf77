#!/usr/bin/env python3
"""Compares the CPU time of a pull under requireSignature and denySeverity with that of a pull under no rule.

The image is signed and scanned, so the verdicts are known. HANSA_BENCH_QUICK=1 shortens the runs.
"""
import os
import statistics

import cluster_cost
import hansa_testing as ht
import policy_testing as pt
import report
import scan_testing as st
import trust_testing as tt

HEADING = '## Cost of pull rules'
ROUNDS, SECONDS = (1, 1) if os.environ.get('HANSA_BENCH_QUICK') else (3, 2)
CPU_BAR = 2
REPOSITORIES = ('open', 'guarded')


def measure(directory):
    config = tt.config(directory)
    for more in (st.config(), pt.rules({'repositories': ['guarded'], 'requireSignature': True, 'denySeverity': 'HIGH'})):
        ht.merge(config, more)
    with ht.Server(directory / 'server', config=config) as server:
        key, (manifest, blobs) = tt.new_key(), st.image({'bash': '5.2-1'})
        tt.manage(server, 'POST', tt.COSIGN, tt.public_pem(key))
        st.push_databases(server)
        for name in REPOSITORIES:
            image = st.push(server, name, 'v1', manifest, blobs)
            tt.attach(server, name, image, tt.bundle(key, image))
            st.wait_scanned(server, name, 'v1')

        def cpu(path):
            assert server.request('GET', path).status == 200
            return cluster_cost.load(f'http://127.0.0.1:{server.port}', path, [server.process.pid], {}, SECONDS)[0]

        rows = []
        for request, path in (('manifest', 'manifests/v1'), ('small layer', f'blobs/{ht.sha256(blobs[1])}')):
            runs = [[cpu(f'/v2/{name}/{path}') for name in REPOSITORIES] for _ in range(ROUNDS)]
            without, under = map(statistics.median, zip(*runs))
            rows.append(f'| {request} | {without:.1f} | {under:.1f} | {under / without:.2f}x |')
    return f'''{HEADING}

`./dev bench policy` repeats the GETs of one signed and scanned image on one node. The target is at most {CPU_BAR}x. A node
reuses an approval for a second, or until the next write to the registry.

| GET | CPU µs without a rule | CPU µs under both rules | relative |
|---|---|---|---|
''' + '\n'.join(rows) + '\n'


if __name__ == '__main__':
    report.run(__doc__, HEADING, measure)
