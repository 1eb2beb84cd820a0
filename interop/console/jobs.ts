import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { expect } from './fixtures';
import type { Klamm } from './klamm';

/** Returns the places of a queue's dead jobs. */
export function placesOfDead(klamm: Klamm, queue: string): string[] {
  return klamm.run(['queue', 'dead', queue, '-n', '0', '-o', 'json']).match(/(?<="place": *")[^"]+/g) ?? [];
}

/** Sends jobs to a queue without waiting ones, and lets them die. */
export async function killJobs(klamm: Klamm, queue: string, jobs: string[], ...flags: string[]): Promise<void> {
  const before = placesOfDead(klamm, queue).length;
  klamm.run(['queue', 'send', queue, ...flags], jobs.join('\n'));
  klamm.run(['queue', 'work', queue, '-n', String(jobs.length), '--', 'sh', '-c', 'echo "no such customer" >&2; exit 65']);
  await expect.poll(() => placesOfDead(klamm, queue)).toHaveLength(before + jobs.length);
}

/** Creates or replaces a connector on the command line. */
export function createConnector(klamm: Klamm, config: Record<string, string>): void {
  writeFileSync(join(klamm.dir, 'connector.json'), JSON.stringify(config));
  klamm.run(['connect', 'create', 'connector.json', '--replace']);
}

/** Types a script over the text of the SQL editor, and runs it. */
export async function runSQL(page: Page, script: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Statements' }).press('ControlOrMeta+a');
  await page.keyboard.insertText(script);
  await page.getByRole('button', { name: 'Run', exact: true }).click();
}
