# shellcheck shell=bash
# Installs the test tools of pins.sh into $CLIENTS.

go_is_new_enough() { has_version "$GO_MINIMUM" go env GOVERSION; }

need_go() { # what needs it
  go_is_new_enough || die "$1 need Go >= $GO_MINIMUM on PATH (Debian's is too old); found: $(go version 2>/dev/null || echo none)"
}

# Runs "go build" or "go install". All programs use the same options, so that they share compiled packages. Without
# debug information, and with fewer garbage collections, the compiler needs less time.
go_compile() { # build or install, further arguments
  GOGC=400 go "$1" -trimpath -gcflags=all=-dwarf=false -ldflags "-s -w" "${@:2}"
}

go_programs() { # package@version...
  mkdir -p "$CLIENTS"
  local module name
  for module in "$@"; do
    name=${module%@*}
    name=${name##*/}
    if [ -x "$CLIENTS/$name" ] && [ "$(cat "$CLIENTS/$name.version" 2>/dev/null)" = "$module" ]; then continue; fi
    say "building $module"
    GOBIN=$CLIENTS GOFLAGS=-mod=mod go_compile install "$module" || die "go install $module failed"
    echo "$module" >"$CLIENTS/$name.version"
  done
}

clients() {
  need_go "the clients"
  go_programs "${GO_CLIENTS[@]}" "$FAKE_GCS_MODULE"
  module_program notation "$NOTATION_MODULE/cmd/notation" "$NOTATION_MODULE" "$NOTATION_VERSION"
  etcd_clients
  own_program porcupine-check tests/tools/porcupine
  own_program httproute-check tests/tools/httproute
  fleet
}

# Builds a Go program of this repository, unless its sources are unchanged.
own_program() { # name, directory
  local name=$1 directory=$2 version
  version=$(cat "$directory"/*.go "$directory/go.sum" | sha256sum)
  if [ -x "$CLIENTS/$name" ] && [ "$(cat "$CLIENTS/$name.version" 2>/dev/null)" = "$version" ]; then return; fi
  say "building $name"
  mkdir -p "$CLIENTS"
  (cd "$directory" && go_compile build -o "$CLIENTS/$name" .) || die "go build of $directory failed"
  echo "$version" >"$CLIENTS/$name.version"
}

fleet() { own_program fleet tests/tools/fleet; }

# Builds a Go program in a temporary module, because "go install" refuses modules with replace directives, such as etcd.
module_program() { # name, the program's package, its module, version, optional build tags
  local name=$1 package=$2 module=$3 version=$4 tags=${5:-} work
  if [ -x "$CLIENTS/$name" ] && [ "$(cat "$CLIENTS/$name.version" 2>/dev/null)" = "$package@$version" ]; then return; fi
  say "building $package@$version"
  mkdir -p "$CLIENTS"
  work=$(mktemp -d)
  printf 'module hansa/%s\n\ngo %s\n\nrequire %s %s\n' "$name" "$GO_MINIMUM" "$module" "$version" >"$work/go.mod"
  (cd "$work" && GOFLAGS=-mod=mod go_compile build -tags "$tags" -o "$CLIENTS/$name.new" "$package") \
    || die "go build $package@$version failed"
  mv "$CLIENTS/$name.new" "$CLIENTS/$name"
  rm -rf "$work"
  echo "$package@$version" >"$CLIENTS/$name.version"
}

etcd_clients() {
  local program module
  for program in "${ETCD_PROGRAMS[@]}"; do
    module=${program#*=}
    module_program "${program%%=*}" "$module" "$module" "$ETCD_VERSION"
  done
}

# Builds each release into a directory such as etcd-3.5.
etcd_releases() {
  need_go "the tests of all versions of etcd"
  local release minor
  for release in "${ETCD_RELEASES[@]}"; do
    minor=${release%.*}
    CLIENTS=$CLIENTS/etcd-${minor#v} ETCD_VERSION=$release etcd_clients
  done
}

zot() {
  need_go "zot and the comparison with it"
  module_program zot "$ZOT_MODULE/cmd/zot" "$ZOT_MODULE" "$ZOT_VERSION"
  # Mirroring is an extension, which the minimal build of the benchmarks lacks.
  module_program zot-sync "$ZOT_MODULE/cmd/zot" "$ZOT_MODULE" "$ZOT_VERSION" sync
  module_program zot-search "$ZOT_MODULE/cmd/zot" "$ZOT_MODULE" "$ZOT_VERSION" search,mgmt,userprefs
  module_program zli "$ZOT_MODULE/cmd/zli" "$ZOT_MODULE" "$ZOT_VERSION" search
  module_program zb "$ZOT_MODULE/cmd/zb" "$ZOT_MODULE" "$ZOT_VERSION"
}

# Builds Dragonfly's scheduler and client. An interrupted build of the client continues where it stopped.
install_dragonfly() {
  local home=$CLIENTS/dragonfly rocksdb=$CLIENTS/rocksdb
  need_go "Dragonfly and the comparison with it"
  module_program dragonfly-scheduler "$DRAGONFLY_MODULE/cmd/scheduler" "$DRAGONFLY_MODULE" "$DRAGONFLY_VERSION"
  if [ ! -d "$rocksdb" ] || [ "$(cat "$rocksdb.version" 2>/dev/null)" != "$ROCKSDB_PACKAGE" ]; then
    say "installing $ROCKSDB_PACKAGE"
    rm -f "$rocksdb.version" "$home.version"
    conda_install "$rocksdb" "$ROCKSDB_PACKAGE" || die "could not install $ROCKSDB_PACKAGE from conda-forge"
    echo "$ROCKSDB_PACKAGE" >"$rocksdb.version"
  fi
  if [ -x "$home/bin/dfdaemon" ] && [ "$(cat "$home.version" 2>/dev/null)" = "$DRAGONFLY_CRATE" ]; then return; fi
  has_version "$RUST_MINIMUM" cargo --version \
    || die "Dragonfly needs Rust >= $RUST_MINIMUM on PATH; found: $(cargo --version 2>/dev/null || echo none)"
  need Dragonfly "${DRAGONFLY_PACKAGES[@]}"
  say "building $DRAGONFLY_CRATE, which takes about half an hour of CPU time"
  # Dragonfly's repository sets tokio_unstable, and the crate lacks that file.
  ROCKSDB_LIB_DIR=$rocksdb/lib SNAPPY_LIB_DIR=$rocksdb/lib LIBCLANG_PATH=/usr/lib/llvm-22/lib \
    RUSTFLAGS="--cfg tokio_unstable -C link-arg=-Wl,-rpath,$rocksdb/lib" \
    cargo install --force --locked --jobs "$JOBS" --bin dfdaemon --root "$home" --target-dir "$home.build" \
    "$DRAGONFLY_CRATE" || die "cargo install $DRAGONFLY_CRATE failed"
  rm -rf "$home.build"
  echo "$DRAGONFLY_CRATE" >"$home.version"
}

distribution() {
  need_go "the tests with distribution $DISTRIBUTION_VERSION"
  module_program distribution "$DISTRIBUTION_MODULE/cmd/registry" "$DISTRIBUTION_MODULE" "$DISTRIBUTION_VERSION"
}

# Installs a package of conda-forge into its own directory. If that fails, CI stops, and elsewhere the
# tests that need the package are skipped.
conda_program() { # directory name, program, package
  local directory=$CLIENTS/$1 program=$2 package=$3
  if [ -x "$directory/bin/$program" ] && [ "$(cat "$directory.version" 2>/dev/null)" = "$package" ]; then return; fi
  say "installing $package"
  rm -f "$directory.version"
  mkdir -p "$CLIENTS"
  if conda_install "$directory" "$package"; then
    echo "$package" >"$directory.version"
    return
  fi
  rm -rf "$directory"
  [ "${CI:-}" != true ] || die "could not install $package from conda-forge"
  say "could not install $package from conda-forge: the tests with $1 will be skipped and counted"
}

has_checker() { [ -x "$CLIENTS/$1/bin/$1" ] && [ "$(cat "$CLIENTS/$1.version" 2>/dev/null)" = "$2" ]; }

# Builds trivy or cosign as a static program, in the place of conda-forge's package.
build_checker() { # name, package@version, the assignment that tells the program its version
  if has_checker "$1" "$2"; then return; fi
  say "building $2"
  CGO_ENABLED=0 GOBIN=$CLIENTS/$1.new/bin go_compile install -ldflags "-s -w -X $3" "$2" || die "go install $2 failed"
  rm -rf "${CLIENTS:?}/$1" "$CLIENTS/$1.version"
  mv "$CLIENTS/$1.new" "$CLIENTS/$1"
  echo "$2" >"$CLIENTS/$1.version"
}

image_programs() {
  need_go "the programs in the image"
  etcd_clients
  build_checker trivy "$TRIVY_MODULE" "github.com/aquasecurity/trivy/pkg/version/app.ver=${TRIVY_MODULE#*@v}"
  build_checker cosign "$COSIGN_MODULE" "sigs.k8s.io/release-utils/version.gitVersion=${COSIGN_MODULE#*@}"
}

install_seaweedfs() { conda_program seaweedfs weed "$SEAWEEDFS_PACKAGE"; }

# Installs the npm packages that tests/tools/NAME/package-lock.json pins.
install_npm_packages() { # name, what the packages are
  local directory=$CLIENTS/$1 version
  version=$(sha256sum <"tests/tools/$1/package-lock.json")
  if [ "$(cat "$directory.version" 2>/dev/null)" = "$version" ] && [ -d "$directory" ]; then return; fi
  rm -rf "$directory"
  need_node
  say "installing $2"
  mkdir -p "$directory"
  cp "tests/tools/$1/package.json" "tests/tools/$1/package-lock.json" "$directory"
  if (cd "$directory" && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error); then
    echo "$version" >"$directory.version"
  else
    rm -rf "$directory"
    say "npm could not install $2: the affected tests will be skipped and counted"
  fi
}

install_npm_servers() { install_npm_packages store-servers "dynalite and azurite"; }

install_keycloak() {
  conda_program java java "$JAVA_PACKAGE"
  local home=$CLIENTS/keycloak
  if [ "$(cat "$home.version" 2>/dev/null)" = "$KEYCLOAK_VERSION" ]; then return; fi
  command -v mvn >/dev/null || need "Keycloak" maven
  say "installing Keycloak $KEYCLOAK_VERSION"
  rm -rf "$home"
  mvn --quiet org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy -DoutputDirectory="$home" \
    -Dartifact="org.keycloak:keycloak-quarkus-dist:$KEYCLOAK_VERSION:tar.gz"
  tar -xzf "$home"/*.tar.gz -C "$home" --strip-components=1
  rm "$home"/*.tar.gz
  echo "$KEYCLOAK_VERSION" >"$home.version"
}

install_basic_test_tools() {
  need "the tests" "${BASIC_TEST_PACKAGES[@]}"
  install_pytest
  need_node
  install_npm_servers
  install_npm_packages openid-provider oidc-provider
}

install_test_tools() {
  install_basic_test_tools
  need "the integration tests" "${TEST_PACKAGES[@]}"
  conda_program ollama ollama "$OLLAMA_PACKAGE"
  has_checker cosign "$COSIGN_MODULE" || conda_program cosign cosign "$COSIGN_PACKAGE"
  conda_program kubernetes kube-apiserver "$KUBERNETES_PACKAGE"
  conda_program compose docker-compose "$COMPOSE_PACKAGE"
  has_checker trivy "$TRIVY_MODULE" || conda_program trivy trivy "$TRIVY_PACKAGE"
  conda_program actionlint actionlint "$ACTIONLINT_PACKAGE"
  install_seaweedfs
  install_npm_packages graphql-js "the reference implementation of GraphQL"
  install_docs_tools
  if go_is_new_enough; then
    clients
  elif [ "${CI:-}" = true ]; then
    die "CI needs Go >= $GO_MINIMUM for the client and conformance tests"
  else
    say "no Go >= $GO_MINIMUM: the tests with crane, oras, regctl, helm, GCS and the OCI conformance program will be skipped and counted"
  fi
}

install_proxies() {
  need "the tests of proxies" "${PROXY_PACKAGES[@]}"
  conda_program traefik traefik "$TRAEFIK_PACKAGE"
}

install_python_clients() {
  local package directory
  for package in "${PYTHON_CLIENTS[@]}"; do
    directory=$CLIENTS/python/${package%==*}
    if [ -d "$directory" ] && [ "$(cat "$directory.version" 2>/dev/null)" = "$package" ]; then continue; fi
    say "installing $package"
    /usr/bin/python3 -m venv --clear "$directory" || die "python3 could not create $directory"
    "$directory/bin/pip" install --quiet --no-compile "$package" || die "pip could not install $package"
    echo "$package" >"$directory.version"
  done
}

install_renovate() {
  local directory=$CLIENTS/renovate node=$CLIENTS/renovate-node/bin
  conda_program renovate-node node "$RENOVATE_NODE_PACKAGE"
  if [ ! -x "$node/node" ]; then return; fi
  if [ -d "$directory" ] && [ "$(cat "$directory.version" 2>/dev/null)" = "$RENOVATE_PACKAGE" ]; then return; fi
  say "installing $RENOVATE_PACKAGE"
  PATH=$node:$PATH npm install --prefix "$directory" --ignore-scripts --no-audit --no-fund --loglevel=error \
    "$RENOVATE_PACKAGE" || die "npm could not install $RENOVATE_PACKAGE"
  echo "$RENOVATE_PACKAGE" >"$directory.version"
}

install_node_clients() {
  local directory=$CLIENTS/node-clients
  if [ -d "$directory" ] && [ "$(cat "$directory.version" 2>/dev/null)" = "${NODE_CLIENTS[*]}" ]; then return; fi
  need_node
  say "installing ${NODE_CLIENTS[*]}"
  npm install --prefix "$directory" --ignore-scripts --no-audit --no-fund --loglevel=error "${NODE_CLIENTS[@]}" \
    || die "npm could not install ${NODE_CLIENTS[*]}"
  echo "${NODE_CLIENTS[*]}" >"$directory.version"
}

install_rare_clients() {
  need "Charliecloud and the Python clients" charliecloud-builders charliecloud-runtime python3-venv
  conda_program apptainer apptainer "$APPTAINER_PACKAGE"
  install_python_clients
  install_renovate
  install_node_clients
  if ! go_is_new_enough; then return; fi
  (cd tests/tools/stargz-reader && go_compile build -o "$CLIENTS/stargz-reader" .) || die "go build stargz-reader failed"
}

# Debian's Docker is only unpacked, because its installation would start a daemon and replace another Docker.
install_builders() {
  need_go "the tests with BuildKit"
  need "the builders" "${BUILDER_PACKAGES[@]}"
  local program work package packages=(docker.io)
  for program in buildkitd buildctl; do
    module_program $program "$BUILDKIT_MODULE/cmd/$program" "$BUILDKIT_MODULE" "$BUILDKIT_VERSION"
  done
  if [ -d "$CLIENTS/docker.io" ]; then return; fi
  if is_offered docker-cli; then packages+=(docker-cli); fi  # Debian 13 has the client in a package of its own.
  work=$(mktemp -d)
  (cd "$work" && apt-get download "${packages[@]}") || die "apt-get could not download ${packages[*]}; run apt-get update"
  for package in "$work"/*.deb; do dpkg-deb --extract "$package" "$work/files"; done
  mv "$work/files" "$CLIENTS/docker.io"
  rm -rf "$work"
}

# Creates the virtual environment $CLIENTS/NAME with the packages of a requirements file.
python_environment() { # name, file
  local directory=$CLIENTS/$1 version
  need_python
  version=$(python3 --version && sha256sum <"$2")
  if [ -x "$directory/bin/python3" ] && [ "$(cat "$directory.version" 2>/dev/null)" = "$version" ]; then return; fi
  say "installing the packages of $2"
  rm -f "$directory.version"
  python3 -m venv --clear "$directory" && "$directory/bin/pip" install --quiet -r "$2" \
    || die "pip could not install the packages of $2"
  echo "$version" >"$directory.version"
}

TEST_PYTHON=$CLIENTS/pytest/bin/python3
install_pytest() { python_environment pytest tests/tools/pytest/requirements.txt; }

run_ruff() { "$TEST_PYTHON" -m ruff "$@"; }

install_schemathesis() { python_environment schemathesis tests/tools/schemathesis/requirements.txt; }

# Installs the generator of the documentation site, and the script that draws its diagrams.
install_docs_tools() {
  install_npm_packages docs Mermaid
  [ -d "$CLIENTS/docs" ] || die "the documentation site needs Mermaid"
  python_environment zensical tests/tools/docs/requirements.txt
}
