#!/usr/bin/env python3
"""Measures the server time of the pages of vulnerabilities, for 30 teams with 20,000 images.

The images and their scan results are restored from a generated backup, so no scanner runs.
"""

import contextlib
import functools
import json
import random
import statistics
import time

import bulk_load
import ci_images
import hansa_testing
import namespace_testing
import progress
import report
import scale_cluster
import scan_testing
import search_catalog
import team_findings
from team_findings import SHARED

HEADING = '## Vulnerabilities by team'
TEAMS, REPOSITORIES, IMAGES = 30, 300, 20_000
REPORTS, FINDINGS, ADVISORIES = 2000, 100, 3000
REPEATS, TARGET_MS, PAGE = 15, 300, 25
INTERNAL = 'hansa__internal'
SEVERITIES = ('UNKNOWN', 'LOW', 'MEDIUM', 'HIGH', 'CRITICAL')
OVERVIEW = '/v2/_hansa/vulnerabilities'
# As in ui/src/api/vulnerabilities.ts.
ADVISORY = (
    'query ($image: String!, $text: String) {result: CVEListForImage(image: $image, searchedCVE: $text) {CVEList {'
    'Id Severity Title Reference PackageList {Name PackagePath InstalledVersion FixedVersion} Description}}}'
)


def repository_name(index):
    return f'team{index % TEAMS:02}/app-{index // TEAMS}'


def image_of(number):
    """Returns the name of the repository and the image. The first repository has a tenth of all images."""
    blobs = (bulk_load.pooled(ci_images.configuration, 0), *ci_images.base(0))
    index = 0 if number < IMAGES // 10 else number % REPOSITORIES
    return repository_name(index), ci_images.image_of(str(number), blobs)


def config(directory, trivy):
    settings = bulk_load.login_config(directory)
    hansa_testing.merge(settings, scan_testing.config(path=str(trivy)))
    return settings


def back_up_one_scan(directory):
    """Returns the Backup of a registry with the namespaces and one scanned image, and the report of that image."""
    scanner = team_findings.Scanner(directory / 'scanner')
    repository, image = image_of(0)
    scanner.report(image.manifest.digest, {SHARED: 'CRITICAL'})
    with hansa_testing.Server(directory / 'template', config=config(directory, scanner.path)) as server:
        url = f'http://127.0.0.1:{server.port}'
        for team in range(TEAMS):
            namespace_testing.create_namespace(url, repository_name(team).split('/')[0])
        with ci_images.Pusher(server.port, namespace_testing.ROOT) as pusher:
            pusher.push(repository, image)
        with contextlib.closing(namespace_testing.Client(url)) as client:
            scan_testing.push_databases(client)
            found = scan_testing.wait_scanned(client, repository, image.tag)
        hansa_testing.run(hansa_testing.BINARY, 'backup', directory / 'backup', server.config_file)
    return bulk_load.Backup(directory / 'backup'), found['findings'][0]


def add_report(backup, templates, finding, number):
    """Stores a report with the manifest that keeps it, and returns the fields of a result that has it."""
    others = sorted(random.Random(number).sample(range(1000, 1000 + ADVISORIES), FINDINGS - 1))
    findings = [finding, *(finding | {'id': f'CVE-2030-{one}', 'severity': SEVERITIES[one % 5]} for one in others)]
    content = ci_images.blob(json.dumps({'findings': findings}).encode())
    role, _, _, media_type, *rest = templates['referrer']['refs'][0]
    descriptor = hansa_testing.descriptor('application/vnd.hansa.scan.v1', content.data)
    body = {'schemaVersion': 2, 'mediaType': hansa_testing.OCI_MANIFEST, 'config': descriptor, 'layers': []}
    referrer = ci_images.blob(json.dumps(body).encode())
    for blob in (content, referrer):
        backup.add_blob(INTERNAL, blob)
    own = {'refs': [[role, content.digest, len(content.data), media_type, *rest]], 'size': len(referrer.data)}
    backup.add_record(f'manifest/{INTERNAL}@{referrer.digest}', templates['referrer'] | own)
    counts = [sum(one['severity'] == severity for one in findings) for severity in SEVERITIES]
    stored = {'digest': content.digest, 'size': len(content.data), 'manifest': referrer.digest}
    return {'all': counts, 'fixable': counts, 'report': stored}


def write_backup(directory):
    backup, finding = back_up_one_scan(directory)
    repository, image = image_of(0)
    first = {
        f'manifest/{repository}@{image.manifest.digest}': 'manifest',
        f'tag/{repository}:{image.tag}': 'tag',
        f'repository/{repository}': 'repository',
        f'scan/result/{image.manifest.digest}': 'result',
    }
    records = dict(backup.take_records())
    templates = {kind: records.pop(key) for key, kind in first.items()} | {'activity': {}}
    result = templates['result']
    templates['referrer'] = records[f'manifest/{INTERNAL}@{result["summary"]["report"]["manifest"]}']
    for key, value in records.items():
        if not key.startswith('link/'):
            backup.add_record(key, value)
    for key, record in records.items():
        if key.startswith('manifest/'):
            name, digest = key.removeprefix('manifest/').split('@')
            for one in (digest, *(reference[1] for reference in record['refs'])):
                with open(backup.path(one), 'rb') as file:
                    backup.add_blob(name, ci_images.blob(file.read()))
    for index in range(REPOSITORIES):
        backup.add_record(f'repository/{repository_name(index)}', templates['repository'])
    for blob in image.blobs:
        backup.add_blob(repository, blob)
    summaries = [result['summary'] | add_report(backup, templates, finding, number) for number in range(REPORTS)]
    for number in progress.counted(range(IMAGES), 'images are written'):
        repository, image = image_of(number)
        backup.add_blob(repository, image.manifest)
        for key, value in bulk_load.records_of(templates, repository, image, IMAGES - number)[:2]:
            backup.add_record(key, value, number + 1)
        backup.add_record(f'scan/result/{image.manifest.digest}', result | {'summary': summaries[number % REPORTS]})
    backup.finish(repositories=REPOSITORIES, tags=IMAGES)
    return backup


def overview(client, query='', n=PAGE):
    return json.loads(client.expect(200, 'GET', f'{OVERVIEW}?{query}{"&" * bool(query)}n={n}').body)


def vulnerability_page(client, query=''):
    (image,) = overview(client, f'id={SHARED}&by=image', 1)['images']
    variables = {'image': f'{image["repository"]}@{image["digest"]}', 'text': SHARED}
    body = json.dumps({'query': ADVISORY, 'variables': variables})
    answer = client.expect(200, 'POST', search_catalog.PATH, body, {'Content-Type': 'application/json'})
    assert json.loads(answer.body)['data']['result']['CVEList'], answer.body
    return overview(client, f'id={SHARED}{query}')


LAST_PAGE = f'by=image&offset={IMAGES - PAGE}'
PAGES = {
    'all teams': overview,
    'all teams, by repository': functools.partial(overview, query='by=repository'),
    'all teams, the last page of images': functools.partial(overview, query=LAST_PAGE),
    'one CVE that all images have': vulnerability_page,
    'that CVE, the last page of images': functools.partial(vulnerability_page, query='&' + LAST_PAGE),
}


def obstacle(client):
    found = overview(client, f'id={SHARED}')
    complete = found['affected'] == IMAGES and found['namespaces'] == TEAMS and not found['indexBehind']
    return not complete and f'{found["affected"]:,} images are indexed with their reports'


def server_ms(server, page, client):
    """Returns the sum of the latencies that the access log has for the requests of a page."""

    def logged():
        with open(server.log_file) as log:
            log.seek(start)
            return [json.loads(line) for line in log if line.endswith('\n') and '"latency"' in line]

    start = server.log_file.stat().st_size
    page(client)
    client.expect(200, 'GET', '/v2/')
    progress.wait(lambda: '/v2/' not in [line['path'] for line in logged()] and 'the access log is behind')
    return sum(float(line['latency'].removesuffix('s')) for line in logged() if line['path'] != '/v2/') * 1e3


def measure(directory):
    backup = write_backup(directory)
    server = hansa_testing.Server(directory / 'node', config=config(directory, directory / 'absent'))
    server.config_file.write_text(json.dumps(server.config))
    scale_cluster.restore(hansa_testing.BINARY, backup.directory, server.config_file)
    with server, contextlib.closing(namespace_testing.Client(f'http://127.0.0.1:{server.port}')) as client:
        progress.wait(lambda: obstacle(client))
        times = {name: [server_ms(server, page, client) for _ in range(REPEATS)] for name, page in PAGES.items()}
        begun = time.monotonic()
        done = hansa_testing.run(hansa_testing.BINARY, 'scan', 'findings', '--export', 'csv', server.config_file)
        seconds = time.monotonic() - begun
    assert done.stdout.count('\n') == IMAGES + 1
    rows = [[name, progress.cell(statistics.median(one)), progress.cell(max(one))] for name, one in times.items()]
    table = progress.markdown(['page', f'median, ms (target {TARGET_MS})', 'slowest, ms'], rows)
    return f"""{HEADING}

`./dev bench findings` gives one node {TEAMS} teams with {REPOSITORIES} repositories and {IMAGES:,} images. They have {REPORTS:,} distinct
reports of {FINDINGS} findings. An administrator loads each page {REPEATS} times, with the requests that the web UI sends for its
content. The time is the sum of their latencies in the access log.

{table}
The CSV export of all images has {len(done.stdout) / 1e6:.0f} MB and takes {seconds:.1f} s.
"""


if __name__ == '__main__':
    report.run(__doc__, HEADING, measure)
