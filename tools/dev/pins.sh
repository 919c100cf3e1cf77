# shellcheck shell=bash
# The versions of all tools that do not come from the distribution. Those of npm packages are in the files
# tests/tools/*/package-lock.json, and those of Python packages in tests/tools/*/requirements.txt.

# The toolchain: the oldest version that ./dev accepts on PATH, and the package of conda-forge that it installs otherwise.
GCC_MINIMUM=16 GCC_VERSION=16.2.0
CMAKE_MINIMUM=4.4 CMAKE_PACKAGE='cmake=4.4.4'
PYTHON_MINIMUM=3.15 PYTHON_PACKAGE='python=3.15.1'
NODE_MINIMUM=26 NODE_PACKAGE='nodejs=26.10.0'
RATTLER_PACKAGE='py-rattler==0.30.2'  # From PyPI. It installs these packages.

GO_MINIMUM=1.27
# For the Containerfile. This go command from conda-forge downloads the toolchain.
GO_PACKAGE='go-nocgo=1.26.3' GO_TOOLCHAIN=go1.27.5
GO_CLIENTS=(
  github.com/google/go-containerregistry/cmd/crane@v0.22.1
  oras.land/oras/cmd/oras@v1.3.6
  github.com/regclient/regclient/cmd/regctl@v0.12.2
  helm.sh/helm/v4/cmd/helm@v4.3.3
  github.com/opencontainers/distribution-spec/conformance@v0.0.0-20260831232431-97274622c111
)
NOTATION_MODULE=github.com/notaryproject/notation
NOTATION_VERSION=v1.3.2
# zot is only used for comparisons.
ZOT_MODULE=zotregistry.dev/zot/v2
ZOT_VERSION=v2.1.24
# So is Dragonfly. Its client links to RocksDB from conda-forge, which must be at least the release in librocksdb-sys.
DRAGONFLY_CRATE=dragonfly-client@1.5.10 ROCKSDB_PACKAGE='rocksdb ==10.9.1 *default'
DRAGONFLY_MODULE=d7y.io/dragonfly/v2 DRAGONFLY_VERSION=v2.6.0
RUST_MINIMUM=1.100
DISTRIBUTION_MODULE=github.com/distribution/distribution/v3  # Debian's docker-registry is version 2.8.
DISTRIBUTION_VERSION=v3.2.0
SKOPEO_PACKAGE='skopeo=1.22.0'  # From conda-forge, for a benchmark. Debian 12's opens a connection for each request.
BUILDKIT_MODULE=github.com/moby/buildkit
BUILDKIT_VERSION=v0.35.2
OLLAMA_PACKAGE='ollama ==0.24.0 cpu*'  # From conda-forge. The builds for GPUs are far larger.
APPTAINER_PACKAGE='apptainer=1.4.5'  # From conda-forge.
# From PyPI. Their dependencies conflict, so each gets its own environment.
PYTHON_CLIENTS=(oras==0.2.43 oci-modelcar==1.3.0 modelpack-client==0.1.0 olot==1.2.1 conda-oci-mirror==0.3.0 crpy==0.4.0
  python-dxf==12.1.1 docker-registry-client-async==1.0.3 pyoci==0.2.1 appendlayer==2.2 registry-api-v2-client==1.2.0
  openapi-python-client==0.29.1)
NODE_CLIENTS=(@sigstore/oci@0.7.2 @azure/container-registry@1.1.2)  # From npm.
RENOVATE_PACKAGE='renovate@44.121.2'  # From npm.
RENOVATE_NODE_PACKAGE='nodejs=24'     # From conda-forge. Renovate requires this release.
KUBERNETES_PACKAGE='kubernetes-server=1.34.3'  # From conda-forge.
KUBECTL_PACKAGE='kubernetes-client=1.34.3'     # From conda-forge.
COREDNS_PACKAGE='coredns=1.8.4'                # From conda-forge.
JAVA_PACKAGE='openjdk=25.0.2'                  # From conda-forge. It runs Keycloak.
KEYCLOAK_VERSION=26.7.3                        # From Maven Central.
COMPOSE_PACKAGE='docker-compose=5.5.1'         # From conda-forge.
SEAWEEDFS_PACKAGE='seaweedfs=4.18'   # From conda-forge. An S3 server whose conditional writes are atomic.
TRAEFIK_PACKAGE='traefik=3.7.1'       # From conda-forge.
ACTIONLINT_PACKAGE='actionlint=1.7.12'  # From conda-forge.
FAKE_GCS_MODULE=github.com/fsouza/fake-gcs-server@v1.56.1
VERSITYGW_MODULE=github.com/versity/versitygw/cmd/versitygw@v1.12.0  # A second S3 server, for the tests on Kubernetes.
# The image's trivy and cosign. The integration tier takes conda-forge's older builds, unless these are built already.
TRIVY_MODULE=github.com/aquasecurity/trivy/cmd/trivy@v0.76.1 TRIVY_PACKAGE='trivy=0.70.0'
COSIGN_MODULE=github.com/sigstore/cosign/v3/cmd/cosign@v3.1.7 COSIGN_PACKAGE='cosign=3.0.4'
# Debian's etcd is 3.4, so the tests also run on a current version. Each entry is program=package.
# The image stays on 3.6, because a cluster of the first release (3.6.9) needs a later 3.6 before it may run 3.7.
ETCD_VERSION=v3.6.18
ETCD_PROGRAMS=(etcd=go.etcd.io/etcd/server/v3 etcdutl=go.etcd.io/etcd/etcdutl/v3)
# The nightly tests of recoveries and upgrades also run these. etcd requires a late patch release before each upgrade.
ETCD_RELEASES=(v3.5.37 v3.6.18 v3.7.5)
