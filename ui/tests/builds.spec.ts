// Two builds of BuildKit that share their platforms.
import { expect, test } from './fixtures';

test('a platform shows the attestation of its own build, once', async ({ page }) => {
  await page.goto('image/app:rebuild?tab=referrers');
  await expect(page.locator('.tree li')).toHaveText([new RegExp(process.env.HANSA_ATTESTATION!.slice(7, 15))]);
});
