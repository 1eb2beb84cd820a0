import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inspect, markup, shownCommand, test } from '../fixtures';

function order(...more: object[]): string {
  return JSON.stringify({ type: 'record', name: 'Order', doc: markup, fields: [{ name: 'id', type: 'long' }, ...more] });
}

test('a schema is registered, changed within its compatibility level, compared and deleted', async ({ page, klamm }) => {
  const subject = `a/b ${markup}`;
  const dialog = page.getByRole('dialog');
  await page.goto(`${klamm.url}/schemas`);
  await expect(page.getByText('No schemas yet')).toBeVisible();
  await inspect(page, 'schemas-empty');

  await page.getByRole('button', { name: 'Register schema' }).first().click();
  await dialog.getByLabel('Subject').fill(subject);
  await dialog.getByLabel('Schema', { exact: true }).fill('{"type": "record"');
  await expect(dialog.getByRole('alert')).toBeVisible();
  await dialog.getByLabel('Schema', { exact: true }).fill(order().replace('"long"', '"long","default":9007199254740993'));
  await expect(dialog.getByText('Compatible with the subject.')).toBeVisible();
  await dialog.getByRole('button', { name: 'Register' }).click();
  await expect(page.getByRole('heading', { name: subject, level: 1 })).toBeVisible();
  await expect(page.locator('pre')).toContainText('"default": 9007199254740993');

  const breaking = order({ name: 'region', type: 'string' });
  await page.getByRole('button', { name: 'Register version' }).click();
  await dialog.getByLabel('Schema', { exact: true }).fill(breaking);
  await expect(dialog.getByRole('alert')).toContainText('region');
  await inspect(page, 'schemas-register');
  await dialog.getByRole('button', { name: 'Register' }).click();
  await expect(dialog.getByText('The schema is not compatible with subject')).toBeVisible();
  await expect(dialog.getByLabel('Schema', { exact: true })).toHaveValue(breaking);
  const register = await shownCommand(dialog);
  await dialog.getByRole('button', { name: 'Cancel' }).click();

  await page.getByRole('button', { name: 'Set compatibility' }).click();
  await dialog.getByLabel('Level').selectOption('NONE');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByText('1 version · compatibility NONE')).toBeVisible();
  writeFileSync(join(klamm.dir, 'schema.avsc'), breaking);
  expect(klamm.shell(register)).toContain('registered version 2');
  klamm.run(['schema', 'create', subject, '-'], order({ name: 'region', type: 'string' }, { name: 'note', type: 'string', default: '' }));

  await page.goto(page.url().split('?')[0]!);
  await expect(page.locator('pre')).toContainText('"note"');
  await inspect(page, 'schemas-subject');
  await page.getByRole('link', { name: 'Changes' }).click();
  await page.getByLabel('From version').selectOption('1');
  await page.reload();
  await expect(page.getByRole('row', { name: /region.*Breaking/ })).toBeVisible();
  await expect(page.locator('ins', { hasText: '"name": "region"' })).toBeVisible();
  await expect(page.locator('del', { hasText: '9007199254740993' })).toBeVisible();
  expect(klamm.shell(await shownCommand(page.getByRole('main')))).toContain('region');
  await inspect(page, 'schemas-changes');

  await page.getByRole('button', { name: 'Delete subject' }).click();
  expect(() => klamm.shell(`${register} --dry-run`)).not.toThrow();
  await expect(dialog).toContainText('On cluster');
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(page.getByText('No schemas yet')).toBeVisible();
  await page.getByLabel('Show deleted').check();
  await page.getByRole('link', { name: subject }).click();
  await page.getByRole('button', { name: 'Delete subject' }).click();
  await expect(dialog.getByRole('button', { name: 'Delete', exact: true })).toBeDisabled();
  await dialog.getByLabel('to confirm').fill(subject);
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(page.getByText('No schemas yet')).toBeVisible();
  expect(klamm.json(['schema', 'list', '--deleted'])).toEqual([]);
});

test('the server filters and pages the subjects', { tag: '@long' }, async ({ page, idle, request }) => {
  const { ready } = await idle.dev();
  for (let i = 100; i < 205; i++) {
    await request.post(`${ready.registry}/subjects/orders-${i}-value/versions`, { data: { schema: order() }, failOnStatusCode: true });
  }
  await page.goto(`${idle.url}/schemas`);
  await expect(page.getByRole('row')).toHaveCount(101);
  await inspect(page, 'schemas');
  await page.getByRole('button', { name: 'Next page' }).click();
  await expect(page.getByRole('row')).toHaveCount(6);
  await page.getByLabel('Filter subjects').fill('-17');
  await page.reload();
  await expect(page.getByRole('row')).toHaveCount(11);
});

test('the pages of services that are off say so', { tag: '@long' }, async ({ page, idle }) => {
  await idle.dev();
  await idle.serve(idle.brokers, '--registry=', '--connect=', '--sql=');
  for (const [section, service] of [['schemas', 'schema registry'], ['connectors', 'Connect worker'], ['sql', 'SQL server']]) {
    await page.goto(`${idle.url}/${section}`);
    await expect(page.getByRole('heading', { name: `This console has no ${service}` })).toBeVisible();
    await inspect(page, `${section}-off`);
  }
});
