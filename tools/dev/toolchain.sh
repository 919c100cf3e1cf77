# shellcheck shell=bash
# Provides GCC, CMake, Python and Node.js, whose Debian packages are too old (ADR 141). A program on PATH is used if
# it is new enough. Otherwise the version of pins.sh is installed from conda-forge into $TOOLCHAIN.

TOOLCHAIN=${XDG_CACHE_HOME:-$HOME/.cache}/hansa/toolchain
export PATH=$TOOLCHAIN/bin:$PATH

# Succeeds if the last version number in the first line that a command prints is at least the minimum.
has_version() { # minimum, command...
  local found
  found=$("${@:2}" 2>/dev/null | sed -n 1p | grep -oE '[0-9]+(\.[0-9]+)+' | tail -n 1) || return 1
  printf '%s\n%s\n' "$1" "$found" | sort --check=quiet --version-sort
}

# Installs packages of conda-forge. It uses rattler, conda's installer on PyPI, because Debian has no micromamba.
conda_install() { # directory, packages...
  local installer=$TOOLCHAIN/installer status=0
  need "the installation of $2" python3-venv ca-certificates
  if [ "$(cat "$installer.version" 2>/dev/null)" != "$RATTLER_PACKAGE" ]; then
    /usr/bin/python3 -m venv --clear "$installer" && "$installer/bin/pip" install --quiet "$RATTLER_PACKAGE" || return 1
    echo "$RATTLER_PACKAGE" >"$installer.version"
  fi
  rm -rf "$1"
  RATTLER_CACHE_DIR=$installer/cache "$installer/bin/python3" tools/dev/conda_install.py "$@" || status=1
  rm -rf "$installer/cache/pkgs"
  return $status
}

install_tool() { # name, package
  say "installing $2 into $TOOLCHAIN, because PATH has no such version"
  mkdir -p "$TOOLCHAIN/bin"
  conda_install "$TOOLCHAIN/$1" "$2" \
    || die "could not install $2 from conda-forge; check the network, or put that version on PATH"
  hash -r
}

# Only the named programs go on PATH, because a package brings its own openssl and other commands.
need_tool() { # minimum, package, programs...
  local program
  if has_version "$1" "$3" --version; then return; fi
  install_tool "$3" "$2"
  for program in "${@:3}"; do ln -sf "$TOOLCHAIN/$3/bin/$program" "$TOOLCHAIN/bin/"; done
}

need_gcc() {
  local architecture
  if has_version "$GCC_MINIMUM" g++ -dumpfullversion; then return; fi
  architecture=$(uname -m)
  install_tool gcc "gxx_impl_linux-${architecture#x86_}=$GCC_VERSION"
  # This file would make each program look for its libraries in the compiler's directory.
  rm "$TOOLCHAIN"/gcc/lib/gcc/*/*/specs
  ln -sf "$TOOLCHAIN/gcc/bin/$architecture-conda-linux-gnu-g++" "$TOOLCHAIN/bin/g++"
}

need_cmake() { need_tool "$CMAKE_MINIMUM" "$CMAKE_PACKAGE" cmake ctest; }
need_python() { need_tool "$PYTHON_MINIMUM" "$PYTHON_PACKAGE" python3; }
need_node() { need_tool "$NODE_MINIMUM" "$NODE_PACKAGE" node npm npx; }
