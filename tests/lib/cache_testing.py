"""Fixtures for tests of cache nodes."""

import base64
import functools
import json

import hansa_testing

MIB = 1024 * 1024
SECONDS = 60
METRICS = {'extensions': {'metrics': {'enable': True}}}


def create(config_file, site, *options, program=hansa_testing.BINARY):
    """Creates a credential on the store node with this configuration. Returns its fields, which include `join`."""
    return json.loads(
        hansa_testing.run(program, 'cache', 'create', '--json', '--site', site, *options, config_file).stdout
    )


def revoke(config_file, credential, check=True):
    hansa_testing.run(hansa_testing.BINARY, 'cache', 'revoke', '--id', credential['id'], config_file, check=check)


def status(config_file):
    return json.loads(
        hansa_testing.run(hansa_testing.BINARY, 'cluster', 'status', '--json', config_file, check=False).stdout
    )


def listed(config_file, site):
    """Returns the URLs of the site's nodes in the cluster status."""
    return {node['url'] for node in status(config_file)['cache_nodes'] if node['site'] == site}


def field(**members):
    """Returns the value of a header field of the cache protocol."""
    return base64.urlsafe_b64encode(json.dumps(members).encode()).decode().rstrip('=')


def basic(login):
    return {'Authorization': 'Basic ' + base64.b64encode(login.encode()).decode()}


def sample(metrics, name):
    """Returns the value of `name`, which includes any labels, in the response of /metrics."""
    values = dict(line.rsplit(' ', 1) for line in metrics.body.decode().splitlines() if not line.startswith('#'))
    return float(values[name])


def sent_by_store(metrics):
    """Returns the bytes of blobs that have left a store node, by any route."""
    return sample(metrics, 'hansa_cache_gateway_sent_bytes_total') + sample(metrics, 'hansa_blob_sent_bytes_total')


def await_sent(scrape, at_least):
    """Returns the sum of sent_by_store() for the responses of `scrape()`. A store node counts a transfer only after
    its last byte, so this waits for `at_least` bytes."""

    def total():
        return sum(map(sent_by_store, scrape()))

    hansa_testing.wait_for(lambda: total() >= at_least, SECONDS, f'the store nodes have counted {at_least} bytes')
    return total()


class CacheNode(hansa_testing.Server):
    def __init__(self, directory, credential, config=None, **options):
        settings = {'role': 'cache', 'cache': {'join': credential['join'], 'stopDelay': '0s'}} | METRICS
        super().__init__(directory, config=json.loads(json.dumps(settings)), **options)
        hansa_testing.merge(self.config, config or {})
        self.url = f'{"https" if self.tls else "http"}://127.0.0.1:{self.port}'

    def metric(self, name):
        return sample(self.request('GET', '/metrics'), f'hansa_cache_node_{name}')

    def files(self):
        return [file for file in (self.root / '_cache-node/blobs').iterdir() if file.name != 'probe']

    def has(self, digest):
        return any(file.name.endswith(digest.removeprefix('sha256:')) for file in self.files())


def ranked(nodes, digest):
    """Returns the nodes in the order of src/base/rendezvous.h for a blob. The first one is its owner."""

    def score(key, candidate):
        x = key ^ candidate
        x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9 % 2**64
        x = (x ^ x >> 27) * 0x94D049BB133111EB % 2**64
        return x ^ x >> 31

    def seed(name):
        return functools.reduce(score, name.encode(), len(name))

    return sorted(nodes, key=lambda node: score(seed(digest), seed(node.url)), reverse=True)


def await_site(nodes):
    """Waits until each node knows all of them and no other."""
    hansa_testing.wait_for(
        lambda: all(node.metric('site_nodes') == len(nodes) for node in nodes), SECONDS, 'the site has formed'
    )
