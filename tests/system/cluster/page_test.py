"""Tests the cluster page without extensions.ui in a real browser: on a cluster, on a single node, behind a login, and
with a fake status."""

import contextlib
import copy
import http.server
import json
import threading
import urllib.request

import pytest

import cluster_testing
import hansa_testing
import mirror_testing
from browser import Browser

MIB = 1024 * 1024
LEASE_SECONDS = 15  # the liveness lease lasts 2 s; the rest allows for etcd and two polls by the page

# Returns the members table as {member: [state, content]}.
MEMBERS = """return Object.fromEntries([...document.querySelectorAll('#members tbody tr')].map((row) =>
  [row.dataset.member, [row.querySelector('.cell-state .main').textContent,
                        row.querySelector('.cell-content .main').textContent]]))"""
STATE = 'return document.getElementById("cluster")?.dataset.state'
TOLERANCE = 0.05  # relative difference between two members' totals for a transfer; progress is reported in MiB steps
MIN_HEIGHT = 0.01  # minimum line height as a fraction of the chart; the height of a transfer depends on its duration
# Returns the height of a chart's highest line, from 0 to 1, or null if the chart has no lines.
HEIGHT = """const [chart, kind] = arguments;
const lines = [...document.querySelectorAll(`[data-chart="${chart}"] path.line.${kind}`)];
if (lines.length === 0) return null;
return Math.max(...lines.map((line) => 1 - Math.min(...line.getAttribute('d').split(/[ML]/)
    .filter((point) => point.trim())
  .map((point) => Number(point.trim().split(' ')[1]))) / 100))"""


@pytest.fixture(scope='module', autouse=True)
def shared_browser():
    PageCase.browser = Browser()
    try:
        PageCase.browser.start()
        yield
    finally:
        PageCase.browser.stop()


class PageCase(cluster_testing.TestCase):
    browser = None  # shared by all tests; each test starts on a blank page

    def setUp(self):
        super().setUp()
        self.addCleanup(lambda: self.browser.open('about:blank'))
        self.browser.open('about:blank')
        self.browser.console_messages()

    def wait_members(self, wanted, what, seconds=30):
        """Waits until the members table shows exactly the states in `wanted`, which is {member: state}."""
        self.browser.wait(
            f'const found = (() => {{{MEMBERS}}})(); const wanted = arguments[0];'
            'return Object.keys(found).length === Object.keys(wanted).length && Object.keys(wanted)'
            '.every((id) => found[id] && found[id][0] === wanted[id])',
            wanted,
            what=what,
            seconds=seconds,
        )

    def text(self, selector):
        return self.browser.run('return document.querySelector(arguments[0])?.innerText ?? null', selector)


@pytest.mark.slow
class ClusterPage(PageCase):
    @pytest.mark.nightly
    def test_every_node_shows_members_traffic_and_a_failure_without_a_reload(self):
        cluster = self.cluster()
        one, two, three = cluster.nodes
        alive = {node.id: 'alive' for node in cluster.nodes}
        first = self.browser.current()
        windows = {}
        for node in cluster.nodes:
            windows[node.number] = first if not windows else self.browser.window()
            self.browser.open(f'{node.url}/cluster')
            self.wait_members(alive, f'the page of node {node.number} shows three live members')
            self.assertEqual(self.browser.run(STATE), 'live')
        self.addCleanup(self.close_others, first)

        client = cluster_testing.Node(one.url)
        self.browser.use(windows[one.number])
        client.push_image('page/app', 'v1', layers=3, layer_size=8 * MIB)
        for chart in ('total', one.id, two.id, three.id):  # the other nodes receive replicas
            self.browser.wait(
                f'return (() => {{{HEIGHT}}})(...arguments) > {MIN_HEIGHT}',
                chart,
                'received',
                what=f'the chart of {chart} shows the push',
            )
        self.browser.wait(
            f'return (() => {{{HEIGHT}}})(...arguments) > {MIN_HEIGHT}', 'total', 'sent', what='sent replicas'
        )
        cluster.settled()  # all transfers have finished
        # A newly opened page immediately shows the last few minutes, including the traffic of other members.
        self.browser.use(windows[two.number])
        self.browser.open(f'{two.url}/cluster')
        self.wait_members(alive, 'the page shows three live members')
        self.assertGreater(self.browser.run(HEIGHT, one.id, 'received'), MIN_HEIGHT)
        # Each node samples on its own clock, so the same transfer can have a different shape on each page. The totals
        # must still agree.
        hansa_testing.wait_for(
            lambda: self.received(one, one) > 8 * MIB and self.agree(one, two, one), 30, 'the totals agree'
        )
        self.assertEqual(self.browser.console_messages(), [])

        cluster.kill(three.number)
        dead = {**alive, three.id: 'dead'}
        for node in (one, two):
            self.browser.use(windows[node.number])
            self.wait_members(dead, f'the page of node {node.number} shows the dead member', LEASE_SECONDS)
            self.assertIn(f'member {three.name} is down', self.text('#degraded'))
            self.assertEqual(self.browser.run(MEMBERS)[three.id], ['dead', 'unavailable'])
            self.assertIn(f'{three.name} unavailable', self.text('#replication'))
            self.assertEqual(self.text('#tile-members dd'), '2 of 3 alive')
        self.browser.use(windows[three.number])
        self.browser.wait(STATE + ' === "stale"', what='the page of the dead node is marked stale')
        self.assertIn('does not answer', self.text('#connection'))
        self.assertEqual(len(self.browser.run(MEMBERS)), 3, 'the last known data must stay visible')

    def agree(self, observer, other, member):
        return abs(self.received(other, member) / self.received(observer, member) - 1) < TOLERANCE

    def received(self, observer, member):
        """Returns the bytes that `member` received recently, according to the history that `observer` serves."""
        history = json.loads(cluster_testing.Node(observer.url).expect(200, 'GET', '/v2/_hansa/cluster').body)[
            'history'
        ]
        rates = next(one['received'] for one in history['members'] if one['id'] == member.id)
        return sum(rate or 0 for rate in rates) * history['step_seconds']

    def close_others(self, first):
        base = f'/session/{self.browser.session}/window'
        for handle in self.browser.call('GET', f'{base}/handles'):
            if handle != first:
                self.browser.use(handle)
                self.browser.call('DELETE', base)
        self.browser.use(first)


class SingleNodePage(PageCase):
    def test_page_shows_the_node_as_the_only_member(self):
        server = self.server()
        server.push_blob('page/app', b'x' * 6 * MIB)
        self.browser.open(f'http://127.0.0.1:{server.port}/cluster')
        self.browser.wait('return document.querySelectorAll("#members tbody tr").length === 1', what='one member')
        member, (state, content) = next(iter(self.browser.run(MEMBERS).items()))
        self.assertEqual((state, content), ('alive', 'complete'))
        self.assertEqual(self.text('#title'), 'Single node')
        self.assertEqual(self.text('#health'), 'Healthy')
        self.assertIsNone(self.text('#alarms'))
        self.assertRegex(self.text('.cell-disk'), r'\d+ % used')
        self.browser.wait(
            f'return (() => {{{HEIGHT}}})(...arguments) > {MIN_HEIGHT}', member, 'received', what='a push'
        )
        self.assertEqual(self.browser.console_messages(), [])

    def test_page_loads_everything_from_under_the_path_of_the_external_url(self):
        server = self.server(config=hansa_testing.opened({'http': {'externalUrl': 'http://hub.example/registry'}}))
        base = f'http://127.0.0.1:{server.port}/registry/'
        self.browser.open(base + 'cluster')
        loaded = 'return performance.getEntriesByType("resource").map((entry) => entry.name)'
        self.browser.wait(f'{loaded}.includes(arguments[0])', base + 'v2/_hansa/cluster', what='the page polls')
        self.assertEqual([url for url in self.browser.run(loaded) if not url.startswith(base)], [])

    def test_page_requires_a_login_when_authentication_is_enabled(self):
        server = self.server(users={'alice': 'secret'})
        for path in ('/cluster', '/v2/_hansa/cluster'):
            response = server.request('GET', path)
            self.assertEqual(response.status, 401, path)
            self.assertRegex(response.headers['WWW-Authenticate'], '^Basic realm=')
        self.browser.open(f'http://127.0.0.1:{server.port}/cluster')
        self.assertIsNone(self.text('#members'), 'nothing may be shown before the login')
        self.browser.open(f'http://alice:secret@127.0.0.1:{server.port}/cluster')
        self.browser.wait('return document.querySelectorAll("#members tbody tr").length === 1', what='one member')
        self.assertEqual(self.browser.run(STATE), 'live')
        self.assertEqual(self.browser.run('return document.cookie'), '', 'polling must not start a session')
        # The password is changed while the page is open.
        hansa_testing.htpasswd(server.directory / 'htpasswd', {'alice': 'another'})
        self.browser.wait(STATE + ' === "login"', what='the page asks for a login')
        self.assertIn('log in', self.text('#connection'))


class Downloads(PageCase):
    """Follows a download that the client stops reading and then abandons."""

    def check(self, kind):
        nodes = mirror_testing.Deployment(
            self.enterContext(contextlib.ExitStack()), self.directory / kind, kind, nodes=2
        )
        clients = [self.enterContext(contextlib.closing(cluster_testing.Node(url, 60.0))) for url in nodes.urls]
        size = 16 * MIB  # more than the buffers of both sockets hold
        _, (_, layer) = clients[0].push_image('page/app', 'v1', layers=1, layer_size=size)
        self.browser.open(f'{nodes.urls[-1]}/cluster')

        def shows(client, wanted):
            members = json.loads(client.expect(200, 'GET', '/v2/_hansa/cluster').body)['members']
            return wanted == {name: sum(member['downloads'][name] for member in members) for name in wanted}

        def wait_shown(text, **wanted):
            nodes.wait(
                lambda: all(shows(client, wanted) for client in clients), f'the status of each node has {wanted}'
            )
            self.browser.wait(
                'return document.getElementById("members")?.innerText.includes(arguments[0])', text, what=text
            )

        def printed():
            return hansa_testing.run(
                hansa_testing.BINARY, 'cluster', 'status', nodes.config_files[-1], check=False
            ).stdout

        with urllib.request.urlopen(f'{nodes.urls[0]}/v2/page/app/blobs/{layer}', timeout=60) as download:
            download.read(1)
            wait_shown('1 download running', running=1, waiting=0, cut=0, link_full=0)
            self.assertEqual(nodes.metric('hansa_downloads', state='running'), 1)
            self.assertGreater(nodes.metric('hansa_download_pending_bytes'), size / 4)
            self.assertRegex(printed(), r'LINK FULL +SHORT OF CPU *\n(.+\n)*.* 1 +0 +0 +[\d.]+ MiB +no')
        wait_shown('1 download cut', running=0, waiting=0, cut=1, pending_bytes=0)
        self.assertEqual(nodes.metric('hansa_downloads'), 0)
        self.assertEqual(nodes.metric('hansa_downloads_cut_total', reason='client_left'), 1)
        # On a busy machine, a member without downloads is rightly listed as short of CPU time.
        rows = printed().partition('SHORT OF CPU')[2].partition('\n\n')[0].strip().splitlines()
        for row in rows:
            self.assertRegex(row, r'^\S+ +0 +0 +\d+ +0 B +no +yes *$')

    def test_single_node_shows_an_open_download_and_its_cut(self):
        self.check('single')

    @pytest.mark.slow
    def test_members_on_disks_show_an_open_download_and_its_cut(self):
        self.check('disks')

    @pytest.mark.slow
    def test_members_on_a_bucket_show_an_open_download_and_its_cut(self):
        self.check('bucket')


class FakeStatusHandler(http.server.BaseHTTPRequestHandler):
    """Serves the page's files from a real node and the status JSON from the test."""

    protocol_version = 'HTTP/1.1'

    def log_message(self, *_):
        pass

    def do_GET(self):
        if self.path != '/v2/_hansa/cluster':
            real = self.server.real.request('GET', self.path)
            status, headers, body = real.status, dict(real.headers), real.body
        else:
            status, headers, body = self.server.response
            body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in headers.items():
            if name.lower() not in ('content-length', 'date', 'connection', 'server'):
                self.send_header(name, value)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class FakeStatusPage(PageCase):
    """Tests states that are hard to produce on a real cluster."""

    def setUp(self):
        super().setUp()
        real = self.server()
        self.node = http.server.ThreadingHTTPServer(('127.0.0.1', 0), FakeStatusHandler)
        self.node.daemon_threads, self.node.real = True, real
        self.status = json.loads(real.request('GET', '/v2/_hansa/cluster').body)
        self.respond_with(self.status)
        threading.Thread(target=self.node.serve_forever, daemon=True).start()
        self.addCleanup(self.node.server_close)
        self.addCleanup(self.node.shutdown)

    def respond_with(self, body, status=200):
        self.node.response = (status, {'Content-Type': 'application/json'}, body)

    def members(self, count):
        """Returns the status of a cluster with `count` healthy members."""
        status = copy.deepcopy(self.status)
        one = {
            **status['members'][0],
            'alive': True,
            'watermark': {'layout': 1, 'revision': 1, 'exceptions': 0, 'exception_digests': [], 'full': True},
        }
        status['members'] = [
            {**copy.deepcopy(one), 'id': f'n{i}', 'name': f'n{i}', 'url': f'http://n{i}.example:5000'}
            for i in range(1, count + 1)
        ]
        status.update(self='n1', cluster='c', metadata={'reachable': True, 'version': '3.6.9'})
        return status

    def open(self):
        self.browser.open(f'http://127.0.0.1:{self.node.server_port}/cluster')
        self.browser.wait(STATE + ' === "live"', what='the page has received a status')

    def test_page_begins_with_the_health_and_the_problems(self):
        for health in ('degraded', 'down'):
            self.respond_with(self.members(3) | {'health': health, 'degraded': ['member n2 has a full disk']})
            self.open()
            self.assertRegex(self.text('#cluster'), rf'(?s){health.title()} as seen by n1.*full disk.*3 of 3 alive')

    def test_blobs_of_recent_pushes_are_being_copied_and_not_missing(self):
        status = self.members(3)
        status['members'][1]['repair'] = {'pending': 2, 'pending_bytes': MIB}
        self.respond_with(status)
        self.open()
        self.assertEqual(self.text('#tile-content .good'), 'Copying 2 blobs')
        self.assertIn('n2 copying 2 blobs (1.0 MiB)', self.text('#replication'))
        self.assertNotIn('missing', self.text('#cluster'))

    def test_members_are_sorted_by_name_and_show_their_latencies(self):
        status = self.members(3)
        for member, name in zip(status['members'], ['hansa-10', 'hansa-2', 'hansa-1']):
            member.update(name=name, latencies_ms={})
        status['members'][1].update(latencies_ms={'link': 0, 'disk_sync': 403}, slow=['disk_sync'])
        self.respond_with(status)
        self.open()
        self.assertRegex(self.text('#members'), r'(?s)hansa-1\b.*hansa-2.*hansa-10')
        self.assertEqual(self.text('[data-member=n2] .cell-latency'), 'disk sync 403 ms\nlink < 1 ms')
        self.assertEqual(self.text('[data-member=n2] .cell-latency .warn'), 'disk sync 403 ms')
        self.assertEqual(self.text('[data-member=n1] .cell-latency'), '–')

    def test_page_shows_the_last_backup_and_unfolds_the_jobs_when_one_fails(self):
        status, is_open = self.members(2), 'return document.getElementById("job-list").open'
        self.respond_with(status)
        self.open()
        self.assertEqual(self.text('#tile-backup dd'), 'none')
        self.assertFalse(self.browser.run(is_open))
        status['last_backup'] = {'age_seconds': 7200, 'generation': 7}
        status['jobs'][-1].update(
            state='idle', last_result={'age_seconds': 5, 'error': 'no space'}, last_success_age_seconds=3 * 86400
        )
        self.respond_with(status)
        self.browser.wait(is_open, what='the jobs are unfolded')
        self.assertRegex(self.text('#jobs tbody tr'), r'Failed 5 s ago: no space\s+3 days ago')
        self.assertRegex(self.text('#tile-backup'), r'2 h ago\s+generation 7')

    def test_page_shows_missing_blobs_and_repair_progress(self):
        status = self.members(3)
        digests = [f'sha256:{i:064x}' for i in range(20)]
        status['members'][1]['watermark'].update(exceptions=31, exception_digests=digests)
        status['members'][2]['watermark']['full'] = False
        status['members'][2]['repair'] = {
            'pending': 412,
            'pending_bytes': 3 * 2**30,
            'fetched_bytes': 2**30,
            'seconds_left': 200,
        }
        status['drift'] = [{'rule': 'storage.gcDelay', 'groups': [['n1', 'n2'], ['n3']]}]
        self.respond_with(status)
        self.open()
        lacks = self.text('#replication')
        self.assertIn('n1 complete', lacks)
        self.assertIn('n2 lacks 31 blobs', lacks)
        self.assertIn('the first 20 of 31 digests', lacks)
        self.assertIn('n3 412 blobs missing (3.0 GiB), 1.0 GiB fetched since startup, about 3 min left', lacks)
        self.assertEqual(
            self.browser.run('return [...document.querySelectorAll("#replication code")].map((d) => d.textContent)'),
            digests,
        )
        self.assertEqual(self.browser.run('return document.querySelectorAll("#replication progress")[0].value'), 0.25)
        self.assertIn('storage.gcDelay: n1, n2 | n3', self.text('#drift'))
        # An expanded section stays expanded when the next status arrives.
        self.browser.run('document.querySelectorAll("#replication details")[0].open = true')
        status['members'][2].update(repair={'pending': 0}, watermark=status['members'][0]['watermark'])
        self.respond_with(status)
        self.browser.wait(
            'return document.getElementById("replication").innerText.includes("n3 complete")', what='n3 is complete'
        )
        self.assertTrue(self.browser.run('return document.querySelectorAll("#replication details")[0].open'))

    def test_page_of_100_members_begins_with_what_needs_attention(self):
        status = self.members(100)
        dead = [member['id'] for member in status['members'][80:]]
        for member in status['members']:
            member.update(in_layout=True, alive=member['id'] not in dead)
        status['degraded'] = [f'member {id} is down' for id in dead]
        status['history'] = {
            'step_seconds': 5,
            'members': [{'id': f'n{i}', 'sent': [i * MIB] * 120, 'received': [0] * 120} for i in range(1, 101)],
        }
        self.respond_with(status)
        self.open()
        rows = self.browser.run(
            'return [...document.querySelectorAll("#members tbody tr")].map((row) => row.dataset.member)'
        )
        self.assertEqual((len(rows), rows[:20]), (100, dead))
        charts = self.browser.run(
            'return [...document.querySelectorAll("[data-chart]")].map((one) => one.dataset.chart)'
        )
        self.assertEqual(charts, ['total'] + [f'n{i}' for i in range(89, 101)])
        self.assertEqual(self.text('#alarms summary'), '12 more')
        self.assertIn('n81 unavailable', self.text('#replication'))
        self.assertIn('80 of 100 members have their blobs', self.text('#replication'))

    def test_page_shows_replicas_zones_shares_and_rebalancing(self):
        status = self.members(4)
        self.respond_with(status)
        self.open()
        self.assertIsNone(self.text('#shares'))
        status['layout']['replicas'] = 2
        for member, zone in zip(status['members'], 'baba'):
            member.update(zone=zone, share={'blobs': 500, 'bytes': 4 * 2**30})
        status['members'][0]['repair']['surplus_bytes'] = 2**30
        status['members'][1]['disk_full'] = True
        status['members'][3]['watermark']['full'] = False
        status['members'][3]['repair'].update(pending=250, pending_bytes=2 * 2**30, seconds_left=200)
        self.respond_with(status)
        self.browser.wait('return document.getElementById("shares") !== null', what='the shares appear')
        self.assertIn('2 replicas of each blob in 2 zones', self.text('#tile-content'))
        self.assertEqual(self.text('#rebalancing'), 'Rebalancing: 2.0 GiB to fetch, 1.0 GiB to drop, about 3 min left.')
        self.assertEqual(
            ' '.join(self.text('#shares tbody tr:nth-child(2)').split()), 'n4 a 100 4.0 GiB in 500 blobs 2.0 GiB –'
        )
        self.assertEqual([self.browser.run(MEMBERS)[name][1] for name in ('n2', 'n4')], ['disk full', 'rebalancing'])

    def test_full_link_is_shown_and_is_no_fault(self):
        status = self.members(2)
        status['members'][1]['downloads'].update(running=12, waiting=188, pending_bytes=3 * 2**30, link_full=True)
        self.respond_with(status)
        self.open()
        self.assertEqual(self.text('[data-member=n1] [data-downloads]'), '')
        self.assertEqual(
            ' '.join(self.text('[data-member=n2] [data-downloads]').split()),
            '12 downloads running 188 waiting 3.0 GiB to send link full',
        )
        self.assertEqual(self.text('[data-member=n2] .cell-state .good'), 'alive')
        self.assertIsNone(self.text('#alarms'))

    def test_page_lists_the_cache_nodes(self):
        first = {
            'site': 'berlin',
            'url': 'http://10.0.0.7:5000',
            'credential': '3f9c0a51d2e7',
            'version': '1',
            'cache_bytes': MIB,
            'cache_limit': 16 * MIB,
            'hits': 3,
            'misses': 1,
            'store_bytes': MIB,
            'peer_bytes': MIB,
            'unstored_size': 0,
        }
        second = first | {'url': 'http://10.0.0.8:5000', 'store_bytes': 0, 'peer_bytes': 2 * MIB}
        self.respond_with(self.members(2) | {'cache_nodes': [first, second, first | {'site': 'paris'}]})
        self.open()
        self.assertRegex(self.text('#cache-nodes tbody'), r'(?s)10.0.0.7:5000.*berlin.*75 % of 4 reads')
        self.assertRegex(self.text('#cache-sites tbody'), r'(?s)berlin\s*2\s*1.0 MiB\s*3.0 MiB \(75 %\).*paris')
        self.assertIsNone(self.text('#small-caches'))

        self.respond_with(self.members(2) | {'cache_nodes': [first, second | {'unstored_size': 20 * MIB}]})
        self.open()
        self.assertRegex(self.text('#small-caches'), r'1 node is too small for a blob of 20.* Raise storage.cacheSize')
        self.assertIn('too small for 20', self.text('#cache-nodes tbody tr:nth-child(2)'))

    def test_page_lists_avoided_peers_and_missing_cache_nodes_without_an_alarm(self):
        avoided = {'peer': 'n2', 'cause': 'late_replica', 'reason': 'it was late', 'work': 'replicas', 'by': ['n1']}
        missing = {'site': 'berlin', 'url': 'http://10.0.0.7:5000', 'silentSeconds': 42}
        self.respond_with(self.members(2) | {'avoidedPeers': [avoided], 'missingCacheNodes': [missing]})
        self.open()
        self.assertRegex(self.text('#avoided-peers tbody'), r'n2\s*n1\s*replicas\s*it was late')
        self.assertRegex(self.text('#missing-cache-nodes tbody'), r'10.0.0.7:5000\s*berlin\s*42 s ago')
        self.assertIsNone(self.text('#alarms'))

    def test_markup_and_scripts_in_the_status_are_shown_as_text(self):
        status = self.members(2)
        evil = '<img src=x onerror="document.title=1"><script>window.owned = 1</script>'
        status['members'][1].update(
            id=evil,
            name=evil,
            version=evil,
            role=evil,
            url='javascript:window.owned = 1',
            may_stop=False,
            may_stop_reason=evil,
            watermark={'full': True, 'exceptions': 1, 'exception_digests': [evil]},
        )
        status['degraded'] = [evil]
        status['voters'] = {'members': [{'node': evil, 'member': evil}]}
        status['history'] = {'step_seconds': 5, 'members': [{'id': evil, 'sent': [1], 'received': [None]}]}
        self.respond_with(status)
        self.open()
        self.assertEqual(self.browser.run(STATE), 'live')
        self.assertEqual(self.text('#degraded li'), evil)
        self.assertEqual(self.browser.run('return document.querySelectorAll("main img, main script").length'), 0)
        self.assertEqual(
            self.browser.run('return [...document.querySelectorAll("#cluster a[href]")].map((a) => a.href)'), []
        )
        self.assertIsNone(self.browser.run('return window.owned ?? null'))

    def test_data_is_marked_stale_until_the_node_responds_again(self):
        self.open()
        self.assertEqual(self.browser.run(STATE), 'live')
        self.respond_with(b'it broke', 500)
        self.browser.wait(STATE + ' === "stale"', what='the page is marked stale')
        self.assertIn('status 500', self.text('#connection'))
        self.respond_with({'members': 'none'})
        self.browser.wait(
            'return document.getElementById("connection").innerText.includes("does not understand")',
            what='the page reports an invalid status',
        )
        self.assertEqual(len(self.browser.run(MEMBERS)), 1)
        self.respond_with(self.status)
        self.browser.wait(STATE + ' === "live"', what='the page is live again')
        self.assertIsNone(self.text('#connection'))
