#!/bin/sh
# etcd 3.4.23 (Debian 12, 3.4.23-4+b4): changing the peer URL of a learner makes the member list show it as a voter,
# although it was never promoted and has never started. A supervisor that trusts the list miscounts the quorum.
#
# Output:
#   before the update: isLearner=true
#   after the update: isLearner=false
set -eu
work=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill -9 "$pid"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq etcd-server=3.4.23-4+b4 etcd-client=3.4.23-4+b4 2>/dev/null
for package in ./*.deb; do dpkg-deb -x "$package" .; done
client=http://127.0.0.1:31379
usr/bin/etcd --data-dir data --listen-client-urls $client --advertise-client-urls $client \
  --listen-peer-urls http://127.0.0.1:31380 >etcd.log 2>&1 &
pid=$!
ctl() { usr/bin/etcdctl --endpoints $client "$@"; }
ctl --dial-timeout 30s --command-timeout 30s put ready yes >/dev/null
id=$(ctl member add second --learner --peer-urls http://127.0.0.1:31382 | awk 'NR == 1 { print $2 }')
is_learner() { ctl member list | awk '/unstarted/ { print $NF }'; }
before=$(is_learner)
ctl member update "$id" --peer-urls http://127.0.0.1:31384 >/dev/null
after=$(is_learner)
echo "before the update: isLearner=$before"
echo "after the update: isLearner=$after"
[ "$before" = true ] && [ "$after" = false ]
