#!/usr/bin/env python3
"""Builds or serves the documentation site with Zensical. Run it through `./dev docs`, which installs Zensical.

The documents are written for GitHub, so this script converts copies of them in build/docs/pages. It derives the
navigation from docs/README.md, rewrites the links, and indents lists in the way that Python-Markdown requires.
"""

import argparse
import contextlib
import json
import os
import pathlib
import posixpath
import re
import shutil
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
CLIENTS = pathlib.Path(os.environ.get('HANSA_CLIENTS', pathlib.Path.home() / '.cache/hansa/clients'))
ZENSICAL = CLIENTS / 'zensical/bin/zensical'
MERMAID = CLIENTS / 'docs/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js'

INDEX = 'docs/README.md'
# The pages that are outside docs/ or have another name on the site. A directory stands for a generated list.
RENAMED = {
    'README.md': 'index.md',
    INDEX: 'contents.md',
    'ARCHITECTURE.md': 'architecture.md',
    'CONTRIBUTING.md': 'contributing.md',
    'CHANGELOG.md': 'changelog.md',
    'SECURITY.md': 'security.md',
    'docs/adr': 'adr/index.md',
}
# Zensical cannot rank a page lower, and these pages would come before the guides on the same subject.
NOT_SEARCHED = re.compile(
    r'adr/|design/(?!README|glossary|non-goals|promises|threat-model)|(architecture|changelog|contributing|testing)\.md'
)
LINK = re.compile(r'(?P<code>`+).+?(?P=code)|\]\((?!\w+:)(?P<path>[^)#\s]+)(?P<anchor>#[^)\s]*)?\)')
LIST_ITEM = re.compile(r'([*+-]|\d+\.) +')

THEME = {
    'font': False,  # The default fonts come from another server.
    'icon': {'logo': 'lucide/ship'},
    'features': ['navigation.tabs', 'navigation.sections', 'navigation.footer', 'content.code.copy'],
    'palette': [
        {'media': '(prefers-color-scheme: light)', 'scheme': 'default'},
        {'media': '(prefers-color-scheme: dark)', 'scheme': 'slate'},
    ],
}
STYLE = '.md-grid { max-width: 76rem; }\n'  # Code blocks have up to 120 columns.
MARKDOWN_EXTENSIONS = """
  - sane_lists
  - tables
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # The anchors of GitHub.
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ''}
"""


def resolve(source, link):
    return posixpath.normpath(posixpath.join(posixpath.dirname(source), link))


def title(text):
    heading = re.search(r'(?m)^# (.*)', text)
    return heading[1].replace('`', '') if heading else 'Untitled'


def reindented(text):
    """Yields each line and whether it is code, with four spaces for each list level and a blank line before items."""
    columns, fence, after_blank = [], None, True  # `columns` has the column of the content of each open list item.
    for line in text.splitlines():
        content = line.lstrip()
        depth = len(columns)
        while content and not fence and columns and len(line) - len(content) < columns[-1]:
            columns.pop()
        converted = '    ' * len(columns) + line[columns[-1] if columns else 0 :] if content else ''
        item = LIST_ITEM.match(content)
        if fence:
            fence = None if content.startswith(fence) else fence
        elif opening := re.match('```+', content):
            fence = opening[0]
            yield '', False
        # Within a paragraph, a line that starts with a number other than 1 does not start a list.
        elif item and (after_blank or len(columns) < depth or item[1] in ('*', '+', '-', '1.')):
            converted = '    ' * len(columns) + content
            columns.append(len(line) - len(content) + item.end())
            yield '', False
        elif item:
            converted = converted.replace('.', r'\.', 1)
        yield converted, bool(fence)
        after_blank = not content


class Site:
    """The input of Zensical. `files` maps each path in the site to its content, and `errors` has the broken links."""

    def __init__(self, root, source_url):
        self.root, self.source_url = root, source_url
        self.files, self.errors, self.titles = {'assets/hansa.css': STYLE.encode()}, [], {}
        documents = sorted(path for path in (root / 'docs').rglob('[!.]*') if path.is_file())
        self.paths = {str(path.relative_to(root)): str(path.relative_to(root / 'docs')) for path in documents} | RENAMED
        for source, path in self.paths.items():
            if path.endswith('.md'):
                text = self.read(source)
                self.titles[path] = title(text)
                self.files[path] = self.page(source, text).encode()
            else:
                self.files[path] = (root / source).read_bytes()
        self.titles |= {'index.md': 'Overview', 'contents.md': 'All pages'}

    def read(self, source):
        if source != 'docs/adr':
            return (self.root / source).read_text()
        records = sorted((self.root / source).glob('*.md'))
        return '# Decision records\n\n' + ''.join(f'* [{title(one.read_text())}](adr/{one.name})\n' for one in records)

    def page(self, source, text):
        path = self.paths[source]
        lines = ['---', 'search: {exclude: true}', '---'] if NOT_SEARCHED.match(path) else []
        for line, is_code in reindented(text):
            if not is_code:
                line = LINK.sub(lambda link: self.link(source, link) if link['path'] else link[0], line)
            if not is_code and line.lstrip().startswith('|'):  # Python-Markdown would show the backslash of `a\|b`.
                line = re.sub(r'`[^`]*`', lambda code: code[0].replace(r'\|', '|'), line)
            lines.append(line)
        if '```mermaid' in text:  # Without this script, the theme loads Mermaid from another server.
            self.files['assets/mermaid.js'] = MERMAID.read_bytes()
            lines += ['', f'<script src="{self.relative(source, "assets/mermaid.js")}"></script>']
        return '\n'.join([*lines, ''])

    def relative(self, source, path):
        return posixpath.relpath(path, posixpath.dirname(self.paths[source]) or '.')

    def link(self, source, link):
        """Returns the end of a Markdown link, with the target's address on the site or in the repository."""
        target, anchor = resolve(source, link['path']), link['anchor'] or ''
        if target in self.paths:
            return f']({self.relative(source, self.paths[target])}{anchor})'
        file = self.root / target
        if target.startswith(('../', '/')) or not file.exists():
            self.errors.append(f'{source}: {target} does not exist')
            return link[0]
        if self.source_url:
            return f']({self.source_url.rstrip("/")}/{target}{anchor})'
        copy = f'source/{target.replace("/.", "/").lstrip(".")}.txt'  # Zensical skips hidden files.
        self.files[copy] = file.read_bytes() if file.is_file() else '\n'.join(sorted(os.listdir(file))).encode()
        return f']({self.relative(source, copy)})'

    def linked_pages(self, source, text):
        targets = (resolve(source, link['path']) for link in LINK.finditer(text) if link['path'])
        return [self.paths[target] for target in targets if self.paths.get(target) in self.titles]

    def navigation(self):
        """Orders the pages as the index does. A page that the index omits follows the others of its directory."""
        start, *parts = re.split(r'(?m)^## (.*)', self.read(INDEX))
        sections = {name: self.linked_pages(INDEX, text) for name, text in zip(parts[::2], parts[1::2])}
        design = self.read('docs/design/README.md').rpartition('\n## ')[2]
        ordered = [*self.linked_pages(INDEX, self.read(INDEX)), *self.linked_pages('docs/design/README.md', design)]
        remaining = dict.fromkeys([*ordered, *self.titles])

        def take(*prefixes, among=None):
            pages = [page for page in dict.fromkeys(remaining if among is None else among) if page in remaining]
            pages = [page for page in pages if page.startswith(prefixes or '')]
            for page in pages:
                del remaining[page]
            return [{self.titles[page]: page} for page in pages]

        tutorials = take('getting-started.md') + take('tutorials/')
        home = take(among=['index.md', *self.linked_pages(INDEX, start), 'contents.md'])
        reference = take(among=sections.pop('Reference')) + take('reference/')
        decisions = take('adr/index.md') + take('adr/')
        design = take(among=sections.pop('Design and evidence')) + take('design/')
        guides = [{name: pages} for name, listed in sections.items() if (pages := take(among=listed))]
        if others := take('how-to/'):
            guides.append({'Other guides': others})
        return [
            {'Home': home + take()},
            {'Tutorials': tutorials},
            {'Guides': guides},
            {'Reference': reference},
            {'Design': design},
            {'Decisions': decisions},
        ]

    def write(self, output, site_url):
        """Writes only the files that changed, so that a running server rebuilds only those."""
        settings = {'site_name': 'Hansa', 'site_url': site_url, 'docs_dir': 'pages', 'theme': THEME}
        settings['extra_css'] = ['assets/hansa.css']
        config = ''.join(f'{key}: {json.dumps(value)}\n' for key, value in settings.items() if value)
        config += f'nav: {json.dumps(self.navigation())}\nmarkdown_extensions:{MARKDOWN_EXTENSIONS}'
        files = {output / 'pages' / path: content for path, content in self.files.items()}
        for file in (output / 'pages').rglob('*'):
            if file.is_file() and file not in files:
                file.unlink()
        for file, content in (files | {output / 'mkdocs.yml': config.encode()}).items():
            if not file.exists() or file.read_bytes() != content:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(content)


def build(root, output, source_url=None, site_url=None):
    """Builds the site into OUTPUT/site. Returns the errors as text, which is empty if all links and anchors exist."""
    site = Site(root, source_url)
    if site.errors:
        return '\n'.join(site.errors)
    site.write(output, site_url)
    done = subprocess.run([ZENSICAL, 'build', '--clean', '--strict'], cwd=output, capture_output=True, text=True)
    if done.returncode == 0:
        return ''
    report, _, traceback = re.sub(r'\x1b\[[\d;]*m', '', done.stdout + done.stderr).partition('Traceback (most recent')
    if '--strict' in traceback:
        return f'{report}The line numbers are those of the converted copies in {output / "pages"}.'
    return f'zensical failed:\n{done.stdout}{done.stderr}'


def serve(root, output, source_url, address):
    """Serves the site, and converts the documents again every two seconds."""
    Site(root, source_url).write(output, None)
    server = subprocess.Popen([ZENSICAL, 'serve', '--dev-addr', address], cwd=output)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    reported = []
    try:
        while server.poll() is None:
            with contextlib.suppress(FileNotFoundError):  # An editor may be replacing the file.
                site = Site(root, source_url)
                site.write(output, None)
                if site.errors and site.errors != reported:
                    print(*site.errors, sep='\n', file=sys.stderr)
                reported = site.errors
            with contextlib.suppress(subprocess.TimeoutExpired):
                server.wait(2)
        return server.returncode
    except KeyboardInterrupt:
        return 0
    finally:
        server.terminate()


def main():
    parser = argparse.ArgumentParser(prog='./dev docs', description='Serves or builds the documentation site.')
    parser.add_argument('--build', action='store_true', help='write build/docs/site, and fail on a broken link')
    parser.add_argument('--address', default='127.0.0.1:8000', help='the address to serve on (default: %(default)s)')
    parser.add_argument('--site-url', metavar='URL', help='the address at which the built site will be published')
    parser.add_argument(
        '--source-url',
        metavar='URL',
        help='the address of the source tree, such as https://git.example/hansa/blob/main; '
        'without it, the site includes copies of the source files that it links to',
    )
    options = parser.parse_args()
    output = ROOT / 'build/docs'
    shutil.rmtree(output / 'site', ignore_errors=True)
    if not options.build:
        return serve(ROOT, output, options.source_url, options.address)
    if errors := build(ROOT, output, options.source_url, options.site_url):
        return errors
    print(f'The site is in {output / "site"}.')
    return 0


if __name__ == '__main__':
    sys.exit(main())
