// How retention policies and rules are listed and edited.
import type { ComponentChildren } from 'preact';
import { Field, Select, verbatim } from '../../components/Form';
import { WithCode } from '../../components/WithCode';
import { allArtifacts, artifactsText, kinds, scopeText, type Entry, type Kind } from '../../model/restrictions';
import { severities, severityNames } from '../../model/vulnerabilities';

/** `children` are the buttons. */
export function EntryItem({
  entry,
  sentences,
  children,
}: {
  entry: Entry;
  sentences: string[];
  children: ComponentChildren;
}) {
  return (
    <li>
      <div>
        <h3>
          <WithCode text={scopeText(entry)} />
        </h3>
        {sentences.map((text, index) => (
          <p key={index}>
            <WithCode text={text} />
          </p>
        ))}
      </div>
      <div class="actions">{children}</div>
    </li>
  );
}

/** The registry would read a number without a unit as nanoseconds. */
export const durationInput = {
  ...verbatim,
  pattern: '\\d+d|([\\d.]+(h|m|s|ms|us|ns))+',
  title: 'A time with its unit, such as 30d or 12h',
};

const severityOptions = severities.map(
  (severity, index) => [severity, severityNames[severity] + (index > 0 ? ' or above' : '')] as const,
);

const artifactOptions = allArtifacts
  .reduce<string[][]>((subsets, kind) => [...subsets, ...subsets.map((subset) => [...subset, kind])], [[]])
  .sort((a, b) => a.length - b.length)
  .map((subset) => {
    const text = `Tags of ${artifactsText(subset)}${subset.length > 1 ? ', counted separately' : ''}`;
    return [subset.join(' '), subset.length === 0 ? 'All, counted together' : text] as const;
  });

function controlFor(kind: Kind, text: string, placeholder?: string) {
  switch (kind) {
    case 'words':
      return <input {...verbatim} class="code" placeholder={placeholder} defaultValue={text} />;
    case 'count':
      return <input type="number" min={1} placeholder="number" defaultValue={text} />;
    case 'duration':
      return <input {...durationInput} placeholder="time" defaultValue={text} />;
    case 'severity':
      return <Select options={[['', 'Never'], ...severityOptions]} initial={text} />;
    case 'artifacts':
      return <Select options={artifactOptions} initial={text} />;
    case 'flag':
    case 'optOut':
      return <input type="checkbox" defaultChecked={text !== ''} />;
  }
}

/** Returns a function that makes the field for one key of `entry`. edited() reads these fields. */
export const fieldsOf =
  <Key extends string>(entry: Entry, shape: Record<Key, Kind>, path: string) =>
  (key: Key, label: string, { hint, placeholder }: { hint?: string; placeholder?: string } = {}) => (
    <Field name={`${path}.${key}`} label={label} hint={hint}>
      {controlFor(shape[key], kinds[shape[key]].show(entry[key]), placeholder)}
    </Field>
  );

export const repositoriesHelp = (namespace: string) => ({
  placeholder: 'All',
  hint: `Patterns below ${namespace}/, such as app or ci/**, with spaces between them.`,
});
