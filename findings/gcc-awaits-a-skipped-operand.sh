#!/bin/sh
# GCC 16.2.0 (conda-forge): in a statement that contains co_await, an operand that &&, || or ?: should skip can still be
# evaluated ([expr.log.and] and [expr.cond] forbid this). `false && co_await f()` calls f() in the condition of a loop, in
# an argument, and before another operand. A temporary in a skipped operand is created too. GCC prints no warning, and
# is correct in a plain `if`. This is why Hansa refuses GCC (docs/adr/0141-current-toolchains.md).
#
# Output, with the number of calls of f(), which should always be 0:
#   if: 0; while: 1; middle operand: 1; argument: 1; temporary: 1
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
micromamba create --quiet --yes --prefix "$work/gcc" --override-channels --channel conda-forge gxx=16.2.0
cat >main.cc <<'PROGRAM'
#include <coroutine>
#include <cstdio>
#include <utility>
struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() {}
  };
};
struct Ready : std::suspend_never {
  bool await_resume() { return true; }
};
int calls;
Ready f() { ++calls; return {}; }
void use(bool) {}
Ready copy(const Ready&) { return {}; }
Task run(bool no) {
  if (no && co_await f()) {}
  std::printf("if: %d; ", std::exchange(calls, 0));
  while (no && co_await f()) {}
  std::printf("while: %d; ", std::exchange(calls, 0));
  if (no && co_await f() && no) {}
  std::printf("middle operand: %d; ", std::exchange(calls, 0));
  use(no && co_await f());
  std::printf("argument: %d; ", std::exchange(calls, 0));
  co_await (no ? copy(f()) : Ready());
  std::printf("temporary: %d", calls);
}
int main() { run(false); }
PROGRAM
gcc/bin/g++ -std=c++23 -Wall -Wextra main.cc -o main
result=$(./main)
echo "$result"
[ "$result" = "if: 0; while: 1; middle operand: 1; argument: 1; temporary: 1" ]
