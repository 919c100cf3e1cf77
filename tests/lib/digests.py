"""Computes digests, and can remember those of large blobs.

A test hashes the same blob for its push, its manifest and each pull. Without SHA instructions in the processor, that
takes far longer than a comparison with the remembered bytes, which gives the same result.
"""

import hashlib

MIN_BYTES = 16 * 1024
SAMPLE_BYTES = 64

max_bytes = 0  # of all remembered blobs; the benchmarks remember none
remembered = {}  # {(algorithm, size, first bytes): (blob, digest)}; each use is atomic, so threads need no lock
remembered_bytes = 0


def hex_of(algorithm, data):
    global remembered_bytes
    if type(data) is not bytes or not MIN_BYTES <= len(data) <= max_bytes:
        return hashlib.new(algorithm, data).hexdigest()
    key = algorithm, len(data), data[:SAMPLE_BYTES]
    known, digest = remembered.get(key, (None, None))
    if known == data:
        return digest
    digest = hashlib.new(algorithm, data).hexdigest()
    if remembered_bytes + len(data) > max_bytes:
        remembered.clear()
        remembered_bytes = 0
    remembered[key] = data, digest
    remembered_bytes += len(data)
    return digest
