import { expect, inspect, test } from '../fixtures';
import { killJobs, placesOfDead } from '../jobs';

test('a queue is created, counts its jobs, and gets its dead ones again', async ({ page, klamm }) => {
  await page.goto(`${klamm.url}/queues`);
  await page.getByRole('button', { name: 'Create queue' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('emails');
  await dialog.getByRole('button', { name: 'Create' }).click();

  const cells = page.getByRole('row', { name: 'emails' }).locator('td, th');
  await expect(cells).toHaveText(['emails', '0', '0', '0', '0', '0', 'No worker', 'Pause']);

  klamm.run(['queue', 'send', 'emails'], 'a\nb\nc\nd');
  klamm.run(['queue', 'send', 'emails', '--delay', '1d'], 'e\nf');
  klamm.run(['queue', 'work', 'emails', '-n', '1', '--', 'sh', '-c', 'exit 65']);
  await expect(cells).toHaveText(['emails', '3', '2', '0', '1', '0', 'No workerDead jobs', 'Retry all deadPause']);
  await inspect(page, 'queues');

  await page.getByRole('button', { name: 'Retry all dead jobs of emails' }).click();
  await dialog.getByRole('button', { name: 'Retry' }).click();
  await expect(cells).toHaveText(['emails', '4', '2', '0', '0', '0', 'No worker', 'Pause']);

  await page.getByRole('button', { name: 'Pause emails' }).click();
  await dialog.getByRole('button', { name: 'Pause' }).click();
  await expect(cells).toHaveText(['emails', '4', '2', '0', '0', '0', 'Paused', 'Resume']);
  await page.getByRole('button', { name: 'Resume emails' }).click();
  await dialog.getByRole('button', { name: 'Resume' }).click();
  await expect(cells.last()).toHaveText('Pause');
});

test('dead jobs show their reasons as text, and are retried or discarded one by one', async ({ page, klamm }) => {
  klamm.run(['queue', 'create', 'bills']);
  klamm.run(['queue', 'send', 'bills'], 'a\nb\nc');
  klamm.run(['queue', 'work', 'bills', '-n', '3', '--', 'sh', '-c', 'echo "<b>no $(cat)</b>" >&2; exit 65']);

  await page.goto(`${klamm.url}/queues`);
  await page.getByRole('row', { name: 'bills' }).getByRole('link', { name: '3', exact: true }).click();
  const rows = page.getByRole('table', { name: 'Dead jobs' }).locator('tbody tr');
  await expect(rows).toHaveText([/exit status 65: <b>no a<\/b>/, /no b/, /no c/]);
  await inspect(page, 'dead-jobs');

  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Retry job 0:1' }).click();
  await dialog.getByRole('button', { name: 'Retry' }).click();
  await expect(rows).toHaveText([/no a/, /no c/]);

  await page.getByRole('button', { name: 'Discard job 0:2' }).click();
  await dialog.getByRole('button', { name: 'Discard' }).click();
  await expect(rows).toHaveText([/no a/]);

  await page.getByRole('button', { name: 'Discard all' }).click();
  await dialog.getByLabel('Type bills to confirm').fill('bills');
  await dialog.getByRole('button', { name: 'Discard' }).click();
  await expect(page.getByText('No dead jobs')).toBeVisible();
  klamm.run(['queue', 'delete', 'bills', '-y']);
});

test("a queue's page has its settings, and its schedules with their runs", async ({ page, klamm }) => {
  klamm.run(['queue', 'create', 'reports', '--ttl', '15m', '--dedup', '1h']);
  klamm.run(['queue', 'schedule', 'add', 'reports', 'often', '--cron', '* * * * * *', '--value', '<b>sales</b>']);

  await page.goto(`${klamm.url}/queues`);
  await page.getByRole('link', { name: 'reports', exact: true }).click();
  await expect(page.getByText(/time to live 15.*deduplication 1/)).toBeVisible();

  const rows = page.getByRole('table', { name: 'Schedules' }).locator('tbody tr');
  await expect(rows).toHaveText([/often.*UTC(.*\d\d:\d\d:\d\d){2}.*<b>sales<\/b>/], { timeout: 30_000 });
  await inspect(page, 'schedules');

  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Add schedule' }).click();
  await dialog.getByLabel('Name').fill('never');
  await dialog.getByLabel('Cron expression').fill('0 0 30 2 *');
  await dialog.getByLabel('Job', { exact: true }).fill('x');
  await dialog.getByRole('button', { name: 'Add' }).click();
  await expect(dialog.getByText(/never occurs/)).toBeVisible();
  klamm.run(['queue', 'delete', 'reports', '-y']);
});

test('dead jobs are told apart, filtered, opened and chosen, also on a phone', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const rows = page.locator('.dead-jobs tbody tr');
  const job = (i: number): string => JSON.stringify({ a: 'x'.repeat(300), middle: `m${i}m`, b: 'y'.repeat(300), last: i });
  klamm.run(['queue', 'create', 'bills']);
  await killJobs(klamm, 'bills', Array.from({ length: 101 }, (_, i) => job(i)), '--key', 'customer-7');

  await page.goto(`${klamm.url}/queues/bills?page=2`);
  await expect(rows).toHaveText([/customer-7.* … .*"last":100/]);
  await inspect(page, 'dead-jobs-long');
  await page.getByRole('button', { name: 'Discard job 0:100' }).click();
  await dialog.getByRole('button', { name: 'Discard' }).click();
  await expect(rows).toHaveCount(100);

  await page.setViewportSize({ width: 390, height: 800 });
  await page.getByLabel('Filter dead jobs').fill('7m"');
  await expect(rows).toHaveCount(10);
  await rows.first().scrollIntoViewIfNeeded();
  await expect(rows.first().getByText('no such customer')).toBeInViewport({ ratio: 1 });
  await expect(rows.first().getByRole('button', { name: 'Discard' })).toBeInViewport({ ratio: 1 });

  await page.getByRole('button', { name: 'Show job 0:17' }).click();
  await expect(dialog).toContainText('"middle": "m17m"');
  await inspect(page, 'dead-job');
  await dialog.getByRole('button', { name: 'Close' }).click();

  await page.getByLabel('Select all 10 listed').check();
  await page.getByLabel('0:17', { exact: true }).uncheck();
  await page.getByRole('button', { name: 'Retry 9 selected' }).click();
  await dialog.getByRole('button', { name: 'Retry' }).click();
  await expect(rows).toHaveText([/0:17/]);
  expect(placesOfDead(klamm, 'bills')).toHaveLength(91);
});
