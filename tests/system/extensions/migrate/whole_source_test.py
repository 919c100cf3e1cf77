"""Everything in a source either arrives under its own name, or is named and fails the import."""

import contextlib
import json
import shutil
import tarfile

import pytest

import bundles
import cluster_testing
import hansa_testing
import upstreams
import varied_content


@pytest.fixture
def registry(tmp_path):
    with hansa_testing.Server(tmp_path / 'server') as server:
        yield server


@pytest.fixture
def source(tmp_path):
    (tmp_path / 'source').mkdir()
    return tmp_path / 'source'


def packed(directory):
    return shutil.make_archive(directory, 'tar', directory)


in_both_forms = pytest.mark.parametrize('form', [str, packed], ids=['directory', 'archive'])


def run_import(registry, path, *options, code=0):
    done = hansa_testing.run(hansa_testing.BINARY, 'import', path, registry.config_file, *options, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stderr


def write_files(directory, files):
    for name, content in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)


def write_like_skopeo(directory, layer=b'layer'):
    manifest = json.dumps(cluster_testing.manifest_of(b'{}', [layer])).encode()
    blobs = {hansa_testing.sha256(blob).removeprefix('sha256:'): blob for blob in (b'{}', layer)}
    write_files(directory, blobs | {'manifest.json': manifest, 'version': b'Directory Transport Version: 1.1\n'})
    return hansa_testing.sha256(manifest)


def write_layout(directory, name='v1', seed=1):
    return hansa_testing.make_layout(directory, name, seed, layers=1, files=1, file_size=10)


def write_archive(path, name):
    bundle = bundles.Bundle()
    bundle.image(name.encode(), name)
    return bundle.write(path)


@in_both_forms
def test_the_same_name_at_two_hosts_needs_keep_host_even_with_overwrite(registry, source, form):
    images = {name: write_like_skopeo(source / name, name.encode()) for name in ('docker.io/v/x:1', 'quay.io/v/x:1')}
    assert run_import(registry, form(source), '--overwrite', code=1).count('add --keep-host') == 2
    assert bundles.contents(registry) == {}
    run_import(registry, form(source), '--keep-host')
    assert bundles.contents(registry) == images


def test_a_tag_of_two_exports_arrives_only_if_they_agree(registry, source):
    for day in ('monday', 'tuesday'):
        write_layout(source / day / 'app', 'x.io/app:latest', seed=day)
        unchanged = write_layout(source / day / 'db', 'x.io/db:latest')
    assert run_import(registry, source, '--overwrite', code=1).count('export only one of them') == 2
    assert bundles.contents(registry) == {'db:latest': unchanged}


def test_one_signature_does_not_replace_another(registry, source):
    bundle = bundles.Bundle()
    image = bundle.image(b'layer', 'x.io/app:1')['digest']
    for signature in (b'first', b'second'):
        bundle.image(signature, image.replace(':', '-') + '.sig')
    run_import(registry, bundle.write(source / 'signed.tar'), '--overwrite', code=1)
    assert bundles.contents(registry) == {'app:1': image}


def test_an_export_does_not_replace_a_tag_of_a_stored_repository(registry, source):
    write_layout(source / 'app')
    (source / 'app/.uploads').mkdir()
    write_like_skopeo(source / 'quay.io/app:v1')
    assert 'one by one' in run_import(registry, source, '--overwrite', code=1)
    assert bundles.contents(registry) == {}


@in_both_forms
def test_directories_above_the_host_change_no_name(registry, source, form):
    places = [
        'bundle/docker.io',
        'release-1.2/docker.io',
        'v1.x/images.d/localhost:5000',
        '2026.12.01/10.0.0.1',
        '.hidden/quay.io',
    ]
    images = {
        f'vendor.1/api:{tag}': write_like_skopeo(source / place / f'vendor.1/api:{tag}')
        for tag, place in enumerate(places)
    }
    images['team.1/app:1'] = write_like_skopeo(source / 'team.1/app:1')
    run_import(registry, form(source))
    assert bundles.contents(registry) == images


@in_both_forms
def test_a_path_with_two_possible_hosts_fails_and_both_readings_have_a_way_in(registry, source, form):
    images = {
        'app:1': write_like_skopeo(source / 'images.old/quay.io/app:1', b'app'),
        'example.com/api:1': write_like_skopeo(source / 'gcr.io/example.com/api:1', b'api'),
    }
    assert run_import(registry, form(source), code=1).count('its name may be') == 2
    assert bundles.contents(registry) == {}
    run_import(registry, source / 'images.old')
    run_import(registry, source / 'gcr.io/example.com/api:1', '--name', 'example.com/api:1')
    assert bundles.contents(registry) == images


@pytest.mark.parametrize('is_running', [True, False], ids=['running', 'stopped'])
def test_a_source_gets_no_blob_by_naming_its_digest(registry, source, is_running):
    secret = registry.push_blob('closed/app', b'secret')
    for name in ('closed/app', 'open/app'):
        write_like_skopeo(source / f'x.io/{name}:1', b'secret')
        (source / f'x.io/{name}:1' / secret.removeprefix('sha256:')).write_bytes(b'guess?')
    if not is_running:
        registry.stop()
    run_import(registry, source, code=1)
    if not is_running:
        registry.start()
    assert registry.request('HEAD', f'/v2/open/app/blobs/{secret}').status == 404


@in_both_forms
def test_a_copy_of_zots_directory_keeps_its_names(registry, source, form):
    image = write_layout(source / 'var/lib/zot/team/app')
    write_layout(source / 'var/lib/zot/team/app/.sync/unfinished')
    (source / 'var/lib/zot/cache.db').touch()
    run_import(registry, form(source))
    assert bundles.contents(registry) == {'team/app:v1': image}


def test_an_unpacked_docker_archive_arrives_from_a_subdirectory(registry, source):
    layer = bundles.write_tar(source.parent / 'layer', {'file': b''}).read_bytes()
    config = json.dumps({'rootfs': {'diff_ids': [hansa_testing.sha256(layer)]}}).encode()
    listing = json.dumps([{'Config': 'config', 'RepoTags': ['team/db:1'], 'Layers': ['first.tar']}]).encode()
    write_files(source / 'db', {'manifest.json': listing, 'config': config, 'first.tar': layer})
    write_layout(source / 'app')
    run_import(registry, source)
    assert set(bundles.contents(registry)) == {'app:v1', 'team/db:1'}


@in_both_forms
def test_whatever_else_may_hold_images_is_named(registry, source, form):
    good = write_layout(source / 'good')
    write_files(
        source,
        {
            'README.md': b'No image.',
            'site/index.json': b'{}',
            'good/manifest.json': b'[{"Conf',
            'storage/docker/registry/v2/repositories/app/_manifests/tags/1/current/link': b'',
        },
    )
    for write, lost in (
        (write_layout, 'no-index/index.json'),
        (write_layout, 'no-marker/oci-layout'),
        (write_like_skopeo, 'x.io/interrupted:1/manifest.json'),
    ):
        write((source / lost).parent)
        (source / lost).unlink()
    for name in ('more.tar', 'no-extension'):
        write_archive(source / name, 'x.io/more:1')
    write_like_skopeo(source.parent / 'outside')
    (source / 'x.io/linked:1').symlink_to(source.parent / 'outside')

    said = run_import(registry, form(source), code=1)
    expected = [
        'good: manifest.json',
        'storage/',
        'no-index',
        'no-marker',
        'interrupted:1',
        'more.tar',
        'no-extension',
        'linked:1',
    ]
    assert [name for name in expected if name not in said] == []
    assert said.count('not imported') == len(expected), said
    assert bundles.contents(registry) == {'good:v1': good}


def test_the_takeover_of_zots_directory_names_a_repository_without_its_index(source):
    for name in ('good', 'damaged'):
        write_layout(source / name)
    (source / 'damaged/index.json').unlink()
    with hansa_testing.Server(source.parent / 'server', root=source):
        assert 'damaged/: has parts of images' in (source / 'imported').read_text()


def test_joined_archives_are_refused(registry, source):
    first, second = (write_archive(source / name, f'x.io/{name}:1') for name in ('first', 'second'))
    (source / 'concatenated').write_bytes(first.read_bytes() + second.read_bytes())
    with tarfile.open(first, 'a') as appended, tarfile.open(second) as other:
        for member in other:
            appended.addfile(member, other.extractfile(member))
    for archive in (source / 'concatenated', first):
        assert 'index.json twice' in run_import(registry, archive, code=1)
    assert bundles.contents(registry) == {}


@pytest.fixture
def stored(source):
    """Pushes to a docker-registry whose storage is `source`. It has a moved tag, an index and a referrer."""
    with (
        upstreams.DockerRegistry(source.parent / 'old', root=source) as old,
        contextlib.closing(cluster_testing.Node(f'http://{old.name}')) as client,
    ):
        content = varied_content.Content(client)
        content.push_image('team/app', ['latest'], 'replaced')
        content.push_image('team/app', [], 'referrer', subject=content.push_image('team/app', ['latest'], 'current'))
        content.push_index('team/app', hansa_testing.OCI_INDEX, content.push_image('team/app', [], 'platform'))
        yield content


def test_storage_with_pushes_by_digest_as_in_harbor_is_refused(registry, source, stored):
    successor = stored.push_image('team/app', [], 'successor')['digest']
    said = run_import(registry, source, code=1)
    assert successor in said and 'hansa import https://HOST' in said
    assert bundles.contents(registry) == {}


def test_storage_of_gitlab_with_a_database_is_refused(registry, source, stored):
    write_files(source, {'docker/registry/lockfiles/database-in-use': b'{}'})
    assert 'database-in-use exists' in run_import(registry, source, code=1)


def test_storage_without_a_sign_of_a_database_arrives_with_a_warning(registry, source, stored):
    assert 'Harbor and GitLab keep theirs in a database' in run_import(registry, source)


def test_a_lost_tag_and_a_layout_beside_the_storage_are_named(registry, source, stored):
    write_layout(source / 'exported')
    (source / 'docker/registry/v2/repositories/team/app/_manifests/tags/multi/current/link').unlink()
    said = run_import(registry, source, code=1)
    assert 'exported/' in said and 'the tag multi' in said
