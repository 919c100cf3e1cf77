"""Measures the minimum work of a durable push (P1), on one thread and without network, HTTP or database.

Each function returns this thread's CPU time per unit of work, in the unit of the corresponding case.
"""
import hashlib
import os
import pathlib
import tempfile
import time

import loads

LOG_RECORD = bytes(4096)


def hashing():
    """Returns the CPU seconds per GB of OpenSSL's SHA-256, for data in the processor's cache."""
    piece, hasher = bytes(64 * 1024), hashlib.sha256()
    before = time.thread_time()
    for _ in range(loads.PUSH_BYTES // len(piece)):
        hasher.update(piece)
    return (time.thread_time() - before) / loads.PUSH_BYTES * 1e9


def syncing():
    """Returns the CPU milliseconds to store an image. For each layer, configuration and manifest, it writes, syncs and
    renames a file, syncs the directory, and overwrites and syncs one page of a log."""
    body = bytes(loads.SMALL_LAYER)
    with tempfile.TemporaryDirectory(prefix='hansa-floor-') as place:
        staging, blobs = pathlib.Path(place, 'staging'), pathlib.Path(place, 'blobs')
        staging.mkdir()
        blobs.mkdir()
        names = [(f'{staging}/{number}', f'{blobs}/{number}') for number in range(loads.IMAGES * (loads.LAYERS + 2))]
        directory, log = os.open(blobs, os.O_RDONLY), os.open(f'{place}/log', os.O_WRONLY | os.O_CREAT)
        os.write(log, LOG_RECORD)
        os.fsync(log)
        before = time.thread_time()
        for staged, named in names:
            file = os.open(staged, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
            os.write(file, body)
            os.fdatasync(file)
            os.close(file)
            os.rename(staged, named)
            os.fsync(directory)
            os.pwrite(log, LOG_RECORD, 0)
            os.fdatasync(log)
        spent = time.thread_time() - before
        os.close(directory)
        os.close(log)
    return spent / loads.IMAGES * 1e3
