#!/bin/sh
# docker-registry 2.8.2 (Debian 12): after a PATCH was cut, the GET that the specification offers for resuming the upload
# gets 404, although the bytes stay on its disk. The URL has a signed offset, which no longer matches the file.
#
# Output:
#   status before and after the cut: 204 404; sessions left: 1
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid"; rm -rf "$work"' EXIT
command -v docker-registry >/dev/null || apt-get install -y docker-registry >/dev/null
echo "{version: 0.1, http: {addr: '127.0.0.1:31397'}, storage: {filesystem: {rootdirectory: $work/root}}}" >"$work/config"
docker-registry serve "$work/config" >"$work/log" 2>&1 &
pid=$!
send() { curl -fs -o /dev/null -w '%header{location}' -H 'Content-Type: application/octet-stream' "$@"; }
status() { curl -s -o /dev/null -w '%{http_code}' "$session"; }
session=$(send --retry 60 --retry-delay 1 --retry-all-errors -X POST http://127.0.0.1:31397/v2/app/blobs/uploads/)
session=$(send -X PATCH -H 'Content-Range: 0-4' -d first "$session")
before=$(status)
send -X PATCH -H 'Content-Range: 5-104' -H 'Content-Length: 100' -d part --max-time 2 "$session" || true
sleep 2
result="$before $(status); sessions left: $(find "$work/root" -name data | wc -l)"
echo "status before and after the cut: $result"
[ "$result" = "204 404; sessions left: 1" ]
