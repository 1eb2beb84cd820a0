import { expect, test } from '../../fixtures';
import { killJobs, runSQL } from '../../jobs';

test.use({ timezoneId: 'Europe/Berlin' });

test('what the pages of queues and SQL show finds the same thing again', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['queue', 'create', 'bills', '--ttl', '15m']);
  await killJobs(klamm, 'bills', ['first\tcolumn', `second\t${'long '.repeat(40)}column`]);
  await page.goto(`${klamm.url}/queues/bills`);

  const rows = page.locator('tbody tr');
  await page.getByLabel('Filter dead jobs').fill(await rows.last().locator('td').nth(2).innerText());
  await expect(rows).toHaveText([/second/]);

  const dialog = page.getByRole('dialog');
  const ttl = /time to live (.*) ·/.exec(await page.locator('.page-head').innerText())?.[1] ?? '';
  await page.getByRole('button', { name: 'Add schedule' }).click();
  for (const [label, value] of Object.entries({ Name: 'noon', 'Cron expression': '0 12 * * *', Job: 'x', 'Time to live': ttl })) {
    await dialog.getByLabel(label, { exact: true }).fill(value);
  }
  await dialog.getByRole('button', { name: 'Add' }).click();
  await expect(page.getByRole('table', { name: 'Schedules' })).toContainText(/Europe\/Berlin.*T12:00:00/);
  expect(klamm.run(['queue', 'schedule', 'list', 'bills', '-o', 'json'])).toMatch(/"ttl_ms": *900000/);

  klamm.run(['produce', 'visits'], '{"id":1,"seen":"2027-01-04T16:29:07.854Z"}\n{"id":2,"seen":"2027-01-04T17:29:07.854Z"}');
  await page.goto(`${klamm.url}/sql`);
  await runSQL(page, 'SELECT seen FROM visits WHERE id = 1');
  await runSQL(page, `SELECT id FROM visits WHERE seen = '${await page.getByRole('cell').innerText()}'`);
  await expect(page.getByRole('cell')).toHaveText(['1']);

  klamm.run(['sql', 'CREATE VIEW one AS\n  SELECT id\n  FROM visits; CREATE VIEW two AS SELECT 2 AS id']);
  await page.goto(`${klamm.url}/sql/views`);
  await page.getByLabel('Filter views').fill(await rows.first().locator('p.mono').innerText());
  await expect(rows).toHaveText([/^one/i]);
});
