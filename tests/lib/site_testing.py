"""Fixtures for paired sites (docs/design/sites.md)."""
import dataclasses
import json

import hansa_testing as ht

SITES = '/v2/_hansa/sites'
SECONDS = 120


@dataclasses.dataclass
class Site:
    """One node of a site. For a cluster, use Site(name, node.url, node.config)."""
    name: str
    url: str
    config_file: object
    server: object = None


def settings(more=None):
    config = {'http': {'auth': {'localUsers': True, 'apikey': True}}}
    ht.merge(config, more or {})
    return config


def site_of(name, server):
    return Site(name, f'http://127.0.0.1:{server.port}', server.config_file, server)


def start_site(case, name, config=None, **options):
    """Starts a single node with local users, but without a user. It stops at the end of the test `case`."""
    server = ht.Server(case.directory / name, config=settings(config), **options)
    return site_of(name, case.enterContext(server))


def run(site, *words, code=0):
    done = ht.run(ht.BINARY, 'sites', *words, site.config_file, check=False)
    assert code in (None, done.returncode), f'{site.name} {words}: exit {done.returncode}\n{done.stdout}{done.stderr}'
    return done


def command(site, *words, code=0):
    """Runs `hansa sites` and returns all that it printed. `code` is the expected exit code, or None for any."""
    done = run(site, *words, code=code)
    return done.stdout + done.stderr


def status(site):
    return json.loads(run(site, 'status', '--json', code=None).stdout)


def invite(primary, name):
    return run(primary, 'invite', name, '--name', primary.name, '--url', primary.url).stdout.strip()


def settle(*sites):
    """Waits until each site has the access of the primary. For the primary, it waits until all sites have."""
    for site in sites:
        command(site, 'wait', '--timeout', f'{SECONDS}s')


def pair(primary, secondary, *options):
    command(secondary, 'join', invite(primary, secondary.name), '--url', secondary.url, *options)
    settle(secondary)
