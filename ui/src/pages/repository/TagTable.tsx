import { Link } from 'wouter-preact';
import type { ImageSummary } from '../../api/search';
import { CopyButton } from '../../components/Copy';
import { Platforms, Table, Time } from '../../components/display';
import { imagePath, imagePlatforms, Pulls, pullSizeText } from '../../components/lists';
import { preferredPullCommand } from '../../components/PullCommand';
import { ScanBadges, showsScan } from '../../components/Severity';
import { shortDigest } from '../../lib/format';
import { kindNames } from '../../model/manifest';
import { SignatureBadge } from '../../components/SignatureBadge';

interface RowProps {
  image: ImageSummary;
  withScans: boolean;
  immutable: boolean;
  checked: boolean;
  onToggle: () => void;
}

function TagRow({ image, withScans, immutable, checked, onToggle }: RowProps) {
  const command = preferredPullCommand(image, { repository: image.RepoName, tag: image.Tag });
  const badges = showsScan(image) && <ScanBadges scan={image.Vulnerabilities} />;
  return (
    <tr class={checked ? 'selected' : undefined}>
      <td class="control">
        <input type="checkbox" aria-label={`Select ${image.Tag}`} checked={checked} onChange={onToggle} />
      </td>
      <th scope="row">
        <div class="row-title">
          <Link to={imagePath(image)}>{image.Tag}</Link>
          {immutable && <span class="badge">immutable</span>}
          <SignatureBadge signatures={image.SignatureInfo} />
        </div>
        <code class="detail" title={image.Digest}>
          {shortDigest(image.Digest)}
        </code>
        {badges && <div class="narrow-only">{badges}</div>}
      </th>
      {withScans && <td class="wide-only">{badges}</td>}
      <td class="wide-only">
        {image.Kind === 'image' ? (
          <Platforms names={imagePlatforms(image)} limit={2} />
        ) : (
          <span class="quiet">{kindNames[image.Kind]}</span>
        )}
      </td>
      <td class="number">{pullSizeText(image)}</td>
      <td class="number wide-only">
        <Pulls of={image} />
      </td>
      <td class="number quiet">
        <Time time={image.TaggedTimestamp} />
        {image.TaggedBy && <span class="detail">by {image.TaggedBy}</span>}
      </td>
      <td class="control wide-only">
        <CopyButton text={command} what={`the pull command of ${image.Tag}`} />
      </td>
    </tr>
  );
}

export function TagTable({
  images,
  immutable,
  checked,
  onCheck,
}: {
  images: ImageSummary[];
  immutable: string[];
  checked: string[];
  onCheck: (tags: string[]) => void;
}) {
  const all = images.length > 0 && images.every(({ Tag }) => checked.includes(Tag));
  const withScans = images.some(showsScan);
  const toggle = (tag: string) =>
    onCheck(checked.includes(tag) ? checked.filter((other) => other !== tag) : [...checked, tag]);
  return (
    <Table label="Table of tags">
      <thead>
        <tr>
          <td class="control">
            <input
              type="checkbox"
              aria-label="Select all tags on this page"
              checked={all}
              onChange={() => onCheck(all ? [] : images.map(({ Tag }) => Tag))}
            />
          </td>
          <th scope="col">Tag</th>
          {withScans && (
            <th scope="col" class="wide-only">
              Vulnerabilities
            </th>
          )}
          <th scope="col" class="wide-only">
            Platforms
          </th>
          <th scope="col" class="number">
            Size
          </th>
          <th scope="col" class="number wide-only">
            Pulls
          </th>
          <th scope="col" class="number">
            Pushed
          </th>
          <td class="wide-only" />
        </tr>
      </thead>
      <tbody>
        {images.map((image) => (
          <TagRow
            key={image.Tag}
            image={image}
            withScans={withScans}
            immutable={immutable.includes(image.Tag)}
            checked={checked.includes(image.Tag)}
            onToggle={() => toggle(image.Tag)}
          />
        ))}
      </tbody>
    </Table>
  );
}
