#!/bin/sh
# Abseil 20220623.1 (Debian 12): the shared library has its detector of deadlocks switched on, which Abseil means for
# debug builds. Compiling the program with -O2 -DNDEBUG does not change that. Every absl::Mutex, and so every lock of
# Debian's gRPC, then looks itself up in one global graph until the program calls SetMutexDeadlockDetectionMode().
#
# Output, with the lookups in that graph for 100 pairs of Lock() and Unlock():
#   by default: some; after kIgnore: none
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'libabsl-dev=20220623.1*' 'libabsl20220623=20220623.1*' 2>/dev/null
for package in ./*.deb; do dpkg -x "$package" .; done
cat >main.cc <<'PROGRAM'
#include <absl/synchronization/internal/graphcycles.h>
#include <absl/synchronization/mutex.h>
#include <cstdio>
namespace graph = absl::synchronization_internal;
static bool looked_up;
graph::GraphId graph::GraphCycles::GetId(void*) { return looked_up = true, GraphId{1}; }  // Replaces the library's.
static const char* lookups() {
  static absl::Mutex& mutex = *new absl::Mutex;
  looked_up = false;
  for (int i = 0; i < 100; ++i) absl::MutexLock lock(&mutex);
  return looked_up ? "some" : "none";
}
int main() {
  std::printf("by default: %s; ", lookups());
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  std::printf("after kIgnore: %s", lookups());
}
PROGRAM
libraries=$(echo "$work"/usr/lib/*-linux-gnu)
clang++-22 -O2 -DNDEBUG -rdynamic -I usr/include main.cc -L "$libraries" -labsl_synchronization -o main
result=$(LD_LIBRARY_PATH=$libraries ./main)
echo "$result"
[ "$result" = "by default: some; after kIgnore: none" ]
