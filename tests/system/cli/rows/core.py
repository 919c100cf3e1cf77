"""The commands that exist without extensions.

A single node refuses the operations of a cluster. They succeed in members.py and bucket.py.
"""

from command_rows import STATUS_MEASURES, STATUS_VARIES, Row


def prepare(site):
    site.push('app', 'v1')
    site.hansa('gc')


ROWS = [
    Row('gc', shows='retention removed 0 tags'),
    Row('gc --dry-run', shows='nothing was removed'),
    Row('gc --undo --repository app', shows='restored 0 manifests'),
    Row('scrub --rate "1.5 GiB"', shows='0 corrupt'),
    Row('read-only on --reason moving', shows='read-only is on: moving'),
    Row('read-only status', shows='read-only is'),
    Row('read-only off', shows='read-only is off'),
    Row('cluster status', shows='healthy: single node', varies=STATUS_VARIES, measures=STATUS_MEASURES),
    Row('cluster status --jobs', shows='gc-clock', varies=[r'(?m) (idle|running) .*$'], measures=STATUS_MEASURES),
    Row('cluster raise-format', shows='already has format'),
    Row('cluster checkpoint', shows='only to nodes on a bucket', code=1),
    *(
        Row(f'cluster {words}', shows='not part of a cluster', code=1)
        for words in ('drain n1', 'undrain n1', 'forget n1', 'may-stop n1', 'replicas 3', 'clear-alarm')
    ),
    Row('client-config podman', shows='a single node needs no mirrors', code=1),
]
