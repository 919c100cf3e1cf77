// Small elements that show one kind of value.
import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import type { Kind } from '../api/search';
import { dateOf, percentText, relativeText } from '../lib/format';
import { kindNames } from '../model/manifest';
import { Icon } from './Icon';
import { TextOrLink } from './TextOrLink';

export function Time({ time, otherwise = '–' }: { time: string | number | null | undefined; otherwise?: string }) {
  const date = dateOf(time);
  if (!date) return <>{otherwise}</>;
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {relativeText(date)}
    </time>
  );
}

export function KindEmblem({ kind = 'image' }: { kind?: Kind }) {
  return (
    <span class={`emblem ${kind}`} role="img" aria-label={kindNames[kind]} title={kindNames[kind]}>
      <Icon name={kind} />
    </span>
  );
}

export function RepositoryName({ name }: { name: string }) {
  const split = name.lastIndexOf('/') + 1;
  return (
    <>
      <span class="namespace">{name.slice(0, split)}</span>
      {name.slice(split)}
    </>
  );
}

export function Platforms({ names, limit = 3 }: { names: string[]; limit?: number }) {
  if (names.length === 0) return null;
  return (
    <ul class="chips" aria-label="Platforms">
      {names.slice(0, limit).map((name) => (
        <li key={name} class="chip">
          {name}
        </li>
      ))}
      {names.length > limit && (
        <li class="chip" title={names.slice(limit).join(', ')}>
          +{names.length - limit}
        </li>
      )}
    </ul>
  );
}

/** A bar that covers `part` of its track, from `start`. The text beside it must give the same information. */
export function Bar({ part, start = 0, tone = '' }: { part: number; start?: number; tone?: string }) {
  return (
    <div class="bar" aria-hidden="true">
      <div
        class={tone}
        style={{ width: percentText(part || 0), left: `min(${percentText(start || 0)}, 100% - 3px)` }}
      />
    </div>
  );
}

interface CardProps {
  title: string;
  id?: string;
  /** Shown at the right of the title. */
  aside?: ComponentChildren;
  children: ComponentChildren;
}

export function Card({ title, id, aside, children }: CardProps) {
  const titleId = useId();
  return (
    <section class="card" id={id} aria-labelledby={titleId}>
      <div class="card-head">
        <h2 id={titleId}>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

/** One entry of a description list. */
export function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

interface TileProps {
  name: string;
  id?: string;
  tone?: string;
  detail?: ComponentChildren;
  children: ComponentChildren;
}

/** A prominent figure in a description list of the class "tiles". */
export function Tile({ name, id, tone = '', detail, children }: TileProps) {
  return (
    <div id={id}>
      <dt>{name}</dt>
      <dd class={`figure ${tone}`}>{children}</dd>
      {detail && <dd class="detail">{detail}</dd>}
    </div>
  );
}

/** A card of untrusted names and values. Shows nothing if there are none. */
export function PropertyCard({
  title,
  properties,
  prose = false,
}: {
  title: string;
  properties: Map<string, string>;
  prose?: boolean;
}) {
  if (properties.size === 0) return null;
  return (
    <Card title={title}>
      <dl class={prose ? 'properties' : 'properties code'}>
        {[...properties].map(([name, value]) => (
          <Fact key={name} name={name}>
            <TextOrLink text={value} />
          </Fact>
        ))}
      </dl>
    </Card>
  );
}

/** A table that scrolls sideways, also by keyboard, if the screen is too narrow for it. */
export function Table({ label, id, children }: { label: string; id?: string; children: ComponentChildren }) {
  return (
    <div class="table-frame" role="group" aria-label={label} tabIndex={0}>
      <table id={id}>{children}</table>
    </div>
  );
}
