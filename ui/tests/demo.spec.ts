// What ./dev demo suggests to do in a browser, and then a day of its team.
import type { Page } from '@playwright/test';
import { basic, button, expect, field, inspect, link, logIn, submit, tab, test } from './fixtures';

const password = process.env.HANSA_PASSWORD!;
const dialog = (page: Page) => page.getByRole('dialog');
const row = (page: Page, text: string) => page.getByRole('row').filter({ hasText: text });

test('the push of bob is undone under Activity, and he gets another role', async ({ page }) => {
  await logIn(page, 'ann', password, '/activity');
  const restore = row(page, 'bob').getByRole('button', { name: /^Restore shop\/web:prod/ });
  await expect(restore).toBeVisible();
  await inspect(page, 'demo-activity');
  await restore.click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 to restore');
  await button(page, 'Restore').click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 restored');
  await page.goto('image/shop/web:prod');
  await expect(page.getByRole('navigation', { name: 'Other tags' }).getByRole('link')).toHaveText(['v1.1']);
  await inspect(page, 'demo-image');

  await page.goto('namespaces/shop/members');
  await button(page, 'Edit bob').click();
  await field(page, 'Role').selectOption('reader');
  await submit(page, 'Save');
  await tab(page, 'Retention').click();
  await expect(page.getByRole('main')).toContainText('Keep all other tags.');
});

test('a visitor sees public images, but no login name', async ({ page }) => {
  await page.goto('image/library/busybox');
  await expect(row(page, 'latest')).toBeVisible();
  await expect(row(page, 'latest')).not.toContainText('admin');
});

test('an owner finds and describes a repository, and sees what is private and immutable', async ({ page }) => {
  await logIn(page, 'ann', password, '/namespaces/shop');
  await expect(page.getByRole('region', { name: 'Storage' })).toContainText('MiB of 1.0 GiB');
  await expect(row(page, 'shop/web').getByRole('cell')).toContainText(['3', 'MB']);
  await button(page, 'Describe shop/web').click();
  await field(page, 'Description').fill('The pages\n\n# Releases\nDeploy **only** `prod`.<script>alert(1)</script>');
  await submit(page, 'Save');
  await expect(page.getByRole('rowheader')).toHaveText('shop/webThe pages');
  await inspect(page, 'demo-namespace');
  await page.getByLabel('Filter repositories').fill('x');
  await expect(page.getByText('No repository with tags matches')).toBeVisible();
  await page.getByLabel('Filter repositories').fill('we');
  await link(page, 'shop/web').click();

  await expect(page.locator('.markdown strong')).toHaveText('only');
  await expect(page.locator('.markdown script')).toHaveCount(0);
  await expect(page.locator('.page-head')).toContainText('private');
  await expect(row(page, 'immutable').getByRole('link')).toHaveText(['v1.1', 'v1.0']);
  await inspect(page, 'demo-repository');
  await page.getByLabel('Select v1.0').check();
  await button(page, 'Delete').click();
  await expect(dialog(page)).toContainText('cannot be deleted: v1.0.');
  await submit(page, 'Cancel');
});

test('a new secret is copied for Kubernetes', async ({ page, context, request, baseURL }) => {
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  await logIn(page, 'ann', password, '/namespaces/shop/robots');
  await button(page, 'Rotate ci').click();
  await button(page, 'Make a new secret').click();
  await button(page, 'Copy the Kubernetes secret').click();
  await inspect(page, 'demo-secret');
  const { stringData } = JSON.parse(await page.evaluate(() => navigator.clipboard.readText()));
  const login = JSON.parse(stringData['.dockerconfigjson']).auths[new URL(baseURL!).host];
  const headers = { Authorization: basic(login.username, login.password) };
  await expect(await request.get('v2/shop/web/tags/list', { headers })).toBeOK();
});

test('an administrator runs a collection after its preview', async ({ page }) => {
  await logIn(page, 'admin', password, '/cluster/gc');
  await button(page, 'Collect now').click();
  await expect(button(page, 'Collect')).toBeVisible();
  await inspect(page, 'demo-collection');
  await button(page, 'Collect').click();
  await expect(dialog(page)).toContainText('The collection has finished');
});
