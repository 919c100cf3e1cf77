"""The commands auth, trust, scan, sync, cache and suspended."""

import json

import hansa_testing
import mirror_testing
import scan_testing
import trust_testing
from command_rows import ROOT, Row


def configure(config, site):
    hansa_testing.merge(config, scan_testing.config(path='/absent/trivy'))
    hansa_testing.merge(
        config,
        mirror_testing.sync_config({'urls': [f'http://{site.other.name}'], 'onDemand': True, 'tlsVerify': False}),
    )


def prepare(site):
    (site.directory / 'cosign.pub').write_bytes(trust_testing.public_pem(trust_testing.new_key()))
    new_key(site)
    new_session(site)
    new_cache_credential(site)


def new_key(site, _name=None):
    return {'id': site.request('POST', '/zot/auth/apikey', {'label': 'laptop'})['uuid']}


def new_session(site, _name=None):
    site.registry.request('GET', '/v2/', headers={'X-ZOT-API-CLIENT': 'zot-ui'}, user=ROOT)
    return {'id': site.request('GET', '/zot/auth/sessions')['sessions'][0]['id']}


def new_cache_credential(site, _name=None):
    created = site.hansa('cache', 'create', '--site', 'berlin', '--url', f'https://{site.registry.name}', '--json')
    return {'id': json.loads(created)['id']}


def new_trusted_key(site, _name):
    added = site.hansa('trust', 'add', '--cosign', site.directory / 'cosign.pub', '--name', 'release', '--json')
    return {'id': json.loads(added)['keys'][0]['id'][:12]}


def new_upstream_image(site, name):
    site.other.push_image(f'library/{name}', 'v1', seed=name)


ROWS = [
    Row('auth keys --user root', shows='laptop'),
    Row('auth sessions', shows='root'),
    Row('auth revoke --key {id}', before=new_key, shows='revoked 1 API key'),
    Row('auth revoke --session {id}', before=new_session, shows='revoked 1 session'),
    Row('auth revoke --key unknown', code=1, shows='no API key'),
    Row('auth release --user {name}', shows='was not bound'),
    Row('auth release --user root', code=1, shows='is a local user'),
    Row('auth routes', shows='/v2/_hansa/admin/apikeys'),
    Row('auth rotate --revoke-old', shows='true', varies=[r'(?m)^\S+(?= +true)', r'"id":"[^"]+"']),
    Row('auth signing-keys', shows='true'),
    Row('trust add --cosign {directory}/cosign.pub --name release', shows='until extensions.trust.cosign is true'),
    Row('trust list', shows='release'),
    Row('trust remove --id {id}', before=new_trusted_key, shows='removed:'),
    Row('scan findings --severity high', shows='affected images: 0'),
    Row('scan status', shows='no trivy'),
    Row('scan retry', shows='will be repeated'),
    Row('scan update', shows='will be checked'),
    Row('sync status', shows='on demand'),
    Row(
        'sync run library/{name}:v1',
        before=new_upstream_image,
        shows='1 tag copied',
        varies=[r'[\d.]+ (Ki)?B', r'"fetchedBytes":\d+'],
    ),
    Row('sync run Unknown', code=1, shows='neither an upstream nor a repository'),
    Row('sync explain library/absent', shows='library/absent is free'),
    Row('sync caches', shows='CACHE OF'),
    Row('sync set-kind library/absent hosted', shows='1 repository would change'),
    Row('sync set-kind library/absent other', code=1, shows='must be hosted, cache or free'),
    Row('sync resolve library/absent keep', shows='no stale tag matches'),
    Row('sync resolve library/absent other', code=1, shows='must be upstream or keep'),
    Row('cache list', shows='berlin'),
    Row('cache revoke --id {id}', before=new_cache_credential, shows='revoked'),
    Row('suspended list', shows='0 suspended'),
]
