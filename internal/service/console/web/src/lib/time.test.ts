import { afterEach, expect, test, vi } from 'vitest';
import { time, timeToSecond } from './format';
import { readPosition, readRange } from './time';

afterEach(() => vi.unstubAllEnvs());

test.each(['UTC', 'Europe/Berlin', 'America/St_Johns', 'Asia/Kathmandu'])('a time that is shown in %s names its instant', (zone) => {
  vi.stubEnv('TZ', zone);

  // The last two are both 02:30 in Berlin.
  for (const utc of ['2027-01-04T16:29:07.854Z', '2026-10-25T00:30:00Z', '2026-10-25T01:30:00Z']) {
    expect(Date.parse(time(utc))).toBe(Date.parse(utc));
    expect(readPosition(time(utc))).toEqual({ text: time(utc) });
  }
});

test("a time without an offset is in the browser's zone", () => {
  vi.stubEnv('TZ', 'Europe/Berlin');

  expect(readPosition(' 2027-01-04 17:29:07.854 ')).toEqual({ text: '2027-01-04T17:29:07.854+01:00', isLocal: true });
  expect(readPosition('@20270704').text).toBe('2027-07-04T00:00:00.000+02:00');
  expect(timeToSecond('2027-07-04T00:00:00.5Z')).toBe('2027-07-04T02:00:00+02:00');
});

test('a time that only the server could read is refused', () => {
  for (const typed of ['4.1.2027', 'Jan 4 2027 17:29', '20270104T172907', '2027-02-30', '2027-01-04 24:00', '4 jan 2027']) {
    expect(readPosition(typed)).toEqual({ text: '', problem: expect.stringContaining(typed) as string });
  }
});

test('offsets and durations lose only what the page adds to them', () => {
  const typed = ['1,234,567', '-3.5 min', '-1d12h', 'end', '@1767225600000', 'Mon, 4 Jan 2027 17:29:07 GMT'];
  expect(typed.map((text) => readPosition(text).text)).toEqual(['1234567', '-3.5min', ...typed.slice(2)]);
});

test('both ends of a range are read', () => {
  vi.stubEnv('TZ', 'Europe/Berlin');

  expect(Object.fromEntries(['1,000:2,000', ':5', '2027-01-04 17:29:30m', '2027-01-04 17:29:07:2027-07-05T10:00Z'].map(
    (typed) => [typed, readRange(typed).text],
  ))).toEqual({
    '1,000:2,000': '1000:2000',
    ':5': ':5',
    '2027-01-04 17:29:30m': '2027-01-04T17:29:00.000+01:00:30m',
    '2027-01-04 17:29:07:2027-07-05T10:00Z': '2027-01-04T17:29:07.000+01:00:2027-07-05T10:00Z',
  });
});
