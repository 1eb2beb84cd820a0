import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Locator, Page } from '@playwright/test';
import { expect, exported, inspect, markup, shownCommand, test } from '../fixtures';

const exact = '{"id":9007199254740993,"price":1.10}';

function rows(page: Page): Locator {
  return page.getByRole('grid', { name: 'Records' }).locator('tbody tr');
}

function lines(records: object[]): string {
  return records.map((record) => `${JSON.stringify(record)}\n`).join('');
}

test('a topic is created, written, configured and deleted', { tag: '@kafka' }, async ({ page, klamm }) => {
  await page.goto(`${klamm.url}/topics`);
  await inspect(page, 'topics-empty');
  await page.getByRole('button', { name: 'Create topic' }).first().click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('not valid');
  await dialog.getByLabel('Partitions').fill('3');
  await dialog.getByRole('button', { name: 'Create topic' }).click();
  await expect(dialog.getByRole('alert')).toContainText('Could not create topic not valid');
  await expect(dialog.getByLabel('Partitions')).toHaveValue('3');
  await inspect(page, 'topic-create-failed');
  await dialog.getByLabel('Name').fill('life');
  await dialog.getByRole('button', { name: 'Create topic' }).click();
  await expect(page.getByRole('heading', { name: 'No records yet' })).toBeVisible();
  await inspect(page, 'topic-empty');

  await page.getByRole('button', { name: 'Produce record' }).first().click();
  await dialog.getByLabel('Key', { exact: true }).fill(`it's $HOME`);
  await dialog.getByLabel('Value').fill(`${markup}\nsecond line`);
  await dialog.getByLabel('Headers').fill(`${markup.replaceAll('=', '')}=${markup}`);
  await inspect(page, 'topic-produce');
  const command = await shownCommand(dialog);
  await dialog.getByRole('button', { name: 'Produce' }).click();
  await expect(rows(page)).toHaveText([/it's \$HOME<img src=x.*\\nsecond line/]);
  klamm.shell(command);
  const [byPage, byCommand] = klamm.run(['consume', 'life', '-o', 'start:end', '-f', '%p %k %v %h{%k=%v};;']).split(';;');
  expect(byCommand).toBe(byPage);
  await rows(page).first().click();
  await expect(page.getByLabel('Headers')).toContainText(markup);
  await inspect(page, 'topic-markup');

  await page.getByRole('link', { name: 'Configuration' }).click();
  await page.getByRole('button', { name: 'Change retention.ms' }).click();
  await dialog.getByLabel('Value').fill('1h');
  await expect(dialog).toContainText('This deletes records beyond retention.ms=3600000');
  await dialog.getByRole('button', { name: 'Change' }).click();
  await expect(dialog).toBeHidden();
  await expect.poll(() => klamm.run(['topic', 'config', 'life'])).toContain('3600000');
  await inspect(page, 'topic-config');

  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(dialog).toContainText(/On cluster \S+:\d+/);
  await expect(dialog.getByRole('button', { name: 'Delete topic' })).toBeDisabled();
  await dialog.getByLabel('Type life to confirm').fill('life');
  await inspect(page, 'topic-delete');
  await dialog.getByRole('button', { name: 'Delete topic' }).click();
  await expect(page).toHaveURL(/\/topics$/);
  expect(klamm.run(['topic', 'list', '-o', 'name'])).not.toContain('life');
});

test('a record is found, and its numbers keep their digits', {
  tag: ['@kafka', '@long'],
}, async ({ page, context, klamm }) => {
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  klamm.run(['topic', 'create', 'orders', '-p', '3']);
  const began = Date.now() - 600_000;
  const orders = Array.from({ length: 250 }, (_, i) => ({
    partition: i % 3, timestamp: began + i * 1000, key: `order-${i}`, value: i === 7 ? exact : `{"id":${i},"customer":"c${i % 9}","total":${i}.5}`,
  }));
  klamm.run(['produce', 'orders', '-f', 'json'], lines(orders));
  await page.goto(`${klamm.url}/topics?filter=ord`);
  await expect(page.getByRole('row', { name: /^orders 3 1 250/ })).toBeVisible();
  await inspect(page, 'topics');
  await page.getByRole('link', { name: 'orders', exact: true }).click();

  const keys = rows(page).locator('td:nth-child(4)');
  const newest = orders.map(({ key }) => key).reverse();
  await expect(keys).toHaveText(newest.slice(0, 100));
  await inspect(page, 'topic-records');
  await page.getByRole('button', { name: 'Next page' }).click();
  await expect(keys).toHaveText(newest.slice(100, 200));
  await page.getByLabel('Order').selectOption('By offset');
  await expect(keys.nth(1)).toHaveText('order-3');

  await page.getByLabel('Search records').fill('no such text');
  await page.keyboard.press('Enter');
  await expect(page.getByText('Searched 250 records.')).toBeVisible();
  await inspect(page, 'topic-no-match');
  await page.getByLabel('Search records').fill('9007199254740993');
  await page.getByRole('button', { name: 'Search', exact: true }).click();
  await expect(keys).toHaveText(['order-7']);
  await rows(page).click();
  await page.reload();
  expect(page.url()).toContain('text=9007199254740993');
  await expect(page.getByRole('region', { name: 'Value' })).toContainText('"id": 9007199254740993,\n  "price": 1.10');
  await page.getByRole('button', { name: 'Copy the value' }).click();
  await expect.poll(() => page.evaluate('navigator.clipboard.readText()')).toBe(exact);
  await inspect(page, 'topic-record');
  expect(klamm.shell(await shownCommand(page.getByRole('complementary')))).toContain('order-7');

  expect((await exported(page, 'CSV')).text).toContain(`"order-7","${exact.replaceAll('"', '""')}"`);
  const file = (await exported(page, 'JSON Lines')).text;
  expect(JSON.parse(file).value).toBe(exact);
  await page.getByRole('button', { name: 'Export' }).click();
  expect(klamm.shell(await shownCommand(page.getByRole('dialog')))).toBe(file);

  await page.goto(`${klamm.url}/topics/orders?mode=cel&text=${encodeURIComponent('json.id == 9007199254740993 || json.id == 200')}`);
  await expect(keys).toHaveText(['order-200', 'order-7']);
  await page.getByLabel('Search records').fill('json.id ==');
  await page.keyboard.press('Enter');
  await expect(page.getByRole('alert')).toBeVisible();
  await expect(page.getByLabel('Search records')).toHaveValue('json.id ==');
});

test('odd records look like what they are', { tag: '@kafka' }, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'odd', 'odd-copy']);
  const values = [{ value: null }, { value: '' }, { value: 'null' }, { value_base64: '/wAB' }, { value: 'a\u202eb\x1b' }, { value: 'é'.repeat(300_000) }];
  klamm.run(['produce', 'odd', '-f', 'json'], lines(values.map((value) => ({ key: '=1+1', ...value }))));
  await page.goto(`${klamm.url}/topics/odd?order=oldest`);
  const cells = rows(page).locator('td:last-child');
  await expect(cells).toHaveText(['null', 'empty', 'null', 'hex ff0001', 'a\\u202eb\\x1b', `${'é'.repeat(150)}…`]);
  await expect(cells.locator('.tag')).toHaveText(['null', 'empty', 'hex']);
  expect((await exported(page, 'CSV')).text).toContain(`"'=1+1","base64:/wAB"`);

  await rows(page).nth(2).focus();
  await page.keyboard.press('Enter');
  await page.keyboard.press('ArrowDown');
  await expect(page.getByRole('region', { name: 'Value' })).toContainText('ff 00 01');
  await inspect(page, 'topic-odd');
  await page.getByRole('button', { name: 'Replay' }).click();
  await page.getByLabel('To topic').fill('odd-copy');
  const command = await shownCommand(page.getByRole('dialog'));
  await page.getByRole('dialog').getByRole('button', { name: 'Replay' }).click();
  await expect(page.getByLabel('Result')).toContainText('Wrote offset 0');
  klamm.shell(command);
  expect(klamm.run(['consume', 'odd-copy', '-o', 'start:end', '--value', 'hex'])).toBe('ff0001\nff0001\n');

  await rows(page).last().click();
  await expect(page.getByText('This is only the beginning.')).toBeVisible();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name: 'Download the value' }).click()]);
  expect(readFileSync(await download.path(), 'utf8')).toBe('é'.repeat(300_000));
});

test('the tail shows new records, and pauses while the user scrolls', {
  tag: ['@kafka', '@long'],
}, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'clicks']);
  await page.goto(`${klamm.url}/topics/clicks`);
  await page.getByRole('button', { name: 'Live' }).click();
  await expect(page.getByRole('heading', { name: 'Waiting for records' })).toBeVisible();
  klamm.run(['produce', 'clicks'], Array.from({ length: 80 }, (_, i) => `click ${i}\n`).join(''));
  await expect(rows(page).first()).toContainText('click 79');
  await rows(page).first().hover();
  await page.mouse.wheel(0, 400);
  await expect(page.getByText('Paused')).toBeVisible();
  klamm.run(['produce', 'clicks'], 'late 1\nlate 2\n');
  await expect(page.getByRole('button', { name: 'Show 2 new records' })).toBeVisible();
  await expect(rows(page).first()).toContainText('click 79');
  await inspect(page, 'topic-tail');
  await page.getByRole('button', { name: 'Show 2 new records' }).click();
  await expect(rows(page).first()).toContainText('late 2');
});

test('records with a schema are written, shown and searched as JSON', { tag: '@long' }, async ({ page, klamm }) => {
  const schema = join(klamm.dir, 'order.avsc');
  writeFileSync(schema, '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}');
  klamm.run(['topic', 'create', 'avro']);
  klamm.run(['schema', 'create', 'avro-value', schema]);
  klamm.run(['produce', 'avro', '--encode'], '{"id":1,"note":"first"}\n');
  await page.goto(`${klamm.url}/topics/avro`);
  await page.getByRole('button', { name: 'Produce record' }).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByLabel('Encode JSON')).toBeChecked();
  await dialog.getByLabel('Value').fill('{"id":"x","note":"big"}');
  await dialog.getByRole('button', { name: 'Produce' }).click();
  await expect(dialog.getByRole('alert')).toContainText('does not match schema');
  await dialog.getByLabel('Value').fill('{\n  "id": 9007199254740993,\n  "note": "big"\n}');
  await dialog.getByRole('button', { name: 'Produce' }).click();
  await expect(rows(page)).toHaveCount(2);
  await page.getByLabel('Search records').fill('9007199254740993');
  await page.keyboard.press('Enter');
  await expect(rows(page)).toHaveText([/\{"id":9007199254740993,"note":"big"\}/]);
  expect((await exported(page, 'JSON Lines')).text).toContain('"value":{"id":9007199254740993,');
  await page.getByRole('link', { name: 'Schema', exact: true }).click();
  await expect(page.getByRole('main')).toContainText('"Order"');
  await inspect(page, 'topic-schema');
});

test('a delay topic shows what is pending', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'emails']);
  klamm.run(['topic', 'create', 'emails.later', '-c', 'klamm.delay.target=emails']);
  await page.goto(`${klamm.url}/topics/emails.later/pending`);
  await expect(page.getByRole('heading', { name: 'No record is waiting' })).toBeVisible();

  klamm.run(['produce', 'emails.later', '--delay', '3d'], 'survey\n');
  klamm.run(['produce', 'emails.later', '--delay', '1d'], `${markup}\n`);
  await page.reload();

  const pending = page.getByLabel('Records that are due first').locator('tbody tr');
  await expect(pending).toContainText([markup, 'survey']);
  await inspect(page, 'topic-pending');
});
