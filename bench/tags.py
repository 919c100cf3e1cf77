#!/usr/bin/env python3
"""Measures the first and the last page of a repository with 20,000 tags, with the requests that the web UI sends."""

import json
import statistics
import sys

import bulk_load
import hansa_testing
import namespace_testing
import progress
import report
import scale_cluster
import scale_requests
import search_catalog

HEADING = '## A repository with many tags'
TAGS, REPEATS, TARGET_MS = 20_000, 11, 300
PAGE_SIZE = 25
VIEWS = {
    'recently pushed': ('PUSH_TIME', ''),
    'by name': ('NATURAL_ASC', ''),
    'filtered, by size': ('SIZE', 'a'),
}
INTRODUCTION = f"""{HEADING}

`./dev bench tags` fills one repository with {TAGS:,} images, each with a commit hash as its tag. A page is the web UI's
query for {PAGE_SIZE} images, and then its request for the rules on their tags. Times are medians of {REPEATS} rounds on loopback, so
they are a little more than the server's. The target is {TARGET_MS} ms.

"""


def load_page(client, order, text, offset):
    """Returns the number of images on all pages."""
    found = scale_requests.send_query(
        client, scale_requests.tagged_images(bulk_load.LARGE, order, text, offset, PAGE_SIZE)
    )
    names = [tag for image in found['Results'] for tag in image['Tags']]
    assert len(found['Results']) == min(PAGE_SIZE, found['Page']['TotalCount'] - offset), found['Page']
    answer = client.expect(200, 'GET', scale_requests.tag_marks(bulk_load.LARGE, names))
    assert len(json.loads(answer.body)['tags']) == len(names)
    return found['Page']['TotalCount']


def measure(directory):
    backup = bulk_load.write_backup(directory / 'backup', bulk_load.Catalog(TAGS, uniform=True))
    config = bulk_load.login_config(directory / 'node') | search_catalog.ENABLED
    hansa_testing.merge(config, {'extensions': {'metrics': {'enable': True}}})
    server = hansa_testing.Server(directory / 'node', config=config)
    server.config_file.write_text(json.dumps(server.config))
    scale_cluster.restore(hansa_testing.BINARY, backup.directory, server.config_file)
    lines = []
    with server:
        url = f'http://127.0.0.1:{server.port}'
        scale_cluster.wait_search(url, TAGS)
        client = namespace_testing.Client(url)
        for view, (order, text) in VIEWS.items():
            total = load_page(client, order, text, 0)
            for page, offset in (('first', 0), ('last', (total - 1) // PAGE_SIZE * PAGE_SIZE)):
                times = [progress.seconds_of(load_page, client, order, text, offset) * 1e3 for _ in range(REPEATS)]
                median = statistics.median(times)
                if median > TARGET_MS:
                    print(f'MISSED: the {page} page, {view}, takes {median:.0f} ms', file=sys.stderr)
                lines.append(
                    [f'{page} page, {view}', f'{total:,}', *map(progress.cell, (median, max(times), TARGET_MS))]
                )
        client.close()
    return INTRODUCTION + progress.markdown(['page', 'images', 'ms', 'slowest, ms', 'target, ms'], lines)


if __name__ == '__main__':
    report.run(__doc__, HEADING, measure)
