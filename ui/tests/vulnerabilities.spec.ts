// Browses the catalog of tests/lib/vulnerability_catalog.py, which the registry has scanned.
import { readFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { toCsv } from '../src/model/vulnerabilities';
import { button, expect, heading, inspect, link, test } from './fixtures';

const searchApi = '**/v2/_zot/ext/search';
const listedIds = (page: Page) => page.locator('.finding a');
const ids = (...numbers: number[]) => numbers.map((number) => `CVE-2030-000${number}`);

async function exported(page: Page, format: string) {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, `Export ${format}`).click()]);
  expect(file.suggestedFilename()).toBe(`team-app-v1-vulnerabilities.${format.toLowerCase()}`);
  return readFile(await file.path(), 'utf8');
}

test('lists show the worst severities, and tell a missing result from a clean one', async ({ page }) => {
  await page.goto('explore?q=:v');
  await page.getByLabel('Sort by').selectOption('Most vulnerable');
  await expect(page.locator('.row .scan-badges')).toHaveText([
    /1 critical2 high\+4/,
    /1 critical1 high\+1/,
    '2 high1 low',
    '1 high1 low',
    'Scan failed',
    'No vulnerabilities found',
    'No vulnerabilities found',
  ]);
  await inspect(page, 'scanned-images');
  await page.goto('image/team/app');
  await expect(page.getByRole('row', { name: 'v2' })).toContainText('1 high1 low');
  await inspect(page, 'scanned-tags');
  await page.goto('image/odd/broken:v1?tab=vulnerabilities');
  await expect(page.locator('.tiles')).toContainText('VulnerabilitiesScan failed');
  await expect(page.getByRole('main')).toContainText('Whether this image has vulnerabilities is not known');
  await inspect(page, 'failed-scan');
});

test('the vulnerabilities of an image can be filtered and exported', async ({ page }) => {
  await page.goto('image/team/app:v1');
  await link(page, '7 found').click();
  await expect(listedIds(page)).toHaveText(ids(1, 2, 6, 3, 8, 4, 5));
  await expect(page.locator('.finding').first()).toContainText('openssl 3.0.1-1Fixed in 3.0.2-1');
  await button(page, '2 Medium').click();
  await button(page, '1 Low').click();
  await expect(listedIds(page)).toHaveText(ids(3, 8, 4));
  await inspect(page, 'findings');
  await page.getByLabel('Only with a fix').check();
  await expect(listedIds(page)).toHaveText(ids(3, 8));
  await page.getByLabel('Filter vulnerabilities').fill('CART');
  await expect(page).toHaveURL(/q=CART/);
  await page.reload();
  await expect(listedIds(page)).toHaveText(ids(8));

  const [, row, end] = (await exported(page, 'CSV')).split('\r\n');
  expect(row).toContain(`"CVE-2030-0008","MEDIUM","'@shop/cart","1.0.0","2.0.0"`);
  expect(end).toBe('');
  expect(JSON.parse(await exported(page, 'JSON'))).toMatchObject({
    repository: 'team/app',
    unfilteredCount: 7,
    vulnerabilities: [{ id: 'CVE-2030-0008', packages: [{ name: '@shop/cart', fixedVersion: '2.0.0' }] }],
  });
});

test('the overview counts all images and lists the worst first', async ({ page }) => {
  await page.goto('explore');
  await link(page, 'Vulnerabilities').click();
  await expect(page.locator('.tiles > div')).toHaveText([
    'Critical2',
    'High3',
    'Medium0',
    'Low0',
    'Unknown0',
    'No full scan1',
    'None found2',
  ]);
  await expect(page.getByRole('rowheader').getByRole('link')).toHaveText(['team', 'odd']);
  await page.getByLabel('Group').selectOption('By image');
  await expect(page.locator('.row').last()).toContainText('odd/broken');
  await inspect(page, 'vulnerabilities');
  await page.locator('.row a').first().click();
  await expect(listedIds(page)).toHaveText(ids(1, 2, 6, 3, 8, 4, 5));
});

test('no cell of an export starts like a formula', () => {
  const packages = [{ name: '=1+1', installedVersion: ' +1', fixedVersion: '1.0-1', path: 'a;=1,"b"' }];
  const csv = toCsv([{ id: 'A', severity: 'LOW', title: '-1', reference: '', packages }]);
  expect(csv.split('\r\n')[1]).toBe(`"A","LOW","'=1+1","' +1","1.0-1","a;'=1,""b""","'-1",""`);
});

test('an identifier in the search field leads to the affected images and platforms', async ({ page }) => {
  await page.goto('about');
  await page.getByRole('combobox').fill('cve-2030-0003');
  await page.getByRole('combobox').press('Enter');
  await expect(heading(page)).toHaveText('CVE-2030-0003');
  await expect(page.getByRole('main')).toContainText('The description of CVE-2030-0003.');
  await expect(page.getByRole('main')).toContainText('1 unchecked image may be affected too');
  await link(page, 'team').click();
  await link(page, 'team/multi').click();
  await expect(page.locator('.row')).toHaveText([/^team\/multi@.*v1.*linux\/arm64/]);
  await inspect(page, 'affected-images');
  await page.locator('.row-title a').click();
  await expect(listedIds(page)).toHaveText(ids(3));
});

test('the page of an image updates itself when its scan ends', async ({ page }) => {
  let pending = true;
  await page.route(searchApi, async (route) => {
    const body = await (await route.fetch()).text();
    await route.fulfill({ body: pending ? body.replaceAll('"scanned"', '"pending"') : body });
  });
  await page.goto('image/team/app:v3?tab=vulnerabilities');
  await expect(page.locator('.tiles')).toContainText('VulnerabilitiesNot scanned yet');
  await expect(page.getByRole('main')).not.toContainText(/No vulnerabilities|None found/);
  pending = false;
  await expect(page.getByRole('main')).toContainText('No vulnerabilities found');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('a partial answer says what is missing', async ({ page }) => {
  const headers = { 'Hansa-Search-Partial': 'manifests, referrers' };
  await page.route(searchApi, async (route) => route.fulfill({ body: await (await route.fetch()).text(), headers }));
  await page.goto('image/team/app');
  await expect(page.getByRole('main')).toContainText('Only the first referrers of an image are shown.');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('an answer from a late index is marked until it is loaded again', async ({ page }) => {
  await page.route(searchApi, async (route) =>
    route.fulfill({ body: await (await route.fetch()).text(), headers: { 'Hansa-Search-Index': 'late' } }),
  );
  await page.goto('image/team/app');
  await expect(link(page, 'v2')).toBeVisible();
  await expect(page.getByRole('main')).toContainText('The search index of this node is behind');
  await inspect(page, 'late-index');
  await page.unrouteAll({ behavior: 'wait' });
  await button(page, 'Load again').click();
  await expect(page.getByRole('main')).not.toContainText('is behind');
});
