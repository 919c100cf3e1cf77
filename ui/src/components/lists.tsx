// Rows of repositories and images, as the start page, the search and the related images show them.
import type { ComponentChildren } from 'preact';
import { Link } from 'wouter-preact';
import { fetchVisibilities, namespaceOf } from '../api/namespaces';
import type { ImageSummary, RepositorySummary } from '../api/search';
import { compactText, counted, numberText, partsOfDescription, shortDigest, sizeText } from '../lib/format';
import { paths } from '../lib/paths';
import { useQuery } from '../lib/query';
import { useViewer } from '../lib/viewer';
import { platformNames } from '../model/manifest';
import { CacheBadge } from './CacheBadge';
import { KindEmblem, Platforms, RepositoryName, Time } from './display';
import { Icon, type IconName } from './Icon';
import { ScanBadges, showsScan } from './Severity';
import { SignatureBadge } from './SignatureBadge';
import { VisibilityBadge } from './VisibilityBadge';

export const imagePath = (image: ImageSummary) => paths.image({ repository: image.RepoName, tag: image.Tag });
export const imagePlatforms = (image: ImageSummary) =>
  platformNames((image.Manifests ?? []).map(({ Platform }) => Platform));

/** Returns what one pull transfers, which for an index is a range over its platforms. */
export function pullSizeText(image: ImageSummary): string {
  const sizes = (image.Manifests ?? [])
    .filter(({ Platform }) => platformNames([Platform]).length)
    .map(({ Size }) => Number(Size));
  if (sizes.length === 0) return sizeText(image.Size);
  const [least, most] = [sizeText(Math.min(...sizes)), sizeText(Math.max(...sizes))];
  if (least === most) return most;
  const [figure, unit] = least.split(' ');
  return `${most.endsWith(` ${unit}`) ? figure : least}–${most}`;
}

export function Count({ icon, count, unit }: { icon: IconName; count: number; unit: string }) {
  return (
    <span class="count" title={counted(count, unit)}>
      <Icon name={icon} />
      {compactText(count)}
      <span class="visually-hidden"> {count === 1 ? unit : `${unit}s`}</span>
    </span>
  );
}

/** The content of a table's cell: the number of pulls, and below it the time of the last one. */
export function Pulls({ of }: { of: { DownloadCount: number; LastPullTimestamp: string | null } }) {
  return (
    <>
      {numberText(of.DownloadCount)}
      <span class="detail">
        <Time time={of.LastPullTimestamp} otherwise="" />
      </span>
    </>
  );
}

function RepositoryRow({ repository, mark }: { repository: RepositorySummary; mark: ComponentChildren }) {
  const newest = repository.NewestImage;
  const description = partsOfDescription(repository.Description).summary || newest?.Description;
  return (
    <li class="row">
      <KindEmblem kind={newest?.Kind} />
      <div class="row-main">
        <div class="row-title">
          <Link to={paths.repository(repository.Name)}>
            <RepositoryName name={repository.Name} />
          </Link>
          {mark}
          <CacheBadge upstream={repository.CacheOf} />
          {newest && <SignatureBadge signatures={newest.SignatureInfo} />}
        </div>
        {description && <p class="row-description">{description}</p>}
        <div class="row-meta">
          <Count icon="tag" count={repository.TagCount} unit="tag" />
          <Count icon="download" count={repository.DownloadCount} unit="pull" />
          {repository.StarCount > 0 && <Count icon="star" count={repository.StarCount} unit="star" />}
          <Platforms names={platformNames(repository.Platforms)} />
          {newest && showsScan(newest) && <ScanBadges scan={newest.Vulnerabilities} />}
        </div>
      </div>
      <div class="row-side">
        <Time time={repository.LastUpdated} />
        <span>{sizeText(repository.Size)}</span>
      </div>
    </li>
  );
}

function ImageRow({ image, to, mark }: { image: ImageSummary; to: string; mark: ComponentChildren }) {
  return (
    <li class="row">
      <KindEmblem kind={image.Kind} />
      <div class="row-main">
        <div class="row-title">
          <Link to={to}>
            <RepositoryName name={image.RepoName} />:{image.Tag}
          </Link>
          {mark}
          <SignatureBadge signatures={image.SignatureInfo} />
        </div>
        <div class="row-meta">
          <code>{shortDigest(image.Digest)}</code>
          <Count icon="download" count={image.DownloadCount} unit="pull" />
          <Platforms names={imagePlatforms(image)} />
          {showsScan(image) && <ScanBadges scan={image.Vulnerabilities} />}
        </div>
      </div>
      <div class="row-side">
        <Time time={image.TaggedTimestamp} />
        <span>{pullSizeText(image)}</span>
      </div>
    </li>
  );
}

export function ResultList({
  repositories = [],
  images = [],
  pathOf = imagePath,
}: {
  repositories?: RepositorySummary[];
  images?: ImageSummary[];
  pathOf?: (image: ImageSummary) => string;
}) {
  const listed = [...repositories.map(({ Name }) => Name), ...images.map(({ RepoName }) => RepoName)];
  // A visitor sees only what is public.
  const names = useViewer().caller?.user ? [...new Set(listed.map(namespaceOf))].sort() : [];
  const visibilities = useQuery(['visibilities', names], (signal) => fetchVisibilities(names, signal), {
    keepPrevious: true,
  }).data;
  function markOf(repository: string) {
    const visibility = visibilities?.get(namespaceOf(repository));
    return visibility && <VisibilityBadge visibility={visibility} />;
  }
  return (
    <ul class="rows">
      {repositories.map((repository) => (
        <RepositoryRow key={repository.Name} repository={repository} mark={markOf(repository.Name)} />
      ))}
      {images.map((image) => (
        <ImageRow key={imagePath(image)} image={image} to={pathOf(image)} mark={markOf(image.RepoName)} />
      ))}
    </ul>
  );
}
