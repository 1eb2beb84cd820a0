import { expect, test } from 'vitest';
import { hostOf, joinResource, splitResource, userName } from './names';
import { exactRate } from './quota';

test('a rate is printed without rounding', () => {
  const rates = [100_000, 10 * 2 ** 20, 1_500_000, 1_234_567, 999, 0];
  expect(rates.map(exactRate)).toEqual(['100 kB/s', '10 MiB/s', '1500 kB/s', '1234567 B/s', '999 B/s', '0 B/s']);
});

test('names are understood as the tables print them', () => {
  expect([' dave ', 'User:dave', 'dave\u200b'].map(userName)).toEqual(['dave', 'dave', 'dave']);
  expect(['10.0.0.7:5123', '[::1]:5123', '::1', '10.1.0.0/16', 'anywhere'].map(hostOf)).toEqual(['10.0.0.7', '::1', '::1', '10.1.0.0/16', '']);
  expect(['orders ', 'topic:orders'].map((name) => joinResource('topic', name))).toEqual(['topic:orders', 'topic:orders']);
});

test('a resource survives a form', () => {
  for (const resource of ['cluster', 'topic:a*', 'group:a:b', 'group:group:a']) {
    expect(joinResource(...splitResource(resource))).toBe(resource);
  }
});
