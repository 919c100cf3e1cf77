"""Reads the SQLite database of a running node.

A node keeps its locks in memory, so another process that opens the file sees half-finished checkpoints.
"""

import contextlib
import pathlib
import shutil
import sqlite3
import tempfile

import verdicts

ATTEMPTS = 100
LOG_HEADER_BYTES = 32  # It changes whenever the log starts again from its beginning.


def read_log(file, size=-1):
    try:
        with open(f'{file}-wal', 'rb') as log:
            return log.read(size)
    except FileNotFoundError:
        return b''


def try_copy(file, copy):
    """The log is read last. Unless it has started again, it has every page that a checkpoint wrote meanwhile."""
    header = read_log(file, LOG_HEADER_BYTES)
    shutil.copyfile(file, copy)
    pathlib.Path(f'{copy}-wal').write_bytes(read_log(file))
    return read_log(file, LOG_HEADER_BYTES) == header


def query(file, sql):
    """Returns the rows of a query on a consistent copy of the database."""
    with tempfile.TemporaryDirectory(prefix='hansa-view-') as directory:
        copy = pathlib.Path(directory) / 'copy.db'
        verdicts.require_ready(any(try_copy(file, copy) for _ in range(ATTEMPTS)), f'{file} changes too quickly')
        with contextlib.closing(sqlite3.connect(copy)) as database:
            return database.execute(sql).fetchall()
