import { readFileSync } from 'node:fs';
import { expect, test } from '../../fixtures';
import { runSQL } from '../../jobs';

test('the export of a result has all its rows, or says that it is incomplete', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['produce', 'orders'], Array.from({ length: 10_001 }, (_, id) => JSON.stringify({ id })).join('\n'));
  await page.goto(`${klamm.url}/sql`);

  for (const [where, name, rows] of [['id < 400', 'result.jsonl', 400], ['true', 'result.incomplete.jsonl', 10_000]] as const) {
    await runSQL(page, `SELECT id FROM orders WHERE ${where}`);
    await expect(page.getByText(`${rows.toLocaleString('en-US')} rows`, { exact: true })).toBeVisible();
    await expect(page.getByRole('button', { name: 'Stop' })).toBeDisabled();

    const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Export JSON Lines' }).click()]);
    expect(file.suggestedFilename()).toBe(name);
    expect(readFileSync(await file.path(), 'utf8').trim().split('\n')).toHaveLength(rows);
  }
});
