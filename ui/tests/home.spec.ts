// The start page, the activity, the search and the guides, with the content of company_ui_test.py.
import type { Page } from '@playwright/test';
import { button, expect, heading, inspect, link, logIn, tab, test } from './fixtures';

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

test.use({ viewport: { width: 1440, height: 900 } });

test('the start page shows the own namespaces, their quotas, their robots and their repositories', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/image/payments/api');
  await button(page, 'Bookmark').click();
  await expect(button(page, 'Bookmark')).toHaveAttribute('aria-pressed', 'true');
  await link(page, 'Hansa').click();
  await expect(heading(page)).toHaveText('Overview');
  await expect(region(page, 'Your namespaces').getByRole('listitem')).toHaveText([
    /^checkoutwriter.* of 1.0 MiB \(8\d%\)$/,
    /^paymentsowner.* of 1.0 GiB \(0%\)The robot deploy expires in 5 days$/,
    'platformreader0 B, no quota',
  ]);
  await expect(region(page, 'Recently updated in your namespaces').getByRole('listitem').getByRole('link')).toHaveCount(
    4,
  );
  await expect(region(page, 'Favourites')).toContainText('payments/api');
  await expect(region(page, 'Most pulled')).toContainText('Nothing was pulled yet.');
  await inspect(page, 'home');
});

test('an administrator learns on the start page that the cluster is not healthy', async ({ page }) => {
  const healthy = page.waitForResponse('**/v2/_hansa/cluster');
  await logIn(page, 'root', 'root-secret', '/');
  const status = await (await healthy).json();
  await expect(region(page, 'Recently updated')).toContainText('library/charts/hansa');
  await expect(page.locator('.notice')).toHaveCount(status.health === 'healthy' ? 0 : 1);
  const degraded = [1, 2, 3, 4].map((number) => `member hansa-${number} is down`);
  await page.route('**/v2/_hansa/cluster', (route) =>
    route.fulfill({ json: { ...status, health: 'degraded', degraded } }),
  );
  await page.reload();
  await expect(page.locator('.notice')).toContainText(/The cluster is degraded.*hansa-3 is down.*1 more problem/);
  await inspect(page, 'home-administrator');
});

test('the activity has sentences instead of JSON, and keeps its buttons on a phone', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/activity?action=namespace_changed');
  const table = page.locator('#changes');
  await expect(table).toContainText('no limit → 1.0 GiB');
  await expect(table).toContainText('none → “Cards -> invoices”');
  await expect(table).toContainText('Of all tags, keep those pushed within 90 days.');
  await expect(table).toContainText('Repositories api: A pull is refused for a vulnerability of critical severity');
  await expect(table).not.toContainText('{');
  await inspect(page, 'activity-settings');

  await page.goto('activity?namespace=library');
  const name = link(page, 'library/charts/hansa').first();
  expect((await name.boundingBox())!.height).toBeLessThan(25);
  await expect(page.getByRole('button', { name: /^Restore library/ })).toBeVisible();
  await inspect(page, 'activity');
  await page.setViewportSize({ width: 390, height: 844 });
  expect(await page.locator('.table-frame').evaluate((frame) => frame.scrollWidth - frame.clientWidth)).toBe(0);
});

test('the search finds a digest as the list shows it, and a name by its words', async ({ page }) => {
  const results = page.locator('.rows .row-title a');
  await logIn(page, 'ann', 'ann-secret', '/image/payments/api?q=v2.4.1');
  await page.goto(`explore?q=${await page.locator('.image-facts code').innerText()}`);
  await expect(results).toContainText(['payments/api:2.4', 'payments/api:v2.4.1']);
  await page.getByRole('searchbox').fill('payments api');
  await expect(results).toHaveText(['payments/api']);
});

test('the forms of a namespace say what they do', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/namespaces/payments');
  await expect(button(page, 'Add description of payments/api')).toHaveText('Add description');
  await inspect(page, 'namespace');
  await tab(page, 'Retention').click();
  await page.getByRole('button', { name: /^Edit/ }).click();
  await expect(page.getByRole('dialog')).toContainText('Tags that match no rule are removed.');
  await inspect(page, 'retention-form');
});

test('every page links to the guides, which need no login and link to each other', async ({ page }) => {
  await page.goto('login');
  await link(page, 'Guides').click();
  await expect(region(page, 'Use the web UI')).toContainText('Find an image');
  await inspect(page, 'guide');
  await link(page, 'keep the old one').click();
  await expect(tab(page, 'Teams')).toHaveAttribute('aria-current', 'page');
  for (const name of ['Teams', 'Images', 'Restores', 'Vulnerabilities']) {
    await tab(page, name).click();
    await expect(tab(page, name)).toHaveAttribute('aria-current', 'page');
    await expect(page.locator('.markdown h3').first()).toBeVisible();
  }
});
