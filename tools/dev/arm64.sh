# shellcheck shell=bash
# Builds Hansa for arm64 on another architecture (ADR 94).

SYSROOT=$CLIENTS/sysroot-arm64

# Runs apt-get for arm64 with its own lists and downloads, as on a system that has no package yet.
arm64_apt() {
  apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User="$(id -un)" \
    -o Dir::State="$SYSROOT/apt" -o Dir::State::status=/dev/null -o Dir::Cache="$SYSROOT/apt" "$@"
}

# Unpacks a package without running its scripts, and records what dpkg-shlibdeps asks about it.
unpack_into_sysroot() { # file
  local database=$SYSROOT/var/lib/dpkg name part
  name=$(dpkg-deb --field "$1" Package)
  dpkg-deb --fsys-tarfile "$1" | tar -xv --keep-directory-symlink -C "$SYSROOT" \
    | sed -n "/\.so/s|^\.|$SYSROOT|p" >"$database/info/$name.list"
  dpkg-deb --field "$1" Package Version Architecture Maintainer Description >>"$database/status"
  printf 'Status: install ok installed\n\n' >>"$database/status"
  dpkg-deb --control "$1" "$SYSROOT/apt/$name"
  for part in shlibs symbols; do
    if [ -f "$SYSROOT/apt/$name/$part" ]; then mv "$SYSROOT/apt/$name/$part" "$database/info/$name.$part"; fi
  done
}

# Unpacks the distribution's arm64 libraries into $SYSROOT. Nothing of that architecture is installed on this system.
arm64_sysroot() {
  local package packages=() file
  for package in "${BUILD_PACKAGES[@]}"; do
    if [[ $package == *-dev && $package != golang-* ]]; then packages+=("$(first_offered "$package")"); fi
  done
  [ "$(cat "$SYSROOT/packages" 2>/dev/null)" != "${packages[*]}" ] || return 0
  say "unpacking the libraries for arm64 into $SYSROOT"
  rm -rf "$SYSROOT"
  mkdir -p "$SYSROOT"/{apt/{lists,archives}/partial,var/lib/dpkg/{info,updates},usr/lib}
  ln -s usr/lib "$SYSROOT/lib"
  arm64_apt update || say "apt-get update failed for a source; trying with the others"
  arm64_apt install -y --download-only --no-install-recommends "${packages[@]}" \
    || die "apt-get could not download the libraries for arm64; its sources must offer that architecture, as Debian's do"
  for file in "$SYSROOT"/apt/archives/*.deb; do unpack_into_sysroot "$file"; done
  # An absolute link would lead to this system's files.
  find "$SYSROOT/usr/lib" -type l -lname '/*' | while read -r file; do ln -sfn "$SYSROOT$(readlink "$file")" "$file"; done
  rm -rf "$SYSROOT/apt"
  echo "${packages[*]}" >"$SYSROOT/packages"
}

# Exports HANSA_SYSROOT, which cmake/arm64.cmake, packaging/release.py and the tests read.
need_arm64() {
  need "arm64" "${ARM64_PACKAGES[@]}"
  arm64_sysroot
  export HANSA_SYSROOT=$SYSROOT
}
