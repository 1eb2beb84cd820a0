import { expect, inspect, offsetsOf, test } from '../../fixtures';

test.use({ timezoneId: 'Europe/Berlin' });

test('every move can be undone after a reload, from the current offsets', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const undo = page.getByRole('button', { name: 'Undo' });
  const move = async (to: string, effect: string): Promise<void> => {
    await page.getByRole('button', { name: 'Move offsets' }).click();
    await dialog.getByLabel('Move to').selectOption(to);
    await expect(dialog).toContainText(effect);
    await dialog.getByRole('button', { name: 'Move offsets' }).click();
  };

  klamm.shell(`set -e
    klamm topic create work-bills -p 1
    seq 30 | klamm produce work-bills
    klamm group seek work-billing --to work-bills:0=4 --apply`);
  await page.goto(`${klamm.url}/groups/work-billing`);
  await move('The end', 'skips 26 records');
  await expect(dialog).toBeHidden();

  await test.step('a move whose answer is lost can be undone too', async () => {
    await page.route('**/group/seek', async (route) => {
      await route.fetch();
      await route.abort();
    }, { times: 1 });
    await move('The start', 'reads 30 records again');
    await expect(dialog).toContainText('may have been done');
  });

  await page.reload();
  await expect(undo).toHaveCount(2);
  await inspect(page, 'group-moves');

  await test.step('the preview begins where the group is now', async () => {
    klamm.run(['group', 'seek', 'work-billing', '--to', 'work-bills:0=24', '--apply']);
    await undo.first().click();
    await expect(dialog.getByRole('row', { name: 'work-bills:0 24 30 0 6' })).toBeVisible();
    await dialog.getByRole('button', { name: 'Move back' }).click();
    await expect(undo).toHaveCount(1);
    expect(offsetsOf(klamm, 'work-billing')).toEqual([30]);
  });

  await test.step('an offset that was trimmed away is named', async () => {
    klamm.run(['topic', 'trim', 'work-bills', '--before', '10', '-y']);
    await undo.click();
    await expect(dialog).toContainText('4 is before the start');
    await expect(dialog.getByRole('row', { name: 'work-bills:0 30 10 20 0' })).toBeVisible();
    await dialog.getByRole('button', { name: 'Move back' }).click();
    await expect(undo).toHaveCount(0);
    expect(offsetsOf(klamm, 'work-billing')).toEqual([10]);
  });

  await test.step('the page says what a trim has cost the group', async () => {
    klamm.run(['topic', 'trim', 'work-bills', '--before', '22', '-y']);
    await expect(page.getByLabel('Explanation')).toContainText('lost up to 12 records');
  });
});
