// The rows of the list of findings: namespaces, repositories or images.
import { Link } from 'wouter-preact';
import type { Findings } from '../../api/vulnerabilities';
import { RepositoryName, Table, Time } from '../../components/display';
import { ScanBadges, severityClass } from '../../components/Severity';
import { numberText, sentence, shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { changedQuery } from '../../lib/router';
import type { VulnerableImage } from '../../model/findings';
import { scanWith, severities, severityNames } from '../../model/vulnerabilities';

const Count = ({ value }: { value: number }) => (value > 0 ? <>{numberText(value)}</> : <span class="quiet">0</span>);

function WorstFindings({ totals }: Pick<Findings, 'totals'>) {
  return (
    <span class="scan-badges">
      {severities
        .filter((severity) => totals[severity] > 0)
        .map((severity) => (
          <span key={severity} class={`severity ${severityClass(severity)}`}>
            {numberText(totals[severity])} {severityNames[severity].toLowerCase()}
          </span>
        ))}
    </span>
  );
}

/** Each name leads to the next level. With `id`, the images' other findings are omitted. */
export function GroupTable({ found: { by, groups }, id }: { found: Findings; id: string }) {
  const ofNamespaces = by === 'namespace';
  return (
    <Table label={ofNamespaces ? 'Table of namespaces' : 'Table of repositories'}>
      <thead>
        <tr>
          <th scope="col">{ofNamespaces ? 'Namespace' : 'Repository'}</th>
          {!id && (
            <th scope="col" class="wide-only">
              All its images, by their worst finding
            </th>
          )}
          {ofNamespaces && (
            <th scope="col" class="number wide-only">
              Affected repositories
            </th>
          )}
          <th scope="col" class="number">
            Affected<span class="wide-only"> images</span>
          </th>
          <th scope="col" class="number">
            Unchecked
          </th>
        </tr>
      </thead>
      <tbody>
        {groups.map(({ name, totals, repositories, affected, unchecked }) => (
          <tr key={name}>
            <th scope="row" class="finding-name">
              <Link to={changedQuery({ [by]: name, by: undefined, page: undefined })}>
                <RepositoryName name={name} />
              </Link>
              {!id && (
                <div class="narrow-only">
                  <WorstFindings totals={totals} />
                </div>
              )}
            </th>
            {!id && (
              <td class="wide-only">
                <WorstFindings totals={totals} />
              </td>
            )}
            {ofNamespaces && (
              <td class="number wide-only">
                <Count value={repositories} />
              </td>
            )}
            <td class="number">
              <Count value={affected} />
            </td>
            <td class="number">
              <Count value={unchecked} />
            </td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function ImageRow({ image, id }: { image: VulnerableImage; id: string }) {
  const { repository, digest, platform, tags, tagCount, affected, counts, fixable, warning } = image;
  const scan = scanWith(counts);
  return (
    <li class="row">
      <div class="row-main">
        <div class="row-title">
          <Link to={paths.image({ repository, digest }, { tab: 'vulnerabilities', q: affected ? id : '' })}>
            <RepositoryName name={repository} />@{shortDigest(digest)}
          </Link>
          {!affected && <span class="badge unscanned warn">Unchecked</span>}
        </div>
        {warning && <p class="warn">{sentence(warning)}</p>}
        <ul class="chips finding-tags" aria-label="Tags">
          {tags.map((tag) => (
            <li key={tag} class="chip" title={tag}>
              {tag}
            </li>
          ))}
          {tagCount > tags.length && <li class="quiet">and {numberText(tagCount - tags.length)} more</li>}
          {tagCount === 0 && <li class="quiet">No tag</li>}
        </ul>
        <div class="row-meta">
          {scan.Count > 0 && <ScanBadges scan={scan} />}
          {fixable > 0 && <span>{numberText(fixable)} with a fix</span>}
          {platform && <span>{platform}</span>}
        </div>
      </div>
      <div class="row-side">
        <span>
          Pushed <Time time={image.pushedAt} />
        </span>
        <span>
          {image.pulledAt && 'Pulled '}
          <Time time={image.pulledAt} otherwise="Never pulled" />
        </span>
      </div>
    </li>
  );
}

export const ImageRows = ({ found, id }: { found: Findings; id: string }) => (
  <ul class="rows">
    {found.images.map((image) => (
      <ImageRow key={image.repository + image.digest} image={image} id={id} />
    ))}
  </ul>
);
