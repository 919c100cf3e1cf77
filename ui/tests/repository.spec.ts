// The page of a repository, with the content of tests/system/extensions/ui/company_ui_test.py.
import type { Page } from '@playwright/test';
import { button, expect, expectToast, inspect, link, logIn, tab, test } from './fixtures';

const rows = (page: Page) => page.locator('#images tbody tr');
const row = (page: Page, tag: string) => rows(page).filter({ has: link(page, tag) });
const command = (page: Page) => page.locator('.pull-command code');
const dialog = (page: Page) => page.getByRole('dialog');
const open = (page: Page, repository: string) => logIn(page, 'ann', 'ann-secret', `/image/payments/${repository}`);

test.use({ viewport: { width: 1440, height: 900 } });

test('an image is one row with a bounded list of tags, and a commit hash takes one line', async ({ page }) => {
  await open(page, 'api');
  await expect(page.getByRole('heading', { name: '5 images with 42 tags' })).toBeVisible();
  await expect(row(page, '2.4').getByRole('link')).toHaveText(['2', '2.4', 'v2.4.1', /^sha-/]);
  await expect(row(page, '2.4').getByRole('img', { name: 'immutable' })).toHaveCount(1);
  await expect(row(page, 'nightly-1').getByRole('link')).toHaveCount(9);
  expect((await row(page, '2.4').getByRole('link').last().boundingBox())!.height).toBeLessThan(30);
  expect((await page.locator('#images').boundingBox())!.width).toBeGreaterThan(1150);
  await inspect(page, 'repository');
  await link(page, '+22 more').click();
  await expect(page.getByText('30 results')).toBeVisible();
});

test('a blocked tag looks blocked, and the command offers `latest` or a version', async ({ page }) => {
  await open(page, 'api');
  await expect(row(page, 'latest').getByText('blocked')).toHaveAttribute('title', /severity CRITICAL/);
  await expect(page.getByText('blocked')).toHaveCount(1);
  await expect(row(page, 'latest').getByRole('button')).toHaveCount(0);
  await expect(button(page, 'Copy the pull command of v2.4.1')).toBeVisible();
  await expect(command(page)).toHaveText(/payments\/api:v2\.4\.1$/);
  await link(page, 'latest').click();
  await expect(page.locator('.notice')).toContainText('severity CRITICAL');
  await expect(command(page)).toHaveCount(0);
  await page.goto('image/payments/worker');
  await expect(command(page)).toContainText('payments/worker:latest');
  await page.goto('image/checkout/web');
  await expect(command(page)).toContainText('checkout/web:stable');
});

test('all tabs have the same head', async ({ page }) => {
  await open(page, 'api');
  await expect(command(page)).toBeVisible();
  await expect(page.locator('.page-head')).toContainText('private');
  const place = await page.locator('.tabs').boundingBox();
  for (const name of ['History', 'Untagged']) {
    await tab(page, name).click();
    await expect(page.getByRole('region', { name })).toBeVisible();
    await expect(command(page)).toBeVisible();
    expect(await page.locator('.tabs').boundingBox()).toEqual(place);
    await inspect(page, `repository-${name.toLowerCase()}`);
  }
});

test('the number and the size of a page are part of the address', async ({ page }) => {
  await open(page, 'builds');
  await expect(rows(page)).toHaveCount(25);
  await link(page, 'Page 6').click();
  await expect(page.getByText('126–131 of 131')).toBeVisible();
  await expect(rows(page)).toHaveCount(6);
  await expect(rows(page).last()).toContainText('pr-0');
  await inspect(page, 'repository-last-page');
  await page.getByLabel('Page size').selectOption('100');
  await expect(page).toHaveURL(/\?page=2&size=100$/);
  await page.reload();
  await expect(rows(page)).toHaveCount(31);
  await link(page, 'Page 1').click();
  await expect(rows(page)).toHaveCount(100);
  await page.goto('image/payments/builds?page=99&size=7');
  await expect(page.getByText('There is no page 99')).toBeVisible();
});

test('a row stands for all its tags, also those that it does not show', async ({ page }) => {
  await open(page, 'api');
  await page.getByLabel('Select nightly-1').check();
  await button(page, 'Delete').click();
  await expect(dialog(page).getByRole('heading')).toHaveText('Delete 30 tags of payments/api?');
});

async function deleteAllFiltered(page: Page) {
  await page.getByLabel('Filter tags').fill('pr-');
  await expect(page.getByRole('heading', { name: '66 images with 78 tags' })).toBeVisible();
  await page.getByLabel('Select all images on this page').check();
  await button(page, 'Select all 66 matching images').click();
  await expect(page.getByText('66 images with 78 tags selected')).toBeVisible();
  await button(page, 'Delete').click();
}

test('a selection has a limit, and a deletion stops after many failures', async ({ page }) => {
  await open(page, 'builds');
  const result = { Page: { TotalCount: 50_001 }, Results: [] };
  await page.route('**/v2/_zot/ext/search', (route) =>
    route.request().postData()!.includes('result: Tags(')
      ? route.fulfill({ json: { data: { result } } })
      : route.fallback(),
  );
  await deleteAllFiltered(page);
  await expect(dialog(page)).toContainText('At most 50,000 tags can be selected at once');
  await button(page, 'Cancel').click();
  await page.unrouteAll();
  await page.route('**/manifests/*', (route) => route.abort());
  await button(page, 'Delete').click();
  await dialog(page).getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByRole('alert')).toHaveText('Deleted 0 of 77 tags. 10 failed, so the other 67 were not tried.');
});

test('the filtered tags of all pages are deleted, with progress and a report of failures', async ({ page }) => {
  const stored = async (): Promise<string[]> => {
    const headers = { 'X-ZOT-API-CLIENT': 'zot-ui' };
    return (await (await page.request.get('v2/payments/builds/tags/list', { headers })).json()).tags;
  };
  let fail = () => {};
  const failing = new Promise<void>((resolve) => (fail = resolve));
  const json = { errors: [{ code: 'UNAVAILABLE', message: 'the metadata is unavailable' }] };
  await page.route('**/manifests/pr-40', (route) => failing.then(() => route.fulfill({ status: 503, json })));
  await open(page, 'builds');
  await deleteAllFiltered(page);
  await expect(dialog(page).getByRole('heading')).toHaveText('Delete 77 tags of payments/builds?');
  await expect(dialog(page)).toContainText('cannot be deleted: v1-pr-kept.');
  const confirm = dialog(page).getByRole('button', { name: 'Delete' });
  await confirm.click();
  await expect(dialog(page)).toContainText('Deleted 20 of 77 so far');
  await inspect(page, 'deletion-progress');
  fail();
  await expect(page.getByRole('alert')).toHaveText('Deleted 76 of 77 tags. 1 failed.');
  await expect(dialog(page).getByRole('listitem')).toHaveText(['pr-40 The metadata is unavailable.']);
  await expect(dialog(page).getByRole('heading')).toHaveText('Delete 1 tag of payments/builds?');
  await inspect(page, 'deletion-failure');
  await page.unrouteAll();
  await expectToast(page, 'Deleted 1 tag.', () => confirm.click());
  const left = await stored();
  expect([left.length, left.filter((tag) => !tag.startsWith('sha-'))]).toEqual([131, ['v1-pr-kept']]);
});
