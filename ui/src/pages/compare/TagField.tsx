import { useEffect, useId, useState } from 'preact/hooks';
import { fetchTags } from '../../api/search';
import { useDebounced } from '../../lib/hooks';
import { useQuery } from '../../lib/query';

const suggested = { limit: 50, sortBy: 'PUSH_TIME' } as const;

interface Props {
  label: string;
  repository: string;
  tag: string;
  onChoose: (tag: string) => void;
}

/** A field that suggests the tags of a repository. */
export function TagField({ label, repository, tag, onChoose }: Props) {
  const listId = useId();
  const [typed, setTyped] = useState(tag);
  useEffect(() => setTyped(tag), [tag]);
  const text = useDebounced(typed.trim());
  const tags = useQuery(
    ['tags', repository, text, suggested],
    (signal) => fetchTags(repository, text, suggested, signal),
    { keepPrevious: true },
  );
  return (
    <div class="form">
      <label>
        {label}
        <input
          list={listId}
          value={typed}
          placeholder="Tag"
          maxLength={128}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          onInput={(event) => setTyped(event.currentTarget.value)}
          onChange={(event) => onChoose(event.currentTarget.value.trim())}
        />
      </label>
      <datalist id={listId}>
        {tags.data?.items.map(({ Tag }) => (
          <option key={Tag} value={Tag} />
        ))}
      </datalist>
    </div>
  );
}
