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

test('a node that dies is reported with its fix, and the pages go on', async ({ page, idle: klamm }) => {
  const port = await freePort(3);
  try {
    klamm.run(['local', 'up', '-n', '3', '--port', `${port}`]);
    await klamm.serve([0, 1, 2].map((i) => `localhost:${port + i}`).join(','));
    klamm.run(['topic', 'create', 'orders', '-p', '6', '-r', '3']);
    await page.goto(`${klamm.url}/topics/orders?live=true`);
    klamm.run(['produce', 'orders'], 'before\n');
    await expect(page.getByRole('grid')).toContainText('before');
    klamm.run(['local', 'kill', '1']);
    for (let partition = 0; partition < 6; partition++) klamm.run(['produce', 'orders', '-p', `${partition}`], 'after\n');
    await expect(page.getByRole('gridcell', { name: 'after' })).toHaveCount(6);
    await page.getByRole('link', { name: 'Partitions' }).click();
    await expect(page.getByText('1 out of sync')).toHaveCount(6);
    await inspect(page, 'topic-degraded');
    await page.getByRole('link', { name: 'Overview' }).click();
    await expect(page.getByLabel('Health')).toContainText(/The cluster has \d+ problem/);
    await inspect(page, 'overview-degraded');
    klamm.run(['local', 'up']);
    await expect(page.getByLabel('Health')).toContainText(/The cluster (is healthy|works)/);
  } finally {
    klamm.run(['local', 'down']);
  }
});

test('a lost connection is visible, and the page recovers by itself', async ({ page, idle: klamm }) => {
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
