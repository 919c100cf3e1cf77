"""An HTTP proxy in front of an S3 or DynamoDB server, which counts requests and injects faults.

It forwards the Host header unchanged, so that signatures stay valid.
"""
import collections
import contextlib
import http.client
import http.server
import threading
import urllib.parse

import hansa_testing as ht

Request = collections.namedtuple('Request', 'method path kind')
WRITES = ('PUT', 'copy', 'multipart', 'DELETE', 'PutItem', 'DeleteItem')
CONNECTION_HEADERS = ('connection', 'expect', 'transfer-encoding')


def kind_of(method, query, headers):
    """Returns HEAD, GET, PUT, DELETE, list, copy or multipart for S3, and the operation for DynamoDB."""
    if 'X-Amz-Target' in headers:
        return headers['X-Amz-Target'].rpartition('.')[2]
    if 'X-Amz-Copy-Source' in headers:
        return 'copy'
    if 'uploads' in query or 'uploadId' in query:
        return 'multipart'
    if 'list-type' in query or 'prefix' in query:
        return 'list'
    return 'DELETE' if 'delete' in query else method


# A fault is a function of (handler, request) that replaces Handler.relay().

def error(status, code, details=''):
    """Returns a fault that answers with an S3 error."""
    body = f'<Error><Code>{code}</Code><Message>Injected by the test.</Message>{details}</Error>'.encode()
    return lambda handler, _: handler.answer(status, [('Content-Type', 'application/xml'), ('Content-Length', len(body))], body)


def disconnect(handler, _):
    handler.close_connection = True


def hang(handler, request):
    """Holds the request until the fault ends, and then delivers it, although its sender may have given up."""
    handler.server.healthy.wait()
    handler.relay(request)


def lose_answer(handler, _):
    handler.forward()
    handler.close_connection = True


def only(condition, fault):
    """Returns a fault that affects only the requests for which `condition` is true."""
    return lambda handler, request: (fault if condition(request) else Handler.relay)(handler, request)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = 'HTTP/1.1', True

    def setup(self):
        super().setup()
        self.upstream = http.client.HTTPConnection(self.server.target, timeout=ht.CLIENT_SECONDS)

    def handle(self):
        with contextlib.closing(self.upstream), contextlib.suppress(OSError, http.client.HTTPException):
            super().handle()

    def log_message(self, *_):
        pass

    def serve(self):
        size = int(self.headers.get('Content-Length', 0))
        self.body = self.rfile.read(size)
        if len(self.body) < size:
            return disconnect(self, None)
        url = urllib.parse.urlsplit(self.path)
        query = urllib.parse.parse_qs(url.query, keep_blank_values=True)
        request = Request(self.command, urllib.parse.unquote(url.path), kind_of(self.command, query, self.headers))
        self.server.requests.append(request)
        return (self.server.fault or Handler.relay)(self, request)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def forward(self):
        """Sends the request to the server and returns (status, headers, body)."""
        self.upstream.putrequest(self.command, self.path, skip_host=True, skip_accept_encoding=True)
        for name, value in self.headers.items():
            self.upstream.putheader(name, value)
        self.upstream.endheaders(self.body)
        response = self.upstream.getresponse()
        body = response.read()
        headers = [(name, value) for name, value in response.getheaders() if name.lower() not in CONNECTION_HEADERS]
        if 'Content-Length' not in response.headers and response.status != 204:
            headers.append(('Content-Length', len(body)))
        return response.status, headers, body

    def answer(self, status, headers, body):
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        if self.command != 'HEAD':
            self.wfile.write(body)

    def relay(self, _):
        self.answer(*self.forward())


class Proxy(http.server.ThreadingHTTPServer):
    """Serves from its construction until stop(). `requests` lists all requests in order of arrival."""
    request_queue_size = 256

    def __init__(self, target):
        super().__init__(('127.0.0.1', ht.free_port()), Handler)
        self.url, self.target = f'http://127.0.0.1:{self.server_port}', urllib.parse.urlsplit(target).netloc
        self.requests, self.fault, self.healthy = [], None, threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        self.shutdown()
        self.server_close()

    @contextlib.contextmanager
    def failing(self, fault):
        self.healthy.clear()
        self.fault = fault
        try:
            yield
        finally:
            self.fault = None
            self.healthy.set()

    def record(self, action):
        """Calls `action` and returns the requests that arrived meanwhile."""
        first = len(self.requests)
        action()
        return self.requests[first:]
