import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, inspect, markup, shownCommand, test } from '../fixtures';

test('a connector is created with validation, paused, resumed, restarted and deleted', async ({ page, klamm }) => {
  const name = `lines ${markup.replace('/', '')}`;
  const dialog = page.getByRole('dialog');
  const act = async (verb: string): Promise<void> => {
    await page.getByRole('button', { name: verb, exact: true }).click();
    klamm.shell(`${await shownCommand(dialog)} --dry-run`);
    await dialog.getByRole('button', { name: verb.split(' ')[0], exact: true }).click();
    await expect(dialog).toHaveCount(0);
  };
  writeFileSync(join(klamm.dir, 'lines.txt'), 'first\n');
  await page.goto(`${klamm.url}/connectors`);
  await expect(page.getByText('No connectors yet')).toBeVisible();
  await inspect(page, 'connectors-empty');

  await page.getByRole('button', { name: 'Create connector' }).first().click();
  await dialog.getByLabel('Name', { exact: true }).fill(name);
  await dialog.getByLabel('Plugin').selectOption({ label: 'FileStreamSourceConnector (source)' });
  await dialog.getByLabel('Another key').fill('tasks.max');
  await dialog.getByRole('button', { name: 'Add key' }).click();
  await dialog.getByLabel('tasks.max', { exact: true }).fill('many');
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(dialog.getByLabel('tasks.max', { exact: true })).toHaveAttribute('aria-invalid', 'true');
  await inspect(page, 'connectors-create');
  await dialog.getByRole('button', { name: 'Paste a file' }).click();
  await dialog.getByLabel('Properties or JSON').fill(`connector.class=FileStreamSource\nfile=${join(klamm.dir, 'lines.txt')}\ntopic=lines`);
  await dialog.getByRole('button', { name: 'Fill in the form' }).click();
  await expect(dialog.getByLabel('topic', { exact: true })).toHaveValue('lines');
  await dialog.getByRole('button', { name: 'Validate' }).click();
  await expect(dialog.getByText('The configuration is valid.')).toBeVisible();
  const [file] = await Promise.all([page.waitForEvent('download'), dialog.getByRole('button', { name: 'Download' }).click()]);
  writeFileSync(join(klamm.dir, file.suggestedFilename()), readFileSync(await file.path()));
  klamm.shell(`${await shownCommand(dialog)} --dry-run`);
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();

  const task = page.getByRole('table', { name: 'Tasks' });
  await expect(page.getByRole('heading', { name, level: 1 })).toBeVisible();
  await expect(task).toContainText('Running');
  await expect(page.getByRole('link', { name: 'lines', exact: true })).toBeVisible();
  await inspect(page, 'connectors-tasks');
  await act('Pause');
  await expect(task).toContainText('Paused');
  await act('Resume');
  await expect(task).toContainText('Running');
  await act('Restart task 0');
  await act('Restart');
  await act('Delete');
  await expect(page.getByText('No connectors yet')).toBeVisible();
});

test('a failed task shows its error, and an edit keeps the secret that the browser never gets', {
  tag: '@long',
}, async ({ page, klamm }) => {
  const secret = 'Bearer very-secret';
  const accepted: string[] = [];
  const endpoint = createServer((request, response) => {
    const known = request.url === '/right';
    if (known) accepted.push(request.headers.authorization ?? '');
    response.writeHead(known ? 200 : 400).end(markup);
  }).listen(0, '127.0.0.1').unref();
  await once(endpoint, 'listening');
  const url = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`;
  const answers: Promise<string>[] = [];
  page.on('response', (response) => answers.push(response.url().includes('/api/') ? response.text().catch(() => '') : Promise.resolve('')));
  klamm.run(['topic', 'create', 'orders']);
  klamm.run(['produce', 'orders'], 'first\n');
  writeFileSync(join(klamm.dir, 'hook.json'), JSON.stringify({
    name: 'hook',
    'connector.class': 'io.aiven.kafka.connect.http.HttpSinkConnector',
    topics: 'orders',
    'value.converter': 'StringConverter',
    'http.url': `${url}/wrong`,
    'http.authorization.type': 'static',
    'http.headers.authorization': secret,
    'max.retries': '0',
  }));
  klamm.run(['connect', 'create', 'hook.json']);

  await page.goto(`${klamm.url}/connectors`);
  await expect(page.getByRole('row', { name: /hook.*Task failed.*400/ })).toBeVisible();
  await inspect(page, 'connectors');
  await page.getByRole('link', { name: 'hook' }).click();
  await expect(page.getByRole('heading', { name: 'Error of task 0' })).toBeVisible();
  await inspect(page, 'connectors-failed');
  await page.getByRole('link', { name: 'Configuration' }).click();
  await expect(page.getByRole('row', { name: 'http.headers.authorization [hidden]' })).toBeVisible();
  await inspect(page, 'connectors-configuration');

  await page.getByRole('button', { name: 'Edit' }).click();
  await page.getByLabel('http.url', { exact: true }).fill(`${url}/right`);
  await inspect(page, 'connectors-edit');
  await page.getByRole('button', { name: 'Save' }).click();
  await expect.poll(() => accepted[0]).toBe(secret);
  expect((await Promise.all(answers)).join()).not.toContain('very-secret');
  endpoint.close();
});

test('a sink that has stopped at a bad record continues once its loss is accepted', async ({ page, klamm }) => {
  const out = join(klamm.dir, 'archive.txt');
  klamm.run(['topic', 'create', 'sales', '-p', '1']);
  klamm.run(['produce', 'sales'], '{broken\n"last"\n');
  writeFileSync(join(klamm.dir, 'archive.json'), JSON.stringify({
    name: 'archive',
    'connector.class': 'FileStreamSink',
    topics: 'sales',
    file: out,
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'false',
  }));
  klamm.run(['connect', 'create', 'archive.json']);

  const stops = page.getByRole('table', { name: 'Stopped jobs' });
  await page.goto(klamm.url);
  await expect(stops).toContainText('topic sales, partition 0, offset 0');
  await page.goto(`${klamm.url}/connectors/archive`);
  await stops.getByRole('button', { name: 'Accept loss of archive' }).click();

  const dialog = page.getByRole('dialog');
  await inspect(page, 'connectors-accept-loss');
  klamm.shell(`${await shownCommand(dialog)} --dry-run`);
  await dialog.getByRole('button', { name: 'Accept loss' }).click();

  await expect(stops).toHaveCount(0);
  await expect.poll(() => readFileSync(out, 'utf8')).toBe('last\n');
});
