# shellcheck shell=bash
# The packages of the distribution, and their installation. In "a|b", the first one that apt offers is installed.

BUILD_PACKAGES=('libstdc++-14-dev|libstdc++-12-dev' binutils lld-22 ninja-build ccache pkg-config git ca-certificates
  'libboost1.81-dev|libboost1.83-dev' 'libboost-url1.81-dev|libboost-url1.83-dev'
  libssl-dev libsqlite3-dev nlohmann-json3-dev libsimdjson-dev libyaml-dev
  libfmt-dev prometheus-cpp-dev libre2-dev libabsl-dev tzdata libcrypt-dev libcurl4-openssl-dev zlib1g-dev
  libgrpc++-dev protobuf-compiler-grpc libprotobuf-dev golang-etcd-server-dev
  libarchive-dev libpugixml-dev libhiredis-dev libprotozero-dev libldap-dev tao-pegtl-dev libcbor-dev libnats-dev
  libzstd-dev libcli11-dev libgtest-dev libgmock-dev)
CHECK_PACKAGES=(clang-format-22 clang-tools-22 clang-tidy-22)
BASIC_TEST_PACKAGES=(openssl apache2-utils curl skopeo etcd-server etcd-client chromium docker-registry slapd ldap-utils
  binutils chromium-driver chromium-headless-shell nats-server openapi-specification)
TEST_PACKAGES=(podman buildah umoci haproxy nginx-light varnish iproute2 redis-server prometheus procps zstd jq)
# Docker's build of containerd also works, and installing Debian's would replace it.
command -v containerd >/dev/null && command -v ctr >/dev/null || TEST_PACKAGES+=(containerd)
NEMESIS_PACKAGES=(iproute2 nftables faketime)
TEST_PACKAGES+=("${NEMESIS_PACKAGES[@]}")
PACKAGING_PACKAGES=(binutils busybox dpkg-dev)
TEST_PACKAGES+=("${PACKAGING_PACKAGES[@]}" lintian man-db systemd zsh fish)
IMAGE_PACKAGES=(debootstrap)
HOSTS_PACKAGES=(debootstrap eatmydata systemd-container xfsprogs btrfs-progs e2fsprogs 'fuse3|fuse')
ARM64_PACKAGES=(qemu-user binutils-aarch64-linux-gnu)
KUBERNETES_NODE_PACKAGES=(containernetworking-plugins procps tini)
command -v runc >/dev/null || KUBERNETES_NODE_PACKAGES+=(runc)
BUILDER_PACKAGES=(iptables libdevmapper1.02.1)
command -v runc >/dev/null || BUILDER_PACKAGES+=(runc)
PROXY_PACKAGES=(nginx-light caddy)
CEPH_PACKAGES=(ceph-mon ceph-osd radosgw)
SANITIZER_PACKAGES=(libclang-rt-22-dev llvm-22)
BENCH_PACKAGES=(nginx-light docker-registry wrk eatmydata openssl apache2-utils)
DRAGONFLY_PACKAGES=(g++ make protobuf-compiler libclang1-22 libclang-common-22-dev)
# Debian starts these servers when it installs them. Each entry is package=service.
SERVICES=(docker-registry=docker-registry etcd-server=etcd haproxy=haproxy nginx-light=nginx redis-server=redis-server
  slapd=slapd nats-server=nats-server prometheus=prometheus caddy=caddy varnish=varnish varnish=varnishncsa
  ceph-mon=ceph-crash)

is_installed() { # package, or alternatives
  local package
  for package in ${1//|/ }; do
    if [ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" = installed ]; then return 0; fi
  done
  return 1
}

is_offered() { [[ $(LC_ALL=C apt-cache policy "$1" 2>/dev/null) =~ Candidate:\ [0-9] ]]; }

first_offered() { # package, or alternatives
  local package
  for package in ${1//|/ }; do
    if [[ $1 != *'|'* ]] || is_offered "$package"; then break; fi
  done
  echo "$package"
}

# Installs the named packages that are missing. The first argument says what needs them.
need() {
  local purpose=$1 missing=() root=() package entry
  shift
  for package in "$@"; do is_installed "$package" || missing+=("$package"); done
  [ ${#missing[@]} -eq 0 ] && return 0
  command -v apt-get >/dev/null \
    || die "$purpose needs packages of Debian or Ubuntu; on other systems, run tools/in-container instead of ./dev"
  if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || die "$purpose needs these packages, and there is no sudo to install them: ${missing[*]}"
    root=(sudo)
  fi
  "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get update -qq || say "apt-get update failed; trying with the old lists"
  mapfile -t missing < <(for package in "${missing[@]}"; do first_offered "$package"; done)
  say "installing for $purpose: ${missing[*]}"
  "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null \
    || die "apt-get could not install: ${missing[*]} (Debian 12 and 13 have them in 'main', with security updates enabled)"
  # The tests start their own servers. Those of the system would listen on all addresses, docker-registry on the port
  # of ./dev serve. A server that was installed before is left alone.
  for entry in "${SERVICES[@]}"; do
    if [[ -d /run/systemd/system && " ${missing[*]} " == *" ${entry%=*} "* ]]; then
      "${root[@]}" systemctl disable --quiet --now "${entry#*=}" || say "could not stop the service ${entry#*=}"
    fi
  done
}
