import { randomBytes } from 'node:crypto';
import type { Page } from '@playwright/test';
import { logIn } from './fixtures';
import type { Klamm } from './klamm';

/** The password of the user that logInAsOperator creates. */
export const operatorPassword = 'correct horse';

/** Starts a cluster with logins and ACLs, and logs in as a user who may manage them. */
export async function logInAsOperator(page: Page, klamm: Klamm): Promise<void> {
  await klamm.dev('--secure', '--override=super.users=User:admin;User:operator');
  klamm.run(['user', 'add', 'operator', '--password', `cmd:echo ${operatorPassword}`]);
  await page.goto(`${klamm.url}/security`);
  await logIn(page, 'operator', operatorPassword);
  await page.getByRole('table', { name: 'Users' }).waitFor();
}

/** Returns lines of 10 kB that cannot be compressed. */
export function noise(lines: number): string {
  return Array.from({ length: lines }, () => `${randomBytes(7500).toString('base64')}\n`).join('');
}
