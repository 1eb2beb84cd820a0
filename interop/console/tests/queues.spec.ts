import { expect, inspect, test } from '../fixtures';

test('a queue is created, counts its jobs, and gets its dead ones again', async ({ page, klamm }) => {
  await page.goto(`${klamm.url}/queues`);
  await page.getByRole('button', { name: 'Create queue' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('emails');
  await dialog.getByRole('button', { name: 'Create' }).click();

  const cells = page.getByRole('row', { name: 'emails' }).locator('td, th');
  await expect(cells).toHaveText(['emails', '0', '0', '0', '0', '0', '']);

  klamm.run(['queue', 'send', 'emails'], 'a\nb\nc\nd');
  klamm.run(['queue', 'send', 'emails', '--delay', '1d'], 'e\nf');
  klamm.run(['queue', 'work', 'emails', '-n', '1', '--', 'sh', '-c', 'exit 65']);
  await expect(cells).toHaveText(['emails', '3', '2', '0', '1', '0', 'Retry']);
  await inspect(page, 'queues');

  await page.getByRole('button', { name: 'Retry the dead jobs of emails' }).click();
  await dialog.getByRole('button', { name: 'Retry' }).click();
  await expect(cells).toHaveText(['emails', '4', '2', '0', '0', '0', '']);
});
