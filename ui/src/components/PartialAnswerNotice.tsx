import { useLayoutEffect } from 'preact/hooks';
import { omittedParts } from '../api/search';
import { Notice } from './states';

const explanations: Record<string, string> = {
  manifests: 'Only the first manifests of an index are shown.',
  referrers: 'Only the first referrers of an image are shown.',
  signatures: 'Only the first signatures of an image are shown.',
  configuration: 'The configuration of an image is too large to be shown.',
  layers: 'The image has too many layers for a search of related images.',
  summary: 'Figures and filters omit some manifests, platforms or vendors of a repository.',
};

/** Says that a limit of the search has shortened an answer for the page at `path`. */
export function PartialAnswerNotice({ path }: { path: string }) {
  const omitted = omittedParts.use();
  useLayoutEffect(() => omittedParts.set([]), [path]);
  if (omitted.length === 0) return null;
  return <Notice tone="warn">This page is incomplete. {omitted.map((word) => explanations[word]).join(' ')}</Notice>;
}
