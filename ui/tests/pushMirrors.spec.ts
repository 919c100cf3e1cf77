import { button, expect, expectAccessible, expectToFitPhone, link, startSession, test } from './fixtures';

test('only an administrator is offered the push mirrors', async ({ page }) => {
  await startSession(page, 'bob');
  await page.goto('cluster/mirrors');
  await expect(link(page, 'Mirrors')).toBeVisible();
  await expect(link(page, 'Push mirrors')).toHaveCount(0);
});

test('an administrator sees the lag and the problems, and decides them', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('cluster');
  await link(page, 'Push mirrors').click();
  await expect(page.getByText('The target is unreachable')).toBeVisible();
  await expect(page.getByText('5 of 9')).toBeVisible();
  await expectAccessible(page);
  await expectToFitPhone(page);

  await button(page, 'Overwrite the target for shop/orders:latest').click();
  await button(page, 'Overwrite the target').click();
  await button(page, 'Keep the target for shop/orders:stable').click();
  await button(page, 'Keep the target').click();
  await button(page, 'Confirm 2 deletes').click();
  await button(page, 'Confirm').click();
  await button(page, 'Check west now').click();
  await expect(page.getByText('6 of 6')).toBeVisible();
  await expect(page.getByRole('rowheader')).toHaveText(['shop/orders:stable skipped']);
});
