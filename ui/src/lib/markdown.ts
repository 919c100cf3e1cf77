// Renders Markdown that anybody may have pushed. The libraries are large, so this module is loaded on demand.
import purify from 'dompurify';
import markdownIt from 'markdown-it';
import { webUrl } from './paths';

// The page has a heading of level 1 and the card one of level 2.
const headingOffset = 2;
const allowedTags =
  'a blockquote br code del details em h3 h4 h5 h6 hr img kbd li ol p pre s strong sub summary sup table tbody td th thead tr ul';

const markdown = markdownIt({ html: true });
markdown.core.ruler.push('fit the page', ({ tokens }) => {
  for (const token of tokens) {
    if (token.type.startsWith('heading_')) token.tag = `h${Math.min(Number(token.tag[1]) + headingOffset, 6)}`;
    // The alignment of columns is an inline style, which the content security policy forbids.
    if (token.tag === 'th' || token.tag === 'td') token.attrs = null;
  }
});

/** Returns inert elements: no script, form or style, no request to another host, and only links to web pages. */
export function renderMarkdown(text: string): DocumentFragment {
  const body = text.replace(/^---\r?\n[^]*?\n---\r?\n/, ''); // A model card starts with metadata in YAML.
  const fragment = purify.sanitize(markdown.render(body), {
    ALLOWED_TAGS: allowedTags.split(' '),
    ALLOWED_ATTR: ['href', 'alt', 'start'],
    ALLOW_ARIA_ATTR: false,
    ALLOW_DATA_ATTR: false,
    RETURN_DOM_FRAGMENT: true,
  })!;
  for (const image of fragment.querySelectorAll('img')) image.replaceWith(image.alt);
  for (const link of fragment.querySelectorAll('a')) {
    // A relative link would lead to a page of this registry.
    if (webUrl(link.getAttribute('href') ?? '') && link.textContent) link.rel = 'noopener noreferrer nofollow';
    else link.replaceWith(...link.childNodes);
  }
  for (const block of fragment.querySelectorAll<HTMLElement>('pre, table')) block.tabIndex = 0; // They may scroll.
  return fragment;
}
