"""Helpers for tools that run work on all cores."""

import operator
import os


def workers():
    return int(os.environ.get('HANSA_JOBS') or len(os.sched_getaffinity(0)))


def add(first, second):
    """Adds two named tuples of the same type, field by field."""
    return type(first)(*map(operator.add, first, second, strict=True))
