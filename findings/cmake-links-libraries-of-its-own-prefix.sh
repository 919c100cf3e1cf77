#!/bin/sh
# CMake 4.4.4 (conda-forge): pkg_check_modules() resolves each -l option with find_library(), which also searches the
# directory in which CMake itself is installed. Debian 13's Abseil lists -latomic, and Debian keeps libatomic.so in the
# compiler's own directory, so the search finds conda-forge's copy. The program then gets that directory as its RUNPATH,
# and loads CMake's libcurl, OpenSSL and libstdc++ instead of Debian's. No environment needs to be activated for this.
#
# Output, with the prefix of CMake shortened:
#   RUNPATH: PREFIX/lib
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
micromamba create --quiet --yes --prefix "$work/prefix" --override-channels --channel conda-forge cmake=4.4.4
printf 'Name: example\nDescription: example\nVersion: 1\nLibs: -latomic\n' >example.pc
echo 'int main(void) { return 0; }' >main.c
cat >CMakeLists.txt <<'PROJECT'
cmake_minimum_required(VERSION 4.4)
project(example C)
find_package(PkgConfig REQUIRED)
pkg_check_modules(EXAMPLE REQUIRED IMPORTED_TARGET example)
add_executable(main main.c)
target_link_libraries(main PkgConfig::EXAMPLE)
PROJECT
PKG_CONFIG_PATH=$work prefix/bin/cmake -B build >/dev/null
prefix/bin/cmake --build build >/dev/null
seen="RUNPATH: $(readelf --dynamic build/main | grep -o "$work/prefix[^]:]*" | sed "s|$work/prefix|PREFIX|")"
echo "$seen"
[ "$seen" = "RUNPATH: PREFIX/lib" ]
