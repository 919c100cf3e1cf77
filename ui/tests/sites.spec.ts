// The steps in a browser of tests/system/extensions/ui/sites_ui_test.py, which stops and promotes sites between them.
import type { Page } from '@playwright/test';
import { button, expect, field, inspect, link, logIn, tab, test } from './fixtures';

const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const tiles = (page: Page) => page.locator('.tiles');

test('the primary shows the settings that differ and the age of the copy', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster');
  await tab(page, 'Sites').click();
  await expect(tiles(page)).toContainText('This siteeastprimary');
  await expect(tiles(page)).toContainText('Degraded');
  await expect(page.getByRole('main')).toContainText('the configurations of this site and west differ in');
  await expect(card(page, 'west')).toContainText(/standby.*Age of the copy.*Pending changes0/);
  await inspect(page, 'sites-primary');
  await link(page, 'Namespaces').click();
  await expect(link(page, 'web')).toBeVisible();
  await expect(page.getByText('Change them at')).toHaveCount(0);
});

test('a standby tells an owner where access is changed', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/namespaces/web/robots');
  await expect(link(page, 'Change them at east')).toHaveAttribute(
    'href',
    `${process.env.HANSA_EAST}/namespaces/web/robots`,
  );
  await button(page, 'Edit ci').click();
  await field(page, 'Role').selectOption('maintainer');
  await button(page, 'Save').click();
  await expect(page.getByRole('dialog')).toContainText(process.env.HANSA_EAST!);
  await inspect(page, 'sites-owner');
});

test('a standby that is cut off shows the age of its copy, and calls nothing equal', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster/sites');
  await expect(tiles(page)).toContainText(/weststandby.*Degraded.*Age of the copy\d+ (s|min)/);
  await expect(card(page, 'east')).toContainText('Roleunknown');
  await inspect(page, 'sites-standby');
  await button(page, 'Compare').click();
  await expect(page.getByRole('dialog')).toContainText('failed to compare with east');
});

test('two promotions are a conflict, with its way out and the differences', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster/sites');
  await expect(tiles(page)).toContainText('Degraded');
  await expect(page.getByRole('main')).toContainText('promote --force');
  await button(page, 'Compare').click();
  await expect(page.getByRole('dialog')).toContainText('user bob');
  await inspect(page, 'sites-conflict');
});

test('a fenced site refuses a login, and names the primary and the way out', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster');
  await expect(page.getByRole('main')).toContainText(/hansa sites rejoin.*use the primary west/);
  await inspect(page, 'sites-fenced');
  await page.goto('namespaces');
  await expect(page.locator('body')).toContainText('use the primary west');
});
