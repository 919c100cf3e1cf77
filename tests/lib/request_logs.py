"""Helpers for tests that read what the logs and the metrics say about requests."""

import json

import hansa_testing

SECONDS = 30


def records(text, message):
    """Returns the complete lines of a log that have this message."""
    return [json.loads(line) for line in text.split('\n')[:-1] if f'"message":"{message}"' in line]


def line_of(read_log, request_id, message='HTTP API', **fields):
    """Waits for the first line with this ID, message and fields. `read_log` returns the text of the log."""

    def matching():
        wanted = fields | {'request_id': request_id}
        return [line for line in records(read_log(), message) if wanted.items() <= line.items()]

    assert request_id, 'the request has no ID'
    hansa_testing.wait_for(matching, SECONDS, f'the log has "{message}" for {request_id}')
    return matching()[0]


def samples(text):
    """Returns the samples of a scrape as {'name{labels}': value}."""
    pairs = (line.rsplit(' ', 1) for line in text.decode().splitlines() if not line.startswith('#'))
    return {name: float(value) for name, value in pairs}


def waited(metrics, phase):
    """Returns the seconds that all requests have waited in a phase."""
    return metrics[f'hansa_wait_duration_seconds_sum{{phase="{phase}"}}']
