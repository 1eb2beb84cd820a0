import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { expect, inspect, logIn, markup, shownCommand, test } from '../fixtures';
import { runSQL } from '../jobs';

const createOrders = `CREATE STREAM orders (id BIGINT, price DECIMAL(30, 2), \`${markup}\` STRING)
  WITH (kafka_topic = 'orders', partitions = 1, value_format = 'JSON');`;

async function exported(page: Page, button: string): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: button }).click()]);
  return readFileSync(await file.path(), 'utf8');
}

test('a query is completed, corrected, run and exported with all its digits', async ({ page, klamm }) => {
  await page.goto(`${klamm.url}/sql`);
  const editor = page.getByRole('textbox', { name: 'Statements' });
  await expect(editor).toBeVisible();
  await inspect(page, 'sql-empty');
  await runSQL(page, `${createOrders}
    INSERT INTO orders VALUES (9007199254740993, 1.10, '=${markup.replaceAll("'", "''")}');
    INSERT INTO orders (id) VALUES (-2);`);
  await expect(page.getByLabel('Messages').locator('.status')).toHaveCount(3);

  await editor.press('ControlOrMeta+a');
  await editor.pressSequentially('SELECT * FROM ord');
  await page.getByRole('option', { name: /ORDERS/ }).click();
  await editor.pressSequentially(' WHERE pri');
  await expect(page.getByRole('option', { name: /price.*DECIMAL/ })).toBeVisible();
  await inspect(page, 'sql-completion');

  await runSQL(page, 'SELECT 1;\nSELECT id,\n  prise FROM orders');
  await expect(page.getByRole('alert')).toContainText('Line 3, column 3');
  await expect(page.locator('.cm-mistake')).toHaveText('prise');
  await inspect(page, 'sql-mistake');

  await page.getByRole('button', { name: 'ORDERS stream' }).click();
  await expect(page.getByLabel('Sources', { exact: true })).toContainText(markup);
  await page.getByRole('button', { name: 'Query', exact: true }).click();
  await expect(page.getByRole('cell')).toHaveText(['9007199254740993', '1.10', `=${markup}`, '-2', 'null', 'null']);
  await inspect(page, 'sql');
  expect(await exported(page, 'Export CSV')).toContain(`"'9007199254740993","1.10","'=<img`);
  const command = await shownCommand(page.getByRole('main'));
  expect(await exported(page, 'Export JSON Lines')).toBe(klamm.shell(`${command} -o jsonl`));

  await page.reload();
  await expect(editor).toHaveText('SELECT * FROM ORDERS LIMIT 100;');
  await expect(page.getByText('No results yet')).toBeVisible();
});

test('a push query keeps its newest rows, pauses on scrolling, and stops', {
  tag: '@long',
}, async ({ page, klamm }) => {
  const produce = (from: number, to: number): void =>
    void klamm.run(['produce', 'orders'], Array.from({ length: to - from }, (_, i) => `{"ID":${from + i}}\n`).join(''));
  klamm.run(['sql', createOrders]);
  produce(0, 5000);
  await page.goto(`${klamm.url}/sql`);
  await runSQL(page, "SET 'auto.offset.reset' = 'earliest';\nSELECT id FROM orders EMIT CHANGES;");
  await expect(page.getByText('5,000 rows, newest first; the newest 1,000 are kept')).toBeVisible();
  await expect(page.getByRole('cell').first()).toHaveText('4999');
  await inspect(page, 'sql-live');
  await page.getByRole('cell', { name: '4950' }).scrollIntoViewIfNeeded();
  await expect(page.getByText('Paused')).toBeVisible();
  produce(5000, 5002);
  await page.getByRole('button', { name: 'Show 2 new rows' }).click();
  await expect(page.getByRole('cell').first()).toHaveText('5001');
  await page.getByRole('button', { name: 'Stop' }).click();
  await expect(page.getByText('Stopped.')).toBeVisible();
  await expect(page.getByRole('cell').first()).toHaveText('5001');
});

test('a running query is paused and terminated, and DROP asks first', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  await page.goto(`${klamm.url}/sql/queries`);
  await expect(page.getByText('No running queries yet')).toBeVisible();
  await inspect(page, 'sql-queries-empty');
  klamm.run(['sql', `${createOrders} CREATE STREAM large AS SELECT \`${markup}\` FROM orders WHERE price > 100`]);
  await expect(page.getByRole('row', { name: /LARGE.*Running/ })).toContainText(markup);
  await inspect(page, 'sql-queries');
  await page.getByRole('button', { name: 'Pause' }).click();
  klamm.shell(await shownCommand(dialog));
  await dialog.getByRole('button', { name: 'Cancel' }).click();
  await expect(page.getByRole('row', { name: /LARGE.*Paused/ })).toBeVisible();
  await page.getByRole('button', { name: 'Terminate' }).click();
  await expect(dialog).toContainText('On cluster');
  await dialog.getByRole('button', { name: 'Terminate' }).click();
  await expect(page.getByText('No running queries yet')).toBeVisible();

  await page.getByRole('link', { name: 'Editor' }).click();
  await runSQL(page, 'DROP STREAM large');
  await expect(dialog).toContainText('On cluster');
  expect(klamm.run(['sql', 'SHOW STREAMS'])).toContain('LARGE');
  await dialog.getByRole('button', { name: 'Run' }).click();
  await expect(page.getByLabel('Messages')).toBeVisible();
  expect(klamm.run(['sql', 'SHOW STREAMS'])).not.toContain('LARGE');
});

test('views show their state and their errors', async ({ page, idle: klamm }) => {
  await klamm.dev();
  klamm.run(['sql', `${createOrders} INSERT INTO orders (id) VALUES (1); CREATE VIEW ids AS SELECT id FROM orders;
    CREATE MATERIALIZED VIEW parts AS SELECT sum(10 / id) FROM ids`]);
  await page.goto(`${klamm.url}/sql/views`);
  await expect(page.getByRole('row', { name: /^IDS/ })).toContainText('Not materialized');
  const parts = page.getByRole('row', { name: /^PARTS/ });
  await expect(parts).toContainText('Running');

  klamm.run(['sql', 'INSERT INTO orders (id) VALUES (0)']);
  await expect(parts).toContainText('1 row with errors');
  await expect(parts).toContainText('by zero');
  await inspect(page, 'sql-views');
});

test('a read-only console runs queries, and refuses changes', { tag: '@long' }, async ({ page, idle: klamm }) => {
  await klamm.dev('--override=klamm.console.read.only=true');
  klamm.run(['sql', createOrders]);
  await page.goto(`${klamm.url}/sql`);
  await runSQL(page, "SELECT 'DROP' AS word; INSERT INTO orders (id) VALUES (1)");
  await expect(page.getByRole('cell')).toHaveText(['DROP']);
  await expect(page.getByRole('alert')).toContainText('read-only');
  expect(klamm.json(['sql', 'SELECT id FROM orders'])).toEqual([]);
});

test('the services get the login of the user, and decide by their rights', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  await klamm.dev('--secure');
  klamm.run(['user', 'add', 'reader', '--password', 'cmd:echo correct horse']);
  for (const topic of ['open', 'closed']) {
    klamm.run(['topic', 'create', topic]);
    klamm.run(['produce', topic], `{"word":"${topic} word"}\n`);
    klamm.run(['schema', 'create', `${topic}-key`, '-', '--type', 'avro'], '"string"');
  }
  klamm.run(['acl', 'grant', 'reader', 'read', 'topic:open']);
  await page.goto(`${klamm.url}/sql`);
  await logIn(page, 'reader', 'correct horse');
  await expect(page.getByLabel('Sources', { exact: true }).getByRole('button')).toHaveText([/open/]);
  await runSQL(page, 'SELECT word FROM open; SELECT word FROM closed');
  await expect(page.getByRole('alert')).toContainText('closed');
  await expect(page.getByRole('cell')).toHaveText(['open word']);
  await page.getByRole('link', { name: 'Schemas' }).click();
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['open-key']);
  await page.getByRole('link', { name: 'open-key' }).click();
  await expect(page.getByRole('main')).toContainText('"string"');
  await expect(page.getByRole('button', { name: 'Delete subject' })).toHaveCount(0);

  const { version: seen } = (await (await page.request.get(`${klamm.url}/api/v1/subject?name=open-key`)).json()) as { version: string };
  const refusal = await page.request.post(`${klamm.url}/api/v1/subject/delete`, { data: { name: 'open-key', all: true, seen } });
  expect(refusal.status()).toBe(403);
  expect(await refusal.text()).toContain('open');
  expect(klamm.run(['schema', 'list', '-o', 'name'])).toContain('open-key');

  await page.goto(`${klamm.url}/connectors`);
  await expect(page.getByRole('heading', { name: 'No permission' })).toBeVisible();
  await inspect(page, 'connectors-forbidden');
});

test('a script says which results it leaves out, and that a last SET is lost', { tag: '@long' }, async ({ page, klamm }) => {
  await page.goto(`${klamm.url}/sql`);
  await runSQL(page, `${Array.from({ length: 12 }, (_, i) => `SELECT ${i};`).join('\n')} SET 'klamm.dialect' = 'ksql'`);
  await expect(page.getByRole('note')).toContainText('leaves out the first 2 results');
  await expect(page.getByLabel('Messages')).toContainText('The last SET has no effect');
});
