import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Locator, Page } from '@playwright/test';
import { test as base, expect, freePort, inspect, logIn } from '../fixtures';
import type { Klamm } from '../klamm';
import { Provider, resource } from '../provider';

const test = base.extend<{ provider: Provider }>({
  // oxlint-disable-next-line no-empty-pattern -- Playwright reads the pattern
  provider: async ({}, provide) => {
    const provider = new Provider();
    provider.accounts.set('ann', ['support', 'payments-devs']);
    await provide(provider);
    provider.close();
  },
});

function clientSettings({ issuer }: Provider): string[] {
  return [
    `oidc.issuer.url=${issuer}`,
    'oidc.client.id=console',
    `oidc.parameter.resource=${resource}`,
    'oidc.parameter.prompt=consent',
  ];
}

/** Starts a cluster in which the group support reads the topic of a team. */
async function startCluster(klamm: Klamm, { issuer }: Provider, consoleSettings: string[] = []): Promise<void> {
  const settings = [
    'sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER',
    `sasl.oauthbearer.jwks.endpoint.url=${issuer}/jwks`,
    `sasl.oauthbearer.expected.issuer=${issuer}`,
    'sasl.oauthbearer.expected.audience=kafka',
    'klamm.sasl.oauthbearer.groups.claim.name=groups',
    ...consoleSettings.map((setting) => `klamm.console.${setting}`),
  ];
  await klamm.dev('--secure', ...settings.map((setting) => `--override=${setting}`));

  klamm.shell(`set -e
    klamm team create payments --no-login --group payments-devs
    klamm acl grant Group:support read topic:payments.orders
    klamm topic create payments.orders salaries
    echo first | klamm produce payments.orders`);
}

async function startAll(klamm: Klamm, provider: Provider): Promise<void> {
  const url = `https://localhost:${await freePort()}`;
  await provider.start(url);
  await startCluster(klamm, provider, [`listeners=${url}`, ...clientSettings(provider)]);
}

function button(page: Page, name: string | RegExp): Locator {
  return page.getByRole('button', { name });
}

async function signOn(page: Page, atProvider?: () => Promise<unknown>): Promise<void> {
  await button(page, 'Log in with single sign-on').click();
  await page.getByLabel('Account').fill('ann');
  await atProvider?.();
  await button(page, 'Continue').click();
}

async function isAllowed(page: Page, klamm: Klamm, action: string, name = ''): Promise<unknown> {
  return (await page.request.get(`${klamm.url}/api/v1/allowed`, { params: { action, name } })).json();
}

test('only a valid login at the provider begins a session, which follows its groups', async ({
  page, context, provider, idle: klamm,
}) => {
  await startAll(klamm, provider);
  const view = `${klamm.url}/topics/payments.orders?live=true`;
  const alert = page.getByRole('alert');
  await page.goto(view);

  await test.step('a wrong state', async () => {
    await signOn(page, async () => {
      const attempt = (await context.cookies()).find(({ name }) => name.startsWith('klamm_login'));
      await context.addCookies([{ ...attempt!, value: 'ofAnotherBrowser' }]);
    });
    await expect(alert).toContainText('its state is unknown');
  });

  await test.step('a wrong audience', async () => {
    provider.claims = { aud: 'shop' };
    await signOn(page);
    await expect(alert).toContainText(/cluster did not accept.*audience/);
    await inspect(page, 'login-openid-refused');
  });

  await test.step('an expired token', async () => {
    provider.claims = { exp: Math.floor(Date.now() / 1000) - 5 };
    await signOn(page);
    await expect(alert).toContainText('a token that has expired');
    expect((await page.request.get(`${klamm.url}/api/v1/topics`)).status()).toBe(401);
  });

  await test.step('a valid login returns to its view, and leaves no token in the browser', async () => {
    provider.claims = {};
    await signOn(page);
    await expect(page.getByRole('grid')).toContainText('first');
    await expect(page).toHaveURL(view);
    await expect(page.getByTitle('User:ann')).toBeVisible();
    await expect(button(page, 'Produce record')).toBeVisible();

    const session = await (await page.request.get(`${klamm.url}/api/v1/session`)).text();
    const kept = JSON.stringify([session, await context.storageState(), await page.evaluate('({ ...sessionStorage })')]);
    expect(provider.tokens.filter((token) => kept.includes(token))).toEqual([]);
  });

  await test.step('the first page shows what the groups allow', async () => {
    await page.getByRole('link', { name: 'Overview' }).click();
    await expect(page.getByRole('table', { name: 'Topics' }).locator('tbody tr')).toHaveText(['payments.ordersRead and write']);
    await expect(page.getByLabel('Health').locator('> :not(details)')).toHaveText([/^You may not see the cluster's health/]);
  });

  await test.step('a removed group takes its rights along', async () => {
    provider.accounts.set('ann', ['support']);
    await expect.poll(() => isAllowed(page, klamm, '/records/produce', 'payments.orders')).toBe(false);

    const data = { topic: 'payments.orders', line: '{"value":"v"}', raw: true };
    await expect.poll(async () => (await page.request.post(`${klamm.url}/api/v1/records/produce`, { data })).status()).toBe(403);
  });
});

test('a session outlasts its tokens and an outage of the provider, but not a refusal', {
  tag: '@long',
}, async ({ page, provider, idle: klamm }) => {
  await startAll(klamm, provider);
  await page.goto(`${klamm.url}/topics/payments.orders?live=true`);
  await inspect(page, 'login-openid');

  provider.down = true;
  await button(page, 'Log in with single sign-on').click();
  await expect(page.getByRole('alert')).toContainText('provider is not available');
  provider.down = false;
  await signOn(page);

  await test.step('the tail and the services get the new tokens', async () => {
    await expect.poll(() => provider.refreshes).toBeGreaterThan(3);
    klamm.run(['produce', 'payments.orders'], 'second\n');
    await expect(page.getByRole('grid')).toContainText('second');
    await inspect(page, 'topic-of-own-team');

    expect((await page.request.get(`${klamm.url}/api/v1/sql/queries`)).status()).toBe(200);
    expect(await isAllowed(page, klamm, '/subject/register', 'payments.orders-value')).toBe(true);
    expect(await isAllowed(page, klamm, '/subject/register', 'salaries-value')).toBe(false);
    expect(await isAllowed(page, klamm, '/connector/save')).toBe(false);
  });

  await test.step('an outage', async () => {
    const outage = page.getByText(/Connection lost.*provider is not available/);
    provider.down = true;
    await expect(outage).toBeVisible();

    provider.down = false;
    await expect(outage).toBeHidden();
    klamm.run(['produce', 'payments.orders'], 'third\n');
    await expect(page.getByRole('grid')).toContainText('third');
  });

  await test.step('the buttons and the open tail follow the groups', async () => {
    provider.accounts.set('ann', ['support']);
    await expect(button(page, /Produce|Delete|Trim|Empty/)).toHaveCount(0);
    await expect(page.getByText('Live: 0 new records')).toBeVisible(); // it has started again
    await inspect(page, 'topic-without-actions');
    provider.accounts.set('ann', []);
    await expect(page.getByRole('heading', { name: 'No permission' })).toBeVisible();
  });

  await test.step('a refusal', async () => {
    provider.accounts.delete('ann');
    await expect(page.getByText('Your session has ended.')).toBeVisible();
  });

  await test.step('an operator with a password sees the groups', async () => {
    await page.goto(`${klamm.url}/teams`);
    await button(page, 'Use a password').click();
    await logIn(page, 'admin', readFileSync(join(klamm.dir, 'klamm-secure/clients/password'), 'utf8').trim());
    await expect(page.getByRole('row', { name: /^payments/ })).toContainText('payments-devs');
    await inspect(page, 'teams-groups');

    await page.goto(`${klamm.url}/security/explain?principal=ann&operation=read&resource=topic:payments.orders`);
    await page.getByLabel('Member of').fill('sales; support');
    await button(page, 'Explain').click();
    await expect(page.getByLabel('Answer')).toContainText('is in group support');
    await inspect(page, 'explain-group');
  });
});

test('a confidential client logs in and out behind a proxy with a prefix', {
  tag: '@long',
}, async ({ page, provider, idle: klamm }) => {
  const proxy = createServer((request, response) => {
    const { method, headers } = request;
    const inner = forward(new URL(request.url?.replace('/kafka', '') ?? '', klamm.url), { method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    request.pipe(inner.on('error', () => response.destroy()));
  });
  await once(proxy.listen(0, 'localhost'), 'listening');

  try {
    const url = `http://localhost:${(proxy.address() as AddressInfo).port}/kafka`;
    provider.seconds = 600;
    await provider.start(url, 'a+secret/=');
    await startCluster(klamm, provider);

    const settings = [...clientSettings(provider), 'oidc.client.secret=a+secret/=', 'path.prefix=/kafka'];
    writeFileSync(join(klamm.dir, 'console.properties'), settings.join('\n'));
    await klamm.serve(klamm.brokers, '--config=console.properties');

    await page.goto(`${url}/login/callback?code=guessed&state=guessed`);
    await expect(page.getByRole('alert')).toContainText('its state is unknown');
    await page.goto(`${url}/topics`);
    await signOn(page);
    await expect(page.getByRole('table').getByRole('link')).toHaveText(['payments.orders']);

    await button(page, 'Log out').click();
    await expect(button(page, 'Log in with single sign-on')).toBeVisible();
    await expect.poll(() => provider.revocations).toBe(1);
  } finally {
    proxy.close().closeAllConnections();
  }
});
