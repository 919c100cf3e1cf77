import { counted } from '../../lib/format';
import type { Vulnerability } from '../../model/vulnerabilities';

const alwaysShown = 3;

function PackageList({ packages }: Pick<Vulnerability, 'packages'>) {
  return (
    <ul>
      {packages.map(({ name, path, installedVersion, fixedVersion }, index) => (
        <li key={index} class="package">
          <div>
            <strong>{name}</strong> <code class="quiet">{installedVersion}</code>
            {path && <span class="detail">{path}</span>}
          </div>
          {fixedVersion ? (
            <div class="good">
              Fixed in <code>{fixedVersion}</code>
            </div>
          ) : (
            <div class="quiet">No fix known</div>
          )}
        </li>
      ))}
    </ul>
  );
}

/** The packages that have one vulnerability, with the versions that fix it. */
export function Packages({ packages }: Pick<Vulnerability, 'packages'>) {
  const others = packages.slice(alwaysShown);
  return (
    <div class="packages">
      <PackageList packages={packages.slice(0, alwaysShown)} />
      {others.length > 0 && (
        <details>
          <summary class="quiet">{counted(others.length, 'more package')}</summary>
          <PackageList packages={others} />
        </details>
      )}
    </div>
  );
}
