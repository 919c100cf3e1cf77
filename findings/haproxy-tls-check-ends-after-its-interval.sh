#!/bin/sh
# HAProxy 2.6.12 (Debian 12): the TLS handshake of a health check must end within `inter`, the interval of the checks,
# even if `timeout connect` and `timeout check` are both longer. Frequent checks therefore mark a busy server as down.
#
# Output, for a server whose handshake takes 1.5 s, with both timeouts at 5 s:
#   inter 1s: Layer6 timeout; inter 3s: Layer6 check passed
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill "$pid"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'haproxy=2.6.12*' libopentracing-c-wrapper0 libopentracing1 liblua5.3-0 2>/dev/null
for package in ./*.deb; do dpkg -x "$package" .; done
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key -out certificate 2>/dev/null
python3 - 2>/dev/null <<'SERVER' &
import pathlib, socketserver, ssl, time
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain('certificate', 'key')
def serve(connection, *_):
    time.sleep(1.5)
    context.wrap_socket(connection, server_side=True).recv(1)
server = socketserver.ThreadingTCPServer(('127.0.0.1', 0), serve)
pathlib.Path('port').write_text(str(server.server_address[1]))
server.serve_forever()
SERVER
pid=$!
until [ -s port ]; do sleep 0.1; done
check() {
  cat >config <<CONFIG
listen registry
  bind $work/socket
  option log-health-checks
  timeout connect 5s
  timeout check 5s
  server one 127.0.0.1:$(cat port) ssl verify none check inter $1
CONFIG
  LD_LIBRARY_PATH=$(echo usr/lib/*-linux-gnu) timeout 6 usr/sbin/haproxy -db -f config 2>&1 | grep -o -m1 'Layer6 [a-z ]*'
}
result="inter 1s: $(check 1s); inter 3s: $(check 3s)"
echo "$result"
[ "$result" = "inter 1s: Layer6 timeout; inter 3s: Layer6 check passed" ]
