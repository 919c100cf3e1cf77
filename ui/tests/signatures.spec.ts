// Verdicts and trusted keys. The repository shop/orders has one tag for each state, and only "company" is trusted.
import {
  button,
  expect,
  expectAccessible,
  expectToast,
  expectToFitPhone,
  heading,
  link,
  startSession,
  test,
} from './fixtures';

const file = (name: string, text: string) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(text) });

test('images show their verdict with the signer or the reason', async ({ page }) => {
  await page.goto('image/shop/orders');
  const badge = (tag: string) =>
    page
      .getByRole('row')
      .filter({ has: link(page, tag) })
      .locator('.badge');
  await expect(badge('notation')).toHaveText('trusted');
  await expect(badge('cosign')).toHaveText('untrusted');
  await expect(badge('plain')).toHaveCount(0);
  await expectAccessible(page);

  await page.goto('image/shop/orders:notation?tab=referrers');
  await expect(page.locator('.tiles')).toContainText('SignatureTrustedby company');
  await expect(page.getByRole('region', { name: 'Signatures', exact: true }).locator('tbody tr')).toHaveText([
    /^TrustednotationcompanyCN=builder,O=Example/,
    /^UntrustednotationIt has expired/,
  ]);
  await expectAccessible(page);
  await expectToFitPhone(page);

  await page.goto('image/shop/orders:plain?tab=referrers');
  await expect(page.locator('.tiles')).toContainText('SignatureUnsigned');
  await expect(page.locator('.tree li').getByRole('link')).toHaveText(['Attestation', 'SBOM']);
});

test('an administrator adds and removes a key, and the verdict follows', async ({ page }) => {
  const expectVerdict = async (text: string) => {
    await page.goto('image/shop/orders:cosign');
    await expect(page.locator('.tiles')).toContainText(`Signature${text}`);
  };
  await startSession(page, 'alice');
  await expectVerdict('Untrustedcosign: it was not made with a stored key');
  await button(page, 'alice').click();
  await link(page, 'Trusted keys').click();
  await expect(heading(page)).toHaveText('Trusted keys');
  await button(page, 'Add a key').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(/^Name/).fill('release');
  for (const [text, error] of [
    ['-----BEGIN ENCRYPTED SIGSTORE PRIVATE KEY-----', 'This file contains a private key'],
    ['hello', 'Expected a PEM public key'],
  ] as const) {
    await dialog.getByLabel(/^File/).setInputFiles(file('wrong', text));
    await button(page, 'Trust it').click();
    await expect(dialog.getByRole('alert')).toContainText(error);
  }
  await expectAccessible(page);
  await dialog.getByLabel(/^File/).setInputFiles(file('cosign.pub', process.env.HANSA_PUBLIC_KEY!));
  await expectToast(page, 'Added cosign.pub.', () => button(page, 'Trust it').click());
  await expect(page.getByRole('rowheader')).toHaveText([/^companyCN=root/, 'release']);
  await expectAccessible(page);
  await expectToFitPhone(page);
  await expectVerdict('Trustedby release');

  await page.goto('admin/trust');
  await button(page, 'Remove release').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
  await expect(page.getByRole('rowheader')).toHaveText([/^company/]);
  await expectVerdict('Untrusted');
});

test('an administrator trusts a keyless identity', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('admin/trust');
  await button(page, 'Add a key').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(/^Type/).selectOption('identity');
  await dialog.getByLabel(/^Issuer/).fill('https://ci.example.org');
  await dialog.getByLabel(/^Identity/).fill('.*@example\\.org');
  await dialog.getByLabel('It is a regular expression').check();
  await expectAccessible(page);
  await button(page, 'Trust it').click();
  await expect(page.getByRole('row', { name: 'keyless cosign identity' })).toContainText('at https://ci.example.org');
});

test('other users cannot see the keys', async ({ page }) => {
  await startSession(page, 'carol');
  await page.goto('admin/trust');
  await expect(page.getByRole('alert')).toContainText('You may not see this');
  await expect(button(page, 'Add a key')).toHaveCount(0);
});
