// The start page of an empty registry that accepts pushes only into namespaces. See company_ui_test.py.
import { expect, inspect, logIn, test } from './fixtures';

test('a writer is shown how to push into their own namespace', async ({ page, baseURL }) => {
  await logIn(page, 'ann', 'ann-secret', '/');
  await expect(page.getByRole('main')).toContainText(`docker push ${new URL(baseURL!).host}/checkout/alpine`);
  await inspect(page, 'first-push');
});

test('a user without a role is told whom to ask, instead of a command that would be refused', async ({ page }) => {
  await logIn(page, 'sam', 'sam-secret', '/');
  await expect(page.getByRole('main')).toContainText("Ask an owner of your team's namespace for a role");
  await expect(page.getByRole('main')).not.toContainText('docker push');
  await inspect(page, 'no-role');
});
