import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, freePort, inspect, markup, test } from '../fixtures';

test('the history, clients, teams, tiers and backups are shown, and a topic is trimmed', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  const dialog = page.getByRole('dialog');
  await klamm.dev(
    `--override=admin.listener=localhost:${await freePort()}`, '--override=klamm.console.history.interval.ms=100',
    '--override=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    '--override=super.users=User:ANONYMOUS', '--tier', join(klamm.dir, 'store'),
  );
  klamm.run(['topic', 'create', 'orders', '-c', 'remote.storage.enable=true']);
  klamm.run(['produce', 'orders'], 'a\nb\nc\n');
  klamm.background(['consume', 'orders', '-g', 'billing', '-X', `client.id=${markup}`]);

  await test.step('clients', async () => {
    await page.goto(`${klamm.url}/clients?filter=injected`);
    await expect(page.getByRole('row', { name: /reads orders/ })).toContainText(markup);
    await inspect(page, 'clients');
  });

  await test.step('teams', async () => {
    klamm.run(['team', 'create', 'payments', '--no-login', '--partitions', '4']);
    klamm.run(['topic', 'create', 'payments.in', '-p', '3']);
    await page.getByRole('link', { name: 'Teams' }).click();
    await expect(page.getByRole('row', { name: /^payments/ })).toContainText('3 of 4');
    await inspect(page, 'teams');

    klamm.run(['topic', 'create', 'old-payments.x']);
    await page.getByRole('link', { name: '1 topic' }).click();
    await expect(page.getByRole('table', { name: 'Topics' }).getByRole('link')).toHaveText(['payments.in']);
  });

  await test.step('tiers', async () => {
    await page.getByRole('link', { name: 'Tiers' }).click();
    await expect(page.getByRole('main')).toContainText(join(klamm.dir, 'store'));
    await inspect(page, 'tiers');
  });

  await test.step('backups', async () => {
    klamm.run(['topic', 'alter', 'payments.in', '--set', 'klamm.backup.include=false']);
    const point = klamm.run(['backup', 'create', '-o', 'name']).trim();
    await page.getByRole('link', { name: 'Backups' }).click();
    await expect(page.getByRole('row', { name: point })).toContainText('Without the records of 1 topic');
    await inspect(page, 'backups');
  });

  await test.step('a trim has a preview', async () => {
    await page.goto(`${klamm.url}/topics/orders/partitions`);
    await page.getByRole('button', { name: 'Trim' }).click();
    await dialog.getByLabel('Delete the records before').fill('2');
    await expect(dialog).toContainText('up to 2 records');
    await inspect(page, 'topic-trim');
    await dialog.getByLabel('to confirm').fill('orders');
    await dialog.getByRole('button', { name: 'Trim topic' }).click();
    await expect(dialog).toBeHidden();
    expect(klamm.run(['consume', 'orders', '-o', 'start:end'])).toBe('c\n');
  });

  await test.step('a new page has the samples from before it', async () => {
    await page.goto(klamm.url);
    const chart = page.getByRole('figure', { name: 'Records written' });
    await expect(chart).toHaveAttribute('data-points', /^\d\d+$/, { timeout: 8000 }); // the page alone takes longer for ten
    await inspect(page, 'overview-history');
  });

  await test.step('a console under a prefix shows two clusters', async () => {
    const first = klamm.brokers;
    await klamm.dev();
    klamm.run(['produce', 'elsewhere'], 'far\n');
    writeFileSync(join(klamm.dir, 'console.properties'), `path.prefix=/tools/kafka
      cluster.name=first
      clusters.second.bootstrap.servers=${klamm.brokers}`);
    await klamm.serve(first, '--config=console.properties');
    const base = `${new URL(klamm.url).origin}/tools/kafka`;

    await page.goto(`${base}/topics`);
    await expect(page.getByRole('link', { name: 'orders' })).toHaveJSProperty('href', `${base}/topics/orders`);
    await page.getByLabel('Cluster', { exact: true }).selectOption('second');
    await page.getByRole('link', { name: 'Topics' }).click();
    await page.getByRole('link', { name: 'elsewhere' }).click();
    await page.reload();
    await expect(page).toHaveURL(`${base}/clusters/second/topics/elsewhere`);
    await expect(page.getByRole('grid')).toContainText('far');
    await inspect(page, 'second-cluster');
  });
});

test('a mirror is shown with its lag, its groups and its partitions', { tag: '@long' }, async ({ page, idle: klamm }) => {
  const from = await klamm.start(['dev', '--ephemeral', '--listen=localhost:0', '--override=admin.listener=', '--override=klamm.services=']);
  const source = `localhost:${from.ready.addr?.split(':').pop()}`;
  klamm.run(['topic', 'create', 'orders', '-p', '2', '-b', source]);
  klamm.run(['produce', 'orders', '-b', source], 'a\nb\nc\n');
  klamm.run(['consume', 'orders', '-g', 'billing', '-o', 'start', '-n', '2', '-b', source]);

  await klamm.dev();
  await page.goto(`${klamm.url}/mirrors`);
  await expect(page.getByRole('main')).toContainText('No mirrors yet');

  klamm.run(['mirror', 'create', 'old', '--standby=false', '--set', `bootstrap.servers=${source}`]);
  await expect(page.getByRole('row', { name: /^old/ })).toContainText('Copying');
  await inspect(page, 'mirrors');

  await page.getByRole('link', { name: 'old', exact: true }).click();
  await expect(page.getByRole('row', { name: /^billing/ })).toContainText('Yes');
  await expect(page.getByRole('main')).toContainText('A failover now loses nothing');
  await inspect(page, 'mirror');

  await page.getByRole('link', { name: 'orders' }).click();
  await expect(page.getByRole('table', { name: 'Partitions' }).getByRole('row')).toHaveCount(3);
  await inspect(page, 'mirror-topic');
});
