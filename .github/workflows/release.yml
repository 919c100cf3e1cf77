# Builds the packages natively on both architectures. A tag vVERSION publishes them; a manual run only builds them.
name: release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      matrix:
        debian: [12, 13]
        architecture: [amd64, arm64]
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged # The tests of the packages create namespaces.
    steps:
      - name: Update the system, whose libraries go into the packages
        run: |
          sed -i 's/^Types: deb$/Types: deb deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
          apt-get upgrade -y
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: '1.27'
          cache: false
      - name: Build
        run: ./dev build
      - name: Check that the tag names this version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(build/release/hansa version | cut -d' ' -f2)"
      - name: Test
        run: |
          ./dev test --release --fast
          ./dev test --release packages_test
      - name: Package
        if: matrix.debian == 12
        run: ./dev package
      - name: Package for Debian 13, whose libraries differ
        if: matrix.debian == 13
        run: |
          ./dev package deb
          for file in build/packages/hansa_*; do mv "$file" "${file/_${{ matrix.architecture }}/+deb13_${{ matrix.architecture }}}"; done
      - name: Collect the sources of the bundled libraries, as their licences require
        if: matrix.debian == 12
        run: |
          list=$(realpath build/packages/*.sources.txt)
          mkdir build/sources
          (cd build/sources && xargs apt-get source --download-only <"$list")
          tar -C build -cf "${list%.txt}.tar" sources
      - uses: actions/upload-artifact@v4
        with:
          name: debian-${{ matrix.debian }}-${{ matrix.architecture }}
          path: build/packages/hansa_*
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Write the checksums
        run: sha256sum hansa_* >SHA256SUMS
      - uses: actions/attest-build-provenance@v2
        with:
          subject-checksums: SHA256SUMS
      - name: Push the image for both architectures
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          buildah manifest create hansa
          for archive in hansa_*.oci.tar; do buildah manifest add hansa "oci-archive:$archive"; done
          buildah manifest push --all hansa "docker://ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
      - name: Create the release
        run: |
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag \
            --notes "See CHANGELOG.md and docs/how-to/upgrade.md." hansa_* SHA256SUMS
