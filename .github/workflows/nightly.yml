# Runs each stage of ./dev test --nightly in a job of its own.
name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  stage:
    strategy:
      fail-fast: false
      matrix:
        # A test compares this list with NIGHTLY_STAGES in tools/dev/test.sh.
        stage: [dev, clang, fuzz, asan, tsan, full, mutants, seeds, recovery, kubernetes, keycloak, ceph, builders,
          proxies, openapi, hosts, arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:12
      options: --privileged # Tests create namespaces.
    steps:
      - name: Install what the actions need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git zstd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0  # The stage openapi reads the released description.
      - uses: ./.github/actions/test-tools
      - run: ./dev test --nightly=${{ matrix.stage }}
