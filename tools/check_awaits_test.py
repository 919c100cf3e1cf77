"""Tests that check_awaits.py rejects the forms that GCC 16 miscompiles, and accepts their rewritten forms."""

import shutil
import subprocess

import pytest

import check_awaits

pytestmark = [
    pytest.mark.release_only,
    pytest.mark.skipif(not shutil.which('clang-query-22'), reason='clang-query-22 is not installed'),
]

PRELUDE = """#include <coroutine>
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
Ready take(auto) { return {}; }
struct Range { int *begin() { return nullptr; } int *end() { return nullptr; } };
struct Pair { Ready a, b; };
int& slot(const Ready&) { static int value; return value; }
#define BOTH(a, b) ((a) && (b))
"""
# No statement may call f() if `no` is false. GCC 16.2 calls it in the first six.
REJECTED = [
    'while (no && co_await f()) {}',
    'if (no && co_await f() && no) {}',
    'use(no && co_await f());',
    'co_await (no ? copy(f()) : Ready());',
    'struct S { bool b = calls > 9 && (copy(f()), true); }; co_await take(S{});',
    'int n = 0; do { if (++n == 1) continue; f(); } while (!co_await Ready());',
    'struct R : Ready { Range await_resume() { return {}; } }; for (int n : co_await R()) use(n);',
    'slot(Ready()) = co_await Ready();',
    'Ready r; co_await take(Pair{r, copy(Ready(std::move(r)))});',
    'Pair p; co_await take(Pair{p.a, copy(Ready(std::move(p.a)))});',
    'if (no && co_await f()) {}',
    'use(!no || co_await f());',
    'use(no and co_await f());',
    'use(no ? co_await f() : false);',
    'use(co_await Ready() && no);',
    'use(BOTH(no, co_await f()));',
    'co_await take([kept = no ? copy(f()) : Ready()] {});',
    'use(!no ?: co_await f());',
    '[](auto no) -> Task { use(no && co_await take(no)); }(no);',
    '[](auto... no) -> Task { use((no && ... && co_await f())); }(no);',
    'co_await take([](bool no) -> Task { use(no && co_await f()); });',
]
ACCEPTED = [
    'if (no && calls == 0) co_await f();',
    'while (no) { if (!co_await f()) break; }',
    'if (const bool ready = co_await Ready(); no && ready) f();',
    'for (bool go = co_await Ready(); go && no;) f();',
    'Ready chosen = no ? copy(f()) : Ready(); co_await chosen;',
    'co_await take([no] { return no && calls > 0; });',
    'use(no && (take([]() -> Task { co_await f(); }), true));',
    '[](bool no) -> Task { co_await Ready(); use(no && calls); }(no);',
    'do { for (; no;) continue; } while (!co_await Ready());',
    'Pair p; co_await take(Pair{std::move(p.a), std::move(p.b)});',
    'bool b = no; b = co_await take(std::move(b));',
    'for (int n : Range()) co_await take(n);',
    'Ready&& moved = Ready(); co_await static_cast<Ready&&>(moved);  // no && co_await f()',
]


def program(directory, statements):
    path = directory / 'program.cc'
    functions = ''.join(f'Task run{i}(bool no) {{ co_await Ready(); {each}\n}}\n' for i, each in enumerate(statements))
    calls = ''.join(f'run{i}(false);' for i in range(len(statements)))
    path.write_text(f'{PRELUDE}{functions}int main() {{ {calls} return calls; }}\n')
    return path


def rejected(directory, statements):
    problems = check_awaits.check([program(directory, statements)], directory / 'cache')
    lines = [int(problem.split(':')[1]) for problem in problems]
    return [statements[(line - PRELUDE.count('\n') - 1) // 2] for line in sorted(set(lines))]


def test_each_miscompiled_form_is_rejected(tmp_path):
    assert rejected(tmp_path, REJECTED + ACCEPTED) == REJECTED


def test_the_compiler_gets_the_accepted_forms_right(tmp_path):
    subprocess.run(['g++', '-std=c++23', program(tmp_path, ACCEPTED), '-o', tmp_path / 'program'], check=True)
    assert subprocess.run([tmp_path / 'program'], check=False, timeout=60).returncode == 0


def test_only_an_unchanged_file_that_passed_is_not_checked_again(tmp_path):
    assert rejected(tmp_path, ACCEPTED[:1]) == []
    for _ in range(2):
        assert rejected(tmp_path, REJECTED[:1]) == REJECTED[:1]


def test_a_file_that_cannot_be_parsed_does_not_pass(tmp_path):
    with pytest.raises(check_awaits.Unparsable, match='undeclared'):
        rejected(tmp_path, ['co_await missing();'])
