import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, exported, freePort, inspect, test } from '../fixtures';

test('a dead node, an offline partition, a failed connector and a stalled query are named', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  const health = page.getByRole('region', { name: 'Health' });
  const notes = page.getByRole('note');
  klamm.local(await freePort(3));
  const [worker, server] = await Promise.all([
    klamm.start(['connect', 'serve', '--listen=http://localhost:0', `--override=klamm.connect.allowed.paths=${klamm.dir}`]),
    klamm.start(['sql', 'serve', '--listen=http://localhost:0']),
  ]);
  const services = [`--connect=${worker?.ready.connect}`, `--sql=${server?.ready.sql}`];
  await klamm.serve(klamm.brokers, ...services);

  klamm.shell(`set -e
    klamm topic create orders -p 6 -r 3
    klamm topic create single -p 2 -r 1
    klamm partition move single:0 --to 2 --wait
    klamm partition move single:1 --to 1 --wait
    echo '{"n":"kept"}' | klamm produce single -p 0
    echo '{"n":"away"}' | klamm produce single -p 1
    klamm group seek billing --topic single --to start --apply
    klamm sql --server ${server?.ready.sql} "CREATE STREAM single (n STRING) WITH (kafka_topic = 'single', value_format = 'JSON');
      CREATE STREAM copy WITH (replicas = 3) AS SELECT n FROM single"`);

  await test.step('the tail goes on when a node dies', async () => {
    await page.goto(`${klamm.url}/topics/orders?live=true`);
    klamm.run(['produce', 'orders'], 'before\n');
    await expect(page.getByRole('grid')).toContainText('before');
    klamm.run(['local', 'kill', '1']);
    for (let partition = 0; partition < 6; partition++) klamm.run(['produce', 'orders', '-p', `${partition}`], 'after\n');
    await expect(page.getByRole('gridcell', { name: 'after' })).toHaveCount(6);
    await page.getByRole('link', { name: 'Partitions' }).click();
    await expect(page.getByText('Node 1 is out of sync')).toHaveCount(6);
    await inspect(page, 'topic-degraded');
  });

  await test.step('a topic with an offline partition shows the rest, and says so', async () => {
    await page.goto(`${klamm.url}/topics`);
    await page.getByLabel('Only problems').check();
    await expect(page.getByRole('row', { name: /^single/ })).toContainText(/no leader|offline/);
    await inspect(page, 'topics-degraded');
    await page.getByRole('link', { name: 'single' }).click();
    await expect(page.getByRole('grid')).toContainText('kept');
    await expect(notes.first()).toContainText('single/1 has no leader');
    await inspect(page, 'topic-offline');
    expect(await exported(page, 'JSON Lines')).toMatchObject({
      name: expect.stringContaining('incomplete'), text: expect.stringContaining('kept'),
    });
    expect(klamm.shell('klamm consume single -o start:end; echo $?')).toBe('{"n":"kept"}\n7\n');

    await page.goto(`${klamm.url}/groups/billing`);
    await expect(page.getByRole('main')).toContainText(/single.1.*(unknown|no leader)/s);
    await inspect(page, 'group-offline');
  });

  await test.step('the query that reads it is stalled', async () => {
    await page.goto(`${klamm.url}/sql/queries`);
    await expect(page.getByRole('row', { name: /COPY/ })).toContainText('Stalled');
    await inspect(page, 'sql-stalled');
    await page.goto(`${klamm.url}/streams`);
    await expect(page.getByRole('row', { name: /COPY/ })).toContainText('Stalled');
    await inspect(page, 'streams-stalled');
    await page.goto(`${klamm.url}/groups`);
    await expect(page.getByRole('row', { name: /COPY/ })).toContainText('Stuck');
    await inspect(page, 'groups-stuck');
  });

  await test.step('the overview names all of it', async () => {
    const file = join(klamm.dir, 'no', 'such', 'file');
    const broken = { name: 'broken', 'connector.class': 'FileStreamSink', topics: 'orders', file };
    writeFileSync(join(klamm.dir, 'broken.json'), JSON.stringify(broken));
    klamm.run(['connect', 'create', 'broken.json', '--url', worker?.ready.connect ?? '']);
    await page.goto(klamm.url);
    const problems = ['broker 1 is down', 'no leader: single/1', 'connector has failed: broken', /query \S*COPY.* stuck/i];
    for (const text of problems) await expect(health).toContainText(text);
    await expect(health.getByRole('list', { name: 'Effects' })).toContainText(/^Offline.*no leader: single.*silent.*out of sync: COPY/s);
    await expect(page.getByText('3 nodes · 1 down')).toBeVisible();
    await inspect(page, 'overview-degraded');
    await health.getByRole('link', { name: 'Show the topics' }).first().click();
    await expect(page.getByRole('table')).toContainText(/orders.*single.*__consumer_offsets/s);
    await page.goBack();
    await health.getByRole('link', { name: 'Show the connectors' }).click();
    await expect(page.getByRole('row', { name: /^broken/ })).toContainText(/failed/i);
  });

  await test.step('all is well after the repair', async () => {
    klamm.run(['connect', 'delete', 'broken', '-y', '--url', worker?.ready.connect ?? '']);
    klamm.run(['local', 'up']);
    await page.goto(klamm.url);
    await expect(health).toContainText(/The cluster (is healthy|works)/);
    await page.goto(`${klamm.url}/topics/single`);
    await expect(page.getByRole('grid')).toContainText('away');
    await expect(notes).toHaveCount(0);
  });
});
