import { expect, inspect, markup, shownCommand, test } from '../fixtures';

test('an application shows its state, its topology, its stores and its tasks', async ({ page, idle: klamm }) => {
  const { ready } = await klamm.dev();
  await page.goto(`${klamm.url}/streams`);
  await expect(page.getByText('No applications yet')).toBeVisible();
  await inspect(page, 'streams-empty');

  klamm.run(['sql', '--server', ready.sql ?? '', `
    CREATE STREAM orders (region STRING) WITH (kafka_topic = 'orders', partitions = 2, value_format = 'JSON');
    CREATE TABLE totals AS SELECT region, count(*) AS n FROM orders
      WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 SECOND) GROUP BY region`]);
  const order = (partition: number, age: number): string =>
    JSON.stringify({ partition, timestamp: Date.now() - age, value: '{"region":"north"}' });
  klamm.run(['produce', 'orders', '-f', 'json'], `${order(0, 0)}\n${order(1, 0)}`);
  await expect(page.getByRole('row', { name: /TOTALS.*Running/ })).toBeVisible();
  await inspect(page, 'streams');
  await page.getByRole('link', { name: 'TOTALS' }).click();
  const graph = page.getByRole('figure', { name: 'Topology' });
  await expect(graph.locator('.processor').first()).toBeVisible();
  await expect(graph.getByRole('link', { name: /TOTALS/ }).last()).toBeVisible();
  await expect(page.getByRole('table', { name: 'Inputs' })).toContainText('/s');
  await expect(async () => {
    klamm.run(['produce', 'orders', '-f', 'json'], order(0, 3_600_000));
    await expect(page.getByRole('table', { name: 'Clocks' }).locator('td').nth(1)).toHaveText(/^[1-9]\d*$/, { timeout: 2000 });
  }).toPass();
  await expect(graph.locator('.store')).toHaveCount(1);
  // While the query lags, its explanation shows a command too, which never ends.
  const describe = await page.locator('.command code', { hasText: 'streams describe' }).innerText();
  expect(klamm.shell(describe)).toContain('changelog');
  await inspect(page, 'streams-topology');
  await page.getByRole('link', { name: 'Stores' }).click();
  await expect(page.getByRole('table', { name: 'Stores' })).toContainText('-changelog');
  await inspect(page, 'streams-stores');
  await page.getByRole('link', { name: 'Tasks' }).click();
  await expect(page.getByRole('table', { name: 'Tasks' })).toContainText('1_1');
  await inspect(page, 'streams-tasks');
  await page.goBack();
  await page.goBack();
  await graph.getByRole('link', { name: /orders$/ }).click();
  await expect(page).toHaveURL(/\/topics\/orders$/);
});

test('a stopped application shows its lag, and is reset', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'orders', 'shop-totals-changelog']);
  klamm.run(['produce', 'orders'], 'a\nb\nc\n');
  klamm.run(['group', 'seek', 'shop', '--topic', 'orders', '--to', 'start', '--apply']);
  await page.goto(`${klamm.url}/streams/shop`);
  await expect(page.getByText('0 members · lag 3 records')).toBeVisible();
  await expect(page.getByText('The brokers do not know this topology')).toBeVisible();
  await inspect(page, 'streams-classic');
  await page.getByRole('button', { name: 'Reset' }).click();
  const dialog = page.getByRole('dialog');
  klamm.shell(`${await shownCommand(dialog)} --dry-run`);
  await dialog.getByLabel('to confirm').fill('shop');
  await dialog.getByRole('button', { name: 'Reset' }).click();
  await expect(page.getByText('No applications yet')).toBeVisible();
  expect(klamm.run(['topic', 'list', '-o', 'name']).trim()).toBe('orders');
});

// No application here has markup in its names, so this test supplies the answer.
test('the names in a described topology stay text', { tag: '@long' }, async ({ page, klamm }) => {
  const nodes = [['topic', 'orders'], ['processor', 'KSTREAM-SOURCE-0000000000'], ['processor', markup], ['store', markup], ['topic', 'totals']];
  const graph = {
    described: true,
    nodes: nodes.map(([kind, name]) => ({ kind, name, subtopology: '0', changelog: '' })),
    edges: [[0, 1], [1, 2], [2, 3], [2, 4]].map(([from, to]) => ({ from, to })),
  };
  const inputs = [{ topic: 'orders', lag: '9007199254740993', lag_seconds: 90 }];
  const application = { group: markup, state: 'Stable', type: 'streams', lag: 0, members: [], internal_topics: [], topics: [] };
  await page.route('**/api/v1/application?*', (route) =>
    route.fulfill({ json: { ...application, inputs, graph, views: [] } }));
  await page.goto(`${klamm.url}/streams/${encodeURIComponent(markup)}`);
  await expect(page.getByRole('heading', { name: markup, level: 1 })).toBeVisible();
  await expect(page.locator('.store title')).toHaveText(markup);
  await expect(page.getByRole('table', { name: 'Inputs' })).toContainText('9,007,199,254,740,993');
  await inspect(page, 'streams-described');
});

test('a pool shows its views and their topics, and only a query that would start over is reset', {
  tag: '@long',
}, async ({ page, klamm }) => {
  klamm.run(['produce', 'orders'], '{"region":"eu"}\n{"region":"eu"}');
  const counts = 'AS SELECT region, count(*) AS n FROM orders GROUP BY region';
  klamm.run(['sql', `CREATE MATERIALIZED VIEW first ${counts}; CREATE MATERIALIZED VIEW second ${counts};
    CREATE TABLE whole ${counts}; SET 'auto.offset.reset' = 'latest'; CREATE TABLE recent ${counts}`]);

  await page.goto(`${klamm.url}/streams`);
  await expect(page.getByRole('row', { name: /POOL_first/ })).toContainText(/first and second/i);
  await page.getByRole('link', { name: /POOL_first/ }).click();
  await expect(page.getByRole('table', { name: 'Outputs' }).getByRole('link')).toHaveText([/first/i, /second/i]);
  await expect(page.getByRole('table', { name: 'Inputs' }).getByRole('link')).toHaveText(['orders']);
  await inspect(page, 'streams-pool');
  await expect(page.getByText('read nothing')).toHaveCount(0);

  for (const [name, text] of [[/POOL/, 'REBUILD'], [/recent/i, 'starts at the end'], [/whole/i, 'from the beginning']] as const) {
    await page.goto(`${klamm.url}/streams`);
    await page.getByRole('link', { name }).click();
    await page.getByRole('button', { name: 'Reset' }).click();
    await expect(page.getByRole('dialog')).toContainText(text);
  }

  const recent = /\w+_RECENT_\d+/.exec(klamm.run(['sql', 'SHOW QUERIES']))?.[0] ?? '';
  const group = klamm.run(['streams', 'list', '-o', 'name']).split('\n').find((name) => name.includes(recent)) ?? '';
  klamm.run(['sql', `PAUSE ${recent}`]);
  await expect.poll(() => klamm.shell(`klamm streams reset ${group} -y 2>&1 || true`)).toContain('starts at the end');

  await expect.poll(() => klamm.run(['sql', 'SELECT n FROM whole', '-o', 'jsonl'])).toMatch(/:2\}/);

  const query = /CTAS_WHOLE_\d+/.exec(klamm.run(['sql', 'SHOW QUERIES']))?.[0] ?? '';
  klamm.run(['sql', `PAUSE ${query}`]);
  await expect(page.getByText('0 members')).toBeVisible();
  await page.reload();
  await page.getByRole('button', { name: 'Reset' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('to confirm').fill((await dialog.getByRole('heading').innerText()).replace('Reset ', ''));
  await dialog.getByRole('button', { name: 'Reset' }).click();
  await expect(dialog).toHaveCount(0);

  klamm.run(['sql', `RESUME ${query}`]);
  klamm.run(['produce', 'orders'], '{"region":"eu"}');
  await expect.poll(() => klamm.run(['sql', 'SELECT n FROM whole', '-o', 'jsonl'])).toMatch(/:3\}/);
});
