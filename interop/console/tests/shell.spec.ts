import { expect, inspect, test } from '../fixtures';

test('the frame works by keyboard and in a narrow window', async ({ page, klamm }) => {
  await page.goto(klamm.url);
  await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
  await inspect(page, 'frame');
});
