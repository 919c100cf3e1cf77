"""Tests the documentation site that `./dev docs` builds."""

import json
import pathlib
import re
import shutil
import tempfile
import unittest

import browser
import docs_site
import hansa_testing

SOURCE_URL = 'https://git.example/hansa/blob/main'
GUIDE = 'how-to/guide.md'


class SiteTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not docs_site.ZENSICAL.exists() or not docs_site.MERMAID.exists():
            hansa_testing.missing_tool('Zensical is not installed; ./dev docs --build installs it')
        cls.directory = pathlib.Path(tempfile.mkdtemp(prefix='hansa-test-'))
        cls.addClassCleanup(shutil.rmtree, cls.directory, ignore_errors=True)
        cls.site = cls.directory / 'site'


class RealSite(SiteTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        errors = docs_site.build(docs_site.ROOT, cls.directory, SOURCE_URL)
        assert not errors, errors

    def test_relative_links_of_the_built_pages_exist(self):
        for page in self.site.rglob('index.html'):
            article = re.search(r'(?s)<article.*</article>', page.read_text())[0]
            for link in re.findall(r'<(?:a|img|script) [^>]*(?:href|src)="(?!\w+:)([^"#]+)', article):
                self.assertTrue((page.parent / link).exists(), f'{page.relative_to(self.site)}: {link}')

    def test_search_has_the_guide_and_not_the_design_of_a_subject(self):
        pages = {item['location'] for item in json.loads((self.site / 'search.json').read_text())['items']}
        self.assertLessEqual({'how-to/garbage-collection-and-retention/', 'design/glossary/'}, pages)
        self.assertEqual(pages & {'design/garbage-collection/', 'adr/0086-redundant-records/'}, set())

    def test_pages_load_nothing_from_other_servers(self):
        for page in self.site.rglob('*.html'):
            self.assertEqual(re.findall(r'<(?:link|script|img) [^>]*(?:href|src)="https?:.*', page.read_text()), [])

    def test_every_diagram_is_drawn_by_the_sites_own_script(self):
        counts = {page: page.read_text().count('<pre class="mermaid">') for page in self.site.rglob('*.html')}
        self.assertTrue(any(counts.values()))
        with browser.Browser() as chromium:
            for page in filter(counts.get, counts):
                chromium.open(page.as_uri())
                drawn = 'return document.querySelectorAll("div.mermaid").length === arguments[0]'
                chromium.wait(drawn, counts[page], what=f'the diagrams of {page.relative_to(self.site)}')
                self.assertFalse(chromium.run('return [...document.scripts].some(s => s.src.startsWith("http"))'))


class SmallSite(SiteTest):
    def build(self, guide, source_url=SOURCE_URL):
        """Builds a site with one guide, which the index does not list."""
        files = {name: '# Page\n' for name in docs_site.RENAMED if name.endswith('.md')} | {
            'docs/README.md': '# Index\n\n## Reference\n\n## Design and evidence\n',
            'docs/design/README.md': '# Design\n\n## Upload & `PATCH`\n',
            f'docs/{GUIDE}': f'# Guide\n\n{guide}\n',
            'deploy/nginx.conf': 'events {}\n',
        }
        for name, text in files.items():
            file = self.directory / 'root' / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        return docs_site.build(self.directory / 'root', self.directory, source_url)

    def guide(self, text, **options):
        self.assertEqual(self.build(text, **options), '')
        return (self.site / 'how-to/guide/index.html').read_text()

    def test_broken_link_fails_the_build(self):
        for link in ('gone.md', '../images/gone.png', '../../deploy/gone.conf'):
            self.assertRegex(self.build(f'[a]({link})'), rf'^docs/{GUIDE}: \S+/gone\.\w+ does not exist$')

    def test_broken_anchor_fails_the_build(self):
        for link in ('#gone', '../design/README.md#gone', '../../README.md#gone'):
            self.assertIn('anchor does not exist', self.build(f'[a]({link})'))

    def test_anchors_are_those_of_github(self):
        self.assertEqual(self.build('[a](../design/README.md#upload--patch)'), '')

    def test_link_to_a_source_file_leads_to_the_repository_or_to_a_copy(self):
        text = '[a](../../deploy/nginx.conf) and `[b](code)`'
        self.assertIn(f'href="{SOURCE_URL}/deploy/nginx.conf"', self.guide(text))
        self.assertIn('href="../../source/deploy/nginx.conf.txt"', self.guide(text, source_url=None))
        self.assertEqual((self.site / 'source/deploy/nginx.conf.txt').read_text(), 'events {}\n')

    def test_page_that_the_index_omits_is_in_the_navigation(self):
        self.guide('')
        self.assertIn('href="../how-to/guide/"', (self.site / 'contents/index.html').read_text())

    def test_lists_are_nested_as_on_github(self):
        page = self.guide('Steps:\n1. It answers\n   503. Then:\n   ```\n   * a\n   ```\n2. b\n   * c')
        tags = re.findall(r'<(/?[ou]l|li|pre)\b', re.search(r'(?s)<h1.*</article>', page)[0])
        self.assertEqual(tags, ['ol', 'li', 'pre', 'li', 'ul', 'li', '/ul', '/ol'])
