import { expect, offsetsOf, shownCommand, test } from '../../fixtures';

test.use({ timezoneId: 'Europe/Berlin' });

test('a time from the list of records moves a group to that record', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const hourly = Array.from({ length: 8 }, (_, i) => JSON.stringify({ timestamp: Date.now() - (8 - i) * 3_600_000, value: `h${i}` }));
  klamm.run(['topic', 'create', 'paste-hours', '-p', '1']);
  klamm.run(['produce', 'paste-hours', '-f', 'json'], hourly.join('\n'));
  klamm.run(['group', 'seek', 'paste-clock', '--to', 'paste-hours:0=0', '--apply']);

  await page.goto(`${klamm.url}/topics/paste-hours`);
  const shown = await page.getByRole('row', { name: 'h3' }).getByText(/^\d{4}-\d\d-\d\dT/).innerText();

  await page.goto(`${klamm.url}/groups/paste-clock`);
  await page.getByRole('button', { name: 'Move offsets' }).click();
  await dialog.getByLabel('Move to').selectOption('A time');
  for (const typed of [shown, shown.slice(0, 23)]) { // with and without its offset
    await dialog.getByLabel('Time', { exact: true }).fill('-1s');
    await expect(dialog).toContainText('skips 8 records');
    await dialog.getByLabel('Time', { exact: true }).fill(typed);
    await expect(dialog).toContainText('skips 3 records');
  }

  klamm.shell(await shownCommand(dialog));
  expect(offsetsOf(klamm, 'paste-clock')).toEqual([3]);
});
