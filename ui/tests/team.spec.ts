// The steps in a browser of the journey in tests/system/extensions/ui/namespaces_ui_test.py, which runs clients between them.
import type { Page } from '@playwright/test';
import { writeFileSync } from 'node:fs';
import { button, expect, field, fillNewPassword, link, logIn, submit, tab, test } from './fixtures';

const report = (seen: object) => writeFileSync(process.env.HANSA_SEEN!, JSON.stringify(seen));

async function addMember(page: Page, name: string, role: string) {
  await button(page, 'Add a member').click();
  await field(page, 'Name').fill(name);
  await field(page, 'Role').selectOption(role);
  await submit(page, 'Add the member');
}

async function takeSecret(page: Page) {
  await expect(page.getByRole('dialog')).toContainText("--username 'robot/team/ci'");
  const secret = await page.getByRole('dialog').locator('code').first().textContent();
  await submit(page, 'Done');
  await expect(page.getByRole('main')).not.toContainText(secret!);
  return secret;
}

test('an administrator creates a namespace, and its owner sets up the team', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/admin/users');
  for (const name of ['ann', 'bob', 'cem']) {
    await button(page, 'New user').click();
    await field(page, 'Name').fill(name);
    await fillNewPassword(page, `${name}-secret`);
    await submit(page, 'Create the user');
  }
  await link(page, 'Namespaces').click();
  await button(page, 'New namespace').click();
  await field(page, 'Name').fill('team');
  await field(page, 'Quota').fill('1');
  await field(page, 'Unit').selectOption('MiB');
  await submit(page, 'Create the namespace');
  await tab(page, 'Members').click();
  await addMember(page, 'ann', 'owner');

  await page.context().clearCookies();
  await logIn(page, 'ann', 'ann-secret', '/namespaces/team/members');
  await addMember(page, 'bob', 'writer');
  await addMember(page, 'cem', 'reader');
  await tab(page, 'Rules').click();
  await button(page, 'New rule').click();
  await field(page, 'Immutable tags').fill('^v[0-9]');
  await submit(page, 'Save');
  await tab(page, 'Robots').click();
  await button(page, 'New robot').click();
  await field(page, 'Name').fill('ci');
  await field(page, 'Role').selectOption('maintainer');
  await button(page, 'Create the robot').click();
  report({ secret: await takeSecret(page) });
});

test('the owner changes the retention, the members and the secret', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/namespaces/team');
  await expect(page.getByRole('region', { name: 'Storage' })).toContainText(/[1-9][\d.]* KiB of 1.0 MiB/);
  await expect(page.getByRole('region', { name: 'Storage' })).toContainText(/Kept by the history.* of 4.0 MiB/);
  await tab(page, 'Retention').click();
  await button(page, 'New policy').click();
  await field(page, 'Repositories').fill('app');
  // Only the rule about immutable tags then keeps v1.
  await button(page, 'Remove rule 1').click();
  await field(page, 'Keep last pushed').fill('2');
  await button(page, 'Show the preview').click();
  const shown = page.getByRole('region', { name: 'Preview' });
  await expect(shown).toContainText('would be removed');
  await expect(shown).not.toContainText('Garbage collection is off');
  const preview = await shown.getByRole('rowheader').allTextContents();
  await submit(page, 'Save');

  await tab(page, 'Members').click();
  await button(page, 'Remove bob').click();
  await submit(page, 'Remove');
  await expect(button(page, 'Remove bob')).toHaveCount(0);
  await button(page, 'Edit cem').click();
  await field(page, 'Role').selectOption('writer');
  await submit(page, 'Save');
  await tab(page, 'Robots').click();
  await button(page, 'Rotate ci').click();
  await button(page, 'Make a new secret').click();
  report({ preview, secret: await takeSecret(page) });
});
