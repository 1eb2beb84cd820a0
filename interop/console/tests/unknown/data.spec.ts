import { expect, freePort, inspect, test } from '../../fixtures';

test('without its registry, nothing looks as if it had no schema', { tag: '@long' }, async ({ page, idle }) => {
  await idle.dev();
  await idle.serve(idle.brokers, `--registry=http://localhost:${await freePort()}`);
  idle.run(['topic', 'create', 'orders']);

  await page.goto(`${idle.url}/schemas`);
  await expect(page.getByRole('main')).toContainText('o schema registry answers');
  await expect(page.getByText('No schemas yet')).toHaveCount(0);

  await page.goto(`${idle.url}/topics/orders/schema`);
  await expect(page.getByRole('main')).toContainText('o schema registry answers');
  await expect(page.getByText('No value schema')).toHaveCount(0);

  const dialog = page.getByRole('dialog');
  const produce = dialog.getByRole('button', { name: 'Produce' });
  await page.getByRole('button', { name: 'Produce record' }).click();
  await dialog.getByLabel('Value').fill('{"id":1}');
  await expect(dialog.getByRole('alert')).toContainText('o schema registry answers');
  await expect(produce).toBeDisabled();
  await inspect(page, 'topic-produce-unknown');

  const data = { topic: 'orders', line: '{"value":"unasked"}' };
  expect((await page.request.post(`${idle.url}/api/v1/records/produce`, { data })).ok()).toBe(false);

  await dialog.getByLabel('Encode JSON').uncheck();
  await produce.click();
  await expect(dialog).toBeHidden();
  expect(idle.run(['consume', 'orders', '-o', 'start:end'])).toBe('{"id":1}\n');
});

test('a lost answer, a missing preview and a deleted topic are what they are', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const remove = dialog.getByRole('button', { name: 'Delete topic' });
  klamm.run(['topic', 'create', 'unsure']);
  await page.goto(`${klamm.url}/topics/unsure`);

  await page.route('**/records/produce', (route) => route.fetch().then(() => route.abort()));
  await page.getByRole('button', { name: 'Produce record' }).first().click();
  await dialog.getByLabel('Value').fill('once');
  await dialog.getByRole('button', { name: 'Produce' }).click();
  await expect(page.getByText('This may have been done all the same')).toBeVisible();
  expect(klamm.run(['consume', 'unsure', '-o', 'start:end'])).toBe('once\n');

  await page.route('**/topic/impact?*', (route) => route.abort());
  await page.reload();
  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await dialog.getByLabel('to confirm').fill('unsure');
  await expect(dialog.getByRole('alert')).toContainText('does not answer');
  await expect(remove).toBeDisabled();

  await page.unroute('**/topic/impact?*');
  await expect(dialog).toContainText('you can restore it');
  await remove.click();
  await expect(page).toHaveURL(/\/topics$/);
  await page.goBack();
  await expect(page.getByRole('heading', { name: /not found/ })).toBeVisible();
  await expect(page.getByRole('main')).not.toContainText(/Healthy|Produce record/);
});
