#!/usr/bin/env python3
"""Checks the rules that a compiler does not check: sizes, banned constructs, vocabulary and design tags.

With --words PATH..., only the vocabulary of those paths is checked.
"""

import collections
import pathlib
import re
import sys

import documented_limits

ROOT = pathlib.Path(__file__).resolve().parent.parent
MAX_FILE_LINES, MAX_FUNCTION_LINES = 500, 70  # Lines that hold only a comment do not count.
# A function whose comment begins with this text tells one flow from top to bottom, and may be longer.
MAIN_PATH_MARKER, MAX_MAIN_PATH_LINES = '// Main path:', 120
MAX_LINE_WIDTH = 120
KEY_NAMES = 'src/store/meta/key_names.h'
MAX_CLASS_METHODS = 30  # Methods that are defined outside the class body.

# Classes that were too large when the limit was introduced. These numbers may only go down.
LARGE_CLASSES = {
    'blob::disk::Store': 69,
    'catalog::Snapshot': 67,
    'managed_etcd::ManagedEtcd': 42,
    'meta::etcd::EtcdStore': 66,
}

# Each entry is (pattern, path prefixes where it is allowed, what to use instead).
BANNED = [
    (r'\bstd::regex\b|#include <regex>', (), 'RE2 or a hand-written parser, because std::regex overflows the stack'),
    (r'\.load_(buffer|string)\w*\(', ('src/net/cloud/xml.cc',), 'cloud::parse_xml, which has limits'),
    (r'[hH]andle_?\.resume\(\)', (), 'io::resume, which also runs the task that takes over'),
    (r'\basio::detached\b', (), 'TaskScope::spawn'),
    (r'\b(system|steady|high_resolution)_clock::now\b', ('src/base/io/asio/',), 'io::Clock'),
    (r'\brandom_device\b|\bmt19937|#include <random>', (), 'io::Random'),
    (r'\bthis_thread::sleep|\busleep\(', ('src/base/io/asio/',), 'io::sleep_for, or wait for the event itself'),
    (r'\bvolatile\b', (), 'std::atomic'),
    (r'catch \(\.\.\.\)(?!.*throw)', ('src/base/io/', 'src/net/http/'), 'a handler for the exception that you expect'),
    (
        r'std::filesystem::',
        (
            'src/base/io/asio/',
            'src/app/',
            'src/host/admin/',
            'src/host/config/',
            'src/host/server/',
            'src/host/cli/',
            'src/extensions/migrate/',
            'src/extensions/namespaces/setup/team_files.cc',
            'src/extensions/backup/setup/',
            'src/extensions/mirror/setup/command.cc',
            'tests/tools/replay_main.cc',
        ),
        'io::Disk',
    ),
    (r'co_await[^;]*\?[^;]*co_await', (), 'one co_await per statement'),
    (r'\bstd::mutex\b', ('src/base/mutex.h',), 'hansa::Mutex, which -Wthread-safety can check'),
]
BANNED_IN_THE_PRODUCT = [
    (r'\b[jJ]son::parse\(', ('src/base/json.cc', 'sim/'), 'parse_json, which bounds the structure of the document'),
]
BANNED_IN_EXTENSIONS = [
    (
        r'(?<!store)(\.|->)(snapshot|begin_read|await_stable|is_stable)\(',
        (),
        'Catalog::read, which handles read leases',
    ),
]
BANNED_IN_COMMENTS_TOO = [
    (r'\bFIXME\b|\bTODO\b|\bXXX\b', 'an issue, or do it now'),
    (r'/work/|/root/', 'a path that does not depend on the machine'),
]

# Words of the project's former private vocabulary, and the standard terms that replace them.
RETIRED_WORDS = {
    'anew': 'again',
    'whoever|somebody|nobody|everybody': 'a noun, such as the caller or no node',
    'holders?': 'replicator, parent or client',
    'graves?|buried': 'tombstone',
    'doors?|gates?': 'guard or socket',
    'pulses?': 'heartbeat',
    'unkept': 'uncached',
    'upkeep': 'maintenance',
    'keepers?': 'supervisor',
    'seats?': 'voter registration',
    'patience': 'timeout',
    'believed': 'verified',
    'rot|rotten|rots': 'corruption',
    'put away': 'quarantine',
    'owed': 'pending',
    'left out': 'exception or omitted',
    'signs? of life': 'liveness lease',
    'slow clock': 'GC clock',
    'beds?|rigs?': 'fixture',
    'rooms?': 'module or space',
    'house': 'lint',
    'warts?': 'fault',
    'planted': 'mutant',
    'folders?': 'directory',
    'catalogues?': 'catalog',
    'founding|founder|founded': 'bootstrap',
    'takes? part': 'register or participate',
    'stands? aside': 'begin shutdown',
}
RETIRED = [(re.compile(rf'\b(?:{words})\b'), instead) for words, instead in RETIRED_WORDS.items()]
ANY_RETIRED = re.compile(rf'\b(?:{"|".join(RETIRED_WORDS)})\b')
STORED_NAMES = re.compile('CURLOPT_NOBODY')  # The names of libraries are not ours to choose.
STORED_NAME_MARKER = 'stored name'  # A line that contains this text, in a comment, is exempt from the vocabulary.
VOCABULARY_EXEMPT = (
    'tools/lint.py',
    'tools/tools_test.py',
    'docs/design/glossary.md',
    'LICENSE',
    'tests/data/zot-configs/',
)
TEXT_SUFFIXES = (
    '.h',
    '.cc',
    '.py',
    '.md',
    '.js',
    '.ts',
    '.tsx',
    '.html',
    '.css',
    '.cmake',
    '.txt',
    '.go',
    '.sh',
    '.ini',
    '.svg',
    '',
)
GENERATED_DIRECTORIES = {'__pycache__', 'node_modules'}

DESIGN_TAG = re.compile(r'(?<![\w/.+-])[PHT][1-9][0-9]?(?![\w/+-])')
NOT_A_FUNCTION = re.compile(
    r'\s*(namespace|class|struct|enum|union|extern|#|\}|//|template <|using|static_assert|'
    r'(inline )?const(expr)? .*= |TEST)'
)


def text_files(paths):
    for path in paths:
        for file in sorted(path.rglob('*')) if path.is_dir() else [path]:
            if file.is_file() and file.suffix in TEXT_SUFFIXES and not GENERATED_DIRECTORIES & set(file.parts):
                yield file


def name_of(file):
    return str(file.resolve().relative_to(ROOT))


def is_comment(line):
    return line.lstrip().startswith('//')


def is_test(name):
    return re.search(r'_(test|fuzz)\.cc$|/testing/', name) is not None


def retired_words(name, lines):
    if name.startswith(VOCABULARY_EXEMPT):
        return
    for number, line in enumerate([name, *lines]):  # Line 0 is the file name.
        if STORED_NAME_MARKER in line.lower():
            continue
        words = re.sub(r'(?<=[a-zA-Z])(?=[A-Z][a-z])|_', ' ', STORED_NAMES.sub('', line)).lower()
        if not ANY_RETIRED.search(words):
            continue
        for pattern, instead in RETIRED:
            if match := pattern.search(words):
                yield f'{name}:{number}: retired word "{match[0]}"; use {instead}'


def long_functions(lines):
    """Yields (line number, length) of functions that are too long. Relies on the layout that clang-format produces."""
    number = 0
    while number < len(lines):
        line = lines[number]
        number += 1
        if not line.rstrip().endswith('{') or NOT_A_FUNCTION.match(line):
            continue
        first = number - 1
        # The signature can span several lines, and so can the initialiser list of a constructor.
        while first > 0 and (lines[first - 1].endswith((',', '(')) or lines[first].lstrip().startswith(':')):
            first -= 1
        if NOT_A_FUNCTION.match(lines[first]):
            continue
        closing = re.match(r' *', lines[first])[0] + '}'
        end = next((n for n in range(number, len(lines)) if lines[n].startswith(closing)), number)
        length = sum(not is_comment(text) for text in lines[number - 1 : end + 1])
        while first > 0 and is_comment(lines[first - 1]):
            first -= 1
        if length > (MAX_MAIN_PATH_LINES if lines[first].startswith(MAIN_PATH_MARKER) else MAX_FUNCTION_LINES):
            yield number, length
        number = end


def cpp_problems(name, lines):
    code_lines = sum(not is_comment(line) for line in lines)
    if code_lines > MAX_FILE_LINES:
        yield f'{name}: {code_lines} lines of code; the limit is {MAX_FILE_LINES}, so divide the file'
    rules = BANNED if is_test(name) else BANNED + BANNED_IN_THE_PRODUCT
    if name.startswith('src/extensions/') and not is_test(name):
        rules = rules + BANNED_IN_EXTENSIONS
    banned = [(re.compile(pattern), instead) for pattern, allowed, instead in rules if not name.startswith(allowed)]
    for number, line in enumerate(lines, 1):
        if len(line) > MAX_LINE_WIDTH and not re.search(r'https?://', line):
            yield f'{name}:{number}: line of {len(line)} characters; the limit is {MAX_LINE_WIDTH}'
        for pattern, instead in banned:
            if pattern.search(line.split('//')[0]):
                yield f'{name}:{number}: banned: {line.strip()[:60]}; use {instead}'
        for pattern, instead in BANNED_IN_COMMENTS_TOO:
            if re.search(pattern, line):
                yield f'{name}:{number}: banned: {line.strip()[:60]}; use {instead}'
    if not name.endswith('_test.cc'):
        for number, length in long_functions(lines):
            yield (
                f'{name}:{number}: function of {length} lines; the limit is {MAX_FUNCTION_LINES}, '
                f'or {MAX_MAIN_PATH_LINES} for a main path'
            )


def large_classes(sources):
    methods = collections.Counter()
    for name, lines in sources.items():
        if name.endswith('.cc') and name.startswith('src/') and not is_test(name):
            namespace = re.search(r'^namespace hansa::([\w:]+)', '\n'.join(lines), re.MULTILINE)
            for line in lines:
                if match := re.match(r'(?:\w[^=(]*[ &*])?([A-Z]\w*)::~?\w+\(', line):
                    methods[f'{namespace[1]}::{match[1]}' if namespace else match[1]] += 1
    for name in sorted(methods.keys() | LARGE_CLASSES.keys()):
        limit = LARGE_CLASSES.get(name, MAX_CLASS_METHODS)
        if methods[name] > limit:
            yield f'class {name} defines {methods[name]} methods; the limit is {limit}, so split it by responsibility'
        elif name in LARGE_CLASSES and methods[name] < limit:
            yield f'tools/lint.py: class {name} now defines {methods[name]} methods; lower its entry in LARGE_CLASSES'


def spelled_keys(sources):
    """A key of the metadata store is spelled only in KEY_NAMES. A key that is a plain word, such as "tick", is also the
    name of fields and tasks, so only its use as the argument of a lookup is reported."""
    keys = re.findall(r' = "(.+)";', '\n'.join(sources[KEY_NAMES]))
    words, others = ('|'.join(key for key in keys if key.isalpha() == plain) for plain in (True, False))
    literal = re.compile(rf'"({others})|(?:mod_of\(|view\.get\(|\(view, |key ==? )"({words})"')
    for name, lines in sources.items():
        if name.startswith('src/') and name != KEY_NAMES and not is_test(name):
            for number, line in enumerate(lines, 1):
                if not line.startswith('#') and literal.search(line.split('//')[0]):
                    yield f'{name}:{number}: spells a key of the metadata store; use a constant of {KEY_NAMES}'


def unused_headers(sources):
    included = {
        match[1] for lines in sources.values() for line in lines if (match := re.match(r'\s*#include "([^"]+)"', line))
    }
    for name in sources:
        if name.endswith('.h') and name.removeprefix('src/') not in included:
            yield f'{name}: no file includes this header'


def undefined_tags(texts):
    """A tag such as (H4) must be defined by a table row or a heading in docs/design."""
    defined = {
        match[1]
        for name, lines in texts.items()
        if name.startswith('docs/design/')
        for line in lines
        if (match := re.match(r'(?:\| *|#+ +)\**([PHT]\d+)\b', line))
    }
    for name, lines in texts.items():
        for number, line in enumerate(lines, 1):
            if name.endswith('.md'):
                prose = line
            else:
                prose = line.partition('//')[2] if name.endswith(('.h', '.cc')) else ''
            for tag in sorted(set(DESIGN_TAG.findall(prose)) - defined):
                yield f'{name}:{number}: tag {tag} is not defined in docs/design'
            if re.search(r'\bDESIGN\b|design review', line) and name != 'tools/lint.py':
                yield f'{name}:{number}: cites a document outside the repository; cite a page of docs/design'


def broken_links(texts):
    """Checks the relative links of Markdown files, and the documents that other files cite."""
    for name, lines in texts.items():
        for number, line in enumerate(lines, 1):
            if name.endswith('.md'):
                targets = [(ROOT / name).parent / path for path in re.findall(r'\]\((?!\w+:)([^)#]+)', line)]
            else:
                targets = [ROOT / path for path in re.findall(r'(?<![\w/])docs/[\w-]+/[\w/-]+\.md', line)]
            for target in targets:
                if not target.exists():
                    yield f'{name}:{number}: {name_of(target)} does not exist'


def read(paths):
    return {
        name_of(file): file.read_text().splitlines()
        for file in text_files(paths)
        if not name_of(file).startswith('tests/data/corpora/')
    }


def all_problems():
    texts = read(path for path in sorted(ROOT.iterdir()) if path.name != 'build' and not path.name.startswith('.'))
    sources = {name: lines for name, lines in texts.items() if name.endswith(('.h', '.cc'))}
    for name, lines in texts.items():
        yield from retired_words(name, lines)
    for name, lines in sources.items():
        yield from cpp_problems(name, lines)
    yield from large_classes(sources)
    yield from spelled_keys(sources)
    yield from unused_headers(sources)
    yield from undefined_tags(texts)
    yield from broken_links(texts)
    yield from documented_limits.problems(texts[documented_limits.PAGE], sources)


def main():
    if sys.argv[1:2] == ['--words']:
        texts = read(map(pathlib.Path, sys.argv[2:]))
        problems = [problem for name, lines in texts.items() for problem in retired_words(name, lines)]
    else:
        problems = list(all_problems())
    print('\n'.join(problems) if problems else 'lint: no problems')
    return 1 if problems else 0


if __name__ == '__main__':
    sys.exit(main())
