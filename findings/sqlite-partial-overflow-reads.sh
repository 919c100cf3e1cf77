#!/usr/bin/env bash
# SQLite 3.46.1 (in apsw 3.46.1.0) asks a VFS for parts of pages in the middle of a database file, and SQLite 3.44.2 (in
# apsw 3.44.2.0) does not. If pages have reserved bytes, the newer one reads each overflow page of a large value without
# them. A VFS that keeps a checksum in those bytes, and expects whole pages after the first, then fails on a valid file.
#
# Output seen, as the version and the sizes of the reads after page 1:
#   3.44.2 [4096]
#   3.46.1 [4088, 4096]
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/reads.py" <<'PYTHON'
import ctypes, sys
import apsw

RESERVE_BYTES = 38  # SQLITE_FCNTL_RESERVE_BYTES
sizes = set()

class File(apsw.VFSFile):
    def xRead(self, amount, offset):
        if offset >= 4096:
            sizes.add(amount)
        return super().xRead(amount, offset)

class Recording(apsw.VFS):
    def xOpen(self, name, flags):
        return File('', name, flags)

writer = apsw.Connection(sys.argv[1])
reserved = ctypes.c_int(8)
writer.file_control('main', RESERVE_BYTES, ctypes.addressof(reserved))
writer.execute('CREATE TABLE t(value); INSERT INTO t VALUES(zeroblob(40000))')
writer.close()
vfs = Recording('recording', '')
list(apsw.Connection(sys.argv[1], vfs='recording').execute('SELECT value FROM t'))
print(apsw.sqlite_lib_version(), [size for size in sorted(sizes) if size >= 4088])
PYTHON
for version in 3.44.2.0 3.46.1.0; do
  python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --only-binary :all: \
    --target "$work/$version" "apsw==$version"
  PYTHONPATH=$work/$version python3 "$work/reads.py" "$work/$version.db"
done | tee "$work/seen"
printf '3.44.2 [4096]\n3.46.1 [4088, 4096]\n' | diff - "$work/seen"
