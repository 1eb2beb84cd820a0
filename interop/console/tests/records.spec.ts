import { expect, exported, inspect, openTransaction, test, writeInTransaction } from '../fixtures';

test('records show what they mean, and those of failed transactions stay behind', {
  tag: '@long',
}, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const rows = page.getByRole('grid').locator('tbody tr');

  await test.step('an open transaction is marked, found and aborted', async () => {
    klamm.run(['topic', 'create', 'payments', 'copies']);
    writeInTransaction(klamm, 'payments', 'teller', 'paid');
    await openTransaction(klamm, 'payments', 'payer', 'draft');
    await page.goto(`${klamm.url}/topics/payments`);
    await expect(rows).toHaveText([/paid/]);
    await page.getByLabel('Isolation').selectOption('Also uncommitted');
    await expect(rows.first()).toContainText(/not committed.*draft/);
    await expect(rows.last()).not.toContainText('committed');
    expect((await exported(page, 'JSON Lines')).name).toBe('payments.incomplete.jsonl');

    await page.getByRole('link', { name: 'Transactions' }).click();
    await expect(page.getByRole('table', { name: 'Transactions' }).getByRole('link')).toHaveText(['payer', 'teller']);
    await inspect(page, 'transactions');
    await page.getByRole('link', { name: 'payer' }).click();
    await expect(page.getByRole('link', { name: 'payments' })).toBeVisible();
    await inspect(page, 'transaction');
    await page.getByRole('button', { name: 'Abort' }).click();
    await dialog.getByRole('button', { name: 'Abort transaction' }).click();
    await expect(dialog).toBeHidden();
  });

  await test.step('aborted records are marked, and neither exported nor replayed', async () => {
    await expect(async () => {
      await page.goto(`${klamm.url}/topics/payments?uncommitted=1`);
      await expect(rows.first()).toContainText(/aborted.*draft/, { timeout: 2000 });
    }).toPass();
    await rows.first().click();
    await expect(page.getByRole('region', { name: 'Value' })).toContainText('draft');
    await expect(page.getByRole('button', { name: 'Replay' })).toHaveCount(0);
    await inspect(page, 'topic-aborted');

    for (const format of ['JSON Lines', 'CSV']) {
      const { text, command } = await exported(page, format);
      expect(text).toContain('paid');
      expect(text).not.toContain('draft');
      expect(klamm.shell(command)).toBe(text);
    }
    expect(klamm.run(['consume', 'payments', '-o', '-1:end', '--isolation', 'read_committed'])).toBe('paid\n');
  });

  await test.step('a key shows its current value', async () => {
    klamm.run(['topic', 'create', 'people']);
    klamm.shell("printf 'ann old\\nann new\\nanna other\\n' | klamm produce people -f '%k %v\\n'");
    await page.goto(`${klamm.url}/topics/people`);
    await page.getByLabel('Match').selectOption('Latest by key');
    await page.getByLabel('Search records').fill('ann');
    await page.getByLabel('Search records').press('Enter');
    await expect(rows).toHaveText([/ann.*new/]);
    await inspect(page, 'topic-key');

    const { text, command } = await exported(page, 'JSON Lines');
    expect(klamm.shell(command)).toBe(text);

    await page.getByLabel('Search records').fill('an');
    await page.getByLabel('Search records').press('Enter');
    await expect(page.getByText('The key has no record')).toBeVisible();
  });

  await test.step('a search sees through escapes, and fields become columns', async () => {
    const people = ['{"name":"Zo\\u00eb","home":{"city":"Gent"}}', '{"name":"Bob","home":{"city":"Graz"}}'];
    klamm.run(['produce', 'people', '-f', 'json'], people.map((value) => JSON.stringify({ key_base64: 'AAAAKg==', value })).join('\n'));
    await page.goto(`${klamm.url}/topics/people?text=${encodeURIComponent('zoë')}`);
    await expect(rows).toHaveText([/Gent/]);
    expect(klamm.run(['topic', 'grep', 'people', 'Zoë'])).toContain('Gent');

    await page.getByRole('button', { name: 'Columns and formats' }).click();
    await dialog.getByLabel('Keys').selectOption('int32');
    await dialog.getByLabel('home.city').check();
    await inspect(page, 'topic-columns');
    await dialog.getByRole('button', { name: 'Done' }).click();
    await page.reload();
    await expect(page.getByRole('columnheader', { name: 'home.city' })).toBeVisible();
    await expect(page.getByRole('gridcell', { name: 'Gent', exact: true })).toBeVisible();
    await expect(page.getByRole('gridcell', { name: '42', exact: true })).toBeVisible();
    await inspect(page, 'topic-fields');
  });

  await test.step('internal topics are decoded, and listed only on request', async () => {
    await page.goto(`${klamm.url}/topics/__transaction_state?text=teller`);
    await expect(rows.first()).toContainText('"teller"');
    klamm.run(['schema', 'create', 'people-key', '-'], '"int"');
    await page.goto(`${klamm.url}/topics`);
    await expect(page.getByRole('table', { name: 'Topics' }).locator('tbody a')).toHaveText(['copies', 'payments', 'people']);
    await expect(page.getByRole('row', { name: /^people/ })).toContainText('/s');
  });
});
