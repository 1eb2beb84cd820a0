import { expect, inspect, test } from '../../fixtures';

test.use({ viewport: { width: 1280, height: 800 } });

function order(...names: string[]): string {
  return JSON.stringify({ type: 'record', name: 'Order', fields: names.map((name) => ({ name, type: 'long' })) });
}

test('a record and a schema survive a reload, until they are sent or cancelled', { tag: '@long' }, async ({ page, klamm }) => {
  const dialog = page.getByRole('dialog');
  const open = (name: string): Promise<void> => page.getByRole('button', { name }).first().click();
  klamm.run(['topic', 'create', 'orders']);

  await page.goto(`${klamm.url}/topics/orders`);
  await open('Produce record');
  await dialog.getByLabel('Value').fill('a long letter');
  await page.reload();
  await open('Produce record');
  await expect(dialog.getByLabel('Value')).toHaveValue('a long letter');
  await dialog.getByRole('button', { name: 'Cancel' }).click();
  await open('Produce record');
  await expect(dialog.getByLabel('Value')).toHaveValue('');

  const schema = dialog.getByLabel('Schema', { exact: true });
  const register = dialog.getByRole('button', { name: 'Register' });
  await page.goto(`${klamm.url}/schemas`);
  await open('Register schema');
  await dialog.getByLabel('Subject').fill('orders-value ');
  await schema.fill(order('id'));
  await page.reload();
  await open('Register schema');
  await register.click();
  await expect(page).toHaveURL(/\/schemas\/orders-value\?version=1$/);

  // A refusal goes with the text that it was about.
  await open('Register version');
  await schema.fill(order('id', 'total'));
  await register.click();
  await expect(dialog).toContainText('is not compatible');
  await schema.fill(order());
  await expect(dialog).toContainText('Compatible with the subject');
  await expect(dialog.getByRole('alert')).toHaveCount(0);
  await expect(register).toBeInViewport();
  await inspect(page, 'schemas-corrected');
});
