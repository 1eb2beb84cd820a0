import { expect, freePort, inspect, logIn, markup, shownCommand, test } from '../fixtures';
import { logInAsOperator, noise, operatorPassword } from '../operations';

test('a user is created, and loses the login when deleted', {
  tag: '@long',
}, async ({ page, browser, idle: klamm }) => {
  await logInAsOperator(page, klamm);
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Create user' }).click();
  await dialog.getByLabel('Name').fill('operator');
  await dialog.getByLabel('Password').fill('other horse');
  await dialog.getByLabel('Repeat it').fill('other horse');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await expect(dialog.getByRole('alert')).toContainText('exists already');
  await dialog.getByLabel('Name').fill(markup);
  const command = await shownCommand(dialog);
  expect(command).not.toContain('horse');
  expect(klamm.shell(`${command} --dry-run 2>&1`)).toContain(`would create user ${markup} for`);
  await inspect(page, 'security-create-user');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await expect(page.getByRole('table', { name: 'Users' })).toContainText(markup);
  await inspect(page, 'security-users');

  const other = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  await other.goto(`${klamm.url}/security`);
  await logIn(other, markup, 'other horse');
  await expect(other.getByRole('heading', { name: 'No permission' })).toBeVisible();
  await expect(other.getByRole('button', { name: 'Create user' })).toHaveCount(0);
  const data = { user: 'intruder', password: 'intruder' };
  const refusal = await other.request.post(`${klamm.url}/api/v1/users/create`, { data });
  expect(await refusal.text()).toContain('CLUSTER_AUTHORIZATION_FAILED');

  await page.getByRole('link', { name: markup }).click();
  await expect(page.getByText('No ACL names this user')).toBeVisible();
  await inspect(page, 'security-user');
  await page.getByRole('button', { name: `Delete ${markup}` }).click();
  await expect(dialog).toContainText('On cluster');
  await expect(dialog.getByRole('button', { name: 'Delete' })).toBeDisabled();
  await dialog.getByLabel('to confirm').fill(markup);
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByRole('table', { name: 'Users' })).not.toContainText(markup);
  await other.reload();
  await logIn(other, markup, 'other horse');
  await expect(other.getByRole('alert')).toContainText('did not accept');
  await other.context().close();

  await page.getByRole('button', { name: 'Change password of operator' }).click();
  for (const label of ['Password', 'Repeat it']) await dialog.getByLabel(label, { exact: true }).fill('new horse');
  await dialog.getByRole('button', { name: 'Change password' }).click();
  await logIn(page, 'operator', operatorPassword);
  await expect(page.getByRole('alert').filter({ hasText: 'did not accept' })).toBeVisible();
  await logIn(page, 'operator', 'new horse');
  await expect(page.getByRole('table', { name: 'Users' })).toBeVisible();
});

test('a denied access is explained, granted and revoked', async ({ page, idle: klamm }) => {
  await logInAsOperator(page, klamm);
  const dialog = page.getByRole('dialog');
  await page.getByRole('link', { name: 'ACLs' }).click();
  await expect(page.getByText('No ACLs yet')).toBeVisible();
  await inspect(page, 'security-acls-empty');

  await page.getByRole('link', { name: 'Why was access denied?' }).click();
  await inspect(page, 'security-explain-empty');
  await page.getByLabel('Principal').fill(markup);
  await page.getByLabel('Resource').selectOption('Group');
  await page.getByLabel('Operation').selectOption('read');
  await page.getByLabel('Name').fill(markup);
  await page.getByRole('button', { name: 'Explain' }).click();
  await page.reload();
  await expect(page.getByLabel('Answer')).toContainText(`User:${markup} may not read group:${markup}`);
  expect(klamm.shell(await shownCommand(page.getByRole('main')))).toMatch(/^no: there is no ACL/);
  await page.getByRole('button', { name: 'Add ACL' }).click();
  await dialog.getByLabel('From').fill('example.com');
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await expect(dialog.getByRole('alert')).toContainText('brokers do not look up names');
  await dialog.getByLabel('From').clear();
  await inspect(page, 'security-grant');
  const rule = `User:${markup} may read group:${markup}`;
  expect(klamm.shell(`${await shownCommand(dialog)} --dry-run 2>&1`)).toBe(`would add: ${rule}\n`);
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await expect(page.getByLabel('Answer')).toContainText(`An ACL says: ${rule}`);
  await inspect(page, 'security-explain');

  // A name that ends in a star looks like a prefix, but is another ACL.
  klamm.run(['acl', 'grant', 'bob', 'read', 'group:shop*', '--deny', '--from', '10.1.0.0/16']);
  const literal = ['kafka-acls', '--add', '--deny-principal', 'User:bob', '--deny-host', '10.1.0.0/16', '--operation', 'read', '--group', 'shop*'];
  klamm.run(literal);
  await page.getByRole('link', { name: 'ACLs' }).click();
  const rows = page.getByRole('table', { name: 'ACLs' }).locator('tbody tr');
  await expect(rows).toHaveCount(3);
  await inspect(page, 'security-acls');
  const left = (): number => (klamm.json(['acl', 'list', 'bob']) as unknown[]).length;
  await rows.filter({ hasText: 'exact name' }).getByRole('button').click();
  klamm.shell(await shownCommand(dialog));
  expect(left()).toBe(1);
  klamm.run(literal);
  await dialog.getByRole('button', { name: 'Revoke' }).click();
  await expect(rows).toHaveCount(2);
  await expect(page.getByText('exact name')).toHaveCount(0);
  await page.getByLabel('Filter ACLs').fill('bob');
  await expect(rows).toHaveCount(1);
  await rows.getByRole('button').click();
  klamm.shell(await shownCommand(dialog));
  expect(left()).toBe(0);
});

test('quotas are set and removed, also without an authorizer', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  await page.goto(`${klamm.url}/security`);
  await expect(page.getByText('No users yet')).toBeVisible();
  await inspect(page, 'security-users-empty');
  await page.getByRole('link', { name: 'ACLs' }).click();
  await expect(page.getByText('This cluster has no ACLs')).toBeVisible();
  await inspect(page, 'security-acls-off');
  await page.getByRole('link', { name: 'Quotas' }).click();
  await expect(page.getByText('No quotas yet')).toBeVisible();
  await inspect(page, 'security-quotas-empty');

  await page.getByRole('button', { name: 'Set quota' }).first().click();
  await dialog.getByLabel('Applies to').selectOption('A user with a client id');
  await dialog.getByLabel('The default for each').first().check();
  await dialog.getByLabel('Client id', { exact: true }).fill(markup);
  await dialog.getByLabel('Produce').fill('lots');
  await dialog.getByLabel('Request time').fill('20');
  await dialog.getByRole('button', { name: 'Set', exact: true }).click();
  await expect(dialog.getByRole('alert')).toContainText('"lots" is not a size');
  await dialog.getByLabel('Produce').fill('10MiB');
  expect(klamm.shell(`${await shownCommand(dialog)} --dry-run 2>&1`)).toContain(`=20 for the default user with client-id ${markup}`);
  await inspect(page, 'security-set-quota');
  klamm.run(['quota', 'set', '--ip', '10.0.0.7', '--connections', '10']);
  await dialog.getByRole('button', { name: 'Set', exact: true }).click();
  const row = page.getByRole('row', { name: /^default/ });
  await expect(row).toContainText('10 MiB/s');
  await inspect(page, 'security-quotas');

  await row.getByRole('button', { name: 'Remove' }).click();
  await dialog.getByLabel('Request time').uncheck();
  expect(klamm.shell(`${await shownCommand(dialog)} --dry-run 2>&1`)).toContain('would remove producer_byte_rate of');
  await dialog.getByRole('button', { name: 'Remove', exact: true }).click();
  await expect(page.getByText(/Removed produce 10 MiB.s from the quota .* which keeps request time 20 %/)).toBeVisible();
  await expect(row).not.toContainText('10 MiB/s');
  expect(klamm.json(['quota', 'list', '--user-default'])).toMatchObject([{ client_id: markup, producer_byte_rate: null, request_percentage: 20 }]);
});

test('a throttled client is named beside the quotas and among the clients', { tag: '@long' }, async ({ page, idle: klamm }) => {
  await klamm.dev(`--override=admin.listener=localhost:${await freePort()}`);
  klamm.run(['quota', 'set', '--client-id', 'greedy', '--produce', '1kB']);
  await page.goto(`${klamm.url}/security/quotas`);
  const throttled = page.getByRole('region', { name: 'Throttled clients' });
  await expect(throttled).toContainText('No client is throttled');

  klamm.background(['produce', 'orders', '-X', 'client.id=greedy']).stdin?.on('error', () => undefined).write(noise(100));
  await expect(throttled).toContainText('greedy');
  await inspect(page, 'security-throttled');
  await throttled.getByRole('link').click();
  await expect(page.getByRole('table', { name: 'Clients' }).locator('tbody tr')).toHaveText([/greedy.*Throttled by a quota/]);
  expect(klamm.run(['client', 'list', '--client-id', 'greedy'])).toContain('THROTTLED');
});
