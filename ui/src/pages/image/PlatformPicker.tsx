import { Link } from 'wouter-preact';
import { isStored, platformsOf, type Target } from '../../api/artifact';
import { ScanBadges } from '../../components/Severity';
import { shortDigest, sizeText } from '../../lib/format';
import { changedQuery } from '../../lib/router';
import type { Descriptor } from '../../model/manifest';

export function PlatformPicker({ target, current }: { target: Target; current: Descriptor | undefined }) {
  const children = platformsOf(target);
  if (children.length === 0) return null;
  return (
    <nav class="platform-picker" aria-label="Platforms">
      {children.map((child) => {
        const name = child.platform || shortDigest(child.digest);
        if (!isStored(target, child))
          return (
            <span key={child.digest}>
              {name} <small>not stored</small>
            </span>
          );
        // Windows images have several children for one platform.
        const unique = child.platform && children.filter((other) => other.platform === child.platform).length === 1;
        const size = target.summary?.Manifests?.find(({ Digest }) => Digest === child.digest)?.Size;
        const scan = target.summary?.Scans?.find(({ Digest }) => Digest === child.digest)?.Vulnerabilities;
        return (
          <Link
            key={child.digest}
            to={changedQuery({ platform: unique ? child.platform : child.digest, page: undefined })}
            aria-current={child === current}
          >
            {name} {size && <small>{sizeText(size)}</small>}
            {scan && scan.Status !== 'disabled' && <ScanBadges scan={scan} limit={1} />}
          </Link>
        );
      })}
    </nav>
  );
}
