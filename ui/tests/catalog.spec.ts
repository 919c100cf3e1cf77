// What an anonymous visitor can do.
import type { Page } from '@playwright/test';
import { button, expect, expectAccessible, expectToast, expectToFitPhone, heading, link, test } from './fixtures';

const searchApi = '**/v2/_zot/ext/search';
const results = (page: Page) => page.locator('.rows .row-title a');

test('the keyboard leads from the search to a repository and back', async ({ page }) => {
  await page.goto('');
  await expect(link(page, 'shop/orders').first()).toBeVisible();
  await page.keyboard.press('Tab');
  await expect(link(page, 'Skip to the content')).toBeFocused();
  await page.keyboard.press('/');
  await page.keyboard.type('ord');
  await expect(page.getByRole('option')).toHaveText([/^shop\/orders/, /^Show 1 result/]);
  await page.keyboard.press('ArrowDown');
  await expectAccessible(page);
  await page.keyboard.press('Enter');
  await expect(heading(page)).toHaveText('shop/orders');
  await expect(page.getByRole('main')).toBeFocused();
  await page.goBack();
  await expect(page.getByRole('heading', { name: 'Recently updated' })).toBeVisible();
});

test('filters narrow the results and are part of the link', async ({ page, baseURL }) => {
  await page.goto('explore');
  await page.getByLabel('Helm charts').check();
  await expect(results(page)).toHaveText(['charts/shop']);
  await page.getByLabel('Everything').check();
  await page.getByLabel('arm/v7').check();
  await page.reload();
  await expect(results(page)).toHaveText(['library/alpine']);
  await page.getByRole('searchbox').fill('payroll');
  await link(page, 'Clear the search and the filters').click();
  await page.getByRole('searchbox').fill(`${new URL(baseURL!).host}/shop/orders:2.3`);
  await expect(results(page)).toHaveText(['shop/orders:2.3.0', 'shop/orders:2.3.1']);
});

test('tags are sorted and filtered, and a reader cannot delete them', async ({ page }) => {
  const tags = page.locator('tbody th a');
  await page.goto('image/shop/orders?sort=name');
  await expect(tags).toHaveText(['2.3.0', '2.3.1', '2.4.0', 'latest', '2.4.1']);
  await page.goto('image/test/many');
  await page.getByLabel('Filter tags').fill('-17');
  await expect(tags).toHaveText(['build-17']);
  await expect(page.getByText('also has 29 other tags')).toBeVisible();
  await page.getByLabel('Select build-17').check();
  await expect(page.getByText('1 image with 1 tag selected')).toBeVisible();
  await expect(button(page, 'Delete')).toHaveCount(0);
});

test('the pull command fits the kind of content and can be copied', async ({ page, context, baseURL }) => {
  const { host } = new URL(baseURL!);
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.goto('image/shop/orders:2.4.1');
  await page.getByLabel('By digest').check();
  await expectToast(page, 'Copied the pull command.', () => button(page, 'Copy the pull command').click());
  expect(await page.evaluate(() => navigator.clipboard.readText())).toMatch(
    new RegExp(`^docker pull ${host}/shop/orders@sha256:[0-9a-f]{64}$`),
  );
  await link(page, 'All tags').click();
  await expect(page.locator('.pull-command code')).toHaveText(`docker pull ${host}/shop/orders:latest`);
  await page.goto('image/charts/shop');
  await expect(page.locator('.pull-command code')).toHaveText(
    `helm pull oci://${host}/charts/shop --version 1.8.0 --plain-http`,
  );
});

test('layers are drawn to scale beside their steps, and nothing suggests a scan', async ({ page }) => {
  await page.goto('image/shop/orders/tag/2.4.1'); // The form of zot's links.
  await expect(page.locator('.step-group')).toHaveText([
    /^From library\/python:3.13-slim45.1 KiB/,
    /^Added by this image/,
  ]);
  const step = (text: string) => page.locator('.step > summary', { hasText: text });
  const width = async (text: string) => (await step(text).locator('.bar > div').boundingBox())!.width;
  await expect(step('RUN pip install')).toContainText('23.6 KiB');
  expect((await width('ADD file:debian')) / (await width('RUN ./configure'))).toBeCloseTo(29.1 / 13.6, 1);
  await expect(page.locator('.tiles')).toContainText('VulnerabilitiesNot scanned');
  await expect(page.locator('.tiles')).toContainText('SignatureNot verified');
  await page.getByRole('link', { name: 'linux/arm64' }).click();
  await expect(step('RUN pip install')).toContainText('22.7 KiB');
  await page.goto('image/library/alpine:3.22');
  await expect(page.getByText('linux/s390x not stored')).toBeVisible();
});

test("a link of zot's interface may name a tag with capital letters", async ({ page }) => {
  await page.goto('image/shop%2Forders/tag/RC1');
  await expect(page.getByRole('main')).toContainText('shop/orders:RC1 does not exist');
});

test('referrers form a tree, and each has a page with its files', async ({ page }) => {
  await page.goto('image/shop/orders:latest?tab=referrers');
  await expect(page.locator('.tree li', { hasText: 'SBOM (SPDX)' }).locator('li')).toContainText('Notation signature');
  await link(page, 'SBOM (SPDX)').click();
  await expect(page.getByText('Attached to')).toBeVisible();
  await link(page, 'Files').click();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    link(page, 'Download orders.spdx.json').click(),
  ]);
  expect(download.suggestedFilename()).toBe('orders.spdx.json');
  expect(await download.failure()).toBeNull();
  await page.goto('image/shop/storefront:5.12.0?tab=referrers');
  await link(page, 'Cosign signature').click();
  await expect(page.getByRole('heading', { name: 'Cosign signature' })).toBeVisible();
});

test('two tags are compared by their layers and settings', async ({ page }) => {
  await page.goto('image/shop/orders');
  await page.getByLabel('Select 2.4.0').check();
  await page.getByLabel('Select 2.3.1').check();
  await link(page, 'Compare').click();
  await expect(page.getByRole('region', { name: 'To 2.4.0' }).locator('.change')).toHaveText([
    'shared',
    'shared',
    'shared',
    'added',
    'added',
    'added',
  ]);
  await expect(page.locator('.tiles')).toContainText('+2.1 KiB');
  await expect(page.getByRole('row', { name: 'WORKERS' }).getByRole('cell')).toHaveText(['2', '4']);
  await page.goto('compare/shop/orders?from=2.4.1&to=latest');
  await expect(page.getByText('Both tags name the same content')).toBeVisible();
  await page.getByLabel('To', { exact: true }).fill('absent');
  await page.keyboard.press('Enter');
  expect(await page.getByText('Both tags name the same content').count()).toBe(0);
  await expect(page.getByRole('alert')).toContainText('The tag absent does not exist');
});

test('hostile labels are text, and only plain web addresses become links', async ({ page }) => {
  for (const path of [
    'explore?q=hostile',
    'image/test/hostile',
    'image/test/hostile:v1',
    'image/test/hostile:v1?tab=configuration',
  ]) {
    await page.goto(path);
    await expect(page.getByRole('main')).toContainText('<script>window.owned=1</script>');
    await expect(page.locator('main img, main script, a[href^="javascript"]')).toHaveCount(0);
    await expectToFitPhone(page);
  }
  await expect(page.getByRole('region', { name: 'Labels' }).getByRole('link')).toHaveText([
    'https://docs.example.org/odd',
  ]);
});

test('a malformed configuration does not hide its image', async ({ page }) => {
  await page.goto('image/test/odd:broken');
  await expect(page.locator('.step')).toHaveCount(1);
  await link(page, 'Configuration').click();
  await expect(page.getByText('The configuration of this image is unavailable')).toBeVisible();
  await page.goto('image/test/odd:wrong-types?tab=configuration');
  await expect(page.getByText('This image has no settings and no labels')).toBeVisible();
});

test('a page shows that it is loading, then its failure, and recovers', async ({ page }) => {
  let fail = () => {};
  const failing = new Promise<void>((resolve) => (fail = resolve));
  await page.route(searchApi, (route) => failing.then(() => route.abort()));
  await page.goto('image/shop/orders');
  await expect(link(page, 'Explore')).toBeVisible();
  await expect(page.getByRole('main').getByRole('status')).toHaveText('Loading');
  fail();
  await expect(page.getByRole('alert')).toContainText('The registry does not answer.');
  await page.unroute(searchApi);
  await button(page, 'Try again').click();
  await expect(heading(page)).toHaveText('shop/orders');
});

test('the start page says that the index is rebuilt, and continues by itself', async ({ page }) => {
  const result = { RepoCount: 0, TagCount: 0, Size: '0', IndexState: 'rebuilding', IndexPercent: 40 };
  await page.route(searchApi, (route) => route.fulfill({ json: { data: { result } } }));
  await page.goto('');
  await expect(page.getByRole('main')).toContainText('is rebuilding its search index (40 %)');
  await page.unroute(searchApi);
  await expect(link(page, 'shop/orders').first()).toBeVisible();
});

test('the chosen theme overrides that of the system and survives a reload', async ({ page }) => {
  await page.goto('about');
  await button(page, 'Switch between light and dark').click();
  await page.reload();
  await expect(page.locator('html')).toHaveCSS('color-scheme', 'dark');
});

test('a new page starts at the top, and a redirect leaves no entry in the history', async ({ page, baseURL }) => {
  await page.setViewportSize({ width: 800, height: 300 });
  await page.goto('home');
  await expect(page).toHaveURL(baseURL!);
  await expect(link(page, 'shop/orders').first()).toBeVisible();
  await link(page, 'Help and licences').click();
  await expect(page).toHaveTitle('About · Hansa');
  expect(await page.evaluate(() => scrollY)).toBe(0);
  await page.goBack();
  await page.goBack();
  await expect(page).toHaveURL('about:blank');
});

test('a query is decoded only once', async ({ page }) => {
  await page.goto('explore?q=%2541');
  await expect(page.getByRole('searchbox')).toHaveValue('%41');
});

test('a page loads while the browser believes that it is offline', async ({ page }) => {
  await page.goto('about');
  await expect(heading(page)).toHaveText('About');
  await page.evaluate(() => dispatchEvent(new Event('offline')));
  await link(page, 'Explore').click();
  await expect(link(page, 'shop/orders')).toBeVisible();
});

test('going back shows the earlier result at once, until loading it again fails', async ({ page }) => {
  await page.goto('explore');
  await expect(link(page, 'shop/orders')).toBeVisible();
  await link(page, 'Help and licences').click();
  await expect(heading(page)).toHaveText('About');
  let refuse = () => {};
  const refused = new Promise<void>((resolve) => (refuse = resolve));
  await page.route(searchApi, (route) => refused.then(() => route.fulfill({ status: 403 })));
  await page.goBack();
  await expect(link(page, 'shop/orders')).toBeVisible();
  refuse();
  await expect(page.getByRole('alert')).toContainText('You may not see this');
  await expect(link(page, 'shop/orders')).toHaveCount(0);
});
