#!/bin/sh
# etcd 3.6.9 commits its database at once for each lease that is revoked, whatever --backend-batch-interval says. Puts,
# deletions of keys and grants of leases stay in the batch, and so do revocations in etcd 3.4.23 (Debian 12,
# 3.4.23-4+b4). A commit takes two fsyncs, so short-lived leases cost far more than writes on a slow disk. Needs Go.
#
# Output (commits of the database for 20 requests of each kind):
#   3.4.23: put=0 deleterange=0 grant=0 revoke=0
#   3.6.9: put=0 deleterange=0 grant=0 revoke=20
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq etcd-server=3.4.23-4+b4 2>/dev/null
dpkg-deb -x ./*.deb .
mv usr/bin/etcd etcd-3.4.23
printf 'module finding\n\ngo 1.26\n\nrequire go.etcd.io/etcd/server/v3 v3.6.9\n' >go.mod
go build -mod=mod -trimpath -gcflags=all=-dwarf=false -o etcd-3.6.9 go.etcd.io/etcd/server/v3
url=http://127.0.0.1:31479
commits() { curl -sf $url/metrics | awk '$1 == "etcd_disk_backend_commit_duration_seconds_count" { print $2 }'; }
for version in 3.4.23 3.6.9; do
  ./etcd-$version --data-dir data-$version --backend-batch-interval 1h --listen-client-urls $url \
    --advertise-client-urls $url --listen-peer-urls http://127.0.0.1:31480 >etcd.log 2>&1 &
  pid=$!
  curl -sf -o /dev/null --retry 30 --retry-delay 1 --retry-all-errors $url/health
  sleep 6  # etcd stores its versions shortly after its start.
  line=$version:
  for call in kv/put kv/deleterange lease/grant lease/revoke; do
    before=$(commits)
    for n in $(seq 20); do
      case $call in
        kv/*) body="{\"key\": \"$(echo "$n" | base64)\"}" ;;
        */grant) body="{\"ID\": $n, \"TTL\": 600}" ;;
        *) body="{\"ID\": $n}" ;;
      esac
      curl -sf -o /dev/null -d "$body" $url/v3/$call
    done
    line="$line ${call#*/}=$(($(commits) - before))"
  done
  echo "$line" | tee -a seen
  kill "$pid"
  wait "$pid" || true
  pid=
done
[ "$(cat seen)" = "$(printf '%s: put=0 deleterange=0 grant=0 revoke=%s\n' 3.4.23 0 3.6.9 20)" ]
