import type { Locator } from '@playwright/test';
import { expect, freePort, inspect, test } from '../../fixtures';
import { logInAsOperator, noise } from '../../operations';

async function acceptChange(dialog: Locator): Promise<void> {
  await expect(dialog).toContainText('This has changed since you opened the dialog');
  await expect(dialog.locator('button[type=submit]')).toBeDisabled();
  await dialog.getByRole('button', { name: 'Continue with the new state' }).click();
}

test('drains, cancellations and limits apply to what was shown', { tag: '@long' }, async ({ page, idle: klamm }) => {
  const dialog = page.getByRole('dialog');
  const submit = dialog.locator('button[type=submit]');
  const moving = (): string => klamm.run(['partition', 'moves', '-o', 'name']);
  const move = (topic: string, to: string): string => klamm.run(['partition', 'move', `${topic}:0`, '--to', to, '--throttle', '1kB']);
  await klamm.serve(klamm.local(await freePort(3)));
  klamm.run(['cluster', 'balancer', 'pause']);
  for (const topic of ['first', 'second']) {
    klamm.run(['topic', 'create', topic, '-p', '1', '-r', '1']);
    klamm.run(['partition', 'move', `${topic}:0`, '--to', '1', '--wait']);
    klamm.run(['produce', topic], noise(1500));
  }

  await test.step('cancel all spares a move that began later', async () => {
    move('first', '2');
    await page.goto(`${klamm.url}/nodes/moves`);
    await page.getByRole('button', { name: 'Cancel all moves' }).click();
    await expect(dialog).toContainText('This cancels 1 move: first/0.');
    move('second', '2');
    await submit.click();
    await expect(page.getByText('Canceled 1 move.')).toBeVisible();
    expect(moving()).toBe('second/0\n');
  });

  await test.step('the target of a move is not out of sync, and its limit stays while it runs', async () => {
    await page.goto(`${klamm.url}/nodes`);
    await expect(page.getByRole('row', { name: /^Node 2/ })).toContainText('Up');
    await page.getByRole('link', { name: 'Overview' }).click();
    await expect(page.getByRole('region', { name: 'Replication limit' })).toContainText('1 kB/s on nodes 1 and 2');
    await page.getByRole('button', { name: 'Remove the limit' }).click();
    await submit.click();
    await expect(dialog.getByRole('alert')).toContainText('still running');
  });

  await test.step('a move has got another target', async () => {
    await page.goto(`${klamm.url}/nodes/moves`);
    await page.getByRole('button', { name: 'Cancel the move of second/0' }).click();
    await expect(dialog).toContainText('moving to node 2');
    move('second', '3');
    await acceptChange(dialog);
    await expect(dialog).toContainText('moving to node 3');
    await submit.click();
    await expect(page.getByText('No partitions are moving')).toBeVisible();
  });

  await test.step('the limit that is left can be removed', async () => {
    await inspect(page, 'nodes-limit');
    await page.getByRole('button', { name: 'Remove the limit' }).click();
    await submit.click();
    await expect(page.getByText('Removed the replication limit.')).toBeVisible();
    await expect(page.getByRole('region', { name: 'Replication limit' })).toBeHidden();
  });

  await test.step('a drain would drop the replica of a topic that is newer than its plan', async () => {
    await page.goto(`${klamm.url}/nodes/1`);
    await page.getByRole('button', { name: 'Drain node 1' }).click();
    await dialog.getByLabel('Drop replicas').check();
    await dialog.getByLabel('Limit per second').fill('1 kB/s');
    await expect(submit).toBeEnabled();
    klamm.run(['topic', 'create', 'orders', '-p', '1', '-r', '3', '-c', 'min.insync.replicas=2']);
    await submit.click();
    await expect(dialog).toContainText(/loses? a replica: orders.0.*one more failure stops writes with acks=all: orders.0/s);
    expect(moving()).toBe('');
    await inspect(page, 'node-drain-changed');
    await acceptChange(dialog);
    await submit.click();
    await expect(dialog).toBeHidden();
    expect(moving()).toContain('first/0');
  });

  await test.step('an undrain cancels the moves, and the copy returns', async () => {
    await page.getByRole('button', { name: 'Undrain node 1' }).click();
    await submit.click();
    await expect(page.getByText('Canceled the moves of 2 partitions away from node 1')).toBeVisible();
    klamm.run(['cluster', 'balancer', 'resume']);
    await expect.poll(() => (klamm.json(['partition', 'list', 'orders']) as { isr: number[] }[])[0]?.isr.length).toBe(3);
  });
});

test('users, ACLs and quotas are changed as they were shown', { tag: '@long' }, async ({ page, idle: klamm }) => {
  const dialog = page.getByRole('dialog');
  const submit = dialog.locator('button[type=submit]');
  const setQuota = (rate: string): string => klamm.run(['quota', 'set', '--user', 'bob', '--produce', rate]);
  await logInAsOperator(page, klamm);
  klamm.run(['user', 'add', 'bob', '--password', 'cmd:echo a long password']);
  klamm.run(['acl', 'grant', 'bob', 'read', 'topic:orders']);
  setQuota('1MB');

  await test.step('a colleague changes a quota that is being changed', async () => {
    await page.getByRole('link', { name: 'Quotas' }).click();
    await page.getByRole('button', { name: 'Change the quota of user bob' }).click();
    await expect(dialog).toContainText('produce 1 MB/s');
    await dialog.getByLabel('Produce').fill('2MB');
    setQuota('5MB');
    await acceptChange(dialog);
    await expect(dialog).toContainText('produce 5 MB/s');
    await submit.click();
    await expect(page.getByRole('row', { name: /^bob/ })).toContainText('2 MB/s');
  });

  await test.step('a colleague adds a limit to a quota that is being removed', async () => {
    await page.getByRole('button', { name: 'Remove the quota of user bob' }).click();
    klamm.run(['quota', 'set', '--user', 'bob', '--consume', '3MB']);
    await acceptChange(dialog);
    await expect(dialog).toContainText('produce 2 MB/s and consume 3 MB/s');
    await dialog.getByRole('button', { name: 'Cancel' }).click();
  });

  await test.step('an ACL is gone before it is revoked', async () => {
    await page.getByRole('link', { name: 'ACLs' }).click();
    await page.getByRole('button', { name: 'Revoke: User:bob may read' }).click();
    klamm.run(['acl', 'revoke', 'bob', 'read', 'topic:orders']);
    await expect(page.getByText('Revoke ACL: nothing was done')).toBeVisible();
  });

  await test.step('a user gets an ACL while being deleted', async () => {
    await page.getByRole('link', { name: 'Users' }).click();
    await page.getByRole('button', { name: 'Delete bob' }).click();
    await expect(dialog).toContainText('This deletes the password and 1 quota.');
    await dialog.getByLabel('to confirm').fill('bob');
    klamm.run(['acl', 'grant', 'bob', 'write', 'topic:orders']);
    await acceptChange(dialog);
    await expect(dialog).toContainText('This deletes the password, 1 ACL and 1 quota.');
    await dialog.getByLabel('to confirm').fill('bob');
    await submit.click();
    await expect(page.getByText('Deleted user bob.')).toBeVisible();
    expect(klamm.json(['acl', 'list', 'bob'])).toEqual([]);
  });
});
