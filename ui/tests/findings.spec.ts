// Browses the teams of tests/lib/team_findings.py, which share one vulnerable base image.
import { readFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { button, expect, inspect, link, logIn, tab, test } from './fixtures';

const shared = 'CVE-2030-0001';
const exportApi = /\/v2\/_hansa\/vulnerabilities\/export/;
const names = (page: Page) => page.getByRole('rowheader').getByRole('link');
const summary = (page: Page) => page.getByRole('heading', { name: /affected image/ });

test.use({ viewport: { width: 1440, height: 900 } });

async function exported(page: Page, format: string) {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, `Export ${format}`).click()]);
  return readFile(await file.path(), 'utf8');
}

test('the overview shows every team, and is filtered and exported', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/explore/cve');
  await expect(summary(page)).toHaveText('1,012 affected images in 37 repositories');
  await expect(names(page)).toHaveCount(12);
  await inspect(page, 'findings-overview');
  const ofCommand = await readFile(process.env.HANSA_EXPORT!, 'utf8');
  expect((await exported(page, 'CSV')).replaceAll('\r\n', '\n')).toBe(`\ufeff${ofCommand}`);

  await link(page, 'payments').click();
  await expect(names(page)).toHaveCount(4);
  await page.getByLabel('Severity').selectOption('High or worse');
  await expect(summary(page)).toHaveText('85 affected images in 4 repositories');
  await inspect(page, 'findings-repositories');
  await page.getByLabel('Identifier of a vulnerability').fill('cve-2030-0009');
  await expect(names(page)).toHaveText(['payments/ledger']);
  await page.getByLabel('Identifier of a vulnerability').fill('');
  await page.getByLabel('Severity').selectOption('Any severity');
  await link(page, 'payments/ledger').click();
  await expect(page.locator('.row')).toContainText(['and 2 more', 'multi', 'multi', 'No tag', 'Unchecked']);
  await inspect(page, 'findings-images');
  await page.getByRole('link', { name: 'Remove the filter repository' }).click();
  await page.getByRole('link', { name: 'Remove the filter namespace' }).click();
  await page.getByLabel('Filter namespaces and repositories').fill('data');
  await expect(names(page)).toHaveText(['data-platform']);
});

test('the page of a vulnerability groups its images and exports them all', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', `/explore/cve/${shared}`);
  await expect(names(page)).toHaveCount(12);
  await expect(page.locator('.tiles dd')).toHaveText(['12', '36', '1,008', '1']);
  await inspect(page, 'findings-cve');
  expect(JSON.parse(await exported(page, 'JSON')).images).toHaveLength(1009);
  await page.getByLabel('Group').selectOption('By image');
  await link(page, 'Page 41').click();
  await expect(page.locator('.row')).toHaveCount(9);
  await inspect(page, 'findings-cve-images');
});

test('a namespace shows its own findings, and scans and signatures in its repositories', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/namespaces/payments');
  await expect(page.getByRole('columnheader')).toContainText(['Repository', 'Vulnerabilities', 'Signature']);
  const cells = (name: string) => page.getByRole('row', { name }).getByRole('cell');
  await expect(cells('payments/api')).toContainText(['1 critical', 'none']);
  await expect(cells('payments/ledger')).toContainText(['1 high', 'signature']);
  await button(page, 'Add description of payments/api').click();
  await page.getByRole('textbox', { name: 'Description' }).fill('Takes card payments and refunds');
  await button(page, 'Save').click();
  await expect(button(page, 'Edit description of payments/api')).toBeVisible();
  await inspect(page, 'findings-namespace-repositories');
  await tab(page, 'Vulnerabilities').click();
  await expect(summary(page)).toHaveText('88 affected images in 4 repositories');
  await inspect(page, 'findings-namespace');
  expect(JSON.parse(await exported(page, 'JSON')).images).toHaveLength(89);
  await page.goto('explore/cve');
  await expect(names(page)).toHaveText(['payments', 'web']);
});

test('a late index is named, and an export that fails saves nothing', async ({ page }) => {
  const downloads: unknown[] = [];
  page.on('download', (file) => downloads.push(file));
  await page.route('**/v2/_hansa/vulnerabilities?*', async (route) =>
    route.fulfill({ json: { ...(await (await route.fetch()).json()), indexBehind: true } }),
  );
  await page.route(exportApi, (route) =>
    route.request().url().includes('last=') ? route.fulfill({ status: 503 }) : route.continue(),
  );
  await logIn(page, 'root', 'root-secret', '/explore/cve');
  await expect(page.getByRole('main')).toContainText('images may be missing');
  await button(page, 'Export CSV').click();
  await expect(page.getByRole('alert')).toContainText('503');
  expect(downloads).toEqual([]);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
