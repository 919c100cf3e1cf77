// The steps in a browser of tests/extensions/ui/sites_ui_test.py, which stops and promotes sites between them.
import type { Page } from '@playwright/test';
import { button, expect, field, inspect, link, logIn, submit, tab, test } from './fixtures';

const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const tiles = (page: Page) => page.locator('.tiles');

test('the primary shows the files that differ, the conflicts and what its rule omits', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster');
  await tab(page, 'Sites').click();
  await expect(tiles(page)).toContainText('This siteeastprimary');
  await expect(tiles(page)).toContainText('Degraded');
  await expect(page.getByRole('main')).toContainText('its files differ in');
  await expect(card(page, 'west')).toContainText(
    /secondary.*Accessequal.*different.*htpasswd.*1 of 2 sent +1 conflict/,
  );
  await inspect(page, 'sites-primary');
  await link(page, '1 of 2 sent').click();
  await expect(card(page, 'west')).toContainText('Omitted1 tag by the filter');
  await inspect(page, 'sites-rule');
  await link(page, 'Namespaces').click();
  await expect(link(page, 'web')).toBeVisible();
  await expect(page.getByText('Change them at')).toHaveCount(0);
});

test('a secondary tells an owner where access is changed, and disables a robot', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/namespaces/web/robots');
  await expect(link(page, 'Change them at east')).toHaveAttribute(
    'href',
    `${process.env.HANSA_EAST}/namespaces/web/robots`,
  );
  await button(page, 'Edit ci').click();
  await field(page, 'Role').selectOption('maintainer');
  await button(page, 'Save').click();
  await expect(page.getByRole('dialog')).toContainText(process.env.HANSA_EAST!);
  await field(page, 'Role').selectOption('writer');
  await page.getByLabel('Disabled').check();
  await submit(page, 'Save');
  await expect(page.getByRole('rowheader')).toContainText('disabled');
  await inspect(page, 'sites-owner');
});

test('a secondary that is cut off shows the age of its copy, and calls nothing equal', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster/sites');
  await expect(tiles(page)).toContainText(/westsecondary.*Degraded.*Age of the copy\d+ (s|min)/);
  await expect(card(page, 'east')).toContainText(/Accessunknown.*no rule sends any/);
  await expect(card(page, 'Disabled at this site')).toContainText('robot web/ci');
  await inspect(page, 'sites-secondary');
  await button(page, 'Compare access').click();
  await expect(page.getByRole('dialog')).toContainText('The comparison with east has failed');
});

test('two promotions are a conflict, with its way out and the differences', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/cluster/sites');
  await expect(tiles(page)).toContainText('In conflict');
  await expect(page.getByRole('main')).toContainText('promote --force');
  await button(page, 'Compare access').click();
  await expect(page.getByRole('dialog')).toContainText('user bob');
  await inspect(page, 'sites-conflict');
});
