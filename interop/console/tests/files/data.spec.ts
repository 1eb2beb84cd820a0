import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, exported, shownCommand, test } from '../../fixtures';

const table = '../../internal/client/records/testdata/cells.json';
const texts = (JSON.parse(readFileSync(table, 'utf8')) as { text: string }[]).map(({ text }) => text);

/** The separators that Calc offers, by their codes, alone and together. */
const separators = ['44', '59', '9', '32', '44/59/9', '59/9/32'];

/** Loads CSV files in LibreOffice Calc, and returns the formulas in each. It trims spaces, and runs quoted fields too. */
function formulasIn(dir: string, files: Record<string, string>, separator: string): Record<string, string[]> {
  const names = Object.keys(files);
  for (const name of names) writeFileSync(join(dir, `${name}.csv`), files[name]!);

  const filter = `--infilter=CSV:${separator},34,76,1,,0,false,true,false,false,true,,true`;
  const args = ['--headless', filter, '--convert-to', 'fods', ...names.map((name) => `${name}.csv`)];
  execFileSync('soffice', args, { cwd: dir, env: { PATH: process.env.PATH, HOME: dir }, stdio: 'pipe', timeout: 120_000 });

  return Object.fromEntries(names.map((name) => {
    const sheet = readFileSync(join(dir, `${name}.fods`), 'utf8');
    return [name, [...sheet.matchAll(/table:formula="([^"]*)"/g)].map(([, formula]) => formula!)];
  }));
}

test('a spreadsheet finds no formula in an export, whichever separator it is given', { tag: '@long' }, async ({ page, klamm }) => {
  const records = texts.flatMap((text) => [
    { key: text, value: text, headers: [{ key: text, value: text }] },
    { value: JSON.stringify({ f: text, nested: [text] }) },
  ]);
  klamm.run(['topic', 'create', 'cells', 'rows']);
  klamm.run(['produce', 'cells', '-f', 'json'], records.map((record) => JSON.stringify(record)).join('\n'));
  klamm.run(['produce', 'rows'], texts.map((text) => `${JSON.stringify({ f: text, g: text })}\n`).join(''));

  await page.goto(`${klamm.url}/topics/cells?columns=f,nested`);
  const fromRecords = await exported(page, 'CSV');
  expect(klamm.shell(fromRecords.command)).toBe(fromRecords.text);

  await page.goto(`${klamm.url}/sql`);
  await page.getByRole('textbox').fill('SELECT f, g FROM `rows`');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await expect(page.getByText(`${texts.length} rows`)).toBeVisible();
  const [result] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Export CSV' }).click()]);

  const files = {
    records: fromRecords.text,
    sql: readFileSync(await result.path(), 'utf8'),
    consume: klamm.run(['consume', 'rows', '-o', 'start:end', '-f', 'csv']),
    unprotected: texts.map((text) => `"a","${text.replaceAll('"', '""')}"\r\n`).join(''),
  };
  for (const separator of separators) {
    const { unprotected, ...formulas } = formulasIn(klamm.dir, files, separator);
    expect(unprotected, `Calc runs formulas with ${separator}`).not.toEqual([]);
    expect(formulas, `with ${separator}`).toEqual({ records: [], sql: [], consume: [] });
  }
});

test('an export has the matches, whatever is visible or ticked', { tag: '@long' }, async ({ page, klamm }) => {
  const orders = Array.from({ length: 400 }, (_, i) => `{"status":"${i % 2 === 0 ? 'PAID' : 'OPEN'}"}\n`).join('');
  klamm.run(['topic', 'create', 'mixed', '-p', '1']);
  klamm.run(['produce', 'mixed'], orders);
  klamm.run(['schema', 'create', 'mixed-value', '-'], '{"type":"record","name":"O","fields":[{"name":"status","type":"string"}]}');
  klamm.run(['produce', 'mixed', '--encode'], orders);

  const paid = `mode=cel&text=${encodeURIComponent('json.status == "PAID"')}`;
  for (const [search, format] of [[paid, 'JSON Lines'], ['text=paid', 'CSV'], ['', 'CSV']] as const) {
    await page.goto(`${klamm.url}/topics/mixed?order=oldest&${search}`);
    expect((await exported(page, format)).text.match(/PAID/g)).toHaveLength(400);
  }

  const dialog = page.getByRole('dialog');
  await page.goto(`${klamm.url}/topics/mixed?range=400&${paid}`);
  await page.getByRole('button', { name: 'Export' }).click();
  await dialog.getByLabel('Decode keys and values').uncheck();
  const command = await shownCommand(dialog);
  const [file] = await Promise.all([page.waitForEvent('download'), dialog.getByRole('button', { name: 'Export' }).click()]);

  const exact = readFileSync(await file.path(), 'utf8');
  expect(exact.match(/"value":"\\u0000.*PAID"/g)).toHaveLength(200);
  expect(klamm.shell(command)).toBe(exact);
});
