import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, freePort, test as base } from '../fixtures';

/** site is the port of a website with an empty page. */
const test = base.extend<{ site: number }>({
  // oxlint-disable-next-line no-empty-pattern -- Playwright reads the pattern
  site: async ({}, provide) => {
    const server = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end('<title>shop</title><ul></ul>'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await provide((server.address() as AddressInfo).port);
    server.closeAllConnections();
    server.close();
  },
});

test('a listed website produces, and its events resume after a restart of the REST proxy', async ({ klamm, page, site }) => {
  const origin = `http://127.0.0.1:${site}`;
  const url = `http://127.0.0.1:${await freePort()}`;
  const serve = ['rest', 'serve', `--listen=${url}`, `--override=access.control.allow.origin=${origin}`];
  klamm.run(['topic', 'create', 'orders', '-p', '2']);
  const proxy = await klamm.start(serve);

  await page.goto(origin);
  await page.evaluate(async (topic) => {
    const events = new EventSource(`${topic}/events`);
    events.addEventListener('message', (event) => {
      document.querySelector('ul')!.appendChild(document.createElement('li')).textContent = JSON.parse(event.data).value;
    });
    await new Promise((begun) => events.addEventListener('position', begun));

    const headers = { 'Content-Type': 'application/vnd.kafka.text.v2+json' }; // which needs a preflight
    await fetch(topic, { method: 'POST', headers, body: '{"records":[{"value":"first","partition":0}]}' });
  }, `${url}/topics/orders`);
  await expect(page.getByRole('listitem')).toHaveText(['first']);

  await proxy.stop('SIGKILL');
  klamm.run(['produce', 'orders', '-p', '1'], 'second\nthird\n');
  await klamm.start(serve);
  await expect(page.getByRole('listitem')).toHaveText(['first', 'second', 'third']);
});

test('a listed website works on a queue over a WebSocket, and another is refused', {
  tag: '@long',
}, async ({ idle, page, site }) => {
  const { ready } = await idle.dev(`--override=klamm.rest.access.control.allow.origin=http://127.0.0.1:${site}`);
  const topic = `${ready.rest}/topics/jobs`;
  const socket = `${topic.replace('http', 'ws')}/socket?group=workers`;
  idle.run(['topic', 'create', 'jobs', '-p', '1']);
  idle.run(['share', 'seek', 'workers', '--to', 'start', '--topic', 'jobs', '--apply']);

  await page.goto(`http://localhost:${site}`);
  await page.evaluate((to) => fetch(to, { method: 'POST', mode: 'no-cors', body: 'refused' }).then(() => null), topic);
  const outcome = await page.evaluate((to) => new Promise((ended) => {
    const refused = new WebSocket(to);
    refused.addEventListener('open', () => ended('open'));
    refused.addEventListener('error', () => ended('error'));
  }), socket);
  expect(outcome).toBe('error');

  await page.goto(`http://127.0.0.1:${site}`);
  const deliveries = await page.evaluate((to) => new Promise((ended, failed) => {
    const worker = new WebSocket(to);
    const seen: string[] = [];
    worker.addEventListener('message', (event) => {
      const { type, id, value, partition, offset, delivery_count: count, message } = JSON.parse(event.data);
      if (type === 'ready') worker.send(JSON.stringify({ type: 'produce', records: [{ value: 'resize' }] }));
      if (type === 'error') failed(new Error(message));
      if (type === 'acked' && id === 'accept') ended(seen);
      if (type !== 'record') return;

      seen.push(`${value} ${count}`);
      const verdict = count === 1 ? 'release' : 'accept';
      worker.send(JSON.stringify({ type: 'ack', id: verdict, acks: [{ partition, offset, type: verdict }] }));
    });
  }), socket);
  expect(deliveries).toEqual(['resize 1', 'resize 2']);
  expect(idle.run(['consume', 'jobs', '-o', 'start:end'])).toBe('resize\n');
});
