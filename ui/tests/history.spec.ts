import type { Page } from '@playwright/test';
import { button, expect, expectToast, inspect, link, startSession, test } from './fixtures';

// In team/web, bob has pushed prod, v1 and v2. Then carol has overwritten prod, deleted v1 and v2, and pushed "extra".
const dialog = (page: Page) => page.getByRole('dialog');
const rows = (page: Page) => page.locator('tbody tr');
const check = (page: Page, name: string) => inspect(page, `history-${name}`);

test('the activity log is filtered, and a reader cannot restore', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('activity?namespace=team');
  await expect(rows(page)).toHaveCount(7);
  await expect(button(page, 'Restore to a point in time')).toBeVisible();
  await check(page, 'activity');
  await page.getByLabel('User').fill('carol');
  await page.getByLabel('Action').fill('delete');
  await button(page, 'Filter').click();
  await expect(rows(page)).toHaveText([/^v2team\/webdelete/, /^v1team\/webdelete/]);

  await page.context().clearCookies();
  await startSession(page, 'bob');
  await page.goto('history/other/tool');
  await expect(rows(page)).toHaveCount(2);
  await expect(page.getByRole('button', { name: /^(Restore|Purge)/ })).toHaveCount(0);
});

test('tags are restored one by one and to a point in time, and an image is purged', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('image/team/web');
  await expect(rows(page).filter({ hasText: 'prod' })).toContainText('by carol');
  await check(page, 'tags');
  await link(page, 'Untagged').click();
  await expect(rows(page)).toHaveCount(3);
  await page.getByLabel('Sort by').selectOption('Oldest');
  await expect(rows(page)).toContainText([/prod.*B/, /v1.*B/, /v2.*B/]);
  await check(page, 'untagged');
  await page.getByLabel('Filter images').fill(process.env.HANSA_V2!);
  await expect(rows(page)).toHaveText([/v2/]);
  await page.getByLabel('Filter images').clear();
  await rows(page)
    .filter({ hasText: 'v2' })
    .getByRole('button', { name: /^Purge/ })
    .click();
  await expect(dialog(page)).toContainText('Backups and exports');
  await check(page, 'purge');
  await expectToast(page, `Purged ${process.env.HANSA_V2}.`, () => button(page, 'Purge').click());
  await expect(rows(page)).toHaveCount(2);

  await link(page, 'History').click();
  await expect(page.getByText('are kept for 14 days')).toBeVisible();
  await expect(rows(page)).toHaveCount(8);
  await check(page, 'repository');
  await page.getByRole('button', { name: /^Restore v1 to/ }).click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 to restore');
  await button(page, 'Restore').click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 restored');
  await button(page, 'Close').click();
  await expect(rows(page).first()).toContainText('v1restore');

  const overwrite = rows(page).filter({ hasText: 'prod' }).filter({ hasText: 'carol' });
  await overwrite.getByRole('button', { name: /^Restore all tags/ }).click();
  await expect(dialog(page).getByRole('status')).toHaveText(
    '1 cannot be restored; 1 to restore; 1 newer, left in place',
  );
  await check(page, 'point-in-time');
  await page.getByLabel('Delete the tags and attachments that did not exist then').check();
  await expect(dialog(page).getByRole('status')).toContainText('1 to delete');
  await button(page, 'Restore').click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 not restored; 1 deleted; 1 restored');
  await button(page, 'Close').click();
  await link(page, 'Tags').click();
  await expect(page.getByRole('heading', { name: '2 images with 2 tags' })).toBeVisible();
});
