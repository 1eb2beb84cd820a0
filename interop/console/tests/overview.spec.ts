import { expect, freePort, inspect, test } from '../fixtures';

test('the overview shows health, rates and the groups furthest behind', { tag: '@kafka' }, async ({ page, klamm }) => {
  await page.goto(klamm.url);
  await expect(page.getByLabel('Health')).toContainText('The cluster is healthy');
  await inspect(page, 'overview-empty');
  klamm.run(['topic', 'create', 'views', '-p', '3']);
  klamm.run(['group', 'seek', 'reports', '--topic', 'views', '--to', 'start', '--apply']);
  klamm.background(['produce', 'views', '--rate', '200']).stdin?.on('error', () => undefined).end('a page was viewed\n'.repeat(50_000));
  await expect(page.getByRole('figure', { name: 'Records written' }).locator('strong')).toHaveText(/^[1-9][\d,.]* \/s/);
  await expect(page.getByRole('table', { name: 'Groups' })).toContainText('reports');
  await inspect(page, 'overview');
});

test('a lost connection is visible, and the page recovers by itself', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  await klamm.dev();
  const listen = `--listen=http://localhost:${await freePort()}`;
  const server = await klamm.serve(klamm.brokers, listen);
  klamm.run(['produce', 'orders'], 'before\n');
  await page.goto(`${klamm.url}/topics/orders?live=true`);
  await expect(page.getByRole('grid')).toContainText('before');
  await page.getByRole('button', { name: 'Produce record' }).click();
  await page.getByRole('dialog').getByLabel('Value').fill('typed');
  await server.stop('SIGKILL');
  await page.getByRole('dialog').getByRole('button', { name: 'Produce' }).click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('does not answer');
  await expect(page.getByText(/Connection lost.*What you see is from/)).toBeVisible();
  await expect(page.locator('.records')).toContainText('before');
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/outage.png` });

  klamm.run(['produce', 'orders'], 'meanwhile\n');
  await klamm.serve(klamm.brokers, listen);
  await expect(page.getByText('Connection lost')).toBeHidden();
  await page.getByRole('dialog').getByRole('button', { name: 'Produce' }).click();
  await expect(page.getByRole('grid').locator('tbody td:last-child')).toHaveText(['typed', 'meanwhile', 'before']);
});
