// A pull rule refuses prod/app:single and prod/app:multi, because they are unsigned.
import { expect, expectAccessible, link, test } from './fixtures';

test('a repository whose images are all refused offers no command', async ({ page }) => {
  await page.goto('image/prod/app');
  await expect(page.locator('.pull-command')).toHaveText('A pull rule blocks the images that were pushed last.');
  await expect(page.locator('.badge', { hasText: 'blocked' })).toHaveCount(2);
});

for (const tag of ['single', 'multi']) {
  test(`the page of the refused image "${tag}" gives the reason and still describes it`, async ({ page }) => {
    await page.goto(`image/prod/app:${tag}`);
    await expect(page.locator('.notice').filter({ hasText: 'it has no signature' })).toBeVisible();
    await expect(page.locator('.tiles')).toContainText('SignatureUnsigned');
    await expect(page.locator('.step:not(.without-layer)').first()).toBeVisible();
    await expect(page.locator('.platform-picker a')).toHaveCount(tag === 'multi' ? 2 : 0);
    await expectAccessible(page);

    await link(page, 'Manifest').click();
    await expect(page.getByText('A pull rule withholds this document')).toHaveCount(tag === 'multi' ? 2 : 1);
    await expect(page.locator('pre.card-body')).toContainText('"rootfs"');
  });
}
