import { test as base, expect, type Page } from '@playwright/test';
import axe from 'axe-core';

const passwords = { alice: 'alice-secret', bob: 'bob-sécret', carol: 'carol-secret' };
export type User = keyof typeof passwords;

export const basic = (user: string, password: string) =>
  `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;

/** Every test fails on an uncaught error, a violation of the content security policy or a request to another host. */
export const test = base.extend<{ expectedError: string }>({
  expectedError: ['Failed to load resource', { option: true }],
  page: async ({ page, baseURL, expectedError }, use) => {
    const allowed = [baseURL, process.env.HANSA_PROVIDER].filter((url) => url !== undefined);
    const problems: string[] = [];
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => {
      // The browser logs each response with an error status, which several tests cause on purpose.
      if (message.type() === 'error' && !message.text().startsWith(expectedError)) problems.push(message.text());
    });
    page.on('request', (request) => {
      if (!allowed.some((url) => request.url().startsWith(url))) problems.push(`request to ${request.url()}`);
    });
    await use(page);
    expect(problems).toEqual([]);
  },
});

/** Starts a session without the login page. */
export async function startSession(page: Page, user: User) {
  const headers = { Authorization: basic(user, passwords[user]), 'X-ZOT-API-CLIENT': 'zot-ui' };
  await expect(await page.request.get('v2/', { headers })).toBeOK();
}

export async function submitLogin(page: Page, user: User, password = passwords[user]) {
  await page.getByLabel('User name').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByLabel('Password').press('Enter');
}

export async function logIn(page: Page, user: string, password: string, next: string) {
  await page.goto(`login?next=${next}`);
  await page.getByLabel('User name').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByLabel('Password').press('Enter');
}

export async function fillNewPassword(page: Page, password: string, repeated = password) {
  await page.getByLabel('New password').fill(password);
  await page.getByLabel('Repeat the password').fill(repeated);
}

/** Checks the rules of axe in the light theme, and the contrast in the dark one, which differs only in its colours. */
export async function expectAccessible(page: Page) {
  await expect(page.locator('.loading')).toHaveCount(0);
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    const options: axe.RunOptions = { resultTypes: ['violations'], preload: false };
    if (colorScheme === 'dark') options.runOnly = ['color-contrast', 'link-in-text-block'];
    const violations = await page.evaluate(async (options) => {
      const { violations } = await (window as unknown as { axe: typeof axe }).axe.run(options);
      return violations.flatMap(({ id, nodes }) =>
        nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`),
      );
    }, options);
    expect.soft(violations, `${page.url()} in the ${colorScheme} theme`).toEqual([]);
  }
}

export async function expectToFitPhone(page: Page) {
  const desktop = page.viewportSize()!;
  await page.setViewportSize({ width: 360, height: 740 });
  const overflow = await page.evaluate(
    () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
  );
  expect.soft(overflow, `${page.url()} scrolls sideways`).toBeLessThanOrEqual(0);
  await page.setViewportSize(desktop);
}

/** Checks a page in both themes and at a phone's width. With HANSA_SCREENSHOTS, it saves pictures in that directory. */
export async function inspect(page: Page, name: string) {
  await expectAccessible(page);
  await expectToFitPhone(page);
  if (!process.env.HANSA_SCREENSHOTS) return;
  const desktop = page.viewportSize()!;
  for (const [colorScheme, width] of [
    ['light', 390],
    ['dark', desktop.width],
    ['light', desktop.width],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ ...desktop, width });
    await page.screenshot({
      path: `${process.env.HANSA_SCREENSHOTS}/${name}-${colorScheme}-${width}.png`,
      fullPage: true,
    });
  }
}

/** Checks that `action` leads to a toast. It records them, because a busy machine could miss one that has vanished. */
export async function expectToast(page: Page, text: string, action: () => unknown) {
  const shown = await page.locator('.toasts').evaluateHandle((toasts) => {
    const texts: (string | null)[] = [];
    const changes = { subtree: true, childList: true, characterData: true };
    new MutationObserver(() => texts.push(toasts.textContent)).observe(toasts, changes);
    return texts;
  });
  await action();
  await expect.poll(() => shown.jsonValue()).toContain(text);
}

export const heading = (page: Page) => page.getByRole('heading', { level: 1 });
export const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true });
export const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
export const field = (page: Page, label: string) => page.getByLabel(label, { exact: true }).and(page.locator('[name]'));
export const tab = (page: Page, name: string) => page.locator('.tabs').getByRole('link', { name, exact: true });

/** Presses a button of a dialog, and expects the dialog to close. */
export async function submit(page: Page, name: string) {
  await button(page, name).click();
  await expect(page.getByRole('dialog')).toHaveCount(0);
}

export { expect };
