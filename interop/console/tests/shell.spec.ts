import { expect, inspect, test } from '../fixtures';

test('the keyboard alone finds a record', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['produce', 'payments'], 'first\nsecond\n');
  await page.goto(klamm.url);
  await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
  await page.keyboard.press('Control+k');
  await page.keyboard.type('paym');
  await expect(page.getByLabel('Results')).toContainText('payments');
  await inspect(page, 'find');
  await page.keyboard.press('Enter');
  const row = page.getByRole('row', { name: 'second' });
  await expect(row).toBeVisible();
  for (let presses = 0; presses < 50 && !(await row.evaluate((element) => element.matches(':focus'))); presses++) await page.keyboard.press('Tab');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await expect(page.getByRole('region', { name: 'Value' })).toContainText('first');
  await page.keyboard.press('Escape');
  await expect(page.getByRole('complementary')).toBeHidden();
});

test('every page fits a narrow window, and the theme is remembered', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['produce', 'payments'], 'first\n');
  await page.setViewportSize({ width: 390, height: 800 });
  await page.goto(`${klamm.url}/topics/payments?record=0:0`);
  await expect(page.getByRole('region', { name: 'Value' })).toContainText('first');
  await inspect(page, 'narrow-record');
  for (const title of ['Overview', 'Topics', 'Groups', 'Schemas', 'Connectors', 'Streams', 'SQL', 'Nodes', 'Security']) {
    await page.getByRole('button', { name: 'Menu' }).click();
    await page.getByLabel('Sections').getByRole('link', { name: title }).click();
    await expect(page.getByRole('heading', { name: title, level: 1 })).toBeVisible();
    await inspect(page, `narrow-${title.toLowerCase()}`);
    expect(await page.getByRole('main').evaluate((main) => main.scrollWidth - main.clientWidth), title).toBe(0);
  }
  await page.getByRole('button', { name: 'Change theme' }).click();
  await page.reload();
  await expect(page.locator('body')).toHaveCSS('background-color', 'rgb(16, 22, 24)');
  await page.goto(`${klamm.url}/nodes`);
  await inspect(page, 'narrow-dark');
});
