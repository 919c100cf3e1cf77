// What the registry says about the signatures of an image.

export interface SignatureState {
  Status: 'TRUSTED' | 'UNKNOWN_KEY' | 'EXPIRED' | 'WRONG_DIGEST' | 'INVALID' | 'DISABLED' | 'PENDING';
  KeyName: string;
  Reason: string;
}

export interface Signature extends SignatureState {
  Tool: string;
  Digest: string;
  /** The PEM text of a cosign key, or the subject of a certificate. */
  Author: string;
}

export type Trust = 'trusted' | 'unverified' | 'untrusted' | 'unsigned';

export const trustLabels: Record<Trust, { label: string; tone: string }> = {
  trusted: { label: 'Trusted', tone: 'good' },
  unverified: { label: 'Not verified', tone: '' },
  untrusted: { label: 'Untrusted', tone: 'warn' },
  unsigned: { label: 'Unsigned', tone: 'quiet' },
};

export function trustOf({ Status }: SignatureState): Trust {
  if (Status === 'TRUSTED') return 'trusted';
  return Status === 'DISABLED' || Status === 'PENDING' ? 'unverified' : 'untrusted';
}

/** Returns the state of an image, which is that of its best signature, and the signatures in that state. */
export function bestOf<T extends SignatureState>(signatures: T[] | null): { trust: Trust; deciding: T[] } {
  for (const trust of ['trusted', 'unverified', 'untrusted'] as const) {
    const deciding = (signatures ?? []).filter((signature) => trustOf(signature) === trust);
    if (deciding.length) return { trust, deciding };
  }
  return { trust: 'unsigned', deciding: [] };
}

export const keyNames = (signatures: SignatureState[]) =>
  [...new Set(signatures.map(({ KeyName }) => KeyName))].join(', ');
