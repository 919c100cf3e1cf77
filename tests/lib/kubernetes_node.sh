#!/bin/bash
# Runs a Kubernetes cluster of one node until standard input ends. kubernetes_cluster.py prepares DIRECTORY and PATH.
#
# Everything runs in new namespaces and in a new cgroup, so the host's mounts, network, firewall and sysctls stay as
# they are. DIRECTORY/pid names process 1 of those namespaces.
set -euo pipefail
stage=$1 directory=$2
cd "$directory"
ADDRESS=10.244.0.1

# Prints the type, the mount point and the controllers of each cgroup hierarchy.
hierarchies() { awk '$3 ~ /^cgroup2?$/ && $2 ~ /^\/sys\/fs\/cgroup/ { print $3, $2, $4 }' /proc/mounts; }

create_cgroups() {
  local type mount options own file
  while read -r type mount options; do
    # In version 2, only the root can have both processes and children with controllers.
    own=/
    if [ "$type" = cgroup ]; then
      own=$(awk -F: -v options=",$options," '$2 != "" && index(options, "," $2 ",") { print $3 }' /proc/self/cgroup)
    fi
    mkdir "$mount$own/hansa-kubernetes-$$"
    echo "$mount$own/hansa-kubernetes-$$" >>cgroups
    for file in cpuset.cpus cpuset.mems; do
      if [ "$type" = cgroup ] && [ -f "$mount$own/$file" ]; then cat "$mount$own/$file" >"$(tail -n 1 cgroups)/$file"; fi
    done
  done <hierarchies
}

stop_and_remove_cgroups() {
  # Process 1 ends only after all others of its namespace, and unshare ends after it.
  if [ -n "${node:-}" ]; then pkill -KILL --parent "$node" || true; wait "$node" || true; fi
  xargs -r -I{} find {} -depth -type d -delete <cgroups
}

outside() {
  hierarchies >hierarchies
  : >cgroups
  trap stop_and_remove_cgroups EXIT
  create_cgroups
  (
    while read -r cgroup; do echo $BASHPID >"$cgroup/cgroup.procs"; done <cgroups
    exec unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc \
      tini -- bash "$0" inside "$directory"
  ) </dev/null &
  node=$!
  until pgrep --parent $node >pid.new; do kill -0 $node; sleep 0.1; done
  mv pid.new pid
  cat >/dev/null
}

mount_file_systems() {
  local type mount options name setting
  mount -t sysfs -o ro sysfs /sys
  if [ "$(wc -l <hierarchies)" -gt 1 ]; then mount -t tmpfs tmpfs /sys/fs/cgroup; fi
  while read -r type mount options; do
    mkdir -p "$mount"
    mount -t "$type" -o "$options" "$type" "$mount"
  done <hierarchies
  if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
    mkdir /sys/fs/cgroup/node
    for name in 1 $$; do echo $name >/sys/fs/cgroup/node/cgroup.procs; done
    sed 's/[a-z_]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
  fi
  mount -t tmpfs tmpfs /run
  mkdir etc etc.work lib log sysctl
  mount -t overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/etc.work" overlay /etc
  mount --bind lib /var/lib
  mount --bind log /var/log
  # These sysctls have no namespace. The kubelet insists on its values, so it finds them in plain files.
  for name in kernel vm fs; do mount --bind -o ro "/proc/sys/$name" "/proc/sys/$name"; done
  for setting in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1 vm/panic_on_oom=0 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    name=${setting%=*}
    echo "${setting#*=}" >"sysctl/${name##*/}"
    mount --bind "sysctl/${name##*/}" "/proc/sys/$name"
  done
  mount --make-rshared /
}

create_network() {
  hostname node
  rm -f /etc/hosts /etc/resolv.conf
  printf '127.0.0.1 localhost\n%s node\n' $ADDRESS >/etc/hosts
  echo "nameserver $ADDRESS" >/etc/resolv.conf
  ip link set lo up
  # A bridge takes the MAC address of a port unless it has its own, and is down without a port.
  ip link add cni0 address 02:00:0a:f4:00:01 type bridge
  ip link add idle0 master cni0 type veth peer name idle1
  for link in cni0 idle0 idle1; do ip link set $link up; done
  ip address add $ADDRESS/16 dev cni0
  ip route add default dev cni0
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
}

start() { "$@" >"/var/log/$1.log" 2>&1 & }

inside() {
  mount_file_systems
  create_network
  local client=(--kubeconfig "$PWD/kubeconfig") single=(--leader-elect=false --secure-port 0)
  start containerd --config containerd.toml
  start etcd --data-dir /run/etcd
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 --token-auth-file tokens --authorization-mode RBAC \
    --advertise-address $ADDRESS --service-cluster-ip-range 10.96.0.0/16 --tls-cert-file server.crt \
    --tls-private-key-file server.key --service-account-key-file server.crt \
    --service-account-signing-key-file server.key --enable-priority-and-fairness=false \
    --service-account-issuer https://kubernetes.default.svc.cluster.local
  until kubectl "${client[@]}" get --raw /readyz >/dev/null 2>&1; do sleep 2; done
  start kube-controller-manager "${client[@]}" "${single[@]}" --root-ca-file server.crt \
    --service-account-private-key-file server.key --flex-volume-plugin-dir /run/plugins \
    --node-monitor-grace-period 10m
  start kube-scheduler "${client[@]}" "${single[@]}"
  start kubelet "${client[@]}" --config kubelet.json --node-ip $ADDRESS --housekeeping-interval 1m
  start kube-proxy "${client[@]}" --proxy-mode nftables --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0 \
    --oom-score-adj 0
  start coredns -conf Corefile
  wait -n
  echo "a program of the node has ended; its log is in $directory/log" >&2
}

"$stage"
