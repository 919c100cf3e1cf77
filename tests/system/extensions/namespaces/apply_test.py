"""Tests `hansa apply` as a pipeline uses it, pending members, and robots with scopes. All tests share one node."""

import contextlib
import hashlib
import json
import os
import re
import secrets
import types

import jsonschema
import pytest
import yaml

import containers
import hansa_testing
import login_testing
import namespace_testing
import openid_provider
from namespace_testing import NAMESPACES, ROOT, call, ok, password_of, refusal, rights

GUIDE = 'manage-teams-from-git.md'
USERS = '/v2/_hansa/admin/users'
DRIFT = 3
WITH_HASH = 'name: bad\nrobots: [{name: ci, role: reader, secretHash: "%s"}]'


@pytest.fixture(scope='module')
def site(tmp_path_factory):
    directory, port = tmp_path_factory.mktemp('apply'), hansa_testing.free_port()
    url = f'http://127.0.0.1:{port}'
    with contextlib.ExitStack() as stack:
        provider = stack.enter_context(openid_provider.Provider(directory / 'provider', [url]))
        config = provider.config(url)
        hansa_testing.merge(config, {'http': {'auth': {'localUsers': True}}, 'extensions': {'search': {}}})
        hansa_testing.merge(config, {'log': {'audit': str(directory / 'audit.log')}})
        node = hansa_testing.Server(directory / 'node', config=config, port=port)
        node.start()
        stack.callback(node.stop)
        namespace_testing.create_root(node.config_file)
        create_user(url, 'ann')

        def hansa(*words, code=0, **options):
            done = hansa_testing.run(hansa_testing.BINARY, *words, node.config_file, check=False, **options)
            assert done.returncode == code, done.stdout + done.stderr
            return done.stdout + done.stderr

        def apply(document, *words, **options):
            return hansa('apply', '-f', '-', *words, stdin=json.dumps(document), **options)

        def log_in(account):
            visitor = openid_provider.Visitor()
            visitor.log_in(url, account)
            return login_testing.session_of(visitor, url)

        yield types.SimpleNamespace(
            url=url, node=node, provider=provider, hansa=hansa, apply=apply, log_in=log_in, directory=directory
        )


def create_user(url, name):
    ok(url, 'POST', USERS, {'name': name, 'password': f'{name}-secret'})


def exists(site, name):
    response = call(site.url, 'GET', f'{NAMESPACES}/{name}')
    return response.status == 200 and 'deletedAt' not in response.json


def members_of(site, name):
    return ok(site.url, 'GET', f'{NAMESPACES}/{name}')['members']


def new_secret():
    return 'hrs_' + secrets.token_hex(32)


def hash_of(secret):
    return 'sha256:' + hashlib.sha256(secret.encode()).hexdigest()


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def test_directories_streams_and_a_mounted_config_map_are_applied_and_drift_has_its_exit_code(site, tmp_path):
    mounted = tmp_path / 'mounted'
    write(mounted / '..2027_01_05', {'a.yaml': '---\nname: d1\n---\n# Empty.\n---\nnamespaces: [{name: d2}]\n---\n'})
    write(mounted / '..2027_01_05', {'more/b.json': '{"name": "d3"}', 'README.md': 'not: [yaml'})
    (mounted / '..data').symlink_to('..2027_01_05')
    for name in ('a.yaml', 'more', 'README.md'):
        (mounted / name).symlink_to(f'..data/{name}')
    write(tmp_path, {'c.yml': 'name: d4'})
    words = ('apply', '-f', mounted, '-f', tmp_path / 'c.yml')
    assert site.hansa(*words, '--dry-run', code=DRIFT).count('would be created') == 4
    assert not exists(site, 'd1')
    site.hansa(*words)
    assert site.hansa(*words, '--dry-run') == ''.join(f'd{number}: unchanged\n' for number in range(1, 5))
    assert ok(site.url, 'GET', f'{NAMESPACES}/d2')['managedBy'] == 'a.yaml'
    site.hansa('namespaces', 'update', 'd3', '--public')
    assert '~ visibility: public -> private' in site.hansa(*words, '--dry-run', code=DRIFT)
    site.hansa('namespaces', 'update', 'd2', '--managed-by', '')
    assert 'managedBy' not in ok(site.url, 'GET', f'{NAMESPACES}/d2')


@pytest.mark.parametrize(
    ('name', 'text', 'error'),
    [
        ('z.yaml', 'name: ok\n---\nname: bad\nmembers:\n  - {user: ann, role: owner}\n  - user: x\n    role: reader',
         r'z.yaml:6: namespace bad: members\[1\].user: there is no user "x".*source.*openid:oidc'),
        ('z.yaml', 'namespaces:\n  - name: ok\n  - name: bad\n\n    visibilty: public', 'z.yaml:5: .*visibilty'),
        ('z.yaml', 'name: bad\nrobots:\n  - name: ci\n', r'z.yaml:3: .*robots\[0\].role'),
        ('z.yaml', 'name: bad\nretention:\n  - keepTags:\n      - patterns: [a]\n        pushedWithin: 3', 'yaml:5: '),
        ('z.json', '{"name": "bad", "description": "\\ud83d\\ude00",\n\t"quota": true}', 'z.json:2: .*quota'),
        ('z.yaml', '\nname: first', 'z.yaml:2: .*listed twice; see also .*a.yaml:1'),
        ('z.yaml', 'namespaces: []\nconfirm: true', 'z.yaml:2: must have'),
        ('z.yaml', '- name: bad', 'z.yaml:1: must have'),
        ('z.yaml', 'namespaces:\n  - name: ok\n  - 7', 'z.yaml:3: '),
        ('z.yaml', 'name: ok\n---\nname: [bad\n', 'z.yaml: not valid YAML: line 3, column 7: this bracket is never'),
        ('z.yaml', '{name: ok},', 'z.yaml: not valid YAML: line 1.*stray'),
        ('z.yaml', 'name: bad\nrobots:\n  - {name: ci, role: reader, secret: {env: UNSET}}', 'z.yaml:3: .*is not set'),
        ('z.yaml', 'name: bad\nrobots: [{name: ci, role: reader, secret: hrs_literal}]', 'z.yaml:2: .*do not write'),
        ('z.yaml', 'name: bad\nrobots: [{name: ci, role: reader, secretHash: hrs_literal}]', 'z.yaml:2: .*sha256:'),
        ('z.yaml', 'name: bad\nrobots: [{name: ci, role: reader, secret: {file: hrs_literal}}]', ':2: .*unreadable'),
        ('z.yaml', WITH_HASH % hash_of(''), 'empty secret'),
        ('z.yaml', WITH_HASH % hash_of('hrs_'), 'empty secret'),
        ('z.yaml', 'name: bad\nrobots:\n  - {name: ci, role: reader, scopes: []}', 'z.yaml:3: .*scopes: is empty'),
        ('z.yaml', 'name: bad\nrobots:\n  - name: ci\n    role: reader\n    scopes:', 'z.yaml:5: .*scopes: is empty'),
        ('z.YAML', 'name: bad\nquota: 100Gi', 'z.YAML:2: .*such as 100GiB'),
        ('z.yaml', ''.join(f'---\nname: n{number}\n' for number in range(1000)), 'more than 1000 namespaces'),
        ('d/' * 9 + 'z.yaml', 'name: deep', 'more than 8 directories deep'),
    ],
    ids=lambda value: value[:24],
)  # fmt: skip
def test_one_mistake_changes_nothing_and_is_named_with_its_file_and_line(site, tmp_path, name, text, error):
    write(tmp_path, {'a.yaml': 'name: first', name: text})
    output = site.hansa('apply', '-f', tmp_path, code=1)
    assert re.search(error, output), output
    assert 'hrs_literal' not in output
    assert not exists(site, 'first')


def test_a_directory_without_files_or_with_too_many_entries_is_refused(site, tmp_path):
    assert 'has no .yaml' in site.hansa('apply', '-f', tmp_path, code=1)
    write(tmp_path, {'a.yaml': '# Nothing.'})
    assert 'contains no key' in site.hansa('apply', '-f', tmp_path, code=1)
    for number in range(10_000):
        os.link(tmp_path / 'a.yaml', tmp_path / str(number))
    assert 'more than 10000 entries' in site.hansa('apply', '-f', tmp_path, code=1)


def test_a_robot_that_the_file_omits_is_deleted_only_with_the_flag(site):
    team = {'name': 'keep', 'robots': []}
    site.apply(team)
    robot = namespace_testing.create_robot(site.url, 'keep', 'by-hand', 'reader')
    for words, code in ((['--dry-run'], DRIFT), ([], 0), (['--confirm'], 0)):
        assert re.search('! robot by-hand: .*--delete-robots', site.apply(team, *words, code=code))
        assert rights(site.url, 'keep/app', robot) == 'r'
    full = team | {'robots': [{'name': f'r{number}', 'role': 'reader'} for number in range(50)]}
    assert 'more than 50' in site.apply(full, code=1)
    assert '- robot by-hand' in site.apply(team, '--delete-robots')
    assert rights(site.url, 'keep/app', robot) == ''


def test_a_file_shortens_a_history_with_content_only_with_a_confirmation(site):
    site.apply({'name': 'past', 'history': {'keepContentFor': '90d'}})
    digest = namespace_testing.push(site.url, 'past/app')
    ok(site.url, 'DELETE', f'/v2/past/app/manifests/{digest}')
    assert 'shortens the history, which needs --confirm' in site.apply({'name': 'past'}, '--dry-run', code=DRIFT)
    assert re.search('standard input:1: .*keepContentFor', site.apply({'name': 'past'}, code=1))
    assert '2160h -> 336h' in site.apply({'name': 'past'}, '--confirm')


def test_prune_lists_the_omitted_namespaces_and_deletes_the_empty_ones_of_a_file(site):
    site.apply({'namespaces': [{'name': 'p-empty'}, {'name': 'p-full'}]})
    namespace_testing.push(site.url, 'p-full/app')
    namespace_testing.create_namespace(site.url, 'p-hand')
    listed = json.loads(site.hansa('namespaces', 'list', '--json'))
    listed['namespaces'] = [one for one in listed['namespaces'] if not re.match('p-', one['name'])]
    listed['namespaces'].append({'name': 'p-listed'})
    assert 'p-empty' not in site.apply(listed)
    assert '--confirm deletes it' in site.apply(listed, '--prune', '--dry-run', code=DRIFT)
    planned = site.apply(listed, '--prune', '--confirm', '--dry-run', code=DRIFT)
    assert re.search('p-empty: would be deleted\n.*\np-full.*\n.*has images.*\np-hand.*\n.*no file has', planned)
    assert exists(site, 'p-empty')
    assert 'would delete all' in site.apply({'namespaces': []}, '--prune', code=1)
    site.apply(listed, '--prune', '--confirm')
    assert [exists(site, f'p-{name}') for name in ('empty', 'full', 'hand', 'listed')] == [False, True, True, True]
    site.hansa('namespaces', 'restore', 'p-empty')

    site.apply({'name': 'p-final', 'history': {'keepContentFor': '0s'}})
    assert 'could not be restored' in site.apply(listed, '--prune')
    assert exists(site, 'p-final')
    site.apply(listed, '--prune', '--confirm')
    assert not exists(site, 'p-final')


def test_secrets_come_from_a_vault_and_are_printed_only_on_request(site, tmp_path):
    given = {name: new_secret() for name in ('env', 'file', 'hash', 'hashfile')}
    write(tmp_path, {'secret': given['file'] + '\n', 'hash': hash_of(given['hashfile']) + '\n'})
    fields = {
        'env': {'secret': {'env': 'VAULTED'}},
        'file': {'secret': {'file': str(tmp_path / 'secret')}},
        'hash': {'secretHash': hash_of(given['hash'])},
        'hashfile': {'secret': {'file': str(tmp_path / 'hash')}},
    }

    def apply(*words, secret=given['env'], **options):
        robots = [{'name': name, 'role': 'reader'} | more for name, more in fields.items()]
        return site.apply({'name': 'vault', 'robots': robots}, *words, env=os.environ | {'VAULTED': secret}, **options)

    def works(name, secret):
        return rights(site.url, 'vault/app', login_testing.basic(f'robot/vault/{name}', secret)) == 'r'

    for weak in ('hrs_' + 'x' * 31, 'hrs_' + 'x' * 129, 'x' * 64):
        assert 'xxx' not in apply(secret=weak, code=1)
    assert 'hrs_' not in apply('--show-secrets')
    assert all(works(*one) for one in given.items())
    assert apply('--dry-run') == 'vault: unchanged\n'
    for name, words in (('text', []), ('json', ['--json'])):
        fields[name] = {}
        assert 'hrs_' not in apply(*words)
    fields['shown'] = {}
    assert works('shown', re.search(r'hrs_\w+', apply('--show-secrets'))[0])

    first, second, third = given['env'], new_secret(), new_secret()
    fields['env']['keepOldFor'] = '7d'
    assert '~ robot env: new secret' in apply(secret=second)
    assert [works('env', one) for one in (first, second)] == [True, True]
    rotated = ok(site.url, 'POST', f'{NAMESPACES}/vault/robots/env/secret', {})['secret']
    for leaked in (first, second):
        assert 'has been replaced' in apply(secret=leaked)
        assert [works('env', one) for one in (leaked, rotated)] == [False, True]
    apply('--dry-run', secret=second, code=DRIFT)
    del fields['env']['keepOldFor']
    apply(secret=third)
    assert [works('env', one) for one in (rotated, third)] == [False, True]
    assert 'hrs_' not in (site.directory / 'audit.log').read_text() + site.node.complete_log()


def test_no_file_brings_back_the_secret_of_a_deleted_or_renamed_robot(site):
    def apply(name, secret, *words, **options):
        robot = {'name': name, 'role': 'reader', 'secretHash': hash_of(secret)}
        output = site.apply({'name': 'leak', 'robots': [robot]}, *words, **options)
        return output, rights(site.url, 'leak/app', login_testing.basic(f'robot/leak/{name}', secret)) == 'r'

    first, second, third = new_secret(), new_secret(), new_secret()
    assert apply('ci', first)[1]
    assert apply('ci', second)[1]
    assert not apply('renamed', first)[1]
    site.hansa('robots', 'delete', 'leak/ci')
    for leaked in (first, second):
        output, works = apply('ci', leaked, '--show-secrets')
        assert ('stays invalid' in output, 'hrs_' in output, works) == (True, False, False)
    apply('ci', second, '--dry-run', '--delete-robots', code=DRIFT)
    assert apply('ci', third)[1]
    assert apply('moved', third, '--delete-robots')[1]
    assert apply('moved', third, '--dry-run') == ('leak: unchanged\n', True)
    assert not apply('moved', 'hrs_' + 'x' * 31)[1]


def test_a_pending_member_binds_once_and_only_to_its_source(site):
    name = 'nina@example.org'
    member = {'user': name, 'source': 'openid:oidc', 'role': 'writer'}
    teams = {'namespaces': [{'name': team, 'members': [member]} for team in ('hire', 'hire2')]}
    assert 'writer, pending until the first login' in site.apply(teams)
    assert members_of(site, 'hire') == [member | {'pending': True}]
    assert site.hansa('apply', '-f', '-', '--dry-run', stdin=site.hansa('namespaces', 'export', 'hire'))

    create_user(site.url, name)
    assert rights(site.url, 'hire/app', password_of(name)) == ''
    ok(site.url, 'DELETE', f'{USERS}/{name}')

    site.provider.change(first=openid_provider.person('nina'))
    session = site.log_in('first')
    assert [rights(site.url, f'{team}/app', session) for team in ('hire', 'hire2')] == ['rw', 'rw']
    assert members_of(site, 'hire') == [member]
    assert 'pending writer -> writer' in (site.directory / 'audit.log').read_text()
    site.apply(teams, '--dry-run')

    # She leaves. An owner removes her from one team, but the file still names her in both.
    site.hansa('auth', 'release', '--user', name)
    site.hansa('namespaces', 'remove-member', 'hire2', '--user', name)
    assert site.apply(teams).count(f'{name} is a stale member') == 2
    site.apply(teams, '--dry-run', code=DRIFT)
    site.provider.change(first=None, second=openid_provider.person('nina'))
    successor = site.log_in('second')
    site.apply(teams)
    for team in ('hire', 'hire2'):
        assert (members_of(site, team), rights(site.url, f'{team}/app', successor)) == ([member | {'stale': True}], '')


def test_a_pending_owner_is_no_owner_yet_and_a_former_name_is_invited_only_by_hand(site):
    lou = {'user': 'lou', 'source': 'local', 'role': 'owner'}
    site.apply({'name': 'later', 'members': [{'user': 'ann', 'role': 'owner'}]})
    assert 'last owner' in site.apply({'name': 'later', 'members': [lou]}, code=1)
    site.apply({'name': 'later', 'members': [lou]}, '--confirm')
    for _ in range(2):
        create_user(site.url, 'lou')
        assert ok(site.url, 'GET', f'{NAMESPACES}/later', None, password_of('lou'))['role'] == 'owner'
        ok(site.url, 'DELETE', f'{USERS}/lou')
        site.hansa('namespaces', 'remove-member', 'later', '--user', 'lou')
        assert ok(site.url, 'PUT', f'{NAMESPACES}/later/members', lou)['members'] == [lou | {'pending': True}]


def test_the_scopes_of_a_robot_hold_for_tokens_mounts_the_catalog_and_the_search(site):
    url, robots = site.url, f'{NAMESPACES}/narrow/robots'
    namespace_testing.create_namespace(url, 'narrow')
    for name in ('app', 'base', 'hidden'):
        namespace_testing.push(url, f'narrow/{name}', blob=json.dumps({'name': name}).encode())
    for scopes in (['admin'], ['repository:app:pull'], ['repository:narrow/app:read'], ['repository:narrow:pull'] * 33):
        assert refusal(call(url, 'POST', robots, {'name': 'ci', 'role': 'reader', 'scopes': scopes})) == (400, 'scopes')
    words = ('--scope', 'repository:narrow/app:*', '--scope', 'repository:narrow/base:pull')
    robot = namespace_testing.login_of(
        json.loads(site.hansa('robots', 'create', 'narrow/ci', '--role', 'writer', *words, '--json'))
    )
    asked = ' '.join(f'repository:narrow/{name}:*' for name in ('app', 'base', 'hidden'))
    token = login_testing.fetch_token(url, robot, asked.replace(' ', '%20'))

    def mount(source, credential):
        digest = hansa_testing.sha256(json.dumps({'name': source}).encode())
        path = f'/v2/narrow/app/blobs/uploads/?mount={digest}&from=narrow/{source}'
        return call(url, 'POST', path, None, credential).status

    def found(credential):
        query = '{RepoListWithNewestImage{Results{Name}}}'
        results = ok(url, 'GET', f'/v2/_zot/ext/search?query={query}', None, credential)['data']
        return sorted(one['Name'] for one in results['RepoListWithNewestImage']['Results'])

    for credential in (robot, token):
        assert [rights(url, f'narrow/{name}', credential) for name in ('app', 'base', 'hidden')] == ['rw', 'r', '']
        assert (mount('base', credential), mount('hidden', credential)) == (201, 202)
    for credential in (robot, login_testing.fetch_token(url, robot, 'registry:catalog:*')):
        assert ok(url, 'GET', '/v2/_catalog', None, credential)['repositories'] == ['narrow/app', 'narrow/base']
    assert 'narrow/hidden' in found(ROOT)
    assert found(robot) == ['narrow/app', 'narrow/base']
    assert call(url, 'GET', f'{NAMESPACES}/narrow/repositories', None, robot).status == 404
    assert b'scopes of this robot' in call(url, 'GET', '/v2/narrow/hidden/tags/list', None, robot).body
    assert 'scopes' in site.hansa('can-i', 'pull', 'narrow/hidden', '--as', 'robot/narrow/ci', code=1)
    assert 'repository:narrow/base:pull' in site.hansa('robots', 'list', 'narrow')

    exported = json.loads(site.hansa('namespaces', 'export', 'narrow', '--json'))
    site.apply(exported, '--dry-run')
    exported['namespaces'][0]['robots'][0]['scopes'] = ['repository:narrow/app:pull']
    site.apply(exported)
    assert [rights(url, f'narrow/{name}', token) for name in ('app', 'base')] == ['r', '']
    site.hansa('robots', 'update', 'narrow/ci', '--no-scopes')
    assert rights(url, 'narrow/hidden', token) == 'rw'


def test_a_printed_robot_is_accepted_but_not_with_its_secret_or_with_a_malformed_expiry(site):
    namespace_testing.create_namespace(site.url, 'printed')
    robot = ok(site.url, 'POST', f'{NAMESPACES}/printed/robots', {'name': 'ci', 'role': 'reader'})
    secret = robot.pop('secret')

    def apply(**more):
        entry = {'name': 'printed', 'robots': [robot | more]}
        return call(site.url, 'POST', '/v2/_hansa/apply', {'namespaces': [entry]})

    assert apply().json['namespaces'][0]['result'] == 'unchanged'
    assert refusal(apply(secret=secret)) == (400, 'namespaces[0].robots[0].secret')
    assert refusal(apply(expiresAt='2099-01-01T00:00:00Z\0Z')) == (400, 'namespaces[0].robots[0].expiresAt')


def test_the_schema_accepts_the_files_of_the_guides_and_has_the_fields_of_the_parser(site, tmp_path):
    schema = json.loads(hansa_testing.run(hansa_testing.BINARY, 'namespaces', 'schema').stdout)
    jsonschema.Draft7Validator.check_schema(schema)
    validator = jsonschema.Draft7Validator(schema)
    (example,) = containers.code_blocks(GUIDE, 'yaml')
    write(tmp_path, {'web.yaml': example})
    site.hansa('apply', '-f', tmp_path, env=os.environ | {'WEB_CI_SECRET': new_secret()})
    blocks = [example, site.hansa('namespaces', 'export')]
    for guide in ('set-up-a-team.md', 'migrate-from-another-registry.md'):
        blocks += containers.code_blocks(guide, 'yaml')
    for block in blocks:
        document = yaml.safe_load(block)
        validator.validate(document if 'namespaces' in document else {'name': 'web'} | document)
    for mistake in ({'rules': [{'immutableTag': ['a']}]}, {'members': [{'role': 'owner'}]}, {'name': 'Web'}):
        assert not validator.is_valid({'namespaces': [{'name': 'web'} | mistake]})

    def parsed_fields(entry):
        output = site.apply({'name': 'web'} | entry, '--dry-run', code=1)
        return set(re.search('the fields are (.*)', output)[1].split(', '))

    fields = schema['definitions']['namespace']['properties']
    assert parsed_fields({'x': 1}) == set(fields)
    assert parsed_fields({'history': {'x': 1}}) == set(fields['history']['properties'])
    assert parsed_fields({'members': [{'x': 1}]}) == set(fields['members']['items']['properties'])
    assert parsed_fields({'robots': [{'x': 1}]}) | {'secret'} == set(fields['robots']['items']['properties'])
