// The search field of the header, which suggests results while the user types (WAI-ARIA combobox pattern).
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { search, type Kind, type SearchResults } from '../api/search';
import { counted, sentence } from '../lib/format';
import { useDebounced } from '../lib/hooks';
import { paths } from '../lib/paths';
import { useQuery } from '../lib/query';
import { navigate } from '../lib/router';
import { searchText } from '../model/reference';
import { vulnerabilityId } from '../model/vulnerabilities';
import { Icon } from './Icon';
import { imagePath } from './lists';

const maxSuggestions = 7;

interface Suggestion {
  label: string;
  to: string;
  icon: Kind | 'search' | 'shield';
  detail?: string;
}

function suggestionsOf(results: SearchResults | null | undefined, typed: string): Suggestion[] {
  if (!results?.total) return [];
  return [
    ...results.repositories.map(({ Name, Description, NewestImage }) => ({
      label: Name,
      to: paths.repository(Name),
      icon: NewestImage?.Kind ?? 'image',
      detail: Description || NewestImage?.Description,
    })),
    ...results.images.map((image) => ({
      label: `${image.RepoName}:${image.Tag}`,
      to: imagePath(image),
      icon: image.Kind,
    })),
    { label: `Show ${counted(results.total, 'result')} with filters`, to: paths.explore({ q: typed }), icon: 'search' },
  ];
}

function vulnerabilitySuggestion(typed: string): Suggestion | undefined {
  const id = vulnerabilityId(typed);
  if (!id) return undefined;
  return { label: id, to: paths.vulnerability(id), icon: 'shield', detail: 'Images that have this vulnerability' };
}

/** Returns a reference for the field that gets the focus when the user presses "/" outside of any other field. */
function useSlashShortcut() {
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    function focusOnSlash(event: KeyboardEvent) {
      const typing = (event.target as Element).closest(
        'input:not([type=checkbox], [type=radio]), textarea, select, dialog',
      );
      if (event.key !== '/' || event.ctrlKey || event.metaKey || typing) return;
      event.preventDefault();
      field.current?.focus();
    }
    addEventListener('keydown', focusOnSlash);
    return () => removeEventListener('keydown', focusOnSlash);
  }, []);
  return field;
}

export function QuickSearch() {
  const field = useSlashShortcut();
  const [typed, setTyped] = useState('');
  const [open, setOpen] = useState(false);
  const [active, setActive] = useState(-1);
  const text = useDebounced(searchText(typed));
  const results = useQuery(
    ['suggestions', text],
    async (signal) => (text ? search(text, {}, { limit: maxSuggestions, sortBy: 'RELEVANCE' }, signal) : null),
    { keepPrevious: true },
  );
  const shown = open && typed !== '';
  const vulnerability = vulnerabilitySuggestion(typed);
  const suggestions = shown ? [vulnerability ?? [], suggestionsOf(results.data, typed)].flat() : [];
  const problem = results.error ? sentence(results.error.message) : results.data?.total === 0 && 'Nothing matches.';

  function go(to: string) {
    setTyped('');
    setActive(-1);
    field.current?.blur();
    navigate(to);
  }
  function edit(value: string) {
    setTyped(value);
    setActive(-1);
    setOpen(true);
  }
  function onKeyDown(event: KeyboardEvent) {
    if (event.isComposing) return;
    if (event.key === 'ArrowDown') setActive(active + 1 < suggestions.length ? active + 1 : 0);
    else if (event.key === 'ArrowUp') setActive((active > 0 ? active : suggestions.length) - 1);
    else if (event.key === 'Enter') go((suggestions[active] ?? vulnerability)?.to ?? paths.explore({ q: typed }));
    else if (event.key === 'Escape') edit('');
    else return;
    event.preventDefault();
  }

  return (
    <div class="quick-search search-field" role="search">
      <Icon name="search" />
      <input
        ref={field}
        role="combobox"
        aria-label="Search the registry"
        aria-autocomplete="list"
        aria-controls="suggestions"
        aria-expanded={suggestions.length > 0}
        aria-activedescendant={suggestions[active] && `suggestion-${active}`}
        aria-keyshortcuts="/"
        placeholder="Search names, tags, digests, CVEs"
        maxLength={256}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        value={typed}
        onInput={(event) => edit(event.currentTarget.value)}
        onKeyDown={onKeyDown}
        onFocus={() => setOpen(true)}
        onBlur={() => setOpen(false)}
      />
      <kbd aria-hidden="true">/</kbd>
      {/* The field must keep the focus during a click, or the list would close before the click ends. */}
      <ul
        id="suggestions"
        class="popup"
        role="listbox"
        aria-label="Suggestions"
        hidden={suggestions.length === 0}
        onMouseDown={(event) => event.preventDefault()}
      >
        {suggestions.map(({ label, to, icon, detail }, index) => (
          <li key={to} id={`suggestion-${index}`} role="option" aria-selected={index === active} onClick={() => go(to)}>
            <Icon name={icon} />
            <span>{label}</span>
            <span class="detail">{detail}</span>
          </li>
        ))}
      </ul>
      {shown && problem && !vulnerability && (
        <p class="popup" role="status">
          {problem}
        </p>
      )}
    </div>
  );
}
