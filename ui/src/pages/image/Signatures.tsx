import { Link } from 'wouter-preact';
import { Card, Table, Tile } from '../../components/display';
import { sentence, shortDigest } from '../../lib/format';
import { paths } from '../../lib/paths';
import { bestOf, keyNames, trustLabels, trustOf, type Signature } from '../../model/signatures';

export function SignatureTile({ signatures }: { signatures: Signature[] | null }) {
  const { trust, deciding } = bestOf(signatures);
  const { label, tone } = trustLabels[trust];
  const [first] = deciding;
  const detail = first && (trust === 'trusted' ? `by ${keyNames(deciding)}` : `${first.Tool}: ${first.Reason}`);
  return (
    <Tile name="Signature" tone={tone} detail={detail}>
      {label}
    </Tile>
  );
}

function SignatureRow({ repository, signature }: { repository: string; signature: Signature }) {
  const trust = trustOf(signature);
  const { label, tone } = trustLabels[trust];
  return (
    <tr>
      <th scope="row">
        <span class={tone}>{label}</span>
      </th>
      <td>{signature.Tool}</td>
      <td class="signer">
        {trust === 'trusted' ? signature.KeyName : sentence(signature.Reason)}
        {!signature.Author.includes('PUBLIC KEY') && <span class="detail">{signature.Author}</span>}
      </td>
      <td>
        <Link to={paths.image({ repository, digest: signature.Digest })}>
          <code>{shortDigest(signature.Digest)}</code>
        </Link>
      </td>
    </tr>
  );
}

/** Shows nothing for an unsigned image. */
export function SignatureCard({ repository, signatures }: { repository: string; signatures: Signature[] }) {
  if (signatures.length === 0) return null;
  return (
    <Card title="Signatures">
      <Table label="Table of signatures">
        <thead>
          <tr>
            <th scope="col">Verdict</th>
            <th scope="col">Tool</th>
            <th scope="col">Signer or reason</th>
            <th scope="col">Manifest</th>
          </tr>
        </thead>
        <tbody>
          {signatures.map((signature, index) => (
            <SignatureRow key={index} repository={repository} signature={signature} />
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
