// The console's benchmarks. Each prints its figures, and fails if it misses its target. Run them on an idle machine:
//   BENCH=1 KLAMM=path npx playwright test
import type { Browser } from '@playwright/test';
import { expect, test } from '../fixtures';
import { Klamm } from '../klamm';

const rounds = 7;

function median(values: number[]): number {
  return values.toSorted((x, y) => x - y)[values.length >> 1] ?? NaN;
}

function orders(n: number): string {
  const order = (i: number): string =>
    `{"id":${i},"customer":"customer-${i % 9973}","total":${i % 500}.5,"note":"${(i * 2654435761).toString(36).repeat(8)}"}\n`;
  return Array.from({ length: n }, (_, i) => order(i)).join('');
}

/** Returns the milliseconds from the navigation, with an empty cache, until a selector matches. */
async function timeUntil(browser: Browser, url: string, selector: string): Promise<number> {
  const page = await browser.newPage();
  await page.addInitScript(`window.appeared = new Promise((done) => new MutationObserver(() => {
    if (document.querySelector(${JSON.stringify(selector)})) done(performance.now());
  }).observe(document, { childList: true, subtree: true }))`);
  await page.goto(url, { waitUntil: 'commit' });
  const ms = await page.evaluate<number>('window.appeared');
  await page.close();
  return ms;
}

test('first load', async ({ page, klamm }) => {
  const sizes: Promise<number>[] = [];
  page.on('requestfinished', (request) => {
    if (request.resourceType() !== 'font') sizes.push(request.sizes().then(({ responseBodySize }) => responseBodySize));
  });
  await page.goto(klamm.url);
  await expect(page.getByRole('figure')).toHaveCount(3);
  const kB = (await Promise.all(sizes)).reduce((sum, size) => sum + size) / 1000;
  console.log(`first load without fonts: ${kB.toFixed(0)} kB`);
  expect(kB).toBeLessThanOrEqual(200);
});

test('topic list', async ({ browser, klamm: small }) => {
  const large = new Klamm();
  try {
    await large.dev();
    const names = (from: number, n: number): string[] => Array.from({ length: n }, (_, i) => `topic-${from + i}`);
    small.run(['topic', 'create', ...names(0, 100)]);
    for (let from = 0; from < 10_000; from += 1000) large.run(['topic', 'create', ...names(from, 1000)]);
    const times: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round++) {
      times[0].push(await timeUntil(browser, `${small.url}/topics`, 'tbody tr:nth-child(100)'));
      times[1].push(await timeUntil(browser, `${large.url}/topics`, 'tbody tr:nth-child(100)'));
    }
    const [few, many] = [median(times[0]), median(times[1])];
    console.log(`topic list: ${few.toFixed(0)} ms with 100 topics, ${many.toFixed(0)} ms with 10,000, ratio ${(many / few).toFixed(2)}`);
    expect(many / few).toBeLessThanOrEqual(2);
  } finally {
    await large.close();
  }
});

test('search', async ({ page, klamm }) => {
  klamm.run(['topic', 'create', 'orders', '-p', '6']);
  klamm.run(['produce', 'orders'], 'the Needle\n');
  const million = orders(1_000_000);
  for (let i = 0; i < 4; i++) klamm.run(['produce', 'orders'], million);
  await page.goto(`${klamm.url}/topics/orders`);
  await page.getByLabel('Search records').fill('needle');
  const times: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    const began = performance.now();
    expect(klamm.run(['topic', 'grep', 'orders', 'Needle'])).toContain('Needle');
    times[0].push(performance.now() - began);
    times[1].push(await page.evaluate<number>(`new Promise((done) => {
      const began = performance.now();
      new MutationObserver(() => document.querySelector('.split').textContent.includes('1 record, of 4,000,001') && done(performance.now() - began))
        .observe(document, { childList: true, subtree: true, characterData: true });
      document.querySelector('search form').requestSubmit();
    })`));
  }
  const [grep, search] = [median(times[0]), median(times[1])];
  console.log(`search of 4 million records: ${search.toFixed(0)} ms, klamm topic grep ${grep.toFixed(0)} ms, speed ${(grep / search).toFixed(2)}`);
  expect(grep / search).toBeGreaterThanOrEqual(0.8);
});

test('tail', async ({ page, context, klamm }) => {
  const perSecond = 50_000;
  const seconds = 60;
  klamm.run(['topic', 'create', 'clicks', '-p', '6']);
  await page.goto(`${klamm.url}/topics/clicks?live=true`);
  await expect(page.getByText('Waiting for records')).toBeVisible();
  await page.evaluate(`window.stalls = []; (function frame(last) {
    requestAnimationFrame((now) => { if (last && now - last > 50) stalls.push(now - last); frame(now); });
  })(0)`);
  const cdp = await context.newCDPSession(page);
  const heapAfter = async (records: number): Promise<number> => {
    await page.waitForFunction((n) => Number(/Live: ([\d,]+)/.exec(document.querySelector('.split .status')?.textContent ?? '')?.[1]?.replaceAll(',', '')) >= n,
      records, { polling: 250, timeout: 3 * seconds * 1000 });
    await cdp.send('HeapProfiler.collectGarbage');
    return (await cdp.send('Runtime.getHeapUsage')).usedSize / 2 ** 20;
  };
  const input = orders(perSecond * seconds);
  const began = performance.now();
  klamm.background(['produce', 'clicks', '--rate', `${perSecond}`]).stdin?.end(input);
  const early = await heapAfter(perSecond * 15);
  const late = await heapAfter(perSecond * seconds);
  const rate = (perSecond * seconds * 1000) / (performance.now() - began);
  const longest = Math.max(50, ...(await page.evaluate<number[]>('stalls')));
  console.log(`tail: ${rate.toFixed(0)} records/s, longest frame ${longest.toFixed(0)} ms, ` +
    `heap ${early.toFixed(1)} MiB after 15 s and ${late.toFixed(1)} MiB after 60 s`);
  expect(rate).toBeGreaterThanOrEqual(0.95 * perSecond);
  expect(longest).toBeLessThanOrEqual(200);
  expect(late).toBeLessThanOrEqual(1.2 * early);
});
