import type { Locator, Page } from '@playwright/test';
import { expect, test } from '../../fixtures';

function order(...fields: string[]): string {
  return JSON.stringify({ type: 'record', name: 'Order', fields: fields.map((name) => ({ name, type: 'string', default: '' })) });
}

/** Opens the dialog of a button. */
async function open(page: Page, button: string): Promise<Locator> {
  await page.getByRole('main').getByRole('button', { name: button, exact: true }).first().click();
  return page.getByRole('dialog');
}

/**
 * Lets a second user act between the press of a dialog's button and the arrival of its request, when no poll can notice it.
 * The action must be refused, and the dialog must ask again.
 */
async function expectRefusal(page: Page, path: string, meanwhile: () => void): Promise<void> {
  const dialog = page.getByRole('dialog');
  let hasActed = false;
  await page.route((url) => url.pathname.endsWith(path), (route) => {
    if (route.request().method() === 'POST' && !hasActed) {
      hasActed = true;
      meanwhile();
    }
    return route.continue();
  });

  await dialog.locator('[type=submit]').click();
  await expect(dialog.getByText(/Nothing was \w+, because/)).toBeVisible();
  await expect(dialog.locator('[type=submit]')).toBeDisabled();
  await dialog.getByRole('button', { name: 'Continue with the new state' }).click();
}

test('actions on a topic apply to the topic that was shown', { tag: ['@long', '@kafka'] }, async ({ page, klamm }) => {
  const values = (): string => klamm.run(['consume', 'seen', '-o', 'start:end']);
  const recreate = (records: string): void => {
    klamm.run(['topic', 'delete', 'seen', '--confirm', 'seen']);
    klamm.run(['topic', 'create', 'seen', '-p', '1']);
    klamm.run(['produce', 'seen'], records);
  };
  klamm.run(['topic', 'create', 'seen', '-p', '1']);

  await test.step('an empty topic that gets records is not deleted', async () => {
    await page.goto(`${klamm.url}/topics/seen`);
    const dialog = await open(page, 'Delete');
    await dialog.getByLabel('to confirm').fill('seen');
    await expectRefusal(page, '/topic/delete', () => klamm.run(['produce', 'seen'], 'a\n'));
    await expect(dialog).toContainText('up to 1 record');
  });

  await test.step('nor is a new topic with the same name', async () => {
    await page.getByLabel('to confirm').fill('seen');
    await expectRefusal(page, '/topic/delete', () => recreate('b\n'));
    expect(values()).toBe('b\n');
  });

  await test.step('another record at the same offset is not replayed', async () => {
    await page.goto(`${klamm.url}/topics/seen?record=0:0`);
    await open(page, 'Replay');
    await expectRefusal(page, '/record/replay', () => recreate('c\n'));
    expect(values()).toBe('c\n');
  });

  await test.step('Empty spares a new topic, and records that came after its preview', async () => {
    await page.goto(`${klamm.url}/topics/seen/partitions`);
    const dialog = await open(page, 'Empty');
    await dialog.getByLabel('to confirm').fill('seen');
    await expectRefusal(page, '/topic/trim', () => recreate('d\ne\n'));
    await expect(dialog).toContainText('up to 2 records');

    klamm.run(['produce', 'seen'], 'f\n');
    await dialog.getByLabel('to confirm').fill('seen');
    await dialog.getByRole('button', { name: 'Empty topic' }).click();
    await expect(dialog).toBeHidden();
    expect(values()).toBe('f\n');
  });

  await test.step("a colleague's partitions and settings are shown first", async () => {
    const dialog = await open(page, 'Add partitions');
    await dialog.getByLabel('Partitions in all').fill('4');
    await expectRefusal(page, '/topic/partitions', () => klamm.run(['topic', 'add-partitions', 'seen', '--to', '3', '-y']));
    await expect(dialog).toContainText('It has 3 partitions now');

    await page.goto(`${klamm.url}/topics/seen/config`);
    await open(page, 'Change retention.ms');
    await dialog.getByLabel('Value').fill('10 d');
    await expectRefusal(page, '/topic/config', () => klamm.run(['topic', 'alter', 'seen', '--set', 'retention.ms=-1']));
    await expect(dialog).toContainText('It is -1 now');
    await expect(dialog).toContainText('This deletes records beyond retention.ms=864000000');
    await expect(dialog).toContainText('use Trim');
  });
});

test('replicas change only from the placement that was shown', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'orders', '-p', '1']);
  const api = `${klamm.url}/api/v1/topic/replicas`;
  const { version } = (await (await page.request.get(`${api}?name=orders&replicas=1`)).json()) as { version: string };
  const data = { name: 'orders', replicas: 1, seen: version };
  expect((await page.request.post(api, { data })).status()).toBe(200);

  klamm.run(['topic', 'add-partitions', 'orders', '--to', '2', '-y']);
  expect((await page.request.post(api, { data })).status()).toBe(412);
});

test('?version=latest deletes the version that is shown', async ({ page, klamm }) => {
  for (const schema of [order('a'), order('a', 'b'), order('a', 'b', 'c')]) klamm.run(['schema', 'create', 'orders-value', '-'], schema);

  await page.goto(`${klamm.url}/schemas/orders-value?version=latest`);
  const dialog = await open(page, 'Delete version');
  await expect(dialog.getByRole('heading')).toHaveText('Delete version 3 of orders-value');
  await expectRefusal(page, '/subject/delete', () => klamm.run(['schema', 'create', 'orders-value', '-'], order('d')));

  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(page.getByLabel('Version').locator('option')).toHaveText(['4 (latest)', '3 (deleted)', '2', '1']);
});

test("actions on a subject do not undo a colleague's", { tag: '@long' }, async ({ page, klamm }) => {
  const register = (...fields: string[]): string => klamm.run(['schema', 'create', 'orders-value', '-'], order(...fields));
  register('a');
  await page.goto(`${klamm.url}/schemas/orders-value`);

  const dialog = await open(page, 'Register version');
  await dialog.getByLabel('Schema', { exact: true }).fill(order('a', 'mine'));
  await expectRefusal(page, '/subject/register', () => register('a', 'theirs'));
  await expect(dialog).toContainText('lacks the changes of version 2');
  await dialog.getByRole('button', { name: 'Cancel' }).click();

  await open(page, 'Set compatibility');
  await dialog.getByLabel('Level').selectOption('NONE');
  await expectRefusal(page, '/subject/level', () => klamm.run(['schema', 'compat', 'orders-value', '--set', 'FULL']));
  await expect(dialog).toContainText('It is FULL now');
  await dialog.getByRole('button', { name: 'Cancel' }).click();

  await open(page, 'Delete subject');
  await expectRefusal(page, '/subject/delete', () => register('a', 'theirs', 'more'));
  await expect(dialog).toContainText('versions 1, 2 and 3');
});

test('a record is not written without a schema that was registered meanwhile', { tag: '@long' }, async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'orders']);
  await page.goto(`${klamm.url}/topics/orders`);
  const dialog = await open(page, 'Produce record');
  const produce = dialog.getByRole('button', { name: 'Produce' });
  await dialog.getByLabel('Value').fill('{"a":"x"}');
  await expect(produce).toBeEnabled();

  klamm.run(['schema', 'create', 'orders-value', '-'], order('a'));
  await produce.click();
  await expect(dialog).toContainText('has a schema now');
  await expect(dialog.getByLabel('Encode JSON')).toBeChecked();
  await produce.click();
  await expect(dialog).toBeHidden();
  expect(klamm.run(['consume', 'orders', '-o', 'start:end', '--decode'])).toBe('{"a":"x"}\n');
});
