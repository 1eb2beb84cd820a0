import { expect, test } from '../../fixtures';
import { logInAsOperator } from '../../operations';

test('the form of a quota takes what its table prints', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const limits = ['--produce', '100kB', '--consume', '1234567', '--request-time', '50', '--partitions', '5'];
  klamm.run(['quota', 'set', '--user', 'printed', ...limits]);
  await page.goto(`${klamm.url}/security/quotas`);
  const cells = page.getByRole('row', { name: /^printed/ }).locator('td.number');
  await expect(cells).toHaveText(['100 kB/s', '1234567 B/s', '50 %', '5 /s', '–']);

  await page.getByRole('button', { name: 'Set quota' }).click();
  await dialog.getByLabel('User', { exact: true }).fill('User:pasted ');
  await expect(dialog.getByRole('note')).toContainText('No user pasted has a password');
  for (const [i, label] of ['Produce', 'Consume', 'Request time', 'Partitions'].entries()) {
    await dialog.getByLabel(label).fill(await cells.nth(i).innerText());
  }
  await dialog.getByRole('button', { name: 'Set', exact: true }).click();
  await expect(dialog).toBeHidden();

  const quotaOf = (user: string): object[] => klamm.json(['quota', 'list', '--user', user]) as object[];
  await expect.poll(() => quotaOf('pasted')).toEqual([{ ...quotaOf('printed')[0], user: 'pasted' }]);
});

test('names are taken as the tables print them, without stray spaces', { tag: '@long' }, async ({ page, idle: klamm }) => {
  const dialog = page.getByRole('dialog');
  await logInAsOperator(page, klamm);

  await page.getByRole('link', { name: 'ACLs' }).click();
  await page.getByRole('button', { name: 'Add ACL' }).first().click();
  await dialog.getByLabel('Principal').fill('User:zoë ');
  await expect(dialog.getByRole('note')).toContainText('No user zoë has a password');
  await dialog.getByLabel('Name').fill('topic:orders ');
  await dialog.getByLabel('From').fill('anywhere');
  await dialog.getByLabel('read', { exact: true }).check();
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await expect(dialog).toBeHidden();
  expect(klamm.run(['acl', 'explain', 'zoë', 'read', 'topic:orders'])).toMatch(/^yes/);

  await page.getByRole('link', { name: 'Users' }).click();
  await page.getByRole('button', { name: 'Create user' }).click();
  await dialog.getByLabel('Name').fill('User:zoë ');
  await expect(dialog.getByRole('note')).toContainText('The new user gets 1 ACL');
  for (const label of ['Password', 'Repeat it']) await dialog.getByLabel(label, { exact: true }).fill('a long password');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await expect(dialog).toBeHidden();
  await page.getByLabel('Filter users').fill('User:zoë');
  await expect(page.getByRole('table', { name: 'Users' }).getByRole('link')).toHaveText(['zoë']);
});
