// The tests in tests/system/extensions/ui start the servers and run these tests.
import { defineConfig } from '@playwright/test';

export default defineConfig({
  testDir: 'tests',
  workers: 1,
  reporter: 'list',
  forbidOnly: true,
  // The machine may be busy with other tests.
  timeout: 600_000,
  expect: { timeout: 15_000 },
  maxFailures: 3,
  use: {
    baseURL: process.env.HANSA_URL,
    actionTimeout: 15_000,
    launchOptions: { executablePath: process.env.HANSA_CHROMIUM, args: ['--disable-gpu'] },
  },
});
