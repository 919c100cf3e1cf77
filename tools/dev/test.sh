# shellcheck shell=bash
# Runs the tests. docs/testing.md describes the tiers.

# The Python tests mostly wait for leases and elections, so they run on more workers than there are cores.
PYTEST_WORKERS=${HANSA_PYTEST_WORKERS:-$((JOBS * 2 + 1))}
CTEST_JOBS=$((JOBS * 3 / 2))  # In the two tiers. Many C++ tests wait for an etcd or a timeout.
# The C++ tests of --integration: those that need more than the distribution's packages, or root, and the long ones.
INTEGRATION_CTESTS='/(v36|Current|CurrentEtcd|SeaweedFS|dynalite|azure|gcs)( |$)|S3Server|LogStoreOnServers|TableLogTest'
INTEGRATION_CTESTS+='|^sim: ([0-9]|traffic)|PowerCutBetweenAnyTwo|NoBitFlip'
INTEGRATION_CTESTS+='|^year: |^inprocess: Cluster|ThousandConcurrentBarriers|RootMayNotWrite'
# The C++ tests that run on virtual time, so that a lack of CPU time cannot fail them.
VIRTUAL_TIME_CTESTS='^sim: ([0-9]|traffic)|^year: '
PYTEST_NO_TESTS=5  # The exit status of pytest when it selected no test.

# Starts the S3, DynamoDB, Azure and GCS servers of the tests in the background, once. They stop when their standard
# input closes, which it does however this shell ends.
start_store_servers() {
  [ -z "${STORES_STARTED:-}" ] || return 0
  STORES_STARTED=1
  # The servers in Go use less CPU time with fewer threads and collections.
  coproc STORES { GOMAXPROCS=$(((JOBS + 1) / 2)) GOGC=400 HANSA_CLIENTS=$CLIENTS exec python3 tools/store_servers.py; }
}

# Waits for the servers and exports their addresses. tools/store_servers.py names the variables.
await_store_servers() {
  [ -z "${STORES_READY:-}" ] || return 0
  start_store_servers
  local settings setting
  [ -n "${STORES[0]:-}" ] && read -r -a settings -u "${STORES[0]}" || die "the store servers of the tests did not start"
  for setting in "${settings[@]}"; do export "${setting?}"; done
  STORES_READY=1
}

# Returns whether a C++ test program that ctest would run reads the address of a store server.
needs_store_servers() { # preset, options of ctest
  local preset=$1 program
  shift
  for program in $(ctest --test-dir "build/$preset" -N -V "$@" | awk '$2 == "Test" && $3 == "command:" { print $4 }' | sort -u); do
    if grep -qsE 'HANSA_TEST_(S3|DYNAMODB|AZURE|GCS)' "$program"; then return 0; fi
  done
  return 1
}

# Runs the C++ tests of a preset. Further arguments go to ctest.
run_ctest() {
  local preset=$1
  shift
  (cd "build/$preset" && HANSA_CLIENTS=$CLIENTS "$ROOT/tools/sanitized" \
    ctest --output-on-failure --timeout 900 -j "$JOBS" "$@")
}

# Runs the Python tests on the server of a preset. Further arguments go to pytest.
run_pytest() {
  local preset=$1
  shift
  # Without bytecode files, every worker and every helper program would compile the tests and fixtures again.
  PYTHONDONTWRITEBYTECODE='' HANSA_BINARY=$ROOT/build/$preset/hansa HANSA_CLIENTS=$CLIENTS \
    tools/sanitized "$TEST_PYTHON" -m pytest "$@"
}

# Runs the C++ and Python tests of the basic tier, and reports the failures of both.
run_basic_tier() { # preset, options of pytest
  local preset=$1 failed=0 status=0 log=build/$1/ctest-basic.log costs=$ROOT/build/$1/costs/basic
  shift
  run_ctest "$preset" -j "$CTEST_JOBS" -E "$INTEGRATION_CTESTS" --output-junit "$costs.xml" | tee "$log" || failed=1
  if grep -F '(Skipped)' "$log"; then failed=1; fi
  say "the C++ tests ended after $SECONDS s"
  run_pytest "$preset" -n "$PYTEST_WORKERS" --tier basic --costs="$costs.tsv" "$@" || status=1
  python3 tools/costs.py "$costs".{xml,tsv}
  [ $failed -eq 0 ] || die "C++ tests failed or were skipped; see $log"
  [ $status -eq 0 ] || die "Python tests failed; see the summary of pytest above"
}

# Runs a command at the lowest priority. Linux divides CPU time between sessions first (autogroup), so the command gets
# a session of its own with that priority. The command ends with this shell.
at_lowest_priority() {
  # shellcheck disable=SC2016  # The inner shell expands the arguments.
  exec setsid nice -n 19 setpriv --pdeathsig TERM sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec "$@"' sh "$@"
}

# The same for the integration tier. The simulations use the CPU time in which the Python tests wait.
run_integration_tier() { # preset
  local preset=$1 failed=0 status=0 log=build/$1/ctest-integration.log simulations_log=build/$1/ctest-simulations.log
  local costs=$ROOT/build/$1/costs/integration
  need "the simulations" libtcmalloc-minimal4
  # Some tests exist only if their server is installed, and ctest may have cached its list before the installation.
  rm -f "build/$preset"/*_test_*_tests.cmake
  await_store_servers
  run_ctest "$preset" -j "$CTEST_JOBS" -R "$INTEGRATION_CTESTS" -E "$VIRTUAL_TIME_CTESTS" --output-junit "$costs.xml" \
    | tee "$log" || failed=1
  say "the C++ tests ended after $SECONDS s, except for the simulations"
  # tcmalloc saves a sixth of their time.
  at_lowest_priority env LD_PRELOAD=libtcmalloc_minimal.so.4 ctest --test-dir "build/$preset" --output-on-failure \
    -j "$JOBS" -R "$VIRTUAL_TIME_CTESTS" --no-tests=error >"$simulations_log" 2>&1 &
  local simulations=$!
  run_pytest "$preset" -n "$PYTEST_WORKERS" --tier integration --costs="$costs.tsv" || status=1
  wait $simulations || failed=1
  tee -a "$log" <"$simulations_log"
  python3 tools/costs.py "$costs".{xml,tsv}
  [ $failed -eq 0 ] || die "C++ tests failed; see $log"
  [ $status -eq 0 ] || die "Python tests failed; see the summary of pytest above"
}

# Runs the tests of both tiers, or only those whose name contains a pattern.
run_suites() { # preset, pattern
  local preset=$1 pattern=$2 ctest_options=() pytest_options=(-n "$PYTEST_WORKERS") failed=0 status=0
  case $preset in asan | tsan) ctest_options+=(-LE release-only) pytest_options=(-n "$JOBS" -m "not release_only") ;; esac
  if [ -n "$pattern" ]; then ctest_options+=(-R "$pattern") pytest_options+=(-k "${pattern//[^[:alnum:]_.-]/_}"); fi
  # The Python tests start a missing server themselves, so a run of a few tests need not wait for all four.
  if [ -z "$pattern" ] || needs_store_servers "$preset" "${ctest_options[@]}"; then await_store_servers; fi
  run_ctest "$preset" "${ctest_options[@]}" || failed=1
  run_pytest "$preset" "${pytest_options[@]}" || status=$?
  if [ -n "$pattern" ] && [ $status -eq $PYTEST_NO_TESTS ]; then
    ctest --test-dir "build/$preset" -N "${ctest_options[@]}" | grep -q '^Total Tests: [1-9]' \
      || die "no test has '$pattern' in its name"
    status=0
  fi
  [ $failed -eq 0 ] || say "C++ tests failed; see the ctest summary above"
  [ $failed -eq 0 ] && [ $status -eq 0 ]
}

NIGHTLY_STAGES=dev,clang,fuzz,asan,tsan,full,mutants,seeds,recovery,kubernetes,keycloak,ceph,builders,proxies,openapi,hosts,arm64
NIGHTLY_STAGES_WITH_PATTERN=asan,tsan,full  # A pattern without stages runs these.

run_tests() {
  local tier=basic preset=quick stages='' pattern='' stage
  while [ $# -gt 0 ]; do
    case $1 in
      --fast) tier=fast ;;
      --integration) tier=integration ;;
      --dev | --release) preset=${1#--} ;;
      --nightly) tier=nightly ;;
      --nightly=?*) tier=nightly stages=${1#--nightly=} ;;
      -*) die "unknown option $1; see ./dev help test" ;;
      *) pattern=$1 ;;
    esac
    shift
  done
  [ $tier != fast ] || [ -z "$pattern" ] || die "--fast takes no pattern; use ./dev test PATTERN"
  [ $tier != nightly ] || [ $preset = quick ] || die "--nightly chooses its own builds; leave out --$preset"
  for stage in ${stages//,/ }; do
    [[ ",$NIGHTLY_STAGES," == *",$stage,"* ]] || die "--nightly has no stage $stage; its stages are $NIGHTLY_STAGES"
  done
  case $tier in basic | fast) install_basic_test_tools ;; *) install_test_tools ;; esac
  install_linters  # Their tests run them, also where the checks do not run.
  if [ $tier = nightly ]; then
    if [ -n "$pattern" ]; then : "${stages:=$NIGHTLY_STAGES_WITH_PATTERN}"; else : "${stages:=$NIGHTLY_STAGES}"; fi
    for stage in ${stages//,/ }; do run_nightly_stage "$stage" "$pattern"; done
    return
  fi
  if [ -z "$pattern" ] && [ $tier != integration ]; then check || die "the checks failed; their messages are above"; fi
  build $preset
  case ${pattern:+pattern}$tier in
    pattern*) run_suites $preset "$pattern" ;;
    fast) run_basic_tier $preset -m fast ;;
    basic) run_basic_tier $preset ;;
    integration) run_integration_tier $preset ;;
  esac
}

# The sanitizers run the default test volumes, because a few rounds show their faults. Full volumes need the fast build.
run_nightly_stage() { # stage, pattern
  say "nightly stage: $1"
  case $1 in
    dev) build dev ;;  # It compiles each file alone, which reveals the missing includes that a merged unit hides.
    clang)  # It also checks the use of locks.
      build clang
      run_basic_tier clang
      ;;
    fuzz) fuzz 60 ;;
    asan | tsan)
      build "$1"
      run_suites "$1" "$2"
      ;;
    full)
      need "the real image" "${IMAGE_PACKAGES[@]}"
      if go_is_new_enough; then zot && distribution && etcd_releases && image_programs; fi
      need "the power cuts" xfsprogs e2fsprogs
      install_rare_clients
      install_proxies
      if go_is_new_enough; then install_builders; fi
      install_keycloak
      need "the tests on Ceph" "${CEPH_PACKAGES[@]}"
      install_schemathesis
      build release
      HANSA_FULL=1 PYTEST_WORKERS=$JOBS run_suites release "$2"
      ;;
    recovery)
      need "the power cuts" xfsprogs e2fsprogs
      etcd_releases
      build release hansa
      HANSA_RECOVERIES=${HANSA_RECOVERIES:-20} run_pytest release --nightly -n "$PYTEST_WORKERS" --dist load tests/system/recovery \
        -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    kubernetes)
      need_go "the tests on Kubernetes"
      need "a Kubernetes node" "${KUBERNETES_NODE_PACKAGES[@]}"
      conda_program kubectl kubectl "$KUBECTL_PACKAGE"
      conda_program coredns coredns "$COREDNS_PACKAGE"
      go_programs "$VERSITYGW_MODULE"
      build release hansa
      run_pytest release --nightly tests/system/kubernetes -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    keycloak)
      install_keycloak
      build release hansa
      run_pytest release --nightly tests/system/extensions/openid/keycloak_test.py -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    ceph)
      need "the tests on Ceph" "${CEPH_PACKAGES[@]}"
      build release hansa
      run_pytest release --nightly -m ceph -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    builders)
      install_builders
      build release hansa
      run_pytest release --nightly tests/system/clients/builders_test.py -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    proxies)
      install_proxies
      build release hansa
      run_pytest release --nightly tests/system/deploy/proxies_test.py -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    openapi)
      install_schemathesis
      build release hansa
      run_pytest release --nightly -s tests/system/host/openapi_test.py -k 'schemathesis or released'
      ;;
    hosts)
      need "the tests of file systems and systemd" "${HOSTS_PACKAGES[@]}"
      build release hansa
      run_pytest release --nightly tests/system/machines/{file_systems,systemd}_test.py -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    arm64)
      build release hansa
      build arm64 hansa {base,base_oci,store_blob,store_blob_disk,store_meta_sqlite,catalog}_test
      run_pytest release --nightly tests/system/machines/arm64_test.py -k "${2//[^[:alnum:]_.-]/_}"
      ;;
    mutants) mutants ;;
    seeds)
      build quick hansa_sim sites_test store_blob_test bucket_faults_test
      HANSA_SEEDS=1-500 build/quick/store_blob_test --gtest_filter='Seeded*' || die "a seed of chains failed; it is named above"
      HANSA_SEEDS=1-500 build/quick/sites_test || die "a seed of three sites failed; it is named above"
      HANSA_SEEDS=1-500 build/quick/bucket_faults_test || die "a seed of bucket faults failed; it is named above"
      python3 tools/seeds.py --seeds 1000 --from 1000 || die "a seed failed; its command is above"
      python3 tools/seeds.py --cluster --seeds 1000 --from 1000 || die "a seed failed; its command is above"
      python3 tools/seeds.py --bucket --seeds 2000 --from 1000 || die "a seed failed; its command is above"
      python3 tools/seeds.py --placement --seeds 2000 --from 1000 || die "a seed failed; its command is above"
      python3 tools/seeds.py --oracle --seeds 500 --from 1000 || die "a seed failed; its command is above"
      for workload in --cluster --oracle --bucket; do
        python3 tools/seeds.py "$workload" --busy --seeds 300 --from 1000 || die "a seed failed; its command is above"
      done
      build/quick/hansa_sim --memory --seeds 1 || die "the memory use of a node grew"
      python3 tools/seeds.py --scale || die "100 disk nodes exceed a limit; it is named above"
      python3 tools/seeds.py --scale --bucket || die "100 stateless nodes exceed a limit; it is named above"
      ;;
  esac
}

mutants() {
  local programs
  need_python
  programs=$(python3 tools/mutants.py --programs "$@")
  # shellcheck disable=SC2086  # The names are meant to be split.
  build mutants $programs
  python3 tools/mutants.py "$@"
}

fuzz() {
  build fuzz fuzz_targets
  python3 tools/fuzz.py "$@"
}

nemesis() {
  need "a cluster" etcd-server
  install_pytest
  build release hansa
  case ${1:-} in
    --faults) nemesis_faults "$@" ;;
    tags) HANSA_TAG_WRITES=${HANSA_TAG_WRITES:-100000} HANSA_TAG_FAULTS=${HANSA_TAG_FAULTS:-15} run_scenario tag_faults ;;
    catch-up) HANSA_CHANGES=${HANSA_CHANGES:-100000} run_scenario catch_up ;;
    clients)
      install_test_tools
      HANSA_KILLS=${HANSA_KILLS:-20} HANSA_FREEZES=${HANSA_FREEZES:-20} HANSA_DRAINS=${HANSA_DRAINS:-5} run_scenario clients
      ;;
    control)
      clients
      build mutants hansa
      HANSA_MUTANT=nemesis_control HANSA_UNGUARDED=1 run_pytest mutants -s tests/system/cluster/races_test.py
      ;;
    voters | outage | resize) run_scenario "$1" ;;
    *) die "./dev nemesis takes --faults N, clients, control, tags, catch-up, voters, outage or resize, not '${1:-}'" ;;
  esac
}

run_scenario() { run_pytest release --nightly -s --timeout 0 "tests/system/nemesis/$1_test.py"; }

nemesis_faults() { # --faults N [--json FILE]
  local count=${2:-} file=
  [[ $count =~ ^[1-9][0-9]{0,5}$ ]] || die "--faults takes a number, not '$count'"
  if [ $# -eq 4 ] && [ "$3" = --json ]; then file=$(realpath -m "$4"); elif [ $# -ne 2 ]; then die "usage: ./dev nemesis --faults N [--json FILE]"; fi
  need "the nemesis" "${NEMESIS_PACKAGES[@]}"
  clients
  HANSA_FAULTS=$count HANSA_NEMESIS_JSON=$file run_scenario faults
}

upgrade_test() { # a commit, or a binary
  [ $# -eq 1 ] || die "usage: ./dev upgrade-test COMMIT|BINARY"
  previous_binary "$1"
  need "the upgrade test" etcd-server haproxy
  install_pytest
  install_seaweedfs
  build release hansa hansa_next
  HANSA_PREVIOUS_BINARY=$(realpath "$PREVIOUS") run_pytest release --nightly -s tests/system/cluster/upgrade_test.py \
    tests/system/extensions/namespaces/workload_roles_test.py
}

simulate() {
  need "many seeds" libtcmalloc-minimal4
  build quick hansa_sim && exec python3 tools/seeds.py "$@"
}
