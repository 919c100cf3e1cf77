# shellcheck shell=bash
# Builds, packages and runs Hansa.

# What build/quick costs with an empty compiler cache, on a busy machine. README.md gives the same times.
QUICK_PRODUCT_CPU_MINUTES=25
QUICK_TESTS_CPU_MINUTES=25
# The largest compilation unit takes this long, however many cores there are.
QUICK_MIN_MINUTES=4

# Runs a script of ui/package.json.
ui_script() {
  need_node
  python3 tools/build_ui.py --install && npm --prefix ui run --silent "$1"
}

need_build_tools() {
  need "the build" "${BUILD_PACKAGES[@]}"
  need_gcc
  need_cmake
  need_python
}

configure() {
  need_build_tools
  case $1 in
    asan | tsan | fuzz) need "the sanitizers" clang-22 "${SANITIZER_PACKAGES[@]}" ;;
    clang | release | dev) need "the build $1" clang-22 ;;
    arm64) need "arm64" clang-22 && need_arm64 ;;
  esac
  # A changed preset may name another compiler, which needs a new configuration.
  if [ -f "build/$1/build.ninja" ] && cmp -s CMakePresets.json "build/$1/presets.json"; then return; fi
  say "configuring $1"
  # shellcheck disable=SC2086  # The options are meant to be split.
  cmake --fresh --preset "$1" ${HANSA_CMAKE_OPTIONS:-} >"$(mkdir -p build; echo "build/configure-$1.log")" 2>&1 \
    || { tail -n 30 "build/configure-$1.log" >&2; die "cmake failed; the full log is build/configure-$1.log"; }
  cp CMakePresets.json "build/$1/presets.json"
}

# Says how long the parts of build/quick take that have never been built.
estimate_quick_build() { # targets
  local cpu_minutes=0 cores minutes
  if [[ " ${*:-hansa} " == *" hansa "* && ! -e build/quick/hansa ]]; then cpu_minutes=$QUICK_PRODUCT_CPU_MINUTES; fi
  if [[ $# -eq 0 && ! -e build/quick/base_test ]]; then cpu_minutes=$((cpu_minutes + QUICK_TESTS_CPU_MINUTES)); fi
  ((cpu_minutes > 0)) || return 0
  cores=$(nproc)
  if ((JOBS > 0 && JOBS < cores)); then cores=$JOBS; fi
  minutes=$(((cpu_minutes + cores - 1) / cores))
  if ((minutes < QUICK_MIN_MINUTES)); then minutes=$QUICK_MIN_MINUTES; fi
  say "this first build takes about $minutes minutes here ($cpu_minutes CPU minutes), or less with a filled compiler cache"
}

# Removes the precompiled headers that are older than an installed header, because clang refuses to use them. ninja
# misses the upgrade of a package, whose files keep the modification times that they have in the package.
remove_outdated_headers() { # preset
  local header
  for header in "build/$1"/CMakeFiles/*/*.pch; do
    if [ -e "$header" ] && [ -n "$(find /usr/include -cnewer "$header" -print -quit)" ]; then rm "$header"; fi
  done
}

build() { # preset, targets
  local preset=$1
  shift
  configure "$preset"
  remove_outdated_headers "$preset"
  # Without targets, everything is built. The simulator and the fuzz targets do not contain the web UI.
  if [[ " ${*:-hansa} " == *" hansa "* ]]; then need_node; fi
  say "building $preset"
  if [ "$preset" = quick ]; then estimate_quick_build "$@"; fi
  if [ -t 1 ]; then
    ninja -C "build/$preset" -j "$JOBS" "$@"
  else
    NINJA_STATUS='[%f/%t %es] ' ninja -C "build/$preset" -j "$JOBS" "$@" | thin_out_progress
  fi || die "the build failed; its errors are above"
}

# Keeps one of ninja's lines of progress for every 20 seconds, and all other lines.
thin_out_progress() {
  local line shown=0 progress='^\[[0-9]+/[0-9]+ ([0-9]+)[.0-9]*s\] '
  while IFS= read -r line; do
    if [[ $line == 'ninja: Entering'* ]]; then continue; fi
    if [[ $line =~ $progress ]]; then
      if ((BASH_REMATCH[1] < shown + 20)); then continue; fi
      shown=${BASH_REMATCH[1]}
    fi
    printf '%s\n' "$line"
  done
}

setup() {
  need_build_tools
  need_node
  need "the release" clang-22
  need "the checks" "${CHECK_PACKAGES[@]}"
}

build_command() {
  local preset
  [ $# -eq 0 ] || [ "$*" = --dev ] || die "usage: ./dev build [--dev]"
  if [ $# -eq 0 ]; then preset=release; else preset=dev; fi
  build $preset hansa && say "built build/$preset/hansa"
}

demo() {
  need "the demo" etcd-server busybox skopeo
  need_python
  if [ -z "${HANSA_BINARY:-}" ]; then build quick hansa; fi
  exec python3 tools/demo.py "$@"
}

cluster() {
  need "a cluster" etcd-server
  need_python
  if [[ " $* " == *" --store"[\ =]* ]]; then install_seaweedfs >&2; fi
  if [[ " $* " == *[\ =]"dynamodb "* ]]; then install_npm_servers >&2; fi
  # Standard output is reserved for the result, which scripts read with --json.
  if [ "${1:-}" = up ] && [ -z "${HANSA_BINARY:-}" ]; then build release hansa >&2; fi
  exec python3 tools/cluster.py "$@"
}

reference() {
  need_python
  if [ -z "${HANSA_BINARY:-}" ]; then build quick hansa; fi
  python3 packaging/reference.py
  python3 packaging/chart_schema.py
  install_pytest  # It has PyYAML.
  "$TEST_PYTHON" packaging/openapi.py
  ui_script types
}

package() {
  need_python
  if [[ " $* " =~ \ (-h|--help)\  ]]; then exec python3 packaging/build.py --help; fi
  need "the packages" "${BUILD_PACKAGES[@]}" "${PACKAGING_PACKAGES[@]}"
  need_node
  local preset=release
  if [[ " $* " == *" --arm64 "* ]]; then
    preset=arm64
    need_arm64
  elif [[ " $* " == *" image "* || ! " $* " =~ \ (deb|tarball)\  ]]; then
    image_programs
  fi
  if [[ " $* " != *" --binary"[\ =]* ]]; then build $preset hansa; fi
  HANSA_CLIENTS=$CLIENTS python3 packaging/build.py "$@"
}

# Sets PREVIOUS to the binary of an earlier version, which it builds if necessary.
previous_binary() { # a commit, or a binary
  local commit sources
  PREVIOUS=$1
  if [ -f "$PREVIOUS" ]; then return; fi
  commit=$(git rev-parse --verify --quiet "$1^{commit}") || die "$1 is neither a file nor a commit"
  sources=$ROOT/build/previous/$commit
  PREVIOUS=$sources/build/release/hansa
  if [ ! -x "$PREVIOUS" ]; then
    say "building $1"
    mkdir -p "$sources"
    git archive "$commit" | tar -x -C "$sources"
    CCACHE_BASEDIR=$sources "$sources/dev" build
  fi
}
