// A registry that admits only the users of an OpenID provider and the bearers of a token.
import { button, expect, heading, test } from './fixtures';

test('a deep link survives the login at the provider, also after a refusal', async ({ page }) => {
  const provider = page.getByRole('link', { name: /^Continue with / });
  await page.goto('explore?q=orders');
  await provider.click();
  await page.locator('#cancel').click();
  await expect(page.getByRole('alert')).toContainText('The login was cancelled');
  await provider.click();
  await page.locator('input[name=login]').fill('alice');
  await page.locator('#sign-in').click();
  await expect(page.getByRole('searchbox')).toHaveValue('orders');
  await button(page, 'alice@example.org').click();
  await button(page, 'Log out').click();
  await page.locator('button[name=logout]').first().click();
  await expect(heading(page)).toHaveText('Log in');
});

test('a token of the token server logs in until the logout', async ({ page }) => {
  await page.goto('');
  await page.getByText('Use an access token').click();
  await page.getByLabel('Token from').fill('not.a.token');
  await button(page, 'Use the token').click();
  await expect(page.getByRole('alert')).toHaveText('The token is not valid.');
  await page.getByLabel('Token from').fill(process.env.HANSA_TOKEN!);
  await button(page, 'Use the token').click();
  await page.locator('.user-menu > button').click();
  await button(page, 'Log out').click();
  await expect(heading(page)).toHaveText('Log in');
});
