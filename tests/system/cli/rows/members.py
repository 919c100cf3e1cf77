"""The operations of a cluster, on three voters and one further member."""

import json
import ssl
import urllib.request

import pytest

import cluster_testing
import hansa_testing
from command_rows import STATUS_MEASURES, STATUS_VARIES, Row, Site


class TlsMember(cluster_testing.tool.Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.url = self.url.replace('http:', 'https:')

    def is_ready(self):
        context = ssl.create_default_context(cafile=self.directory.parent.parent / 'tls/ca.crt')
        try:
            with urllib.request.urlopen(f'{self.url}/readyz', timeout=5, context=context):
                return True
        except cluster_testing.NO_ANSWER:
            return False

    def members(self):
        status = hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', '--json', self.config, check=False).stdout
        return json.loads(status or '{}').get('members', [])


class Members(cluster_testing.DisposableCluster):
    """Takes the place of the single server of a Site. The commands go to the first member."""

    def __init__(self, directory, tls):
        super().__init__(
            directory,
            extra={'http': {'tls': {'cert': str(tls.cert), 'key': str(tls.key)}, 'auth': {'localUsers': True}}},
        )
        self.tool.prepare(self.count, self.extra, TlsMember)
        self.tls, self.name, self.config_file = tls, self.nodes[0].name, self.nodes[0].config

    def __enter__(self):
        try:
            self.tool.up()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()


class ClusterSite(Site):
    def __init__(self, directory, other):
        super().__init__(directory, other)
        self.registry = Members(directory / 'cluster', self.registry.tls)


def settled(site, _name):
    cluster = site.registry
    cluster.settled()
    cluster.wait(lambda: 'avoidedPeers' not in cluster_testing.status_of(cluster.nodes[0]), 60, 'no peer is avoided')


def stoppable_member(site, _name):
    member = site.registry.nodes[2].name
    site.registry.wait(lambda: site.hansa('cluster', 'may-stop', member), 60, 'the member may stop')
    return {'member': member}


def lost_member(site, _name):
    cluster = site.registry
    node = cluster.tool.add(TlsMember, cluster.extra)
    cluster.start(node.number)
    cluster.wait(
        lambda: any(one['id'] == node.id and one['in_layout'] for one in cluster.nodes[0].members()), 60, 'it joins'
    )
    cluster.terminate(node.number)
    cluster.wait(
        lambda: any(one['id'] == node.id and not one['alive'] for one in cluster.nodes[0].members()), 60, 'it is down'
    )
    return {'member': node.name}


def member_after(verb):
    def before(site, name):
        cluster = site.registry
        if len(cluster.nodes[0].members()) == cluster.count:
            lost_member(site, name)  # A drain cannot finish while another member is down.
        site.hansa('cluster', verb, cluster.nodes[2].name)
        return {'member': cluster.nodes[2].name}

    return before


SITE = ClusterSite
MARKS = [pytest.mark.nightly]
ROWS = [
    Row('cluster may-stop {member}', before=stoppable_member),
    Row('cluster status', shows='3 members', varies=STATUS_VARIES, measures=STATUS_MEASURES, before=settled),
    Row('client-config podman', shows='[[registry.mirror]]'),
    Row('cluster clear-alarm', shows='cleared the alarm'),
    Row('cluster raise-format', shows='already has format'),
    Row('cluster forget {member}', before=lost_member, shows='removed member'),
    Row('cluster drain {member}', before=member_after('undrain'), shows='draining member'),
    Row('cluster undrain {member}', before=member_after('drain'), shows='cancelled the drain'),
    Row('cluster replicas 3', shows='assigned to 3 members'),
]
