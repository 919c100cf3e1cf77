import type { Page } from '@playwright/test';
import { readFileSync } from 'node:fs';
import {
  basic,
  button,
  expect,
  expectAccessible,
  expectToast,
  expectToFitPhone,
  fillNewPassword,
  inspect,
  link,
  logIn,
  test,
} from './fixtures';

const accepts = async (page: Page, user: string, password: string) =>
  (await page.request.get('v2/', { headers: { Authorization: basic(user, password) } })).ok();
const row = (page: Page, user: string) => page.getByRole('row').filter({ has: button(page, `Edit ${user}`) });

test('an administrator creates, edits, imports and deletes users', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/admin');
  await link(page, 'Users').click();
  await button(page, 'New user').click();
  await page.getByLabel('Name', { exact: true }).fill('ann');
  await fillNewPassword(page, 'short');
  await page.getByLabel('Groups').fill('dev\nrelease team');
  await button(page, 'Create the user').click();
  await expect(page.getByRole('alert')).toContainText('must have 8 to 72 bytes');
  await expectAccessible(page);
  await fillNewPassword(page, 'ann-secret');
  await button(page, 'Create the user').click();
  await expect(row(page, 'ann').getByRole('listitem')).toHaveText(['dev', 'release team']);

  await button(page, 'Edit ann').click();
  const headers = { Authorization: basic('root', 'root-secret') };
  await expect(await page.request.patch('v2/_hansa/admin/users/ann', { headers, data: { admin: true } })).toBeOK();
  await button(page, 'Save').click();
  await expect(page.getByRole('alert')).toContainText('has been changed since');
  await button(page, 'Cancel').click();
  await expect(row(page, 'ann')).toContainText('administrator');
  await button(page, 'Reset password of ann').click();
  await fillNewPassword(page, 'ann-secret-2');
  await expectToast(page, 'Reset the password of ann.', () => button(page, 'Set the password').click());
  expect(await accepts(page, 'ann', 'ann-secret-2')).toBe(true);

  await page.reload();
  await button(page, 'Edit ann').click();
  await page.getByLabel('Disabled').check();
  await button(page, 'Save').click();
  await expect(row(page, 'ann')).toContainText('disabled');
  expect(await accepts(page, 'ann', 'ann-secret-2')).toBe(false);

  await button(page, 'Import').click();
  await page.getByLabel(/^File/).setInputFiles(process.env.HANSA_HTPASSWD!);
  await button(page, 'Import the users').click();
  await expect(row(page, 'bob')).toBeVisible();
  await expectAccessible(page);
  await expectToFitPhone(page);

  await button(page, 'Delete root').click();
  await button(page, 'Delete').click();
  await expect(page.getByRole('alert')).toContainText('last administrator');
  await button(page, 'Cancel').click();
  await button(page, 'Delete ann').click();
  await button(page, 'Delete').click();
  await expect(row(page, 'ann')).toHaveCount(0);
});

test('users are sorted across the pages of the registry', async ({ page }) => {
  const line = readFileSync(process.env.HANSA_HTPASSWD!, 'utf8').trim();
  const htpasswd = Array.from({ length: 55 }, (_, i) => line.replace('bob', `m${i + 10}`)).join('\n');
  const headers = { Authorization: basic('root', 'root-secret') };
  await expect(await page.request.post('v2/_hansa/admin/user-imports', { headers, data: { htpasswd } })).toBeOK();
  // With smaller pages, these few users need several requests.
  await page.route(/n=1000/, (route) => route.continue({ url: route.request().url().replace('n=1000', 'n=20') }));
  await logIn(page, 'root', 'root-secret', '/admin/users');
  const names = page.getByRole('rowheader');
  await link(page, 'Next').click();
  await expect(names.last()).toContainText('root');
  await page.getByLabel('Sort by').selectOption('Administrators first');
  await expect(names.first()).toContainText('root');
  await expect(page.getByText('57 users')).toBeVisible();
  await link(page, 'Next').click();
  await expect(names).toContainText(['m58', 'm59', 'm60', 'm61', 'm62', 'm63', 'm64']);
  await inspect(page, 'users-sorted');

  const [user] = (await (await page.request.get('v2/_hansa/admin/users', { headers })).json()).users;
  let count = 0;
  const endless = () => ({ users: Array.from({ length: 1000 }, () => ({ ...user, name: `u${count++}` })), next: 'u' });
  await page.route(/n=1000/, (route) => route.fulfill({ json: endless() }));
  await page.reload();
  await expect(page.getByText('only the first 10,000 entries')).toBeVisible();
});

test('a user changes the own password and stays logged in', async ({ page }) => {
  await logIn(page, 'bob', 'bob-secret', '/user/password');
  await page.getByLabel('Current password').fill('bob-secret');
  await fillNewPassword(page, 'bob-secret-2', 'mistyped');
  await button(page, 'Change the password').click();
  await expect(page.getByRole('alert')).toContainText('passwords differ');
  await expectAccessible(page);
  await fillNewPassword(page, 'bob-secret-2');
  await expectToast(page, 'Changed your password.', () => button(page, 'Change the password').click());
  await page.goto('user/sessions');
  await expect(page.getByRole('button', { name: /^Revoke/ })).toHaveCount(1);
  expect(await accepts(page, 'bob', 'bob-secret-2')).toBe(true);
});
