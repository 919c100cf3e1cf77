"""Runs the real linters through check_new_files.py, on a small project without Git."""

import os
import subprocess
import sys

import pytest

import check_new_files

pytestmark = pytest.mark.release_only

COPIED = (
    'tools/check_new_files.py',
    'tools/clang_sources.py',
    'tools/parallel.py',
    '.clang-tidy',
    'mypy.ini',
    'ui/.oxlintrc.json',
)
CPP_MISTAKE = 'inline double half(int count) { return 1.0 * (count / 2); }\n'
TYPESCRIPT_MISTAKE = 'export async function save(): Promise<void> {}\nsave();\n'
PYTHON_MISTAKE = 'def name() -> str:\n    return 1\n'


class Project:
    def __init__(self, directory):
        self.root = directory / 'a project (1)'
        self.environment = os.environ | {
            'XDG_CACHE_HOME': str(directory / 'cache'),
            'HANSA_CLIENTS': str(check_new_files.CLIENTS),
        }
        for name in COPIED:
            self.write(name, (check_new_files.ROOT / name).read_text())
        self.write('ui/tsconfig.json', '{"compilerOptions": {"strict": true, "lib": ["ES2023"]}}')
        self.list_as_old()

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def list_as_old(self, *names):
        self.write(check_new_files.OLD_FILES, '\n'.join([*COPIED[:3], *names]))

    def check(self, status):
        command = [sys.executable, self.root / COPIED[0]]
        done = subprocess.run(
            command, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        assert done.returncode == status, done.stdout
        return done.stdout


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


@pytest.mark.parametrize(
    'name, mistake, rule',
    [
        ('src/a/b.cc', CPP_MISTAKE, 'bugprone-integer-division'),
        ('src/a/b.h', CPP_MISTAKE, 'bugprone-integer-division'),
        ('tests/simulated/b_test.cc', CPP_MISTAKE, 'bugprone-integer-division'),
        ('ui/src/b.tsx', TYPESCRIPT_MISTAKE, 'no-floating-promises'),
        ('ui/tests/b.spec.ts', 'export const same = (a: number) => a == a;\n', 'eqeqeq'),
        ('bench/b.py', PYTHON_MISTAKE, 'return-value'),
        ('tools/b.py', 'def name(one):\n    return one\n', 'no-untyped-def'),
    ],
    ids=lambda value: value if '\n' not in value else '',
)
def test_a_mistake_fails_in_a_new_file_but_not_in_an_old_one(project, name, mistake, rule):
    project.write(name, mistake)
    output = project.check(1)
    assert name in output and rule in output
    project.list_as_old(name)
    project.check(0)


def test_a_new_file_may_use_an_old_one_that_has_a_mistake(project):
    old = {'src/old.h': CPP_MISTAKE, 'ui/src/old.ts': TYPESCRIPT_MISTAKE, 'tools/old.py': PYTHON_MISTAKE}
    new = {
        'src/new.cc': '#include "old.h"\ndouble one() { return half(2); }\n',
        'ui/src/new.ts': "import { save } from './old';\nawait save();\n",
        'tools/new.py': 'import old\n\nprint(old.name())\n',
    }
    for name, text in (old | new).items():
        project.write(name, text)
    project.list_as_old(*old)
    project.check(0)


def test_python_tests_need_no_types(project):
    for name in ('tests/lib/b.py', 'tools/b_test.py'):
        project.write(name, PYTHON_MISTAKE)
    project.check(0)


def test_a_renamed_file_is_reported_until_the_list_has_its_new_name(project):
    project.write('src/after.cc', CPP_MISTAKE)
    project.list_as_old('src/before.cc')
    assert 'src/before.cc does not exist' in project.check(1)
    project.list_as_old('src/after.cc')
    project.check(0)


def test_files_that_do_not_compile_together_are_still_checked(project):
    project.write('src/a.cc', 'int main() {}\n')
    project.write('src/b.cc', 'int main() {}\n' + CPP_MISTAKE)
    assert 'bugprone-integer-division' in project.check(1)
    project.write('src/b.cc', 'int main() {}\n')
    project.check(0)
    project.write('src/b.cc', 'int main() { return missing; }\n')
    assert 'missing' in project.check(1)


def test_a_clean_result_is_reused_until_an_included_header_or_the_configuration_changes(project):
    project.write('src/old.h', 'double count();\n')
    project.write('src/new.cc', '#include "old.h"\ndouble half() { return 1.0 * (count() / 2); }\n')
    project.list_as_old('src/old.h')
    assert 'running clang-tidy on 1 of 1' in project.check(0)
    project.root = project.root.rename(project.root.with_name('another clone'))
    assert 'running clang-tidy' not in project.check(0)

    project.write('src/old.h', 'int count();\n')
    for _ in range(2):
        assert 'bugprone-integer-division' in project.check(1)

    project.write('src/old.h', 'double count();\n')
    project.write('.clang-tidy', "Checks: modernize-use-trailing-return-type\nWarningsAsErrors: '*'\n")
    assert 'modernize-use-trailing-return-type' in project.check(1)
