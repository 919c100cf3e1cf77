// The page of one tag or digest, which may be an image, an index, a Helm chart or any other artifact.
import { chooseChild, fetchTarget, fetchVariant, type Target } from '../../api/artifact';
import { PullCommand } from '../../components/PullCommand';
import { Async, Notice } from '../../components/states';
import { sentence } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { useQuery } from '../../lib/query';
import { useLocation } from '../../lib/router';
import { typeOf } from '../../model/manifest';
import { formatReference, type Reference } from '../../model/reference';
import { NotFoundPage } from '../NotFoundPage';
import { ImageFacts } from './ImageFacts';
import { ImageHead } from './ImageHead';
import { ImageTabs } from './ImageTabs';
import { PlatformPicker } from './PlatformPicker';

function ImageView({ reference, target }: { reference: Reference; target: Target }) {
  const { repository } = reference;
  const child = chooseChild(target, useLocation().query.get('platform'));
  const variant = useQuery(
    ['variant', repository, (child ?? target.manifest).digest],
    (signal) => fetchVariant(repository, target, child, signal),
    { keepPrevious: true },
  );
  const kind = target.summary?.Kind ?? variant.data?.kind ?? 'image';
  const refusal = target.manifest.refusal ?? variant.data?.manifest.refusal;
  const content = {
    Kind: kind,
    ArtifactType: typeOf(target.manifest) || (target.summary?.ArtifactType ?? null),
    hasNames: target.manifest.layers.every(({ annotations }) => annotations.has('org.opencontainers.image.title')),
  };
  useTitle(formatReference(reference));
  return (
    <>
      <ImageHead reference={reference} target={target} kind={kind} />
      {refusal && <Notice tone="warn">{sentence(refusal)}</Notice>}
      {!target.manifest.refusal && (
        <PullCommand content={content} reference={reference} digest={target.manifest.digest} />
      )}
      <PlatformPicker target={target} current={child} />
      <Async query={variant}>
        {(loaded) => {
          // An index whose children are all missing is shown as itself.
          const shown = loaded ?? { manifest: target.manifest, kind: 'artifact', config: null };
          return (
            <>
              <ImageFacts target={target} variant={shown} />
              <ImageTabs key={shown.manifest.digest} reference={reference} target={target} variant={shown} />
            </>
          );
        }}
      </Async>
    </>
  );
}

export function ImagePage({ reference }: { reference: Reference }) {
  const query = useQuery(['target', reference], (signal) => fetchTarget(reference, signal));
  return (
    <Async query={query}>
      {(target) =>
        target ? (
          <ImageView reference={reference} target={target} />
        ) : (
          <NotFoundPage name={formatReference(reference)} />
        )
      }
    </Async>
  );
}
