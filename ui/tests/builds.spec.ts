// Two builds of BuildKit that share their platforms, and their caches.
import { expect, test } from './fixtures';

test('a platform shows the attestation of its own build, once', async ({ page }) => {
  await page.goto('image/app:rebuild?tab=referrers');
  await expect(page.locator('.tree li')).toHaveText([new RegExp(process.env.HANSA_ATTESTATION!.slice(7, 15))]);
});

test('both forms of a build cache are shown as a cache with its layers', async ({ page }) => {
  for (const form of ['manifest', 'index']) {
    await page.goto(`image/app:cache-${form}`);
    await expect(page.getByRole('img', { name: 'Build cache' })).toBeVisible();
    await expect(page.getByRole('main')).toContainText('--cache-from type=registry');
    await expect(page.getByRole('main')).toContainText('2 files');
  }
});
