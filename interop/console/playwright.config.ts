import { execFileSync } from 'node:child_process';
import { defineConfig } from '@playwright/test';

export default defineConfig({
  testDir: process.env.BENCH ? 'bench' : 'tests',
  workers: 1,
  grepInvert: process.env.LONG === 'true' ? undefined : /@long/,
  // The limits only guard against hangs.
  timeout: 240_000,
  expect: { timeout: 45_000 },
  reporter: 'list',
  use: {
    actionTimeout: 45_000,
    viewport: { width: 1360, height: 850 },
    timezoneId: 'UTC',
    ignoreHTTPSErrors: true, // klamm dev --secure has an authority of its own
    launchOptions: {
      executablePath: process.env.CHROMIUM ?? execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim(),
      args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
    },
  },
});
