import { deleteTag } from '../api/content';
import { fetchImmutable } from '../api/images';
import { counted } from '../lib/format';
import { refreshQueries, useQuery } from '../lib/query';
import { ConfirmDialog } from './Dialog';
import { toast } from './Toasts';

interface Props {
  repository: string;
  tags: string[];
  onDeleted: () => void;
  onClose: () => void;
}

export function DeleteTagsDialog({ repository, tags, onDeleted, onClose }: Props) {
  const what = counted(tags.length, 'tag');
  const immutable = useQuery(['immutable', repository, tags], (signal) =>
    fetchImmutable(repository, tags, signal),
  ).data;
  async function deleteAll(cancelled: AbortSignal) {
    let deleted = 0;
    try {
      for (const tag of tags) {
        await deleteTag(repository, tag);
        deleted += 1;
        if (cancelled.aborted) return;
      }
      onDeleted();
    } finally {
      if (deleted > 0) toast(deleted < tags.length ? `Deleted ${deleted} of ${what}.` : `Deleted ${what}.`);
      refreshQueries();
    }
  }
  const refusal = immutable?.length ? `Immutable tags cannot be deleted: ${immutable.join(', ')}.` : '';
  return (
    <ConfirmDialog
      title={`Delete ${what} of ${repository}?`}
      verb="Delete"
      refusal={refusal}
      action={deleteAll}
      onClose={onClose}
    >
      <ul class="chips">
        {tags.map((tag) => (
          <li key={tag} class="chip">
            {tag}
          </li>
        ))}
      </ul>
      <p>Pulls of a deleted tag fail at once. Garbage collection later removes the content that nothing else uses.</p>
    </ConfirmDialog>
  );
}
