// The signatures, SBOMs and other artifacts that are attached to an image, and those attached to them.
import { Link } from 'wouter-preact';
import { fetchCosignTag, fetchReferrers } from '../../api/content';
import { Card, Time } from '../../components/display';
import { Icon } from '../../components/Icon';
import { Async } from '../../components/states';
import { shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { useQuery } from '../../lib/query';
import { artifactName, attestedDigest, type Descriptor } from '../../model/manifest';
import type { ImageProps } from './ImageTabs';
import { SignatureCard } from './Signatures';

// Each referrer costs a request. The page of a referrer shows what these limits omit.
const maxDepth = 3;
const maxExpandedReferrers = 30;

// The suffixes of cosign's tags, and the types that stand for their content.
const cosignTypes = {
  sig: 'application/vnd.dev.cosign.simplesigning.v1+json',
  att: 'application/vnd.dsse.envelope.v1+json',
  sbom: 'application/vnd.dev.cosign.artifact.sbom.v1+json',
};

const buildAttestationType = 'application/vnd.docker.attestation.manifest.v1+json';

interface Referrer {
  digest: string;
  type: string;
  created?: string;
  children: Referrer[];
}

interface Walk {
  repository: string;
  signal: AbortSignal;
  /** The children of the subject's index, if the subject is shown as its platform. */
  siblings?: Descriptor[];
  expanded: number;
  complete: boolean;
}

/** An attestation of BuildKit belongs only to the indexes that list it, as in oci::belongs_to_subject(). */
const belongsToImage = ({ siblings }: Walk, { artifactType, digest }: Descriptor) =>
  artifactType !== buildAttestationType || !siblings || siblings.some((child) => child.digest === digest);

async function fetchTree(walk: Walk, digest: string, depth = 1): Promise<Referrer[]> {
  const { items, more } = await fetchReferrers(walk.repository, digest, walk.signal);
  if (more) walk.complete = false;
  const own = items.filter((item) => belongsToImage(walk, item));
  return Promise.all(
    own.map(async (item) => {
      const expand = depth < maxDepth && walk.expanded++ < maxExpandedReferrers;
      if (!expand) walk.complete = false;
      return {
        digest: item.digest,
        type: item.artifactType || item.mediaType,
        created: item.annotations.get('org.opencontainers.image.created'),
        children: expand ? await fetchTree(walk, item.digest, depth + 1) : [],
      };
    }),
  );
}

async function fetchTagged(walk: Walk, subject: string): Promise<Referrer[]> {
  const found = Object.entries(cosignTypes).map(async ([suffix, type]) => {
    // A mirror asks its upstream for these tags, which may be down.
    const digest = await fetchCosignTag(walk.repository, subject, suffix, walk.signal).catch(() => {
      walk.complete = false;
    });
    return digest ? [{ digest, type, children: [] }] : [];
  });
  return (await Promise.all(found)).flat();
}

function Branch({ repository, referrers }: { repository: string; referrers: Referrer[] }) {
  if (referrers.length === 0) return null;
  return (
    <ul>
      {referrers.map(({ digest, type, created, children }) => (
        <li key={digest}>
          <div class="tree-node">
            <Icon name={/signature|Sigstore/.test(artifactName(type)) ? 'signature' : 'artifact'} />
            <Link to={paths.image({ repository, digest })}>{artifactName(type)}</Link>
            <code class="quiet">{type}</code>
            <span class="tree-side">
              <Time time={created} otherwise="" /> <code>{shortDigest(digest)}</code>
            </span>
          </div>
          <Branch repository={repository} referrers={children} />
        </li>
      ))}
    </ul>
  );
}

interface SubjectProps {
  repository: string;
  label: string;
  digest: string;
  /** The other children of the subject's index. */
  siblings?: Descriptor[];
}

function Subject({ repository, label, digest, siblings }: SubjectProps) {
  // Older versions of BuildKit give their attestations no subject.
  const listed = (siblings ?? [])
    .filter((child) => attestedDigest(child) === digest)
    .map((child) => ({ digest: child.digest, type: 'attestation-manifest', children: [] }));
  const index = siblings?.map((child) => child.digest).join() ?? '';
  const tree = useQuery(['referrers', repository, digest, index], async (signal) => {
    const walk = { repository, signal, siblings, expanded: 0, complete: true };
    const [referrers, tagged] = await Promise.all([fetchTree(walk, digest), fetchTagged(walk, digest)]);
    referrers.push(...[...tagged, ...listed].filter((one) => !referrers.some((other) => other.digest === one.digest)));
    return { referrers, complete: walk.complete };
  });
  return (
    <div class="tree">
      <div class="tree-node">
        <Icon name="image" />
        <strong>{label}</strong>
        <code class="tree-side">{shortDigest(digest)}</code>
      </div>
      <Async query={tree}>
        {({ referrers, complete }) => (
          <>
            <Branch repository={repository} referrers={referrers} />
            {referrers.length === 0 && <p class="quiet">It has no referrers.</p>}
            {!complete && <p class="quiet">There may be more. Open a referrer to see what is attached to it.</p>}
          </>
        )}
      </Async>
    </div>
  );
}

export function ReferrerTree({ reference: { repository, tag }, target, variant }: ImageProps) {
  const { digest, children } = target.manifest;
  const child = children.find((other) => other.digest === variant.manifest.digest);
  return (
    <>
      <SignatureCard repository={repository} signatures={target.summary?.SignatureInfo ?? []} />
      <Card title="Signatures, SBOMs and other referrers">
        <Subject repository={repository} label={tag ?? 'This manifest'} digest={digest} />
        {child && (
          <Subject
            repository={repository}
            label={child.platform || 'Chosen manifest'}
            digest={child.digest}
            siblings={children}
          />
        )}
      </Card>
    </>
  );
}
