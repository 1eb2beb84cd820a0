import { expect, logIn, test } from '../../fixtures';

const pages = [
  '', 'topics', 'topics/orders/partitions', 'topics/orders/groups', 'topics/orders/config', 'topics/orders/schema',
  'topics/orders/erasures', 'groups', 'groups/billing', 'groups/billing/rebalances', 'queues', 'queues/emails', 'transactions',
  'schemas', 'schemas/orders-value', 'connectors', 'tables', 'streams', 'sql', 'sql/queries', 'sql/views', 'nodes', 'nodes/1', 'tiers',
  'backups', 'mirrors', 'clients', 'teams', 'security',
];

/** If these fail, the page offers everything, and the cluster refuses what the user may not do. */
const offers = ['/session', '/allowed', '/pages/closed'];

test('each page shows the failure of each of its requests', { tag: '@long' }, async ({ page, klamm }) => {
  test.setTimeout(900_000);
  klamm.shell(`set -e
    klamm topic create orders
    seq 3 | klamm produce orders
    klamm group seek billing --topic orders --to start --apply
    klamm queue create emails
    echo '"string"' > value.avsc && klamm schema create orders-value value.avsc`);

  let broken = '';
  const asked = new Set<string>();
  await page.route('**/api/v1/**', async (route) => {
    const path = new URL(route.request().url()).pathname.replace('/api/v1', '');
    asked.add(path);
    if (path !== broken) return route.continue();
    return route.fulfill({ status: 422, json: { code: 'K1006', what: `Broken ${path}`, why: '', try: '' } });
  });

  for (const path of pages) {
    await test.step(`/${path}`, async () => {
      broken = '';
      await page.goto('about:blank');
      asked.clear();
      await page.goto(`${klamm.url}/${path}`);
      await expect(page.getByRole('heading', { level: 1 })).toBeVisible();
      await expect(page.getByLabel('Loading')).toHaveCount(0);

      const requests = [...asked].filter((request) => !offers.includes(request));
      expect(requests).not.toEqual([]);
      for (broken of requests) {
        await page.reload();
        await expect.soft(page.getByRole('main')).toContainText(`Broken ${broken}`);
      }
    });
  }
});

test('a logout that fails says so', { tag: '@long' }, async ({ page, idle: klamm }) => {
  await klamm.dev('--secure');
  klamm.shell('echo a-long-password > password && klamm user add ann --password file:password');
  await page.goto(klamm.url);
  await logIn(page, 'ann', 'a-long-password');

  await page.route('**/logout', (route) => route.abort(), { times: 1 });
  await page.getByRole('button', { name: 'Log out' }).click();
  await expect(page.getByLabel('Result')).toContainText('You are still logged in');

  await page.getByRole('button', { name: 'Log out' }).click();
  await expect(page.getByRole('button', { name: 'Log in' })).toBeVisible();
});
