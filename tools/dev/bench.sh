# shellcheck shell=bash
# Installs what a benchmark needs, and runs it.

bench() {
  local at baseline program
  need "the comparison" "${BENCH_PACKAGES[@]}" && install_pytest && build release hansa
  export HANSA_BINARY=${HANSA_BINARY:-$ROOT/build/release/hansa}
  export PYTHONPATH=$ROOT/tests/lib:$ROOT/tools
  if [ -z "${ZOT_BIN:-}" ] && [ -x "$CLIENTS/zot" ]; then export ZOT_BIN=$CLIENTS/zot; fi
  if [ "${1:-}" = soak ]; then conda_program trivy trivy "$TRIVY_PACKAGE"; fi
  if [[ ${1:-} =~ ^(mirror|large-layer|scale.*|cluster-reads)$ ]]; then need "a cluster" etcd-server iproute2 curl; fi
  if [[ ${1:-} =~ ^(s3|mirror|large-layer|scale)$ ]]; then install_seaweedfs; fi
  if [ "${1:-}" = large-layer ]; then need "the proxy" haproxy; fi
  if [ "${1:-}" = etcd-size ]; then
    need "etcd 3.4" etcd-server curl && need_go "etcd $ETCD_VERSION" && etcd_clients
    set -- "$1" --etcd /usr/bin/etcd "$CLIENTS/etcd" "${@:2}"
  fi
  if [ "${1:-}" = slow ]; then need "slow members" etcd-server iproute2 e2fsprogs; fi
  if [ "${1:-}" = slow ] && [[ " $*" != *" --etcd"* ]]; then
    need_go "etcd $ETCD_VERSION" && etcd_clients
    set -- "$@" --etcd /usr/bin/etcd "$CLIENTS/etcd"
  fi
  if [ "${1:-}" = rollout ]; then
    need "a rollout" etcd-server iproute2 haproxy && install_seaweedfs && need_go "the workers of a rollout" && fleet
    if [ -z "${ZOT_BIN:-}" ]; then zot && export ZOT_BIN=$CLIENTS/zot; fi
  fi
  if [ "${1:-}" = tls ]; then need_go "the workers of a rollout" && fleet; fi
  if [ "${1:-}" = dragonfly ]; then need "the comparison with Dragonfly" iproute2 curl && install_dragonfly && fleet; fi
  if [ "${1:-}" = import ]; then
    conda_program skopeo-current skopeo "$SKOPEO_PACKAGE"
    [ -d "$CLIENTS/skopeo-current" ] || die "this benchmark needs $SKOPEO_PACKAGE from conda-forge"
  fi
  if [[ ${1:-} =~ ^(s3|push-mirror|import)$ ]]; then need_go "the rows with crane" && go_programs "${GO_CLIENTS[0]}"; fi
  for ((at = 1; at < $#; at++)); do
    if [ "${!at}" != --baseline ]; then continue; fi
    baseline=${*:at+1:1}
    previous_binary "$baseline"
    set -- "${@:1:at}" "$PREVIOUS" --baseline-name "$(basename "$baseline")" "${@:at+2}"
  done
  if [[ ${1:-} =~ ^[a-z] ]]; then
    program=bench/${1//-/_}.py
    grep -qs __main__ "$program" || die "unknown benchmark '$1'; ./dev help bench lists them"
    shift
    exec "$TEST_PYTHON" "$program" "$@"
  fi
  exec "$TEST_PYTHON" bench/bench.py "$@"
}
