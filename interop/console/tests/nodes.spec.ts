import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, freePort, inspect, markup, shownCommand, test } from '../fixtures';
import type { Klamm, Server } from '../klamm';

/** Starts three nodes and a console. The third node has markup as its rack. */
async function startCluster(klamm: Klamm): Promise<Server[]> {
  const first = await freePort(6);
  const addresses = Array.from({ length: 6 }, (_, i) => `127.0.0.1:${first + i}`);
  const nodes = await Promise.all(
    ['east', 'west', markup].map((rack, i) => {
      const file = join(klamm.dir, `${i + 1}.properties`);
      writeFileSync(file, [
        `node.id=${i + 1}`, 'process.roles=broker,controller', 'controller.listener.names=CONTROLLER', 'admin.listener=', `broker.rack=${rack}`,
        `listeners=PLAINTEXT://${addresses[i]},CONTROLLER://${addresses[i + 3]}`, `log.dirs=${join(klamm.dir, String(i + 1))}`,
        `controller.quorum.bootstrap.servers=${addresses.slice(3).join(',')}`,
      ].join('\n'));
      return klamm.start(['server', '--config', file]);
    }),
  );
  await klamm.serve(addresses.slice(0, 2).join(','));
  await expect.poll(() => (klamm.json(['node', 'list']) as { fenced: boolean }[]).filter((node) => !node.fenced).length).toBe(3);
  return nodes;
}

test('a node is drained after a preview of the plan', async ({ page, idle: klamm }) => {
  await startCluster(klamm);
  await page.goto(`${klamm.url}/nodes/placement`);
  await expect(page.getByText('No topics yet')).toBeVisible();
  await inspect(page, 'nodes-placement-empty');
  klamm.run(['topic', 'create', 'orders', '-p', '6', '-r', '2']);
  klamm.run(['topic', 'create', 'payments', '-p', '3', '-r', '3']);
  klamm.run(['produce', 'orders'], `${'order '.repeat(100)}\n`.repeat(2000));
  await expect(page.getByRole('row', { name: /^orders 6/ }).getByRole('link', { name: '4 replicas' })).toHaveCount(3);
  await inspect(page, 'nodes-placement');

  await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Nodes' }).click();
  await expect(page.getByRole('row', { name: /^Node 3/ })).toContainText(markup);
  await inspect(page, 'nodes');
  await page.getByRole('link', { name: 'Node 3' }).click();
  await expect(page.getByRole('table', { name: 'Partitions' }).getByRole('row')).toHaveCount(1 + 4 + 3);
  await inspect(page, 'node');
  await page.getByRole('link', { name: 'Disks' }).click();
  await expect(page.getByRole('row', { name: /Online/ })).toContainText(join(klamm.dir, '3'));
  await inspect(page, 'node-disks');
  await page.getByRole('link', { name: 'Configuration' }).click();
  await expect(page.getByRole('row', { name: /^broker.rack/ })).toContainText(markup);
  await inspect(page, 'node-configuration');
  await page.getByLabel('Filter keys').fill('retention.bytes');
  await page.getByLabel('Show defaults').check();
  await page.reload();
  await expect(page.getByRole('row', { name: /^log.retention.bytes/ })).toContainText('default');

  // payments has a replica on every node, so there is no plan until it may have fewer.
  await page.getByRole('button', { name: 'Drain node 3' }).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('alert')).toContainText('no other node is left for 3 partitions');
  await expect(dialog.getByRole('button', { name: 'Drain', exact: true })).toBeDisabled();
  await dialog.getByLabel('Drop replicas').check();
  await expect(dialog.getByText('The plan moves 7 partitions')).toBeVisible();
  await expect(dialog).toContainText(`On cluster ${klamm.brokers.split(',')[0]}`);
  const planned = JSON.parse(klamm.shell(`${await shownCommand(dialog)} --dry-run -o json`)) as { to: number[] }[];
  await expect(dialog.locator('tbody td:nth-child(4)')).toHaveText(planned.map((move) => move.to.join(', ')));
  await inspect(page, 'node-drain');
  await dialog.getByLabel('Limit per second').fill('fast');
  await dialog.getByRole('button', { name: 'Drain', exact: true }).click();
  await expect(dialog.getByRole('alert')).toContainText('"fast" is not a size');
  await dialog.getByLabel('Limit per second').clear();
  await dialog.getByRole('button', { name: 'Drain', exact: true }).click();
  await expect(page.getByText('Drained', { exact: true })).toBeVisible();
  expect(klamm.json(['partition', 'list', '--on', '3'])).toEqual([]);
  await page.getByRole('link', { name: 'Partitions' }).click();
  await inspect(page, 'node-empty');

  await page.getByRole('button', { name: 'Undrain node 3' }).click();
  await dialog.getByRole('button', { name: 'Undrain' }).click();
  await expect(page.getByText('Up', { exact: true })).toBeVisible();
});

test('the balancer shows its loads, its moves and a stall, and can be paused', {
  tag: '@long',
}, async ({ page, idle: klamm }) => {
  const nodes = await startCluster(klamm);
  const settings = ['interval.ms=200', 'throttle.bytes.per.second=10000', 'heal.broker.failure.threshold.ms=1000'];
  klamm.run(['cluster', 'config', ...settings.flatMap((setting) => ['--set', `klamm.balancer.${setting}`])]);
  klamm.run(['topic', 'create', 'orders', '-p', '3', '-r', '2']);
  await page.goto(`${klamm.url}/nodes/balancer`);
  const state = page.getByRole('region', { name: 'State' });
  await expect(state).toContainText('Ready');
  await expect(page.getByRole('row', { name: /^Node 3/ })).toContainText('2 +0 %');

  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Pause the balancer' }).click();
  expect(await shownCommand(dialog)).toContain('cluster balancer pause');
  await dialog.getByRole('button', { name: 'Pause', exact: true }).click();
  await expect(state).toContainText('Paused');
  expect(klamm.json(['cluster', 'balancer'])).toMatchObject({ state: 'off', paused: true });
  await inspect(page, 'nodes-balancer-paused');

  // orders is rebuilt slowly, and payments has no other node to go to.
  klamm.run(['topic', 'create', 'payments', '-p', '1', '-r', '3']);
  klamm.run(['produce', 'orders'], Array.from({ length: 3000 }, () => `${randomBytes(7500).toString('base64')}\n`).join(''));
  await nodes[2]?.stop('SIGKILL');
  await page.getByRole('button', { name: 'Resume the balancer' }).click();
  await dialog.getByRole('button', { name: 'Resume', exact: true }).click();
  await expect(state).toContainText('Stalled');
  await expect(page.getByRole('table', { name: 'Goals' })).toContainText('payments/0');
  await expect(page.getByRole('table', { name: 'Moves' })).toContainText('rebuild');
  await inspect(page, 'nodes-balancer');

  await page.goto(klamm.url);
  await expect(page.getByRole('region', { name: 'Health' })).toContainText('Balancer: stalled');
});

test('a move to a node that has died waits, and can be canceled', { tag: '@long' }, async ({ page, idle: klamm }) => {
  const nodes = await startCluster(klamm);
  klamm.run(['topic', 'create', 'orders', '-p', '3', '-r', '2']);
  klamm.run(['partition', 'move', 'orders:0', '--to', '1,2', '--wait']);
  await page.goto(`${klamm.url}/nodes/moves`);
  await expect(page.getByText('No partitions are moving')).toBeVisible();
  await inspect(page, 'nodes-moves-empty');

  await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'Nodes' }).click();
  await nodes[2]?.stop('SIGKILL');
  await expect(page.getByRole('row', { name: /^Node 3/ })).toContainText('Down');
  await inspect(page, 'nodes-down');
  await page.goto(`${klamm.url}/nodes/3?problems=true`);
  await expect(page.getByText('serves no clients')).toBeVisible();
  await expect(page.getByRole('row', { name: /Out of sync/ }).first()).toBeVisible();
  await inspect(page, 'node-down');

  klamm.run(['partition', 'move', 'orders:0', '--to', '1,3']);
  await page.goto(`${klamm.url}/nodes/moves`);
  await expect(page.getByRole('row', { name: /^orders 0/ })).toContainText('Waits: broker 3 is down');
  await inspect(page, 'nodes-moves');
  await page.getByRole('button', { name: 'Cancel the move of orders/0' }).click();
  expect(klamm.shell(`${await shownCommand(page.getByRole('dialog'))} --dry-run -o name`)).toBe('orders/0\n');
  await page.getByRole('button', { name: 'Stop the move' }).click();
  await expect(page.getByText('No partitions are moving')).toBeVisible();
  expect(klamm.json(['partition', 'list', 'orders:0'])).toMatchObject([{ replicas: [1, 2] }]);

  await page.goto(`${klamm.url}/nodes/7`);
  await expect(page.getByText('Node 7 not found')).toBeVisible();
});
