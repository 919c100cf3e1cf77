"""A fake wall clock for child processes, based on libfaketime and controlled through a file.

Monotonic clocks and statically linked programs such as etcd are not affected. A ThreadSanitizer build hangs at startup
under libfaketime.
"""

import pathlib
import subprocess

LIBRARY = next(iter(sorted(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'))), None)
SECONDS = 1  # time until a process sees a new offset
# libfaketime 0.9.10 can stop the timers of Boost.Asio for good. They are monotonic, so they go directly to the kernel.
REAL_TIMERS = """
#include <sys/syscall.h>
#include <unistd.h>
int timerfd_settime(int fd, int flags, const void* value, void* old) {
  return syscall(SYS_timerfd_settime, fd, flags, value, old);
}
"""


class FakeClock:
    def __init__(self, file):
        self.file = pathlib.Path(file)
        self.set('+0')

    def set(self, offset):
        """Sets the offset from real time, for example '+20d', '-50m' or '+0'."""
        new = self.file.with_suffix('.new')
        new.write_text(offset + '\n')
        new.replace(self.file)

    def environment(self):
        """Returns the environment variables that make a process use this clock, or {} if libfaketime is missing."""
        if not LIBRARY:
            return {}
        timers = self.file.with_suffix('.so')
        if not timers.exists():
            command = ['g++', '-shared', '-fPIC', '-x', 'c', '-', '-o', timers]
            subprocess.run(command, input=REAL_TIMERS, text=True, check=True)
        return {
            'LD_PRELOAD': f'{timers}:{LIBRARY}',
            'FAKETIME_TIMESTAMP_FILE': str(self.file),
            'FAKETIME_DONT_FAKE_MONOTONIC': '1',
            'FAKETIME_CACHE_DURATION': str(SECONDS),
        }
