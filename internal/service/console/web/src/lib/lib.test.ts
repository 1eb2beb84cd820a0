import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { isPlainCommand, klamm, quote, withBrokers } from './command';
import { csv } from './csv';
import { bytes, count, duration, time } from './format';
import { href, segmentsOf } from './router';
import { indentJSON, oneLine } from './text';

/** Returns seeded texts from characters that shells, URLs and JSON treat specially. */
function awkwardTexts(n: number): string[] {
  const alphabet = [...`'"\\$\`!*?~#%&|;<>(){}[] \t\n\r\x01\x7f\u202e=./-a0é😀`];
  let seed = 1;
  const next = (below: number): number => (seed = (seed * 48271) % 2147483647) % below;
  return Array.from({ length: n }, () => Array.from({ length: next(7) }, () => alphabet[next(alphabet.length)]).join(''));
}

test('bash reads every quoted word as it was', () => {
  const words = awkwardTexts(2000);
  const output = execFileSync('bash', { input: `printf '%s\\0' ${words.map(quote).join(' ')}`, encoding: 'utf8', env: { ...process.env, LC_ALL: 'C.UTF-8' } });
  expect(output.split('\0').slice(0, -1)).toEqual(words);
});

test('a name that begins with a dash does not become a flag', () => {
  expect(klamm('group delete', ['-y'], { confirm: '-y', now: false })).toBe('klamm group delete --confirm -y -- -y');
});

test('brokers are added to commands, and not to quoted text', () => {
  expect(withBrokers(`echo 'a | klamm b' | klamm produce t`, 'k:1')).toBe(`echo 'a | klamm b' | klamm -b k:1 produce t`);
});

test('advice is a command only if no name in it can run something', () => {
  const advice = [`klamm group describe 'a $(b) '\\''c'`, 'klamm group describe $(b)', "klamm group describe a'b", 'klamm topic create a, or klamm topic list'];
  expect(advice.map(isPlainCommand)).toEqual([true, false, false, false]);
  expect(['klamm group watch a   # shows more', 'klamm group watch a shows more'].map(isPlainCommand)).toEqual([true, false]);
});

test('every name survives a URL', () => {
  for (const name of [...awkwardTexts(2000), '.', '..', '~', '~.', '%2e']) {
    expect(segmentsOf(new URL(href(['groups', name, 'members']), 'http://localhost').pathname)).toEqual(['groups', name, 'members']);
  }
});

test('indenting keeps numbers, escapes and repeated keys', () => {
  expect(indentJSON('{"id":9007199254740993, "id":[1.10,{ }],"s":"\\u0041, \\"{"}')).toBe(
    '{\n  "id": 9007199254740993,\n  "id": [\n    1.10,\n    {}\n  ],\n  "s": "\\u0041, \\"{"\n}',
  );
  expect(indentJSON('{"cut": [1, 2')).toBe('{"cut": [1, 2');
  for (const text of awkwardTexts(500)) expect(indentJSON(JSON.stringify({ [text]: [text] }))).toBe(JSON.stringify({ [text]: [text] }, null, 2));
});

test('control and direction characters become escapes', () => {
  expect(oneLine('a\x00\n\u202eb\x9b')).toBe('a\\x00\\n\\u202eb\\u009b');
});

test('a spreadsheet neither runs nor changes a cell', () => {
  const table = new URL('../../../../../client/records/testdata/cells.json', import.meta.url);
  for (const { text, cell } of JSON.parse(readFileSync(table, 'utf8')) as { text: string; cell: string }[]) {
    expect(csv([[text]])).toBe(`\ufeff"${cell.replaceAll('"', '""')}"\r\n`);
  }
  expect(csv([['a "b"', null, { number: '-5' }, { number: '9007199254740993' }]])).toBe(`\ufeff"a ""b""","","-5","'9007199254740993"\r\n`);
});

test('numbers keep their digits, and unknown ones are a dash', () => {
  expect([count('9007199254740993'), count(-1), bytes(1536), duration(90), time(9e18)]).toEqual(['9,007,199,254,740,993', '–', '1.5 KiB', '1.5 min', '–']);
});
