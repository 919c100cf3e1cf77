// Visits each page once, as an administrator, and checks its content, its accessibility and its width.
import { expect, inspect, startSession, test } from './fixtures';

const pages: Record<string, string> = {
  '/': 'Takes, prices and tracks the orders',
  '/explore': 'charts/shop',
  '/explore?q=:latest': 'library/alpine:latest',
  '/image/shop/orders': '5 tags',
  '/image/shop/orders:2.4.1': 'From library/python:3.13-slim',
  '/image/shop/orders:2.4.1?tab=configuration': 'gunicorn orders.wsgi',
  '/image/library/python:3.13-slim?tab=related': 'shop/orders:2.3.0',
  '/image/shop/orders:2.4.1?tab=referrers': 'SBOM (SPDX)',
  '/image/shop/storefront:5.12.0?tab=manifest': '"schemaVersion": 2',
  '/image/charts/shop:1.8.0': 'postgresql',
  '/image/charts/shop:1.8.0?tab=readme': 'The shop',
  '/image/test/artifacts:spdx': 'gunicorn',
  '/explore/cve': 'does not scan',
  '/image/ml/ranking-model:2026-09': 'ranking.onnx',
  '/compare/shop/orders?from=2.3.1&to=2.4.1': 'TRACING',
  '/user/apikey': 'There are no API keys',
  '/user/sessions': 'this browser',
  '/admin': 'alice',
  '/admin/trust': 'does not verify signatures',
  '/cluster': 'Single node',
  '/cluster/storage': 'shop/orders',
  '/cluster/mirrors': '1 copied',
  '/cluster/gc': 'took ',
  '/about': 'Search syntax',
  '/image/no/such': 'no/such does not exist',
};

test('each page shows its content, is accessible and fits a phone', async ({ page }) => {
  await startSession(page, 'alice');
  await page.goto('about');
  for (const [path, text] of Object.entries(pages)) {
    await test.step(path, async () => {
      // Navigating within the application spares loading it and axe for each page.
      await page.evaluate((path) => {
        history.pushState(null, '', path);
        dispatchEvent(new PopStateEvent('popstate'));
      }, path);
      await expect(page.getByRole('main')).toContainText(text);
      await inspect(page, `page${path.replace(/\W+/g, '-')}`);
    });
  }
});
