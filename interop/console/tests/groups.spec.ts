import type { Klamm } from '../klamm';
import { expect, inspect, markup, shownCommand, test } from '../fixtures';

/** Writes 30 records of an hour ago to two partitions, of which a group has read 10. */
function fallBehind(klamm: Klamm, topic: string, group: string): void {
  klamm.run(['topic', 'create', topic, '-p', '2']);
  const records = Array.from({ length: 30 }, (_, i) => JSON.stringify({ partition: i % 2, timestamp: Date.now() - 3_600_000, value: `record ${i}` }));
  klamm.run(['produce', topic, '-f', 'json'], records.join('\n'));
  klamm.run(['group', 'seek', '--to', `${topic}:0=4,${topic}:1=6`, '--apply', '--', group]);
}

function lag(klamm: Klamm, group: string): number {
  return [klamm.json(['group', 'lag', group]) as { lag: number }].flat()[0]?.lag ?? -1;
}

test('a group that lags is explained, moved and moved back', { tag: '@kafka' }, async ({ page, klamm }) => {
  const group = `${markup}/../%41`;
  await page.goto(`${klamm.url}/groups`);
  await inspect(page, 'groups-empty');
  fallBehind(klamm, 'invoices', group);
  await expect(page.getByRole('row', { name: 'injected' })).toContainText(/20\s*1 h/);
  await inspect(page, 'groups');
  await page.getByRole('link', { name: 'injected' }).click();
  await page.reload();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText(group);
  await expect(page.getByLabel('Explanation')).toContainText('no members');
  await inspect(page, 'group');

  await page.getByRole('button', { name: 'Move offsets' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Move to').selectOption('A time');
  await dialog.getByLabel('Time', { exact: true }).fill('yesterday or so');
  await expect(dialog.getByText('"yesterday or so" is not an offset')).toBeVisible();
  await dialog.getByLabel('Move to').selectOption('The end');
  await expect(dialog.getByRole('row', { name: 'invoices:0 4 15 0 11' })).toBeVisible();
  await expect(dialog).toContainText(/On cluster \S+:\d+The group skips 20 records/);
  expect(lag(klamm, group)).toBe(20);
  await inspect(page, 'group-seek');
  const command = await shownCommand(dialog);
  await dialog.getByRole('button', { name: 'Move offsets' }).click();
  await expect(page.getByText('0 records behind')).toHaveText(/· 0 records behind/);
  await inspect(page, 'group-moved');

  await page.getByRole('button', { name: 'Undo' }).click();
  await dialog.getByRole('button', { name: 'Move back' }).click();
  await expect(dialog).toBeHidden();
  expect(lag(klamm, group)).toBe(20);
  await page.getByRole('row', { name: 'invoices 1' }).getByRole('link', { name: '6' }).click();
  await expect(page.getByRole('grid').locator('tbody tr').first()).toContainText('record 13');
  await page.getByRole('link', { name: 'Partitions' }).click();
  await expect(page.locator('.partition-bar .mark')).toHaveCount(2);
  await inspect(page, 'topic-partitions');
  await page.getByLabel('Views').getByRole('link', { name: 'Groups' }).click();
  await inspect(page, 'topic-groups');
  await page.getByRole('link', { name: 'injected' }).click();
  klamm.shell(command);
  expect(lag(klamm, group)).toBe(0);
  await expect(page.getByText('· 0 records behind')).toBeVisible(); // or the dialog would begin with the old offsets

  await page.getByRole('button', { name: 'Delete' }).click();
  await dialog.getByRole('button', { name: 'Delete group' }).click();
  await expect(page).toHaveURL(/\/groups$/);
  expect(klamm.run(['group', 'list', '-o', 'name'])).not.toContain('injected');
});

test('a group with members shows them, and is not moved', { tag: ['@kafka', '@long'] }, async ({ page, klamm }) => {
  fallBehind(klamm, 'parcels', 'shipping');
  klamm.background(['consume', 'parcels', '-g', 'shipping', '-X', `client.id=${markup}`]);
  await page.goto(`${klamm.url}/groups/shipping/members`);
  await expect(page.getByRole('row', { name: 'parcels:0,1' })).toContainText(markup);
  await inspect(page, 'group-members');
  await page.getByRole('link', { name: 'Rebalances' }).click();
  await inspect(page, 'group-rebalances');
  await page.getByRole('button', { name: 'Move offsets' }).click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('member');
  await expect(page.getByRole('dialog').getByRole('button', { name: 'Move offsets' })).toBeDisabled();
  await inspect(page, 'group-busy');
});

test('a share group gets its dead letters again, and is moved', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'images']);
  klamm.run(['topic', 'create', 'dlq.images', '--config', 'errors.deadletterqueue.group.enable=true']);
  klamm.run(['produce', 'images'], 'cat\ndog\nbroken\n');
  klamm.run(['share', 'seek', 'resize', '--topic', 'images', '--to', 'end', '--apply']);
  klamm.run(['kafka-configs', '--alter', '--group', 'resize', '--add-config', 'errors.deadletterqueue.topic.name=dlq.images']);
  const headers = { '__dlq.errors.group': 'resize', '__dlq.errors.topic': 'images', '__dlq.errors.partition': '0', '__dlq.errors.offset': '2' };
  klamm.run(['produce', 'dlq.images', '-f', 'json'], JSON.stringify({ value: null, headers }));
  await page.goto(`${klamm.url}/groups?type=share`);
  await page.getByRole('link', { name: 'resize' }).click();
  await page.getByRole('button', { name: 'Redrive dead letters' }).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog).toContainText('1 new dead letter of this group');
  await inspect(page, 'group-redrive');
  await dialog.getByRole('button', { name: 'Redrive' }).click();
  await expect(page.getByLabel('Result')).toHaveText('Gave the group 1 record again.');
  expect(klamm.run(['consume', 'images', '-o', '3:end'])).toBe('broken\n');

  await page.getByRole('button', { name: 'Move offsets' }).click();
  await expect(dialog).toContainText('reads 3 records again');
  expect(await shownCommand(dialog)).toContain('share seek resize --to start --apply');
  await dialog.getByRole('button', { name: 'Move offsets' }).click();
  await expect(page.getByText('4 records and')).toBeVisible();
  await inspect(page, 'group-share');
});
