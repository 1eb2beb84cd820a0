import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, inspect, logIn, test } from '../fixtures';

test('a user with few rights sees and does no more than the ACLs allow', async ({ page, context, idle: klamm }) => {
  await klamm.dev('--secure');
  klamm.run(['topic', 'create', 'orders', 'salaries', 'audit']);
  klamm.run(['produce', 'orders'], 'an order\n');
  klamm.run(['produce', 'audit'], 'an entry\n');
  klamm.run(['group', 'seek', 'payroll', '--topic', 'salaries', '--to', 'start', '--apply']);
  klamm.run(['user', 'add', 'reader', '--password', 'cmd:echo a long password']);
  klamm.run(['acl', 'grant', 'reader', 'read', 'topic:orders']);
  klamm.run(['acl', 'grant', 'reader', 'describe', 'topic:audit']);

  await page.goto(`${klamm.url}/topics`);
  await logIn(page, 'reader', 'wrong');
  await expect(page.getByRole('alert')).toContainText('did not accept');
  await inspect(page, 'login');
  await logIn(page, 'reader', 'a long password');
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['audit', 'orders']);
  expect(await context.cookies()).toMatchObject([{ httpOnly: true, secure: true, sameSite: 'Strict' }]);
  await page.getByRole('link', { name: 'Overview' }).click();
  await expect(page.getByText('2 topics · 2 partitions · 0 groups')).toBeVisible();
  await expect(page.getByRole('table', { name: 'Topics' }).locator('tbody tr')).toHaveText(['ordersRead', 'auditOnly describe']);
  await expect(page.getByLabel('Health').locator('> :not(details)')).toHaveText([/^You may not see the cluster's health/]);
  await inspect(page, 'overview-few-rights');
  const sections = page.getByLabel('Sections');
  await expect(sections.getByRole('link', { name: 'Nodes' })).toBeVisible();
  await expect(sections.getByRole('link', { name: /Connectors|Tiers|Backups|Mirrors|Clients|Teams|Security/ })).toHaveCount(0);
  await page.goto(`${klamm.url}/topics/audit`);
  await expect(page.getByLabel('Views').getByRole('link')).toHaveText(['Partitions', 'Groups', 'Jobs', 'Schema']);
  for (const path of ['topics/salaries', 'topics/audit/records', 'groups/payroll', 'security']) {
    await page.goto(`${klamm.url}/${path}`);
    await expect(page.getByRole('heading', { name: 'No permission' }), path).toBeVisible();
  }
  await inspect(page, 'no-permission');

  // A right that is revoked while its dialog is open.
  klamm.run(['acl', 'grant', 'reader', 'write', 'topic:orders']);
  await page.goto(`${klamm.url}/topics/orders?live=true`);
  await expect(page.getByRole('grid')).toContainText('an order');
  await page.getByRole('button', { name: 'Produce record' }).click();
  klamm.run(['acl', 'revoke', 'reader', 'write', 'topic:orders']);
  await page.getByRole('dialog').getByRole('button', { name: 'Produce' }).click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('acl grant reader write topic:orders');
  await page.keyboard.press('Escape');
  await expect(page.getByRole('button', { name: /Produce|Delete|Trim|Empty/ })).toHaveCount(0);
  klamm.run(['acl', 'grant', 'reader', 'read', 'topic:orders', '--deny']);
  await expect(page.getByRole('heading', { name: 'No permission' })).toBeVisible();

  klamm.run(['user', 'delete', 'reader', '-y']);
  await expect(page.getByRole('button', { name: 'Log in' })).toBeVisible({ timeout: 90_000 });
});

test('a page of another origin can neither read, change nor frame the console', async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'orders']);
  const other = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end('<p>Another application</p>')).listen(0, 'localhost');
  await once(other, 'listening');
  try {
    await page.goto(`http://localhost:${(other.address() as AddressInfo).port}`);
    const outcomes = await page.evaluate((api) => {
      const body = '{"name":"orders"}';
      const requests = [
        fetch(`${api}/topics`),
        fetch(`${api}/topic/delete`, { method: 'POST', body, headers: { 'Content-Type': 'application/json' } }),
        fetch(`${api}/topic/delete`, { method: 'POST', body, mode: 'no-cors' }),
      ];
      return Promise.all(requests.map((request) => request.then((response) => response.text()).catch(() => '')));
    }, `${klamm.url}/api/v1`);
    expect(outcomes).toEqual(['', '', '']);
    expect(klamm.run(['topic', 'list', '-o', 'name'])).toBe('orders\n');
    expect((await page.request.get(klamm.url)).headers()['content-security-policy']).toContain("frame-ancestors 'none'");
    expect((await page.request.get(`${klamm.url}/api/v1/topics`, { headers: { Host: 'rebound.example' } })).status()).toBe(403);
  } finally {
    other.close().closeAllConnections();
  }
});

test('a read-only console offers no change, and refuses one', { tag: '@long' }, async ({ page, idle: klamm }) => {
  await klamm.dev();
  await klamm.serve(klamm.brokers, '--read-only', '--override=cluster.name=production', '--override=cluster.colour=red');
  klamm.run(['produce', 'orders'], 'an order\n');
  await page.goto(`${klamm.url}/topics/orders`);
  await expect(page.getByRole('button', { name: 'Export' })).toBeVisible();
  await expect(page.getByRole('button', { name: /Produce|Delete/ })).toHaveCount(0);
  await expect(page.getByRole('banner')).toContainText('read-onlyproduction');
  await inspect(page, 'read-only');
  expect((await page.request.post(`${klamm.url}/api/v1/topic/delete`, { data: { name: 'orders' } })).status()).toBe(403);
});
