"""Fails each test that has seen wrong or lost data, whatever became of the exception."""

import pytest

import digests
import verdicts

digests.max_bytes = 96 * 1024 * 1024


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    report = yield
    seen, verdicts.wrong_data[:] = list(verdicts.wrong_data), []
    if seen:
        text = '\n'.join(seen[:10])
        if report.failed:
            report.sections.append(('wrong or lost data', text))
        else:
            report.outcome, report.longrepr = 'failed', f'wrong or lost data was ignored:\n{text}'
    return report
