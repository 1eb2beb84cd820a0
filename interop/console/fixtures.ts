import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test as base, expect, type Locator, type Page } from '@playwright/test';
import { Klamm } from './klamm';

export { expect };

/** Text that runs a script or becomes an element if a page takes it for HTML. */
export const markup = `<img src=x onerror="alert(1)"><b id='injected'>&amp;</b>`;

/**
 * The test function. klamm is a fresh klamm dev, or a console for KAFKA_BROKERS, whose tests must have names of their own.
 * idle runs nothing yet. Every page fails its test if a script throws, opens an alert, breaks the content policy, or turns
 * markup into elements.
 */
export const test = base.extend<{ idle: Klamm; klamm: Klamm }>({
  // oxlint-disable-next-line no-empty-pattern -- Playwright reads the pattern
  idle: async ({}, provide) => {
    const klamm = new Klamm();
    await provide(klamm);
    await klamm.close();
  },
  klamm: async ({ idle }, provide) => {
    await (process.env.KAFKA_BROKERS ? idle.serve(process.env.KAFKA_BROKERS) : idle.dev());
    await provide(idle);
  },
  page: async ({ page }, provide) => {
    const faults: string[] = [];
    page.on('pageerror', (error) => faults.push(error.message));
    page.on('dialog', (dialog) => {
      faults.push(`alert: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on('console', (message) => {
      if (message.text().includes('Content Security Policy')) faults.push(message.text());
    });
    await provide(page);
    expect(faults).toEqual([]);
  },
});

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/**
 * Checks the current view: axe finds nothing serious, and no markup has become an element. With SCREENSHOTS, it does so in
 * both themes, and saves pictures of them and of a narrow window.
 */
export async function inspect(page: Page, name: string): Promise<void> {
  await expect(page.getByLabel('Loading')).toHaveCount(0);
  await expect(page.locator('#injected, img[src="x"]')).toHaveCount(0);
  if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(axe);
  const folder = process.env.SCREENSHOTS;
  for (const colorScheme of folder ? (['dark', 'light'] as const) : (['light'] as const)) {
    await page.emulateMedia({ colorScheme });
    if (folder) await page.screenshot({ path: join(folder, `${name}-${colorScheme}.png`) });
    const violations = await page.evaluate(`axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => id + ': ' + nodes[0].html.slice(0, 200)))`);
    expect(violations, `axe on ${name}`).toEqual([]);
  }

  const size = page.viewportSize();
  if (!folder || !size) return;
  await page.setViewportSize({ width: 420, height: size.height });
  await page.screenshot({ path: join(folder, `${name}-narrow.png`) });
  await page.setViewportSize(size);
}

/** Returns the command line that a dialog or a part of the page shows. */
export async function shownCommand(where: Locator): Promise<string> {
  return (await where.locator('.command code').first().textContent()) ?? '';
}

/** Exports the records of the page, and returns the file and the command that the dialog showed. */
export async function exported(page: Page, format: string): Promise<{ name: string; text: string; command: string }> {
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Export' }).click();
  await dialog.getByLabel('Format').selectOption(format);
  const command = await shownCommand(dialog);

  const [file] = await Promise.all([page.waitForEvent('download'), dialog.getByRole('button', { name: 'Export' }).click()]);
  return { name: file.suggestedFilename(), text: readFileSync(await file.path(), 'utf8'), command };
}

/** Returns the committed offsets of a group, in the order of its partitions. */
export function offsetsOf(klamm: Klamm, group: string): number[] {
  const described = [klamm.json(['group', 'describe', group]) as { offsets: { committed_offset: number }[] }].flat();
  return described.flatMap(({ offsets }) => offsets.map((at) => at.committed_offset));
}

function transactionalProducer(klamm: Klamm, topic: string, id: string, value: string): string[] {
  writeFileSync(join(klamm.dir, id), value);
  return [
    'kafka-producer-perf-test', '--topic', topic, '--payload-file', id, '--transactional-id', id,
    '--transaction-duration-ms', '600000',
    '--producer-props', `bootstrap.servers=${klamm.brokers}`, 'transaction.timeout.ms=600000',
  ];
}

/** Writes a record in a transaction, and commits it. */
export function writeInTransaction(klamm: Klamm, topic: string, id: string, value: string): void {
  klamm.run([...transactionalProducer(klamm, topic, id, value), '--num-records', '1', '--throughput', '-1']);
}

/** Writes some equal records in a transaction, and kills its producer. */
export async function openTransaction(klamm: Klamm, topic: string, id: string, value: string): Promise<void> {
  const slowly = ['--num-records', '9999', '--throughput', '5'];
  const producer = klamm.background([...transactionalProducer(klamm, topic, id, value), ...slowly]);
  await expect.poll(() => klamm.run(['consume', topic, '-o', 'start:end', '--isolation', 'read_uncommitted'])).toContain(value);
  producer.kill('SIGKILL');
}

/** Fills in the login form. */
export async function logIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel('User', { exact: true }).fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in' }).click();
}

/**
 * Returns the first of some free ports in a row. They are below those that the system hands out, so they stay free while a
 * server restarts.
 */
export async function freePort(count = 1): Promise<number> {
  const isFree = async (port: number): Promise<boolean> => {
    const server = createServer().listen(port, 'localhost');
    return once(server, 'listening').then(() => once(server.close(), 'close').then(() => true), () => false);
  };
  for (let first = 14_000 + (process.pid % 100) * 10; ; first += 10) {
    if ((await Promise.all(Array.from({ length: count }, (_, i) => isFree(first + i)))).every(Boolean)) return first;
  }
}
