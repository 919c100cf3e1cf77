#!/bin/sh
# HAProxy 2.6.12 (Debian 12): when a server resets its connection in the middle of a body, the client of the proxy sees
# an orderly close. That holds even in `mode tcp`. A test of how a server cuts responses therefore passes behind HAProxy
# and fails behind a balancer that only translates addresses.
#
# Output:
#   direct: reset; http: orderly close; tcp: orderly close
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'haproxy=2.6.12*' libopentracing-c-wrapper0 libopentracing1 liblua5.3-0 2>/dev/null
for package in ./*.deb; do dpkg -x "$package" .; done
result=$(LIBRARIES=$(echo usr/lib/*-linux-gnu) python3 - <<'PROGRAM'
import os, pathlib, socket, struct, subprocess
socket.setdefaulttimeout(20)
server, http, tcp = (socket.create_server(('127.0.0.1', 0)) for _ in range(3))
pathlib.Path('config').write_text(''.join(
    f'listen {mode}\n mode {mode}\n bind fd@{front.fileno()}\n server one 127.0.0.1:{server.getsockname()[1]}\n'
    for mode, front in (('http', http), ('tcp', tcp))))
proxy = subprocess.Popen(['usr/sbin/haproxy', '-q', '-db', '-f', 'config'], pass_fds=[http.fileno(), tcp.fileno()],
                         env={'LD_LIBRARY_PATH': os.environ['LIBRARIES']})
def end_seen_through(front):
    client = socket.create_connection(front.getsockname())
    client.sendall(b'GET / HTTP/1.1\r\nHost: registry\r\n\r\n')
    connection, _ = server.accept()
    connection.recv(1000)
    connection.sendall(b'HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf.')
    while client.recv(1000)[-1:] not in (b'.', b''):
        pass
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
    connection.close()
    try:
        return 'more bytes' if client.recv(1) else 'orderly close'
    except ConnectionResetError:
        return 'reset'
try:
    print(f'direct: {end_seen_through(server)}; http: {end_seen_through(http)}; tcp: {end_seen_through(tcp)}')
finally:
    proxy.kill()
PROGRAM
)
echo "$result"
[ "$result" = "direct: reset; http: orderly close; tcp: orderly close" ]
