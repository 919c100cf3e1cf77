import { Link } from 'wouter-preact';
import { chooseChild, fetchTarget, fetchVariant, isStored, platformsOf, type Target } from '../../api/artifact';
import { ApiError } from '../../api/http';
import { RepositoryName } from '../../components/display';
import { Icon } from '../../components/Icon';
import { Async, EmptyState, Notice } from '../../components/states';
import { useTitle } from '../../lib/hooks';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { changedQuery, updateQuery, useLocation } from '../../lib/router';
import { compare } from '../../model/comparison';
import { parseImageConfig } from '../../model/imageConfig';
import { isTag } from '../../model/reference';
import { Differences } from './Differences';
import { TagField } from './TagField';

const storedPlatforms = (target: Target) =>
  platformsOf(target)
    .filter((child) => child.platform && isStored(target, child))
    .map(({ platform }) => platform);

async function fetchSide(repository: string, tag: string, platform: string | null, signal: AbortSignal) {
  const target = await fetchTarget({ repository, tag }, signal);
  const child = target ? chooseChild(target, platform) : undefined;
  const variant = target && (await fetchVariant(repository, target, child, signal));
  if (!variant) throw new ApiError(`the tag ${tag} does not exist, or you may not read it`, 404);
  return {
    variant,
    digest: target.manifest.digest,
    platform: child?.platform || parseImageConfig(variant.config).platform,
    platforms: storedPlatforms(target),
  };
}

function Result({ repository, from, to }: { repository: string; from: string; to: string }) {
  const wanted = useLocation().query.get('platform');
  const sides = useQuery(
    ['comparison', repository, from, to, wanted],
    (signal) => Promise.all([fetchSide(repository, from, wanted, signal), fetchSide(repository, to, wanted, signal)]),
    { keepPrevious: true },
  );
  return (
    <Async query={sides}>
      {([before, after]) => {
        const platforms = [...new Set([...after.platforms, ...before.platforms])];
        return (
          <>
            {platforms.length > 1 && (
              <nav class="platform-picker" aria-label="Platforms">
                {platforms.map((platform) => (
                  <Link
                    key={platform}
                    to={changedQuery({ platform })}
                    aria-current={platform === (wanted ?? after.platform)}
                  >
                    {platform}
                  </Link>
                ))}
              </nav>
            )}
            {before.platform !== after.platform && (
              <Notice tone="warn">
                This compares different platforms: {before.platform || 'none'} of {from} and {after.platform || 'none'}{' '}
                of {to}.
              </Notice>
            )}
            {before.digest === after.digest ? (
              <EmptyState icon="check" title="Both tags name the same content" />
            ) : (
              <Differences
                repository={repository}
                from={from}
                to={to}
                comparison={compare(before.variant, after.variant)}
              />
            )}
          </>
        );
      }}
    </Async>
  );
}

export function ComparePage({ repository }: { repository: string }) {
  const { query } = useLocation();
  const [from, to] = [query.get('from') ?? '', query.get('to') ?? ''];
  useTitle(`Compare ${repository}`);
  return (
    <>
      <div class="page-head">
        <h1>
          Compare tags of{' '}
          <Link to={paths.repository(repository)}>
            <RepositoryName name={repository} />
          </Link>
        </h1>
      </div>
      <div class="compare-fields">
        <TagField label="From" repository={repository} tag={from} onChoose={(tag) => updateQuery({ from: tag })} />
        <button
          class="icon-button"
          aria-label="Swap the tags"
          title="Swap the tags"
          onClick={() => updateQuery({ from: to, to: from })}
        >
          <Icon name="compare" />
        </button>
        <TagField label="To" repository={repository} tag={to} onChoose={(tag) => updateQuery({ to: tag })} />
      </div>
      {isTag(from) && isTag(to) ? (
        // The key keeps the result for other tags from being shown under the names of these.
        <Result key={`${from} ${to}`} repository={repository} from={from} to={to} />
      ) : (
        <EmptyState icon="compare" title="Choose two tags">
          <p>You will see which layers they share and which settings differ.</p>
        </EmptyState>
      )}
    </>
  );
}
