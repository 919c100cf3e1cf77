import type { Space } from '../../api/space';
import { CopyField } from '../../components/Copy';
import { Bar, Card } from '../../components/display';
import { SpaceFacts, toneOf } from '../../components/Space';
import { sizeText } from '../../lib/format';
import type { SectionProps } from './parts';
import { Repositories } from './Repositories';

function Usage({ space }: { space: Space }) {
  const bytes = space.bytes.tagged + space.bytes.untagged;
  const maxBytes = space.limits.quota?.limit;
  const part = maxBytes ? bytes / maxBytes : 0;
  const tone = toneOf(part);
  return (
    <Card title="Storage">
      <div class="card-body lines">
        <p>
          <span class={`figure ${tone}`}>{sizeText(bytes)}</span>{' '}
          <span class="quiet">
            {maxBytes ? `of ${sizeText(maxBytes)} (${Math.floor(part * 100)}%)` : 'without a quota'}
          </span>
        </p>
        {maxBytes ? <Bar part={Math.min(part, 1)} tone={tone} /> : null}
        {part >= 1 && <p>The quota is used up, so pushes of new content are refused.</p>}
        <p class="detail">A quota counts tagged and untagged images. Shared layers count once.</p>
        <SpaceFacts space={space} />
      </div>
    </Card>
  );
}

function Commands({ namespace: { name, may } }: SectionProps) {
  const image = `${location.host}/${name}/app:1.0`;
  return (
    <Card title={may.push ? 'Push an image' : 'Pull an image'}>
      <div class="card-body lines">
        {may.push ? (
          <>
            <CopyField text={`docker login ${location.host}`} what="the login command" />
            <CopyField text={`docker tag app ${image}`} what="the tag command" />
            <CopyField text={`docker push ${image}`} what="the push command" />
          </>
        ) : (
          <p class="quiet">The page of each repository has the command. A push needs the role writer.</p>
        )}
      </div>
    </Card>
  );
}

export function Overview({ namespace }: SectionProps) {
  return (
    <div class="with-sidebar">
      <Repositories namespace={namespace} />
      <div class="stack">
        {namespace.space && <Usage space={namespace.space} />}
        <Commands namespace={namespace} />
      </div>
    </div>
  );
}
