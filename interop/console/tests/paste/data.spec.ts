import type { Locator, Page } from '@playwright/test';
import { expect, exported, inspect, shownCommand, test } from '../../fixtures';

test.use({ timezoneId: 'Europe/Berlin' });

function column(page: Page, n: number): Locator {
  return page.getByRole('grid').locator(`tbody td:nth-child(${n})`);
}

async function enter(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label).fill(text);
  await page.keyboard.press('Enter');
}

test('a time from the list selects and trims the same records', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  // Berlin's clocks go back between h1 and h2, so both are at 02:30.
  const records = [0, 1, 2, 3].map((i) => ({ key: `h${i}`, timestamp: Date.parse('2026-10-24T23:30:07.854Z') + i * 3_600_000 }));
  klamm.run(['topic', 'create', 'hours', '-p', '1', '-c', 'retention.ms=-1']);
  klamm.run(['produce', 'hours', '-f', 'json'], records.map((record) => JSON.stringify(record)).join('\n'));
  klamm.run(['group', 'seek', 'slow', '--topic', 'hours', '--to', '1', '--apply']);

  await page.goto(`${klamm.url}/topics/hours?order=oldest`);
  await expect(column(page, 4)).toHaveCount(4);
  const [, first = '', second = ''] = await column(page, 1).allInnerTexts();
  expect([first, second]).toEqual(['2026-10-25T02:30:07.854+02:00', '2026-10-25T02:30:07.854+01:00']);

  await enter(page, 'Range', `${first}:${second}`);
  await expect(column(page, 4)).toHaveText(['h1']);
  await inspect(page, 'topic-range');
  await enter(page, 'Range', '2026-10-25 03:30');
  await expect(column(page, 4)).toHaveText(['h3']);
  await expect(page.getByLabel('Range')).toHaveValue('2026-10-25T03:30:00.000+01:00');
  const { text, command } = await exported(page, 'JSON Lines');
  expect(klamm.shell(command)).toBe(text);
  await enter(page, 'Range', '25.10.2026 03:30');
  await expect(page.getByRole('alert')).toContainText('is not an offset');

  const dialog = page.getByRole('dialog');
  await page.getByRole('link', { name: 'Partitions' }).click();
  await page.getByRole('button', { name: 'Trim' }).click();
  await dialog.getByLabel('Delete the records before').fill('2026-10-25 03:30');
  await expect(dialog).toContainText('Read as 2026-10-25T03:30:00.000+01:00');
  await expect(dialog).toContainText('up to 3 records');
  expect(klamm.shell(`${await shownCommand(dialog)} --dry-run 2>&1`)).toMatch(/about 3 of 4[^]*group slow loses up to 2 records/);

  await dialog.getByLabel('Delete the records before').fill(second);
  await expect(dialog).toContainText('Group slow loses up to 1 record');
  await dialog.getByLabel('to confirm').fill('hours');
  await inspect(page, 'topic-trim');
  await dialog.getByRole('button', { name: 'Trim topic' }).click();
  await expect(dialog).toBeHidden();
  expect(klamm.run(['consume', 'hours', '-o', 'start:end', '-f', '%k '])).toBe('h2 h3 ');
});

test('a key from the list is found, written and erased', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const stored = (topic: string): string[] => klamm.run(['consume', topic, '-o', 'start:end', '-f', '%k{hex} ']).trim().split(' ');
  const tombstone = async (key: string): Promise<string> => {
    await page.getByRole('button', { name: 'Produce record' }).click();
    await dialog.getByLabel('Key', { exact: true }).fill(key);
    await dialog.getByLabel('Tombstone').check();
    await expect(dialog.getByRole('button', { name: 'Produce' })).toBeEnabled();
    const command = await shownCommand(dialog);
    await dialog.getByRole('button', { name: 'Produce' }).click();
    await expect(dialog).toBeHidden();
    return command;
  };

  klamm.run(['topic', 'create', 'plain', 'typed', '-p', '1']);
  klamm.run(['schema', 'create', 'typed-key', '-'], '"string"');
  klamm.run(['produce', 'typed', '-f', 'json', '--encode-key'], '{"key":"abc","value":"v0"}');
  const keys = [{ key: 'a\nb' }, { key: 'a\\nb' }, { key: ' two  spaces' }, { key_hex: 'ff0001' }, { key_hex: '0000002a' }];
  klamm.run(['produce', 'plain', '-f', 'json'], keys.map((key, i) => JSON.stringify({ ...key, value: `v${i}` })).join('\n'));

  await page.goto(`${klamm.url}/topics/typed?mode=cel&text=${encodeURIComponent('key == "abc"')}`);
  await expect(column(page, 5)).toHaveText(['v0']);
  expect(klamm.run(['topic', 'grep', 'typed', '--decode', '--cel', 'key == "abc"', '--key', 'text', '--value', 'hex'])).toContain('abc');
  await page.goto(`${klamm.url}/topics/plain?text=${encodeURIComponent("$'a\\nb'")}&order=oldest`);
  await expect(column(page, 5).first()).toHaveText('v0');

  for (const topic of ['plain', 'typed']) {
    await page.goto(`${klamm.url}/topics/${topic}?order=oldest`);
    await expect(column(page, 4).first()).toBeVisible();
    const before = stored(topic);

    for (const [i, shown] of (await column(page, 4).allInnerTexts()).entries()) {
      await page.goto(`${klamm.url}/topics/${topic}?mode=key`);
      await enter(page, 'Search records', shown);
      await expect(column(page, 5)).toHaveText([`v${i}`]);

      klamm.shell(await tombstone(shown));
      expect(stored(topic).slice(-2)).toEqual([before[i], before[i]]);

      await page.getByRole('link', { name: 'Erasures' }).click();
      await page.getByRole('button', { name: 'Erase records' }).click();
      await dialog.getByLabel('Key', { exact: true }).fill(shown);
      await dialog.getByRole('button', { name: 'Find records' }).click();
      await expect(dialog.getByRole('row', { name: `v${i}` })).toBeVisible();
    }
  }

  await page.goto(`${klamm.url}/topics/plain?key_format=int32`);
  await tombstone('43');
  expect(stored('plain').at(-1)).toBe('0000002b');
});
