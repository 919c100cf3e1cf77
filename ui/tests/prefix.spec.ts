// An empty registry without logins, below the path /registry. The fixture rejects every request outside that path.
import { expect, expectAccessible, expectToFitPhone, heading, link, test } from './fixtures';

test('an empty registry shows how to push, and its links keep the prefix', async ({ page, baseURL }) => {
  await page.goto('');
  await expect(page.getByRole('main')).toContainText(`docker push ${new URL(baseURL!).host}/`);
  await expect(link(page, 'Log in')).toHaveCount(0);
  await expectAccessible(page);
  await expectToFitPhone(page);
  await link(page, 'Cluster').click();
  await link(page, 'Mirrors').click();
  await expect(page).toHaveURL(`${baseURL}cluster/mirrors`);
  await page.reload();
  await expect(heading(page)).toHaveText('Mirrors');
  await expect(page.getByText('No registry is mirrored')).toBeVisible();
});
