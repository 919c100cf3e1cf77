"""Selects and orders the tests, and isolates the pytest workers from each other."""

import fcntl
import os
import pathlib
import signal
import socket
import tempfile

import pytest

import cluster
import cost_recording
import hansa_testing

FIRST_PORT, PORTS_PER_WORKER, MAX_WORKERS = 15_000, 500, 32
BASIC = pathlib.Path(__file__).parent.joinpath('system/basic.txt').read_text().splitlines()


def is_basic(item):
    name = item.nodeid.removeprefix('tests/system/')
    return any(line and name.startswith(line) for line in BASIC) and not any(
        line and f'!{name}'.startswith(line) for line in BASIC
    )


def pytest_addoption(parser):
    parser.addoption('--nightly', action='store_true', help='also select the nightly tests, without the full volumes')
    parser.addoption('--tier', choices=('basic', 'integration'), help='select the tests of basic.txt, or all others')
    parser.addoption('--costs', type=pathlib.Path, help="write each test's CPU time to this file")


def pytest_ignore_collect(collection_path, config):
    """Saves each worker of the basic tier the import of the files that have none of its tests."""
    if config.getoption('tier') != 'basic' or not collection_path.name.endswith('_test.py'):
        return None
    name = str(collection_path.relative_to(config.rootpath)).removeprefix('tests/system/')
    return None if any(line and (name.startswith(line) or line.startswith(name)) for line in BASIC) else True


def deselect(config, items, unwanted):
    config.hook.pytest_deselected(items=[item for item in items if unwanted(item)])
    items[:] = [item for item in items if not unwanted(item)]


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if not (hansa_testing.FULL or config.getoption('nightly')):
        deselect(config, items, lambda item: item.get_closest_marker('nightly'))
    if tier := config.getoption('tier'):
        deselect(config, items, lambda item: is_basic(item) != (tier == 'basic'))
    # Workers take whole classes in this order. Short tests at the end keep every worker busy until the run is over.
    slow = {item.parent for item in items if item.get_closest_marker('slow')}
    exclusive = {item.parent for item in items if item.get_closest_marker('exclusive')}
    items.sort(
        key=lambda item: (
            item.parent in exclusive,
            item.parent not in slow,
            not {'cluster', 'bucket'} & {item.path.parent.name, *item.path.stem.split('_')},
        )
    )


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_protocol(item):
    """Makes an exclusive test wait until no other test runs. This file serves as the lock."""
    with open(__file__, 'rb') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX if item.get_closest_marker('exclusive') else fcntl.LOCK_SH)
        yield


@pytest.fixture(autouse=True)
def forget_logins():
    """Keeps the default registry of a test that runs `hansa login` from the next test."""
    yield
    pathlib.Path(os.environ['HANSA_LOGINS_FILE']).unlink(missing_ok=True)


def hide_logins_of_developer(config):
    directory = tempfile.TemporaryDirectory(prefix='hansa-logins-')
    config.add_cleanup(directory.cleanup)
    os.chmod(directory.name, 0o755)  # Some tests run commands as another user.
    os.environ['HANSA_LOGINS_FILE'] = f'{directory.name}/logins.json'
    for name in ('HANSA_REGISTRY', 'REGISTRY_AUTH_FILE'):
        os.environ.pop(name, None)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.skipped and item.config.getoption('tier') == 'basic':
        report.outcome, report.longrepr = 'failed', f'a test of basic.txt must not be skipped: {report.longrepr[2]}'


def pytest_terminal_summary(terminalreporter):
    """Lists skipped tests by name; pytest's own summary gives only a file and a line."""
    for report in terminalreporter.stats.get('skipped', []):
        terminalreporter.line(f'SKIPPED {report.nodeid} - {report.longrepr[2].removeprefix("Skipped: ")}')


def reserve_worker_number(lock):
    """Returns a number that no other worker on this machine has, including the workers of other pytest runs.

    The reservation is the name of an abstract socket, so the kernel releases it however the worker exits.
    """
    for number in range(MAX_WORKERS):
        try:
            lock.bind(f'\0hansa-test-worker-{number}')
            return number
        except OSError:
            continue
    raise RuntimeError(f'{MAX_WORKERS} test workers are already running on this machine')


def terminate_children():
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    os.killpg(0, signal.SIGTERM)


def record_costs(config):
    if path := config.getoption('costs'):
        config.pluginmanager.register(cost_recording.Meter())
        if not hasattr(config, 'workerinput'):
            config.pluginmanager.register(cost_recording.Table(path))


def pytest_configure(config):
    """Gives this worker and its child processes their own session, ports and network namespace names."""
    if hasattr(config, 'workerinput'):
        # Linux divides CPU time between sessions (autogroup), and every cluster node and etcd has its own session. In
        # one shared session, all workers and their servers together would get only as much as a single node.
        os.setsid()
        config.add_cleanup(terminate_children)  # the terminal's Ctrl-C no longer reaches them
    record_costs(config)
    hide_logins_of_developer(config)
    # OpenSSL 3.0 would parse the system's whole bundle in each process. It still finds these authorities in their
    # directory.
    os.environ['SSL_CERT_FILE'] = os.devnull
    os.environ.setdefault('GOGC', '400')  # The many short-lived Go programs then spend less time on collections.
    if not (hansa_testing.FULL or config.getoption('nightly')):
        cluster.Node.environment = {'GOMAXPROCS': '1'}  # Its etcd wakes fewer threads, which saves a fifth of its time.
    lock = socket.socket(socket.AF_UNIX)
    config.add_cleanup(lock.close)
    number = reserve_worker_number(lock)
    first = FIRST_PORT + number * PORTS_PER_WORKER
    os.environ['HANSA_PORT_RANGE'] = f'{first}-{first + PORTS_PER_WORKER - 1}'
    os.environ['HANSA_NETNS_PREFIX'] = f'hansa{number}'
    os.environ['PYTHONPATH'] = os.pathsep.join(map(str, config.getini('pythonpath')))
