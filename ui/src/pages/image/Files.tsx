import { Link } from 'wouter-preact';
import { blobPath } from '../../api/content';
import { accessToken } from '../../api/http';
import { Digest } from '../../components/Copy';
import { Card, PropertyCard, Table } from '../../components/display';
import { Icon } from '../../components/Icon';
import { EmptyState } from '../../components/states';
import { shortDigest, sizeText } from '../../lib/format';
import { paths } from '../../lib/paths';
import { artifactName, fileName, typeOf, type Descriptor } from '../../model/manifest';
import { isDigest } from '../../model/reference';
import { prefix } from '../../settings';
import type { ImageProps } from './ImageTabs';

function FileRow({ repository, file, isManifest }: { repository: string; file: Descriptor; isManifest: boolean }) {
  const { digest } = file;
  const name = fileName(file) || file.platform || shortDigest(digest);
  // ModelPack names the file inside a layer, also if the layer is an archive.
  const savedName = name + (/\.model\..*(\.tar)/.exec(file.mediaType)?.[1] ?? '');
  return (
    <tr>
      <th scope="row">
        {isManifest ? <Link to={paths.image({ repository, digest })}>{name}</Link> : name}
        <code class="detail">{file.mediaType}</code>
      </th>
      <td class="wide-only">
        <Digest digest={digest} />
      </td>
      <td class="number">{sizeText(file.size)}</td>
      <td class="control">
        {/* A link cannot carry an access token. */}
        {isDigest(digest) && !isManifest && !accessToken.get() && (
          <a
            class="icon-button"
            href={prefix + blobPath(repository, digest)}
            download={savedName}
            aria-label={`Download ${name}`}
            title="Download"
          >
            <Icon name="download" />
          </a>
        )}
      </td>
    </tr>
  );
}

/** The content of an artifact: its files or, if it is an index, its manifests. */
export function Files({ reference, variant: { manifest } }: ImageProps) {
  const type = typeOf(manifest);
  const isIndex = manifest.children.length > 0;
  const files = isIndex ? manifest.children : manifest.layers;
  return (
    <>
      <Card title={isIndex ? 'Index' : artifactName(type)} aside={<code class="quiet">{type}</code>}>
        {files.length === 0 ? (
          <EmptyState icon="artifact" title="This artifact has no files" />
        ) : (
          <Table label="Table of files">
            <thead>
              <tr>
                <th scope="col">Name</th>
                <th scope="col" class="wide-only">
                  Digest
                </th>
                <th scope="col" class="number">
                  Size
                </th>
                <td />
              </tr>
            </thead>
            <tbody>
              {files.map((file, index) => (
                <FileRow key={index} repository={reference.repository} file={file} isManifest={isIndex} />
              ))}
            </tbody>
          </Table>
        )}
      </Card>
      <PropertyCard title="Annotations" properties={manifest.annotations} />
    </>
  );
}
