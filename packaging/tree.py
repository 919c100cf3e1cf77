"""A set of files whose archive depends only on their names, modes and content."""

import dataclasses
import gzip
import io
import pathlib
import posixpath
import tarfile


@dataclasses.dataclass
class Entry:
    kind: bytes  # tarfile.REGTYPE, DIRTYPE or SYMTYPE
    mode: int
    content: bytes | pathlib.Path = b''  # A file is read only when it is needed.
    target: str = ''
    owner: int = 0

    def open(self):
        return io.BytesIO(self.content) if isinstance(self.content, bytes) else self.content.open('rb')

    def read(self):
        with self.open() as file:
            return file.read()

    def size(self):
        return len(self.content) if isinstance(self.content, bytes) else self.content.stat().st_size


class Tree:
    """Paths are relative. Parent directories are implied."""

    def __init__(self):
        self.entries = {}

    def put(self, path, entry):
        if (parent := posixpath.dirname(path)) and parent not in self.entries:
            self.directory(parent)
        self.entries[path] = entry

    def directory(self, path, mode=0o755, owner=0):
        self.put(path, Entry(tarfile.DIRTYPE, mode, owner=owner))

    def file(self, path, content, mode=0o644):
        """`content` is text, bytes, or the pathlib.Path of a file."""
        self.put(path, Entry(tarfile.REGTYPE, mode, content.encode() if isinstance(content, str) else content))

    def link(self, path, target):
        self.put(path, Entry(tarfile.SYMTYPE, 0o777, target=target))

    def include(self, directory, other):
        for path, entry in other.entries.items():
            self.put(posixpath.join(directory, path), entry)

    def files(self):
        return {path: entry for path, entry in sorted(self.entries.items()) if entry.kind == tarfile.REGTYPE}

    def write_directory(self, root):
        """Writes the files of a tree that has no links. Directories that exist already keep their mode."""
        for path, entry in sorted(self.entries.items()):
            place = root / path
            if entry.kind == tarfile.DIRTYPE:
                place.mkdir(entry.mode, parents=True, exist_ok=True)
            else:
                place.write_bytes(entry.read())
                place.chmod(entry.mode)

    def write_tar(self, output, time):
        with tarfile.open(fileobj=output, mode='w', format=tarfile.GNU_FORMAT, copybufsize=1 << 20) as archive:
            for path, entry in sorted(self.entries.items()):
                header = tarfile.TarInfo(path)
                header.type, header.mode, header.linkname, header.mtime = entry.kind, entry.mode, entry.target, time
                header.uid = header.gid = entry.owner
                header.size = entry.size()
                with entry.open() as content:
                    archive.addfile(header, content)


def compressing(file, level):
    """Returns a gzip stream into `file` whose header has no name and no time."""
    return gzip.GzipFile(filename='', mode='wb', fileobj=file, compresslevel=level, mtime=0)


def compressed(text):
    return gzip.compress(text.encode(), 9, mtime=0)  # Debian requires level 9. Python 3.15 defaults to 6.
