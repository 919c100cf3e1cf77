// What users can do after a login. alice is an administrator, and only bob may read private/payroll.
import {
  basic,
  button,
  expect,
  expectAccessible,
  expectToast,
  expectToFitPhone,
  heading,
  link,
  startSession,
  submitLogin,
  test,
} from './fixtures';

test('a login leads back to the private page, and a logout hides it again', async ({ page }) => {
  await page.goto('image/private/payroll');
  await expect(heading(page)).toHaveText('Not found');
  await page.getByRole('main').getByRole('link', { name: 'Log in' }).click();
  await submitLogin(page, 'bob', 'wrong');
  await expect(page.getByRole('alert')).toHaveText('The user name or the password is wrong.');
  await expectAccessible(page);
  await expectToFitPhone(page);
  await submitLogin(page, 'bob');
  await expect(heading(page)).toHaveText('private/payroll');
  await expect(page.getByRole('navigation', { name: 'Main' }).getByRole('link')).toHaveText([
    'Explore',
    'Namespaces',
    'Activity',
  ]);
  await button(page, 'bob').click();
  await button(page, 'Log out').click();
  await expect(link(page, 'Log in')).toBeVisible();
  await page.goto('image/private/payroll');
  await expect(heading(page)).toHaveText('Not found');
});

test('a login never leads to another host', async ({ page, baseURL }) => {
  await page.goto(`login?next=${encodeURIComponent('/\\other.example/')}`);
  await submitLogin(page, 'bob');
  await expect(page).toHaveURL(baseURL!);
});

test('stars and bookmarks appear on the start page', async ({ page }) => {
  await startSession(page, 'bob');
  await page.goto('image/platform/gateway');
  await button(page, 'Star 0').click();
  await expect(button(page, 'Star 1')).toHaveAttribute('aria-pressed', 'true');
  await button(page, 'Bookmark').click();
  await expect(button(page, 'Bookmark')).toHaveAttribute('aria-pressed', 'true');
  await link(page, 'Hansa').click();
  await expect(page.getByRole('region', { name: 'Favourites' }).getByRole('listitem')).toHaveText([
    /platform\/gateway/,
  ]);
});

test('tags are deleted only after a confirmation, and only those that are shown', async ({ page }) => {
  const storedTags = async () => (await (await page.request.get('v2/test/scratch/tags/list')).json()).tags;
  const confirm = page.getByRole('dialog').getByRole('button', { name: 'Delete' });
  await startSession(page, 'alice');
  await page.goto('image/test/scratch');
  await page.getByLabel('Select all images on this page').check();
  await page.getByLabel('Filter tags').fill('old');
  await expect(page.getByText('1 image with 2 tags selected')).toBeVisible();
  await button(page, 'Delete').click();
  await expect(button(page, 'Cancel')).toBeFocused();
  await expectAccessible(page);
  await page.keyboard.press('Escape');
  await expect(page.getByRole('dialog')).toHaveCount(0);
  await expect(button(page, 'Delete')).toBeFocused();
  expect(await storedTags()).toHaveLength(4);
  await button(page, 'Delete').click();
  await confirm.click();
  await expect(page.getByText('No tag matches')).toBeVisible();
  expect(await storedTags()).toEqual(['keep', 'single']);

  await page.goto('image/test/scratch:single');
  await button(page, 'Delete').click();
  await confirm.click();
  await expect(page.locator('tbody th a')).toHaveText(['keep']);
});

test('cancelling a deletion spares the remaining tags', async ({ page }) => {
  let answer = () => {};
  const answered = new Promise<void>((resolve) => (answer = resolve));
  await page.route('**/v2/test/many/manifests/*', (route) => answered.then(() => route.fulfill({ status: 202 })));
  await startSession(page, 'alice');
  await page.goto('image/test/many?q=build-2');
  await page.getByLabel('Select all images on this page').check();
  await button(page, 'Delete').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await button(page, 'Cancel').click();
  await expect(page.getByRole('dialog')).toHaveCount(0);
  await expectToast(page, 'Deleted 1 of 10 tags.', answer);
});

test('an API key is shown once, has its scope and expiry, and ends when it is revoked', async ({ page, request }) => {
  await startSession(page, 'bob');
  await page.goto('user/apikey');
  await button(page, 'New key').click();
  await page.getByLabel('Name').fill('deploy');
  await page.getByLabel('Repositories').fill('private/**');
  await page.getByLabel('Expires').selectOption('In 7 days');
  await expectAccessible(page);
  await button(page, 'Create the key').click();
  const key = await page.getByText(/^zak_/).innerText();
  await button(page, 'Done').click();
  await expect(page.getByRole('row', { name: 'deploy' })).toContainText(/repository:private\/\*\*:pull.*in 7 days/);
  await expect(page.getByText(key)).toHaveCount(0);
  await expectAccessible(page);
  const status = async (repository: string) =>
    (await request.get(`v2/${repository}/tags/list`, { headers: { Authorization: basic('bob', key) } })).status();
  expect([await status('private/payroll'), await status('shop/orders')]).toEqual([200, 403]);
  await button(page, 'Revoke the key deploy').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
  await expect(page.getByText('There are no API keys')).toBeVisible();
  expect(await status('private/payroll')).toBe(401);
});

test('an administrator ends the session of another user, who must then log in', async ({ page, browser }) => {
  const carol = await browser.newPage();
  await startSession(carol, 'carol');
  await carol.goto('admin');
  await expect(carol.getByRole('alert')).toContainText('You may not see this');
  await startSession(page, 'alice');
  await page.goto('admin?q=carol');
  await button(page, 'Revoke the session of carol').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
  await expect(page.getByText('There are no sessions')).toBeVisible();
  // The user menu may vanish at any moment now, because the page also checks its session when it gets the focus.
  await button(carol, 'Try again').click();
  await expect(link(carol, 'Log in')).toBeVisible();
  await carol.goto('user/sessions');
  await expect(heading(carol)).toHaveText('Log in');
  await carol.close();
});

test('a healthy single node, whose metadata has no limit, gives no advice on freeing space', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('cluster');
  await expect(page.locator('#space')).toContainText('Metadata');
  await expect(page.locator('#space')).not.toContainText('To free it');
});

test('the cluster page lists the background jobs that the node runs', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('cluster');
  await expect(page.locator('#job-list summary')).toContainText('none failing');
  await expect(page.locator('#jobs')).toBeHidden();
  await page.locator('#job-list summary').click();
  await expect(page.locator('#jobs').getByRole('row', { name: 'commit-pulls' })).toContainText('Succeeded');
  await expect(page.locator('#jobs')).not.toContainText('snapshot-etcd');
});
