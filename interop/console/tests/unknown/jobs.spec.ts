import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '../../fixtures';
import { createConnector, killJobs, placesOfDead, runSQL } from '../../jobs';
import { Klamm } from '../../klamm';

const long = { tag: '@long' };

test('without its worker and its SQL server, no page is empty or green', long, async ({ page, idle: klamm }) => {
  const services = new Klamm();
  try {
    await klamm.dev();
    const other = await services.dev();
    writeFileSync(join(services.dir, 'lines.txt'), 'first\n');
    createConnector(services, { name: 'lines', 'connector.class': 'FileStreamSource', file: join(services.dir, 'lines.txt'), topic: 'lines' });
    klamm.run(['sql', `CREATE STREAM a (n INT) WITH (kafka_topic = 'a', partitions = 1, value_format = 'JSON');
      CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM a`]);
    await klamm.serve(klamm.brokers, '--connect', other.ready.connect ?? '', '--sql', other.ready.sql ?? '');

    await page.goto(`${klamm.url}/connectors/lines`);
    await expect(page.locator('.page-head .status.good')).toBeVisible();
    await other.stop('SIGKILL');
    await expect(page.locator('.page-head')).toContainText('Its state is unknown');

    for (const path of ['connectors', 'sql/views', 'sql/queries', 'sql']) {
      await page.goto(`${klamm.url}/${path}`);
      await expect(page.getByText(/no (Connect worker|SQL server) answers|connection refused/i).first(), path).toBeVisible();
      await expect(page.getByText(/^No (connectors|views|running queries|streams, tables or topics) yet/)).toHaveCount(0);
    }
    await runSQL(page, 'SELECT 1');
    await expect(page.locator('.workbench > .stack').getByRole('alert')).toContainText('No SQL server answers');

    await page.goto(`${klamm.url}/streams`);
    await expect(page.getByRole('note')).toContainText('Some views may be missing');
    await page.getByRole('link', { name: /POOL_total/ }).click();
    await expect(page.getByText('Its views and outputs are unknown')).toBeVisible();
    await page.getByRole('button', { name: 'Reset' }).click();
    await expect(page.getByRole('dialog')).toContainText('cannot be reset here');
  } finally {
    await services.close();
  }
});

test('dead jobs that cannot be counted are not discarded, and a lost answer is no success', long, async ({ page, idle: klamm }) => {
  const dialog = page.getByRole('dialog');
  await klamm.dev();
  klamm.run(['queue', 'create', 'bills']);
  await killJobs(klamm, 'bills', ['a', 'b']);
  await page.goto(`${klamm.url}/queues/bills`);

  await page.route('**/queue/dead/count?*', (route) => route.abort());
  await page.getByRole('button', { name: 'Discard all' }).click();
  await dialog.getByLabel('to confirm').fill('bills');
  await expect(dialog.getByRole('alert')).toContainText('does not answer');
  await expect(dialog.getByRole('button', { name: 'Discard' })).toBeDisabled();
  await dialog.getByRole('button', { name: 'Cancel' }).click();

  await page.route('**/queue/retry', (route) => route.abort());
  await page.getByRole('button', { name: 'Retry job 0:0' }).click();
  await dialog.getByRole('button', { name: 'Retry' }).click();
  await expect(dialog).toContainText('may have been done');
  expect(placesOfDead(klamm, 'bills')).toHaveLength(2);
});

test('a connector with an unknown key starts only after its warning', long, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const file = join(klamm.dir, 'lines.txt');
  writeFileSync(file, 'first\n');
  await page.goto(`${klamm.url}/connectors`);
  await page.getByRole('button', { name: 'Create connector' }).first().click();
  await dialog.getByRole('button', { name: 'Paste a file' }).click();
  await dialog.getByLabel('Properties or JSON').fill(`name=lines\nconnector.class=FileStreamSource\nfile=${file}\ntopic=lines
    only.tables=5\nvalue.converter.basic.auth.user.info=me:secret`);
  await dialog.getByRole('button', { name: 'Fill in the form' }).click();
  await expect(dialog.locator('textarea.secret')).toHaveCount(1);
  await expect(dialog.locator('textarea.secret')).toHaveValue('me:secret');

  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(dialog.getByRole('note')).toContainText('Only.tables is unknown and ignored');
  await expect(dialog.getByRole('button', { name: 'Create anyway' })).toBeEnabled();
  expect(klamm.run(['connect', 'list', '-o', 'name'])).toBe('');

  await dialog.getByRole('button', { name: 'Remove only.tables' }).click();
  await dialog.getByRole('button', { name: 'Remove value.converter.basic' }).click();
  await dialog.getByRole('button', { name: 'Validate' }).click();
  await expect(dialog.getByText('The configuration is valid.')).toBeVisible();
  await expect(dialog.getByRole('alert')).toHaveCount(0);
});
