import { useLayoutEffect, useRef } from 'preact/hooks';
import { useQuery } from '../lib/query';
import { Async } from './states';

function Rendered({ content }: { content: DocumentFragment }) {
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => element.current!.replaceChildren(content.cloneNode(true)), [content]);
  return <div class="card-body markdown" ref={element} />;
}

/** The body of a card with untrusted Markdown. */
export function Markdown({ text }: { text: string }) {
  const rendered = useQuery(['markdown', text], async () => (await import('../lib/markdown')).renderMarkdown(text));
  return <Async query={rendered}>{(content) => <Rendered content={content} />}</Async>;
}
