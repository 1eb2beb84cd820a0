import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { expect, inspect, test } from '../../fixtures';
import { createConnector, killJobs, placesOfDead } from '../../jobs';

const long = { tag: '@long' };

async function acceptNewState(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Continue with the new state' }).click();
}

for (const verb of ['Discard', 'Retry']) {
  test(`${verb} all spares the jobs that die while its dialog is open`, long, async ({ page, klamm }) => {
    const dialog = page.getByRole('dialog');
    klamm.run(['queue', 'create', 'bills']);
    await killJobs(klamm, 'bills', ['a', 'b', 'c']);
    await page.goto(`${klamm.url}/queues/bills`);
    await page.getByRole('button', { name: `${verb} all` }).click();
    await expect(dialog.getByRole('heading')).toHaveText(`${verb} 3 dead jobs of bills`);

    await killJobs(klamm, 'bills', ['d', 'e']);
    if (verb === 'Discard') await dialog.getByLabel('to confirm').fill('bills');
    await dialog.getByRole('button', { name: verb }).click();
    await expect(page.getByLabel('Result')).toContainText('3 dead jobs');
    expect(placesOfDead(klamm, 'bills')).toEqual(['0:3', '0:4']);
  });
}

test('a retry says that its job is gone, and a discard spares a new queue with the name', long, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  klamm.run(['queue', 'create', 'bills']);
  await killJobs(klamm, 'bills', ['a', 'b']);
  await page.goto(`${klamm.url}/queues/bills`);

  await page.getByRole('button', { name: 'Retry job 0:1' }).click();
  klamm.run(['queue', 'discard', 'bills', '0:1', '-y']);
  await dialog.getByRole('button', { name: 'Retry' }).click();
  await expect(page.getByLabel('Result')).toContainText(/no dead job 0:1|nothing was done/);

  const { version } = await (await page.request.get(`${klamm.url}/api/v1/queue/dead?name=bills`)).json() as { version: string };
  klamm.run(['queue', 'delete', 'bills', '-y']);
  klamm.run(['queue', 'create', 'bills']);
  await killJobs(klamm, 'bills', ['new']);
  const refusal = await page.request.post(`${klamm.url}/api/v1/queue/discard`, { data: { name: 'bills', ids: ['0:0'], seen: version } });
  expect(await refusal.text()).toContain('has changed since it was shown');
  expect(placesOfDead(klamm, 'bills')).toEqual(['0:0']);
});

test('a schedule that was replaced is shown again before it is removed', long, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const add = ['queue', 'schedule', 'add', 'bills', 'nightly', '--cron', '@daily', '--replace', '--value'];
  klamm.run(['queue', 'create', 'bills']);
  klamm.run([...add, 'old job']);
  await page.goto(`${klamm.url}/queues/bills`);
  await page.getByRole('button', { name: 'Remove schedule nightly' }).click();

  klamm.run([...add, 'new job']);
  await dialog.locator('form').dispatchEvent('submit');
  await expect(dialog).toContainText('new job');
  expect(klamm.run(['queue', 'schedule', 'list', 'bills'])).toContain('nightly');

  await acceptNewState(page);
  await dialog.getByRole('button', { name: 'Remove' }).click();
  await expect(page.getByText('No schedules')).toBeVisible();
});

test("an edit keeps a colleague's change, and a deletion asks again after one", long, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const file = join(klamm.dir, 'lines.txt');
  const config = { name: 'lines', 'connector.class': 'FileStreamSource', file, topic: 'lines' };
  writeFileSync(file, 'first\n');
  createConnector(klamm, config);
  await page.goto(`${klamm.url}/connectors/lines/configuration`);

  await page.getByRole('button', { name: 'Edit' }).click();
  await dialog.getByLabel('topic', { exact: true }).fill('rows');
  createConnector(klamm, { ...config, 'batch.size': '77' });
  await dialog.locator('form').dispatchEvent('submit');
  await expect(dialog.getByRole('row', { name: 'batch.size not set 77' })).toBeVisible();
  await inspect(page, 'connectors-conflict');
  await acceptNewState(page);
  await dialog.getByRole('button', { name: 'Save' }).click();
  await expect(dialog).toHaveCount(0);
  await expect(page.getByRole('table', { name: 'Configuration' })).toContainText(/batch.size77.*topicrows/);

  await page.getByRole('button', { name: 'Delete' }).click();
  createConnector(klamm, { ...config, topic: 'other' });
  await dialog.locator('form').dispatchEvent('submit');
  await expect(dialog.getByRole('row', { name: 'topic rows other' })).toBeVisible();
  expect(klamm.run(['connect', 'list'])).toContain('lines');
});

test('a view and a query that were replaced are shown again before they end', long, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  klamm.run(['sql', `CREATE STREAM a (n INT) WITH (kafka_topic = 'a', partitions = 1, value_format = 'JSON');
    CREATE VIEW few AS SELECT n FROM a; CREATE STREAM b AS SELECT n FROM a WHERE n > 1`]);

  for (const [path, verb, change, list] of [
    ['views', 'Drop', 'CREATE OR REPLACE VIEW few AS SELECT n FROM a WHERE n > 77', 'SHOW VIEWS'],
    ['queries', 'Terminate', 'CREATE OR REPLACE STREAM b AS SELECT n FROM a WHERE n > 77', 'SHOW QUERIES'],
  ] as const) {
    await page.goto(`${klamm.url}/sql/${path}`);
    await page.getByRole('button', { name: verb }).click();
    klamm.run(['sql', change]);
    await dialog.locator('form').dispatchEvent('submit');
    await expect(dialog).toContainText('n > 77');
    expect(klamm.json(['sql', list])).toHaveLength(1);

    await acceptNewState(page);
    await dialog.getByRole('button', { name: verb }).click();
    await expect(page.getByText(/^No (views|running queries) yet/)).toBeVisible();
  }
});

test('a reset deletes no state that has appeared since its dialog opened', long, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  klamm.run(['topic', 'create', 'orders', 'shop-totals-changelog']);
  klamm.run(['group', 'seek', 'shop', '--topic', 'orders', '--to', 'start', '--apply']);
  await page.goto(`${klamm.url}/streams/shop`);
  await page.getByRole('button', { name: 'Reset' }).click();
  await dialog.getByLabel('to confirm').fill('shop');

  klamm.run(['topic', 'create', 'shop-stock-changelog']);
  await dialog.locator('form').dispatchEvent('submit');
  await expect(dialog).toContainText('2 internal topics');
  await expect(dialog.getByRole('button', { name: 'Reset' })).toBeDisabled();
  expect(klamm.run(['topic', 'list', '-o', 'name'])).toContain('shop-stock-changelog');
});
