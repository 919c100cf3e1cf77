import { sentence } from '../lib/format';
import { bestOf, keyNames, trustLabels, type SignatureState } from '../model/signatures';
import { Icon } from './Icon';

/** Shows nothing for an unsigned image. */
export function SignatureBadge({ signatures }: { signatures: SignatureState[] | null }) {
  const { trust, deciding } = bestOf(signatures);
  const [first] = deciding;
  if (!first) return null;
  const { label, tone } = trustLabels[trust];
  return (
    <span
      class={`badge ${tone}`}
      title={trust === 'trusted' ? `Signed with ${keyNames(deciding)}` : sentence(`${label}: ${first.Reason}`)}
    >
      <Icon name={trust === 'trusted' ? 'check' : trust === 'untrusted' ? 'alert' : 'signature'} />{' '}
      {trust === 'unverified' ? 'signature' : label.toLowerCase()}
    </span>
  );
}
