"""Writes a backup of many CI images for `hansa restore`, which loads them much faster than pushes would.

The program under test takes one real push and backs it up. The records of that push are the templates for all images,
so the loader follows changes of their fields. The images have no links, as after garbage collection. Only their
manifests are distinct files: layers and configurations come from a pool. docs/design/backup.md describes the format.
"""

import collections
import concurrent.futures
import contextlib
import functools
import json
import os
import shutil
import threading

import backup_testing
import ci_images
import hansa_testing
import namespace_testing
import progress

NAMESPACES = ('team0', 'team1')
IMAGES_PER_REPOSITORY, LARGE_SHARE = 20, 10
BASES, POOL = 5, 100
ACTIVITY_ENTRIES = 100_000  # The default of extensions.history.maxChanges.
SEGMENT_BYTES = 1 << 20
QUOTA = {'maxBytes': 100 << 30}
# Retention must order the tags of every repository, but removes none.
RETENTION = [{'repositories': ['**'], 'keepTags': [{'mostRecentlyPushedCount': 1_000_000}]}]
compact = json.JSONEncoder(separators=(',', ':'), sort_keys=True).encode


def login_config(directory):
    """Returns the settings that make namespace_testing.ROOT an administrator."""
    directory.mkdir(parents=True, exist_ok=True)
    hansa_testing.htpasswd(directory / 'htpasswd', {'root': 'root-secret'})
    return {
        'http': {
            'auth': {'htpasswd': {'path': str(directory / 'htpasswd')}},
            'accessControl': {
                'adminPolicy': {'users': ['root'], 'actions': hansa_testing.ALL_ACTIONS},
                'metrics': {'users': ['root']},
            },
        }
    }


def repository_name(index):
    return f'{NAMESPACES[index % len(NAMESPACES)]}/app-{index:06}'


LARGE, SMALL = repository_name(0), repository_name(1)


@functools.cache
def pooled(make, number):
    return make(f'pool {number}')


class Catalog:
    """Computes each image from its number. The first tenth is in the repository LARGE.

    With `uniform`, all images are in that repository and share all their blobs, and the namespaces have no rules.
    With `copies`, the other repositories have copies of its images, which leaves a tenth of the files.
    """

    def __init__(self, images, uniform=False, copies=False):
        self.images, self.uniform = images, uniform
        self.large = images if uniform else images // LARGE_SHARE
        self.distinct = self.large if copies else images
        self.repositories = 1 if uniform else images // IMAGES_PER_REPOSITORY

    def image(self, number):
        """Returns the name of the repository and the ci_images.Image."""
        index = (
            0
            if number < self.large
            else 1 + (number - self.large) * (self.repositories - 1) // (self.images - self.large)
        )
        base = index % BASES if number < self.distinct else 0
        number %= self.distinct
        own = 0 if self.uniform else number
        blobs = (
            pooled(ci_images.configuration, own % POOL),
            *ci_images.base(base),
            pooled(ci_images.layer, own % POOL),
            pooled(ci_images.layer, POOL + own // POOL % POOL),
        )
        return repository_name(index), ci_images.image_of(str(number), blobs)


class Backup:
    """Replaces the entries of the only generation in a directory."""

    def __init__(self, directory):
        self.directory, self.segment, self.segments, self.totals = directory, bytearray(), [], collections.Counter()
        (self.file,) = (directory / 'generations').iterdir()
        self.generation = json.loads(self.file.read_text())
        for prefix in range(256):
            (directory / f'blobs/sha256/{prefix:02x}').mkdir(exist_ok=True)

    def path(self, digest):
        return f'{self.directory}/{backup_testing.file_of(digest)}'

    def take_records(self):
        """Yields the keys and the values (dicts or text) of the original generation, and deletes its segments."""
        for digest in self.generation['segments']:
            with open(self.path(digest), 'rb') as file:
                while line := file.readline():
                    if line.startswith(b'r '):
                        key_size, value_size = map(int, line.split()[2:])
                        key, value = file.read(key_size).decode(), file.read(value_size + 1).decode()[:-1]
                        yield key, json.loads(value) if value.startswith('{') else value
            os.unlink(self.path(digest))

    def store(self, blob):
        with open(self.path(blob.digest), 'wb') as file:
            file.write(blob.data)

    def add_blob(self, repository, blob):
        self.store(blob)
        self.totals.update(blobs=1, bytes=len(blob.data))
        self.segment += f'b {repository} {blob.digest} {len(blob.data)}\n'.encode()

    def add_record(self, key, value, revision=1):
        if len(self.segment) >= SEGMENT_BYTES:
            self.end_segment()
        text = value if isinstance(value, str) else compact(value)
        self.totals['records'] += 1
        self.segment += f'r {revision} {len(key)} {len(text)}\n{key}{text}\n'.encode()

    def end_segment(self):
        blob, self.segment = ci_images.blob(self.segment), bytearray()
        self.store(blob)
        self.segments.append(blob.digest)

    def finish(self, **totals):
        self.end_segment()
        generation = {**self.generation, **self.totals, **totals, 'segments': self.segments}
        del generation['checksum']
        self.file.write_text(compact(generation | {'checksum': hansa_testing.sha256(compact(generation).encode())}))

    @contextlib.contextmanager
    def linking(self, data_directory):
        """Meanwhile gives a new node hard links to all blobs, so that the restore and the replication copy few."""
        ended = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            linked = pool.submit(self.link_blobs, data_directory, ended)
            try:
                yield
            finally:
                ended.set()
        linked.result()

    def link_blobs(self, data_directory, ended):
        # A new node refuses a directory with blobs. It is past that check once it has stored one or is ready.
        while not ended.is_set() and not any(data_directory.glob('blobs/sha256/*/*')):
            ended.wait(0.1)
        segments = {os.path.basename(self.path(digest)) for digest in self.segments}
        for source in progress.counted(list((self.directory / 'blobs/sha256').iterdir()), 'directories are linked'):
            target = data_directory / source.relative_to(self.directory)
            target.mkdir(parents=True, exist_ok=True)
            for name in set(os.listdir(source)) - segments:
                with contextlib.suppress(FileExistsError):
                    os.link(f'{source}/{name}', f'{target}/{name}')


def back_up_one_push(directory, catalog, program):
    place = directory.with_suffix('.template')
    rules = {} if catalog.uniform else {'quota': QUOTA, 'retention': RETENTION}
    with hansa_testing.Server(place, config=login_config(place), program=program) as server:
        for name in NAMESPACES:
            namespace_testing.create_namespace(f'http://127.0.0.1:{server.port}', name, **rules)
        with ci_images.Pusher(server.port, namespace_testing.ROOT) as pusher:
            pusher.push(*catalog.image(0))
        hansa_testing.run(program, 'backup', directory, server.config_file)
    shutil.rmtree(place)


def records_of(templates, repository, image, age_ms):
    """Returns the manifest record, the tag record and the activity entry, each with its key."""
    manifest, digest = templates['manifest'], image.manifest.digest
    operation, when = os.urandom(12).hex(), manifest['when'] - age_ms
    stamp = {'op': operation, 'when': when}
    references = [
        [role, blob.digest, len(blob.data), *rest]
        for (role, _, _, *rest), blob in zip(manifest['refs'], image.blobs, strict=True)
    ]
    own = {'refs': references, 'size': len(image.manifest.data), 'first': when, 'ann': {ci_images.REVISION: image.tag}}
    change = {'in': repository, 'changes': [{'tags': [image.tag], 'to': digest}]}
    return [
        (f'manifest/{repository}@{digest}', {name: own.get(name, value) for name, value in manifest.items()} | stamp),
        (f'tag/{repository}:{image.tag}', templates['tag'] | stamp | {'d': digest}),
        (f'activity/{when:014}-{operation}-00', templates['activity'] | stamp | change),
    ]


def write_backup(directory, catalog, program=hansa_testing.BINARY):
    """Returns the Backup of a Catalog in a new directory."""
    back_up_one_push(directory, catalog, program)
    backup, templates, listed = Backup(directory), {}, set()
    for key, value in backup.take_records():
        kind = key.partition('/')[0]
        if kind in ('manifest', 'tag', 'repository', 'link', 'activity'):
            templates[kind] = value  # The last activity entry is that of the push.
        else:
            backup.add_record(key, value)
    for index in range(catalog.repositories):
        backup.add_record(f'repository/{repository_name(index)}', templates['repository'])
    for number in progress.counted(range(catalog.images), 'images are written'):
        repository, image = catalog.image(number)
        for blob in (image.manifest, *set(image.blobs) - listed) if number < catalog.distinct else ():
            backup.add_blob(repository, blob)
        listed.update(image.blobs)
        age = catalog.images - number
        manifest, tag, activity = records_of(templates, repository, image, age)
        for key, value in (manifest, tag, activity) if age <= ACTIVITY_ENTRIES else (manifest, tag):
            backup.add_record(key, value, number + 1)
    backup.finish(repositories=catalog.repositories, tags=catalog.images)
    return backup
