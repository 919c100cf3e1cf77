// One row for each image of a repository, with its tags.
import { Link } from 'wouter-preact';
import type { TaggedImage, TagMark } from '../../api/tags';
import { CopyButton } from '../../components/Copy';
import { Platforms, Table, Time } from '../../components/display';
import { Icon } from '../../components/Icon';
import { imagePlatforms, Pulls, pullSizeText } from '../../components/lists';
import { preferredPullCommand } from '../../components/PullCommand';
import { ScanBadges, showsScan } from '../../components/Severity';
import { SignatureBadge } from '../../components/SignatureBadge';
import { counted, numberText, shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { kindNames } from '../../model/manifest';
import { bestTag } from '../../model/tags';

/** Undefined until the registry has answered. */
type Marks = Map<string, TagMark> | undefined;

function TagChips({ tagged: { Image, Tags, TagCount }, marks }: { tagged: TaggedImage; marks: Marks }) {
  return (
    <ul class="chips tag-chips" aria-label="Tags">
      {Tags.map((tag) => (
        <li key={tag} class={marks?.get(tag)?.blocked ? 'blocked' : undefined}>
          <Link to={paths.image({ repository: Image.RepoName, tag })} title={tag}>
            {tag}
          </Link>
          {marks?.get(tag)?.immutable && (
            <span role="img" aria-label="immutable" title="Immutable: it cannot be moved or deleted">
              <Icon name="lock" />
            </span>
          )}
        </li>
      ))}
      {TagCount > Tags.length && (
        <li class="more">
          <Link to={paths.explore({ q: Image.Digest })}>+{numberText(TagCount - Tags.length)} more</Link>
        </li>
      )}
    </ul>
  );
}

function PullBadge({ mark }: { mark?: TagMark }) {
  if (mark?.unchecked) return <span class="badge warn">pull rules not checked</span>;
  if (!mark?.blocked) return null;
  return (
    <span class="badge bad" title={`A rule refuses pulls because ${mark.blocked}.`}>
      <Icon name="alert" /> blocked
    </span>
  );
}

interface RowProps {
  tagged: TaggedImage;
  marks: Marks;
  withScans: boolean;
  checked: boolean;
  onToggle: () => void;
}

function ImageRow({ tagged, marks, withScans, checked, onToggle }: RowProps) {
  const { Image: image, OtherTagCount } = tagged;
  const tag = bestTag(tagged);
  const mark = marks?.get(tag);
  const command = preferredPullCommand(image, { repository: image.RepoName, tag });
  const badges = showsScan(image) && <ScanBadges scan={image.Vulnerabilities} />;
  return (
    <tr class={checked ? 'selected' : undefined}>
      <td class="control">
        <input type="checkbox" aria-label={`Select ${tag}`} checked={checked} onChange={onToggle} />
      </td>
      <th scope="row">
        <TagChips tagged={tagged} marks={marks} />
        <div class="image-facts">
          <code title={image.Digest}>{shortDigest(image.Digest)}</code>
          <span class="narrow-only">{pullSizeText(image)}</span>
          <span class="narrow-only">
            <Time time={image.TaggedTimestamp} />
          </span>
          <PullBadge mark={mark} />
          <SignatureBadge signatures={image.SignatureInfo} />
          {OtherTagCount > 0 && <span>also has {counted(OtherTagCount, 'other tag')}</span>}
          {badges && <span class="narrow-only">{badges}</span>}
        </div>
      </th>
      {withScans && <td class="wide-only">{badges}</td>}
      <td class="wide-only">
        {image.Kind === 'image' ? (
          <Platforms names={imagePlatforms(image)} limit={2} />
        ) : (
          <span class="quiet">{kindNames[image.Kind]}</span>
        )}
      </td>
      <td class="number wide-only">{pullSizeText(image)}</td>
      <td class="number wide-only">
        <Pulls of={image} />
      </td>
      <td class="number quiet wide-only">
        <Time time={image.TaggedTimestamp} />
        {image.TaggedBy && (
          <span class="detail pusher" title={image.TaggedBy}>
            by {image.TaggedBy}
          </span>
        )}
      </td>
      <td class="control wide-only">
        <div class="copy-slot">
          {mark && !mark.blocked && <CopyButton text={command} what={`the pull command of ${tag}`} />}
        </div>
      </td>
    </tr>
  );
}

interface TagTableProps {
  images: TaggedImage[];
  marks: Marks;
  /** The digests of the selected images. */
  checked: string[];
  onCheck: (digests: string[]) => void;
}

export function TagTable({ images, marks, checked, onCheck }: TagTableProps) {
  const digests = images.map(({ Image }) => Image.Digest);
  const all = digests.length > 0 && digests.every((digest) => checked.includes(digest));
  const withScans = images.some(({ Image }) => showsScan(Image));
  const toggle = (digest: string) =>
    onCheck(checked.includes(digest) ? checked.filter((other) => other !== digest) : [...checked, digest]);
  return (
    <Table label="Table of images" id="images">
      <thead>
        <tr>
          <td class="control">
            <input
              type="checkbox"
              aria-label="Select all images on this page"
              checked={all}
              onChange={() => onCheck(all ? [] : digests)}
            />
          </td>
          <th scope="col">Tags</th>
          {withScans && (
            <th scope="col" class="wide-only">
              Vulnerabilities
            </th>
          )}
          <th scope="col" class="wide-only">
            Platforms
          </th>
          {['Size', 'Pulls', 'Pushed'].map((name) => (
            <th key={name} scope="col" class="number wide-only">
              {name}
            </th>
          ))}
          <td class="wide-only" />
        </tr>
      </thead>
      <tbody>
        {images.map((tagged) => (
          <ImageRow
            key={tagged.Image.Digest}
            tagged={tagged}
            marks={marks}
            withScans={withScans}
            checked={checked.includes(tagged.Image.Digest)}
            onToggle={() => toggle(tagged.Image.Digest)}
          />
        ))}
      </tbody>
    </Table>
  );
}
