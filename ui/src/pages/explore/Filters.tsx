import type { Platform } from '../../api/search';
import { updateQuery, useLocation } from '../../lib/router';
import { useViewer } from '../../lib/viewer';

const kinds = {
  '': 'Everything',
  image: 'Images',
  chart: 'Helm charts',
  cache: 'Build caches',
  artifact: 'Other artifacts',
};

/** Returns the comma-separated values of a query parameter. */
export const valuesOf = (query: URLSearchParams, name: string) => (query.get(name) ?? '').split(',').filter(Boolean);

const setFilter = (name: string, value: string) => updateQuery({ [name]: value, page: undefined });

function Checkbox({ name, value = '1', label }: { name: string; value?: string; label: string }) {
  const values = valuesOf(useLocation().query, name);
  const checked = values.includes(value);
  const toggled = checked ? values.filter((other) => other !== value) : [...values, value];
  return (
    <label class="choice">
      <input type="checkbox" checked={checked} onChange={() => setFilter(name, toggled.join(','))} />
      {label}
    </label>
  );
}

function CheckboxGroup({ legend, name, offered }: { legend: string; name: string; offered: string[] }) {
  const values = [...new Set([...offered, ...valuesOf(useLocation().query, name)])].filter(
    (value) => value && value !== 'unknown',
  );
  if (values.length === 0) return null;
  return (
    <fieldset>
      <legend>{legend}</legend>
      {values.sort().map((value) => (
        <Checkbox key={value} name={name} value={value} label={value} />
      ))}
    </fieldset>
  );
}

export function Filters({ platforms, findsImages }: { platforms: Platform[]; findsImages: boolean }) {
  const kind = useLocation().query.get('kind') ?? '';
  const offersMarks = useViewer().caller?.privileges.account && !findsImages;
  return (
    <details class="filters" open={matchMedia('(min-width: 52rem)').matches}>
      <summary>Filters</summary>
      <fieldset>
        <legend>Kind</legend>
        {Object.entries(kinds).map(([value, label]) => (
          <label key={value} class="choice">
            <input type="radio" name="kind" checked={kind === value} onChange={() => setFilter('kind', value)} />
            {label}
          </label>
        ))}
      </fieldset>
      <CheckboxGroup legend="Operating system" name="os" offered={platforms.map(({ Os }) => Os)} />
      <CheckboxGroup legend="Architecture" name="arch" offered={platforms.map(({ Arch }) => Arch)} />
      <fieldset>
        <legend>Only</legend>
        <Checkbox name="signed" label="With a signature" />
        {offersMarks && (
          <>
            <Checkbox name="starred" label="Starred" />
            <Checkbox name="bookmarked" label="Bookmarked" />
          </>
        )}
      </fieldset>
    </details>
  );
}
