// Each test continues with the namespace that the earlier ones have left.
import type { Page } from '@playwright/test';
import {
  basic,
  button,
  expect,
  expectAccessible,
  expectToFitPhone,
  field,
  heading,
  inspect,
  link,
  logIn,
  submit,
  tab,
  test,
} from './fixtures';

test.describe.configure({ mode: 'serial' });

const headers = { Authorization: basic('root', 'root-secret') };
const shop = 'v2/_hansa/namespaces/shop';
const stored = async (page: Page) => (await page.request.get(shop, { headers })).json();
const main = (page: Page) => page.getByRole('main');
const tabs = (page: Page) => page.getByRole('navigation', { name: 'Namespace' }).getByRole('link');

async function changeElsewhere(page: Page, change: object) {
  const data = { ...change, version: (await stored(page)).version };
  await expect(await page.request.patch(shop, { headers, data })).toBeOK();
}

async function expectRefusalAt(page: Page, label: string, problem: RegExp, position = 0) {
  await expect(field(page, label).nth(position)).toHaveAccessibleDescription(problem);
  await expect(field(page, label).nth(position)).toBeFocused();
  await expect(page.getByRole('alert')).toHaveCount(1);
}

async function expectUsable(page: Page) {
  await expectAccessible(page);
  await expectToFitPhone(page);
}

test('a namespace over existing repositories needs a confirmation', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/namespaces');
  await expect(main(page)).toContainText('There are no namespaces');
  await button(page, 'New namespace').click();
  await field(page, 'Name').fill('Shop');
  await field(page, 'Description').fill('The services of the web shop');
  await field(page, 'Quota').fill('10');
  await field(page, 'Unit').selectOption('KiB');
  await button(page, 'Create the namespace').click();
  await expectRefusalAt(page, 'Name', /lower-case letters/);
  await field(page, 'Name').fill('shop');
  await button(page, 'Create the namespace').click();
  await expect(page.getByRole('dialog')).toContainText(/would cover.*shop\/orders/);
  await expectUsable(page);
  await page.getByLabel('Let the roles').check();
  await submit(page, 'Create the namespace');
  await expect(main(page)).toContainText(/[1-9][\d.]* KiB of 10.0 KiB/);

  await button(page, 'Add description of shop/orders').click();
  await field(page, 'Description').fill('Takes and tracks the orders');
  await submit(page, 'Save');
  await expect(main(page)).toContainText('Takes and tracks');
  await expectUsable(page);
  await link(page, 'shop/orders').click();
  await expect(page.locator('.subtitle')).toHaveText('Takes and tracks the orders');
  await page.getByRole('region', { name: 'About' }).getByRole('link', { name: 'shop' }).click();
  await expect(heading(page)).toHaveText('shop');
  await link(page, 'Namespaces').click();
  await expect(page.getByRole('row').last()).toContainText(/shop.*private.*owner.* of 10.0 KiB/);
  await expectUsable(page);
});

test('members and robots are managed, and access is explained', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/namespaces/shop/members');
  await button(page, 'Add a member').click();
  await field(page, 'Name').fill('ann');
  await field(page, 'Role').selectOption('reader');
  await button(page, 'Add the member').click();
  await expectRefusalAt(page, 'Name', /no user "ann"/);
  await expectUsable(page);
  await page.request.post('v2/_hansa/admin/users', { headers, data: { name: 'ann', password: 'ann-secret' } });
  await submit(page, 'Add the member');
  await button(page, 'Add a member').click();
  await field(page, 'Name').fill('release');
  await field(page, 'Kind').selectOption('group');
  await submit(page, 'Add the member');
  await expect(page.getByRole('row').last()).toContainText(/release.*group, local.*writer/);
  await field(page, 'User or robot').fill('ann');
  await field(page, 'Action').selectOption('push');
  await button(page, 'Check').click();
  await expect(main(page)).toContainText('Refused. The role in the namespace shop is reader.');
  await expectUsable(page);

  await tab(page, 'Robots').click();
  await button(page, 'New robot').click();
  await field(page, 'Name').fill('ci');
  await field(page, 'Description').fill('Builds the main branch');
  await field(page, 'Expires').fill('2001-01-01');
  await button(page, 'Create the robot').click();
  await expectRefusalAt(page, 'Expires', /in the past/);
  await field(page, 'Expires').fill('2099-01-01');
  await button(page, 'Create the robot').click();
  await expect(page.getByRole('dialog')).toContainText('cannot show it again');
  await expectUsable(page);
  const login = { Authorization: basic('robot/shop/ci', await page.locator('dialog code').first().innerText()) };
  const status = async () => (await page.request.get('v2/shop/orders/tags/list', { headers: login })).status();
  await submit(page, 'Done');
  expect(await status()).toBe(200);
  await button(page, 'Edit ci').click();
  await page.getByLabel('Disabled').check();
  await submit(page, 'Save');
  await expect(page.getByRole('row').last()).toContainText(/disabled.*in \d+ years/);
  expect(await status()).toBe(401);
  await expectUsable(page);
  await button(page, 'Delete ci').click();
  await submit(page, 'Delete');
  await expect(main(page)).toContainText('There are no robots');
});

test('a namespace from a file says so, and shows pending members and the scopes of robots', async ({ page }) => {
  const managedBy = 'https://git.example.org/platform/registry/blob/main/teams/payments.yaml';
  const members = [
    { user: 'ann', role: 'owner' },
    { user: 'newhire', source: 'local', role: 'writer' },
  ];
  const robots = [{ name: 'deploy', role: 'reader', description: 'Pulls for the production cluster' }];
  const data = { namespaces: [{ name: 'payments', description: 'Cards and invoices', managedBy, members, robots }] };
  await expect(await page.request.post('v2/_hansa/apply', { headers, data })).toBeOK();
  await logIn(page, 'root', 'root-secret', '/namespaces/payments/members');
  await expect(main(page)).toContainText(`A file manages this namespace: ${managedBy}`);
  await expect(page.getByRole('row').last()).toContainText(/newhire.*pending until the first login/);
  await inspect(page, 'managed-members');

  await tab(page, 'Robots').click();
  await button(page, 'New robot').click();
  await field(page, 'Name').fill('ci');
  await field(page, 'Scopes').fill('repository:api:pull,push');
  await button(page, 'Create the robot').click();
  await expectRefusalAt(page, 'Scopes', /use full names/);
  const scopes = ['repository:payments/api:pull,push', 'repository:payments/base-images/**:pull'];
  await field(page, 'Scopes').fill(scopes.join('\n'));
  await inspect(page, 'robot-scopes');
  await button(page, 'Create the robot').click();
  await expect(page.getByRole('dialog')).toContainText('add registry-login to the imagePullSecrets');
  await inspect(page, 'robot-secret');
  await submit(page, 'Done');
  await button(page, 'Edit ci').click();
  await field(page, 'Description').fill('Builds the API');
  await submit(page, 'Save');
  await expect(page.getByRole('row', { name: /Builds the API/ }).getByRole('listitem')).toHaveText(scopes);
  await inspect(page, 'managed-robots');
  await button(page, 'Edit ci').click();
  await field(page, 'Scopes').clear();
  await submit(page, 'Save');
  await expect(page.getByRole('list', { name: 'Scopes of ci' })).toHaveCount(0);
  await expect(await page.request.delete('v2/_hansa/namespaces/payments?purge=true', { headers })).toBeOK();
});

test('the preview warns of kinds that a policy removes without naming them', async ({ page }) => {
  await changeElsewhere(page, { retention: [{ keepTags: [{ patterns: ['^v'] }, { kinds: ['image', 'chart'] }] }] });
  await logIn(page, 'root', 'root-secret', '/namespaces/shop/retention');
  await button(page, 'Edit policy 1').click();
  await button(page, 'Show the preview').click();
  await expect(page.getByRole('dialog')).toContainText('removes every tag of the kinds [cache, other]');
});

test('retention is saved after its preview, with the settings that the form does not show', async ({ page }) => {
  const hidden = { repositories: ['orders'], deleteReferrers: true, keepUntagged: { pulledWithin: '24h' } };
  const other = { repositories: ['cache/**'], keepTags: [{ pulledWithin: '90m' }] };
  await changeElsewhere(page, { retention: [{ ...hidden, keepTags: [{ patterns: ['^v[0-9 ]'] }] }, other] });
  await logIn(page, 'root', 'root-secret', '/namespaces/shop/retention');
  await button(page, 'Edit policy 1').click();
  await button(page, 'Add a rule').click();
  await field(page, 'Tags that match').nth(1).fill('^build-(');
  await field(page, 'Keep last pushed').nth(1).fill('1');
  await button(page, 'Show the preview').click();
  await expectRefusalAt(page, 'Tags that match', /./, 1);
  await field(page, 'Tags that match').nth(1).fill('^build-');
  await button(page, 'Show the preview').click();
  await expect(page.getByRole('rowheader')).toHaveText(['shop/orders:build-1']);
  await expect(page.getByRole('dialog')).toContainText('Garbage collection is off');
  await expectUsable(page);
  await field(page, 'Keep if pushed within').nth(1).fill('30d');
  await button(page, 'Show the preview').click();
  await expect(page.getByRole('dialog')).toContainText('No tag would be removed');
  await changeElsewhere(page, { description: 'The web shop' });
  await submit(page, 'Save');
  const keepTags = [
    { patterns: ['^v[0-9 ]'] },
    { patterns: ['^build-'], mostRecentlyPushedCount: 1, pushedWithin: '720h' },
  ];
  expect((await stored(page)).retention).toEqual([{ ...hidden, keepTags }, other]);
  await expect(main(page)).toContainText('keep the 1 last pushed and those pushed within 30 days');
  await expect(main(page)).toContainText('keep those pulled or pushed within');
  await expectUsable(page);

  await button(page, 'Move up policy 2').click();
  await expect(page.getByRole('dialog')).toContainText('No tag would be removed');
  await submit(page, 'Save');
  await expect(page.getByRole('heading', { level: 3 })).toHaveText(['Repositories cache/**', 'Repositories orders']);
});

test("a rule does not overwrite another person's, and loses the options of a check that is turned off", async ({
  page,
}) => {
  await logIn(page, 'root', 'root-secret', '/namespaces/shop/rules');
  await button(page, 'New rule').click();
  await field(page, 'Immutable tags').fill('v*');
  await button(page, 'Save').click();
  await expectRefusalAt(page, 'Immutable tags', /matches every tag/);
  await field(page, 'Immutable tags').fill('^v');
  await changeElsewhere(page, { rules: [{ requireSignature: true, trustedKeys: ['release'], readBack: '1m' }] });
  await button(page, 'Save').click();
  await expect(page.getByRole('alert')).toContainText('has been changed since');
  await button(page, 'Cancel').click();
  await expect(main(page)).toContainText('A pull needs a trusted signature by release.');
  await expectUsable(page);

  await button(page, 'Edit rule 1').click();
  await page.getByLabel('Refuse for a vulnerability').selectOption('HIGH');
  await expect(page.getByLabel('Count only those with a fix')).toBeVisible();
  await expectUsable(page);
  await page.getByLabel('Refuse for a vulnerability').selectOption('');
  await page.getByLabel('Require a trusted signature').uncheck();
  await field(page, 'Immutable tags').fill('^v');
  await submit(page, 'Save');
  expect((await stored(page)).rules).toEqual([{ immutableTags: ['^v'] }]);
});

test('each caller sees only what it may do', async ({ page }) => {
  await logIn(page, 'ann', 'ann-secret', '/namespaces/shop');
  await expect(tabs(page)).toHaveText(['Overview', 'Vulnerabilities', 'Members', 'Retention', 'Rules', 'Activity']);
  for (const name of ['Members', 'Retention', 'Rules', 'Activity', 'Overview']) {
    await tab(page, name).click();
    await expect(main(page).locator('li, tbody tr').first()).toBeVisible();
    await expect(main(page).getByRole('button')).toHaveText({ Members: ['Check'], Activity: ['Filter'] }[name] ?? []);
  }
  await page.goto('namespaces/shop/robots');
  await expect(main(page)).toContainText('You may not see this');

  await changeElsewhere(page, { members: [{ user: 'ann', role: 'owner' }] });
  await page.goto('namespaces/shop/activity');
  await expect(button(page, 'Restore to a point in time')).toBeVisible();
  await expectUsable(page);
  await tab(page, 'Settings').click();
  await expect(button(page, 'Delete the namespace')).toHaveCount(0);
  await button(page, 'Edit the settings').click();
  await expect(field(page, 'Quota')).toHaveCount(0);
  await field(page, 'Visibility').selectOption('public');
  await page.getByLabel('Keep overwritten').fill('30d');
  await submit(page, 'Save');
  await expect(main(page)).toContainText(/Kept for 30 days.*10.0 KiB/);

  await page.context().clearCookies();
  await page.goto('namespaces/shop');
  await expect(link(page, 'shop/orders')).toBeVisible();
  await expect(tabs(page)).toHaveCount(0);
});

test('a robot that will soon expire is announced, and renewed while its old secret stays valid', async ({ page }) => {
  const data = { name: 'fleet', role: 'reader', expiresAt: new Date(Date.now() + 5 * 86_400_000).toISOString() };
  const { username, secret } = await (await page.request.post(`${shop}/robots`, { headers, data })).json();
  const oldLogin = { headers: { Authorization: basic(username, secret) } };
  await logIn(page, 'root', 'root-secret', '/namespaces/shop');
  await expect(main(page)).toContainText('The robot fleet expires in');
  await link(page, 'Rotate the secret').click();
  await expect(page.getByRole('row', { name: /fleet/ })).toContainText('expires soon');
  await inspect(page, 'robot-expiring');
  await button(page, 'Rotate fleet').click();
  await field(page, 'Old secret').selectOption('1d');
  await field(page, 'Expires').fill('2099-01-01');
  await inspect(page, 'robot-rotation');
  await button(page, 'Make a new secret').click();
  await submit(page, 'Done');
  await expect(main(page)).toContainText('The old secret ends');
  await expect(main(page)).not.toContainText('The robot fleet expires');
  await inspect(page, 'robot-old-secret');
  expect((await page.request.get('v2/', oldLogin)).status()).toBe(200);
  await button(page, 'Revoke the old secret of fleet').click();
  await submit(page, 'Revoke');
  await expect(main(page)).not.toContainText('The old secret ends');
  expect((await page.request.get('v2/', oldLogin)).status()).toBe(401);
});

test('an administrator sets the quota, and deletes, restores and purges a namespace', async ({ page }) => {
  await logIn(page, 'root', 'root-secret', '/namespaces/shop/settings');
  await button(page, 'Edit the settings').click();
  await field(page, 'Quota').fill('');
  await expectUsable(page);
  await submit(page, 'Save');
  await expect(main(page)).toContainText('No limit');
  await expectUsable(page);
  await button(page, 'Delete the namespace').click();
  await expect(page.getByRole('dialog')).toContainText(/immutable/);
  await expect(button(page, 'Delete')).toHaveCount(0);

  await page.request.post('v2/_hansa/namespaces', { headers, data: { name: 'empty' } });
  await page.goto('namespaces/empty/settings');
  await button(page, 'Delete the namespace').click();
  await submit(page, 'Delete');
  await expect(page.getByRole('row', { name: /^empty/ })).toContainText('deleted');
  await link(page, 'empty').click();
  await button(page, 'Restore the namespace').click();
  await submit(page, 'Restore');
  await expect(tab(page, 'Settings')).toBeVisible();
  await page.request.delete('v2/_hansa/namespaces/empty', { headers });
  await page.reload();
  await button(page, 'Purge it now').click();
  await submit(page, 'Purge');
  await expect(page.getByRole('rowheader')).toHaveText([/^shop/]);
  await page.goto('namespaces/empty');
  await expect(heading(page)).toHaveText('Not found');
});
