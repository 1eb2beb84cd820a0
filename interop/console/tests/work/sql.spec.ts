import { expect, inspect, shownCommand, test } from '../../fixtures';
import { runSQL } from '../../jobs';

test('the editor keeps its text and its dialect, and a link does not destroy them', async ({ page, klamm }) => {
  const editor = page.getByRole('textbox', { name: 'Statements' });
  const dialect = page.getByLabel('Dialect');
  const script = "SELECT sum(amount) AS total FROM orders WHERE region = 'us'";
  klamm.run(['produce', 'orders'], '{"region":"eu","amount":1}\n{"region":"us","amount":null}');
  klamm.run(['sql', 'CREATE VIEW one AS SELECT 1 AS n']);

  await page.goto(`${klamm.url}/sql`);
  await runSQL(page, script);
  await expect(page.getByRole('cell')).toHaveText(['null']);
  await dialect.selectOption('ksqlDB');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await expect(page.getByRole('cell')).toHaveText(['0']);
  await expect(page).toHaveURL(/dialect=ksql/);
  expect(await shownCommand(page.getByRole('main'))).toContain('--dialect ksql');

  const tabs = page.getByRole('navigation', { name: 'Views' });
  await tabs.getByRole('link', { name: 'Views' }).click();
  await page.reload();
  await tabs.getByRole('link', { name: 'Editor' }).click();
  await expect(editor).toHaveText(script);
  await expect(dialect).toHaveValue('ksql');

  await tabs.getByRole('link', { name: 'Views' }).click();
  await page.getByRole('table').getByRole('link', { name: 'one' }).click();
  await expect(editor).toContainText('DESCRIBE');
  await expect(dialect).toHaveValue('standard');
  await inspect(page, 'sql-replaced');
  await page.getByRole('button', { name: 'Restore previous text' }).click();
  await expect(editor).toHaveText(script);
  await expect(dialect).toHaveValue('ksql');
});
