import { existsSync } from 'node:fs';
import { expect, inspect, test } from '../fixtures';

test('a table is created, shows its rows and its readers, and is deleted with its files', async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  klamm.run(['topic', 'create', 'orders']);
  await page.goto(`${klamm.url}/tables`);
  await expect(page.getByText('No tables yet')).toBeVisible();

  await page.getByRole('button', { name: 'Create table' }).first().click();
  await dialog.getByLabel('Topic or view').fill('orders');
  await dialog.getByRole('button', { name: 'Create table' }).click();
  await expect(dialog.getByText(/format of topic orders is not known yet/i)).toBeVisible();
  await dialog.getByLabel('Format of the values').selectOption('json');
  await inspect(page, 'tables-create');
  await dialog.getByRole('button', { name: 'Create table' }).click();
  await expect(page.getByText('Waits for its first record')).toBeVisible();

  klamm.run(['produce', 'orders'], '{"id":1,"city":"Oslo"}\n');
  await expect(page.getByRole('table', { name: 'Columns' })).toContainText('city');
  await expect(page.getByText('SELECT * FROM lake."default"."orders";')).toBeVisible();
  await inspect(page, 'tables-one');

  await page.goto(`${klamm.url}/tables`);
  await expect(page.getByRole('row', { name: /default\.orders/ })).toContainText('Running');
  await inspect(page, 'tables');

  const { stored } = klamm.json(['table', 'describe', 'orders']) as { stored: { metadata_location: string } };
  const file = stored.metadata_location.replace(/^file:(\/\/)?/, '');
  expect(existsSync(file)).toBe(true);

  await page.getByRole('link', { name: 'default.orders' }).click();
  await page.getByRole('button', { name: 'Delete' }).click();
  await dialog.getByLabel('Also delete its files').check();
  await dialog.getByLabel('Type default.orders to confirm').fill('default.orders');
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(page.getByText('No tables yet')).toBeVisible();
  expect(existsSync(file)).toBe(false);
});
