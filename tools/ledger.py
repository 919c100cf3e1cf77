"""What long runs have done so far, so that they may be stopped and taken up again on another day or machine.

A ledger is the table at the end of a page of docs/: a row has a name, the fingerprint of the sources that were tried,
and sums. What was done on other sources does not count.
"""
import hashlib
import os
import re
import threading

ROW = re.compile(r'^\| `(\w+)` \| `(\w+)` \|((?: [\d,]+ \|)+)\n', re.MULTILINE)


def sources(folder, patterns):
    """The text of the .cc and .h files whose names without that ending match, but for tests."""
    files = {file for pattern in patterns for end in ('.cc', '.h') for file in folder.glob(pattern + end)}
    return ''.join(file.read_text() for file in sorted(files) if not file.stem.endswith('_test'))


def fingerprint(text):
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def plus(one, other):
    """Of two named tuples of numbers."""
    return one._make(a + b for a, b in zip(one, other))


def workers():
    """No more than cores: what waits for one looks like what hangs."""
    cores = len(os.sched_getaffinity(0))
    return min(cores, int(os.environ.get('HANSA_JOBS') or cores))


class Ledger:
    """For the threads of one process."""

    def __init__(self, file):
        self.file, self.lock = file, threading.Lock()

    def get(self, name, of_sources):
        """Its sums; none where nothing was done on these sources."""
        for row in ROW.findall(self.file.read_text()):
            if row[:2] == (name, of_sources):
                return [int(number) for number in re.findall(r'\d+', row[2].replace(',', ''))]
        return []

    def put(self, name, of_sources, sums):
        with self.lock:
            text = self.file.read_text()
            rows = [row[0] for row in ROW.finditer(text) if row[1] != name]
            rows.append(f'| `{name}` | `{of_sources}` |' + ''.join(f' {number:,} |' for number in sums) + '\n')
            new = self.file.with_suffix('.new')
            new.write_text(ROW.sub('', text) + ''.join(sorted(rows)))
            new.replace(self.file)
