import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Locator, Page } from '@playwright/test';
import { test as base, expect, freePort, inspect } from '../../fixtures';
import type { Klamm } from '../../klamm';
import { noise } from '../../operations';
import { Store } from '../../store';

const test = base.extend<{ store: Store }>({
  store: async ({ idle }, provide) => {
    const store = new Store(join(idle.dir, 'minio'), await freePort());
    await store.start();
    await provide(store);
    await store.kill();
  },
});

test.use({ timezoneId: 'Europe/Berlin' });

async function startNode(klamm: Klamm, store: Store): Promise<void> {
  const port = await freePort(2);
  writeFileSync(join(klamm.dir, 'node.properties'), [
    'node.id=1', 'process.roles=broker,controller', 'controller.listener.names=CONTROLLER', 'admin.listener=', 'log.dirs=data',
    `listeners=PLAINTEXT://localhost:${port},CONTROLLER://localhost:${port + 1}`,
    `controller.quorum.bootstrap.servers=localhost:${port + 1}`,
    ...store.settings,
  ].join('\n'));
  await klamm.start(['server', '--config', 'node.properties']);
  await klamm.serve(`localhost:${port}`);
}

function fact(page: Page, label: string): Locator {
  return page.locator('.facts div').filter({ has: page.getByText(label, { exact: true }) }).locator('dd');
}

test('backups and tiers say what they know while the object store is up, down and back', {
  tag: '@long',
}, async ({ page, store, idle: klamm }) => {
  const main = page.getByRole('main');
  const archive = page.getByRole('row', { name: /^archive/ });
  await startNode(klamm, store);
  klamm.run(['topic', 'create', 'clicks', '-c', 'klamm.backup.include=false']);
  klamm.run(['topic', 'create', 'archive', '-p', '1', '-c', 'remote.storage.enable=true', '-c', 'segment.bytes=1048576']);
  klamm.run(['produce', 'archive'], noise(300));

  await test.step('up', async () => {
    await page.goto(`${klamm.url}/tiers`);
    await expect(archive).toContainText('Working');
    await expect(fact(page, 'In the store')).toContainText('MiB');

    klamm.run(['backup', 'create', '--name', 'before-upgrade', '--keep', '90d']);
    await page.getByRole('link', { name: 'Backups' }).click();
    await expect(page.getByRole('row', { name: /before-upgrade/ })).toContainText(/Until \d{4}-.*\+0[12]:00/);
    await expect(fact(page, 'Left out')).toHaveText('clicks');
    await inspect(page, 'backups-named');
  });

  await test.step('down', async () => {
    await store.kill();
    klamm.run(['produce', 'archive'], noise(300));
    await page.reload();
    await expect(main).toContainText('The restore points are unknown');
    await expect(fact(page, 'Left out')).toHaveText('1 topic');
    await expect(main).not.toContainText('0 restore points');
    await inspect(page, 'backups-down');

    await page.getByRole('link', { name: 'Tiers' }).click();
    await expect(archive).toContainText(/upload/i);
    await expect(archive).not.toContainText('Working');
    await inspect(page, 'tiers-down');
  });

  await test.step('back', async () => {
    await store.start();
    await expect(archive).toContainText('Working');
    await page.getByRole('link', { name: 'Backups' }).click();
    await expect(fact(page, 'Left out')).toHaveText('clicks');
  });
});

test('a dead node shows its worst effect first, and nothing is promised that cannot be done', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  await klamm.serve(klamm.local(await freePort(3)));
  klamm.shell(`set -e
    klamm topic create orders -p 3 -r 3
    klamm topic create logs -p 1 -r 1
    klamm partition move logs:0 --to 3 --wait
    klamm cluster config --set klamm.balancer.interval.ms=200
    klamm local kill 3`);

  await page.goto(klamm.url);
  const effects = page.getByRole('list', { name: 'Effects' }).getByRole('listitem');
  await expect(effects.first()).toContainText(/^Offline partitions: .*no leader: logs.0/);
  await expect(effects.last()).toContainText('Disk space (unknown): broker 3');
  await expect(effects.filter({ hasText: 'Balancer (warning)' })).toContainText('of node 3 cannot be rebuilt');
  await inspect(page, 'overview-dead-node');

  await page.goto(`${klamm.url}/nodes/balancer`);
  await expect(page.getByRole('region', { name: 'State' }).locator('.status.warning')).toContainText('cannot be rebuilt');

  await page.goto(`${klamm.url}/nodes/3/configuration`);
  await expect(page.getByRole('main')).toContainText(/1 partition without a leader.*The configuration is unknown/s);
  await page.getByRole('button', { name: 'Drain node 3' }).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('alert')).toContainText('tick the box');
  await dialog.getByLabel('Drop replicas').check();
  await expect(dialog.getByRole('note')).toContainText(/no leader to copy from.*logs.0/);
  await dialog.getByRole('button', { name: 'Drain', exact: true }).click();

  await page.getByRole('link', { name: 'See what is moving' }).click();
  await expect(page.getByRole('main')).toContainText(/logs.*no leader to copy from/s);
  await inspect(page, 'nodes-moves-stalled');
});

test('a mirror names the topics that it excludes, and is unknown once its service is silent', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  const from = await klamm.dev('--override=klamm.services=');
  const source = `localhost:${from.ready.addr?.split(':').pop()}`;
  klamm.run(['topic', 'create', 'orders', 'audit']);

  await klamm.dev('--override=klamm.services=console');
  const service = await klamm.start(['mirror', 'serve', '--listen=http://localhost:0']);
  klamm.run(['mirror', 'create', 'old', '--topics', 'orders', '--set', `bootstrap.servers=${source}`]);
  await page.setViewportSize({ width: 1280, height: 800 });
  await page.goto(`${klamm.url}/mirrors/old`);
  await expect(page.getByRole('main')).toContainText('lacks the excluded topic audit');
  expect(klamm.run(['mirror', 'describe', 'old'])).toContain('lacks the excluded topic audit');

  await page.getByLabel('Sections').getByRole('link', { name: 'Mirrors' }).click();
  const row = page.getByRole('row', { name: /^old/ });
  await expect(row).toContainText('Copying');
  await service.stop('SIGKILL');
  await expect(row).toContainText('Unknown: the service has not reported');
  await expect(row).not.toContainText('None');
  expect(await page.locator('.table').evaluate((table) => table.scrollWidth - table.clientWidth)).toBe(0);
  await inspect(page, 'mirrors-silent');
});

test('a page whose request fails shows the failure, and no empty list', { tag: '@long' }, async ({ page, klamm }) => {
  const json = { code: 'K1001', what: 'the broker is confused', why: '', try: '' };
  await page.route(/api.v1.(health|nodes|moves|balancer|users|acls|quotas|backups|tiers|mirrors|teams|clients)\b/,
    (route) => route.fulfill({ status: 422, json }));

  const paths = [
    '', 'nodes', 'nodes/placement', 'nodes/moves', 'nodes/balancer', 'security/users', 'security/acls', 'security/quotas',
    'backups', 'tiers', 'mirrors', 'teams', 'clients',
  ];
  for (const path of paths) {
    await page.goto(`${klamm.url}/${path}`);
    await expect(page.getByRole('main').getByRole('alert').first(), path).toContainText('The broker is confused');
    await expect(page.getByRole('main'), path).not.toContainText(/healthy|No (partition|user|ACL|quota|restore|tiered|mirror|team)/);
  }
});
