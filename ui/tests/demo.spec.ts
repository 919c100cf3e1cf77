// What ./dev demo suggests to do in a browser, and then a day of its team. Each test continues the earlier ones.
import type { Page } from '@playwright/test';
import { execSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { basic, button, expect, field, heading, inspect, link, logIn, submit, tab, test } from './fixtures';

test.describe.configure({ mode: 'serial' });

const [pullAndKill, startAgain, , askForBob] = process.env.HANSA_COMMANDS!.split('\n');
const password = process.env.HANSA_PASSWORD!;
const dialog = (page: Page) => page.getByRole('dialog');
const row = (page: Page, text: string) => page.getByRole('row').filter({ hasText: text });
const otherTags = (page: Page) => page.getByRole('navigation', { name: 'Other tags' }).getByRole('link');
const names = (page: Page) => page.getByRole('rowheader').getByRole('link');
const as = (user: string, secret = password) => ({ Authorization: basic(user, secret) });
const run = (command?: string) => execSync(command!, { shell: 'bash', encoding: 'utf8' });

type Login = ReturnType<typeof as>;
let robot: Login;

const pull = (page: Page, repository: string, reference: string, headers?: Login) =>
  page.request.head(`v2/${repository}/manifests/${reference}`, { headers });

/** Pushes an artifact to shop/web as the robot, and returns its digest. */
async function pushArtifact(page: Page, fields: object) {
  const digestOf = (text: string) => `sha256:${createHash('sha256').update(text).digest('hex')}`;
  const empty = { mediaType: 'application/vnd.oci.empty.v1+json', digest: digestOf('{}'), size: 2 };
  const mediaType = 'application/vnd.oci.image.manifest.v1+json';
  const data = JSON.stringify({
    schemaVersion: 2,
    mediaType,
    artifactType: 'application/x.report',
    config: empty,
    layers: [empty],
    ...fields,
  });
  await page.request.post(`v2/shop/web/blobs/uploads/?digest=${empty.digest}`, {
    headers: robot,
    data: Buffer.from('{}'),
  });
  const headers = { ...robot, 'Content-Type': mediaType };
  await expect(await page.request.put(`v2/shop/web/manifests/${digestOf(data)}`, { headers, data })).toBeOK();
  return digestOf(data);
}

async function promote(page: Page, repository: string) {
  await field(page, 'To repository').fill(repository);
  await button(page, 'Show the preview').click();
}

test('a node is killed during a pull, and the cluster page shows it come back', async ({ page }) => {
  await logIn(page, 'admin', password, '/cluster');
  const alive = page.locator('#members .cell-state').filter({ hasText: /^alive/ });
  await expect(alive).toHaveCount(3);
  run(pullAndKill);
  await expect(alive).toHaveCount(2);
  await expect(page.locator('#space')).not.toContainText('To free it');
  await link(page, 'Hansa').click();
  await expect(page.locator('.notice')).toContainText('The cluster is degraded.');
  await link(page, 'Open the cluster page').click();
  run(startAgain);
  await expect(alive).toHaveCount(3);
});

test('the push of bob is undone under Activity, and he gets another role', async ({ page }) => {
  await logIn(page, 'ann', password, '/activity');
  const restore = row(page, 'bob').getByRole('button', { name: /^Restore shop\/web:prod/ });
  await expect(restore).toBeVisible();
  await inspect(page, 'demo-activity');
  await restore.click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 to restore');
  await button(page, 'Restore').click();
  await expect(dialog(page).getByRole('status')).toHaveText('1 restored');
  await page.goto('image/shop/web:prod');
  await expect(otherTags(page)).toHaveText(['v1.1']);
  await inspect(page, 'demo-image');

  await page.goto('namespaces/shop/members');
  await button(page, 'Edit bob').click();
  await field(page, 'Role').selectOption('reader');
  await submit(page, 'Save');
  expect(run(`${askForBob} || true`)).toContain('no: ');
  await button(page, 'Add a member').click();
  await field(page, 'Name').fill('admin');
  await submit(page, 'Add the member');
  await expect(page.getByRole('rowheader')).toHaveText([/^admin/, /^ann/, /^bob/]);
  await page.getByLabel('Sort by').selectOption('Highest role');
  await expect(page.getByRole('rowheader')).toHaveText([/^ann/, /^admin/, /^bob/]);
  await inspect(page, 'demo-members');
  await tab(page, 'Retention').click();
  await expect(page.getByRole('main')).toContainText('Keep all other tags.');
});

test('a visitor sees public images, but no login name', async ({ page }) => {
  await page.goto('image/library/busybox');
  await expect(row(page, 'latest')).toBeVisible();
  await expect(row(page, 'latest')).not.toContainText('admin');
  await link(page, 'latest').click();
  await expect(link(page, 'Compare')).toBeVisible();
  await expect(page.locator('.page-head').getByRole('button')).toHaveCount(0);
});

test('the search marks what is private', async ({ page }) => {
  await logIn(page, 'ann', password, '/explore');
  const marked = (mark: string) => page.locator('.row-title').filter({ hasText: mark }).getByRole('link');
  await expect(marked('private')).toHaveText(['shop/web']);
  await expect(marked('public')).toHaveCount(3);
  await inspect(page, 'demo-explore');
  await page.goto('explore?q=:prod');
  await expect(marked('private')).toHaveText(['shop/web:prod']);
  await page.goto('');
  await expect(marked('private')).toHaveText(['shop/web']);
  await inspect(page, 'demo-home');
});

test('an owner finds and describes a repository, and sees what is private and immutable', async ({ page }) => {
  await logIn(page, 'ann', password, '/namespaces/shop');
  await expect(page.getByRole('region', { name: 'Storage' })).toContainText('MiB of 1.0 GiB');
  await expect(row(page, 'shop/web').getByRole('cell')).toContainText(['3', 'MiB']);
  await page.getByRole('button', { name: 'description of shop/web' }).click();
  await field(page, 'Description').fill('The pages\n\n# Releases\nDeploy **only** `prod`.<script>alert(1)</script>');
  await submit(page, 'Save');
  await expect(page.getByRole('rowheader')).toContainText('shop/web The pagesEdit description');
  await inspect(page, 'demo-namespace');
  await page.getByLabel('Filter repositories').fill('x');
  await expect(page.getByText('No repository matches')).toBeVisible();
  await page.getByLabel('Filter repositories').fill('we');
  await link(page, 'shop/web').click();

  await expect(page.locator('.markdown strong')).toHaveText('only');
  await expect(page.locator('.markdown script')).toHaveCount(0);
  await expect(page.locator('.page-head')).toContainText('private');
  await expect(page.getByRole('listitem').filter({ has: page.getByLabel('immutable') })).toHaveText(['v1.1', 'v1.0']);
  await inspect(page, 'demo-repository');
  await page.getByLabel('Select v1.0').check();
  await button(page, 'Delete').click();
  await expect(dialog(page)).toContainText('cannot be deleted: v1.0.');
  await submit(page, 'Cancel');
});

test('a new secret is copied for Kubernetes', async ({ page, context, request, baseURL }) => {
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  await logIn(page, 'ann', password, '/namespaces/shop/robots');
  await button(page, 'Rotate ci').click();
  await button(page, 'Make a new secret').click();
  await button(page, 'Copy the Kubernetes secret').click();
  await inspect(page, 'demo-secret');
  const { stringData } = JSON.parse(await page.evaluate(() => navigator.clipboard.readText()));
  const login = JSON.parse(stringData['.dockerconfigjson']).auths[new URL(baseURL!).host];
  robot = as(login.username, login.password);
  await expect(await request.get('v2/shop/web/tags/list', { headers: robot })).toBeOK();
  await submit(page, 'Done');
  // The server records a use after its response, and the page reads the list only once.
  await expect(async () => {
    await page.reload();
    expect(await row(page, 'robot/shop/ci').getByRole('cell').nth(1).innerText()).toMatch(/just now|ago/);
  }).toPass();
  await inspect(page, 'demo-robots');
});

test("base images are closed to visitors, and then to all but another team's robot", async ({ page }) => {
  const statuses = () =>
    Promise.all(
      [undefined, as('bob'), robot].map(async (login) =>
        (await pull(page, 'library/busybox', 'latest', login)).status(),
      ),
    );
  await logIn(page, 'admin', password, '/namespaces/library/settings');
  for (const [visibility, status] of [
    ['internal', 200],
    ['private', 403],
  ] as const) {
    await button(page, 'Edit the settings').click();
    await field(page, 'Visibility').selectOption(visibility);
    if (visibility === 'private') await inspect(page, 'demo-visibility');
    await submit(page, 'Save');
    await expect(page.locator('.page-head')).toContainText(visibility);
    expect(await statuses()).toEqual([401, status, status]);
  }
  await tab(page, 'Members').click();
  await button(page, 'Add a member').click();
  await field(page, 'Name').fill('robot/shop/ci');
  await field(page, 'Kind').selectOption('robot');
  await inspect(page, 'demo-member');
  await submit(page, 'Add the member');
  await expect(row(page, 'robot/shop/ci')).toContainText('reader');
  expect(await statuses()).toEqual([401, 403, 200]);

  await page.goto('admin/users');
  await link(page, 'Namespaces of bob').click();
  await expect(page.locator('tbody tr')).toHaveText([/^shop.*reader1/]);
  await link(page, 'shop').click();
  await tab(page, 'Robots').click();
  await link(page, 'Namespaces of ci').click();
  await expect(page.locator('tbody tr')).toHaveText([/^library.*reader3/, /^shop.*writer1/]);
  await page.getByLabel('Sort by').selectOption('Fullest quota');
  await expect(names(page)).toHaveText(['shop', 'library']);
  await inspect(page, 'demo-namespaces');
});

test('an image is tagged and promoted with its attachment, and what is not needed is deleted', async ({ page }) => {
  const image = (await pull(page, 'shop/web', 'v1.0', robot)).headers();
  const subject = {
    mediaType: image['content-type'],
    digest: image['docker-content-digest'],
    size: Number(image['content-length']),
  };
  const [attachment, untagged] = [await pushArtifact(page, { subject }), await pushArtifact(page, {})];
  await logIn(page, 'ann', password, '/image/shop/web:v1.0');
  for (const tag of ['build-10', 'build-9']) {
    await button(page, 'Add a tag').click();
    await field(page, 'Tag').fill(tag);
    await submit(page, 'Add the tag');
  }
  await button(page, 'Add a tag').click();
  await field(page, 'Tag').fill('v1.1');
  await button(page, 'Add the tag').click();
  await expect(page.getByRole('alert')).toContainText('immutable');
  await field(page, 'Tag').fill('prod');
  await button(page, 'Add the tag').click();
  await expect(dialog(page)).toContainText('shop/web:prod exists.');
  await inspect(page, 'demo-tag');
  await submit(page, 'Move the tag');
  await expect(otherTags(page)).toHaveText(['build-9', 'build-10', 'prod']);
  await link(page, 'All tags').click();
  await page.getByLabel('Sort by').selectOption('name');
  await expect(names(page)).toHaveText(['prod', 'v1.0', 'build-9', 'build-10', 'v1.1']);

  await tab(page, 'Untagged').click();
  const remove = button(page, `Delete ${untagged.slice(7, 19)}`);
  await expect(remove).toBeVisible();
  await inspect(page, 'demo-untagged');
  await remove.click();
  await expect(dialog(page)).toContainText('This deletes 1 manifest');
  await submit(page, 'Delete');
  await expect(remove).toHaveCount(0);
  expect((await pull(page, 'shop/web', untagged, robot)).status()).toBe(404);

  await page.goto('image/shop/web:prod');
  await button(page, 'Promote').click();
  await promote(page, 'shpo/live');
  await expect(page.getByRole('alert')).toContainText('shpo');
  await promote(page, 'shop/live');
  await expect(dialog(page)).toContainText('1 manifest and 1 attachment');
  await inspect(page, 'demo-promotion');
  await submit(page, 'Promote the image');
  await expect(heading(page)).toHaveText('shop/live:prod');
  await expect(await pull(page, 'shop/live', attachment, robot)).toBeOK();

  await page.goto('namespaces/shop?sort=size');
  await expect(names(page)).toHaveText(['shop/web', 'shop/live']);
  await expect(await page.request.delete('v2/shop/live/manifests/prod', { headers: as('ann') })).toBeOK();
  await page.reload();
  await expect(row(page, 'shop/live')).toContainText(/0 B\+ [\d.]+ .iB untagged/);
  await inspect(page, 'demo-sizes');
  await link(page, 'shop/live').click();
  await expect(page.getByRole('region', { name: 'About' })).toContainText(/Untagged images[\d.]+ [KM]iB/);
  await inspect(page, 'demo-without-tags');
  await button(page, 'Delete the repository').click();
  await expect(dialog(page)).toContainText('2 manifests');
  await expect(button(page, 'Delete')).toBeDisabled();
  await expect(page.locator('.page-head')).toContainText('private');
  await page.getByLabel('to confirm').fill('shop/live');
  await submit(page, 'Delete');
  await expect(names(page)).toHaveText(['shop/web']);
});

test('retention removes only charts, and then their namespace is deleted', async ({ page }) => {
  await logIn(page, 'admin', password, '/namespaces/library/retention');
  await button(page, 'New policy').click();
  await button(page, 'Remove rule 2').click();
  await field(page, 'Kinds').selectOption('chart');
  await button(page, 'Show the preview').click();
  await expect(page.getByRole('rowheader')).toHaveText([/^library\/charts\/hansa:/]);
  await inspect(page, 'demo-retention');
  await submit(page, 'Save');
  await expect(page.getByRole('main')).toContainText('Keep all tags of images, build caches and other artifacts.');

  await tab(page, 'Settings').click();
  await button(page, 'Delete the namespace').click();
  await expect(dialog(page)).toContainText('3 repositories with 3 tags');
  await inspect(page, 'demo-deletion');
  await page.getByLabel('to confirm').fill('library');
  await submit(page, 'Delete');
  await expect(row(page, 'library')).toContainText('deleted');
  await expect(await pull(page, 'library/busybox', 'latest', as('admin'))).not.toBeOK();
});

test('an administrator runs a collection after its preview', async ({ page }) => {
  await logIn(page, 'admin', password, '/cluster/gc');
  await button(page, 'Collect now').click();
  await expect(button(page, 'Collect')).toBeVisible();
  await inspect(page, 'demo-collection');
  await button(page, 'Collect').click();
  await expect(dialog(page)).toContainText('The collection has finished');
});
