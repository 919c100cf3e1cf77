// The steps in a browser of tests/system/extensions/ui/read_only_ui_test.py.
import { button, expect, field, inspect, link, logIn, tab, test } from './fixtures';

test('an administrator turns the switch on and off, and every page shows the reason', async ({ page }) => {
  const banner = page.getByText('This registry is read-only: moving until noon');
  await logIn(page, 'root', 'root-secret', '/cluster');
  await page.getByText(/^\d+ jobs, none failing$/).click();
  await expect(page.getByRole('rowheader', { name: 'gc-clock' })).toBeVisible();
  await inspect(page, 'jobs');
  await tab(page, 'Read-only').click();
  await field(page, 'Reason').fill('moving until noon');
  await inspect(page, 'writable');
  await button(page, 'Make read-only').click();
  await expect(banner).toBeVisible();
  await inspect(page, 'read-only');
  await link(page, 'Namespaces').click();
  await expect(banner).toBeVisible();
  await page.goBack();
  await button(page, 'Accept changes again').click();
  await expect(banner).toHaveCount(0);
});
