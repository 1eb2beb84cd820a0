import type { Page } from '@playwright/test';
import type { Klamm } from '../../klamm';
import { expect, offsetsOf, openTransaction, test } from '../../fixtures';

/** Keeps the page from learning of a change until it sends its action, as if the user clicked before the next poll. */
async function freeze(page: Page, route: string, action: string): Promise<void> {
  const sent = page.waitForRequest((request) => request.url().endsWith(action));
  await page.route(route, async (held) => {
    await sent;
    await held.continue();
  });
}

function seek(klamm: Klamm, group: string, to: string): void {
  klamm.run(['group', 'seek', group, '--to', to, '--apply']);
}

test('a group is moved or deleted only from the offsets that were shown', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  klamm.shell('klamm topic create seen-bills -p 1 && seq 30 | klamm produce seen-bills');
  seek(klamm, 'seen-billing', 'seen-bills:0=10');
  await page.goto(`${klamm.url}/groups/seen-billing`);

  await page.getByRole('button', { name: 'Move offsets' }).click();
  await expect(dialog).toContainText('reads 10 records again');
  await freeze(page, '**/group/seek/preview', '/group/seek');
  seek(klamm, 'seen-billing', 'seen-bills:0=25');
  await dialog.getByRole('button', { name: 'Move offsets' }).click();
  await expect(dialog).toContainText('nothing was done', { ignoreCase: true });
  await expect(dialog).toContainText('reads 25 records again');
  await expect(dialog.getByRole('button', { name: 'Move offsets' })).toBeDisabled();
  await expect(page.getByRole('button', { name: 'Undo' })).toHaveCount(0);
  expect(offsetsOf(klamm, 'seen-billing')).toEqual([25]);

  await dialog.getByRole('button', { name: 'Continue with the new state' }).click();
  await dialog.getByRole('button', { name: 'Move offsets' }).click();
  await expect(page.getByText('30 records and')).toBeVisible();

  await page.getByRole('button', { name: 'Delete' }).click();
  seek(klamm, 'seen-billing', 'seen-bills:0=5');
  await expect(dialog).toContainText('has changed since you opened');
  await expect(dialog.getByRole('button', { name: 'Delete group' })).toBeDisabled();

  klamm.run(['group', 'delete', 'seen-billing', '-y']);
  await expect(page.getByLabel('Result')).toContainText('nothing was done');
  await expect(page.getByRole('button', { name: 'Delete' })).toHaveCount(0);
});

test('Abort spares the next transaction of the id', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const state = (): unknown => [klamm.json(['txn', 'describe', 'payer']) as { state: string }].flat()[0]?.state;
  klamm.run(['topic', 'create', 'payments']);
  await openTransaction(klamm, 'payments', 'payer', 'first');
  await page.goto(`${klamm.url}/transactions/payer`);

  await page.getByRole('button', { name: 'Abort' }).click();
  await freeze(page, '**/transaction?*', '/transaction/abort');
  await openTransaction(klamm, 'payments', 'payer', 'second');
  await dialog.getByRole('button', { name: 'Abort transaction' }).click();
  await expect(dialog).toContainText('transaction payer has changed since it was shown');
  expect(state()).toBe('Ongoing');

  await dialog.getByRole('button', { name: 'Continue with the new state' }).click();
  await dialog.getByRole('button', { name: 'Abort transaction' }).click();
  await expect(page.getByRole('main').getByText('Aborted', { exact: true })).toBeVisible();
});

test('a redrive takes only the dead letters that were counted', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  klamm.shell(`set -e
    klamm topic create images
    klamm topic create dlq.images --config errors.deadletterqueue.group.enable=true
    printf 'cat\\ndog\\n' | klamm produce images
    klamm share seek resize --topic images --to end --apply
    klamm kafka-configs --alter --group resize --add-config errors.deadletterqueue.topic.name=dlq.images`);
  const giveUp = (offset: number): void => {
    const place = { group: 'resize', topic: 'images', partition: '0', offset: `${offset}` };
    const headers = Object.fromEntries(Object.entries(place).map(([name, value]) => [`__dlq.errors.${name}`, value]));
    klamm.run(['produce', 'dlq.images', '-f', 'json'], JSON.stringify({ value: null, headers }));
  };

  giveUp(0);
  await page.goto(`${klamm.url}/groups/resize`);
  await page.getByRole('button', { name: 'Redrive dead letters' }).click();
  await expect(dialog).toContainText('1 new dead letter');
  await freeze(page, '**/group/redrive?*', '/group/redrive');
  giveUp(1);
  await dialog.getByRole('button', { name: 'Redrive' }).click();
  await expect(page.getByLabel('Result')).toHaveText('Gave the group 1 record again.');
  expect(klamm.run(['consume', 'images', '-o', '2:end'])).toBe('cat\n');

  klamm.run(['share', 'redrive', 'resize']);
  expect(klamm.run(['consume', 'images', '-o', '2:end'])).toBe('cat\ndog\n');
});
