"""What a push costs any server that keeps P1, done here in one thread and with nothing around it: no network, no HTTP, no
database. Each returns this thread's CPU per unit of work, in the unit of the case that it stands beside."""
import hashlib
import os
import pathlib
import tempfile
import time

import loads

LOG_RECORD = bytes(4096)


def hashing():
    """SHA-256 of bytes that are in the processor's cache, by OpenSSL. CPU seconds for a GB."""
    piece, hasher = bytes(64 * 1024), hashlib.sha256()
    before = time.thread_time()
    for _ in range(loads.PUSH_BYTES // len(piece)):
        hasher.update(piece)
    return (time.thread_time() - before) / loads.PUSH_BYTES * 1e9


def syncing():
    """For each layer, configuration and manifest: a file is written, synced and renamed, its folder synced, and one page of
    a log overwritten and synced. CPU milliseconds for an image."""
    body = bytes(loads.SMALL_LAYER)
    with tempfile.TemporaryDirectory(prefix='hansa-floor-') as place:
        staging, blobs = pathlib.Path(place, 'staging'), pathlib.Path(place, 'blobs')
        staging.mkdir()
        blobs.mkdir()
        names = [(f'{staging}/{number}', f'{blobs}/{number}') for number in range(loads.IMAGES * (loads.LAYERS + 2))]
        folder, log = os.open(blobs, os.O_RDONLY), os.open(f'{place}/log', os.O_WRONLY | os.O_CREAT)
        os.write(log, LOG_RECORD)
        os.fsync(log)
        before = time.thread_time()
        for staged, named in names:
            file = os.open(staged, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
            os.write(file, body)
            os.fdatasync(file)
            os.close(file)
            os.rename(staged, named)
            os.fsync(folder)
            os.pwrite(log, LOG_RECORD, 0)
            os.fdatasync(log)
        spent = time.thread_time() - before
        os.close(folder)
        os.close(log)
    return spent / loads.IMAGES * 1e3
