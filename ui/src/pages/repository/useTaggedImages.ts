import type { PageRequest } from '../../api/search';
import { fetchTaggedImages } from '../../api/tags';
import { useQuery } from '../../lib/query';

/** The head of a repository and its list ask for the same first page, which is then loaded only once. */
export const useTaggedImages = (repository: string, text: string, page: PageRequest) =>
  useQuery(['tagged images', repository, text, page], (signal) => fetchTaggedImages(repository, text, page, signal), {
    keepPrevious: true,
  });
