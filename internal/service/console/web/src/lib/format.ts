import type { Int64 } from './api';

/** What stands for a value that is not known. */
export const unknown = '–';

const grouped = new Intl.NumberFormat('en-US');

/** Returns a count with separators and all its digits. Null and negative counts are unknown. */
export function count(n: Int64 | bigint | null | undefined): string {
  return n === null || n === undefined || Number(n) < 0 ? unknown : grouped.format(typeof n === 'number' ? Math.round(n) : BigInt(n));
}

/** Returns a count with its noun, as in "1 topic" and "2 topics". */
export function plural(n: Int64 | bigint, noun: string, nouns = `${noun}s`): string {
  return `${count(n)} ${Number(n) === 1 ? noun : nouns}`;
}

/** Returns an offset without separators, so that it can be copied. */
export function offset(n: Int64 | null | undefined): string {
  return n === null || n === undefined || Number(n) < 0 ? unknown : String(n);
}

function rounded(n: number): string {
  return n >= 100 ? grouped.format(Math.round(n)) : String(Number(n.toFixed(1)));
}

/** Returns a size, as in "1.5 MiB". */
export function bytes(n: Int64 | null | undefined): string {
  if (n === null || n === undefined || Number(n) < 0) return unknown;
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(Number(n), 1)) / 10), units.length - 1);
  return `${rounded(Number(n) / 1024 ** power)} ${units[power]}`;
}

/** Returns a number of seconds in the largest unit that fits, as in "3.5 min". */
export function duration(seconds: number | null | undefined): string {
  if (seconds === null || seconds === undefined || seconds < 0) return unknown;
  const units: [number, string][] = [[86_400, 'd'], [3600, 'h'], [60, 'min']];
  const [size, unit] = units.find(([least]) => seconds >= least) ?? [1, 's'];
  return `${rounded(seconds / size)} ${unit}`;
}

/** Returns a rate, as in "12.5 /s". */
export function rate(perSecond: number | null | undefined): string {
  return perSecond === null || perSecond === undefined ? unknown : `${rounded(perSecond)} /s`;
}

/**
 * Returns milliseconds since 1970 or an RFC 3339 time in the browser's zone, as in "2026-12-24T18:00:05.120+01:00". With its
 * offset and without a space, it is the same instant in every field, in CEL and in a shell. So do not cut it.
 */
export function time(when: number | string | null | undefined): string {
  const date = new Date(when ?? NaN);
  const minutesEast = -Math.round(date.getTimezoneOffset());
  const local = new Date(date.getTime() + minutesEast * 60_000);
  if (Number.isNaN(local.getTime())) return unknown;

  const hoursAndMinutes = new Date(Math.abs(minutesEast) * 60_000).toISOString().slice(11, 16);
  return local.toISOString().replace('Z', `${minutesEast < 0 ? '-' : '+'}${hoursAndMinutes}`);
}

/** Like time, without the milliseconds. */
export function timeToSecond(when: number | string | null | undefined): string {
  return time(when).replace(/\.\d+/, '');
}

/** Joins names as a sentence does: a, b and c. After the first five, it counts the rest. */
export function listed(names: (string | number)[]): string {
  const shown = names.length > 6 ? [...names.slice(0, 5), `${count(names.length - 5)} more`] : names;
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`;
}

/** Names things by their numbers, as in "partition 3" and "partitions 0 and 3". */
export function numbered(noun: string, ids: number[]): string {
  return `${noun}${ids.length === 1 ? '' : 's'} ${listed(ids)}`;
}
